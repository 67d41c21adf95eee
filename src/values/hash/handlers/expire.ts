/**
 * Commands that set, return and remove the expiry of fields of a hash.
 *
 * They follow Redis 8: the key is looked up first, the fields come after `FIELDS numfields`, and there is one reply for
 * each field. All fields of a command get the same time. If it has passed, they are deleted instead.
 *
 * What is propagated is always understood by Redis 7.4 and later: HSET, HDEL, HPERSIST, and HPEXPIREAT with the fields
 * that got the expiry. For hashes without field expiries it is understood by every Redis.
 */
import { parseInteger, SECOND_MS, type Bytes } from '../../../base';
import { invalidExpireTime, type Call, type Handler } from '../../../call';
import { replyName, type Handlers } from '../../../commands';
import { fixedWord, KEEP_EXPIRY, NO_EXPIRY, NumberList, type Numbers } from '../../../storage';
import type { hash } from '../commands';
import type { Hash } from '../hash';
import { NO_FIELD } from '../hash-fields';

const FIELDS_MISSING = 'ERR Mandatory argument FIELDS is missing or not at the right position';
const NUMFIELDS_NOT_POSITIVE = 'ERR Number of fields must be a positive integer';
const NUMFIELDS_OF_HEXPIRE_NOT_POSITIVE = 'ERR Parameter `numFields` should be greater than 0';
const NUMFIELDS_OF_HSETEX_INVALID = 'ERR invalid number of fields';
const NUMFIELDS_MISMATCH = 'ERR The `numfields` parameter must match the number of arguments';
const EXPIRE_TIME_IS_NEGATIVE = 'ERR invalid expire time, must be >= 0';
const EXPIRE_TIME_MISSING = 'ERR missing expire time';
const FXX_AND_FNX = 'ERR Only one of FXX or FNX arguments can be specified';
const TWO_FIELD_EXPIRIES = 'ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified';

const MILLISECOND_MS = 1;
/** The latest expiry of a field, as in Redis: a quarter of 48 bits, in the year 4199. */
export const FIELD_EXPIRY_MAX_MS = 2 ** 46 - 1;

/** Replies for one field. */
const MISSING = -2;
const FOR_EVER = -1;
const CONDITION_NOT_MET = 0;
const DONE = 1;
const DELETED = 2;

const FIELDS = fixedWord('FIELDS');
const HDEL = fixedWord('HDEL');
const HPERSIST = fixedWord('HPERSIST');
const HPEXPIREAT = fixedWord('HPEXPIREAT');
const HSET = fixedWord('HSET');

