/**
 * INCREX: adds to a counter within bounds and sets its expiry, which is all that a rate limiter needs.
 *
 * The rules are the same for integers and floats (arithmetic.ts). A sum beyond a bound changes nothing, not even the
 * expiry, unless SATURATE makes the bound the result. The result is propagated as SET.
 */
import { KEEPTTL, propagateDeletion, propagateString, SET, WRONG, type Call } from '../../../parts/call';
import { SYNTAX_ERROR } from '../../../commands';
import { KEEP_EXPIRY, NO_EXPIRY, type Address } from '../../../storage';
import { FLOATS, INTEGERS, type Arithmetic } from './arithmetic';
import { expiresAtOnce, expiryOfOption, isTimeOption } from './set-options';

const INCREMENT_IS_INFINITE = 'ERR BYFLOAT increment cannot be Infinity';
const VALUE_IS_INFINITE = 'ERR value cannot be Infinity';
const BOUNDS_CROSS = "ERR LBOUND can't be greater than UBOUND";
const ENX_NEEDS_EXPIRY = 'ERR ENX flag requires an expiration';

/** One object serves all commands. A position is that of the value of an option, or 0 without the option. */
const options = {
  incrementAt: 0,
  lowerAt: 0,
  upperAt: 0,
  timeAt: 0,
  isFloat: false,
  saturates: false,
  persists: false,
  /** ENX: an existing expiry stays. */
  keepsExpiry: false,
};

export function addWithinBounds(call: Call): void {
  const isWellFormed = readOptions(call);
  if (options.isFloat) checkAndAdd(call, FLOATS, isWellFormed);
  else checkAndAdd(call, INTEGERS, isWellFormed);
}

/** Returns false at the first word that does not fit. */
function readOptions(call: Call): boolean {
  options.incrementAt = options.lowerAt = options.upperAt = options.timeAt = 0;
  options.isFloat = options.saturates = options.persists = options.keepsExpiry = false;
  for (let i = 2; i < call.argc; i++) {
    const word = call.arg(i);
    const hasExpiry = options.persists || options.timeAt !== 0;
    if (word.is('saturate') && !options.saturates) options.saturates = true;
    else if (word.is('enx') && !options.keepsExpiry && !options.persists) options.keepsExpiry = true;
    else if (word.is('persist') && !options.keepsExpiry && !hasExpiry) options.persists = true;
    else if (i + 1 === call.argc) return false;
    else if (word.is('lbound') && options.lowerAt === 0) options.lowerAt = ++i;
    else if (word.is('ubound') && options.upperAt === 0) options.upperAt = ++i;
    else if (isTimeOption(word) && !hasExpiry) options.timeAt = ++i;
    else if ((word.is('byint') || word.is('byfloat')) && options.incrementAt === 0) {
      options.isFloat = word.is('byfloat');
      options.incrementAt = ++i;
    } else return false;
  }
  return true;
}

/** The checks have the order of Redis, in which a bad increment comes before a later word that does not fit. */
function checkAndAdd<T>(call: Call, numbers: Arithmetic<T>, isWellFormed: boolean): void {
  const { reply } = call;
  const { incrementAt, lowerAt, upperAt, timeAt } = options;
  const increment = incrementAt === 0 ? numbers.one : numbers.parse(call.arg(incrementAt));
  if (increment === null) return reply.error(`ERR Increment ${numbers.isInvalid}`);
  if (!numbers.isFinite(increment)) return reply.error(INCREMENT_IS_INFINITE);
  if (!isWellFormed) return reply.error(SYNTAX_ERROR);
  const lower = lowerAt === 0 ? numbers.min : numbers.parse(call.arg(lowerAt));
  if (lower === null) return reply.error(`ERR LBOUND ${numbers.isInvalid}`);
  const upper = upperAt === 0 ? numbers.max : numbers.parse(call.arg(upperAt));
  if (upper === null) return reply.error(`ERR UBOUND ${numbers.isInvalid}`);
  if (numbers.isLess(upper, lower)) return reply.error(BOUNDS_CROSS);
  if (options.keepsExpiry && timeAt === 0) return reply.error(ENX_NEEDS_EXPIRY);
  const expiryAtMs = timeAt !== 0 ? expiryOfOption(call, timeAt) : options.persists ? NO_EXPIRY : KEEP_EXPIRY;
  if (Number.isNaN(expiryAtMs)) return;
  const record = call.findString(1);
  if (record === WRONG) return;
  const value = record === 0 ? numbers.zero : numbers.parse(call.stringOf(record));
  if (value === null) return reply.error(`ERR value ${numbers.isInvalid}`);
  if (!numbers.isFinite(value)) return reply.error(VALUE_IS_INFINITE);

  const sum = numbers.add(value, increment);
  const isBelow = sum === null ? numbers.isLess(increment, numbers.zero) : numbers.isLess(sum, lower);
  const isWithin = sum !== null && !isBelow && !numbers.isLess(upper, sum);
  if (!isWithin && !options.saturates) return replyResult(call, numbers, value, numbers.zero);
  const result = isWithin ? sum : isBelow ? lower : upper;
  const applied = numbers.subtract(result, value);
  if (applied === null) return reply.error(numbers.stepIsTooLarge);
  store(call, numbers, record, result, expiryAtMs);
  replyResult(call, numbers, result, applied);
}

function replyResult<T>(call: Call, numbers: Arithmetic<T>, value: T, applied: T): void {
  call.reply.array(2);
  numbers.reply(call, value);
  numbers.reply(call, applied);
}

function store<T>(call: Call, numbers: Arithmetic<T>, record: Address, value: T, wantedExpiryMs: number): void {
  const { database } = call;
  const key = call.arg(1);
  const hadExpiry = record !== 0 && call.keyspace.records.expiry(record) !== NO_EXPIRY;
  const expiryAtMs = options.keepsExpiry && hadExpiry ? KEEP_EXPIRY : wantedExpiryMs;
  if (expiresAtOnce(call, expiryAtMs)) {
    if (record === 0) return;
    database.delete(key);
    propagateDeletion(call, 1);
    return call.changed(1, 'del');
  }
  numbers.store(call, record, value);
  call.changed(1, numbers.event);
  if (expiryAtMs > NO_EXPIRY || (expiryAtMs === NO_EXPIRY && hadExpiry)) {
    database.setExpiry(database.peek(key), expiryAtMs);
    call.notify(expiryAtMs === NO_EXPIRY ? 'persist' : 'expire');
  }
  if (!call.isPropagating) return;
  const text = call.stringOf(database.peek(key));
  if (expiryAtMs === KEEP_EXPIRY) call.propagate(4).fixed(SET).word(key).word(text).fixed(KEEPTTL);
  else if (expiryAtMs === NO_EXPIRY) call.propagate(3).fixed(SET).word(key).word(text);
  else propagateString(call, text, expiryAtMs);
}
