/**
 * TableRoots: the roots of large hashes and sets. A root contains the words of one table, whose entries point at
 * members (see members.ts), and one more word: the address of the index of a hash's expiries (see hash-expiries.ts).
 */
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import { MemberRecoding } from './member-recoding';
import type { Members } from './members';
import type { ReclaimJob } from '../memory/reclaimer';
import { HASH_LIMIT, TABLE_WORDS, type Tables } from '../tables/tables';

/** The word of a root with the address of the expiries; 0 if no field expires. */
export const EXPIRIES_WORD = TABLE_WORDS;
/** Size of the block with the expiries. */
export const EXPIRIES_BYTES = 24;

const ROOT_WORDS = TABLE_WORDS + 1;
export const TABLE_ROOT_BYTES = ROOT_WORDS * 4;

export class TableRoots {
  readonly recoding: MemberRecoding;

  constructor(
    private readonly arena: Arena,
    private readonly tables: Tables,
    private readonly members: Members,
  ) {
    this.recoding = new MemberRecoding(tables, members);
  }

  /** Creates a root without members. */
  create(): Address {
    const root = this.arena.allocate(TABLE_ROOT_BYTES);
    const at = this.at(root);
    this.words(root).fill(0, at, at + ROOT_WORDS);
    return root;
  }

  /** The memory of a root: its table is at `words(root)[at(root)]`. */
  words(root: Address): Uint32Array {
    return this.arena.u32s[root >>> SEGMENT_SHIFT];
  }

  at(root: Address): number {
    return (root & SEGMENT_MASK) << 1;
  }

  /** See `Collection.relocate`. A step is one page, and a position is a hash. */
  relocate(root: Address, position: number): number {
    const { arena, tables } = this;
    const { pages } = tables;
    const words = this.words(root);
    const at = this.at(root);
    if (position >= HASH_LIMIT) return Infinity;
    words[at + EXPIRIES_WORD] = arena.relocate(words[at + EXPIRIES_WORD], EXPIRIES_BYTES);
    const page = tables.relocate(words, at, position);
    for (let place = 0; place < pages.capacity(page); place++) {
      const member = pages.at(page, place);
      if (arena.isEvacuated(member)) pages.setAt(page, place, arena.relocate(member, this.members.sizeOf(member)));
    }
    return tables.pageEnd(page, position);
  }

  /** Creates a job that frees a root and all its members. */
  reclaimJob(root: Address): ReclaimJob {
    const free = (member: Address): void => this.members.free(member);
    let position = 0;
    return (isTimeUp) => {
      position = this.tables.dismantle(this.words(root), this.at(root), position, free, isTimeUp);
      if (position < HASH_LIMIT) return false;
      const expiries = this.words(root)[this.at(root) + EXPIRIES_WORD];
      if (expiries !== 0) this.arena.free(expiries, EXPIRIES_BYTES);
      this.arena.free(root, TABLE_ROOT_BYTES);
      return true;
    };
  }
}