export const hashExpireHandlers = {
  HEXPIRE: (call) => expire(call, SECOND_MS, call.keyspace.nowMs),
  HPEXPIRE: (call) => expire(call, MILLISECOND_MS, call.keyspace.nowMs),
  HEXPIREAT: (call) => expire(call, SECOND_MS, 0),
  HPEXPIREAT: (call) => expire(call, MILLISECOND_MS, 0),
  HTTL: (call) => replyExpiries(call, SECOND_MS, call.keyspace.nowMs),
  HPTTL: (call) => replyExpiries(call, MILLISECOND_MS, call.keyspace.nowMs),
  HEXPIRETIME: (call) => replyExpiries(call, SECOND_MS, 0),
  HPEXPIRETIME: (call) => replyExpiries(call, MILLISECOND_MS, 0),

  HPERSIST(call) {
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    const first = firstField(call, 2);
    if (first === 0) return;
    let persisted = 0;
    call.reply.array(call.argc - first);
    for (let i = first; i < call.argc; i++) {
      const expiry = hash.expiryOf(call.arg(i));
      if (expiry > NO_EXPIRY) {
        hash.setExpiry(call.arg(i), NO_EXPIRY);
        persisted++;
      }
      call.reply.integer(expiry === NO_FIELD ? MISSING : expiry === NO_EXPIRY ? FOR_EVER : DONE);
    }
    call.changed(Math.min(persisted, 1), 'hpersist');
  },

  HGETEX(call) {
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    const whenMs = call.is(2, 'persist') ? NO_EXPIRY : expiryOption(call, 2);
    if (Number.isNaN(whenMs)) return;
    const fieldsAt = whenMs === KEEP_EXPIRY ? 2 : whenMs === NO_EXPIRY ? 3 : 4;
    if (fieldsAt + 1 >= call.argc) return call.wrongArity();
    const first = firstField(call, fieldsAt);
    if (first === 0) return;
    // The command cannot be refused once it has changed a field.
    if (call.argc - first > FIELDS_UNCHECKED) call.checkResultSize(bytesOfValues(call, hash, first));
    const changed = new NumberList();
    call.reply.array(call.argc - first);
    for (let i = first; i < call.argc; i++) {
      const field = call.arg(i);
      if (!hash.get(field, call.value)) {
        call.reply.null();
        continue;
      }
      call.reply.bulk(call.value);
      if (whenMs === KEEP_EXPIRY || (whenMs === NO_EXPIRY && hash.expiryOf(field) === NO_EXPIRY)) continue;
      if (whenMs === NO_EXPIRY) hash.setExpiry(field, NO_EXPIRY);
      else expireField(call, hash, i, whenMs);
      changed.push(i);
    }
    if (whenMs === NO_EXPIRY) propagatePersistence(call, changed.all);
    else propagateExpiries(call, changed.all, whenMs);
    call.removed(changed.length, whenMs === NO_EXPIRY ? 'hpersist' : eventOfExpiry(call, whenMs), hash);
  },

  HSETEX(call) {
    const options = parseSetOptions(call);
    if (options === null) return;
    const { first, condition, whenMs } = options;
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    for (let i = first; i < call.argc && condition !== ''; i += 2) {
      if (hash.has(call.arg(i)) === (condition === 'fnx')) return call.reply.integer(0);
    }
    const fields = new NumberList();
    for (let i = first; i < call.argc; i += 2) {
      hash.set(call.arg(i), call.arg(i + 1), whenMs !== NO_EXPIRY);
      if (whenMs > NO_EXPIRY) expireField(call, hash, i, whenMs);
      fields.push(i);
    }
    propagateFields(call, hash, fields.all);
    if (whenMs > NO_EXPIRY) call.notify('hset');
    call.removed(fields.length, whenMs > NO_EXPIRY ? eventOfExpiry(call, whenMs) : 'hset', hash);
    call.reply.integer(1);
  },
} satisfies Partial<Handlers<typeof hash, Handler>>;

/** The values of so few fields are not looked up twice, because they cannot repeat much. */
const FIELDS_UNCHECKED = 8;

function bytesOfValues(call: Call, hash: Hash, first: number): number {
  let bytes = 0;
  for (let i = first; i < call.argc; i++) if (hash.get(call.arg(i), call.value)) bytes += call.value.length;
  return bytes;
}

/** The options of HSETEX, and the position of the first field; null after the error reply. */
function parseSetOptions(call: Call): { first: number; condition: string; whenMs: number } | null {
  let condition = '';
  let whenMs = NO_EXPIRY;
  let hasExpiry = false;
  for (let i = 2; i < call.argc; i++) {
    if (call.is(i, 'fields')) {
      if (i >= call.argc - 3) break;
      const count = call.positive(i + 1, NUMFIELDS_OF_HSETEX_INVALID);
      if (Number.isNaN(count)) return null;
      if (count * 2 !== call.argc - i - 2) break;
      return { first: i + 2, condition, whenMs };
    }
    if (call.is(i, 'fnx') || call.is(i, 'fxx')) {
      if (condition !== '') return fail(call, FXX_AND_FNX);
      condition = call.is(i, 'fnx') ? 'fnx' : 'fxx';
      continue;
    }
    const takesTime = ['ex', 'px', 'exat', 'pxat'].some((word) => call.is(i, word));
    if (!takesTime && !call.is(i, 'keepttl')) return fail(call, `ERR unknown argument: ${call.shortText(i)}`);
    if (hasExpiry) return fail(call, TWO_FIELD_EXPIRIES);
    if (takesTime && i === call.argc - 1) return fail(call, EXPIRE_TIME_MISSING);
    hasExpiry = true;
    whenMs = expiryOption(call, i);
    if (Number.isNaN(whenMs)) return null;
    if (takesTime) i++;
  }
  call.wrongArity();
  return null;
}

function fail(call: Call, error: string): null {
  call.reply.error(error);
  return null;
}

