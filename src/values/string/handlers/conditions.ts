/**
 * Commands that depend on the value of a string: the conditions IFEQ, IFNE, IFDEQ and IFDNE of SET and DELEX, and DIGEST,
 * which returns the hash that IFDEQ and IFDNE expect. With them a client can change a value only if no other client has
 * changed it, without WATCH.
 *
 * They came with Redis 8.4 (DELIFEQ with Valkey 9.0). What they propagate has no condition, so that older replicas can
 * follow.
 */
import type { Bytes } from '../../../base';
import { propagateDeletion, WRONG, type Call, type Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { TYPE_STRING, type Address } from '../../../storage';
import type { string } from '../commands';
import { xxh3 } from '../xxh3';

const BAD_CONDITION = 'ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE';
const BAD_DIGEST = 'ERR must be exactly 16 hexadecimal characters';
const CONDITION_NEEDS_STRING = 'ERR Key should be of string type if conditions are specified';

export const NO_COMPARISON = 0;
/** The value equals the argument. */
const EQUAL = 1;
const DIFFERENT = 2;
/** The hash of the value equals the argument. */
const DIGEST_EQUAL = 3;
const DIGEST_DIFFERENT = 4;

const DIGEST_LENGTH = 16;

export const stringConditionHandlers = {
  DELEX(call) {
    if (call.argc !== 2 && call.argc !== 4) return call.wrongArity();
    const record = call.lookup(1);
    if (record === 0) return call.reply.integer(0);
    if (call.argc > 2) {
      if (call.keyspace.records.type(record) !== TYPE_STRING) return call.reply.error(CONDITION_NEEDS_STRING);
      const comparison = comparisonOf(call.arg(2));
      if (comparison === NO_COMPARISON) return call.reply.error(BAD_CONDITION);
      if (!isComparable(call, record, comparison, 3)) return;
      if (!isMet(call, record, comparison, 3)) return call.reply.integer(0);
    }
    deleteKey(call);
  },

  DELIFEQ(call) {
    const record = call.findString(1);
    if (record === WRONG) return;
    if (record === 0 || !isMet(call, record, EQUAL, 2)) return call.reply.integer(0);
    deleteKey(call);
  },

  DIGEST(call) {
    const record = call.lookupString(1);
    if (record === WRONG) return;
    if (record === 0) call.reply.null();
    else call.reply.text(digestOf(call.stringOf(record)));
  },
} satisfies Partial<Handlers<typeof string, Handler>>;

function deleteKey(call: Call): void {
  call.database.delete(call.arg(1));
  propagateDeletion(call, 1);
  call.changed(1, 'del');
  call.reply.integer(1);
}

/** The comparison that an option names, or `NO_COMPARISON`. */
export function comparisonOf(word: Bytes): number {
  if (word.is('ifeq')) return EQUAL;
  if (word.is('ifne')) return DIFFERENT;
  if (word.is('ifdeq')) return DIGEST_EQUAL;
  return word.is('ifdne') ? DIGEST_DIFFERENT : NO_COMPARISON;
}

/** Whether argument i can be compared with the string `record` (0: none); false after the error reply. */
export function isComparable(call: Call, record: Address, comparison: number, i: number): boolean {
  if (record === 0 || comparison < DIGEST_EQUAL || call.arg(i).length === DIGEST_LENGTH) return true;
  return call.fail(BAD_DIGEST);
}

/** Whether the string `record` (0: none) meets the condition with argument i. A missing key differs from everything. */
export function isMet(call: Call, record: Address, comparison: number, i: number): boolean {
  const mustDiffer = comparison === DIFFERENT || comparison === DIGEST_DIFFERENT;
  if (record === 0) return mustDiffer;
  const value = call.stringOf(record);
  const expected = call.arg(i);
  const isEqual = comparison < DIGEST_EQUAL ? expected.equals(value) : expected.is(digestOf(value));
  return isEqual !== mustDiffer;
}

function digestOf(value: Bytes): string {
  return xxh3(value).toString(16).padStart(DIGEST_LENGTH, '0');
}
