/**
 * RdbReader: reads the basic parts of the RDB format (see format.ts) from untrusted bytes. The bytes are a
 * payload in memory, complete items of a feed (feed.ts), or a file that is read in chunks (source.ts).
 *
 * The reader does not throw. If bytes are missing or invalid, it fails. After that it has no bytes left,
 * every number is 0 and every string is empty. So callers check `isFailed` once per element or at the end,
 * and loops must stop when it is true. Lengths are not trusted: no memory is allocated for a length that the
 * remaining bytes cannot contain.
 *
 * A string is valid until the second next string is read. So a name and its value can be used together.
 */
import { Bytes, copyBytes, discardPart, EMPTY_BUFFER, readInt32, widen, writeInteger } from '../../base';
import { Int64 } from '../int64';
import { AREA_BYTES, isWorkspace, RESTORED_STRINGS_AT } from '../memory/wasm/workspace';
import type { Steps } from '../value-type';
import * as rdb from './format';
import { decompress } from './lzf';
import { decompressByKernel } from './lzf-kernel';
import { CHUNK_BYTES, type RdbSource } from './source';

const LENGTH_MASK = (1 << rdb.LENGTH_KIND_SHIFT) - 1;
const EIGHT_BYTES = 8;
/** Size of each buffer for decompressed strings and spelled integers. Longer strings get their own memory. */
const SCRATCH_BYTES = AREA_BYTES;
/** The default maximum length of a string, which is Redis' default of `proto-max-bulk-len`. */
const STRING_BYTES_MAX = 512 * 1024 * 1024;
/**
 * Strings of a file up to this length are always read within a chunk. Two of them and the data between them
 * fit into one chunk. So reading a string needs at most one refill, and the previous string stays valid.
 */
const CHUNK_STRING_MAX = CHUNK_BYTES / 4;

/** Up to this length, the copies to and from WebAssembly take longer than it saves (measured, Node 20). */
const SHORT_COMPRESSED_MAX = 64;

/** The memory of a large value is returned in steps of this size while it is loaded. No longer string lies in a chunk. */
export const PORTION_BYTES = CHUNK_BYTES;
const COPIED_BYTES = 64 * 1024;
const LONG_HEAD_BYTES = 5;

const ENDS_TOO_SOON = 'the data ends too early, or a length is wrong';

const number = new DataView(new ArrayBuffer(EIGHT_BYTES));

export class RdbReader {
  /** Whether an error was found. */
  isFailed = false;
  /** The error text, and the byte offset where the error was found. */
  failure = '';
  failedAt = 0;
  /** The maximum length of a string that gets its own memory. */
  stringBytesMax = STRING_BYTES_MAX;
  /** Is called before a string gets its own memory, and may throw. */
  requireRoom: ((bytes: number) => void) | null = null;
  /** Is told up to which position the bytes of `over` are not needed any more. */
  onPassed: ((position: number) => void) | null = null;

  /** Where a string began that is at least one portion back by the time at which it is reported. */
  private passedAt = 0;
  private u8: Uint8Array = EMPTY_BUFFER;
  private at = 0;
  private end = 0;
  /** The position of `u8[0]`. */
  private base = 0;
  /** The source of further bytes. */
  private source: RdbSource | null = null;
  /**
   * Buffers for strings that are not contained directly in the input. Two are used in turn, so that two
   * strings are valid at the same time.
   */
  private readonly scratches = [widen(new Uint8Array(SCRATCH_BYTES)), widen(new Uint8Array(SCRATCH_BYTES))];
  private scratch = 0;
  private readonly wide = new Int64();
  private readonly compressed = new Bytes();

  /** Starts to read these bytes, of which the first has this position. Returns the reader. */
  over(bytes: Bytes, position = 0): this {
    this.begin(null, position - bytes.start);
    this.u8 = bytes.buffer;
    this.at = this.passedAt = bytes.start;
    this.end = bytes.end;
    return this;
  }

  /** Starts to read a source from its beginning. Returns the reader. */
  from(source: RdbSource): this {
    this.begin(source, source.position);
    this.u8 = source.chunk;
    this.at = this.end = 0;
    return this;
  }

  /** The position of the next byte: relative to the position that was passed to `over`, or in the file. */
  get position(): number {
    return this.base + this.at;
  }

  /** Number of bytes that are not read yet. */
  get left(): number {
    return this.end - this.at + (this.source === null ? 0 : this.source.left);
  }

  /** Marks the data as invalid, with a reason. Only the first reason is kept. */
  fail(reason = 'the data is corrupt'): void {
    if (!this.isFailed) {
      this.isFailed = true;
      this.failure = reason;
      this.failedAt = this.position;
    }
    this.source = null;
    this.at = this.end;
  }

  /** Includes everything that was read from the source in its checksum. */
  sum(): void {
    this.source?.sum(this.at);
  }

  byte(): number {
    return this.take(1) ? this.u8[this.at - 1] : 0;
  }