/** Executes `key time [condition] FIELDS …`; the time counts units of `unitMs` from `fromMs` on. */
function expire(call: Call, unitMs: number, fromMs: number): void {
  const hash = call.writable(call.hash, 1);
  if (hash === null) return;
  const whenMs = fieldExpiryAt(call, 2, unitMs, fromMs);
  if (Number.isNaN(whenMs)) return;
  const condition = ['nx', 'xx', 'gt', 'lt'].find((word) => call.is(3, word)) ?? '';
  const first = firstField(call, condition === '' ? 3 : 4, NUMFIELDS_OF_HEXPIRE_NOT_POSITIVE);
  if (first === 0) return;
  const isPast = call.expiresAtOnce(whenMs);
  const changed = new NumberList();
  call.reply.array(call.argc - first);
  for (let i = first; i < call.argc; i++) {
    const expiry = hash.expiryOf(call.arg(i));
    if (expiry === NO_FIELD) {
      call.reply.integer(MISSING);
    } else if (!allows(condition, expiry, whenMs)) {
      call.reply.integer(CONDITION_NOT_MET);
    } else {
      expireField(call, hash, i, whenMs);
      changed.push(i);
      call.reply.integer(isPast ? DELETED : DONE);
    }
  }
  propagateExpiries(call, changed.all, whenMs);
  call.removed(changed.length, eventOfExpiry(call, whenMs), hash);
}

/** Whether a condition allows the new expiry. A field without one counts as one that expires later than any other. */
function allows(condition: string, currentMs: number, whenMs: number): boolean {
  switch (condition) {
    case 'nx':
      return currentMs === NO_EXPIRY;
    case 'xx':
      return currentMs !== NO_EXPIRY;
    case 'gt':
      return currentMs !== NO_EXPIRY && whenMs > currentMs;
    case 'lt':
      return currentMs === NO_EXPIRY || whenMs < currentMs;
    default:
      return true;
  }
}

/** Sets the expiry of the field in argument i, which exists, or deletes the field if that time has passed. */
export function expireField(call: Call, hash: Hash, i: number, whenMs: number): void {
  if (call.expiresAtOnce(whenMs)) hash.delete(call.arg(i));
  else hash.setExpiry(call.arg(i), whenMs);
}

/** Replies when fields expire, in units of `unitMs` from `fromMs` on, rounded up. */
function replyExpiries(call: Call, unitMs: number, fromMs: number): void {
  const hash = call.readable(call.hash, 1);
  if (hash === null) return;
  const first = firstField(call, 2);
  if (first === 0) return;
  call.reply.array(call.argc - first);
  for (let i = first; i < call.argc; i++) {
    const expiry = hash.expiryOf(call.arg(i));
    if (expiry <= NO_EXPIRY) call.reply.integer(expiry === NO_FIELD ? MISSING : FOR_EVER);
    else call.reply.integer(Math.ceil(Math.max(0, expiry - fromMs) / unitMs));
  }
}

// ── arguments ────────────────────────────────────────────────────────────────────────────────────────────────────

/** Checks `FIELDS numfields field…` at argument `at`. Returns the position of the first field; 0 after the error reply. */
export function firstField(call: Call, at: number, notPositive = NUMFIELDS_NOT_POSITIVE): number {
  if (!call.is(at, 'fields')) {
    call.reply.error(FIELDS_MISSING);
    return 0;
  }
  const count = call.positive(at + 1, notPositive);
  if (Number.isNaN(count)) return 0;
  if (count === call.argc - at - 2) return at + 2;
  call.reply.error(NUMFIELDS_MISMATCH);
  return 0;
}

/** Argument i as the expiry of fields: units of `unitMs` after `fromMs`, in ms since the epoch; NaN after the error reply. */
export function fieldExpiryAt(call: Call, i: number, unitMs: number, fromMs: number): number {
  const value = parseInteger(call.arg(i));
  const exact = Number.isNaN(value) ? call.int64(i) : value;
  if (exact === null) return NaN;
  const whenMs = Number(exact) * unitMs + fromMs;
  // The first millisecond of 1970 stands for no expiry in storage.
  if (exact >= 0 && whenMs <= FIELD_EXPIRY_MAX_MS) return Math.max(1, whenMs);
  call.reply.error(exact < 0 ? EXPIRE_TIME_IS_NEGATIVE : invalidExpireTime(replyName(call.spec)));
  return NaN;
}

