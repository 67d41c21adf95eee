/**
 * String commands: set, get, and change parts of values. Counters are in counters.ts, LCS is in lcs.ts.
 *
 * A plain SET or GET needs only one lookup; a SET with options takes a slower path. Replies are copied directly
 * from the keyspace's memory, so a reply is always written before the value is changed.
 */
import { Bytes, SECOND_MS } from '../../../base';
import {
  BRIEF_BYTES_MAX,
  KEEPTTL,
  propagateAs,
  propagateDeletion,
  propagateExpiry,
  propagateString,
  PXAT,
  SET,
  visitKeys,
  writeTime,
  WRONG,
  type Call,
  type Handler,
} from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { fixedWord, KEEP_EXPIRY, NO_EXPIRY, TYPE_STRING } from '../../../storage';
import type { string } from '../commands';
import { addWithinBounds } from './bounded-counter';
import { isComparable, isMet, stringConditionHandlers } from './conditions';
import { counterHandlers } from './counters';
import { lcsHandlers } from './lcs';
import { ALWAYS, expiresAtOnce, IF_COMPARED, IF_FOUND, MILLISECOND_MS, readExpiryAt, SetOptions } from './set-options';

const NUMKEYS_INVALID = 'ERR invalid numkeys value';
const TOO_FEW_PAIRS = 'ERR wrong number of key-value pairs';
const OFFSET_OUT_OF_RANGE = 'ERR offset is out of range';
const STRING_TOO_LONG = 'ERR string exceeds maximum allowed size (proto-max-bulk-len)';

const options = new SetOptions();

const PERSIST = fixedWord('PERSIST');
const MSET = fixedWord('MSET');

/** The largest `numkeys`: an int32. */
const NUMKEYS_MAX = 2 ** 31 - 1;

/** The value of a missing key. */
const NOTHING = new Bytes();

export const stringHandlers: Handlers<typeof string, Handler> = {
  ...counterHandlers,
  ...lcsHandlers,
  ...stringConditionHandlers,
  INCREX: addWithinBounds,

  SET(call) {
    if (call.argc > 3) {
      setWithOptions(call);
      return;
    }
    call.replacing(1, TYPE_STRING);
    call.strings.set(call.database, call.arg(1), call.arg(2), NO_EXPIRY);
    call.changed(1, 'set');
    call.reply.ok();
  },

  SETNX(call) {
    if (call.database.find(call.arg(1)) !== 0) {
      call.reply.integer(0);
      return;
    }
    call.strings.set(call.database, call.arg(1), call.arg(2), NO_EXPIRY);
    call.changed(1, 'set');
    call.reply.integer(1);
  },

  SETEX: (call) => setExpiring(call, SECOND_MS),
  PSETEX: (call) => setExpiring(call, MILLISECOND_MS),

  GET(call) {
    replyString(call);
  },

  GETSET(call) {
    if (replyString(call) === WRONG) return;
    call.replacing(1, TYPE_STRING);
    call.strings.set(call.database, call.arg(1), call.arg(2), NO_EXPIRY);
    propagateAs(call, SET, 1, 3);
    call.changed(1, 'set');
  },

  GETDEL(call) {
    if (replyString(call) <= 0) return;
    call.database.delete(call.arg(1));
    propagateDeletion(call, 1);
    call.changed(1, 'del');
  },

  GETEX(call) {
    if (!options.readForGet(call, 2)) return;
    const record = call.lookupString(1);
    if (record === WRONG) return;
    if (record === 0) {
      call.reply.null();
      return;
    }
    const expiryAtMs = options.expiryAtMs(call);
    if (Number.isNaN(expiryAtMs)) return;
    call.reply.bulk(call.stringOf(record));
    if (options.keepsExpiry) return;
    if (expiresAtOnce(call, expiryAtMs)) {
      call.database.delete(call.arg(1));
      propagateDeletion(call, 1);
      call.changed(1, 'del');
    } else {
      if (expiryAtMs === NO_EXPIRY && call.keyspace.records.expiry(record) === NO_EXPIRY) return;
      call.database.setExpiry(record, expiryAtMs);
      if (expiryAtMs === NO_EXPIRY) propagateAs(call, PERSIST, 1, 2);
      else propagateExpiry(call, expiryAtMs);
      call.changed(1, expiryAtMs === NO_EXPIRY ? 'persist' : 'expire');
    }
  },

  MGET(call) {
    call.reply.array(call.argc - 1);
    visitKeys(call, 1, replyIfString, true);
  },

  MSET(call) {
    if (call.argc % 2 === 0) {
      call.wrongArity();
      return;
    }
    visitKeys(call, 2, setPair);
    call.reply.ok();
  },

  MSETNX(call) {
    if (call.argc % 2 === 0) {
      call.wrongArity();
      return;
    }
    for (let i = 1; i < call.argc; i += 2) {
      if (call.database.find(call.arg(i)) !== 0) {
        call.reply.integer(0);
        return;
      }
    }
    visitKeys(call, 2, setPair);
    call.reply.integer(1);
  },

  MSETEX(call) {
    const count = call.positive(1, NUMKEYS_INVALID);
    if (Number.isNaN(count)) return;
    if (count > NUMKEYS_MAX) return call.reply.error(NUMKEYS_INVALID);
    const end = 2 + 2 * count;
    if (end > call.argc) return call.reply.error(TOO_FEW_PAIRS);
    if (!options.readForMany(call, end)) return;
    const expiryAtMs = options.expiryAtMs(call);
    if (Number.isNaN(expiryAtMs)) return;
    for (let i = 2; i < end && options.condition !== ALWAYS; i += 2) {
      if ((options.condition === IF_FOUND) !== (call.database.find(call.arg(i)) !== 0)) return call.reply.integer(0);
    }
    setManyUntil(call, expiryAtMs, end);
    call.reply.integer(1);
  },

  APPEND(call) {
    const record = call.findString(1);
    if (record === WRONG) return;
    const tail = call.arg(2);
    let length = tail.length;
    if (length + (record === 0 ? 0 : call.keyspace.records.valueLength(record)) > BRIEF_BYTES_MAX) call.timeAlone();
    if (record === 0) {
      call.strings.set(call.database, call.arg(1), tail, NO_EXPIRY);
    } else {
      if (!fits(call, call.keyspace.records.valueLength(record), length)) return;
      length = call.strings.append(call.database, record, tail);
    }
    call.changed(1, 'append');
    call.reply.integer(length);
  },

  STRLEN(call) {
    const record = call.lookupString(1);
    if (record !== WRONG) call.reply.integer(record === 0 ? 0 : call.keyspace.records.valueLength(record));
  },

  SETRANGE(call) {
    const offset = call.clampedInteger(2);
    if (Number.isNaN(offset)) return;
    if (offset < 0) {
      call.reply.error(OFFSET_OUT_OF_RANGE);
      return;
    }
    const record = call.findString(1);
    if (record === WRONG) return;
    const bytes = call.arg(3);
    if (bytes.length === 0) {
      call.reply.integer(record === 0 ? 0 : call.keyspace.records.valueLength(record));
      return;
    }
    if (!fits(call, offset, bytes.length)) return;
    const length =
      record === 0
        ? call.strings.putPadded(call.database, call.arg(1), offset, bytes)
        : call.strings.writeRange(call.database, record, offset, bytes);
    call.changed(1, 'setrange');
    call.reply.integer(length);
  },

  GETRANGE: replyRange,
  SUBSTR: replyRange,
};

