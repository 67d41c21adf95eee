/**
 * Window: the part of an RDB that has arrived and is not read yet, and the readers of lengths and strings in it.
 *
 * The readers do not check the end. Their caller waits until STEP_BYTES_MAX have arrived, or else the end of the file,
 * after which there are zeros. A string is skipped by moving `at`, also beyond `end`. So a value is never held: its
 * bytes only pass through the checksum.
 */
import { INT64_TEXT_MAX, integerLength, isInt64, readInt32, widen, writeInteger, type Bytes } from '../../base';
import * as rdb from '../../storage';

/** More than any step reads, except the name of a key. The longest is a score as text. */
export const STEP_BYTES_MAX = 512;
/** No count of a packed string ends later. */
const PACKED_HEAD_BYTES = 10;
const WINDOW_BYTES = 256 * 1024;
/** A key is needed as a whole for its slot. */
const NAME_BYTES_MAX = 16 * 2 ** 20;

export class Window {
  bytes = widen(new Uint8Array(WINDOW_BYTES + STEP_BYTES_MAX));
  at = 0;
  end = 0;
  isEnded = false;
  /** The offset of `bytes[0]` in the file. */
  base = 0;

  /** Where the last string is stored, and how. */
  private start = 0;
  private storedAs: 'text' | 'integer' | 'compressed' = 'text';
  private integer = 0;
  private unpacked = widen(new Uint8Array(STEP_BYTES_MAX));
  private readonly head = new Uint8Array(PACKED_HEAD_BYTES);
  /** Of everything before `base`. */
  private readonly crc = new Uint32Array(2);

  constructor(private readonly fail: (reason: string) => never) {}

  /** Takes bytes from `chunk[from]` on, and returns their number. `kept` stays valid. */
  fill(chunk: Uint8Array, from: number, kept: Bytes): number {
    if (this.end + STEP_BYTES_MAX === this.bytes.length) this.makeRoom(kept);
    const count = Math.min(chunk.length - from, this.bytes.length - STEP_BYTES_MAX - this.end);
    this.bytes.set(chunk.subarray(from, from + count), this.end);
    this.end += count;
    return count;
  }

  close(): void {
    this.isEnded = true;
    this.bytes.fill(0, this.end);
  }

  /** Reads a CRC-64, and returns whether it is that of all bytes before it. Zero means that none was computed. */
  checksum(): boolean {
    rdb.crc64(this.bytes, 0, this.at, this.crc);
    const [low, high] = [this.unsigned(4), this.unsigned(4)];
    return low + high === 0 || (low === this.crc[0] && high === this.crc[1]);
  }

  /** Little-endian. Above 2^53 it is approximate. */
  unsigned(width: number): number {
    this.at += width;
    return unsignedAt(this.bytes, this.at - width, width);
  }

  length(): number {
    const { bytes } = this;
    const first = bytes[this.at++];
    if (first < rdb.LENGTH_6_LIMIT) return first;
    if (first < rdb.LENGTH_32) return ((first - rdb.LENGTH_6_LIMIT) << 8) | bytes[this.at++];
    if (first > rdb.LENGTH_64) this.fail('a length is invalid');
    let length = 0;
    for (let left = first === rdb.LENGTH_32 ? 4 : 8; left > 0; left--) length = length * 256 + bytes[this.at++];
    return length;
  }

  /** Skips a string, and returns its length in memory. */
  string(): number {
    const first = this.bytes[this.at];
    if (first >= rdb.INTEGER_8 && first <= rdb.INTEGER_32) return this.integerString(first);
    const isCompressed = first === rdb.COMPRESSED;
    if (isCompressed) this.at++;
    const storedLength = this.length();
    const length = isCompressed ? this.length() : storedLength;
    if (isCompressed && length > storedLength * rdb.EXPANSION_MAX) this.fail('a compressed string is invalid');
    this.storedAs = isCompressed ? 'compressed' : 'text';
    this.start = this.at;
    this.at += storedLength;
    return length;
  }

  /** Reads a string. Returns false if more bytes must arrive first. */
  name(into: Bytes): boolean {
    const length = this.string();
    const { at, bytes, start, storedAs } = this;
    if (Math.max(length, at - start) > NAME_BYTES_MAX)
      this.fail('a key is longer than 16 MiB, or its length is damaged');
    if (at + (this.isEnded ? 0 : STEP_BYTES_MAX / 2) > this.end) return false;
    if (storedAs === 'text') {
      into.set(bytes, start, at);
      return true;
    }
    if (length > this.unpacked.length) this.unpacked = widen(new Uint8Array(length));
    if (storedAs === 'integer') writeInteger(this.unpacked, 0, this.integer);
    else if (!rdb.decompress(bytes, start, at, this.unpacked, 0, length)) this.fail('a compressed string is invalid');
    into.set(this.unpacked, 0, length);
    return true;
  }

  /** Whether the last string spells an integer. */
  isInteger(): boolean {
    const { at, start, storedAs } = this;
    if (storedAs !== 'text') return storedAs === 'integer';
    return at - start <= INT64_TEXT_MAX && isInt64(this.bytes, start, at);
  }

  /** The number of elements in the last string, which is packed. */
  packedCount({ countAt, countBytes, step }: rdb.Packing): number {
    if (this.storedAs === 'integer' || this.at - this.start < 2) this.fail('a packed value is invalid');
    const count =
      this.storedAs === 'text'
        ? unsignedAt(this.bytes, this.start + countAt, countBytes)
        : unsignedAt(this.unpackHead(), countAt, countBytes);
    return Math.floor(count / step);
  }

  /** Decompresses only the first bytes. So early, a match is near, and its first byte has no part of the distance. */
  private unpackHead(): Uint8Array {
    const { bytes, head } = this;
    for (let read = this.start, write = 0; write < head.length;) {
      const first = bytes[read++];
      const isRun = first < 32;
      const end = Math.min(head.length, write + (isRun ? first + 1 : (first >>> 5) + 2));
      if (first >>> 5 === 7) read++;
      const distance = isRun ? 0 : bytes[read++] + 1;
      for (; write < end; write++) head[write] = isRun ? bytes[read++] : head[write - distance];
    }
    return head;
  }

  private integerString(first: number): number {
    const shift = first === rdb.INTEGER_8 ? 24 : first === rdb.INTEGER_16 ? 16 : 0;
    this.integer = (readInt32(this.bytes, this.at + 1) << shift) >> shift;
    this.storedAs = 'integer';
    this.start = this.at;
    this.at += 5 - shift / 8;
    return integerLength(this.integer);
  }

  /** Drops what was read. The window grows only if one name fills it. */
  private makeRoom(kept: Bytes): void {
    const { bytes } = this;
    const passed = Math.min(this.at, this.end);
    if (kept.buffer === bytes) kept.set(widen(kept.copy()), 0, kept.length);
    rdb.crc64(bytes, 0, passed, this.crc);
    if (passed === 0) this.bytes = widen(new Uint8Array(2 * bytes.length));
    this.bytes.set(bytes.subarray(passed, this.end));
    this.base += passed;
    this.at -= passed;
    this.end -= passed;
  }
}

function unsignedAt(bytes: Uint8Array, at: number, width: number): number {
  let value = 0;
  for (let i = at + width - 1; i >= at; i--) value = value * 256 + bytes[i];
  return value;
}
