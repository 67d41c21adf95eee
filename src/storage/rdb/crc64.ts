/**
 * CRC-64 "Jones", reflected, without inversions. DUMP payloads, RDB files and batches of append-only files
 * end with it. (Redis: crc64.c, which names "Rocksoft" parameters: polynomial 0xad93d23594c935a9, initial
 * value 0; "123456789" gives 0xe9c6d914c4b8d9ca.)
 *
 * JavaScript has no fast 64-bit integers, but WebAssembly has. So the loop over the bytes is about 400 bytes
 * of WebAssembly code (crc64-machine.ts), and the input is first copied into its memory, one piece at a time.
 * With sixteen tables, sixteen bytes can be looked up independently ("slicing-by-16", Kounavis and Berry
 * 2005). This takes 0.53 ns per byte including the copy. JavaScript code with two 32-bit halves takes 1.39 ns
 * (measured, Node 20).
 *
 * Memory layout: the tables of 2 KiB each, then the CRC, then the current piece of the input. Table k
 * contains the effect of a byte on the CRC when k more bytes follow it.
 */
import { copyBytes, widen } from '../../base';
import { CRC_AT, makeMachine, MEMORY_BYTES, ROW_BYTES } from './crc64-machine';

/** The polynomial with reversed bits, as reflected arithmetic needs it: 0x95ac9329ac4bc9b5. */
const POLYNOMIAL_LOW = 0xac4bc9b5;
const POLYNOMIAL_HIGH = 0x95ac9329;

const PIECE_AT = CRC_AT + 8;
/**
 * Fills the memory. It is small enough for a piece to stay in the L1 or L2 cache between the copy and the
 * lookups.
 */
const PIECE_BYTES = MEMORY_BYTES - PIECE_AT;

/** Made at the first use, because that takes some milliseconds. */
let machine: ReturnType<typeof startMachine> | null = null;

function startMachine() {
  const { memory, run } = makeMachine();
  const words = new Uint32Array(memory.buffer);
  makeTables(words);
  return { bytes: widen(Buffer.from(memory.buffer)), run, words };
}

/**
 * Updates a CRC with `buffer[start, end)`. `remainder` holds the CRC before and after the call as [bits 0–31,
 * bits 32–63]. It begins as [0, 0].
 */
export function crc64(buffer: Uint8Array, start: number, end: number, remainder: Uint32Array): void {
  const { bytes, run, words } = (machine ??= startMachine());
  words[CRC_AT / 4] = remainder[0];
  words[CRC_AT / 4 + 1] = remainder[1];
  while (start < end) {
    const pieceEnd = Math.min(end, start + PIECE_BYTES);
    run(PIECE_AT, copyBytes(buffer, start, pieceEnd, bytes, PIECE_AT));
    start = pieceEnd;
  }
  remainder[0] = words[CRC_AT / 4];
  remainder[1] = words[CRC_AT / 4 + 1];
}

function makeTables(words: Uint32Array): void {
  for (let byte = 0; byte < 256; byte++) {
    let low = byte;
    let high = 0;
    for (let bit = 0; bit < 8; bit++) {
      const isOdd = (low & 1) === 1;
      low = (low >>> 1) | (high << 31);
      high >>>= 1;
      if (isOdd) {
        low ^= POLYNOMIAL_LOW;
        high ^= POLYNOMIAL_HIGH;
      }
    }
    words[2 * byte] = low;
    words[2 * byte + 1] = high;
  }
  for (let i = ROW_BYTES / 4; i < CRC_AT / 4; i += 2) {
    const low = words[i - ROW_BYTES / 4];
    const high = words[i - ROW_BYTES / 4 + 1];
    const byte = 2 * (low & 255);
    words[i] = ((low >>> 8) | (high << 24)) ^ words[byte];
    words[i + 1] = (high >>> 8) ^ words[byte + 1];
  }
}
