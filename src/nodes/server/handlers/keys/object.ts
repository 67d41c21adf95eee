/**
 * OBJECT: how values are stored and used.
 *
 * Encodings are reported with Redis' names and are the real ones. Our keys never share a value. Small integers
 * still report the reference count that Redis gives to the objects that all keys share, because tools expect it. A
 * key's access stamp holds either the time of its last use or, under an LFU policy, its access frequency, never
 * both.
 */
import { parseInteger } from '../../../../base';
import type { Call, Handler } from '../../../../parts/call';
import { containerHelp, type generic, type Handlers } from '../../../../commands';
import { ENCODING_INT, ENCODING_NAMES } from '../../../../storage';

/** Redis keeps one shared object for each integer from 0 to this. */
const SHARED_INTEGER_MAX = 9999;
/** The reference count of shared objects. */
const SHARED_COUNT = 2 ** 31 - 1;

const SWITCHING =
  'Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.';
const NOT_LFU = `ERR An LFU maxmemory policy is not selected, access frequency not tracked. ${SWITCHING}`;
const LFU = `ERR An LFU maxmemory policy is selected, idle time not tracked. ${SWITCHING}`;

export const objectHandlers = {
  'OBJECT ENCODING'(call) {
    const record = call.peek(2);
    if (record === 0) return call.reply.null();
    call.reply.text(ENCODING_NAMES[call.keyspace.records.encoding(record)]);
  },

  'OBJECT FREQ'(call) {
    const record = call.peek(2);
    if (record === 0) return call.reply.null();
    if (!isLfuSelected(call)) return call.reply.error(NOT_LFU);
    call.reply.integer(call.keyspace.eviction.frequency(call.keyspace.records.access(record)));
  },

  'OBJECT IDLETIME'(call) {
    const record = call.peek(2);
    if (record === 0) return call.reply.null();
    if (isLfuSelected(call)) return call.reply.error(LFU);
    call.reply.integer(call.keyspace.idleSeconds(record));
  },

  'OBJECT REFCOUNT'(call) {
    const record = call.peek(2);
    if (record === 0) return call.reply.null();
    const isInteger = call.keyspace.records.encoding(record) === ENCODING_INT;
    const value = isInteger ? parseInteger(call.stringOf(record)) : NaN;
    call.reply.integer(value >= 0 && value <= SHARED_INTEGER_MAX ? SHARED_COUNT : 1);
  },

  'OBJECT HELP': containerHelp,
} satisfies Partial<Handlers<typeof generic, Handler>>;

function isLfuSelected(call: Call): boolean {
  return call.keyspace.eviction.countsUses;
}
