/**
 * Bits of strings: SETBIT, GETBIT, BITCOUNT, BITPOS and BITOP. Integers of any width are in bitfield.ts.
 *
 * A string is first made long enough and then changed in place; its encoding becomes "raw". BITOP processes its
 * values in blocks that fit into the processor's cache, so it needs no copy of a whole value. Each block is read
 * from all sources before the result is written, so the destination can be one of the sources.
 */
import { Bytes, countBitsBetween, EMPTY_BUFFER, findBitBetween, parseInteger } from '../../../base';
import {
  BIT_OFFSET_OUT_OF_RANGE,
  BRIEF_BYTES_MAX,
  propagateDeletion,
  SET,
  WRONG,
  type Call,
  type Handler,
} from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import { FRAME_BYTES, NO_EXPIRY, TYPE_STRING } from '../../../storage';
import {
  BIT_BLOCK_BYTES,
  combineBitBlocks,
  countManyBits,
  fillBitBlock,
  loadBitBlock,
  storeBitBlock,
  type BitBlock,
} from '../bitmap-kernel';
import type { bitmap } from '../commands';
import { bitfieldHandlers } from './bitfield';

const BIT_OUT_OF_RANGE = 'ERR bit is not an integer or out of range';
const BIT_IS_NOT_0_OR_1 = 'ERR The bit argument must be 1 or 0.';
const BITOP_NOT_TAKES_ONE = 'ERR BITOP NOT must be called with a single source key.';

export const bitmapHandlers: Handlers<typeof bitmap, Handler> = {
  ...bitfieldHandlers,

  SETBIT(call) {
    const offset = bitOffset(call, 2);
    if (Number.isNaN(offset)) return;
    const bit = parseInteger(call.arg(3));
    if (bit !== 0 && bit !== 1) {
      call.reply.error(BIT_OUT_OF_RANGE);
      return;
    }
    const record = call.findEditableString(1);
    if (record === WRONG) return;
    const at = Math.floor(offset / 8);
    const isLonger = record === 0 || at >= call.keyspace.records.valueLength(record);
    if (isLonger && at > BRIEF_BYTES_MAX) call.timeAlone();
    const { buffer, start } = call.strings.stretch(call.database, call.arg(1), record, at + 1, at);
    const shift = 7 - (offset & 7);
    const old = (buffer[start + at] >>> shift) & 1;
    if (isLonger || old !== bit) {
      if (!isLonger) call.database.changing(record, at, at + 1);
      buffer[start + at] ^= (old ^ bit) << shift;
      call.changed(1, 'setbit');
    }
    call.reply.integer(old);
  },

  GETBIT(call) {
    const offset = bitOffset(call, 2);
    if (Number.isNaN(offset)) return;
    const record = call.lookupString(1);
    if (record === WRONG) return;
    const at = Math.floor(offset / 8);
    const { records } = call.keyspace;
    if (record === 0 || at >= records.valueLength(record)) call.reply.integer(0);
    else call.reply.integer((records.valueRange(record, at, at + 1, call.value).at(0) >>> (7 - (offset & 7))) & 1);
  },

  BITCOUNT(call) {
    if (call.argc === 3 || call.argc > 5) return call.syntaxError();
    const start = call.argc > 2 ? call.clampedInteger(2) : 0;
    if (Number.isNaN(start)) return;
    const end = call.argc > 2 ? call.clampedInteger(3) : -1;
    if (Number.isNaN(end)) return;
    const unitBits = call.argc === 5 ? rangeUnit(call, 4) : 8;
    if (unitBits === 0) return;
    const record = call.lookupString(1);
    if (record === WRONG) return;
    if (record === 0 || (start < 0 && end < 0 && start > end)) return call.reply.integer(0);
    const value = call.stringOf(record);
    const units = (value.length * 8) / unitBits;
    const from = fromStart(start, units) * unitBits;
    const to = lastBit(end, units, unitBits);
    call.reply.integer(from > to ? 0 : countBitsBetween(value, from, to, countManyBits));
  },

  BITPOS(call) {
    const bit = call.clampedInteger(2);
    if (Number.isNaN(bit)) return;
    if (bit !== 0 && bit !== 1) {
      call.reply.error(BIT_IS_NOT_0_OR_1);
      return;
    }
    if (call.argc > 6) return call.syntaxError();
    const start = call.argc > 3 ? call.clampedInteger(3) : 0;
    if (Number.isNaN(start)) return;
    const unitBits = call.argc === 6 ? rangeUnit(call, 5) : 8;
    if (unitBits === 0) return;
    const end = call.argc > 4 ? call.clampedInteger(4) : -1;
    if (Number.isNaN(end)) return;
    const record = call.lookupString(1);
    if (record === WRONG) return;
    if (record === 0) return call.reply.integer(bit === 1 ? -1 : 0);
    const value = call.stringOf(record);
    const lengthBits = value.length * 8;
    const units = lengthBits / unitBits;
    const from = fromStart(start, units) * unitBits;
    const to = lastBit(end, units, unitBits);
    const found = from > to ? -1 : findBitBetween(value, bit, from, to);
    // Without an explicit end, a search for 0 continues beyond the value, unless the range is empty.
    if (found < 0 && bit === 0 && call.argc < 5 && from <= to) call.reply.integer(lengthBits);
    else call.reply.integer(found);
  },

  BITOP(call) {
    const operation = operationOf(call.arg(1));
    if (operation === NONE) return call.syntaxError();
    if (operation === NOT && call.argc !== 4) {
      call.reply.error(BITOP_NOT_TAKES_ONE);
      return;
    }
    if (isAgainstRest(operation) && call.argc < 5) {
      call.reply.error(bitopTakesTwo(call.shortText(1).toUpperCase()));
      return;
    }
    let length = 0;
    for (let i = 3; i < call.argc; i++) {
      const record = call.lookupString(i);
      if (record === WRONG) return;
      if (record !== 0) length = Math.max(length, call.keyspace.records.valueLength(record));
    }
    if (length > 0) {
      call.replacing(2, TYPE_STRING);
      prepareResult(call, length);
      for (let i = 2; i < call.argc; i++) RECORDS[i] = call.database.peek(call.arg(i));
      for (let at = 0; at < length; at += BIT_BLOCK_BYTES) {
        if (at % FRAME_BYTES === 0) openWindows(call, at);
        combineBlock(call, operation, at, Math.min(BIT_BLOCK_BYTES, length - at));
      }
      for (let i = 3; i < call.argc; i++) WINDOWS[i].set(EMPTY_BUFFER, 0, 0);
      RECORDS.length = WINDOWS.length = KEPT_RECORDS;
      if (operation >= DIFF) propagateResult(call);
      call.changed(1, 'set', 2);
    } else if (call.database.delete(call.arg(2))) {
      if (operation >= DIFF) propagateDeletion(call, 2);
      call.changed(1, 'del', 2);
    }
    call.reply.integer(length);
  },
};

