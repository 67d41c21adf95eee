/**
 * Kernels that count and combine the bits of long strings, eight or sixteen bytes at a time.
 *
 * They work on four *blocks* in the workspace, which keep their content until its next other use.
 */
import { copyBytes, countBits, type Bytes } from '../../base';
import {
  add64,
  and128,
  andNot128,
  countOnes64,
  hasVectors,
  increase,
  less,
  load128,
  load64,
  locals,
  low32,
  or128,
  result,
  store128,
  whileTrue,
  xor128,
  type Code,
  type Kernel,
  type Routine,
} from '../../storage/memory/wasm/assembler';
import { AREA_BYTES, compile, hasKernels, INPUT_AT, stage, workspace } from '../../storage/memory/wasm/workspace';

/** Two blocks fit into the processor's first cache. */
export const BIT_BLOCK_BYTES = AREA_BYTES / 4;
/** The kernels handle so many bytes in each step. */
const STEP_BYTES = 64;
/** For fewer bytes, the copy takes longer than the kernel saves (measured, Node 20). */
const COUNTED_BYTES_MIN = 256;

export type BitBlock = 0 | 1 | 2 | 3;
/** `andNot` is `a & ~b`. */
export type BitOperator = 'and' | 'or' | 'xor' | 'andNot';

let countKernel: Kernel | null = null;
/** It is empty where the kernels cannot run. */
let combiners: Readonly<Partial<Record<BitOperator, Kernel>>> | null = null;

function createCombiners() {
  if (!hasKernels() || !hasVectors()) return {};
  const [and, or, xor, andNot] = compile(...[and128, or128, xor128, andNot128].map(combiner));
  return { and, or, xor, andNot };
}

/** The number of 1 bits in `buffer[start, end)`. */
export function countManyBits(buffer: Uint8Array, start: number, end: number): number {
  let count = 0;
  while (end - start >= COUNTED_BYTES_MIN && hasKernels()) {
    const length = Math.min(end - start, BIT_BLOCK_BYTES) & -STEP_BYTES;
    const at = stage(buffer, start, start + length);
    count += (countKernel ??= compile(counter())[0])(at, at + length);
    start += length;
  }
  return count + countBits(buffer, start, end);
}

/** Copies `count` bytes of a value from `offset` on into a block. Bytes beyond the end of the value are 0. */
export function loadBitBlock(block: BitBlock, { buffer, start, end }: Bytes, offset: number, count: number): void {
  const { bytes } = workspace();
  const at = addressOf(block);
  const from = Math.min(start + offset, end);
  const copiedEnd = copyBytes(buffer, from, Math.min(from + count, end), bytes, at);
  if (copiedEnd < at + count) bytes.fill(0, copiedEnd, at + count);
}

export function fillBitBlock(block: BitBlock, byte: number, count: number): void {
  workspace().bytes.fill(byte, addressOf(block), addressOf(block) + count);
}

/** Combines the first `count` bytes of blocks `a` and `b` into block `into`, which may be one of them. */
export function combineBitBlocks(into: BitBlock, a: BitBlock, operator: BitOperator, b: BitBlock, count: number): void {
  const kernel = (combiners ??= createCombiners())[operator];
  if (kernel === undefined) return combineByLoop(addressOf(into), addressOf(a), operator, addressOf(b), count);
  kernel(addressOf(a), addressOf(a) + count, addressOf(b), addressOf(into));
}

/** Copies the first `count` bytes of a block into a value at `offset`. */
export function storeBitBlock(block: BitBlock, { buffer, start }: Bytes, offset: number, count: number): void {
  copyBytes(workspace().bytes, addressOf(block), addressOf(block) + count, buffer, start + offset);
}

function combineByLoop(into: number, a: number, operator: BitOperator, b: number, count: number): void {
  const { words } = workspace();
  for (let i = 0; i < count; i += 4) {
    const left = words[(a + i) >> 2];
    const right = operator === 'andNot' ? ~words[(b + i) >> 2] : words[(b + i) >> 2];
    words[(into + i) >> 2] = operator === 'or' ? left | right : operator === 'xor' ? left ^ right : left & right;
  }
}

function addressOf(block: BitBlock): number {
  return INPUT_AT + block * BIT_BLOCK_BYTES;
}

const [from, to, other, target] = locals(4);
const OFFSETS = Array.from({ length: STEP_BYTES / 8 }, (_, i) => 8 * i);

function counter(): Routine {
  const sum = OFFSETS.map((offset) => countOnes64(load64(from, offset))).reduce((a, b) => add64(a, b));
  const body = [whileTrue(less(from, to), increase(other, low32(sum)), increase(from, STEP_BYTES)), result(other)];
  return { parameters: 2, locals32: 1, locals64: 0, hasResult: true, body };
}

function combiner(operator: (a: Code, b: Code) => Code): Routine {
  const step = [
    OFFSETS.filter((offset) => offset % 16 === 0).map((offset) =>
      store128(target, operator(load128(from, offset), load128(other, offset)), offset),
    ),
    [from, other, target].map((address) => increase(address, STEP_BYTES)),
  ];
  return { parameters: 4, locals32: 0, locals64: 0, hasResult: false, body: whileTrue(less(from, to), step) };
}
