/**
 * BITFIELD: treats strings as arrays of integers, i1 to i64 and u1 to u63, at any bit offset.
 *
 * All arguments are parsed and validated first, which also shows how far the command writes. Then the operations
 * are executed. Fields of up to 53 bits are computed with numbers as long as these are exact. Wider fields, and sums
 * outside that range, take the slow path with BigInt. Both give the same results.
 */
import { Bytes, HASH, parseInt64, parseIntegerAt, readBits, writeBits } from '../../../base';
import { BIT_OFFSET_OUT_OF_RANGE, BRIEF_BYTES_MAX, WRONG, type Call, type Handler } from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import type { Address } from '../../../storage';
import type { bitmap } from '../commands';

const BITFIELD_RO_ONLY_GETS = 'ERR BITFIELD_RO only supports the GET subcommand';
const BAD_OVERFLOW_TYPE = 'ERR Invalid OVERFLOW type specified';
const BAD_BITFIELD_TYPE =
  'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.';

const NONE = -1;
const GET = 0;
const SET = 1;
const INCRBY = 2;

// How a write handles a number that does not fit into its field.
const WRAP = 0;
const SATURATE = 1;
const FAIL = 2;

const WORD_BITS = 32;
const WORD_SPAN = 2 ** WORD_BITS;
/** The widest field whose values a JavaScript number holds exactly. */
const NUMBER_BITS_MAX = 53;
const SIGNED_BITS_MAX = 64;
const UNSIGNED_BITS_MAX = 63;

const LETTER_I = 105;
const LETTER_U = 117;

/** 2^n by n. V8 computes `2 ** n` with a call of pow, which takes longer than a whole operation. */
const POWERS_OF_TWO = Float64Array.from({ length: SIGNED_BITS_MAX + 1 }, (_, n) => 2 ** n);

/** A command with more operations parses each one again when it is executed. */
const OPERATIONS_KEPT = 64;

const NOTHING = new Bytes();

export const bitfieldHandlers = {
  BITFIELD(call) {
    if (operations.parse(call)) {
      if (operations.bytesWritten === 0) replyFields(call);
      else writeFields(call);
    }
  },

  BITFIELD_RO(call) {
    if (operations.parse(call)) {
      if (operations.bytesWritten === 0) replyFields(call);
      else call.reply.error(BITFIELD_RO_ONLY_GETS);
    }
  },
} satisfies Partial<Handlers<typeof bitmap, Handler>>;

/** A GET, SET or INCRBY. */
class Operation {
  kind = NONE;
  signed = false;
  /** Width of the field. */
  bits = 0;
  /** First bit of the field. */
  offset = 0;
  /** The number of a SET or INCRBY, or NaN if it is not a safe integer; and the position of its argument. */
  operand = 0;
  operandAt = 0;
  overflow = WRAP;

  /** Upper bound of the field's values, exclusive. */
  get limit(): number {
    return POWERS_OF_TWO[this.signed ? this.bits - 1 : this.bits];
  }

  /** Parses the arguments from `at` on, which follow the word of the kind; false after the error reply. */
  parse(call: Call, at: number): boolean {
    const { buffer, starts, ends } = call.args;
    if (!this.readType(buffer, starts[at], ends[at])) return call.fail(BAD_BITFIELD_TYPE);
    // `#n` means the n-th field of this width.
    const start = starts[at + 1];
    const end = ends[at + 1];
    const inFields = start < end && buffer[start] === HASH;
    const offset = parseIntegerAt(buffer, inFields ? start + 1 : start, end) * (inFields ? this.bits : 1);
    if (!(offset >= 0 && offset < call.stringBytesMax * 8)) return call.fail(BIT_OFFSET_OUT_OF_RANGE);
    this.offset = offset;
    if (this.kind === GET) return true;
    this.operandAt = at + 2;
    this.operand = parseIntegerAt(buffer, starts[at + 2], ends[at + 2]);
    return !Number.isNaN(this.operand) || call.int64(at + 2) !== null;
  }

  private readType(buffer: Uint8Array, start: number, end: number): boolean {
    if (start === end) return false;
    this.signed = buffer[start] === LETTER_I;
    if (!this.signed && buffer[start] !== LETTER_U) return false;
    const bits = parseIntegerAt(buffer, start + 1, end);
    if (!(bits >= 1 && bits <= (this.signed ? SIGNED_BITS_MAX : UNSIGNED_BITS_MAX))) return false;
    this.bits = bits | 0;
    return true;
  }
}

