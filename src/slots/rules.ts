/**
 * SlotRules: keep keys together that have no hash tag, because a library has named them.
 *
 * A rule is a prefix, a star and one more character: with `bull:*:`, the keys `bull:mail:wait` and `bull:mail:active`
 * are both hashed as `bull:mail:`. The rules decide where keys are stored, so all proxies need the same ones.
 *
 * A plain rule does not affect a key with a `{`. One that ends with `{}` covers such a key too, because a job's id may be
 * JSON: `bull:mail:{"user":1}`. A brace before the end of the hashed part, as in `bull:{mail}:wait`, is still a hash tag.
 *
 * A cluster with `cluster-clients` has the single rule `redis-cluster`, which hashes all keys as those clients do. As a rule,
 * the hash reaches every view, stored view and dump, and an older version refuses these instead of misplacing keys.
 */
import { ascii, sameBytes } from '../base';
import { clusterSlotOf, slotContaining } from './cluster-slot';
import { refuse } from './groups';
import { OPENING_BRACE, type SlotId } from './slot-of';
import { slotOfBytes } from './slot-of-bytes';

/** The default prefixes of Bull and BullMQ, and of Bee-Queue. */
export const JOB_QUEUE_RULES: readonly string[] = ['bull:*:', 'bq:*:'];

export const CLUSTER_CLIENTS_RULE = 'redis-cluster';

const BRACES_MARK = '{}';
const RULE = /^[!-)+-z]{1,64}\*[!-)+-z]$/;
const RULES_MAX = 32;

export const NEW_CLUSTER_RULES: readonly string[] = JOB_QUEUE_RULES.map(coveringBraces);

export function coveringBraces(rule: string): string {
  return plainRule(rule) + BRACES_MARK;
}

export function plainRule(rule: string): string {
  return rule.endsWith(BRACES_MARK) ? rule.slice(0, -BRACES_MARK.length) : rule;
}

export class SlotRules {
  /** @internal The rules without their `{}`, as the JSON of a view has them. */
  readonly plainTexts: readonly string[];
  /** Whether keys are hashed as in Redis Cluster, so that its clients can use the data nodes. */
  readonly hasClusterClients: boolean;
  private readonly coversBraces: readonly boolean[];
  private readonly rules: readonly Uint8Array[];
  private readonly isFirstByte = new Uint8Array(256);

  /** @throws CacheError BAD_VIEW */
  constructor(readonly texts: readonly string[] = []) {
    const error = SlotRules.check(texts);
    if (error !== null) refuse(error);
    this.plainTexts = texts.map(plainRule);
    this.coversBraces = texts.map((text) => text.endsWith(BRACES_MARK));
    this.rules = this.plainTexts.map(ascii);
    for (const [first] of this.rules) this.isFirstByte[first] = 1;
    this.hasClusterClients = texts[0] === CLUSTER_CLIENTS_RULE;
    if (this.hasClusterClients) this.isFirstByte.fill(1);
  }

  /** Returns why the rules are invalid, or null. */
  static check(this: void, texts: readonly string[]): string | null {
    if (texts.length === 1 && texts[0] === CLUSTER_CLIENTS_RULE) return null;
    if (texts.length > RULES_MAX) return `there are at most ${RULES_MAX} slot rules`;
    if (texts.some((text) => texts.includes(text + BRACES_MARK))) return 'a slot rule is named with and without {}';
    return texts.every((text) => RULE.test(plainRule(text)))
      ? null
      : 'a slot rule is a prefix, a star and one more character, such as bull:*:';
  }

  /** The slot of the key in `buffer[start, end)`. Allocates nothing. */
  slotOf(buffer: Uint8Array, start: number, end: number): SlotId {
    const isRuled = this.isFirstByte[buffer[start]] === 1;
    if (isRuled && this.hasClusterClients) return slotContaining(clusterSlotOf(buffer, start, end));
    return slotOfBytes(buffer, start, isRuled ? this.hashedEnd(buffer, start, end) : end);
  }

  private hashedEnd(buffer: Uint8Array, start: number, end: number): number {
    for (let i = 0; i < this.rules.length; i++) {
      const rule = this.rules[i];
      const length = rule.length - 2;
      if (end - start <= length || !sameBytes(rule, 0, buffer, start, length)) continue;
      let hashedEnd = end;
      for (let at = start + length; at < end; at++) {
        if (buffer[at] === OPENING_BRACE) return end;
        if (buffer[at] !== rule[length + 1] || hashedEnd !== end) continue;
        hashedEnd = at + 1;
        if (this.coversBraces[i]) break;
      }
      return hashedEnd;
    }
    return end;
  }
}
