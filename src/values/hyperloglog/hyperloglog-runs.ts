/**
 * Runs: the encoding of a sparse HyperLogLog. One or two bytes represent several neighbouring registers with the
 * same value.
 *
 *   00LLLLLL            ZERO   1–64 registers at 0
 *   01LLLLLL LLLLLLLL   XZERO  1–16,384 registers at 0
 *   1VVVVVLL            VALUE  1–4 registers at 1–32
 *
 * Lengths L and values V are stored minus one. Runs of zeros use the shorter of the two forms. The functions here
 * take the first byte of a run (its code). Functions that need more of the string are in hyperloglog.ts.
 */
const ZERO_RUN_MAX = 64;

/** Set in the first byte of a run if its registers have a value. */
export const VALUE_BIT = 0x80;
/** Set in the first byte of a run without VALUE_BIT if a second byte follows. */
export const XZERO_BIT = 0x40;
/** The bits of a VALUE that contain the value minus one. */
export const VALUE_MASK = 0x7c;
/** Maximum number of registers in a VALUE. */
export const VALUE_RUN_MAX = 4;
/** Maximum value of a VALUE. */
export const RUN_VALUE_MAX = 32;

/** The length of a run in bytes. */
export function widthOf(code: number): number {
  return (code & (VALUE_BIT | XZERO_BIT)) === XZERO_BIT ? 2 : 1;
}

/** The value of a run's registers. */
export function valueOf(code: number): number {
  return (code & VALUE_BIT) === 0 ? 0 : ((code & VALUE_MASK) >>> 2) + 1;
}

/** Encodes a VALUE of 1–4 registers. */
export function valueCode(value: number, registers: number): number {
  return VALUE_BIT | ((value - 1) << 2) | (registers - 1);
}

/** Writes a run of `registers` registers, or nothing if this is 0. Returns the number of bytes written. */
export function writeRun(target: Uint8Array, at: number, value: number, registers: number): number {
  if (registers === 0) return 0;
  if (value === 0) return writeZeros(target, at, registers);
  target[at] = valueCode(value, registers);
  return 1;
}

/** Writes a run of zeros in the shorter form. Returns the number of bytes written. */
export function writeZeros(target: Uint8Array, at: number, registers: number): number {
  if (registers <= ZERO_RUN_MAX) {
    target[at] = registers - 1;
    return 1;
  }
  target[at] = XZERO_BIT | ((registers - 1) >>> 8);
  target[at + 1] = registers - 1;
  return 2;
}
