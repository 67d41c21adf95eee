/**
 * The kernel that computes CRC-64 (crc64.ts).
 *
 * It updates the CRC in the workspace with the bytes `[from, to)`: sixteen at a time, then eight, then one by one. Each
 * byte is looked up in the table for the number of bytes that follow it.
 */
import {
  add,
  and,
  atMost,
  increase,
  load64,
  load8,
  locals,
  low32,
  set,
  shiftLeft,
  shiftRight64,
  store64,
  whileTrue,
  xor,
  xor64,
  type Code,
  type Routine,
} from '../memory/wasm/assembler';
import { CRC_TABLES_AT } from '../memory/wasm/workspace';

const ROWS = 16;
/** The size of one lookup table: 256 words of 64 bits. */
export const ROW_BYTES = 256 * 8;
/** The address of the CRC. */
export const CRC_AT = CRC_TABLES_AT + ROWS * ROW_BYTES;

const [from, to, crc] = locals(3);

export function crcRoutine(): Routine {
  const body = [
    set(crc, load64(CRC_AT)),
    whileLeft(ROWS, addBytes(ROWS)),
    whileLeft(8, addBytes(8)),
    whileLeft(1, addOneByte()),
    store64(CRC_AT, crc),
  ];
  return { parameters: 2, locals32: 0, locals64: 1, hasResult: false, body };
}

/** Repeats the body, which takes `count` bytes, while there are as many. */
function whileLeft(count: number, body: Code): Code {
  return whileTrue(atMost(add(from, count), to), body, increase(from, count));
}

/** Only the first eight bytes depend on the CRC. The others are read one by one, which takes fewer instructions. */
function addBytes(count: number): Code {
  const entries = Array.from({ length: count }, (_, i) =>
    lookUp(i < 8 ? and(low32(shiftRight64(crc, 8 * i)), 255) : load8(from, i), count - 1 - i),
  );
  return [set(crc, xor64(load64(from), crc)), set(crc, xorAll(entries))];
}

/** A tree, so that the processor can add several pairs at a time. */
function xorAll(words: readonly Code[]): Code {
  const half = words.length >> 1;
  return half === 0 ? words[0] : xor64(xorAll(words.slice(0, half)), xorAll(words.slice(half)));
}

function addOneByte(): Code {
  return set(crc, xor64(lookUp(and(xor(low32(crc), load8(from)), 255), 0), shiftRight64(crc, 8)));
}

function lookUp(byte: Code, row: number): Code {
  return load64(shiftLeft(byte, 3), CRC_TABLES_AT + row * ROW_BYTES);
}
