/**
 * Kernels for the 16,384 registers of a dense HyperLogLog (hyperloglog.ts). Registers are *packed* in a string, four in
 * three bytes, or are in an array with one byte each.
 *
 * The conversions use vector instructions. Each kernel has a plain loop for where it cannot run.
 */
import { copyBytes } from '../../base';
import { REGISTER_COUNT } from './cardinality';
import {
  add,
  and128,
  fill,
  greaterBytes128,
  hasVectors,
  increase,
  int128,
  less,
  load128,
  load32,
  load8,
  locals,
  or128,
  selectBytes128,
  set,
  shiftLeft,
  shiftLeftWords128,
  shiftRightWords128,
  store128,
  store32,
  whileTrue,
  type Code,
  type Routine,
} from '../../storage/memory/wasm/assembler';
import { compile, hasKernels, INPUT_AT, OUTPUT_AT, workspace } from '../../storage/memory/wasm/workspace';

export const PACKED_BYTES = (REGISTER_COUNT * 6) / 8;
const VALUES = 64;
/** Neighbouring registers count in different histograms, so that an increment seldom waits for the one before it. */
const HISTOGRAMS = 8;

const PACKED_AT = INPUT_AT;
const REGISTERS_AT = OUTPUT_AT;
const HISTOGRAMS_AT = OUTPUT_AT + REGISTER_COUNT;

let kernels: Readonly<Record<'count' | 'merge' | 'pack', () => void>> | null = null;

function createKernels() {
  const [merge, pack] = hasKernels() && hasVectors() ? compile(merger(), packer()) : [mergeByLoop, packByLoop];
  return { count: hasKernels() ? compile(counter())[0] : countByLoop, merge, pack };
}

/** Raises each of `registers` to its value in the packed registers at `start`, if that is higher. */
export function mergePacked(buffer: Uint8Array, start: number, registers: Uint8Array): void {
  const { bytes } = workspace();
  bytes.set(registers, REGISTERS_AT);
  mergeIntoWorkspace(buffer, start);
  copyBytes(bytes, REGISTERS_AT, REGISTERS_AT + REGISTER_COUNT, registers, 0);
}

export function packRegisters(registers: Uint8Array, target: Uint8Array, at: number): void {
  const { bytes } = workspace();
  bytes.set(registers, REGISTERS_AT);
  (kernels ??= createKernels()).pack();
  copyBytes(bytes, PACKED_AT, PACKED_AT + PACKED_BYTES, target, at);
}

/** Sets `histogram[v]` to the number of registers with the value v. */
export function countRegisters(registers: Uint8Array, histogram: Int32Array): void {
  workspace().bytes.set(registers, REGISTERS_AT);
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
  const { words } = workspace();
  (kernels ??= createKernels()).count();
  histogram.fill(0);
  for (let i = 0; i < HISTOGRAMS * VALUES; i++) histogram[i % VALUES] += words[HISTOGRAMS_AT / 4 + i];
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
  bytes.fill(0, HISTOGRAMS_AT, HISTOGRAMS_AT + 4 * VALUES * HISTOGRAMS);
  for (let i = 0; i < REGISTER_COUNT; i++) words[HISTOGRAMS_AT / 4 + bytes[REGISTERS_AT + i]]++;
}

const [index, packed, sixteen, order, ...masks] = locals(8);

/** A loop over sixteen registers at a time. `orderOfBytes` is for `selectBytes128`. */
function vectorLoop(orderOfBytes: readonly number[], ...step: Code): Routine {
  const body = [
    set(order, int128(orderOfBytes)),
    // Mask i has the six bits of byte i in each word of four bytes.
    masks.map((mask, i) => set(mask, int128(Array.from({ length: 16 }, (_, at) => (at % 4 === i ? 63 : 0))))),
    whileTrue(less(index, REGISTER_COUNT), step, increase(index, 16), increase(packed, 12)),
  ];
  return { parameters: 0, locals32: 2, locals64: 0, locals128: 6, hasResult: false, body };
}

function merger(): Routine {
  const registers = masks
    .map((mask, i) => and128(shiftLeftWords128(sixteen, 2 * i), mask))
    .reduce((a, b) => or128(a, b));
  return vectorLoop(
    [0, 1, 2, 2, 3, 4, 5, 5, 6, 7, 8, 8, 9, 10, 11, 11],
    set(sixteen, selectBytes128(load128(packed, PACKED_AT), order)),
    store128(index, greaterBytes128(registers, load128(index, REGISTERS_AT)), REGISTERS_AT),
  );
}

function packer(): Routine {
  const words = masks.map((mask, i) => shiftRightWords128(and128(sixteen, mask), 2 * i)).reduce((a, b) => or128(a, b));
  return vectorLoop(
    [0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 0, 0, 0, 0],
    set(sixteen, load128(index, REGISTERS_AT)),
    store128(packed, selectBytes128(words, order), PACKED_AT),
  );
}

function counter(): Routine {
  const counterAt = packed;
  const steps = Array.from({ length: HISTOGRAMS }, (_, i): Code => {
    const histogramAt = HISTOGRAMS_AT + 4 * VALUES * i;
    return [
      set(counterAt, shiftLeft(load8(index, REGISTERS_AT + i), 2)),
      store32(counterAt, add(load32(counterAt, histogramAt), 1), histogramAt),
    ];
  });
  const body = [
    fill(HISTOGRAMS_AT, 0, 4 * VALUES * HISTOGRAMS),
    whileTrue(less(index, REGISTER_COUNT), steps, increase(index, HISTOGRAMS)),
  ];
  return { parameters: 0, locals32: 2, locals64: 0, hasResult: false, body };
}
