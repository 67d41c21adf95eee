/**
 * Mathematical functions (Lua 5.1 manual, 5.6). `random` is `lrand48` of POSIX, so that a seed gives the same numbers
 * on every machine, and the same as in Redis.
 */
import { failOnArgument, int32At, numberAt, type Arguments } from '../runtime/arguments';
import { fail } from '../runtime/errors';
import { hasSign, timesPowerOfTwo } from '../runtime/numbers';
import { power } from '../runtime/operators';
import { Table } from '../runtime/table';
import type { LuaFunction, Results } from '../runtime/values';

const SAME_AS_IN_JAVASCRIPT = [
  'acos',
  'asin',
  'atan',
  'cos',
  'cosh',
  'exp',
  'log',
  'log10',
  'sin',
  'sinh',
  'tan',
  'tanh',
] as const;
const RADIANS_PER_DEGREE = Math.PI / 180;
const RANDOM_MAX = 2 ** 31 - 1;

export function mathLibrary(): Table {
  const generator = new Rand48();
  const fmod = ofTwo((a, b) => a % b);
  return Table.of({
    ...Object.fromEntries(SAME_AS_IN_JAVASCRIPT.map((name) => [name, ofOne(Math[name])])),
    abs: (...args) => Math.abs(numberAt(args, 0)),
    atan2: ofTwo(Math.atan2),
    ceil: (...args) => Math.ceil(numberAt(args, 0)),
    deg: ofOne((radians) => radians / RADIANS_PER_DEGREE),
    floor: (...args) => Math.floor(numberAt(args, 0)),
    fmod,
    frexp: ofOne(frexp),
    huge: Infinity,
    ldexp: (...args) => {
      const exponent = int32At(args, 1);
      return timesPowerOfTwo(numberAt(args, 0), exponent);
    },
    max: (...args) => extreme(args, 1),
    min: (...args) => extreme(args, -1),
    mod: fmod,
    modf: ofOne((x) => [Math.trunc(x), Math.abs(x) !== Infinity ? x % 1 : hasSign(x) ? -0 : 0]),
    pi: Math.PI,
    pow: ofTwo(power),
    rad: ofOne((degrees) => degrees * RADIANS_PER_DEGREE),
    random: (...args) => random((generator.next() % RANDOM_MAX) / RANDOM_MAX, args),
    randomseed: (...args) => {
      generator.seed(int32At(args, 0));
      return [];
    },
    sqrt: (...args) => Math.sqrt(numberAt(args, 0)),
  });
}

function ofOne(compute: (x: number) => Results): LuaFunction {
  return (...args) => compute(numberAt(args, 0));
}

/** The second argument is checked first, as in builds of Lua by GCC. */
function ofTwo(compute: (a: number, b: number) => number): LuaFunction {
  return (...args) => {
    const second = numberAt(args, 1);
    return compute(numberAt(args, 0), second);
  };
}

function extreme(args: Arguments, direction: 1 | -1): number {
  let best = numberAt(args, 0);
  for (let i = 1; i < args.length; i++) {
    const other = numberAt(args, i);
    if (direction === 1 ? other > best : other < best) best = other;
  }
  return best;
}

function frexp(x: number): Results {
  if (x === 0 || !Number.isFinite(x)) return [x, 0];
  // The logarithm may be rounded up to an integer.
  let exponent = Math.floor(Math.log2(Math.abs(x)));
  while (Math.abs(timesPowerOfTwo(x, -exponent)) >= 1) exponent++;
  return [timesPowerOfTwo(x, -exponent), exponent];
}

function random(fraction: number, args: Arguments): number {
  if (args.length === 0) return fraction;
  if (args.length > 2) fail('wrong number of arguments');
  const least = args.length === 1 ? 1 : int32At(args, 0);
  const most = int32At(args, args.length - 1);
  if (least > most) failOnArgument(args.length - 1, 'interval is empty');
  return Math.floor(fraction * ((most - least + 1) | 0)) + least;
}

/** x ← (0x5DEECE66D x + 11) mod 2^48, in halves of 24 bits, whose products are exact. */
class Rand48 {
  private high = 0x1234ab;
  private low = 0xcd330e;

  seed(seed: number): void {
    this.high = seed >>> 8;
    this.low = ((seed & 0xff) << 16) | 0x330e;
  }

  /** The upper 31 bits of the next value. */
  next(): number {
    const low = this.low * 0xece66d + 11;
    this.high = (this.high * 0xece66d + this.low * 0x5de + Math.floor(low / 2 ** 24)) & 0xffffff;
    this.low = low & 0xffffff;
    return (this.high << 7) | (this.low >>> 17);
  }
}
