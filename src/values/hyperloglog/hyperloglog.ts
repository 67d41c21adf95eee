/**
 * HyperLogLog: estimates the number of different elements of a set, with 16,384 registers in at most 12 KiB.
 *
 * 14 bits of an element's hash choose a register. The value is the number of zeros that follow in the other 50
 * bits, plus one. A register stores the greatest value so far. The data is a string in exactly Redis' layout,
 * because clients GET such strings from one server and SET them on another:
 *
 *   "HYLL", encoding (0 dense, 1 sparse), 3 unused bytes, last computed cardinality (8 bytes, little-endian; the top
 *   bit means that it is out of date), then 6 bits per register, lowest first (dense), or runs of equal registers
 *   (sparse, see hyperloglog-runs.ts)
 *
 * A Sketch is a cursor over one such string. It borrows the bytes until the first change. Then it continues with a
 * copy, which the caller must store (`isOwn`). So the keyspace is notified of a change before it happens, and only
 * if there is a change. Clients can SET arbitrary strings: runs that are incomplete or do not add up to 16,384
 * registers are detected (CORRUPT), and nothing is read beyond the end.
 */
import { Bytes, copyBytes } from '../../base';
import { estimateCardinality, REGISTER_COUNT, VALUE_BITS } from './cardinality';
import {
  RUN_VALUE_MAX,
  VALUE_BIT,
  VALUE_MASK,
  VALUE_RUN_MAX,
  valueCode,
  valueOf,
  widthOf,
  writeRun,
  writeZeros,
  XZERO_BIT,
} from './hyperloglog-runs';
import { MurmurHash } from './murmur-hash';
import { countPacked, countRegisters, mergePacked, PACKED_BYTES, packRegisters } from './register-kernel';

/** Results of `add` and `raise`. The sum of UNCHANGED and CHANGED results is the number of changes. */
const UNCHANGED = 0;
const CHANGED = 1;
export const CORRUPT = -1;

const MAGIC = [0x48, 0x59, 0x4c, 0x4c];
const ENCODING_AT = 4;
const CARDINALITY_AT = 8;
const HEADER_BYTES = 16;
const DENSE = 0;
const SPARSE = 1;
const DENSE_BYTES = HEADER_BYTES + PACKED_BYTES;
/** Set in the last byte of the header if the cardinality is out of date. */
const STALE_BIT = 0x80;

/** The maximum growth of a sparse string by one change: XZERO becomes XZERO VALUE XZERO. */
const GROWTH_MAX = 3;
/** How many runs are checked for a merge after a change, starting with the run before it. */
const MERGE_SCAN_RUNS = 5;
/** A larger buffer for copies is released after use. */
const SCRATCH_KEPT_BYTES = 64 * 1024;

const TWO_TO_32 = 2 ** 32;
/** The upper half of the first number that is not a safe integer. */
const UNSAFE_HIGH = 2 ** 21;
const CHOICE_BITS = Math.log2(REGISTER_COUNT);

const hash = new MurmurHash();
const histogram = new Int32Array(64);
const workRegisters = new Uint8Array(REGISTER_COUNT);

/** Whether the bytes begin like a HyperLogLog and, if dense, have the right length. Redis checks no more either. */
export function isHyperLogLog(value: Bytes): boolean {
  if (value.length < HEADER_BYTES) return false;
  for (let i = 0; i < MAGIC.length; i++) if (value.at(i) !== MAGIC[i]) return false;
  const encoding = value.at(ENCODING_AT);
  return encoding === SPARSE || (encoding === DENSE && value.length === DENSE_BYTES);
}

/** The estimate for registers of one byte each. */
export function estimateOf(registers: Uint8Array): number {
  countRegisters(registers, histogram);
  return estimateCardinality(histogram);
}

export class Sketch {
  buffer: Uint8Array = new Uint8Array(0);
  start = 0;
  length = 0;
  /** Whether the bytes are a copy that must be stored, instead of the opened string. */
  isOwn = false;
  private scratch = new Uint8Array(DENSE_BYTES);
  private readonly runs = new Uint8Array(2 + 1 + 2);

