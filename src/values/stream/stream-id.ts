/**
 * StreamId: the ID of a stream entry: milliseconds and a sequence number, both unsigned 64-bit integers. The text form
 * is "ms-seq".
 *
 * Entries are ordered by ID, and clients may choose IDs up to 2^64 − 1 in both parts. So an ID consists of four 32-bit
 * halves, stored as signed numbers, because V8 treats these as small integers. A StreamId object is a reusable
 * variable. BigInt is used only for parts beyond 2^53, which do not occur unless a client chooses them on purpose.
 *
 * In trees, an ID is the name of a member: its 16 bytes, big-endian, have the same order as the IDs. Its score is a
 * double that contains the milliseconds and most sequence numbers, so that names are rarely compared. If the score is
 * rounded, or the sequence numbers are large, scores can be equal. Then the names decide the order.
 */
import { Bytes, MINUS, widen, writeInteger, ZERO } from '../../base';
import type { Int64 } from '../../storage/int64';

/** Number of bytes of an ID as a name. */
export const STREAM_ID_BYTES = 16;

/** Scores distinguish sequence numbers below this. */
const SCORED_SEQUENCES = 4096;
/** Two numbers of 20 digits and a dash. */
const SPELLING_BYTES_MAX = 41;
const HALF = 0x1_0000_0000;
/** Longer texts are never IDs: Redis copies them into a buffer of this size. */
const TEXT_BYTES_MAX = 127;
/** Any number with this many digits is a safe integer. */
const PLAIN_DIGITS_MAX = 15;
/** Milliseconds that are less than this after those that were spelled last are spelled by an addition to their digits. */
const NEAR_MS = 1e9;
const UINT64_MAX = 2n ** 64n - 1n;

/** The result of `parseUnsigned`. */
let parsedHigh = 0;
let parsedLow = 0;

export class StreamId {
  msHigh = 0;
  msLow = 0;
  seqHigh = 0;
  seqLow = 0;
  private readonly bytes = new Bytes(widen(new Uint8Array(STREAM_ID_BYTES)));

  /** The largest possible ID. */
  static max(): StreamId {
    const id = new StreamId();
    id.setMax();
    return id;
  }

  /** The score in trees. A greater ID never has a smaller score. */
  get score(): number {
    const sequence = this.seqHigh === 0 && this.seqLow >>> 0 < SCORED_SEQUENCES ? this.seqLow : SCORED_SEQUENCES - 1;
    return ((this.msHigh >>> 0) * HALF + (this.msLow >>> 0)) * SCORED_SEQUENCES + sequence;
  }

  /** @internal The milliseconds, rounded if they are beyond 2^53. */
  get ms(): number {
    return (this.msHigh >>> 0) * HALF + (this.msLow >>> 0);
  }

  get isZero(): boolean {
    return (this.msHigh | this.msLow | this.seqHigh | this.seqLow) === 0;
  }

  get isMax(): boolean {
    return (this.msHigh & this.msLow & this.seqHigh & this.seqLow) === -1;
  }

  set(other: StreamId): this {
    this.msHigh = other.msHigh;
    this.msLow = other.msLow;
    this.seqHigh = other.seqHigh;
    this.seqLow = other.seqLow;
    return this;
  }

  setZero(): this {
    this.msHigh = this.msLow = this.seqHigh = this.seqLow = 0;
    return this;
  }

  setMax(): this {
    this.msHigh = this.msLow = this.seqHigh = this.seqLow = -1;
    return this;
  }

  /** Sets the first ID of a millisecond. `ms` is a safe integer, not negative. */
  setMs(ms: number): this {
    this.msHigh = Math.floor(ms / HALF) | 0;
    this.msLow = ms | 0;
    this.seqHigh = this.seqLow = 0;
    return this;
  }

  hasSameMs(other: StreamId): boolean {
    return this.msLow === other.msLow && this.msHigh === other.msHigh;
  }

  /** Returns a number below 0, 0, or above 0. */
  compare(other: StreamId): number {
    if (this.msHigh !== other.msHigh) return order(this.msHigh, other.msHigh);
    if (this.msLow !== other.msLow) return order(this.msLow, other.msLow);
    if (this.seqHigh !== other.seqHigh) return order(this.seqHigh, other.seqHigh);
    return this.seqLow === other.seqLow ? 0 : order(this.seqLow, other.seqLow);
  }

