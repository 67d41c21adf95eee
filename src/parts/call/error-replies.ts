/** Error replies that several handlers share. They have Redis' own words, because clients and people search for them. */

export const WRONG_TYPE = 'WRONGTYPE Operation against a key holding the wrong kind of value';
export const NOT_A_FLOAT = 'ERR value is not a valid float';
export const WOULD_OVERFLOW = 'ERR increment or decrement would overflow';
export const OUT_OF_RANGE = 'ERR value is out of range';
export const NOT_A_COUNT = 'ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807';
export const NOT_POSITIVE = 'ERR value is out of range, must be positive';
export const NUMKEYS_NOT_POSITIVE = 'ERR numkeys should be greater than 0';
export const LIMIT_NEGATIVE = "ERR LIMIT can't be negative";
export const COUNT_NOT_POSITIVE = 'ERR count should be greater than 0';
export const BIT_OFFSET_OUT_OF_RANGE = 'ERR bit offset is not an integer or out of range';
export const NO_SUCH_KEY = 'ERR no such key';

export function invalidExpireTime(name: string): string {
  return `ERR invalid expire time in '${name}' command`;
}
