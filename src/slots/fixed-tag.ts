import { CLOSING_BRACE, OPENING_BRACE } from './slot-of';

/** These have a meaning in a pattern: `*`, `?`, `[` and the backslash. */
const SPECIAL = [42, 63, 91, 92];

/**
 * If all keys that a pattern matches have the same hash tag, this returns the position after the tag. The bytes up to there
 * have the slot of all those keys. Otherwise it returns -1.
 */
export function fixedTagEnd(buffer: Uint8Array, start: number, end: number): number {
  let opening = -1;
  for (let at = start; at < end && !SPECIAL.includes(buffer[at]); at++) {
    if (opening >= 0 && buffer[at] === CLOSING_BRACE) return at > opening + 1 ? at + 1 : -1;
    if (opening < 0 && buffer[at] === OPENING_BRACE) opening = at;
  }
  return -1;
}
