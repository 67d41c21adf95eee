/**
 * CRC-64 "Jones", reflected, without inversions. DUMP payloads, RDB files and batches of append-only files
 * end with it. (Redis: crc64.c, which names "Rocksoft" parameters: polynomial 0xad93d23594c935a9, initial
 * value 0; "123456789" gives 0xe9c6d914c4b8d9ca.)
 *
 * JavaScript has no fast 64-bit integers, so the loop over the bytes is a kernel (crc64-kernel.ts). With sixteen tables,
 * sixteen bytes can be looked up independently ("slicing-by-16", Kounavis and Berry 2005). Table k contains the effect
 * of a byte on the CRC when k more bytes follow it.
 */
import { AREA_BYTES, compile, CRC_TABLES_AT, hasKernels, stage, workspace } from '../memory/wasm/workspace';
import { CRC_AT, crcRoutine, ROW_BYTES } from './crc64-kernel';

/** The polynomial with reversed bits, as reflected arithmetic needs it: 0x95ac9329ac4bc9b5. */
const POLYNOMIAL_LOW = 0xac4bc9b5;
const POLYNOMIAL_HIGH = 0x95ac9329;

type Update = (from: number, to: number) => void;

let kernel: Update | null = null;

function createKernel(): Update {
  makeTables(workspace().words.subarray(CRC_TABLES_AT / 4, CRC_AT / 4));
  return hasKernels() ? compile(crcRoutine())[0] : updateByLoop;
}

function updateByLoop(from: number, to: number): void {
  const { bytes, words } = workspace();
  let low = words[CRC_AT / 4] | 0;
  let high = words[CRC_AT / 4 + 1] | 0;
  for (; from < to; from++) {
    const entry = CRC_TABLES_AT / 4 + 2 * ((low ^ bytes[from]) & 255);
    low = ((low >>> 8) | (high << 24)) ^ words[entry];
    high = (high >>> 8) ^ words[entry + 1];
  }
  words[CRC_AT / 4] = low;
  words[CRC_AT / 4 + 1] = high;
}

/**
 * Updates a CRC with `buffer[start, end)`. `remainder` holds the CRC before and after the call as [bits 0–31,
 * bits 32–63]. It begins as [0, 0].
 */
export function crc64(buffer: Uint8Array, start: number, end: number, remainder: Uint32Array): void {
  const run = (kernel ??= createKernel());
  const { words } = workspace();
  words[CRC_AT / 4] = remainder[0];
  words[CRC_AT / 4 + 1] = remainder[1];
  while (start < end) {
    const length = Math.min(end - start, AREA_BYTES);
    const at = stage(buffer, start, start + length);
    run(at, at + length);
    start += length;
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
  for (let i = ROW_BYTES / 4; i < words.length; i += 2) {
    const low = words[i - ROW_BYTES / 4];
    const high = words[i - ROW_BYTES / 4 + 1];
    const byte = 2 * (low & 255);
    words[i] = ((low >>> 8) | (high << 24)) ^ words[byte];
    words[i + 1] = (high >>> 8) ^ words[byte + 1];
  }
}
