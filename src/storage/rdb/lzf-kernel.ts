/**
 * The compressor and the decompressor of lzf.ts as kernels, for strings that fit into an area of the workspace. They
 * have the same results, and a test compares them. Longer strings are passed to lzf.ts.
 *
 * A snapshot need not have the same bytes as one of Redis, so it uses a quicker compressor for the same format.
 */
import { copyBytes, type Bytes } from '../../base';
import {
  add,
  and,
  atLeast,
  block,
  branch,
  branchIf,
  equal,
  greater,
  increase,
  less,
  load32,
  load64,
  load8,
  locals,
  loop,
  low32,
  multiply,
  or,
  result,
  resultIf,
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
  xor,
  whileTrue,
  xor64,
  type Code,
  type Kernel,
  type Routine,
} from '../memory/wasm/assembler';
import { AREA_BYTES, compile, hasKernels, LZF_TABLE_AT, OUTPUT_AT, stage, workspace } from '../memory/wasm/workspace';
import { compress, decompress, DISTANCE_MAX, MATCH_MAX, RUN_MAX } from './lzf';

const TABLE_SLOTS = 1 << 16;
/** The quick compressor uses only so much of the table as stays in the first cache of the processor. */
const QUICK_TABLE_BITS = 12;
/** 2^32 divided by the golden ratio, as a signed number. */
const SPREAD = 0x9e3779b1 | 0;
/** The quick compressor gives up if so many bytes, and an eighth of all, have not shrunk. */
const TRIAL_BYTES_MIN = 384;
/** Longer matches are compared eight bytes at a time. */
const SHORT_MATCH_MAX = 12;

/**
 * The table has positions in the source plus `origin`. It grows with each call, so that the entries of earlier calls
 * are too distant for a match, and the table need not be cleared.
 */
const ORIGIN_LIMIT = 2 ** 29;
/** An empty entry must be too distant even from the first byte. */
const ORIGIN_MIN = DISTANCE_MAX + 1;
let origin = ORIGIN_MIN;

let kernels: Readonly<Record<'pack' | 'packQuickly' | 'unpack', Kernel>> | null = null;

function createKernels() {
  const [pack, packQuickly, unpack] = compile(compressor(), quickCompressor(), decompressor());
  return { pack, packQuickly, unpack };
}

/**
 * Compresses like `compress` of lzf.ts, and points `into` at the result, which is valid until the next use of the
 * workspace. The result is empty if it would exceed `limit`.
 * @param isExact false allows other bytes than those of Redis, and an empty result if the beginning does not shrink
 */
export function compressByKernel(
  source: Uint8Array,
  start: number,
  end: number,
  limit: number,
  into: Bytes,
  isExact = true,
): Bytes {
  const length = end - start;
  if (length === 0 || limit === 0) return into.set(source, start, start);
  if (length > AREA_BYTES || !hasKernels()) {
    const target = new Uint8Array(limit);
    return into.set(target, 0, compress(source, start, end, target, 0, limit));
  }
  const { pack, packQuickly } = (kernels ??= createKernels());
  const { bytes } = workspace();
  if (origin > ORIGIN_LIMIT) {
    bytes.fill(0, LZF_TABLE_AT, LZF_TABLE_AT + 4 * TABLE_SLOTS);
    origin = ORIGIN_MIN;
  }
  const at = stage(source, start, end);
  const resultEnd = isExact
    ? pack(at, at + length, OUTPUT_AT, OUTPUT_AT + limit, origin - at)
    : packQuickly(at, at + length, OUTPUT_AT, OUTPUT_AT + limit, origin - at, at + TRIAL_BYTES_MIN + (length >> 3));
  origin += length + DISTANCE_MAX;
  return into.set(bytes, OUTPUT_AT, resultEnd === 0 ? OUTPUT_AT : resultEnd);
}

/** Does the same as `decompress` of lzf.ts. A target in the workspace must begin an area. */
export function decompressByKernel(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
  targetEnd: number,
): boolean {
  const length = targetEnd - at;
  if (Math.max(end - start, length) > AREA_BYTES || !hasKernels())
    return decompress(source, start, end, target, at, targetEnd);
  const { unpack } = (kernels ??= createKernels());
  const { bytes } = workspace();
  const from = stage(source, start, end);
  const to = target === bytes ? at : OUTPUT_AT;
  if (unpack(from, from + end - start, to, to + length) === 0) return false;
  if (target !== bytes) copyBytes(bytes, to, to + length, target, at);
  return true;
}

