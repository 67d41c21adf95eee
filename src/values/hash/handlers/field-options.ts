/**
 * The arguments of HEXPIRE and its variants, HGETEX and HSETEX. Options may stand before and after `FIELDS numfields …`.
 *
 * Clients get the rules and errors of Redis 8.8, and also Valkey's NX and XX of HSETEX. A master propagates options as it
 * got them, and Valkey allows more: XX with GT or LT, repeated options, and later times. So a replay accepts those.
 */
import { parseInteger, SECOND_MS } from '../../../base';
import { invalidExpireTime, type Call } from '../../../parts/call';
import { replyName, SYNTAX_ERROR } from '../../../commands';
import { KEEP_EXPIRY, NO_EXPIRY } from '../../../storage';
import { isTimeOption, MILLISECOND_MS } from '../../string/handlers/set-options';

const FIELDS_MISSING = 'ERR missing FIELDS argument';
const FIELDS_TWICE = 'ERR FIELDS keyword specified multiple times';
const FIELDS_EMPTY = 'ERR FIELDS requires at least numfields and one field argument';
const NUMFIELDS_NOT_POSITIVE = 'ERR Parameter `numFields` should be greater than 0';
const NUMFIELDS_INVALID = 'ERR invalid number of fields';
const TOO_FEW_FIELDS = 'ERR wrong number of arguments';
const TWO_CONDITIONS = 'ERR Multiple condition flags specified';
const FXX_AND_FNX = 'ERR Only one of FXX or FNX arguments can be specified';
const TIME_IS_NEGATIVE = 'ERR invalid expire time, must be >= 0';
const TIME_MISSING = 'ERR missing expire time';

/** The latest expiry of a field, as in Redis: a quarter of 48 bits, in the year 4199. */
const FIELD_EXPIRY_MAX_MS = 2 ** 46 - 1;
const NUMFIELDS_MAX = 2 ** 31 - 1;

/** The conditions are bits. NX and XX are about the expiry in HEXPIRE, and about the key in HSETEX. */
export const NX = 1;
export const XX = 2;
export const GT = 4;
export const LT = 8;
export const FNX = 16;
export const FXX = 32;
const CONDITIONS = ['nx', 'xx', 'gt', 'lt', 'fnx', 'fxx'];

/** Each method that reads returns false after the error reply. */
export class FieldOptions {
  /** The position of the first field, and the one after the last field or value. */
  first = 0;
  end = 0;
  /** The new expiry: ms since the epoch, `NO_EXPIRY` or `KEEP_EXPIRY`. */
  whenMs = NO_EXPIRY;
  private conditions = 0;

  has(conditions: number): boolean {
    return (this.conditions & conditions) !== 0;
  }

  /** Reads `key time …`; the time counts units of `unitMs` from `fromMs` on. */
  readForExpire(call: Call, unitMs: number, fromMs: number): boolean {
    this.first = this.conditions = 0;
    if (!this.readTime(call, 2, unitMs, fromMs)) return false;
    for (let i = 3; i < call.argc; i++) {
      if (call.is(i, 'fields')) {
        if (this.first === 0 && i + 2 >= call.argc) return call.fail(FIELDS_EMPTY);
        if (!this.readFields(call, i, 1, NUMFIELDS_NOT_POSITIVE)) return false;
        i = this.end - 1;
        continue;
      }
      const condition = conditionAt(call, i) & (NX | XX | GT | LT);
      if (condition === 0) return refuseUnknown(call, i);
      this.conditions |= condition;
    }
    if (this.first === 0) return call.fail(FIELDS_MISSING);
    const hasSeveral = (this.conditions & (this.conditions - 1)) !== 0;
    return !hasSeveral || call.isReplay || call.fail(TWO_CONDITIONS);
  }