/**
 * The expiry in the option at argument i (EX, PX, EXAT or PXAT and a time): ms since the epoch; NaN after the error
 * reply. `KEEP_EXPIRY` if the argument is another word.
 */
export function expiryOption(call: Call, i: number): number {
  const { nowMs } = call.keyspace;
  if (call.is(i, 'ex')) return fieldExpiryAt(call, i + 1, SECOND_MS, nowMs);
  if (call.is(i, 'px')) return fieldExpiryAt(call, i + 1, MILLISECOND_MS, nowMs);
  if (call.is(i, 'exat')) return fieldExpiryAt(call, i + 1, SECOND_MS, 0);
  if (call.is(i, 'pxat')) return fieldExpiryAt(call, i + 1, MILLISECOND_MS, 0);
  return KEEP_EXPIRY;
}

// ── propagation ──────────────────────────────────────────────────────────────────────────────────────────────────

/** Propagates that the fields in these arguments got this expiry, or were deleted because it has passed. */
export function propagateExpiries(call: Call, fields: Numbers, whenMs: number): void {
  if (!call.isPropagating || fields.length === 0) return call.propagateNothing();
  if (call.expiresAtOnce(whenMs)) return propagateFieldDeletions(call, fields);
  propagateFieldExpiry(call, fields, whenMs);
}

function propagateFieldExpiry(call: Call, fields: Numbers, whenMs: number): void {
  const entry = call
    .propagate(5 + fields.length)
    .fixed(HPEXPIREAT)
    .word(call.arg(1))
    .integer(whenMs);
  entry.fixed(FIELDS).integer(fields.length);
  for (const i of fields) entry.word(call.arg(i));
}

/** Propagates that the fields in these arguments were deleted. */
export function propagateFieldDeletions(call: Call, fields: Numbers): void {
  if (!call.isPropagating || fields.length === 0) return call.propagateNothing();
  const entry = call
    .propagate(2 + fields.length)
    .fixed(HDEL)
    .word(call.arg(1));
  for (const i of fields) entry.word(call.arg(i));
}

/**
 * Propagates the new values of the fields in these arguments, each followed by its value, and the expiries that they
 * have now. Fields that are gone, because their expiry had passed, are propagated as deleted.
 */
export function propagateFields(call: Call, hash: Hash, fields: Numbers): void {
  if (!call.isPropagating) return call.propagateNothing();
  const existing = new NumberList();
  for (const i of fields) if (hash.has(call.arg(i))) existing.push(i);
  const left = existing.all;
  if (left.length === 0) return propagateFieldDeletions(call, fields);
  const entry = call
    .propagate(2 + 2 * left.length)
    .fixed(HSET)
    .word(call.arg(1));
  for (const i of left) entry.word(call.arg(i)).word(call.arg(i + 1));
  // Fields that got the same expiry are in one entry.
  for (let from = 0, to = 0; from < left.length; from = to) {
    const expiry = hash.expiryOf(call.arg(left[from]));
    for (to = from + 1; to < left.length && hash.expiryOf(call.arg(left[to])) === expiry;) to++;
    if (expiry !== NO_EXPIRY) propagateFieldExpiry(call, left.slice(from, to), expiry);
  }
}

/** Propagates the new value of the field in argument i, and the expiry that it has kept. */
export function propagateFieldValue(call: Call, hash: Hash, i: number, value: Bytes): void {
  if (!call.isPropagating) return;
  call.propagate(4).fixed(HSET).word(call.arg(1)).word(call.arg(i)).word(value);
  const expiry = hash.expiryOf(call.arg(i));
  if (expiry !== NO_EXPIRY) propagateFieldExpiry(call, [i], expiry);
}

/** Propagates that the expiries of the fields in these arguments were removed. */
export function propagatePersistence(call: Call, fields: Numbers): void {
  if (!call.isPropagating || fields.length === 0) return call.propagateNothing();
  const entry = call
    .propagate(4 + fields.length)
    .fixed(HPERSIST)
    .word(call.arg(1))
    .fixed(FIELDS);
  entry.integer(fields.length);
  for (const i of fields) entry.word(call.arg(i));
}

function eventOfExpiry(call: Call, whenMs: number): 'hdel' | 'hexpire' {
  return call.expiresAtOnce(whenMs) ? 'hdel' : 'hexpire';
}