/** Argument i as a bit offset that a string can have; NaN after the error reply. */
function bitOffset(call: Call, i: number): number {
  const offset = parseInteger(call.arg(i));
  if (offset >= 0 && offset < call.stringBytesMax * 8) return offset;
  return call.failWith(NaN, BIT_OFFSET_OUT_OF_RANGE);
}

/** Argument i as the unit of a range, in bits; 0 after the error reply. */
function rangeUnit(call: Call, i: number): number {
  const word = call.arg(i);
  if (word.is('bit')) return 1;
  if (word.is('byte')) return 8;
  return call.failWith(0, SYNTAX_ERROR);
}

/**
 * Converts an index that may count from the end of `units` units to one from the start; indexes before the start
 * become 0.
 */
function fromStart(place: number, units: number): number {
  return place < 0 ? Math.max(0, units + place) : place;
}

/** The last bit of the unit at which a range ends, limited to the end of the value. */
function lastBit(end: number, units: number, unitBits: number): number {
  return (Math.min(fromStart(end, units), units - 1) + 1) * unitBits - 1;
}

const NONE = -1;
const AND = 0;
const OR = 1;
const XOR = 2;
const NOT = 3;
/** The bits of the first value that no other value has. This operation and the next ones came with Redis 8.2. */
const DIFF = 4;
/** The bits of the other values that the first value does not have. */
const DIFF1 = 5;
/** The bits of the first value that at least one other value has. */
const ANDOR = 6;
/** The bits that exactly one value has. */
const ONE = 7;

function operationOf(word: Bytes): number {
  if (word.is('and')) return AND;
  if (word.is('or')) return OR;
  if (word.is('xor')) return XOR;
  if (word.is('not')) return NOT;
  if (word.is('diff')) return DIFF;
  if (word.is('diff1')) return DIFF1;
  if (word.is('andor')) return ANDOR;
  return word.is('one') ? ONE : NONE;
}

