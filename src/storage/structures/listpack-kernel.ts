/**
 * Kernels that put the names of a listpack into a temporary hash table: to check a listpack from outside in one pass,
 * and to find the members that two sets share.
 *
 * They compare encoded elements. So they give up at a name that may have a shorter encoding, which other programs may
 * write. The hash has no secret, so they also give up after many collisions. The caller then takes a slower way.
 */
import { readInt32, type Bytes } from '../../base';
import { isValidListpack, LISTPACK_HEADER_BYTES, type Listpack } from './listpack';
import {
  END,
  INT13,
  INT16,
  INT64,
  LONG_STRING,
  MIDDLE_STRING,
  SHORT_STRING,
  SHORT_STRING_LIMIT,
} from './listpack-elements';
import {
  add,
  and,
  atLeast,
  atMost,
  belowUnsigned,
  block,
  branch,
  branchIf,
  equal,
  equal64,
  extend64,
  fill,
  greater,
  increase,
  int64,
  less,
  load16,
  load32,
  load64,
  load8,
  locals,
  loop,
  low32,
  multiply64,
  or,
  result,
  resultIf,
  set,
  shiftLeft,
  shiftLeft64,
  shiftRight,
  shiftRight64,
  shiftRightSigned64,
  store32,
  store8,
  subtract,
  unequal,
  when,
  whileTrue,
  xor,
  xor64,
  type Code,
  type Kernel,
  type Routine,
} from '../memory/wasm/assembler';
import {
  AREA_BYTES,
  compile,
  hasKernels,
  INPUT_AT,
  NAME_SLOTS,
  NAME_TABLE_AT,
  OUTPUT_AT,
  stage,
  workspace,
} from '../memory/wasm/workspace';

const SLOTS_PER_NAME = 4;
const NAMES_MAX = NAME_SLOTS / SLOTS_PER_NAME;
/** The occupied slots that may be passed for each name, on average. */
const PROBES_PER_NAME = 4;
/** 2^64 divided by the golden ratio. */
const HASH_FACTOR = 0x9e37_79b9_7f4a_7c15n;
/** A slot has 16 bits of the hash and, below them, the position of the name. 0 is a free slot. */
const POSITION_MASK = 0xffff;
/** The length of the longest text that can be an integer. */
const INTEGER_TEXT_MAX = 20;
const [MINUS, ZERO, NINE] = Buffer.from('-09');
/** For INT16 to INT64, one byte each: the bits of the next shorter encoding. */
const SHORTER_BITS = 0x20_18_10_0d;

let kernels: { readonly index: Kernel; readonly mark: Kernel } | null = null;

function createKernels() {
  const [index, mark] = compile(indexer(), marker());
  return { index, mark };
}

/**
 * Checks an unchecked listpack. True means that it is valid and has 1 to `countMax` different names, each the first of
 * `step` elements. False proves nothing: the checks of rdb/checks.ts must decide.
 */
export function passesQuickCheck({ buffer, start, end }: Bytes, step: number, countMax: number): boolean {
  if (end - start > AREA_BYTES || !hasKernels() || !isValidListpack(buffer, start, end, false)) return false;
  const elements = readInt32(buffer, start + 2) >>> 16;
  if (elements === 0 || elements % step !== 0 || elements > Math.min(countMax, NAMES_MAX) * step) return false;
  const at = stage(buffer, start, end);
  return (kernels ??= createKernels()).index(at, shiftFor(elements / step), elements, at + end - start - 1, step) === 1;
}

