/**
 * Dictionary: what compressed values of one kind refer to (codec.ts). It has *samples*, which are earlier values one after
 * the other, and a vocabulary.
 *
 * It only grows, so a value that was compressed with a part of it stays readable. A hash table gives the last position of
 * each sequence of eight bytes in the samples. Only the compressor needs that, so a *closed* dictionary drops it.
 */
import { copyBytes, widen, wordsOf, type Bytes } from '../../base';
import { SPARE_BYTES, Vocabulary } from './vocabulary';

export const SAMPLE_BITS = 15;
export const SAMPLE_BYTES_MAX = 1 << SAMPLE_BITS;
const CAPACITY_MIN = 4096;
const NO_TABLE = new Uint16Array(2);

export const hashOfEight = (first: number, second: number): number =>
  Math.imul(Math.imul(first, 0x9e3779b1) ^ second, 0x85ebca6b);

export class Dictionary {
  /** The position 0 is not used, because it stands for an empty entry of the table. */
  length = 1;
  bytes = widen(new Uint8Array(SPARE_BYTES));
  words = wordsOf(this.bytes)!;
  heads = NO_TABLE;
  /** A hash is shifted right by this to give the entry of the table. */
  shift = 31;
  vocabulary = Vocabulary.BYTES;

  /** Its number in compressed values, and the plain length of all those. */
  id = 0;
  heldBytes = 0;
  isClosed = false;
  /** Whether its values are to be compressed anew, so that it can be freed. */
  isRetired = false;

  get memoryBytes(): number {
    const { bytes, heads, vocabulary } = this;
    const tableBytes = heads === NO_TABLE ? 0 : heads.byteLength;
    return bytes.length - SPARE_BYTES + tableBytes + vocabulary.memoryBytes;
  }

  get isFull(): boolean {
    return this.length === SAMPLE_BYTES_MAX;
  }

  /** Appends the first bytes of a value, as far as they fit. */
  learn({ buffer, start, end }: Bytes, bytesMax: number): void {
    const count = Math.min(end - start, bytesMax, SAMPLE_BYTES_MAX - this.length);
    const fits = this.length + count + SPARE_BYTES <= this.bytes.length;
    const unindexed = fits ? this.length : 1;
    if (!fits) this.grow(this.length + count);
    this.length = copyBytes(buffer, start, start + count, this.bytes, this.length);
    const { heads, length, shift, words } = this;
    for (let at = unindexed; at + 8 <= length; at++)
      heads[hashOfEight(words.getInt32(at, true), words.getInt32(at + 4, true)) >>> shift] = at;
  }

  /** Whether it has these eight bytes. A few are overlooked, because others have taken their entry. */
  has(first: number, second: number): boolean {
    const at = this.heads[hashOfEight(first, second) >>> this.shift];
    return at !== 0 && this.words.getInt32(at, true) === first && this.words.getInt32(at + 4, true) === second;
  }

  /** Only a dictionary to which no value refers may be cleared. */
  clear(): void {
    this.length = 1;
    this.heads.fill(0);
  }

  close(): void {
    this.isClosed = true;
    this.heads = NO_TABLE;
    this.shift = 31;
    this.vocabulary.close();
  }

  private grow(length: number): void {
    let capacity = CAPACITY_MIN;
    while (capacity < length) capacity *= 2;
    const bytes = widen(new Uint8Array(capacity + SPARE_BYTES));
    bytes.set(this.bytes);
    this.bytes = bytes;
    this.words = wordsOf(bytes)!;
    this.shift = Math.clz32(capacity) + 2;
    this.heads = new Uint16Array(2 ** (32 - this.shift));
  }
}