  /** Reads a length, or another number in the same form. Fails if it is not a safe integer. */
  length(): number {
    if (this.at < this.end && this.u8[this.at] < rdb.LENGTH_6_LIMIT) return this.u8[this.at++];
    const { wide } = this;
    this.wideLength(wide);
    const value = (wide.high >>> 0) * rdb.LENGTH_32_LIMIT + (wide.low >>> 0);
    if (Number.isSafeInteger(value)) return value;
    this.fail();
    return 0;
  }

  /** Reads such a number with all of its 64 bits. */
  wideLength(into: Int64): void {
    const first = this.byte();
    into.high = 0;
    switch (first >>> rdb.LENGTH_KIND_SHIFT) {
      case rdb.LENGTH_6:
        into.low = first;
        break;
      case rdb.LENGTH_14:
        into.low = ((first & LENGTH_MASK) << 8) | this.byte();
        break;
      default:
        if (first === rdb.LENGTH_64) into.high = this.bigEndian();
        else if (first !== rdb.LENGTH_32) this.fail();
        into.low = this.bigEndian();
    }
    if (this.isFailed) into.set(0);
  }

  /** Reads a string. It is valid until the second next string is read. */
  string(into: Bytes): Bytes {
    if (this.at - this.passedAt > PORTION_BYTES) this.pass();
    if (this.at === this.end && !this.refill(1)) return this.failForMissingBytes(into);
    const first = this.u8[this.at];
    if (first < rdb.LENGTH_6_LIMIT) {
      this.at++;
      return this.raw(first, into);
    }
    if (first >>> rdb.LENGTH_KIND_SHIFT === rdb.LENGTH_14 || first === rdb.LENGTH_32 || first === rdb.LENGTH_64) {
      return this.raw(this.length(), into);
    }
    this.at++;
    switch (first) {
      case rdb.INTEGER_8:
        return this.spelled(this.littleEndian(1), into);
      case rdb.INTEGER_16:
        return this.spelled(this.littleEndian(2), into);
      case rdb.INTEGER_32:
        return this.spelled(this.littleEndian(4), into);
      case rdb.COMPRESSED:
        return this.decompressed(into);
      default:
        this.fail('a string has an unknown form');
        return into.set(EMPTY_BUFFER, 0, 0);
    }
  }

  private pass(): void {
    this.onPassed?.(this.base + this.passedAt);
    this.passedAt = this.at;
  }

  /**
   * Hands the last string over in portions, and returns the memory of each. No string is valid afterwards. It yields only
   * within a string that has its own memory.
   */
  *move({ buffer, start, end }: Bytes, take: (portion: Bytes, offset: number) => void): Steps {
    for (let from = start; from < end; from += PORTION_BYTES) {
      const to = Math.min(end, from + PORTION_BYTES);
      take(new Bytes(buffer, from, to), from - start);
      if (end - start > PORTION_BYTES) this.release(buffer, to);
      if (to < end && buffer !== this.u8) yield;
    }
  }

  /**
   * If the next string is longer than a portion and not compressed, reads its length, and `copy` must follow. Otherwise
   * returns 0, and reads nothing.
   */
  longLength(): number {
    if (this.at < this.end && this.u8[this.at] !== rdb.LENGTH_32) return 0;
    if (this.left <= PORTION_BYTES || !this.take(LONG_HEAD_BYTES)) return 0;
    const start = (this.at -= LONG_HEAD_BYTES);
    const length = this.byte() === rdb.LENGTH_32 ? this.bigEndian() >>> 0 : 0;
    if (length > PORTION_BYTES && length <= this.left && length <= this.stringBytesMax) return length;
    this.at = start;
    return 0;
  }

  /** Copies the next bytes in steps. @param target returns where they all belong now; null to drop them */
  *copy(length: number, target: (() => Bytes) | null): Steps {
    const part = new Bytes();
    for (let offset = 0; offset < length; offset += part.length) {
      if (this.at - this.passedAt > PORTION_BYTES) this.pass();
      this.raw(Math.min(length - offset, COPIED_BYTES), part);
      if (this.isFailed) return;
      const to = target?.();
      if (to !== undefined) copyBytes(part.buffer, part.start, part.end, to.buffer, to.start + offset);
      yield;
    }
  }

  /** Does what `copy` does, into new memory. */
  *copied(length: number): Steps<Uint8Array> {
    // The memory of a feed is returned as fast as this is filled.
    const bytes = new Bytes(this.source === null ? widen(new Uint8Array(length)) : this.allocate(length));
    yield* this.copy(length, () => bytes);
    return bytes.buffer;
  }

  /** Returns the memory of a string that is longer than a portion, up to `end`. */
  private release(buffer: Uint8Array, end: number): void {
    if (buffer === this.u8) this.onPassed?.(this.base + end);
    else discardPart(buffer.subarray(0, end));
  }

  private allocate(bytes: number): Uint8Array {
    this.requireRoom?.(bytes);
    return widen(new Uint8Array(bytes));
  }