/** Sets `found[i]` to 1 if `other` has the element of `own` at `positions[i]`, else to 0. Returns false if it gives up. */
export function findInListpack(
  own: Listpack,
  other: Listpack,
  positions: Uint32Array,
  count: number,
  found: Uint8Array,
): boolean {
  const { base, length, count: names } = other;
  if (names === 0 || names > NAMES_MAX || Math.max(own.length, length) > AREA_BYTES || !hasKernels()) return false;
  const { index, mark } = (kernels ??= createKernels());
  const shift = shiftFor(names);
  stage(other.u8, base, base + length, INPUT_AT);
  stage(own.u8, own.base, own.base + own.length, OUTPUT_AT);
  if (index(INPUT_AT, shift, names, INPUT_AT + length - 1, 1) === 0 || mark(OUTPUT_AT, shift, own.count) === 0)
    return false;
  const { bytes } = workspace();
  for (let i = 0; i < count; i++) found[i] = bytes[OUTPUT_AT + positions[i]];
  return true;
}

/** The shift that turns a hash into a slot of a table for so many names. */
function shiftFor(names: number): number {
  return Math.clz32(names * SLOTS_PER_NAME - 1);
}

/** The locals of both functions. The first three or five are parameters, and the last one has 64 bits. */
const LOCALS = 16;
const [start, shift, left, last, step, at, first, size, next, skipped, probes, i, hash, slot, entry, word] =
  locals(LOCALS);

/** Returns 1 if `left` valid elements end at `last`, and all their names are in the table now. */
function indexer(): Routine {
  const insert = [
    hashName(),
    probe(result(0)),
    store32(slot, or(shiftLeft(hash, 16), subtract(at, start)), NAME_TABLE_AT),
    set(skipped, step),
  ];
  const body = [
    fill(NAME_TABLE_AT, 0, add(slotMask(), 4)),
    begin(),
    loop(
      'elements',
      measure(),
      resultIf(greater(next, last), 0),
      checkBacklen(),
      when(equal(skipped, 0), insert),
      increase(skipped, -1),
      set(at, next),
      increase(left, -1),
      branchIf(left, 'elements'),
    ),
    result(equal(at, last)),
  ];
  return { parameters: 5, locals32: LOCALS - 6, locals64: 1, hasResult: true, body };
}

/**
 * Replaces the first byte of each of the `left` elements of a valid listpack by 1 if the table has it, else by 0. The
 * table is that of the listpack at INPUT_AT. Returns 1 unless it gives up.
 */
function marker(): Routine {
  const otherAt = add(and(entry, POSITION_MASK), INPUT_AT);
  const difference = (offset: Code): Code => xor64(load64(add(at, offset)), load64(add(otherAt, offset)));
  const compare = block(
    'differs',
    set(i, 0),
    whileTrue(less(add(i, 8), size), branchIf(equal(equal64(difference(i), 0), 0), 'differs'), increase(i, 8)),
    branchIf(equal(equal64(withoutRest(difference(i), subtract(size, i)), 0), 0), 'differs'),
    branch('searched'),
  );
  const body = [
    begin(),
    whileTrue(
      unequal(load8(at), END),
      measure(),
      hashName(),
      block('searched', probe(compare)),
      store8(at, unequal(entry, 0)),
      set(at, next),
    ),
    result(1),
  ];
  return { parameters: 3, locals32: LOCALS - 4, locals64: 1, hasResult: true, body };
}

function begin(): Code {
  return [set(at, add(start, LISTPACK_HEADER_BYTES)), set(probes, shiftLeft(left, Math.log2(PROBES_PER_NAME)))];
}

/** Sets `first`, the `size` of the bare element at `at`, and `next`. Gives up at a long string and at invalid bytes. */
function measure(): Code {
  const sizeIf = (condition: Code, bytes: Code | number): Code => [set(size, bytes), branchIf(condition, 'measured')];
  return [
    set(first, load8(at)),
    block(
      'measured',
      sizeIf(isShortString(), subtract(first, SHORT_STRING - 1)),
      sizeIf(less(first, SHORT_STRING), 1),
      sizeIf(less(first, MIDDLE_STRING), 2),
      sizeIf(less(first, LONG_STRING), add(or(shiftLeft(and(first, 0x0f), 8), load8(at, 1)), 2)),
      sizeIf(belowUnsigned(subtract(first, INT16), INT64 - INT16), subtract(first, INT16 - 3)),
      sizeIf(equal(first, INT64), 9),
      result(0),
    ),
    set(next, add(add(at, size), 1)),
    when(atLeast(size, 0x80), increase(next, 1)),
  ];
}

