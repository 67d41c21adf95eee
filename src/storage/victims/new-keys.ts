/**
 * NewKeys: the queue in which S3-FIFO keeps new keys, in order of arrival.
 *
 * An entry has two words: the hash, and then 10 bits of slot, 12 of database and 10 of size. Nothing tells the queue
 * when a key is deleted, so an entry may find no key. Entries are in a list of chunks, so that growth copies nothing.
 * The number of the newest chunk is the *epoch*, the policy's clock.
 */
import type { Keyspace } from '../keyspace';
import { FETCH_MAX, fetchEntries, loadHeaders, SCRATCH_ROW } from '../memory/prefetch';
import type { Candidate } from './candidate';

export const EPOCH_MASK = 0x7ff;
/** Keys of databases from this index on cannot be queued. */
export const QUEUED_DATABASES = 4096;

interface Chunk {
  readonly words: Int32Array;
  next: Chunk | null;
}

export class NewKeys {
  count = 0;
  /** The sum of the sizes of the keys when they arrived. */
  keyBytes = 0;
  /** The memory of the queue itself. */
  usedBytes = 0;
  epoch = 0;
  /** The epoch of the entry that has left last. */
  oldestEpoch = 0;
  private oldest: Chunk = { words: new Int32Array(0), next: null };
  private newest = this.oldest;
  private spare: Int32Array | null = null;
  private readAt = 0;
  private writeAt = 0;

  constructor(private readonly keyspace: Keyspace) {}

  get needsChunk(): boolean {
    return this.writeAt === this.newest.words.length;
  }

  /** Begins an epoch of about so many entries. */
  addChunk(entries: number): void {
    const { spare } = this;
    const fits = spare !== null && Math.abs(spare.length / 2 - entries) <= entries / 8;
    const chunk = { words: fits ? spare : new Int32Array(2 * entries), next: null };
    this.spare = null;
    this.newest.next = chunk;
    this.newest = chunk;
    this.writeAt = 0;
    this.usedBytes += chunk.words.byteLength;
    this.epoch = (this.epoch + 1) & EPOCH_MASK;
  }

  hasEpoch(epoch: number): boolean {
    return this.count > 0 && ((this.epoch - epoch) & EPOCH_MASK) <= ((this.epoch - this.oldestEpoch) & EPOCH_MASK);
  }

  push(index: number, slot: number, hash: number, bytes: number): void {
    // The size is rounded down to five bits and an exponent.
    const exponent = Math.max(0, 27 - Math.clz32(bytes));
    const word = (slot << 22) | (index << 10) | (exponent << 5) | (bytes >>> exponent);
    this.newest.words[this.writeAt++] = hash;
    this.newest.words[this.writeAt++] = word;
    this.keyBytes += bytesIn(word);
    this.count++;
  }

  /** Removes the oldest entry, which must exist. */
  drop(): void {
    if (this.readAt === this.oldest.words.length) {
      this.spare = this.oldest.words;
      this.usedBytes -= this.spare.byteLength;
      this.oldest = this.oldest.next!;
      this.oldestEpoch = (this.oldestEpoch + 1) & EPOCH_MASK;
      this.readAt = 0;
    }
    this.keyBytes -= bytesIn(this.oldest.words[this.readAt + 1]);
    this.readAt += 2;
    this.count--;
  }

  /** The same, and looks its key up: see `Candidate.find`. */
  take(key: Candidate): boolean {
    this.drop();
    const { words } = this.oldest;
    const at = this.readAt - 2;
    if (at % (2 * FETCH_MAX) === 0) this.prefetch(words, at);
    return key.find(databaseIn(words[at + 1]), slotIn(words[at + 1]), words[at]);
  }

  private prefetch(words: Int32Array, at: number): void {
    const end = SCRATCH_ROW + Math.min(FETCH_MAX, this.count + 1, (words.length - at) >> 1);
    for (let row = SCRATCH_ROW; row < end; row++, at += 2) {
      this.keyspace.database(databaseIn(words[at + 1])).keys.locate(row, slotIn(words[at + 1]), words[at]);
    }
    loadHeaders(this.keyspace.arena, SCRATCH_ROW, end);
    fetchEntries(this.keyspace.arena, SCRATCH_ROW, end);
  }
}

const slotIn = (word: number): number => word >>> 22;
const databaseIn = (word: number): number => (word >>> 10) & (QUEUED_DATABASES - 1);
const bytesIn = (word: number): number => (word & 31) << ((word >>> 5) & 31);