  /** Reads `count` bytes unchanged. */
  raw(count: number, into: Bytes): Bytes {
    if (count > this.end - this.at) {
      if (count > CHUNK_STRING_MAX && this.source !== null) return this.rawLarge(count, into);
      if (!this.refill(count)) return this.failForMissingBytes(into);
    }
    this.at += count;
    return into.set(this.u8, this.at - count, this.at);
  }

  /** Reads a double of eight bytes. */
  double(): number {
    if (!this.take(EIGHT_BYTES)) return 0;
    for (let i = 0; i < EIGHT_BYTES; i++) number.setUint8(i, this.u8[this.at - EIGHT_BYTES + i]);
    return number.getFloat64(0, true);
  }

  /** Reads an integer of eight bytes. */
  int64(into: Int64): void {
    if (this.take(EIGHT_BYTES)) into.read(this.u8, this.at - EIGHT_BYTES);
    else into.set(0);
  }

  /** Reads an integer of four bytes. */
  int32(): number {
    return this.littleEndian(4);
  }

  private begin(source: RdbSource | null, base: number): void {
    this.source = source;
    this.base = base;
    this.isFailed = false;
    this.failure = '';
  }

  /** Skips `count` bytes. Returns false if there are not enough. */
  private take(count: number): boolean {
    if (count > this.end - this.at && !this.refill(count)) return false;
    this.at += count;
    return true;
  }

  /** Lets the source provide `count` bytes, at most CHUNK_STRING_MAX. Fails if there are not enough. */
  private refill(count: number): boolean {
    const { source } = this;
    if (source !== null && count <= this.left) {
      this.base += this.at;
      this.end = source.refill(this.at, this.end);
      this.u8 = source.chunk;
      this.at = 0;
      if (count <= this.end) return true;
    }
    this.fail(ENDS_TOO_SOON);
    return false;
  }

  /** Reads a long string of a file into its own memory. */
  private rawLarge(count: number, into: Bytes): Bytes {
    const { source } = this;
    if (source === null || count > this.left) return this.failForMissingBytes(into);
    if (count > this.stringBytesMax) {
      this.fail(`a string of ${count} bytes is too long`);
      return into.set(EMPTY_BUFFER, 0, 0);
    }
    const bytes = this.allocate(count);
    if (!source.readLarge(bytes, this.at, this.end)) return this.failForMissingBytes(into);
    this.at = this.end;
    this.base = source.position - this.at;
    return into.set(bytes, 0, count);
  }

  /** Fails because bytes are missing. */
  private failForMissingBytes(into: Bytes): Bytes {
    this.fail(ENDS_TOO_SOON);
    return into.set(EMPTY_BUFFER, 0, 0);
  }

  /** Reads 32 bits, big-endian, as a signed integer. */
  private bigEndian(): number {
    if (!this.take(4)) return 0;
    const { u8, at } = this;
    return (u8[at - 4] << 24) | (u8[at - 3] << 16) | (u8[at - 2] << 8) | u8[at - 1];
  }

  /** Reads a signed integer of 1, 2 or 4 bytes, little-endian. */
  private littleEndian(count: number): number {
    if (!this.take(count)) return 0;
    const { u8, at } = this;
    if (count === 1) return (u8[at - 1] << 24) >> 24;
    if (count === 2) return ((u8[at - 2] << 16) | (u8[at - 1] << 24)) >> 16;
    return readInt32(u8, at - 4);
  }

  private spelled(value: number, into: Bytes): Bytes {
    const scratch = this.nextScratch();
    return into.set(scratch, 0, writeInteger(scratch, 0, value));
  }

  private decompressed(into: Bytes): Bytes {
    const compressedLength = this.length();
    const length = this.length();
    const isPossible =
      compressedLength <= this.left && length <= compressedLength * rdb.EXPANSION_MAX && length <= this.stringBytesMax;
    if (!isPossible) this.fail('a compressed string has an impossible length');
    const { buffer, start, end } = this.raw(this.isFailed ? 0 : compressedLength, this.compressed);
    if (this.isFailed) return into.set(EMPTY_BUFFER, 0, 0);
    if (this.source?.expansion?.take(this.position - compressedLength, length, into) === true) return into;
    const isInPlace = length <= AREA_BYTES && isWorkspace(buffer);
    const own = length <= SCRATCH_BYTES ? this.nextScratch() : this.allocate(length);
    const target = isInPlace ? buffer : own;
    const at = isInPlace ? RESTORED_STRINGS_AT[this.scratch] : 0;
    const run = isInPlace || length > SHORT_COMPRESSED_MAX ? decompressByKernel : decompress;
    if (run(buffer, start, end, target, at, at + length)) return into.set(target, at, at + length);
    this.fail('a compressed string is corrupt');
    return into.set(EMPTY_BUFFER, 0, 0);
  }

  private nextScratch(): Uint8Array {
    this.scratch = 1 - this.scratch;
    return this.scratches[this.scratch];
  }
}
