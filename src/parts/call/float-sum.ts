/**
 * The sum of INCRBYFLOAT and HINCRBYFLOAT. It is computed in 80-bit long doubles, because clients see these results from
 * Redis.
 */
import {
  addDecimals,
  addLongDoubles,
  Bytes,
  DECIMAL_SUM_BYTES_MAX,
  formatLongDouble,
  isFiniteLongDouble,
  NO_SUM,
  parseLongDouble,
  widen,
} from '../../base';
import type { Call } from './call';

const NOT_FINITE = 'ERR increment would produce NaN or Infinity';

const ZERO = Bytes.of('0');
const digits = widen(new Uint8Array(DECIMAL_SUM_BYTES_MAX));
const text = new Bytes();

/**
 * The text of the sum, valid until the next call; null after the error reply.
 * @param value null if there is none yet
 * @param notAFloat the error if a text is not a number
 */
export function floatSum(call: Call, value: Bytes | null, increment: Bytes, notAFloat: string): Bytes | null {
  const length = addDecimals(value ?? ZERO, increment, digits);
  if (length !== NO_SUM) return text.set(digits, 0, length);
  const first = parseLongDouble(value ?? ZERO);
  const second = first === null ? null : parseLongDouble(increment);
  const sum = first === null || second === null ? null : addLongDoubles(first, second);
  if (sum !== null && isFiniteLongDouble(sum)) return Bytes.of(formatLongDouble(sum));
  return call.failWith(null, sum === null ? notAFloat : NOT_FINITE);
}
