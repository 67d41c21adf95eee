/**
 * TableWalk: an iterator over all entries of a table, page by page. The table must not change during the walk. The
 * object is reusable and copies the addresses of only one page at a time.
 */
import type { Address } from '../memory/arena';
import { HASH_LIMIT, type Tables } from './tables';

export class TableWalk {
  private words: Uint32Array = NO_WORDS;
  private at = 0;
  private position = 0;
  private readonly hashes: number[] = [];
  private readonly addresses: Address[] = [];
  private count = 0;
  private next = 0;

  constructor(private readonly tables: Tables) {}

  /** Begins with the table at `words[at]`. */
  start(words: Uint32Array, at: number): void {
    this.words = words;
    this.at = at;
    this.position = words[at] === 0 ? HASH_LIMIT : 0;
    this.count = this.next = 0;
  }

  /** The hash of the current entry. */
  get hash(): number {
    return this.hashes[this.next - 1];
  }

  /** Returns the address of the next entry; 0 after the last. */
  step(): Address {
    while (this.next === this.count) {
      if (this.position >= HASH_LIMIT) return 0;
      const page = this.tables.pageOf(this.words, this.at, this.position);
      this.position = this.tables.pageEnd(page, this.position);
      this.count = this.tables.readPage(this.words, this.at, page, this.hashes, this.addresses);
      this.next = 0;
    }
    return this.addresses[this.next++];
  }
}

const NO_WORDS = new Uint32Array(0);
