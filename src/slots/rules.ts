/**
 * SlotRules: keep keys together that have no hash tag, because a library has named them.
 *
 * A rule is a prefix, a star and one more character: with `bull:*:`, the keys `bull:mail:wait` and `bull:mail:active`
 * are both hashed as `bull:mail:`. A key with a `{` is not affected. The rules decide where keys are stored, so all
 * proxies need the same ones.
 */
import { ascii, sameBytes } from '../base';
import { refuse } from './groups';
import { slotOfBytes, type SlotId } from './slot-of';

/** The default prefixes of Bull and BullMQ, and of Bee-Queue. */
export const JOB_QUEUE_RULES: readonly string[] = ['bull:*:', 'bq:*:'];

const RULE = /^[!-)+-z]{1,64}\*[!-)+-z]$/;
const RULES_MAX = 32;
const OPENING_BRACE = 123;

export class SlotRules {
  private readonly rules: readonly Uint8Array[];
  private readonly isFirstByte = new Uint8Array(256);

  /** @throws CacheError BAD_VIEW */
  constructor(readonly texts: readonly string[] = []) {
    const error = SlotRules.check(texts);
    if (error !== null) refuse(error);
    this.rules = texts.map(ascii);
    for (const [first] of this.rules) this.isFirstByte[first] = 1;
  }

  /** Returns why the rules are invalid, or null. */
  static check(this: void, texts: readonly string[]): string | null {
    if (texts.length > RULES_MAX) return `there are at most ${RULES_MAX} slot rules`;
    return texts.every((text) => RULE.test(text))
      ? null
      : 'a slot rule is a prefix, a star and one more character, such as bull:*:';
  }

  /** The slot of the key in `buffer[start, end)`. Allocates nothing. */
  slotOf(buffer: Uint8Array, start: number, end: number): SlotId {
    return slotOfBytes(buffer, start, this.isFirstByte[buffer[start]] === 1 ? this.hashedEnd(buffer, start, end) : end);
  }

  private hashedEnd(buffer: Uint8Array, start: number, end: number): number {
    for (const rule of this.rules) {
      const length = rule.length - 2;
      if (end - start <= length || !sameBytes(rule, 0, buffer, start, length)) continue;
      let hashedEnd = end;
      for (let at = end - 1; at >= start + length; at--) {
        if (buffer[at] === OPENING_BRACE) return end;
        if (buffer[at] === rule[length + 1]) hashedEnd = at + 1;
      }
      return hashedEnd;
    }
    return end;
  }
}
