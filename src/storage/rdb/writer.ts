/**
 * RdbWriter: writes the basic parts of the RDB format (see format.ts): lengths, strings and numbers. It
 * appends to an Output, which may belong to a file, a replica or a payload. It knows nothing about values.
 *
 * As in Redis, a string that spells a 32-bit integer is written as an integer, and a string of more than 20
 * bytes is compressed if this saves at least four bytes. So equal values have equal bytes.
 */
import { Bytes, EMPTY_BUFFER, Output, parseIntegerAt } from '../../base';
import type { Int64 } from '../int64';
import { writeInt32 } from '../int64';
import { compressByKernel } from './lzf-kernel';
import * as rdb from './format';

/** The maximum length of a spelled 32-bit integer. */
const INTEGER_TEXT_MAX = 11;
/** In a snapshot, longer strings are not compressed, because this would take longer than a slice may. */
export const QUICK_BYTES_MAX = 64 * 1024;

const EIGHT_BYTES = 8;
const number = new DataView(new ArrayBuffer(EIGHT_BYTES));
const numberBytes = new Uint8Array(number.buffer);

export class RdbWriter {
  /** Whether strings may be compressed (`rdbcompression`). */
  compresses = true;
  /**
   * Whether strings of any length are compressed to the same bytes as in Redis. Otherwise a quicker compressor
   * is used, and long strings are not compressed.
   */
  isExact = true;
  /** The RDB version to write: RDB_VERSION_MIN to RDB_VERSION_PACKED_SETS. */
  version = rdb.RDB_VERSION;
  private readonly result = new Bytes();

  constructor(public out: Output) {}

  byte(value: number): void {
    this.out.byte(value);
  }

  /** Writes bytes unchanged. */
  raw(bytes: Bytes): void {
    this.out.bytes(bytes.buffer, bytes.start, bytes.end);
  }

  /** Writes a length, which must be a non-negative safe integer. */
  length(value: number): void {
    const { out } = this;
    out.reserve(1 + EIGHT_BYTES);
    if (value < rdb.LENGTH_6_LIMIT) {
      out.buffer[out.position++] = value;
    } else if (value < rdb.LENGTH_14_LIMIT) {
      out.buffer[out.position++] = (rdb.LENGTH_14 << rdb.LENGTH_KIND_SHIFT) | (value >>> 8);
      out.buffer[out.position++] = value;
    } else if (value < rdb.LENGTH_32_LIMIT) {
      out.buffer[out.position++] = rdb.LENGTH_32;
      this.bigEndian(value);
    } else {
      out.buffer[out.position++] = rdb.LENGTH_64;
      this.bigEndian(Math.floor(value / rdb.LENGTH_32_LIMIT));
      this.bigEndian(value >>> 0);
    }
  }

  /** Writes a length of up to 64 bits, given as two unsigned halves. */
  wideLength(low: number, high: number): void {
    if (high === 0) return this.length(low >>> 0);
    const { out } = this;
    out.reserve(1 + EIGHT_BYTES);
    out.buffer[out.position++] = rdb.LENGTH_64;
    this.bigEndian(high);
    this.bigEndian(low);
  }

  string(text: Bytes): void {
    this.stringAt(text.buffer, text.start, text.end);
  }

  /** Writes `buffer[start, end)` as a string. */
  stringAt(buffer: Uint8Array, start: number, end: number): void {
    const length = end - start;
    if (length <= INTEGER_TEXT_MAX && this.integer(parseIntegerAt(buffer, start, end))) return;
    const isCompressible = length >= rdb.COMPRESSED_FROM_BYTES && (this.isExact || length <= QUICK_BYTES_MAX);
    if (isCompressible && this.compresses && this.compressed(buffer, start, end)) return;
    this.length(length);
    this.out.bytes(buffer, start, end);
  }

  /** Writes a double in eight bytes. */
  double(value: number): void {
    number.setFloat64(0, value, true);
    this.out.bytes(numberBytes, 0, EIGHT_BYTES);
  }

  /** Writes an integer in eight bytes. */
  int64(value: Int64): void {
    value.write(numberBytes, 0);
    this.out.bytes(numberBytes, 0, EIGHT_BYTES);
  }

  /** Writes a 32-bit integer. For any other number, writes nothing and returns false. */
  private integer(value: number): boolean {
    if (value !== (value | 0)) return false;
    const { out } = this;
    out.reserve(1 + 4);
    const { buffer } = out;
    if (value === (value << 24) >> 24) {
      buffer[out.position++] = rdb.INTEGER_8;
      buffer[out.position++] = value;
    } else if (value === (value << 16) >> 16) {
      buffer[out.position++] = rdb.INTEGER_16;
      buffer[out.position++] = value;
      buffer[out.position++] = value >>> 8;
    } else {
      buffer[out.position++] = rdb.INTEGER_32;
      writeInt32(buffer, out.position, value);
      out.position += 4;
    }
    return true;
  }

  /** Writes a compressed string. If this does not save enough, writes nothing and returns false. */
  private compressed(buffer: Uint8Array, start: number, end: number): boolean {
    const limit = end - start - rdb.COMPRESSION_GAIN_BYTES;
    const result = compressByKernel(buffer, start, end, limit, this.result, this.isExact);
    const { length } = result;
    if (length > 0) {
      this.byte(rdb.COMPRESSED);
      this.length(length);
      this.length(end - start);
      this.raw(result);
    }
    // A long result has its own memory.
    result.set(EMPTY_BUFFER, 0, 0);
    return length > 0;
  }

  /** Writes 32 bits, big-endian. The caller must have reserved the space. */
  private bigEndian(value: number): void {
    const { out } = this;
    out.buffer[out.position++] = value >>> 24;
    out.buffer[out.position++] = value >>> 16;
    out.buffer[out.position++] = value >>> 8;
    out.buffer[out.position++] = value;
  }
}