  readFor(call: Call, command: 'HGETEX' | 'HSETEX'): boolean {
    const isSet = command === 'HSETEX';
    const withoutTime = isSet ? 'keepttl' : 'persist';
    this.first = this.conditions = 0;
    this.whenMs = isSet ? NO_EXPIRY : KEEP_EXPIRY;
    let hasExpiry = false;
    let timeAt = 0;
    for (let i = 2; i < call.argc; i++) {
      const word = call.arg(i);
      if (word.is('fields')) {
        if (!this.readFields(call, i, isSet ? 2 : 1, NUMFIELDS_INVALID)) return false;
        i = this.end - 1;
      } else if (isTimeOption(word) || word.is(withoutTime)) {
        if (hasExpiry && !call.isReplay) return call.fail(twoExpiries(withoutTime));
        hasExpiry = true;
        if (word.is(withoutTime)) this.whenMs = isSet ? KEEP_EXPIRY : NO_EXPIRY;
        else timeAt = ++i;
        if (timeAt !== 0 && !call.isReplay && !this.readTimeOption(call, timeAt)) return false;
      } else if (!isSet) {
        return refuseUnknown(call, i);
      } else if (!this.readConditionOfSet(call, i)) {
        return false;
      }
    }
    // Of several times, Valkey has checked only the last.
    if (timeAt !== 0 && call.isReplay && !this.readTimeOption(call, timeAt)) return false;
    return this.first !== 0 || call.fail(FIELDS_MISSING);
  }

  private readConditionOfSet(call: Call, i: number): boolean {
    const condition = conditionAt(call, i) & (NX | XX | FNX | FXX);
    if (condition === 0) return refuseUnknown(call, i);
    if ((condition & (FNX | FXX)) !== 0 && this.has(FNX | FXX) && !call.isReplay) return call.fail(FXX_AND_FNX);
    this.conditions |= condition;
    return !(this.has(NX) && this.has(XX)) || call.fail(SYNTAX_ERROR);
  }

  /** Reads `FIELDS numfields …` at argument i. Each field takes `step` arguments. */
  private readFields(call: Call, i: number, step: number, invalidCount: string): boolean {
    if (this.first !== 0) return call.fail(FIELDS_TWICE);
    if (i + 1 === call.argc) {
      call.wrongArity();
      return false;
    }
    const count = parseInteger(call.arg(i + 1));
    if (!(count >= 1 && count <= NUMFIELDS_MAX)) return call.fail(invalidCount);
    this.first = i + 2;
    this.end = this.first + count * step;
    return this.end <= call.argc || call.fail(TOO_FEW_FIELDS);
  }

  /** Reads the time in argument i, which follows EX, PX, EXAT or PXAT. */
  private readTimeOption(call: Call, i: number): boolean {
    const option = call.arg(i - 1);
    const unitMs = option.is('ex') || option.is('exat') ? SECOND_MS : MILLISECOND_MS;
    return this.readTime(call, i, unitMs, option.is('ex') || option.is('px') ? call.keyspace.nowMs : 0);
  }

  private readTime(call: Call, i: number, unitMs: number, fromMs: number): boolean {
    if (i === call.argc) return call.fail(TIME_MISSING);
    const units = call.clampedInteger(i);
    if (Number.isNaN(units)) return false;
    if (units < 0) return call.fail(TIME_IS_NEGATIVE);
    const whenMs = units * unitMs + fromMs;
    if (whenMs > FIELD_EXPIRY_MAX_MS && !call.isReplay) return call.fail(invalidExpireTime(replyName(call.spec)));
    // The first millisecond of 1970 stands for no expiry in storage.
    this.whenMs = Math.max(1, Math.min(FIELD_EXPIRY_MAX_MS, whenMs));
    return true;
  }
}

/** The bit of the condition in argument i; 0 for another word. */
function conditionAt(call: Call, i: number): number {
  for (let bit = 0; bit < CONDITIONS.length; bit++) if (call.is(i, CONDITIONS[bit])) return 1 << bit;
  return 0;
}

function refuseUnknown(call: Call, i: number): false {
  return call.fail(`ERR unknown argument: ${call.shortText(i)}`);
}

function twoExpiries(withoutTime: string): string {
  return `ERR Only one of EX, PX, EXAT, PXAT or ${withoutTime.toUpperCase()} arguments can be specified`;
}
