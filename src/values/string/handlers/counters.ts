/**
 * Counters: INCR, DECR, INCRBY, DECRBY and INCRBYFLOAT, on values that are numbers written as text.
 *
 * Integers within ±2^53 are added as JavaScript numbers and written straight into the keyspace. The rest of int64
 * takes the slow path with BigInt, as do all errors.
 */
import { Bytes, INT64_MAX, INT64_MIN, parseInt64, parseInteger } from '../../../base';
import {
  floatSum,
  KEEPTTL,
  NOT_A_FLOAT,
  SET,
  WOULD_OVERFLOW,
  WRONG,
  type Call,
  type Handler,
} from '../../../parts/call';
import { NOT_AN_INTEGER, type Handlers } from '../../../commands';
import { KEEP_EXPIRY, type Address } from '../../../storage';
import type { string } from '../commands';

const DECREMENT_WOULD_OVERFLOW = 'ERR decrement would overflow';

export const counterHandlers = {
  INCR: (call) => add(call, 1),
  DECR: (call) => add(call, -1),

  INCRBY(call) {
    const increment = parseInteger(call.arg(2));
    if (!Number.isNaN(increment)) {
      add(call, increment);
      return;
    }
    const exact = call.int64(2);
    if (exact !== null) addBigInt(call, call.findString(1), exact);
  },

  DECRBY(call) {
    const decrement = parseInteger(call.arg(2));
    if (!Number.isNaN(decrement)) {
      add(call, -decrement);
      return;
    }
    const exact = call.int64(2);
    if (exact === null) return;
    if (exact === INT64_MIN) call.reply.error(DECREMENT_WOULD_OVERFLOW);
    else addBigInt(call, call.findString(1), -exact);
  },

  INCRBYFLOAT(call) {
    const record = call.findString(1);
    if (record === WRONG) return;
    const text = floatSum(call, record === 0 ? null : call.stringOf(record), call.arg(2), NOT_A_FLOAT);
    if (text === null) return;
    call.strings.setText(call.database, call.arg(1), record, text);
    // Propagates the sum, because floats can add up to a different result on another machine.
    if (call.isPropagating) call.propagate(4).fixed(SET).word(call.arg(1)).word(text).fixed(KEEPTTL);
    call.changed(1, 'incrbyfloat');
    call.reply.bulk(text);
  },
} satisfies Partial<Handlers<typeof string, Handler>>;

function add(call: Call, increment: number): void {
  const record = call.findString(1);
  if (record === WRONG) return;
  const sum = (record === 0 ? 0 : parseInteger(call.stringOf(record))) + increment;
  if (!Number.isSafeInteger(sum)) {
    addBigInt(call, record, BigInt(increment));
    return;
  }
  call.strings.setInteger(call.database, call.arg(1), record, sum);
  call.changed(1, 'incrby');
  call.reply.integer(sum);
}

/** The same for any int64; also replies the error if the value is not an integer. */
function addBigInt(call: Call, record: Address, increment: bigint): void {
  if (record === WRONG) return;
  const value = record === 0 ? 0n : parseInt64(call.stringOf(record));
  if (value === null) {
    call.reply.error(NOT_AN_INTEGER);
    return;
  }
  const sum = value + increment;
  if (sum < INT64_MIN || sum > INT64_MAX) {
    call.reply.error(WOULD_OVERFLOW);
    return;
  }
  call.strings.set(call.database, call.arg(1), Bytes.of(sum.toString()), KEEP_EXPIRY);
  call.changed(1, 'incrby');
  call.reply.int64(sum);
}