  /** Changes to the next ID. After the largest ID, the result is 0-0, and it returns false. */
  increment(): boolean {
    this.seqLow = (this.seqLow + 1) | 0;
    if (this.seqLow !== 0) return true;
    this.seqHigh = (this.seqHigh + 1) | 0;
    if (this.seqHigh !== 0) return true;
    this.msLow = (this.msLow + 1) | 0;
    if (this.msLow !== 0) return true;
    this.msHigh = (this.msHigh + 1) | 0;
    return this.msHigh !== 0;
  }

  /** Changes to the previous ID. Before 0-0, the result is the largest ID, and it returns false. */
  decrement(): boolean {
    this.seqLow = (this.seqLow - 1) | 0;
    if (this.seqLow !== -1) return true;
    this.seqHigh = (this.seqHigh - 1) | 0;
    if (this.seqHigh !== -1) return true;
    this.msLow = (this.msLow - 1) | 0;
    if (this.msLow !== -1) return true;
    this.msHigh = (this.msHigh - 1) | 0;
    return this.msHigh !== -1;
  }

  // ── differences ──────────────────────────────────────────────────────────────────────────────────────────────

  /** The difference of the milliseconds, this minus `other`, modulo 2^64. */
  msSince(other: StreamId, into: Int64): Int64 {
    const low = (this.msLow >>> 0) - (other.msLow >>> 0);
    into.low = low | 0;
    into.high = (this.msHigh - other.msHigh - (low < 0 ? 1 : 0)) | 0;
    return into;
  }

  /** The difference of the sequence numbers, this minus `other`, modulo 2^64. */
  sequenceSince(other: StreamId, into: Int64): Int64 {
    const low = (this.seqLow >>> 0) - (other.seqLow >>> 0);
    into.low = low | 0;
    into.high = (this.seqHigh - other.seqHigh - (low < 0 ? 1 : 0)) | 0;
    return into;
  }

  /** Adds to the milliseconds, modulo 2^64. */
  addMs(difference: Int64): void {
    const low = (this.msLow >>> 0) + (difference.low >>> 0);
    this.msLow = low | 0;
    this.msHigh = (this.msHigh + difference.high + (low >= HALF ? 1 : 0)) | 0;
  }

  /** Adds to the sequence number, modulo 2^64. */
  addSequence(difference: Int64): void {
    const low = (this.seqLow >>> 0) + (difference.low >>> 0);
    this.seqLow = low | 0;
    this.seqHigh = (this.seqHigh + difference.high + (low >= HALF ? 1 : 0)) | 0;
  }

  // ── binary form ──────────────────────────────────────────────────────────────────────────────────────────────

  /** Reads the four words at `at`. */
  read(words: Uint32Array, at: number): this {
    this.msHigh = words[at] | 0;
    this.msLow = words[at + 1] | 0;
    this.seqHigh = words[at + 2] | 0;
    this.seqLow = words[at + 3] | 0;
    return this;
  }

  /** Writes four words at `at`. */
  write(words: Uint32Array, at: number): void {
    words[at] = this.msHigh;
    words[at + 1] = this.msLow;
    words[at + 2] = this.seqHigh;
    words[at + 3] = this.seqLow;
  }

  /** Reads an ID from its 16 bytes. */
  readName(u8: Uint8Array, at: number): this {
    this.msHigh = readBigEndian(u8, at);
    this.msLow = readBigEndian(u8, at + 4);
    this.seqHigh = readBigEndian(u8, at + 8);
    this.seqLow = readBigEndian(u8, at + 12);
    return this;
  }

  /** The 16 bytes of this ID; valid until the next call on this object. */
  name(): Bytes {
    const { buffer } = this.bytes;
    writeBigEndian(buffer, 0, this.msHigh);
    writeBigEndian(buffer, 4, this.msLow);
    writeBigEndian(buffer, 8, this.seqHigh);
    writeBigEndian(buffer, 12, this.seqLow);
    return this.bytes;
  }

  // ── text form ────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Parses an ID that a client wrote as "ms-seq" or "ms". A missing sequence number becomes 0, or the largest one
   * if `isLast`. Returns false if the text is not an ID. Numbers may have leading zeros, as in Redis.
   */
  parse({ buffer, start, end }: Bytes, isLast = false): boolean {
    if (end - start > TEXT_BYTES_MAX) return false;
    let dash = start;
    while (dash < end && buffer[dash] !== MINUS) dash++;
    if (!parseUnsigned(buffer, start, dash)) return false;
    this.msHigh = parsedHigh;
    this.msLow = parsedLow;
    if (dash === end) {
      this.seqHigh = this.seqLow = isLast ? -1 : 0;
      return true;
    }
    if (!parseUnsigned(buffer, dash + 1, end)) return false;
    this.seqHigh = parsedHigh;
    this.seqLow = parsedLow;
    return true;
  }