/** The locals of all functions. The first four to six are parameters; the names are those of lzf.ts. */
const LOCALS = 16;
const [
  read,
  end,
  write,
  targetEnd,
  shift,
  stop,
  head,
  literals,
  slot,
  known,
  length,
  most,
  distance,
  equalBytes,
  targetStart,
  lead,
] = locals(LOCALS);

/**
 * Returns the end of the result, or 0 if it does not fit. The bytes from `literals` to `read` have no match, and are not
 * written yet.
 *
 * lzf.ts checks the room at every step. Its last check implies all others, and the workspace has spare bytes.
 */
function compressor(): Routine {
  const matchEnd = subtract(end, 2);
  const search = loop(
    'search',
    increase(read, 1),
    branchIf(atLeast(read, matchEnd), 'matches'),
    set(slot, slotOf(read)),
    set(distance, subtract(add(read, shift), load32(slot, LZF_TABLE_AT))),
    store32(slot, add(read, shift), LZF_TABLE_AT),
    branchIf(greater(distance, DISTANCE_MAX), 'search'),
    set(known, subtract(read, distance)),
    branchIf(shiftLeft(xor(load32(known), load32(read)), 8), 'search'),
  );
  const body = [
    set(literals, read),
    // No match begins at the first byte, so the search skips it.
    block(
      'matches',
      loop('match', search, measureMatch(), writeRuns(), writeMatch(), rememberEndOfMatch(), branch('match')),
    ),
    // lzf.ts needs three bytes of room before the last two bytes, and has then reserved the head of a run.
    set(read, end),
    set(length, subtract(matchEnd, literals)),
    when(less(length, 0), set(length, 0)),
    resultIf(greater(add(add(write, 4), add(length, shiftRight(length, Math.log2(RUN_MAX)))), targetEnd), 0),
    writeRuns(),
    result(write),
  ];
  return { parameters: 5, locals32: LOCALS - 5, locals64: 0, hasResult: true, body };
}

/**
 * Does the work of `compressor` in the manner of LZ4. It looks for four equal bytes, which one instruction hashes. A match
 * of three would save nothing between two runs. The search ends at `stop`: first at the end of the trial, and then at the
 * end of the source.
 */
function quickCompressor(): Routine {
  const matchEnd = subtract(end, 4);
  const remember = (address: Code): Code => [
    set(head, load32(address)),
    set(slot, shiftLeft(shiftRight(multiply(head, SPREAD), 32 - QUICK_TABLE_BITS), 2)),
    set(known, load32(slot, LZF_TABLE_AT)),
    store32(slot, add(address, shift), LZF_TABLE_AT),
  ];
  const search = loop(
    'search',
    increase(read, 1),
    when(
      greater(read, stop),
      branchIf(greater(read, matchEnd), 'matches'),
      resultIf(atLeast(add(write, lead), literals), 0),
      set(stop, matchEnd),
    ),
    remember(read),
    set(known, subtract(known, shift)),
    set(distance, subtract(read, known)),
    branchIf(greater(distance, DISTANCE_MAX), 'search'),
    branchIf(unequal(load32(known), head), 'search'),
  );
  const measure = [
    set(length, 4),
    set(most, subtract(end, read)),
    when(greater(most, MATCH_MAX), set(most, MATCH_MAX)),
    extendMatch(),
  ];
  const body = [
    set(literals, read),
    set(lead, subtract(read, write)),
    when(greater(stop, matchEnd), set(stop, matchEnd)),
    increase(read, -1),
    block(
      'matches',
      loop(
        'match',
        search,
        measure,
        writeRuns(),
        writeMatch(),
        set(read, subtract(literals, 1)),
        remember(read),
        branch('match'),
      ),
    ),
    set(read, end),
    writeRuns(),
    resultIf(greater(write, targetEnd), 0),
    result(write),
  ];
  return { parameters: 6, locals32: LOCALS - 6, locals64: 0, hasResult: true, body };
}

/** The offset in the table for the three bytes at `address`: `hashAt` of lzf.ts, multiplied out. */
function slotOf(address: Code): Code {
  const [first, second, third] = [0, 1, 2].map((i) => load8(address, i));
  const hash = subtract(shiftLeft(first, 8), add(multiply(second, 5 * 256 - 1), multiply(third, 5)));
  return shiftLeft(and(hash, TABLE_SLOTS - 1), 2);
}

