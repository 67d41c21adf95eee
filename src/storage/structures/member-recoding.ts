/** MemberRecoding: offers the members of a table to a recoder (compression/parts.ts). The number of a part is its hash. */
import { Bytes } from '../../base';
import type { Recoder } from '../compression/parts';
import type { Address } from '../memory/arena';
import { HASH_LIMIT, type Tables } from '../tables/tables';
import type { Members } from './members';

export class MemberRecoding {
  private readonly hashes: number[] = [];
  private readonly found: Address[] = [];
  private readonly name = new Bytes();

  /** @param onReplaced updates whatever else points at a member. The old block still exists. */
  constructor(
    private readonly tables: Tables,
    private readonly members: Members,
    private readonly onReplaced?: (words: Uint32Array, at: number, name: Bytes, made: Address) => void,
  ) {}

  count(words: Uint32Array, at: number): number {
    return this.tables.count(words, at);
  }

  /** See `Collection.recode`. A step is at most one page, and a position is a hash. */
  step(words: Uint32Array, at: number, position: number, recoder: Recoder): number {
    const { found, hashes, members, tables } = this;
    if (position >= HASH_LIMIT || tables.count(words, at) === 0) return Infinity;
    const page = tables.pageOf(words, at, position);
    const count = tables.pages.read(page, hashes, found);
    const long = hashes.filter((hash, i) => {
      const length = i < count && hash >= position ? members.plainTextLength(found[i]) : 0;
      return length < 0 || length >= recoder.lengthMin;
    });
    for (const hash of long.sort((a, b) => a - b)) {
      this.recodePart(words, at, hash, recoder);
      if (recoder.isSpent) return hash + 1;
    }
    const end = tables.pageEnd(page, position);
    return end < HASH_LIMIT ? end : Infinity;
  }

  recodePart(words: Uint32Array, at: number, hash: number, recoder: Recoder): void {
    const { found, members, tables } = this;
    if (tables.count(words, at) === 0) return;
    for (let i = tables.collectHash(words, at, hash >>> 0, found) - 1; i >= 0; i--) {
      const made = members.recode(found[i], hash | 0, recoder);
      if (made === 0) continue;
      const name = members.key(found[i], this.name);
      tables.find(words, at, hash >>> 0, name);
      tables.replaceFound(made);
      this.onReplaced?.(words, at, name, made);
      members.free(found[i]);
    }
  }
}