  /**
   * Parses text that contains only the milliseconds; the sequence number becomes 0. Returns false if it is not a
   * number.
   */
  parseMs({ buffer, start, end }: Bytes): boolean {
    if (end - start > TEXT_BYTES_MAX || !parseUnsigned(buffer, start, end)) return false;
    this.msHigh = parsedHigh;
    this.msLow = parsedLow;
    this.seqHigh = this.seqLow = 0;
    return true;
  }

  /** Points `into` at the text "ms-seq". The next call on any StreamId overwrites it. */
  text(into: Bytes): Bytes {
    // Neighbouring entries usually have the same milliseconds, so their text is reused.
    if (this.msLow !== spelledLow || this.msHigh !== spelledHigh) spellMs(this.msHigh, this.msLow);
    return into.set(spelled, 0, spellUnsigned(spelled, spelledBytes, this.seqHigh, this.seqLow));
  }

  /** Returns the text "ms-seq". Allocates. */
  toString(): string {
    return this.text(new Bytes()).toLatin1();
  }
}

/** Compares two different unsigned halves: returns −1 or 1. */
function order(a: number, b: number): number {
  return a >>> 0 < b >>> 0 ? -1 : 1;
}

function readBigEndian(u8: Uint8Array, at: number): number {
  return (u8[at] << 24) | (u8[at + 1] << 16) | (u8[at + 2] << 8) | u8[at + 3];
}

function writeBigEndian(u8: Uint8Array, at: number, half: number): void {
  u8[at] = half >>> 24;
  u8[at + 1] = half >>> 16;
  u8[at + 2] = half >>> 8;
  u8[at + 3] = half;
}

/**
 * Reads an unsigned 64-bit integer into `parsedHigh` and `parsedLow`. Returns false if `buffer[start, end)` is not one.
 */
function parseUnsigned(buffer: Uint8Array, start: number, end: number): boolean {
  const length = end - start;
  if (length === 0 || length > PLAIN_DIGITS_MAX) return parseLong(buffer, start, end);
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = buffer[at] - ZERO;
    if (digit < 0 || digit > 9) return parseLong(buffer, start, end);
    value = value * 10 + digit;
  }
  parsedHigh = Math.floor(value / HALF) | 0;
  parsedLow = value | 0;
  return true;
}

/**
 * {@link parseUnsigned} for long numbers, and for the white space and the plus sign that strtoull accepts, and
 * therefore Redis.
 */
function parseLong(buffer: Uint8Array, start: number, end: number): boolean {
  const match = /^[ \t-\r]*\+?([0-9]+)$/.exec(new Bytes(buffer, start, end).toLatin1());
  if (match === null) return false;
  const value = BigInt(match[1]);
  if (value > UINT64_MAX) return false;
  parsedHigh = Number(value >> 32n) | 0;
  parsedLow = Number(value & 0xffffffffn) | 0;
  return true;
}

/** The last milliseconds that were written as text, and the length of this text in `spelled`, including the dash. */
let spelledHigh = 0;
let spelledLow = 0;
let spelledBytes = 0;
const spelled = widen(new Uint8Array(SPELLING_BYTES_MAX));
spellMs(0, 0);

function spellMs(high: number, low: number): void {
  const step = (low - spelledLow) | 0;
  const isNear = high === spelledHigh && (low ^ spelledLow) >= 0 && step > 0 && step < NEAR_MS;
  spelledHigh = high;
  spelledLow = low;
  if (isNear && addToDigits(spelledBytes - 2, step)) return;
  const end = spellUnsigned(spelled, 0, high, low);
  spelled[end] = MINUS;
  spelledBytes = end + 1;
}

/** Adds to the number in `spelled` whose last digit is at `at`. Returns false if the sum needs more digits. */
function addToDigits(at: number, carry: number): boolean {
  for (; carry > 0 && at >= 0; at--) {
    const sum = spelled[at] - ZERO + carry;
    carry = (sum / 10) | 0;
    spelled[at] = ZERO + sum - carry * 10;
  }
  return carry === 0;
}

function spellUnsigned(target: Uint8Array, at: number, high: number, low: number): number {
  const value = (high >>> 0) * HALF + (low >>> 0);
  if (value <= Number.MAX_SAFE_INTEGER) return writeInteger(target, at, value);
  const text = ((BigInt(high >>> 0) << 32n) | BigInt(low >>> 0)).toString();
  for (let i = 0; i < text.length; i++) target[at + i] = text.charCodeAt(i);
  return at + text.length;
}
