/**
 * Hash commands: fields and values under one key.
 */
import {
  Bytes,
  INT64_MAX,
  INT64_MIN,
  isFiniteLongDouble,
  isShortDecimal,
  parseInt64,
  parseInteger,
  parseLongDouble,
  writeInteger,
} from '../../../base';
import {
  memberAt,
  floatSum,
  NOT_A_FLOAT,
  replyRandomPairs,
  replyScan,
  WOULD_OVERFLOW,
  type Call,
  type Handler,
} from '../../../parts/call';
import { replyName, wrongArity, type Handlers } from '../../../commands';
import { NumberList } from '../../../storage';
import type { hash } from '../commands';
import { firstField, hashExpireHandlers, propagateFieldDeletions, propagateFieldValue, reportFields } from './expire';

const VALUE_IS_NOT_FINITE = 'ERR value is NaN or Infinity';
const HASH_VALUE_IS_NOT_AN_INTEGER = 'ERR hash value is not an integer';
const HASH_VALUE_IS_NOT_A_FLOAT = 'ERR hash value is not a float';

/**
 * The largest count of HRANDFIELD with WITHVALUES: half of the largest int64, because each field takes two
 * elements.
 */

export const hashHandlers: Handlers<typeof hash, Handler> = {
  ...hashExpireHandlers,

  HDEL(call) {
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    let removed = 0;
    for (let i = 2; i < call.argc && hash.exists; i++) {
      if (!hash.delete(memberAt(call, hash, i))) continue;
      call.noteField(i);
      removed++;
    }
    call.removed(removed, 'hdel', hash);
    call.reply.integer(removed);
  },

  HEXISTS(call) {
    const hash = call.readable(call.hash, 1);
    if (hash !== null) call.reply.integer(hash.has(call.arg(2)) ? 1 : 0);
  },

  HGET(call) {
    const hash = call.readable(call.hash, 1);
    if (hash === null) return;
    if (hash.get(call.arg(2), call.value)) call.reply.bulk(call.value);
    else call.reply.null();
  },

  HGETALL(call) {
    const hash = call.readable(call.hash, 1);
    if (hash === null) return;
    call.reply.map(hash.length);
    hash.writePairs(call.reply.out);
  },

  HGETDEL(call) {
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    const first = firstField(call, 2);
    if (first === 0) return;
    hash.removeExpiredAmong(call.args, first, call.argc);
    const deleted = new NumberList();
    call.reply.array(call.argc - first);
    for (let i = first; i < call.argc; i++) {
      if (!hash.get(call.arg(i), call.value)) {
        call.reply.null();
        continue;
      }
      call.reply.bulk(call.value);
      hash.delete(call.arg(i));
      deleted.push(i);
    }
    propagateFieldDeletions(call, deleted.all);
    reportFields(call, hash, deleted.all, 'hdel');
  },

  HINCRBY(call) {
    const increment = parseInteger(call.arg(3));
    const exact = Number.isNaN(increment) ? call.int64(3) : 0n;
    if (exact === null) return;
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    const field = call.arg(2);
    const isThere = hash.get(field, call.value);
    const small = (isThere ? parseInteger(call.value) : 0) + increment;
    if (Number.isSafeInteger(small)) {
      digits.end = writeInteger(digits.buffer, 0, small);
      hash.set(field, digits, true);
      call.noteField(2);
      call.changed(1, 'hincrby');
      call.reply.integer(small);
      return;
    }
    const value = isThere ? parseInt64(call.value) : 0n;
    if (value === null) return call.reply.error(HASH_VALUE_IS_NOT_AN_INTEGER);
    const sum = value + (Number.isNaN(increment) ? exact : BigInt(increment));
    if (sum < INT64_MIN || sum > INT64_MAX) return call.reply.error(WOULD_OVERFLOW);
    hash.set(field, Bytes.of(sum.toString()), true);
    call.noteField(2);
    call.changed(1, 'hincrby');
    call.reply.int64(sum);
  },

  HINCRBYFLOAT(call) {
    if (!isShortDecimal(call.arg(3))) {
      const increment = parseLongDouble(call.arg(3));
      if (increment === null) return call.reply.error(NOT_A_FLOAT);
      if (!isFiniteLongDouble(increment)) return call.reply.error(VALUE_IS_NOT_FINITE);
    }
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    const value = hash.get(call.arg(2), call.value) ? call.value : null;
    const text = floatSum(call, value, call.arg(3), HASH_VALUE_IS_NOT_A_FLOAT);
    if (text === null) return;
    hash.set(call.arg(2), text, true);
    propagateFieldValue(call, hash, 2, text);
    call.noteField(2);
    call.changed(1, 'hincrbyfloat');
    call.reply.bulk(text);
  },

  HKEYS(call) {
    const hash = call.readable(call.hash, 1);
    if (hash === null) return;
    call.reply.array(hash.length);
    for (hash.start(); hash.next();) call.reply.bulk(hash.name(call.value));
  },

  HLEN(call) {
    const hash = call.readable(call.hash, 1);
    if (hash !== null) call.reply.integer(hash.storedLength);
  },

  HMGET(call) {
    const hash = call.readable(call.hash, 1);
    if (hash === null) return;
    hash.removeExpiredAmong(call.args, 2, call.argc);
    const replyStart = call.reply.out.length;
    call.reply.array(call.argc - 2);
    for (let i = 2; i < call.argc; i++) {
      call.checkResultSize(call.reply.out.length - replyStart);
      if (hash.get(memberAt(call, hash, i), call.value)) call.reply.bulk(call.value);
      else call.reply.null();
    }
  },

  HMSET(call) {
    if (setFields(call) >= 0) call.reply.ok();
  },

  HRANDFIELD: (call) => replyRandomPairs(call, call.hash, 'withvalues', replyValue),

  HSCAN: (call) => replyScan(call, call.hash, (hash) => call.reply.bulk(hash.value(call.value))),

  HSET(call) {
    const added = setFields(call);
    if (added >= 0) call.reply.integer(added);
  },

  HSETNX(call) {
    const hash = call.writable(call.hash, 1);
    if (hash === null) return;
    if (hash.has(call.arg(2))) return call.reply.integer(0);
    hash.set(call.arg(2), call.arg(3));
    call.noteField(2);
    call.changed(1, 'hset');
    call.reply.integer(1);
  },

  HSTRLEN(call) {
    const hash = call.readable(call.hash, 1);
    if (hash !== null) call.reply.integer(hash.get(call.arg(2), call.value) ? call.value.length : 0);
  },

  HVALS(call) {
    const hash = call.readable(call.hash, 1);
    if (hash === null) return;
    call.reply.array(hash.length);
    for (hash.start(); hash.next();) call.reply.bulk(hash.value(call.value));
  },
};

const replyValue = (call: Call, hash: Call['hash']): void => call.reply.bulk(hash.value(call.value));

/** Buffer for the text of an integer. */
const digits = new Bytes(new Uint8Array(24), 0, 0);

/** Sets the fields that the arguments name. Returns how many are new, or -1 after the error reply. */
function setFields(call: Call): number {
  if (call.argc % 2 !== 0) return call.failWith(-1, wrongArity(replyName(call.spec)));
  const hash = call.writable(call.hash, 1);
  if (hash === null) return -1;
  let added = 0;
  for (let i = 2; i < call.argc; i += 2) if (hash.set(memberAt(call, hash, i, 2), call.arg(i + 1))) added++;
  if (call.node.keyEvents.namesFields) for (let i = 2; i < call.argc; i += 2) call.noteField(i);
  call.changed((call.argc - 2) / 2, 'hset');
  return added;
}
