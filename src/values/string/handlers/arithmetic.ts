/** The two kinds of numbers of INCREX: int64, and the 80-bit floats of Redis. */
import {
  addLongDoubles,
  Bytes,
  formatLongDouble,
  INT64_MAX,
  INT64_MIN,
  isFiniteLongDouble,
  parseInt64,
  parseInteger,
  parseLongDouble,
} from '../../../base';
import type { Call } from '../../../parts/call';
import { KEEP_EXPIRY, type Address } from '../../../storage';

export interface Arithmetic<T> {
  readonly zero: T;
  readonly one: T;
  readonly min: T;
  readonly max: T;
  readonly event: 'incrby' | 'incrbyfloat';
  /** The end of the error for a text that is no such number. */
  readonly isInvalid: string;
  /** The error if the difference between the old and the new value is out of range. */
  readonly stepIsTooLarge: string;
  parse(text: Bytes): T | null;
  isFinite(value: T): boolean;
  isLess(a: T, b: T): boolean;
  /** These two return null if the result is out of range. */
  add(a: T, b: T): T | null;
  subtract(a: T, b: T): T | null;
  /** Stores a value under the key in argument 1, which was just looked up and keeps its expiry. */
  store(call: Call, record: Address, value: T): void;
  reply(call: Call, value: T): void;
}

/** Safe integers stay numbers, because each operation on a BigInt allocates. */
type Integer = number | bigint;

function addIntegers(a: Integer, b: Integer): Integer | null {
  if (typeof a === 'number' && typeof b === 'number' && Number.isSafeInteger(a + b)) return a + b;
  const sum = BigInt(a) + BigInt(b);
  return sum < INT64_MIN || sum > INT64_MAX ? null : sum;
}

export const INTEGERS: Arithmetic<Integer> = {
  zero: 0,
  one: 1,
  min: INT64_MIN,
  max: INT64_MAX,
  event: 'incrby',
  isInvalid: 'is not an integer or out of range',
  stepIsTooLarge: 'ERR applied increment would overflow',
  parse(text) {
    const value = parseInteger(text);
    return Number.isNaN(value) ? parseInt64(text) : value;
  },
  isFinite: () => true,
  isLess: (a, b) => a < b,
  add: addIntegers,
  subtract: (a, b) => addIntegers(a, -b),
  store(call, record, value) {
    if (typeof value === 'number') call.strings.setInteger(call.database, call.arg(1), record, value);
    else call.strings.set(call.database, call.arg(1), Bytes.of(String(value)), KEEP_EXPIRY);
  },
  reply: ({ reply }, value) => (typeof value === 'number' ? reply.integer(value) : reply.int64(value)),
};

type LongDouble = ReturnType<typeof addLongDoubles>;

const MANTISSA_BITS = 64;
const LARGEST: LongDouble = { mantissa: 2n ** 64n - 1n, exponent: 16384 - MANTISSA_BITS };
/** An infinite bound needs a sign, which the infinity of LongDouble lacks. Any finite number added to this overflows. */
const BEYOND_ALL: LongDouble = { mantissa: 1n, exponent: 20000 };

function negated({ mantissa, exponent }: LongDouble): LongDouble {
  return { mantissa: -mantissa, exponent };
}

function addFloats(a: LongDouble, b: LongDouble): LongDouble | null {
  const sum = addLongDoubles(a, b);
  return isFiniteLongDouble(sum) ? sum : null;
}

/** The mantissa at the lower of both exponents. A longer shift would not change how the two compare. */
function aligned({ mantissa, exponent }: LongDouble, other: LongDouble): bigint {
  return mantissa << BigInt(Math.max(0, Math.min(MANTISSA_BITS + 1, exponent - other.exponent)));
}

export const FLOATS: Arithmetic<LongDouble> = {
  zero: { mantissa: 0n, exponent: 0 },
  one: { mantissa: 1n, exponent: 0 },
  min: negated(LARGEST),
  max: LARGEST,
  event: 'incrbyfloat',
  isInvalid: 'is not a valid float',
  stepIsTooLarge: 'ERR applied increment would be Infinity',
  parse(text) {
    const value = parseLongDouble(text);
    if (value === null || isFiniteLongDouble(value)) return value;
    return text.toLatin1().startsWith('-') ? negated(BEYOND_ALL) : BEYOND_ALL;
  },
  isFinite: ({ exponent }) => exponent !== BEYOND_ALL.exponent,
  isLess: (a, b) => aligned(a, b) < aligned(b, a),
  add: addFloats,
  subtract: (a, b) => addFloats(a, negated(b)),
  store: (call, record, value) =>
    call.strings.setText(call.database, call.arg(1), record, Bytes.of(formatLongDouble(value))),
  reply: ({ reply }, value) => reply.spelledDouble(formatLongDouble(value)),
};
