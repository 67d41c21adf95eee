/**
 * Kernels for the 16,384 registers of a dense HyperLogLog (hyperloglog.ts). Registers are *packed* in a string, four in
 * three bytes, or are in an array with one byte each.
 *
 * The kernels use vector instructions. Each has a plain loop for where it cannot run.
 *
 * An estimate needs only the number of zeros and the sum of 2^−v over the other values v. So a histogram may be
 * *condensed*: a register of value v counts as 2^k registers of value v + k. Vectors can add such weights, while a true
 * histogram needs an increment in memory for each register.
 */
import { copyBytes } from '../../base';
import { REGISTER_COUNT } from './cardinality';
import {
  add,
  addHalves128,
  and,
  and128,
  block,
  branch,
  branchIf,
  greaterBytes128,
  hasOnes128,
  hasVectors,
  increase,
  less,
  load128,
  load32,
  load8,
  locals,
  loop,
  multiplyHalves128,
  or128,
  selectBytes128,
  set,
  shiftLeft,
  shiftRightWords128,
  store128,
  store32,
  sumPairs128,
  when,
  whileTrue,
  xor128,
  type Code,
  type Routine,
} from '../../storage/memory/wasm/assembler';
import {
  compile,
  hasKernels,
  INPUT_AT,
  OUTPUT_AT,
  UNION_AT,
  VECTORS_AT,
  workspace,
} from '../../storage/memory/wasm/workspace';

export const PACKED_BYTES = (REGISTER_COUNT * 6) / 8;
const VALUES = 64;
/** Up to this value, the sum of an estimate fits into the 53 bits of a double, so condensing changes no rounding. */
const EXACT_VALUE_MAX = 38;
/** The ranges of values that are condensed into their last one. */
const RANGES = [
  [0, 0],
  [1, 8],
  [9, 15],
] as const;
/** The weights of so many registers fit into eight sums of 16 bits. */
const BATCH_REGISTERS = 2048;
const SUMS_BYTES = (16 * REGISTER_COUNT) / BATCH_REGISTERS;

const PACKED_AT = INPUT_AT;
const REGISTERS_AT = UNION_AT;
const HISTOGRAM_AT = OUTPUT_AT;
/** The sums of each range, by batch. */
const SUMS_AT = HISTOGRAM_AT + 4 * VALUES;

let kernels: Readonly<Record<'count' | 'merge' | 'pack', () => void>> | null = null;

function createKernels() {
  if (!hasKernels() || !hasVectors()) return { count: countByLoop, merge: mergeByLoop, pack: packByLoop };
  const [count, merge, pack] = compile(counter(), merger(), packer());
  return { count, merge, pack };
}

let own: Uint8Array | null = null;

/** The registers that the kernels work on, which need no copying. A call with other registers overwrites them. */
export function kernelRegisters(): Uint8Array {
  return (own ??= new Uint8Array(workspace().bytes.buffer, REGISTERS_AT, REGISTER_COUNT));
}

function stageRegisters(registers: Uint8Array): void {
  if (registers !== own) kernelRegisters().set(registers);
}

/** Raises each of `registers` to its value in the packed registers at `start`, if that is higher. */
export function mergePacked(buffer: Uint8Array, start: number, registers: Uint8Array): void {
  stageRegisters(registers);
  mergeIntoWorkspace(buffer, start);
  if (registers !== own) registers.set(kernelRegisters());
}

export function packRegisters(registers: Uint8Array, target: Uint8Array, at: number): void {
  const { bytes } = workspace();
  stageRegisters(registers);
  (kernels ??= createKernels()).pack();
  copyBytes(bytes, PACKED_AT, PACKED_AT + PACKED_BYTES, target, at);
}

/** Makes a histogram of the values of the registers, which may be condensed. */
export function countRegisters(registers: Uint8Array, histogram: Int32Array): void {
  stageRegisters(registers);
  countInWorkspace(histogram);
}

/** The same for the packed registers at `start`. */
export function countPacked(buffer: Uint8Array, start: number, histogram: Int32Array): void {
  workspace().bytes.fill(0, REGISTERS_AT, REGISTERS_AT + REGISTER_COUNT);
  mergeIntoWorkspace(buffer, start);
  countInWorkspace(histogram);
}

function mergeIntoWorkspace(buffer: Uint8Array, start: number): void {
  copyBytes(buffer, start, start + PACKED_BYTES, workspace().bytes, PACKED_AT);
  (kernels ??= createKernels()).merge();
}

function countInWorkspace(histogram: Int32Array): void {
  countWith((kernels ??= createKernels()).count, histogram);
  for (let value = EXACT_VALUE_MAX + 1; value < VALUES; value++) {
    if (histogram[value] > 0) return countWith(countByLoop, histogram);
  }
}

function countWith(count: () => void, histogram: Int32Array): void {
  const { words } = workspace();
  words.fill(0, HISTOGRAM_AT / 4, (SUMS_AT + RANGES.length * SUMS_BYTES) / 4);
  count();
  for (let value = 0; value < VALUES; value++) histogram[value] = words[(HISTOGRAM_AT >> 2) + value];
  let at = SUMS_AT >> 2;
  for (const range of RANGES) {
    for (const end = at + SUMS_BYTES / 4; at < end; at++)
      histogram[range[1]] += (words[at] & 0xffff) + (words[at] >>> 16);
  }
}

