/**
 * CompressedValues: reads and counts what is compressed in an arena, and owns the dictionaries.
 *
 * That is the value of a record, or a *part* of a large collection: a member, a node or a leaf. Each lies in a block of its
 * structure, which must report here when it writes or frees one. The bytes are those of frames.ts, or these:
 *
 *   2 B the number of the dictionary (0 for none) | 2 B the plain length | the bits of codec.ts
 *
 * Invariant: `heldBytes` of a dictionary is the plain length of the values that name it, and it is freed only at 0.
 */
import { widen, wordsOf, type Bytes } from '../../base';
import type { Address } from '../memory/arena';
import { decompress } from './codec';
import { Dictionary } from './dictionary';
import { FRAME_BYTES, frameCount, FRAMED, framedLength, readFrames } from './frames';
import { PlainCopies, SHORT_COPY_BYTES_MAX } from './plain-copies';

const DICTIONARIES_MAX = 4096;
/** One in so many short reads is timed, because the clock costs as much as a short value. */
const TIMED_EVERY = 32;

const idOf = ({ buffer, start }: Bytes): number => buffer[start] | (buffer[start + 1] << 8);

export class CompressedValues {
  /** It includes the parts. */
  count = 0;
  partCount = 0;
  /** By how much the values are shorter. The memory of the dictionaries is not subtracted. */
  savedBytes = 0;
  storedBytes = 0;
  /** By how much the arena would grow if all parts were plain. */
  partSavedBytes = 0;
  decompressions = 0;
  decompressionMs = 0;
  clockMs = (): number => 0;
  /** The plain block that is being compressed in steps. It becomes 0 when that block is changed, moved or freed. */
  watched: Address = 0;
  copies = new PlainCopies();
  /** For values that shrink by themselves, and resemble no others. */
  readonly empty = new Dictionary();
  /** It only counts the values that are in frames. */
  readonly framed = new Dictionary();

  private readonly byId: (Dictionary | null)[] = [this.empty];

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

  /** `stored` is a compressed value as it is in the arena, here and below. */
  dictionaryOf(stored: Bytes): Dictionary {
    const id = idOf(stored);
    return id === FRAMED ? this.framed : this.byId[id]!;
  }

  plainLength(stored: Bytes): number {
    const { buffer, start } = stored;
    return idOf(stored) === FRAMED ? framedLength(stored) : buffer[start + 2] | (buffer[start + 3] << 8);
  }

  /** Whether the value should be compressed anew. */
  isOutdated(stored: Bytes): boolean {
    const dictionary = this.dictionaryOf(stored);
    return dictionary.isRetired || dictionary === this.empty;
  }

  countValue(block: Address, stored: Bytes, change: 1 | -1): void {
    const plainLength = this.plainLength(stored);
    this.count += change;
    this.storedBytes += change * stored.length;
    this.savedBytes += change * (plainLength - stored.length);
    this.dictionaryOf(stored).heldBytes += change * plainLength;
    this.copies.forget(block);
  }

  /** @param savedBytes by how much its block is smaller than a plain one */
  countPart(block: Address, stored: Bytes, change: 1 | -1, savedBytes: number): void {
    this.countValue(block, stored, change);
    this.partCount += change;
    this.partSavedBytes += change * savedBytes;
  }

  /** Must be called before a plain block that may be long is changed or freed. */
  changing(block: Address): void {
    if (block === this.watched) this.watched = 0;
  }

  moved(from: Address, to: Address): void {
    this.changing(from);
    this.copies.forget(to);
  }

  /** Points `stored` at a copy of the plain value. */
  read(block: Address, stored: Bytes): Bytes {
    const { copies } = this;
    const length = this.plainLength(stored);
    if (length > SHORT_COPY_BYTES_MAX) return this.readRange(block, stored, 0, length);
    let start = copies.find(block);
    if (start < 0) {
      const isTimed = ++this.decompressions % TIMED_EVERY === 0;
      const startMs = isTimed ? this.clockMs() : 0;
      const dictionary = this.dictionaryOf(stored);
      start = copies.reserve(block, length);
      if (dictionary === this.framed) readFrames(stored, 0, frameCount(length), copies.buffer, start);
      else decompress(wordsOf(stored.buffer)!, stored.end, dictionary, wordsOf(copies.buffer)!, start, length);
      if (isTimed) this.decompressionMs += TIMED_EVERY * (this.clockMs() - startMs);
    }
    return stored.set(copies.buffer, start, start + length);
  }

  /** The same for a range that is not empty. Of a long value, only the frames of that range are read. */
  readRange(block: Address, stored: Bytes, from: number, to: number): Bytes {
    const { copies } = this;
    if (this.plainLength(stored) <= SHORT_COPY_BYTES_MAX) {
      const { buffer, start } = this.read(block, stored);
      return stored.set(buffer, start + from, start + to);
    }
    if (copies.findLong(block, from, to, stored)) return stored;
    const startMs = this.clockMs();
    const first = Math.floor(from / FRAME_BYTES);
    const end = Math.min(this.plainLength(stored), frameCount(to) * FRAME_BYTES);
    const plain = widen(new Uint8Array(end - first * FRAME_BYTES));
    readFrames(stored, first, frameCount(to), plain, 0);
    copies.keepLong(block, first * FRAME_BYTES, plain);
    this.decompressions++;
    this.decompressionMs += this.clockMs() - startMs;
    copies.findLong(block, from, to, stored);
    return stored;
  }

  /** Must be called when the arena is reset. */
  clear(): void {
    this.count = this.partCount = this.savedBytes = this.storedBytes = this.partSavedBytes = 0;
    this.watched = this.empty.heldBytes = this.framed.heldBytes = 0;
    this.byId.length = 1;
    this.copies = new PlainCopies();
  }
}