  /** Opens a string for which `isHyperLogLog` is true. It is borrowed as long as the sketch is in use. */
  open({ buffer, start, end }: Bytes): void {
    this.buffer = buffer;
    this.start = start;
    this.length = end - start;
    this.isOwn = false;
    if (this.scratch.length > SCRATCH_KEPT_BYTES) this.scratch = new Uint8Array(DENSE_BYTES);
  }

  /** Creates an empty, sparse HyperLogLog. */
  create(): void {
    const { scratch } = this;
    scratch.fill(0, 0, HEADER_BYTES);
    scratch.set(MAGIC);
    scratch[ENCODING_AT] = SPARSE;
    this.moveTo(scratch, HEADER_BYTES + writeZeros(scratch, HEADER_BYTES, REGISTER_COUNT));
  }

  get isSparse(): boolean {
    return this.buffer[this.start + ENCODING_AT] === SPARSE;
  }

  /** Points `into` at the bytes. */
  bytes(into: Bytes): Bytes {
    return into.set(this.buffer, this.start, this.start + this.length);
  }

  /** Adds an element. A sparse string that would become longer than `sparseBytesMax` is converted to a dense one. */
  add(element: Bytes, sparseBytesMax: number): number {
    hash.of(element.buffer, element.start, element.end);
    return this.raise(hash.low & (REGISTER_COUNT - 1), valueOfHash(hash.low, hash.high), sparseBytesMax);
  }

  /**
   * Sets a register to `value` if its value is lower. Returns CHANGED, UNCHANGED, or CORRUPT, which means that
   * nothing has changed.
   */
  raise(index: number, value: number, sparseBytesMax: number): number {
    return this.isSparse ? this.raiseSparse(index, value, sparseBytesMax) : this.raiseDense(index, value);
  }

  /**
   * Raises each register in `registers`, which has one byte per register, to this sketch's value if that is
   * higher. Returns false if the sketch is corrupt.
   */
  mergeInto(registers: Uint8Array): boolean {
    if (!this.isSparse) {
      mergePacked(this.buffer, this.start + HEADER_BYTES, registers);
      return true;
    }
    const { buffer, start, length } = this;
    let index = 0;
    for (let at = HEADER_BYTES; at < length && index <= REGISTER_COUNT; at++) {
      const code = buffer[start + at];
      if (code < XZERO_BIT) {
        index += code + 1;
      } else if (code < VALUE_BIT) {
        index += this.runAt(at++);
      } else {
        const run = (code & 3) + 1;
        if (index + run > REGISTER_COUNT) return false;
        const value = valueOf(code);
        for (const end = index + run; index < end; index++) if (value > registers[index]) registers[index] = value;
      }
    }
    return index === REGISTER_COUNT;
  }

  /** Converts a sparse string to a dense one. Returns false and changes nothing if it is corrupt. */
  toDense(): boolean {
    if (!this.isSparse) return true;
    workRegisters.fill(0);
    if (!this.mergeInto(workRegisters)) return false;
    this.setDense(workRegisters);
    return true;
  }

  /** Makes this a dense string with these registers of one byte each. */
  setDense(registers: Uint8Array): void {
    const { scratch } = this;
    if (!this.isOwn) copyBytes(this.buffer, this.start, this.start + HEADER_BYTES, scratch, 0);
    scratch[ENCODING_AT] = DENSE;
    packRegisters(registers, scratch, HEADER_BYTES);
    this.moveTo(scratch, DENSE_BYTES);
  }

  /** Whether the cardinality in the header is out of date. */
  get isStale(): boolean {
    return (this.buffer[this.start + HEADER_BYTES - 1] & STALE_BIT) !== 0;
  }

