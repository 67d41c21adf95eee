/**
 * Commands that set, return and remove the expiry of fields of a hash.
 *
 * They follow Redis 8: the fields come after `FIELDS numfields` (field-options.ts), and there is one reply for
 * each field. All fields of a command get the same time. If it has passed, they are deleted instead.
 *
 * What is propagated is always understood by Redis 7.4 and later: HSET, HDEL, HPERSIST, and HPEXPIREAT with the fields
 * that got the expiry. For hashes without field expiries it is understood by every Redis.
 */
import { SECOND_MS, type Bytes } from '../../../base';
import type { Call, Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { fixedWord, KEEP_EXPIRY, NO_EXPIRY, NumberList, type Numbers } from '../../../storage';
import { MILLISECOND_MS } from '../../string/handlers/set-options';
import type { hash } from '../commands';
import type { Hash } from '../hash';
import { NO_FIELD } from '../hash-fields';
import { FieldOptions, FNX, FXX, GT, LT, NX, XX } from './field-options';

const FIELDS_MISSING = 'ERR Mandatory argument FIELDS is missing or not at the right position';
const NUMFIELDS_NOT_POSITIVE = 'ERR Number of fields must be a positive integer';
const NUMFIELDS_MISMATCH = 'ERR The `numfields` parameter must match the number of arguments';

const options = new FieldOptions();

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
    const persisted = new NumberList();
    call.reply.array(call.argc - first);
    for (let i = first; i < call.argc; i++) {
      const expiry = hash.expiryOf(call.arg(i));
      if (expiry > NO_EXPIRY) {
        hash.setExpiry(call.arg(i), NO_EXPIRY);
        persisted.push(i);
      }
      call.reply.integer(expiry === NO_FIELD ? MISSING : expiry === NO_EXPIRY ? FOR_EVER : DONE);
    }
    noteFields(call, persisted.all);
    call.changed(Math.min(persisted.length, 1), 'hpersist');
  },

  HGETEX(call) {
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    if (!options.readFor(call, 'HGETEX')) return;
    const { first, end, whenMs } = options;
    hash.removeExpiredAmong(call.args, first, end);
    // The command cannot be refused once it has changed a field.
    if (end - first > FIELDS_UNCHECKED) call.checkResultSize(bytesOfValues(call, hash));
    const changed = new NumberList();
    call.reply.array(end - first);
    for (let i = first; i < end; i++) {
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
    reportFields(call, hash, changed.all, whenMs === NO_EXPIRY ? 'hpersist' : eventOfExpiry(call, whenMs));
  },

  HSETEX(call) {
    if (!options.readFor(call, 'HSETEX')) return;
    const { first, end, whenMs } = options;
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    if (options.has(hash.exists ? NX : XX)) return call.reply.integer(0);
    for (let i = first; i < end && options.has(FNX | FXX); i += 2) {
      if (options.has(hash.has(call.arg(i)) ? FNX : FXX)) return call.reply.integer(0);
    }
    const fields = new NumberList();
    for (let i = first; i < end; i += 2) {
      hash.set(call.arg(i), call.arg(i + 1), whenMs !== NO_EXPIRY);
      if (whenMs > NO_EXPIRY) expireField(call, hash, i, whenMs);
      fields.push(i);
    }
    propagateFields(call, hash, fields.all);
    if (whenMs > NO_EXPIRY) {
      noteFields(call, fields.all);
      call.notify('hset');
    }
    reportFields(call, hash, fields.all, whenMs > NO_EXPIRY ? eventOfExpiry(call, whenMs) : 'hset');
    call.reply.integer(1);
  },
} satisfies Partial<Handlers<typeof hash, Handler>>;

/** The values of so few fields are not looked up twice, because they cannot repeat much. */
const FIELDS_UNCHECKED = 8;

function bytesOfValues(call: Call, hash: Hash): number {
  let bytes = 0;
  for (let i = options.first; i < options.end; i++) if (hash.get(call.arg(i), call.value)) bytes += call.value.length;
  return bytes;
}

/** Executes `key time [condition] FIELDS …`; the time counts units of `unitMs` from `fromMs` on. */
function expire(call: Call, unitMs: number, fromMs: number): void {
  const hash = call.writable(call.hash, 1);
  if (hash === null) return;
  if (!options.readForExpire(call, unitMs, fromMs)) return;
  const { first, end, whenMs } = options;
  const isPast = call.expiresAtOnce(whenMs);
  const changed = new NumberList();
  call.reply.array(end - first);
  for (let i = first; i < end; i++) {
    const expiry = hash.expiryOf(call.arg(i));
    if (expiry === NO_FIELD) {
      call.reply.integer(MISSING);
    } else if (!allows(expiry, whenMs)) {
      call.reply.integer(CONDITION_NOT_MET);
    } else {
      expireField(call, hash, i, whenMs);
      changed.push(i);
      call.reply.integer(isPast ? DELETED : DONE);
    }
  }
  propagateExpiries(call, changed.all, whenMs);
  reportFields(call, hash, changed.all, eventOfExpiry(call, whenMs));
}

/** Whether the conditions allow the new expiry. A field without one counts as one that expires later than any other. */
function allows(currentMs: number, whenMs: number): boolean {
  if (currentMs === NO_EXPIRY) return !options.has(XX | GT);
  return !options.has(NX) && (!options.has(GT) || whenMs > currentMs) && (!options.has(LT) || whenMs < currentMs);
}

/** Counts the changes of the fields in these arguments, and publishes their event. */
export function reportFields(
  call: Call,
  hash: Hash,
  fields: Numbers,
  event: 'hdel' | 'hexpire' | 'hpersist' | 'hset',
): void {
  noteFields(call, fields);
  call.removed(fields.length, event, hash);
}

function noteFields(call: Call, fields: Numbers): void {
  if (call.node.keyEvents.namesFields) for (const i of fields) call.noteField(i);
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
export function firstField(call: Call, at: number): number {
  // Valkey takes any word for FIELDS here, and propagates it.
  if (!call.is(at, 'fields') && !call.isReplay) return call.failWith(0, FIELDS_MISSING);
  const count = call.positive(at + 1, NUMFIELDS_NOT_POSITIVE);
  if (Number.isNaN(count)) return 0;
  if (count === call.argc - at - 2) return at + 2;
  return call.failWith(0, NUMFIELDS_MISMATCH);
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
