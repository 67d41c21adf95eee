/**
 * Parses the timeouts of blocking commands: seconds with fractions, or milliseconds.
 *
 * Conditions and texts are those of Redis 7.2 (timeout.c), with two peculiarities: a negative value of less than a
 * millisecond counts as 0, which means no timeout, and a timeout that would end after the largest int64 in ms is
 * refused.
 */
import { INT64_MAX, MINUS, parseInt64, parseInteger, parseLongDouble, type Bytes } from '../base';

const NOT_A_FLOAT = 'ERR timeout is not a float or out of range';
const NOT_AN_INTEGER = 'ERR timeout is not an integer or out of range';
const NEGATIVE = 'ERR timeout is negative';
const OUT_OF_RANGE = 'ERR timeout is out of range';

/** Up to so many whole seconds (centuries) no further check is necessary. */
const PLAIN_SECONDS_MAX = 10 ** 10;

/**
 * Converts seconds to whole ms, rounded up. Returns the error reply if they are invalid.
 * @param nowMs the wall clock
 */
export function timeoutMsOfSeconds(text: Bytes, nowMs: number): number | string {
  const plain = parseInteger(text);
  if (plain >= 0 && plain <= PLAIN_SECONDS_MAX) return plain * 1000;
  const seconds = parseLongDouble(text);
  if (seconds === null) return NOT_A_FLOAT;
  const { mantissa, exponent } = seconds;
  if (exponent === Infinity) return text.at(0) === MINUS ? NEGATIVE : OUT_OF_RANGE;
  const scaled = mantissa * 1000n;
  // A shift to the right rounds down. Two negations make it round up.
  return checked(exponent < 0 ? -(-scaled >> BigInt(-exponent)) : scaled << BigInt(exponent), nowMs);
}

/**
 * Reads whole ms. Returns the error reply if they are invalid.
 * @param nowMs the wall clock
 */
export function timeoutMsOf(text: Bytes, nowMs: number): number | string {
  const timeoutMs = parseInt64(text);
  return timeoutMs === null ? NOT_AN_INTEGER : checked(timeoutMs, nowMs);
}

function checked(timeoutMs: bigint, nowMs: number): number | string {
  if (timeoutMs < 0n) return NEGATIVE;
  return timeoutMs > INT64_MAX - BigInt(Math.floor(nowMs)) ? OUT_OF_RANGE : Number(timeoutMs);
}
