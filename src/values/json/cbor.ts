/**
 * Turns the CBOR (RFC 8949) in which Redis 8.8 saves a document into JSON text.
 *
 * It reads what Redis writes: items of definite length, names that are texts, and arrays of numbers as tagged
 * little-endian bytes (RFC 8746). The result must still pass the parser, which checks UTF-8 and repeated names.
 */
import { asBuffer, Bytes } from '../../base';
import { halfFloat, shortestFloat, type FloatType } from './text/float-arrays';
import { doubleText } from './text/numbers';
import { escapeInto } from './text/strings';
import {
  CLOSE_ARRAY,
  closerOf,
  COLON,
  COMMA,
  DEPTH_MAX,
  DOCUMENT_BYTES_MAX,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
} from './text/syntax';
import type { TextBuffer } from './text/text-buffer';

/** The major types. */
const UNSIGNED = 0;
const NEGATIVE = 1;
const BYTE_STRING = 2;
const TEXT = 3;
const ARRAY = 4;
const MAP = 5;
const TAG = 6;
const SIMPLE = 7;
const INVALID = -1;

/** From this value on, the low bits of an item's first byte announce an argument of 1, 2, 4 or 8 bytes. */
const FIRST_WIDTH = 24;
const WORDS: Readonly<Record<number, string | undefined>> = { 20: 'false', 21: 'true', 22: 'null' };

interface TypedArray {
  readonly width: number;
  readonly floats?: FloatType;
  read(bytes: Buffer, at: number): number | bigint;
}

/** The arrays by their tags. The last tag is Redis' own. */
const TYPED_ARRAYS: Readonly<Record<number, TypedArray | undefined>> = {
  64: { width: 1, read: (bytes, at) => bytes[at] },
  69: { width: 2, read: (bytes, at) => bytes.readUInt16LE(at) },
  70: { width: 4, read: (bytes, at) => bytes.readUInt32LE(at) },
  71: { width: 8, read: (bytes, at) => bytes.readBigUInt64LE(at) },
  72: { width: 1, read: (bytes, at) => bytes.readInt8(at) },
  77: { width: 2, read: (bytes, at) => bytes.readInt16LE(at) },
  78: { width: 4, read: (bytes, at) => bytes.readInt32LE(at) },
  79: { width: 8, read: (bytes, at) => bytes.readBigInt64LE(at) },
  84: { width: 2, floats: 'fp16', read: (bytes, at) => halfFloat(bytes.readUInt16LE(at), 'fp16') },
  85: { width: 4, floats: 'fp32', read: (bytes, at) => bytes.readFloatLE(at) },
  86: { width: 8, floats: 'fp64', read: (bytes, at) => bytes.readDoubleLE(at) },
  65536: { width: 2, floats: 'bf16', read: (bytes, at) => halfFloat(bytes.readUInt16LE(at), 'bf16') },
};

/** Returns false if the bytes are invalid, or the document is beyond the limits. */
export function cborToText({ buffer, start, end }: Bytes, out: TextBuffer): boolean {
  const reader = new CborReader(asBuffer(buffer).subarray(start, end), out);
  return reader.value(0) && reader.left === 0;
}

/** Its methods write what they read, and return whether it was valid. */
class CborReader {
  private at = 0;
  /** The argument of the last head, which is rounded above 2^53, and the number of its bytes. */
  private argument = 0;
  private width = 0;
  private readonly view = new Bytes();

  constructor(
    private readonly bytes: Buffer,
    private readonly out: TextBuffer,
  ) {}

  get left(): number {
    return this.bytes.length - this.at;
  }

  value(depth: number): boolean {
    const major = this.head();
    if (major === UNSIGNED || major === NEGATIVE) return this.integer(major === NEGATIVE);
    if (major === TEXT) return this.text();
    if (major === SIMPLE) return this.simple();
    if (depth === DEPTH_MAX) return false;
    if (major === TAG) return this.typedArray();
    return (major === ARRAY || major === MAP) && this.container(major === MAP ? OPEN_OBJECT : OPEN_ARRAY, depth + 1);
  }

  /** Reads the head of an item, and returns its major type. */
  private head(): number {
    if (this.left === 0 || this.out.length > DOCUMENT_BYTES_MAX) return INVALID;
    const first = this.bytes[this.at++];
    const low = first & 31;
    this.width = low < FIRST_WIDTH ? 0 : 1 << (low - FIRST_WIDTH);
    if (this.width > Math.min(8, this.left)) return INVALID;
    this.argument = this.width === 0 ? low : 0;
    for (let i = 0; i < this.width; i++) this.argument = this.argument * 256 + this.bytes[this.at++];
    return first >> 5;
  }

  private integer(isNegative: boolean): boolean {
    const size = this.width === 8 ? this.bytes.readBigUInt64BE(this.at - 8) : BigInt(this.argument);
    this.out.ascii(String(isNegative ? -1n - size : size));
    return true;
  }

  private simple(): boolean {
    const { argument, at, bytes, width } = this;
    if (width === 2) return this.float(halfFloat(argument, 'fp16'));
    if (width === 4) return this.float(bytes.readFloatBE(at - 4));
    if (width === 8) return this.float(bytes.readDoubleBE(at - 8));
    const word = WORDS[argument];
    if (word !== undefined) this.out.ascii(word);
    return word !== undefined;
  }

  private float(value: number): boolean {
    if (!Number.isFinite(value)) return false;
    this.out.ascii(doubleText(value));
    return true;
  }

  private text(): boolean {
    const { argument, out } = this;
    if (argument > Math.min(this.left, DOCUMENT_BYTES_MAX)) return false;
    out.byte(QUOTE);
    escapeInto(this.view.set(this.bytes, this.at, this.at + argument), out);
    out.byte(QUOTE);
    this.at += argument;
    return true;
  }

  private container(opener: number, depth: number): boolean {
    const { argument: count, out } = this;
    out.byte(opener);
    for (let i = 0; i < count; i++) {
      if (i > 0) out.byte(COMMA);
      if (opener === OPEN_OBJECT) {
        if (this.head() !== TEXT || !this.text()) return false;
        out.byte(COLON);
      }
      if (!this.value(depth)) return false;
    }
    out.byte(closerOf(opener));
    return true;
  }

  private typedArray(): boolean {
    const type = TYPED_ARRAYS[this.argument];
    if (type === undefined || this.head() !== BYTE_STRING) return false;
    const { argument: length, at: start, out } = this;
    if (length > this.left || length % type.width !== 0) return false;
    out.byte(OPEN_ARRAY);
    for (; this.at < start + length; this.at += type.width) {
      if (out.length > DOCUMENT_BYTES_MAX) return false;
      if (this.at > start) out.byte(COMMA);
      const value = type.read(this.bytes, this.at);
      if (type.floats === undefined) out.ascii(String(value));
      else if (!this.float(shortestFloat(Number(value), type.floats))) return false;
    }
    out.byte(CLOSE_ARRAY);
    return true;
  }
}