function setWithOptions(call: Call): void {
  if (!options.readForSet(call, 3)) return;
  const expiryAtMs = options.expiryAtMs(call);
  if (Number.isNaN(expiryAtMs)) return;
  const { condition, comparison, comparedAt, wantsOld } = options;
  const key = call.arg(1);
  if (wantsOld || condition !== ALWAYS) {
    const comparesValue = condition === IF_COMPARED;
    const old = wantsOld || comparesValue ? call.lookupString(1) : call.database.find(key);
    if (old === WRONG || (comparesValue && !isComparable(call, old, comparison, comparedAt))) return;
    const isConditionMet = comparesValue
      ? isMet(call, old, comparison, comparedAt)
      : condition === ALWAYS || (condition === IF_FOUND) === (old !== 0);
    if (wantsOld && old !== 0) call.reply.bulk(call.stringOf(old));
    else if (wantsOld || !isConditionMet) call.reply.null();
    if (!isConditionMet) return;
  }
  // A key that expires at once is set and then deleted, so that a client that watches it notices a change even if
  // the key did not exist before.
  const isExpired = expiresAtOnce(call, expiryAtMs);
  if (!isExpired) call.replacing(1, TYPE_STRING);
  call.strings.set(call.database, key, call.arg(2), isExpired ? NO_EXPIRY : expiryAtMs);
  if (isExpired) call.database.delete(key);
  if (call.isPropagating) propagateSet(call, expiryAtMs, isExpired);
  reportSet(call, 1, expiryAtMs, isExpired);
  if (!wantsOld) call.reply.ok();
}

/** Propagates a SET with options: with an absolute time of expiry, and without GET. */
function propagateSet(call: Call, expiryAtMs: number, isExpired: boolean): void {
  if (isExpired) return propagateDeletion(call, 1);
  if (expiryAtMs !== NO_EXPIRY && expiryAtMs !== KEEP_EXPIRY) return propagateString(call, call.arg(2), expiryAtMs);
  // Older replicas do not know these conditions, and this one was met.
  if (options.condition === IF_COMPARED) return propagatePair(call, 1, expiryAtMs);
  if (!options.wantsOld) return;
  let count = 0;
  for (let i = 0; i < call.argc; i++) if (!isGetOption(call, i)) count++;
  const entry = call.propagate(count);
  for (let i = 0; i < call.argc; i++) if (!isGetOption(call, i)) entry.word(call.arg(i));
}

