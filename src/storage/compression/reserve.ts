/**
 * Reserve: the memory that a nearly full node keeps free, so that its compressed data fit again wherever they are loaded.
 *
 * Values travel plain, and whoever loads them learns dictionaries of its own. It meets the values in another order, so it may
 * found more dictionaries or get other phrases. The same data therefore take a few percent more or less each time.
 *
 * The reserve counts as used memory, so every limit and every report heeds it. Data that have fitted elsewhere may *borrow*
 * from it, and so they cause no eviction and exceed no limit. New writes may not. The debt is repaid in ways that cost no key.
 */
import { KIB } from '../../base';
import type { Keyspace } from '../keyspace';
import { AMPLE_SHARE } from './policy';

/**
 * The reserve has these shares of the compressed values and of the dictionaries, and room for one more dictionary. Real JSON
 * took up to 5 % more after a load, and many kinds of document had about a quarter more dictionaries (measured).
 */
const STORED_SHARE = 1 / 16;
const DICTIONARIES_SHARE = 1 / 4;
const DICTIONARY_BYTES = 256 * KIB;
/** This is much less than any key takes, so that the evictions which repay the debt soon end. */
const REPAID_BYTES_PER_EVICTION = 8;

export class Reserve {
  /** The bytes that the data may have. */
  limitBytes = Infinity;
  private borrowedBytes = 0;

  constructor(private readonly keyspace: Keyspace) {}

  /** What is left of it. */
  get bytes(): number {
    return this.bytesBeside(this.keyspace.eviction.takenBytes);
  }

  bytesBeside(takenBytes: number): number {
    return Math.max(0, this.wholeBytesBeside(takenBytes) - this.borrowedBytes);
  }

  /** Sets the debt to what the data need to be within this limit, as far as the reserve goes. Returns whether it has grown. */
  borrow(limitBytes = this.limitBytes): boolean {
    const { borrowedBytes } = this;
    const { takenBytes } = this.keyspace.eviction;
    const wholeBytes = this.wholeBytesBeside(takenBytes);
    this.borrowedBytes = Math.max(0, Math.min(wholeBytes, Math.ceil(takenBytes + wholeBytes - limitBytes)));
    return this.borrowedBytes > borrowedBytes;
  }

  repay(bytes: number): void {
    this.borrowedBytes = Math.max(0, this.borrowedBytes - bytes);
  }

  /** A store repays only once memory is ample, or has room for twice the debt. So a deletion always makes room for a write. */
  review(evictedKeys: number): void {
    const { usedBytes } = this.keyspace.eviction;
    const hasRoom = usedBytes <= Math.max(this.limitBytes * AMPLE_SHARE, this.limitBytes - 2 * this.borrowedBytes);
    this.repay(hasRoom ? this.borrowedBytes : evictedKeys * REPAID_BYTES_PER_EVICTION);
  }

  /** It grows as memory ceases to be ample. It never exceeds the gain, so compression displaces no key. */
  private wholeBytesBeside(takenBytes: number): number {
    const { compression, records } = this.keyspace;
    const { savedBytes, storedBytes } = records.compressed;
    if (savedBytes === 0) return 0;
    const { memoryBytes } = compression.converter.learners;
    const wantedBytes = storedBytes * STORED_SHARE + memoryBytes * DICTIONARIES_SHARE + DICTIONARY_BYTES;
    const gainedBytes = savedBytes - memoryBytes;
    return Math.max(0, Math.floor(Math.min(wantedBytes, gainedBytes, takenBytes - this.limitBytes * AMPLE_SHARE)));
  }
}
