import { BACKSLASH, STAR } from './characters';

/**
 * Redis' glob patterns over bytes, as KEYS, SCAN MATCH, CONFIG GET, PSUBSCRIBE and ACL use them.
 *
 *   *       any number of bytes, or none       [abc]   one of these      [a-z]  a range, in either order
 *   ?       any one byte                       [^a]    none of these     \x     x itself, also within brackets
 *
 * Redis' special cases are kept, because clients can observe them: a bracket that is never closed ends
 * with the pattern; "[a-]" is a range up to "]" in a bracket that is never closed; an escaped byte
 * within brackets keeps its case even if case is ignored; and only the empty pattern matches an empty
 * text, not even "*" does (KEYS and SCAN handle a lone "*" separately).
 *
 * Every element except "*" matches exactly one byte, so the search only ever returns to the last "*". The time is at
 * most pattern × text, without recursion, while the usual recursive algorithm needs exponential time for "a*a*a*a*b".
 */
const HYPHEN = 45;
const QUESTION = 63;
const OPEN = 91;
const CLOSE = 93;
const CARET = 94;
/** As in Redis, a pattern with more groups of stars before its end matches nothing. */
const STARS_MAX = 1000;

/**
 * Whether the whole of `text[tStart, tEnd)` matches `pattern[pStart, pEnd)`. `ignoreCase` applies to
 * ASCII letters only.
 */
export function globMatch(
  pattern: Uint8Array,
  pStart: number,
  pEnd: number,
  text: Uint8Array,
  tStart: number,
  tEnd: number,
  ignoreCase: boolean,
): boolean {
  if (tStart === tEnd) return pStart === pEnd;
  let p = pStart;
  let t = tStart;
  let afterStar = -1;
  let retryAt = 0;
  let stars = 0;
  while (t < tEnd) {
    const first = p < pEnd ? pattern[p] : -1;
    if (first === STAR) {
      do p++;
      while (p < pEnd && pattern[p] === STAR);
      if (p === pEnd) return true;
      if (++stars > STARS_MAX) return false;
      afterStar = p;
      retryAt = t;
      continue;
    }
    if (!ignoreCase && first !== QUESTION && first !== OPEN && first !== BACKSLASH) {
      if (first === text[t]) {
        p++;
        t++;
        continue;
      }
      // After a star, the next attempt is where this plain byte occurs.
      if (p === afterStar) while (retryAt + 1 < tEnd && text[retryAt + 1] !== first) retryAt++;
    } else if (p < pEnd && elementMatches(pattern, p, pEnd, text[t], ignoreCase)) {
      p = elementEnd(pattern, p, pEnd);
      t++;
      continue;
    }
    if (afterStar === -1) return false;
    p = afterStar;
    t = ++retryAt;
  }
  while (p < pEnd && pattern[p] === STAR) p++;
  return p === pEnd;
}

/**
 * Whether the text contains a special character of patterns ("*", "?" or "["). CONFIG GET uses this to
 * distinguish patterns from names.
 */
export function isGlob(pattern: Uint8Array): boolean {
  return pattern.includes(STAR) || pattern.includes(QUESTION) || pattern.includes(OPEN);
}

/** Returns the pattern that matches only this text. */
export function escapeGlob(text: string): string {
  return text.replaceAll(/[*?[\]\\]/g, '\\$&');
}

/** Whether `byte` matches the element of the pattern that begins at `p` and is not a star. */
function elementMatches(pattern: Uint8Array, p: number, pEnd: number, byte: number, ignoreCase: boolean): boolean {
  const first = pattern[p];
  if (first === QUESTION) return true;
  if (first === OPEN) return bracketMatches(pattern, p + 1, pEnd, byte, ignoreCase);
  const literal = first === BACKSLASH && p + 1 < pEnd ? pattern[p + 1] : first;
  return literal === byte || (ignoreCase && lower(literal) === lower(byte));
}

/** The end of the element that begins at `p`. */
function elementEnd(pattern: Uint8Array, p: number, pEnd: number): number {
  const first = pattern[p];
  if (first === BACKSLASH && p + 1 < pEnd) return p + 2;
  if (first !== OPEN) return p + 1;
  p++;
  if (p < pEnd && pattern[p] === CARET) p++;
  while (p < pEnd && pattern[p] !== CLOSE) p = memberEnd(pattern, p, pEnd);
  return p < pEnd ? p + 1 : pEnd;
}

function bracketMatches(pattern: Uint8Array, p: number, pEnd: number, byte: number, ignoreCase: boolean): boolean {
  const negated = p < pEnd && pattern[p] === CARET;
  if (negated) p++;
  const folded = ignoreCase ? lower(byte) : byte;
  while (p < pEnd && pattern[p] !== CLOSE) {
    const end = memberEnd(pattern, p, pEnd);
    if (end === p + 1) {
      if ((ignoreCase ? lower(pattern[p]) : pattern[p]) === folded) return !negated;
    } else if (end === p + 2) {
      if (pattern[p + 1] === byte) return !negated;
    } else {
      // The bounds are put in order before their case is folded, as in Redis. This matters for ranges like "[Z-a]".
      let low = Math.min(pattern[p], pattern[p + 2]);
      let high = Math.max(pattern[p], pattern[p + 2]);
      if (ignoreCase) {
        low = lower(low);
        high = lower(high);
      }
      if (folded >= low && folded <= high) return !negated;
    }
    p = end;
  }
  return negated;
}

/** The end of the bracket member at `p`: one byte for a single character, two for an escaped one, three for a range. */
function memberEnd(pattern: Uint8Array, p: number, pEnd: number): number {
  if (pattern[p] === BACKSLASH && p + 1 < pEnd) return p + 2;
  if (p + 2 < pEnd && pattern[p + 1] === HYPHEN) return p + 3;
  return p + 1;
}

function lower(byte: number): number {
  return byte >= 65 && byte <= 90 ? byte | 32 : byte;
}
