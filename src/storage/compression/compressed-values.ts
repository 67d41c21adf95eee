/**
 * CompressedValues: reads and counts the compressed values of a keyspace, and owns their dictionaries.
 *
 *   2 B the number of the dictionary (0 for none) | 2 B the plain length | the bits of codec.ts
 *
 * A value is decompressed into one of a few buffers, and stays there while it is among the last ones read. So a command that
 * asks for it several times pays once, and one that compares two values has both.
 *
 * Invariant: `heldBytes` of a dictionary is the plain length of the records that name it, and it is freed only at 0.
 */
import { copyBytes, widen, wordsOf, type Bytes } from '../../base';
import type { Address } from '../memory/arena';
import { decompress, VALUE_BYTES_MAX } from './codec';
import { Dictionary } from './dictionary';
import { SPARE_BYTES } from './vocabulary';

export const HEADER_BYTES = 4;
const DICTIONARIES_MAX = 4096;
const BUFFERS = 4;
/** One in so many reads is timed, because the clock costs as much as a short value. */
const TIMED_EVERY = 32;

interface ReadBuffer {
  readonly bytes: Uint8Array;
  record: Address;
  length: number;
  readAt: number;
}

export class CompressedValues {
  count = 0;
  /** By how much the values are shorter. The memory of the dictionaries is not subtracted. */
  savedBytes = 0;
  storedBytes = 0;
  decompressions = 0;
  decompressionMs = 0;
  clockMs = (): number => 0;
  /** For values that shrink by themselves, and resemble no others. */
  readonly empty = new Dictionary();

  private readonly byId: (Dictionary | null)[] = [this.empty];
  private buffers: ReadBuffer[] = [];
  private reads = 0;

  get dictionaries(): Dictionary[] {
    return this.byId.slice(1).filter((each) => each !== null);
  }

  /** Returns null if there are too many. */
  addDictionary(): Dictionary | null {
    const vacant = this.byId.indexOf(null);
    if (vacant < 0 && this.byId.length > DICTIONARIES_MAX) return null;
    const dictionary = new Dictionary();
    dictionary.id = vacant < 0 ? this.byId.length : vacant;
    this.byId[dictionary.id] = dictionary;
    return dictionary;
  }

  freeUnusedDictionaries(): void {
    for (const { heldBytes, id, isClosed } of this.dictionaries) if (isClosed && heldBytes === 0) this.byId[id] = null;
  }

  /** `stored` is the value of a compressed record as it is in the arena, here and below. */
  dictionaryOf({ buffer, start }: Bytes): Dictionary {
    return this.byId[buffer[start] | (buffer[start + 1] << 8)]!;
  }

  plainLength({ buffer, start }: Bytes): number {
    return buffer[start + 2] | (buffer[start + 3] << 8);
  }

  write(stored: Bytes, { id }: Dictionary, plainLength: number, bits: Bytes): void {
    wordsOf(stored.buffer)!.setInt32(stored.start, id | (plainLength << 16), true);
    copyBytes(bits.buffer, bits.start, bits.end, stored.buffer, stored.start + HEADER_BYTES);
    this.countValue(stored, 1);
  }

  countValue(stored: Bytes, change: 1 | -1): void {
    this.count += change;
    this.storedBytes += change * stored.length;
    this.savedBytes += change * (this.plainLength(stored) - stored.length);
    this.dictionaryOf(stored).heldBytes += change * this.plainLength(stored);
  }

  /** Points `stored` at the plain value. */
  read(record: Address, stored: Bytes): Bytes {
    const buffer = this.bufferFor(record);
    buffer.readAt = ++this.reads;
    if (buffer.record !== record) {
      const isTimed = ++this.decompressions % TIMED_EVERY === 0;
      const startMs = isTimed ? this.clockMs() : 0;
      const dictionary = this.dictionaryOf(stored);
      buffer.record = record;
      buffer.length = this.plainLength(stored);
      decompress(wordsOf(stored.buffer)!, stored.end, dictionary, wordsOf(buffer.bytes)!, buffer.length);
      if (isTimed) this.decompressionMs += TIMED_EVERY * (this.clockMs() - startMs);
    }
    return stored.set(buffer.bytes, 0, buffer.length);
  }

  /** Must be called when a compressed record gets an address, because another one may have had it. */
  forgetReads(): void {
    for (let i = 0; i < this.buffers.length; i++) this.buffers[i].record = 0;
  }

  /** Must be called when the arena is reset. */
  clear(): void {
    this.count = this.savedBytes = this.storedBytes = this.empty.heldBytes = 0;
    this.byId.length = 1;
    this.buffers = [];
  }

  private bufferFor(record: Address): ReadBuffer {
    const { buffers } = this;
    while (buffers.length < BUFFERS)
      buffers.push({ bytes: widen(new Uint8Array(VALUE_BYTES_MAX + SPARE_BYTES)), record: 0, length: 0, readAt: 0 });
    let oldest = buffers[0];
    for (let i = 0; i < BUFFERS; i++) {
      if (buffers[i].record === record) return buffers[i];
      if (buffers[i].readAt < oldest.readAt) oldest = buffers[i];
    }
    return oldest;
  }
}
