/**
 * The compressor and the decompressor of lzf.ts in WebAssembly, for strings of up to 64 KiB. They have the same
 * results, and a test compares them. Longer strings, which do not fit into the memory, are passed to lzf.ts.
 *
 * The source is copied into the memory. Words of eight bytes may be read and written beyond
 * the end of either, so both are followed by spare bytes.
 *
 *   the table of positions | source | spare | target | spare
 */
import { copyBytes, widen, type Bytes } from '../../base';
import {
  add,
  and,
  atLeast,
  atMost,
  block,
  branch,
  branchIf,
  equal,
  get,
  greater,
  increase,
  instantiate,
  less,
  load32,
  load64,
  load8,
  loop,
  low32,
  multiply,
  or,
  PAGE_BYTES,
  result,
  set,
  shiftLeft,
  shiftRight,
  store32,
  store64,
  store8,
  subtract,
  trailingZeros64,
  unequal,
  when,
  whileTrue,
  xor,
  xor64,
  type Code,
  type Routine,
  type Value,
} from './assembler';
import { compress, decompress, DISTANCE_MAX, MATCH_MAX, RUN_MAX } from './lzf';

/** The longest source and the longest target. */
export const MACHINE_BYTES_MAX = 64 * 1024;

const TABLE_SLOTS = 1 << 16;
const SPARE_BYTES = 64;
const SOURCE_AT = 4 * TABLE_SLOTS;
const TARGET_AT = SOURCE_AT + MACHINE_BYTES_MAX + SPARE_BYTES;
const PAGES = Math.ceil((TARGET_AT + MACHINE_BYTES_MAX + SPARE_BYTES) / PAGE_BYTES);

/** As in lzf.ts, the table has positions plus a number that grows with each call, so it need not be cleared. */
const ORIGIN_LIMIT = 2 ** 30;
let origin = 0;

/** Made at the first use, because that takes some milliseconds. */
let machine: ReturnType<typeof startMachine> | null = null;

function startMachine() {
  const { memory, functions } = instantiate(PAGES, [compressor(), decompressor()]);
  return { bytes: widen(Buffer.from(memory.buffer)), pack: functions[0], unpack: functions[1] };
}

/**
 * Compresses like `compress` of lzf.ts, and points `into` at the result, which is valid until the next call of this
 * module. The result is empty if it would exceed `limit`.
 */
export function compressByMachine(source: Uint8Array, start: number, end: number, limit: number, into: Bytes): Bytes {
  if (start === end || limit === 0) return into.set(source, start, start);
  if (Math.max(end - start, limit) > MACHINE_BYTES_MAX) {
    const target = new Uint8Array(limit);
    return into.set(target, 0, compress(source, start, end, target, 0, limit));
  }
  const { bytes, pack } = (machine ??= startMachine());
  if (origin > ORIGIN_LIMIT) {
    bytes.fill(0, 0, SOURCE_AT);
    origin = 0;
  }
  const length = pack(copyBytes(source, start, end, bytes, SOURCE_AT), TARGET_AT + limit, origin);
  origin += end - start;
  return into.set(bytes, TARGET_AT, TARGET_AT + length);
}

/** Does the same as `decompress` of lzf.ts. */
export function decompressByMachine(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
  targetEnd: number,
): boolean {
  const length = targetEnd - at;
  if (Math.max(end - start, length) > MACHINE_BYTES_MAX) return decompress(source, start, end, target, at, targetEnd);
  const { bytes, unpack } = (machine ??= startMachine());
  if (unpack(copyBytes(source, start, end, bytes, SOURCE_AT), TARGET_AT + length) === 0) return false;
  copyBytes(bytes, TARGET_AT, TARGET_AT + length, target, at);
  return true;
}

/** The locals of both functions. The first two or three are parameters; the names are those of lzf.ts. */
const LOCALS = 14;
const [end, targetEnd, shift, read, write, run, three, slot, known, length, most, head, distance, equalBytes] =
  Array.from({ length: LOCALS }, (_, i) => get(i));

/** (end, targetEnd, shift): returns the length of the result, or 0 if it does not fit. */
function compressor(): Routine {
  const matchEnd = subtract(end, 2);
  const step = [
    set(three, or(shiftLeft(and(three, 0xffff), 8), load8(read, 2))),
    set(slot, slotOf(three)),
    set(known, subtract(load32(slot), shift)),
    store32(slot, add(read, shift)),
    block(
      'no match',
      branchIf(atMost(known, SOURCE_AT), 'no match'),
      branchIf(greater(subtract(read, known), DISTANCE_MAX), 'no match'),
      branchIf(shiftLeft(xor(load32(known), load32(read)), 8), 'no match'),
      measureMatch(),
      writeMatch(),
      branchIf(atLeast(read, matchEnd), 'steps'),
      rememberEndOfMatch(),
      branch('step'),
    ),
    failIf(atLeast(write, targetEnd)),
    writeLiteral(),
  ];
  const body = [
    set(read, SOURCE_AT),
    set(write, TARGET_AT + 1),
    set(three, or(shiftLeft(load8(read), 8), load8(read, 1))),
    block('steps', loop('step', branchIf(atLeast(read, matchEnd), 'steps'), step, branch('step'))),
    failIf(greater(add(write, 3), targetEnd)),
    whileTrue(less(read, end), writeLiteral()),
    endRun(),
    result(subtract(write, TARGET_AT)),
  ];
  return { parameters: 3, locals32: LOCALS - 3, locals64: 0, hasResult: true, body };
}

