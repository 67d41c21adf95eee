/**
 * Operations on 32 bits, with the interface of LuaBitOp. Results are signed.
 */
import { numberAt, type Arguments } from '../runtime/arguments';
import { Table } from '../runtime/table';
import type { LuaFunction, LuaValue } from '../runtime/values';

/** After this is added to a number, the low bits of the double are that number, rounded to even. */
const ROUNDING_BIAS = 2 ** 52 + 2 ** 51;
const scratch = new DataView(new ArrayBuffer(8));

export function bitLibrary(): Table {
  return Table.of({
    arshift: (...args) => bitsAt(args, 0) >> bitsAt(args, 1),
    band: ofAll((a, b) => a & b),
    bnot: (...args) => ~bitsAt(args, 0),
    bor: ofAll((a, b) => a | b),
    bswap: (...args) => {
      scratch.setInt32(0, bitsAt(args, 0));
      return scratch.getInt32(0, true);
    },
    bxor: ofAll((a, b) => a ^ b),
    lshift: (...args) => bitsAt(args, 0) << bitsAt(args, 1),
    rol: (...args) => rotateLeft(bitsAt(args, 0), bitsAt(args, 1)),
    ror: (...args) => rotateLeft(bitsAt(args, 0), -bitsAt(args, 1)),
    rshift: (...args) => (bitsAt(args, 0) >>> bitsAt(args, 1)) | 0,
    tobit: (...args) => bitsAt(args, 0),
    tohex,
  });
}

function bitsAt(args: Arguments, i: number): number {
  const value = numberAt(args, i);
  if ((value | 0) === value) return value | 0;
  scratch.setFloat64(0, value + ROUNDING_BIAS);
  return scratch.getInt32(4);
}

function ofAll(combine: (a: number, b: number) => number): LuaFunction {
  return (...args) => {
    let result = bitsAt(args, 0);
    for (let i = args.length - 1; i > 0; i--) result = combine(result, bitsAt(args, i));
    return result;
  };
}

function rotateLeft(bits: number, count: number): number {
  return (bits << count) | (bits >>> -count);
}

function tohex(...args: LuaValue[]): string {
  const all = (bitsAt(args, 0) >>> 0).toString(16).padStart(8, '0');
  const count = args.length > 1 ? bitsAt(args, 1) : 8;
  const digits = all.slice(Math.max(0, 8 - Math.abs(count)));
  return count < 0 ? digits.toUpperCase() : digits;
}