function isGetOption(call: Call, i: number): boolean {
  return i > 2 && call.is(i, 'get');
}

function setExpiring(call: Call, unitMs: number): void {
  const expiryAtMs = readExpiryAt(call, 2, unitMs, call.keyspace.nowMs);
  if (Number.isNaN(expiryAtMs)) return;
  call.replacing(1, TYPE_STRING);
  call.strings.set(call.database, call.arg(1), call.arg(3), expiryAtMs);
  propagateString(call, call.arg(3), expiryAtMs);
  reportSet(call, 1, expiryAtMs, false);
  call.reply.ok();
}

/** Sets the pairs between argument 2 and `end` for MSETEX, which replicas before Redis 8.4 do not know. */
function setManyUntil(call: Call, expiryAtMs: number, end: number): void {
  const isExpired = expiresAtOnce(call, expiryAtMs);
  for (let i = 2; i < end; i += 2) {
    call.replacing(i, TYPE_STRING);
    call.strings.set(call.database, call.arg(i), call.arg(i + 1), isExpired ? NO_EXPIRY : expiryAtMs);
    if (isExpired) call.database.delete(call.arg(i));
    if (isExpired) propagateDeletion(call, i);
    else if (call.isPropagating && expiryAtMs !== NO_EXPIRY) propagatePair(call, i, expiryAtMs);
    reportSet(call, i, expiryAtMs, isExpired);
  }
  if (expiryAtMs === NO_EXPIRY) propagateAs(call, MSET, 2, end);
}

/** Propagates the string that was set under the key in argument `keyAt`, from the argument after it. */
function propagatePair(call: Call, keyAt: number, expiryAtMs: number): void {
  const words = expiryAtMs > NO_EXPIRY ? 5 : expiryAtMs === KEEP_EXPIRY ? 4 : 3;
  const entry = call
    .propagate(words)
    .fixed(SET)
    .word(call.arg(keyAt))
    .word(call.arg(keyAt + 1));
  if (words === 5) writeTime(entry.fixed(PXAT), expiryAtMs);
  else if (words === 4) entry.fixed(KEEPTTL);
}

/** Sets the key in argument i to the argument after it. */
function setPair(call: Call, i: number): boolean {
  call.replacing(i, TYPE_STRING);
  call.strings.set(call.database, call.arg(i), call.arg(i + 1), NO_EXPIRY);
  call.changed(1, 'set', i);
  return true;
}

/** Replies null also for a key of another type. */
function replyIfString(call: Call, i: number): boolean {
  const record = call.lookup(i);
  const isString = record !== 0 && call.keyspace.records.type(record) === TYPE_STRING;
  if (isString) call.reply.bulk(call.stringOf(record));
  else call.reply.null();
  return isString;
}

/** Replies the string under the key in argument 1, or null. Returns its record, 0, or WRONG after the error reply. */
function replyString(call: Call): number {
  const record = call.lookupString(1);
  if (record === 0) call.reply.null();
  else if (record !== WRONG) call.reply.bulk(call.stringOf(record));
  return record;
}

function replyRange(call: Call): void {
  let from = call.clampedInteger(2);
  if (Number.isNaN(from)) return;
  let to = call.clampedInteger(3);
  if (Number.isNaN(to)) return;
  const record = call.lookupString(1);
  if (record === WRONG) return;
  const { records } = call.keyspace;
  const length = record === 0 ? 0 : records.valueLength(record);
  const isBackwards = from < 0 && to < 0 && from > to;
  if (from < 0) from = Math.max(0, length + from);
  if (to < 0) to = Math.max(0, length + to);
  to = Math.min(to, length - 1);
  if (isBackwards || from > to) call.reply.bulk(NOTHING);
  else call.reply.bulk(records.valueRange(record, from, to + 1, call.value));
}

/** Whether a string of `length` bytes can grow by `more` bytes; false after the error reply. */
function fits(call: Call, length: number, more: number): boolean {
  if (length + more <= call.stringBytesMax) return true;
  return call.fail(STRING_TOO_LONG);
}

function reportSet(call: Call, i: number, expiryAtMs: number, isExpired: boolean): void {
  call.changed(1, 'set', i);
  if (expiryAtMs > NO_EXPIRY) call.notify('expire', i);
  if (!isExpired) return;
  call.keyspace.expiredKeys++;
  call.notify('expired', i);
}
