/**
 * Bytes: a borrowed range of a buffer, reusable so that the hot path creates no object per argument.
 *
 * A `Bytes` refers to a buffer that belongs to other code. The function that provides it documents how long it is
 * valid, usually until the called function returns. Code that needs the bytes longer must copy them (`copy()`).
 *
 * The same object may later refer to another range (`set`). This is why it is a class with plain fields and not a
 * `Uint8Array.subarray`: a subarray costs some 50 ns and garbage, writing a field costs one (measured, Node 20).
 */
import { copyShort, sameShort } from './short-ranges';

/** Ranges up to this length are copied by a loop. `TypedArray.set` needs a subarray first, which costs more. */
const LOOP_COPY_MAX = 96;
/** The same limit if the loop can copy sixteen bytes at a time. */
const WIDE_LOOP_COPY_MAX = 384;

/**
 * A symbol, because a typed array treats names specially: once V8 has seen one array without a named property, it looks
 * that name up slowly in all of them (12 ns instead of 6, measured, Node 20).
 */
const WORDS = Symbol('words');

/**
 * A byte array with a DataView of its own memory, so that loops can process several bytes at a time. All buffers of the
 * hot path have one: the read buffer of sockets, the chunks of replies, the arena's segments.
 */
interface WideBytes extends Uint8Array {
  [WORDS]?: Words;
}

/** Keeps `buffer` and `byteOffset` in fields, because their getters take 30 ns together (measured, Node 20). */
class Words extends DataView<ArrayBufferLike> {
  constructor(
    readonly memory: ArrayBufferLike,
    readonly offset: number,
    length: number,
  ) {
    super(memory, offset, length);
  }
}

/** Adds the DataView to a byte array and returns the array. */
export function widen<T extends Uint8Array>(bytes: T): T {
  (bytes as WideBytes)[WORDS] = new Words(bytes.buffer, bytes.byteOffset, bytes.length);
  return bytes;
}

/** The DataView that `widen` has added, with the same positions as the array; undefined if there is none. */
export function wordsOf(bytes: Uint8Array): DataView | undefined {
  return (bytes as WideBytes)[WORDS];
}

/** The four bytes at `at`, little-endian, as a signed number. */
export function readInt32(bytes: Uint8Array, at: number): number {
  return bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24);
}

export class Bytes {
  constructor(
    public buffer: Uint8Array = EMPTY_BUFFER,
    public start = 0,
    public end = buffer.length,
  ) {}

  /** The UTF-8 encoding of `text`, in its own memory. */
  static of(text: string): Bytes {
    return new Bytes(Buffer.from(text));
  }

  get length(): number {
    return this.end - this.start;
  }

  /** Makes this object refer to another range and returns it. */
  set(buffer: Uint8Array, start: number, end: number): this {
    if (this.buffer !== buffer) this.buffer = buffer;
    // One offset that V8 has boxed, such as a length from an RDB file, would make the field a double in all objects.
    this.start = start >>> 0;
    this.end = end >>> 0;
    return this;
  }

  at(index: number): number {
    return this.buffer[this.start + index];
  }

  equals(other: Bytes): boolean {
    return (
      this.end - this.start === other.end - other.start &&
      sameBytes(this.buffer, this.start, other.buffer, other.start, this.end - this.start)
    );
  }

  /** Whether the bytes equal `word`, ignoring their ASCII case. `word` must be ASCII in lower case. */
  is(word: string): boolean {
    const length = this.end - this.start;
    if (length !== word.length) return false;
    for (let i = 0; i < length; i++) {
      let byte = this.buffer[this.start + i];
      if (byte >= 65 && byte <= 90) byte |= 32;
      if (byte !== word.charCodeAt(i)) return false;
    }
    return true;
  }

  /** Decodes the bytes as UTF-8. Allocates. */
  toString(): string {
    return asBuffer(this.buffer).toString('utf8', this.start, this.end);
  }

  /** Decodes one character per byte, without loss, unlike UTF-8. Allocates. */
  toLatin1(): string {
    return asBuffer(this.buffer).toString('latin1', this.start, this.end);
  }

  /** Copies the bytes into new memory. */
  copy(): Buffer {
    const copy = Buffer.allocUnsafe(this.length);
    copyBytes(this.buffer, this.start, this.end, copy, 0);
    return copy;
  }
}

/** A Buffer over the same memory, without a copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Copies `source[start, end)` to `target` at position `at`. Returns the position after the last written byte. */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
  const from = wordsOf(source);
  const to = wordsOf(target);
  if (from !== undefined && to !== undefined) {
    const length = end - start;
    if (
      length <= WIDE_LOOP_COPY_MAX &&
      (from !== to || (length <= LOOP_COPY_MAX && (at >= end || at + length <= start)))
    ) {
      copyShort(from, start, to, at, length);
      return at + length;
    }
  }
  return copySlowly(source, start, end, target, at);
}

function copySlowly(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
  if (end - start <= LOOP_COPY_MAX) {
    while (start < end) target[at++] = source[start++];
    return at;
  }
  const words = (source as WideBytes)[WORDS];
  if (source === target && end <= source.length && at + (end - start) <= source.length) {
    target.copyWithin(at, start, end);
  } else if (words !== undefined && end <= source.length) {
    // This takes a quarter of the time of `subarray` of a Buffer (measured, Node 20).
    target.set(new Uint8Array(words.memory, words.offset + start, end - start), at);
  } else {
    target.set(source.subarray(start, end), at);
  }
  return at + (end - start);
}

export function sameBytes(a: Uint8Array, aStart: number, b: Uint8Array, bStart: number, length: number): boolean {
  if (length > LOOP_COPY_MAX) {
    return asBuffer(a).compare(b, bStart, bStart + length, aStart, aStart + length) === 0;
  }
  const left = wordsOf(a);
  const right = wordsOf(b);
  if (left !== undefined && right !== undefined) return sameShort(left, aStart, right, bStart, length);
  for (let i = 0; i < length; i++) if (a[aStart + i] !== b[bStart + i]) return false;
  return true;
}

/** Encodes ASCII text, for constants that are created once. */
export function ascii(text: string): Uint8Array {
  return Buffer.from(text, 'latin1');
}

export const EMPTY_BUFFER: Uint8Array = Buffer.alloc(0);