/** Whether the operation compares the first value with all others together. */
function isAgainstRest(operation: number): boolean {
  return operation >= DIFF && operation <= ANDOR;
}

/** Propagates the new value of the destination, for operations that older replicas do not know. */
function propagateResult(call: Call): void {
  if (!call.isPropagating) return;
  const value = call.stringOf(call.database.peek(call.arg(2)));
  call.propagate(3).fixed(SET).word(call.arg(2)).word(value);
}

/** The blocks of BITOP: the result so far, and the next value. */
const RESULT = 0;
const NEXT = 1;
/** For ONE: the bits that more than one value has, and those of them that the next value has. */
const SHARED = 2;
const NEWLY_SHARED = 3;

const KEPT_RECORDS = 16;
/** The record of each key of a BITOP, by its argument. None moves while the blocks are combined. */
const RECORDS = Array.from({ length: KEPT_RECORDS }, () => 0);
/** The part of each source that is being combined. It is one frame, so that a compressed source is read only once. */
const WINDOWS = Array.from({ length: KEPT_RECORDS }, () => new Bytes());

/**
 * Makes the destination (argument 2) a string of `length` bytes without expiry. If it is also a source, it keeps
 * its bytes; it cannot be longer than `length`.
 */
function prepareResult(call: Call, length: number): void {
  const { database, keyspace } = call;
  const key = call.arg(2);
  const record = database.find(key);
  if (record !== 0) {
    const isOfUse = keyspace.records.type(record) === TYPE_STRING && keyspace.records.valueLength(record) <= length;
    if (isOfUse) database.setExpiry(record, NO_EXPIRY);
    else database.delete(key);
  }
  call.strings.stretch(database, key, database.find(key), length);
  database.changing(database.peek(key));
}

/** Combines bytes `at` to `at + count - 1` of all sources and writes them to the destination. */
function combineBlock(call: Call, operation: number, at: number, count: number): void {
  const hasRest = isAgainstRest(operation);
  const firstAt = hasRest ? 4 : 3;
  const operator = operation === AND ? 'and' : operation === XOR || operation === ONE ? 'xor' : 'or';
  loadBlock(firstAt, at, count, RESULT);
  if (operation === ONE) fillBitBlock(SHARED, 0, count);
  for (let i = firstAt + 1; i < call.argc; i++) {
    loadBlock(i, at, count, NEXT);
    if (operation === ONE) {
      combineBitBlocks(NEWLY_SHARED, RESULT, 'and', NEXT, count);
      combineBitBlocks(SHARED, SHARED, 'or', NEWLY_SHARED, count);
    }
    combineBitBlocks(RESULT, RESULT, operator, NEXT, count);
  }
  if (hasRest) {
    loadBlock(3, at, count, NEXT);
    if (operation === DIFF) combineBitBlocks(RESULT, NEXT, 'andNot', RESULT, count);
    else combineBitBlocks(RESULT, RESULT, operation === DIFF1 ? 'andNot' : 'and', NEXT, count);
  } else if (operation === NOT) {
    fillBitBlock(NEXT, 0xff, count);
    combineBitBlocks(RESULT, RESULT, 'xor', NEXT, count);
  } else if (operation === ONE) {
    combineBitBlocks(RESULT, RESULT, 'andNot', SHARED, count);
  }
  storeBitBlock(RESULT, call.stringOf(RECORDS[2]), at, count);
}

function openWindows({ argc, keyspace: { records } }: Call, at: number): void {
  for (let i = 3; i < argc; i++) {
    const window = (WINDOWS[i] ??= new Bytes());
    const end = RECORDS[i] === 0 ? 0 : Math.min(at + FRAME_BYTES, records.valueLength(RECORDS[i]));
    if (end > at) records.valueRange(RECORDS[i], at, end, window);
    else window.set(EMPTY_BUFFER, 0, 0);
  }
}

/** Loads bytes `at` to `at + count - 1` of the string whose key is argument i. */
function loadBlock(i: number, at: number, count: number, into: BitBlock): void {
  loadBitBlock(into, WINDOWS[i], at % FRAME_BYTES, count);
}

function bitopTakesTwo(operation: string): string {
  return `ERR BITOP ${operation} must be called with at least two source keys.`;
}