/** The operations in the arguments of a BITFIELD. One object serves all commands. */
class Operations {
  /** Number of operations; OVERFLOW does not count as one. */
  count = 0;
  /** The length that the value needs for all writes; 0 if nothing is written. */
  bytesWritten = 0;

  private readonly list = Array.from({ length: OPERATIONS_KEPT }, () => new Operation());
  /** The next argument to parse, and the OVERFLOW that applies to it. */
  private at = 0;
  private overflow = WRAP;

  /** Parses all operations; false after the error reply. */
  parse(call: Call): boolean {
    let bitsWritten = 0;
    this.count = 0;
    for (this.rewind(); this.at < call.argc; this.count++) {
      if (!this.parseOverflows(call)) return false;
      if (this.at === call.argc) break;
      const operation = this.list[this.count % OPERATIONS_KEPT];
      if (!this.parseOperation(call, operation)) return false;
      if (operation.kind !== GET) bitsWritten = Math.max(bitsWritten, operation.offset + operation.bits);
    }
    this.bytesWritten = Math.ceil(bitsWritten / 8);
    this.rewind();
    return true;
  }

  /** Returns operation i. Each must be taken once, in order. */
  take(call: Call, i: number): Operation {
    if (this.count <= OPERATIONS_KEPT) return this.list[i];
    this.parseOverflows(call);
    this.parseOperation(call, this.list[0]);
    return this.list[0];
  }

  private rewind(): void {
    this.at = 2;
    this.overflow = WRAP;
  }

  private parseOverflows(call: Call): boolean {
    for (; this.at + 1 < call.argc && call.is(this.at, 'overflow'); this.at += 2) {
      this.overflow = overflowOf(call.arg(this.at + 1));
      if (this.overflow === NONE) return call.fail(BAD_OVERFLOW_TYPE);
    }
    return true;
  }

  private parseOperation(call: Call, operation: Operation): boolean {
    const { at } = this;
    operation.kind = kindOf(call.arg(at));
    operation.overflow = this.overflow;
    this.at += operation.kind === GET ? 3 : 4;
    return operation.kind === NONE || this.at > call.argc ? call.fail(SYNTAX_ERROR) : operation.parse(call, at + 1);
  }
}

const operations = new Operations();

function kindOf(word: Bytes): number {
  if (word.is('get')) return GET;
  if (word.is('set')) return SET;
  return word.is('incrby') ? INCRBY : NONE;
}

function overflowOf(word: Bytes): number {
  if (word.is('wrap')) return WRAP;
  if (word.is('sat')) return SATURATE;
  return word.is('fail') ? FAIL : NONE;
}

function replyFields(call: Call): void {
  const record = call.lookupString(1);
  if (record === WRONG) return;
  const value = record === 0 ? NOTHING : call.stringOf(record);
  call.reply.array(operations.count);
  for (let i = 0; i < operations.count; i++) replyField(call, operations.take(call, i), value);
}

function writeFields(call: Call): void {
  const record = call.findEditableString(1);
  if (record === WRONG) return;
  const { count, bytesWritten } = operations;
  const isLonger = record === 0 || call.keyspace.records.valueLength(record) < bytesWritten;
  if (isLonger && bytesWritten > BRIEF_BYTES_MAX) call.timeAlone();
  const value = call.strings.stretch(call.database, call.arg(1), record, bytesWritten);
  call.reply.array(count);
  let changes = 0;
  for (let i = 0; i < count; i++) {
    const operation = operations.take(call, i);
    if (operation.kind === GET) replyField(call, operation, value);
    else if (writeField(call, operation, value, isLonger ? 0 : record)) changes++;
  }
  if (changes > 0) call.changed(changes, 'setbit');
  // Redis does not count a value that only became longer as a change, but replicas must still make theirs longer.
  else if (isLonger) call.propagateUnchanged();
}

function replyField(call: Call, operation: Operation, value: Bytes): void {
  if (operation.bits <= NUMBER_BITS_MAX) call.reply.integer(readNumber(operation, value));
  else call.reply.int64(readBigInt(operation, value));
}

/**
 * Executes a SET or INCRBY and writes its reply. Returns whether it counts as a change: either the
 * number in the field is different now, or the value has just been made longer. `unchanged` is the record of a
 * value that was long enough, else 0.
 */
