/**
 * Parses the options of SET, MSETEX and GETEX: condition, expiry, and whether to return the old value.
 *
 * Parsing only checks the syntax. The time itself is parsed later (`expiryAtMs`), because Redis looks up GETEX's
 * key in between. If there are two expiry options, the second must be the same as the first, and its time counts.
 * One object serves all commands, because they run one after another, so nothing is allocated.
 */
import { INT64_MAX, parseInt64, parseInteger, SECOND_MS, type Bytes } from '../../../base';
import { invalidExpireTime, type Call } from '../../../parts/call';
import { NOT_AN_INTEGER, replyName, SYNTAX_ERROR } from '../../../commands';
import { KEEP_EXPIRY, NO_EXPIRY } from '../../../storage';
import { comparisonOf, NO_COMPARISON } from './conditions';

export const ALWAYS = 0;
export const IF_MISSING = 1;
export const IF_FOUND = 2;
/** The condition compares the old value with an argument: see `SetOptions.comparison`. */
export const IF_COMPARED = 3;

const NOT_GIVEN = 0;
const EX = 1;
const PX = 2;
const EXAT = 3;
const PXAT = 4;
const KEEPTTL = 5;
const PERSIST = 6;

export const MILLISECOND_MS = 1;

/** Times up to this are always in range, in both units and for every time that a clock can show. */
const SURE_COUNT_MAX = 1e12;

export class SetOptions {
  condition = ALWAYS;
  /** For `IF_COMPARED`: how the old value is compared, and the position of the argument that it is compared with. */
  comparison = NO_COMPARISON;
  comparedAt = 0;
  wantsOld = false;
  private expiry = NOT_GIVEN;
  /** Position of the argument with the time. */
  private timeAt = 0;

  /** Parses SET's options from argument `first` on; false after the error reply. */
  readForSet(call: Call, first: number): boolean {
    this.start();
    for (let i = first; i < call.argc; i++) {
      const word = call.arg(i);
      if (this.takesCondition(word)) continue;
      if (word.is('get')) {
        this.wantsOld = true;
      } else if (i + 1 < call.argc && this.takesComparison(word)) {
        this.comparedAt = ++i;
      } else {
        i = this.readExpiry(call, i, word.is('keepttl') ? KEEPTTL : timeOption(word));
        if (i === 0) return false;
      }
    }
    return true;
  }

  /** Parses MSETEX's options from argument `first` on; false after the error reply. */
  readForMany(call: Call, first: number): boolean {
    this.start();
    for (let i = first; i < call.argc; i++) {
      const word = call.arg(i);
      if (this.takesCondition(word)) continue;
      i = this.readExpiry(call, i, word.is('keepttl') ? KEEPTTL : timeOption(word));
      if (i === 0) return false;
    }
    return true;
  }

  /** Whether the word is NX or XX and does not contradict the condition before it. */
  private takesCondition(word: Bytes): boolean {
    const condition = word.is('nx') ? IF_MISSING : word.is('xx') ? IF_FOUND : ALWAYS;
    if (condition === ALWAYS || (this.condition !== ALWAYS && this.condition !== condition)) return false;
    this.condition = condition;
    return true;
  }

  /** The same for a condition that the next argument completes. */
  private takesComparison(word: Bytes): boolean {
    const comparison = comparisonOf(word);
    if (comparison === NO_COMPARISON || (this.condition !== ALWAYS && this.comparison !== comparison)) return false;
    this.condition = IF_COMPARED;
    this.comparison = comparison;
    return true;
  }

  /** Parses GETEX's options from argument `first` on; false after the error reply. */
  readForGet(call: Call, first: number): boolean {
    this.start();
    for (let i = first; i < call.argc; i++) {
      const word = call.arg(i);
      i = this.readExpiry(call, i, word.is('persist') ? PERSIST : timeOption(word));
      if (i === 0) return false;
    }
    return true;
  }

  private start(): void {
    this.condition = ALWAYS;
    this.comparison = NO_COMPARISON;
    this.wantsOld = false;
    this.expiry = NOT_GIVEN;
  }

  /** Stores the expiry option in argument i. Returns the position of its last argument, or 0 after the error reply. */
  private readExpiry(call: Call, i: number, option: number): number {
    const takesTime = option >= EX && option <= PXAT;
    const isExcluded = this.expiry !== NOT_GIVEN && this.expiry !== option;
    if (option === NOT_GIVEN || isExcluded || (takesTime && i + 1 === call.argc)) return call.failWith(0, SYNTAX_ERROR);
    this.expiry = option;
    if (!takesTime) return i;
    this.timeAt = i + 1;
    return this.timeAt;
  }

  /** Whether GETEX has no expiry option and so does not change the expiry. */
  get keepsExpiry(): boolean {
    return this.expiry === NOT_GIVEN;
  }

  /** When the key will expire: `NO_EXPIRY`, `KEEP_EXPIRY`, or ms since the epoch; NaN after the error reply. */
  expiryAtMs(call: Call): number {
    const { expiry } = this;
    if (expiry === NOT_GIVEN || expiry === PERSIST) return NO_EXPIRY;
    if (expiry === KEEPTTL) return KEEP_EXPIRY;
    return expiryOfOption(call, this.timeAt, expiry);
  }
}

export function isTimeOption(word: Bytes): boolean {
  return timeOption(word) !== NOT_GIVEN;
}

/** The time in argument i, which follows EX, PX, EXAT or PXAT, in ms since the epoch; NaN after the error reply. */
export function expiryOfOption(call: Call, i: number, option = timeOption(call.arg(i - 1))): number {
  const unitMs = option === EX || option === EXAT ? SECOND_MS : MILLISECOND_MS;
  return readExpiryAt(call, i, unitMs, option === EX || option === PX ? call.keyspace.nowMs : 0);
}

/**
 * Argument i as a positive number of units after `baseMs`, converted to ms since the epoch; NaN after the error
 * reply. Beyond 2^53, which is in the year 287396, the result is the nearest double.
 */
export function readExpiryAt(call: Call, i: number, unitMs: number, baseMs: number): number {
  const text = call.arg(i);
  const count = parseInteger(text);
  if (count > 0 && count <= SURE_COUNT_MAX) return count * unitMs + baseMs;
  const exact = parseInt64(text);
  if (exact === null) return call.failWith(NaN, NOT_AN_INTEGER);
  const atMs = exact * BigInt(unitMs) + BigInt(baseMs);
  if (exact <= 0n || atMs > INT64_MAX) return call.failWith(NaN, invalidExpireTime(replyName(call.spec)));
  return Number(atMs);
}

/** Whether the key would expire at once, so that it need not be stored. */
export function expiresAtOnce(call: Call, expiryAtMs: number): boolean {
  return expiryAtMs !== NO_EXPIRY && expiryAtMs !== KEEP_EXPIRY && call.expiresAtOnce(expiryAtMs);
}

function timeOption(word: Bytes): number {
  if (word.is('ex')) return EX;
  if (word.is('px')) return PX;
  if (word.is('exat')) return EXAT;
  if (word.is('pxat')) return PXAT;
  return NOT_GIVEN;
}