function mergeByLoop(): void {
  const { bytes } = workspace();
  for (let i = REGISTERS_AT, at = PACKED_AT; at < PACKED_AT + PACKED_BYTES; at += 3) {
    const four = bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16);
    for (let shift = 0; shift < 24; shift += 6, i++) bytes[i] = Math.max(bytes[i], (four >>> shift) & 63);
  }
}

function packByLoop(): void {
  const { bytes } = workspace();
  for (let i = REGISTERS_AT, at = PACKED_AT; at < PACKED_AT + PACKED_BYTES; i += 4) {
    const four = bytes[i] | (bytes[i + 1] << 6) | (bytes[i + 2] << 12) | (bytes[i + 3] << 18);
    for (let shift = 0; shift < 24; shift += 8) bytes[at++] = four >>> shift;
  }
}

function countByLoop(): void {
  const { bytes, words } = workspace();
  for (let i = 0; i < REGISTER_COUNT; i++) words[HISTOGRAM_AT / 4 + bytes[REGISTERS_AT + i]]++;
}

const [index, position, counterAt, sixteen, ...vectors] = locals(11);
/** A step of a conversion handles so many vectors. */
const UNROLLED = 4;
let constantCount = 0;

function routine(...body: Code): Routine {
  return { parameters: 0, locals32: 3, locals64: 0, locals128: 8, hasResult: false, body };
}

/** Sets a local to a repeated pattern of bytes. It is loaded from memory, because V8 builds a literal anew at each use. */
function setConstant(local: Code, pattern: readonly number[]): Code {
  const at = VECTORS_AT + 16 * constantCount++;
  for (let i = 0; i < 16; i++) workspace().bytes[at + i] = pattern[i % pattern.length];
  return set(local, load128(0, at));
}

/** A loop over sixteen registers at a time. `step` gets their offsets from `index` and from `position`. */
function conversion(step: (registersAt: number, packedAt: number) => Code): Code {
  const steps = Array.from({ length: UNROLLED }, (_, i) => step(REGISTERS_AT + 16 * i, PACKED_AT + 12 * i));
  return whileTrue(
    less(index, REGISTER_COUNT),
    steps,
    increase(index, 16 * UNROLLED),
    increase(position, 12 * UNROLLED),
  );
}

function merger(): Routine {
  const [order, factors, even, odd] = vectors;
  const registers = or128(and128(shiftRightWords128(sixteen, 4), even), and128(shiftRightWords128(sixteen, 2), odd));
  return routine(
    // These two bring a pair of registers into the upper twelve bits of each half of a word.
    setConstant(order, [0, 1, 1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10, 10, 11]),
    setConstant(factors, [16, 0, 1, 0]),
    setConstant(even, [63, 0]),
    setConstant(odd, [0, 63]),
    conversion((registersAt, packedAt) => [
      set(sixteen, multiplyHalves128(selectBytes128(load128(position, packedAt), order), factors)),
      store128(index, greaterBytes128(registers, load128(index, registersAt)), registersAt),
    ]),
  );
}

function packer(): Routine {
  const [order, ...masks] = vectors.slice(0, 5);
  const words = masks.map((mask, i) => shiftRightWords128(and128(sixteen, mask), 2 * i)).reduce((a, b) => or128(a, b));
  return routine(
    setConstant(order, [0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 0, 0, 0, 0]),
    // Mask i has the six bits of byte i in each word of four bytes.
    masks.map((mask, i) =>
      setConstant(
        mask,
        [0, 1, 2, 3].map((at) => (at === i ? 63 : 0)),
      ),
    ),
    conversion((registersAt, packedAt) => [
      set(sixteen, load128(index, registersAt)),
      store128(position, selectBytes128(words, order), packedAt),
    ]),
  );
}

function counter(): Routine {
  const [highBits, ...weights] = vectors.slice(0, 4);
  const sums = vectors.slice(4);
  const oneByOne = Array.from({ length: 16 }, (_, i): Code => [
    set(counterAt, shiftLeft(load8(index, REGISTERS_AT + i), 2)),
    store32(counterAt, add(load32(counterAt, HISTOGRAM_AT), 1), HISTOGRAM_AT),
  ]);
  const step = block(
    'step',
    set(sixteen, load128(index, REGISTERS_AT)),
    when(hasOnes128(and128(sixteen, highBits)), oneByOne, branch('step')),
    sums.map((sum, i) => set(sum, addHalves128(sum, sumPairs128(selectBytes128(weights[i], sixteen))))),
  );
  return routine(
    setConstant(highBits, [0xf0]),
    RANGES.map(([first, last], i) =>
      setConstant(
        weights[i],
        Array.from({ length: 16 }, (_, v) => (v >= first && v <= last ? 1 << (last - v) : 0)),
      ),
    ),
    whileTrue(
      less(index, REGISTER_COUNT),
      loop('batch', step, increase(index, 16), branchIf(and(index, BATCH_REGISTERS - 1), 'batch')),
      sums.map((sum, i) => [store128(position, sum, SUMS_AT + i * SUMS_BYTES), set(sum, xor128(sum, sum))]),
      increase(position, 16),
    ),
  );
}
