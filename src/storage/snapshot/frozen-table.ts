/**
 * FrozenTable: a large hash or set as it was when a walk began (see frozen.ts). It is walked in hash order,
 * page by page. Growth, splits and merges of the table do not change this order.
 */
import { Bytes, type Output } from '../../base';
import type { Address } from '../memory/arena';
import { Members } from '../structures/members';
import { TableRoots } from '../structures/table-roots';
import { HASH_LIMIT, Tables } from '../tables/tables';
import { Frozen, type FrozenSource } from './frozen';
import { Marks } from './marks';

/** The time is checked after each member of this size. */
const LONG_MEMBER_BYTES = 16 * 1024;

export class FrozenTable extends Frozen {
  override readonly length: number;
  readonly soonestFieldExpiry: number;
  private readonly members: Members;
  private readonly tables: Tables;
  private readonly roots: TableRoots;
  /** All members with a hash below this are written. */
  private position = 0;
  /** Hashes from `position` on whose original members are all written. */
  private readonly marks = new Marks();
  private readonly hashes: number[] = [];
  private readonly found: Address[] = [];
  private readonly early: Address[] = [];
  private readonly name = new Bytes();
  private readonly text = new Bytes();

  constructor(
    source: FrozenSource,
    private readonly hasValues: boolean,
  ) {
    super(source);
    const { keyspace, record } = source;
    const { arena } = keyspace;
    this.members = new Members(arena, 0, this.hasValues ? 'value' : 'none');
    this.tables = new Tables(arena, this.members);
    this.roots = new TableRoots(arena, this.tables, this.members);
    this.soonestFieldExpiry = keyspace.records.hasFieldExpiries(record)
      ? keyspace.soonestFieldExpiry(record)
      : Infinity;
    this.length = this.tables.count(this.roots.words(this.root), this.roots.at(this.root));
  }

  override memberChanging(hash: number): void {
    this.writeEarly(this.aside, hash);
  }

  /** Writes and marks the members with this hash. Returns false if they are written already. */
  private writeEarly(out: Output, hash: number): boolean {
    if (hash < this.position || !this.marks.add(hash)) return false;
    const count = this.tables.collectHash(this.roots.words(this.root), this.roots.at(this.root), hash, this.early);
    for (let i = 0; i < count; i++) this.write(out, this.early[i]);
    return true;
  }

  protected override writeRest(out: Output, isTimeUp: () => boolean): boolean {
    const { tables, roots, root, marks, hashes, found } = this;
    const words = roots.words(root);
    const at = roots.at(root);
    if (words[at] === 0) return true;
    while (this.position < HASH_LIMIT) {
      const page = tables.pageOf(words, at, this.position);
      const count = tables.readPage(words, at, page, hashes, found);
      for (let i = 0; i < count; i++) {
        if (this.members.sizeOf(found[i]) < LONG_MEMBER_BYTES) continue;
        const isWritten = this.writeEarly(out, hashes[i]);
        if (isWritten && isTimeUp()) return false;
      }
      for (let i = 0; i < count; i++) {
        const hash = hashes[i];
        if (hash < this.position) continue;
        if (marks.count > 0 && marks.has(hash)) continue;
        this.write(out, found[i]);
      }
      this.position = tables.pageEnd(page, this.position);
      if (this.position < HASH_LIMIT && isTimeUp()) return false;
    }
    return true;
  }

  private write(out: Output, member: Address): void {
    const name = this.members.key(member, this.name);
    if (this.hasValues) {
      this.format.field(out, this, name, this.members.value(member, this.text), this.members.expiry(member));
    } else {
      this.format.member(out, this, name);
    }
    this.written++;
  }
}
