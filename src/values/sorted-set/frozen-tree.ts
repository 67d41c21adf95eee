/**
 * FrozenTree: a large sorted set as it was when a walk began (see frozen.ts). It is walked from the last
 * member to the first, so that a reader always inserts at the beginning.
 *
 * A changed member is marked by its hash, even if the walk has already passed it. With its new score it may
 * be ahead of the walk again, and it must not be written twice.
 */
import { Bytes, copyBytes, widen, type Output } from '../../base';
import type { Address } from '../../storage/memory/arena';
import { Frozen, STEP_BYTES, type FrozenSource } from '../../storage/snapshot/frozen';
import { Marks } from '../../storage/snapshot/marks';
import { compareBytes } from '../../storage/structures/members';
import type { TreeCursor } from '../../storage/structures/tree-cursor';
import { SortedRoots } from './sorted-roots';

/** The clock is checked after this many members, or earlier if they are long. */
const MEMBERS_AT_ONCE = 64;
const NAME_BYTES_MIN = 64;

export class FrozenTree extends Frozen {
  override readonly length: number;
  private readonly roots: SortedRoots;
  private readonly cursor: TreeCursor;
  /** Whether the walk has written members. `score` and `name` are those of the last one. */
  private hasBegun = false;
  private score = 0;
  private readonly name = new Bytes(widen(new Uint8Array(NAME_BYTES_MIN)), 0, 0);
  /** Hashes of members that have changed. Their original state is already written. */
  private readonly marks = new Marks();
  private readonly found: Address[] = [];
  private readonly view = new Bytes();

  constructor(source: FrozenSource) {
    super(source);
    this.roots = new SortedRoots(this.keyspace);
    this.cursor = this.roots.makeCursor();
    this.length = this.roots.count(this.root);
  }

  override memberChanging(hash: number): void {
    if (!this.marks.add(hash)) return;
    const count = this.roots.collectHash(this.root, hash, this.found);
    for (let i = 0; i < count; i++) if (this.isAhead(this.found[i])) this.write(this.aside, this.found[i]);
  }

  protected override writeRest(out: Output, isTimeUp: () => boolean): boolean {
    const { roots, cursor, marks, view, keyspace } = this;
    if (roots.count(this.root) === 0) return true;
    if (this.hasBegun) roots.seekMember(this.root, this.score, this.name, cursor);
    else roots.seekEnd(this.root, cursor);
    let left = MEMBERS_AT_ONCE;
    let stepEnd = out.length + STEP_BYTES;
    while (cursor.previous()) {
      const { member } = cursor;
      const name = roots.name(member, view);
      const isMarked = marks.count > 0 && marks.has(keyspace.hash.of(name.buffer, name.start, name.end));
      if (!isMarked) this.write(out, member);
      if (--left > 0 && out.length <= stepEnd) continue;
      left = MEMBERS_AT_ONCE;
      stepEnd = out.length + STEP_BYTES;
      this.remember(member);
      if (isTimeUp()) return false;
    }
    return true;
  }

  private write(out: Output, member: Address): void {
    this.format.scored(out, this, this.roots.name(member, this.view), this.roots.score(member));
    this.written++;
  }

  /** Whether the walk has not reached this member yet. */
  private isAhead(member: Address): boolean {
    if (!this.hasBegun) return true;
    const score = this.roots.score(member);
    if (score !== this.score) return score < this.score;
    const { buffer, start, end } = this.roots.name(member, this.view);
    return compareBytes(buffer, start, end, this.name.buffer, this.name.start, this.name.end) < 0;
  }

  private remember(member: Address): void {
    const { buffer, start, end } = this.roots.name(member, this.view);
    if (end - start > this.name.buffer.length) this.name.buffer = widen(new Uint8Array((end - start) * 2));
    this.name.end = copyBytes(buffer, start, end, this.name.buffer, 0);
    this.score = this.roots.score(member);
    this.hasBegun = true;
  }
}