/** The address in the table for three bytes. */
function slotOf(bytes: Code): Code {
  return shiftLeft(and(subtract(shiftRight(bytes, 8), multiply(bytes, 5)), TABLE_SLOTS - 1), 2);
}

function writeLiteral(): Code {
  return [
    store8(write, load8(read)),
    increase(write, 1),
    increase(read, 1),
    increase(run, 1),
    when(equal(run, RUN_MAX), endRun(), increase(write, 1)),
  ];
}

/** Writes the head of the current run, or gives its byte back if the run is empty. */
function endRun(): Code {
  return [
    store8(subtract(subtract(write, run), 1), subtract(run, 1)),
    set(write, subtract(write, equal(run, 0))),
    set(run, 0),
  ];
}

/** Sets `length` like `matchLength` of lzf.ts. Three bytes are known to be equal. */
function measureMatch(): Code {
  const difference = xor64(load64(add(known, length)), load64(add(read, length)));
  return [
    set(most, subtract(subtract(end, read), 2)),
    when(greater(most, MATCH_MAX), set(most, MATCH_MAX)),
    when(and(greater(most, 16), less(most, 19)), set(most, 19)),
    when(less(most, 3), set(most, 3)),
    set(length, 3),
    loop(
      'compare',
      set(equalBytes, shiftRight(low32(trailingZeros64(difference)), 3)),
      increase(length, equalBytes),
      branchIf(and(equal(equalBytes, 8), less(length, most)), 'compare'),
    ),
    when(greater(length, most), set(length, most)),
  ];
}

function writeMatch(): Code {
  const put = (byte: Value): Code => [store8(write, byte), increase(write, 1)];
  return [
    endRun(),
    failIf(atLeast(add(write, 4), targetEnd)),
    set(distance, subtract(subtract(read, known), 1)),
    when(less(length, 9), put(or(shiftLeft(subtract(length, 2), 5), shiftRight(distance, 8)))),
    when(atLeast(length, 9), put(or(0xe0, shiftRight(distance, 8))), put(subtract(length, 9))),
    put(distance),
    increase(write, 1),
    increase(read, length),
  ];
}

/** Records the last two positions of a match, and leaves the two bytes at `read` in `three`. */
function rememberEndOfMatch(): Code {
  const remember = (back: number): Code => [
    set(three, or(shiftLeft(and(three, 0xffff), 8), load8(read, 2 - back))),
    store32(slotOf(three), add(subtract(read, back), shift)),
  ];
  return [set(three, or(shiftLeft(load8(subtract(read, 2)), 8), load8(subtract(read, 1)))), remember(2), remember(1)];
}

/** (end, targetEnd): returns 1, or 0 if the source is corrupt. */
function decompressor(): Routine {
  const take = (local: Code, value: Code): Code => [failIf(atLeast(read, end)), set(local, value), increase(read, 1)];
  const copyRun = [
    set(length, add(head, 1)),
    set(known, read),
    increase(read, length),
    failIf(greater(read, end)),
    copy(8),
  ];
  const copyMatch = [
    set(length, add(shiftRight(head, 5), 2)),
    when(equal(length, 9), take(length, add(load8(read), 9))),
    take(distance, add(or(shiftLeft(and(head, 0x1f), 8), load8(read)), 1)),
    set(known, subtract(write, distance)),
    failIf(less(known, TARGET_AT)),
    // A match may overlap its own output. Each word that is read must have been written before.
    when(atLeast(distance, 8), copy(8)),
    when(less(distance, 8), copy(1)),
  ];
  const body = [
    set(read, SOURCE_AT),
    set(write, TARGET_AT),
    whileTrue(
      less(read, end),
      take(head, load8(read)),
      when(less(head, RUN_MAX), copyRun),
      when(atLeast(head, RUN_MAX), copyMatch),
    ),
    failIf(unequal(write, targetEnd)),
    result(1),
  ];
  return { parameters: 2, locals32: LOCALS - 2, locals64: 0, hasResult: true, body };
}

/** Appends `length` bytes from `known` on to the target, if they fit, in steps of `width` bytes. */
function copy(width: 1 | 8): Code {
  return [
    set(most, add(write, length)),
    failIf(greater(most, targetEnd)),
    loop(
      'copy',
      width === 8 ? store64(write, load64(known)) : store8(write, load8(known)),
      increase(known, width),
      increase(write, width),
      branchIf(less(write, most), 'copy'),
    ),
    set(write, most),
  ];
}

function failIf(condition: Code): Code {
  return when(condition, result(0));
}