/** Writes the bytes from `literals` to `read`. */
function writeRuns(): Code {
  const copyWord = (offset: number): Code => store64(write, load64(literals, offset), 1 + offset);
  return whileTrue(
    less(literals, read),
    set(most, subtract(read, literals)),
    copyWord(0),
    when(greater(most, 8), [8, 16, 24].map(copyWord), when(greater(most, RUN_MAX), set(most, RUN_MAX))),
    store8(write, subtract(most, 1)),
    increase(write, add(most, 1)),
    increase(literals, most),
  );
}

/**
 * Sets `length` like `matchLength` of lzf.ts. Three bytes are known to be equal. The first bytes are compared one by
 * one, so that the processor predicts the length and need not wait for it.
 */
function measureMatch(): Code {
  const compareByte = (i: number): Code => [
    set(length, i),
    branchIf(unequal(load8(known, i), load8(read, i)), 'measured'),
  ];
  return [
    block(
      'measured',
      Array.from({ length: SHORT_MATCH_MAX - 2 }, (_, i) => compareByte(3 + i)),
      setMost(),
      extendMatch(),
    ),
    when(greater(add(read, length), subtract(end, 2)), setMost(), when(greater(length, most), set(length, most))),
  ];
}

/** Adds to `length` the equal bytes that follow, up to `most`. */
function extendMatch(): Code {
  const difference = xor64(load64(add(known, length)), load64(add(read, length)));
  return [
    loop(
      'compare',
      set(equalBytes, shiftRight(low32(trailingZeros64(difference)), 3)),
      increase(length, equalBytes),
      branchIf(and(equal(equalBytes, 8), less(length, most)), 'compare'),
    ),
    when(greater(length, most), set(length, most)),
  ];
}

function setMost(): Code {
  return [
    set(most, subtract(subtract(end, read), 2)),
    when(greater(most, MATCH_MAX), set(most, MATCH_MAX)),
    when(and(greater(most, 16), less(most, 19)), set(most, 19)),
    when(less(most, 3), set(most, 3)),
  ];
}

function writeMatch(): Code {
  return [
    increase(distance, -1),
    block(
      'written',
      when(
        less(length, 9),
        store8(write, or(shiftLeft(subtract(length, 2), 5), shiftRight(distance, 8))),
        branch('written'),
      ),
      store8(write, or(0xe0, shiftRight(distance, 8))),
      increase(write, 1),
      store8(write, subtract(length, 9)),
    ),
    store8(write, distance, 1),
    increase(write, 2),
    set(literals, add(read, length)),
  ];
}

/** Records the last two positions of a match, and leaves `read` at the second. */
function rememberEndOfMatch(): Code {
  const remember = store32(slotOf(read), add(read, shift), LZF_TABLE_AT);
  return [set(read, subtract(literals, 2)), remember, increase(read, 1), remember];
}

/**
 * Returns 1, or 0 if the source is corrupt. A run or match that the source cuts off is read from the spare bytes, and
 * is detected after the loop.
 */
function decompressor(): Routine {
  const copyRun = [set(length, add(head, 1)), set(known, add(read, 1)), set(read, add(known, length)), copy(8)];
  const copyMatch = [
    set(length, add(shiftRight(head, 5), 2)),
    when(equal(length, 9), increase(read, 1), increase(length, load8(read))),
    set(distance, add(or(shiftLeft(and(head, 0x1f), 8), load8(read, 1)), 1)),
    increase(read, 2),
    set(known, subtract(write, distance)),
    resultIf(less(known, targetStart), 0),
    // A match may overlap its own output. Each word that is read must have been written before.
    when(less(distance, 8), copy(1), branch('while')),
    copy(8),
  ];
  const body = [
    set(targetStart, write),
    whileTrue(less(read, end), set(head, load8(read)), when(less(head, RUN_MAX), copyRun, branch('while')), copyMatch),
    result(and(equal(read, end), equal(write, targetEnd))),
  ];
  return { parameters: 4, locals32: LOCALS - 4, locals64: 0, hasResult: true, body };
}

/** Appends `length` bytes from `known` on to the target, if they fit, in steps of `width` bytes. */
function copy(width: 1 | 8): Code {
  const step = [
    width === 8 ? store64(write, load64(known)) : store8(write, load8(known)),
    increase(known, width),
    increase(write, width),
  ];
  return [
    set(most, add(write, length)),
    resultIf(greater(most, targetEnd), 0),
    step,
    whileTrue(less(write, most), step),
    set(write, most),
  ];
}