function writeField(call: Call, operation: Operation, value: Bytes, unchanged: Address): boolean {
  const { kind, bits, operand } = operation;
  const old = bits <= NUMBER_BITS_MAX ? readNumber(operation, value) : NaN;
  const wanted = kind === SET ? operand : old + operand;
  if (Number.isNaN(old) || !Number.isSafeInteger(wanted)) return writeWideField(call, operation, value, unchanged);
  const fitting = fittingNumber(operation, wanted);
  if (Number.isNaN(fitting)) {
    call.reply.null();
    return false;
  }
  call.reply.integer(kind === SET ? old : fitting);
  if (fitting === old) return unchanged === 0;
  if (unchanged !== 0) call.database.changing(unchanged, operation.offset / 8, (operation.offset + operation.bits) / 8);
  writeNumber(operation, value, fitting);
  return true;
}

/** The same with BigInt, for results that a number cannot hold exactly. */
function writeWideField(call: Call, operation: Operation, value: Bytes, unchanged: Address): boolean {
  const { kind, operandAt } = operation;
  const operand = parseInt64(call.arg(operandAt)) ?? 0n;
  const old = readBigInt(operation, value);
  const fitting = fittingBigInt(operation, kind === SET ? operand : old + operand);
  if (fitting === null) {
    call.reply.null();
    return false;
  }
  call.reply.int64(kind === SET ? old : fitting);
  if (fitting === old) return unchanged === 0;
  if (unchanged !== 0) call.database.changing(unchanged, operation.offset / 8, (operation.offset + operation.bits) / 8);
  writeBigInt(operation, value, fitting);
  return true;
}

/** The number that the field will hold if `wanted` is written, by the overflow rule; NaN if the write fails. */
function fittingNumber(operation: Operation, wanted: number): number {
  const { kind, signed, limit, overflow } = operation;
  const min = signed ? -limit : 0;
  if (wanted >= min && wanted < limit) return wanted;
  if (overflow === FAIL) return NaN;
  // For an unsigned field, SET treats a negative number as too large.
  if (overflow === SATURATE) return wanted >= limit || (kind === SET && !signed) ? limit - 1 : min;
  const span = limit - min;
  const rest = wanted % span;
  const wrapped = rest < 0 ? rest + span : rest;
  return wrapped < limit ? wrapped : wrapped - span;
}

/** The same with BigInt; null if the write fails. */
function fittingBigInt(operation: Operation, wanted: bigint): bigint | null {
  const { kind, signed, bits, overflow } = operation;
  const limit = BigInt(operation.limit);
  const min = signed ? -limit : 0n;
  if (wanted >= min && wanted < limit) return wanted;
  if (overflow === FAIL) return null;
  if (overflow === WRAP) return signed ? BigInt.asIntN(bits, wanted) : BigInt.asUintN(bits, wanted);
  // Redis treats numbers that are at least 2^63 below the largest value as too large, because its difference
  // overflows.
  const isTooLarge = wanted >= limit || (kind === SET && (!signed || wanted < limit - 2n ** 63n));
  return isTooLarge ? limit - 1n : min;
}

function readNumber(operation: Operation, value: Bytes): number {
  const { signed, bits, offset, limit } = operation;
  const highBits = Math.max(0, bits - WORD_BITS);
  let number = readBits(value, offset + highBits, bits - highBits) >>> 0;
  if (highBits > 0) number += readBits(value, offset, highBits) * WORD_SPAN;
  return signed && number >= limit ? number - 2 * limit : number;
}

function writeNumber(operation: Operation, value: Bytes, number: number): void {
  const { bits, offset } = operation;
  const highBits = Math.max(0, bits - WORD_BITS);
  if (highBits > 0) writeBits(value, offset, highBits, Math.floor(number / WORD_SPAN));
  writeBits(value, offset + highBits, bits - highBits, number | 0);
}

function readBigInt(operation: Operation, value: Bytes): bigint {
  const { signed, bits, offset } = operation;
  if (bits <= NUMBER_BITS_MAX) return BigInt(readNumber(operation, value));
  const high = BigInt(readBits(value, offset, bits - WORD_BITS));
  const low = BigInt(readBits(value, offset + bits - WORD_BITS, WORD_BITS) >>> 0);
  const number = (high << 32n) | low;
  return signed ? BigInt.asIntN(bits, number) : number;
}

function writeBigInt(operation: Operation, value: Bytes, number: bigint): void {
  const { bits, offset } = operation;
  if (bits <= NUMBER_BITS_MAX) {
    writeNumber(operation, value, Number(number));
    return;
  }
  writeBits(value, offset, bits - WORD_BITS, Number(BigInt.asIntN(WORD_BITS, number >> 32n)));
  writeBits(value, offset + bits - WORD_BITS, WORD_BITS, Number(BigInt.asIntN(WORD_BITS, number)));
}
