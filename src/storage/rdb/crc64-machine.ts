/**
 * The WebAssembly function that computes CRC-64 (crc64.ts).
 *
 * Its memory begins with the lookup tables, followed by the CRC. The function updates the CRC with the bytes
 * `[from, to)` of the memory. It processes sixteen bytes at a time and the rest one by one. Each byte is looked up in
 * the table for the number of bytes that follow it.
 */
import {
  add,
  and,
  atMost,
  get,
  increase,
  instantiate,
  int64,
  load64,
  load8,
  low32,
  PAGE_BYTES,
  set,
  shiftLeft,
  shiftRight64,
  store64,
  whileTrue,
  xor,
  xor64,
  type Code,
} from './assembler';

const ROWS = 16;
/** The size of one lookup table: 256 words of 64 bits. */
export const ROW_BYTES = 256 * 8;
/** The address of the CRC. */
export const CRC_AT = ROWS * ROW_BYTES;
const PAGES = 2;
export const MEMORY_BYTES = PAGES * PAGE_BYTES;

export interface Machine {
  readonly memory: { readonly buffer: ArrayBuffer };
  /** Updates the CRC with the bytes `[from, to)` of the memory. */
  readonly run: (from: number, to: number) => void;
}

/** The local variables of the function: its parameters, the CRC, and two words of input. */
const [from, to, crc, first, second] = [0, 1, 2, 3, 4].map(get);

/** Creates an instance with its own memory, which is filled with zeros. */
export function makeMachine(): Machine {
  const body = [
    set(crc, load64(CRC_AT)),
    whileLeft(ROWS, addSixteenBytes()),
    whileLeft(1, addOneByte()),
    store64(CRC_AT, crc),
  ];
  const { memory, functions } = instantiate(PAGES, [
    { parameters: 2, locals32: 0, locals64: 3, hasResult: false, body },
  ]);
  return { memory, run: functions[0] };
}

/** Repeats the body, which takes `count` bytes, while there are as many. */
function whileLeft(count: number, body: Code): Code {
  return whileTrue(atMost(add(from, count), to), body, increase(from, count));
}

function addSixteenBytes(): Code {
  const bytes = Array.from({ length: ROWS }, (_, i) => lookUp(byteOf(i < 8 ? first : second, i & 7), ROWS - 1 - i));
  return [
    set(first, xor64(load64(from), crc)),
    set(second, load64(from, 8)),
    set(
      crc,
      bytes.reduceRight((sum, byte) => xor64(byte, sum)),
    ),
  ];
}

function addOneByte(): Code {
  return set(crc, xor64(lookUp(xor(low32(crc), load8(from)), 0), shiftRight64(crc, int64(8))));
}

function byteOf(word: Code, index: number): Code {
  return low32(shiftRight64(word, int64(8 * index)));
}

/** Looks up the lowest eight bits of a value in a table. */
function lookUp(value: Code, row: number): Code {
  return load64(shiftLeft(and(value, 255), 3), row * ROW_BYTES);
}