  /** Marks the cardinality in the header as out of date. */
  markStale(): void {
    if (this.isStale) return;
    this.ensureOwnCopy(0);
    this.buffer[this.start + HEADER_BYTES - 1] |= STALE_BIT;
  }

  /** The cardinality in the header. A BigInt if it is not a safe integer; no real set can cause that. */
  get cardinality(): number | bigint {
    const low = this.cardinalityHalf(0);
    const high = this.cardinalityHalf(4);
    if (high < UNSAFE_HIGH) return high * TWO_TO_32 + low;
    return BigInt.asIntN(64, (BigInt(high) << 32n) | BigInt(low));
  }

  /** Computes the cardinality and writes it to the header. Returns false if the sketch is corrupt. */
  refresh(): boolean {
    histogram.fill(0);
    if (!this.fillHistogram()) return false;
    this.ensureOwnCopy(0);
    let rest = BigInt(estimateCardinality(histogram));
    for (let i = 0; i < 8; i++, rest >>= 8n) {
      this.buffer[this.start + CARDINALITY_AT + i] = Number(BigInt.asUintN(8, rest));
    }
    return true;
  }

  /** The runs of a sparse string in Redis' notation: "z:" for ZERO, "Z:" for XZERO, "v:" value,registers. */
  describeRuns(): string {
    const runs: string[] = [];
    // Only a damaged string has more runs than registers.
    for (let at = HEADER_BYTES; at < this.length && runs.length < REGISTER_COUNT; at += widthOf(this.byte(at))) {
      const code = this.byte(at);
      const run = this.runAt(at);
      if ((code & VALUE_BIT) !== 0) runs.push(`v:${valueOf(code)},${run}`);
      else runs.push(`${(code & XZERO_BIT) !== 0 ? 'Z' : 'z'}:${run}`);
    }
    return runs.join(' ');
  }

  /** The value of a register of a dense string. */
  denseRegister(index: number): number {
    const bit = index * 6;
    const at = this.start + HEADER_BYTES + (bit >>> 3);
    const shift = bit & 7;
    const byte = this.buffer[at] >>> shift;
    return (shift <= 2 ? byte : byte | (this.buffer[at + 1] << (8 - shift))) & 63;
  }

  private raiseDense(index: number, value: number): number {
    if (this.denseRegister(index) >= value) return UNCHANGED;
    this.ensureOwnCopy(0);
    const { buffer } = this;
    const bit = index * 6;
    const at = this.start + HEADER_BYTES + (bit >>> 3);
    const shift = bit & 7;
    buffer[at] = (buffer[at] & ~(63 << shift)) | (value << shift);
    if (shift > 2) buffer[at + 1] = (buffer[at + 1] & ~(63 >>> (8 - shift))) | (value >>> (8 - shift));
    return CHANGED;
  }

  private raiseSparse(index: number, value: number, sparseBytesMax: number): number {
    if (value > RUN_VALUE_MAX) return this.raisePromoted(index, value);
    const { buffer, start, length } = this;
    let at = HEADER_BYTES;
    let before = HEADER_BYTES;
    let first = 0;
    let run = 0;
    // Adding elements spends most of its time in this loop. Therefore it repeats the code of `runAt` and `widthOf`.
    while (at < length) {
      const code = buffer[start + at];
      const isWide = (code & (VALUE_BIT | XZERO_BIT)) === XZERO_BIT;
      run = isWide ? this.runAt(at) : (code & VALUE_BIT) !== 0 ? (code & 3) + 1 : code + 1;
      if (index < first + run) break;
      before = at;
      first += run;
      at += isWide ? 2 : 1;
    }
    if (at >= length) return CORRUPT;
    const code = this.byte(at);
    const old = valueOf(code);
    if (old >= value) return UNCHANGED;

    // The run is split into up to three runs. The middle one is the changed register.
    const { runs } = this;
    let count = writeRun(runs, 0, old, index - first);
    runs[count++] = valueCode(value, 1);
    count += writeRun(runs, count, old, first + run - 1 - index);
    const growth = count - widthOf(code);
    if (growth > 0 && this.length + growth > sparseBytesMax) return this.raisePromoted(index, value);
    this.ensureOwnCopy(GROWTH_MAX);
    this.buffer.copyWithin(at + count, at + widthOf(code), this.length);
    for (let i = 0; i < count; i++) this.buffer[at + i] = runs[i];
    this.length += growth;
    this.mergeRuns(before);
    this.markStale();
    return CHANGED;
  }