function isShortString(): Code {
  return belowUnsigned(subtract(first, SHORT_STRING), SHORT_STRING_LIMIT);
}

function checkBacklen(): Code {
  const twoBytes = or(shiftRight(size, 7), shiftLeft(or(and(size, 0x7f), 0x80), 8));
  return block(
    'checked',
    when(less(size, 0x80), branchIf(equal(load8(add(at, size)), size), 'checked'), result(0)),
    resultIf(unequal(load16(add(at, size)), twoBytes), 0),
  );
}

/** Sets `hash` for the bare element. */
function hashName(): Code {
  const mix = (value: Code): Code => [
    set(word, multiply64(xor64(word, value), HASH_FACTOR)),
    set(word, xor64(word, shiftRight64(word, 32))),
  ];
  return [
    requireShortestForm(),
    set(word, int64(0)),
    set(i, 0),
    whileTrue(less(add(i, 8), size), mix(load64(add(at, i))), increase(i, 8)),
    mix(withoutRest(load64(add(at, i)), subtract(size, i))),
    set(hash, low32(shiftRight64(multiply64(word, HASH_FACTOR), 32))),
  ];
}

/** Shifts all but the first 1 to 8 bytes out of a word. */
function withoutRest(value: Code, bytes: Code): Code {
  return shiftLeft64(value, extend64(subtract(64, shiftLeft(bytes, 3))));
}

function requireShortestForm(): Code {
  const lead = load8(at, 1);
  const string = [
    branchIf(equal(belowUnsigned(subtract(lead, MINUS), NINE + 1 - MINUS), 0), 'shortest'),
    branchIf(or(equal(size, 1), greater(size, 1 + INTEGER_TEXT_MAX)), 'shortest'),
    branchIf(and(equal(lead, ZERO), greater(size, 2)), 'shortest'),
    set(i, 2),
    whileTrue(
      less(i, size),
      branchIf(equal(belowUnsigned(subtract(load8(add(at, i)), ZERO), 10), 0), 'shortest'),
      increase(i, 1),
    ),
    result(0),
  ];
  const shorterBits = and(shiftRight(SHORTER_BITS, shiftLeft(subtract(first, INT16), 3)), 0xff);
  const unusedBits = subtract(72, shiftLeft(size, 3));
  // A shorter encoding is enough if all bits from its sign bit on are equal.
  const integer = [
    set(word, withoutRest(load64(at, 1), subtract(size, 1))),
    set(word, shiftRightSigned64(word, extend64(subtract(add(unusedBits, shorterBits), 1)))),
    resultIf(equal64(word, shiftRightSigned64(word, 63)), 0),
  ];
  return block(
    'shortest',
    when(isShortString(), string),
    resultIf(and(equal(first, INT13), less(lead, SHORT_STRING)), 0),
    resultIf(and(equal(first, MIDDLE_STRING), less(lead, SHORT_STRING_LIMIT)), 0),
    when(atLeast(first, INT16), integer),
  );
}

/** Moves `slot`, an offset in the table, from the home of `hash` to a free one. Runs `ifSimilar` for entries with its 16 bits. */
function probe(ifSimilar: Code): Code {
  return [
    set(slot, shiftLeft(shiftRight(hash, shift), 2)),
    loop(
      'probe',
      set(entry, load32(slot, NAME_TABLE_AT)),
      when(
        entry,
        when(equal(shiftRight(xor(entry, shiftLeft(hash, 16)), 16), 0), ifSimilar),
        increase(probes, -1),
        resultIf(atMost(probes, 0), 0),
        set(slot, and(add(slot, 4), slotMask())),
        branch('probe'),
      ),
    ),
  ];
}

/** The offset of the last slot. */
function slotMask(): Code {
  return shiftLeft(shiftRight(-1, shift), 2);
}