  private raisePromoted(index: number, value: number): number {
    return this.toDense() ? this.raiseDense(index, value) : CORRUPT;
  }

  /**
   * Merges neighbours with the same value among the next few runs. Checks exactly as many runs as Redis, so that
   * the strings stay identical.
   */
  private mergeRuns(at: number): void {
    const { buffer } = this;
    for (let scanned = 0; scanned < MERGE_SCAN_RUNS && at < this.length; scanned++) {
      const code = buffer[at];
      const next = at + 1 < this.length ? buffer[at + 1] : 0;
      const registers = (code & 3) + (next & 3) + 2;
      const areAlike = (code & next & VALUE_BIT) !== 0 && ((code ^ next) & VALUE_MASK) === 0;
      if (areAlike && registers <= VALUE_RUN_MAX) {
        buffer[at] = valueCode(valueOf(code), registers);
        buffer.copyWithin(at + 1, at + 2, this.length);
        this.length--;
      } else {
        at += widthOf(code);
      }
    }
  }

  /** Counts the registers for each value. Returns false if the sketch is corrupt. */
  private fillHistogram(): boolean {
    if (!this.isSparse) {
      countPacked(this.buffer, this.start + HEADER_BYTES, histogram);
      return true;
    }
    let index = 0;
    for (let at = HEADER_BYTES; at < this.length && index <= REGISTER_COUNT; at += widthOf(this.byte(at))) {
      const run = this.runAt(at);
      histogram[valueOf(this.byte(at))] += run;
      index += run;
    }
    return index === REGISTER_COUNT;
  }

  private byte(at: number): number {
    return this.buffer[this.start + at];
  }

  /** The number of registers of the run at `at`. A missing second byte counts as 0. */
  private runAt(at: number): number {
    const code = this.byte(at);
    if ((code & VALUE_BIT) !== 0) return (code & 3) + 1;
    if ((code & XZERO_BIT) === 0) return code + 1;
    return (((code & 63) << 8) | (at + 1 < this.length ? this.byte(at + 1) : 0)) + 1;
  }

  private cardinalityHalf(offset: number): number {
    const at = this.start + CARDINALITY_AT + offset;
    const { buffer } = this;
    return (buffer[at] | (buffer[at + 1] << 8) | (buffer[at + 2] << 16) | (buffer[at + 3] << 24)) >>> 0;
  }

  /** Replaces borrowed bytes by a copy, and makes sure that the copy can grow by `growth` bytes. */
  private ensureOwnCopy(growth: number): void {
    const needed = this.length + growth;
    if (this.isOwn && needed <= this.scratch.length) return;
    if (needed > this.scratch.length) this.scratch = new Uint8Array(needed * 2);
    copyBytes(this.buffer, this.start, this.start + this.length, this.scratch, 0);
    this.moveTo(this.scratch, this.length);
  }

  private moveTo(scratch: Uint8Array, length: number): void {
    this.buffer = scratch;
    this.start = 0;
    this.length = length;
    this.isOwn = true;
  }
}

/** The number of zeros after the bits that choose the register, plus one. */
function valueOfHash(low: number, high: number): number {
  const rest = low >>> CHOICE_BITS;
  if (rest !== 0) return trailingZeros(rest) + 1;
  return high === 0 ? VALUE_BITS + 1 : 32 - CHOICE_BITS + trailingZeros(high) + 1;
}

function trailingZeros(bits: number): number {
  return 31 - Math.clz32(bits & -bits);
}
