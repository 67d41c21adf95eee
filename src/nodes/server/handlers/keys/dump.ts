/**
 * DUMP and RESTORE: convert values to bytes in Redis' own format, and back.
 *
 * RESTORE checks the whole payload before it touches the key, so a damaged or malicious payload changes nothing.
 * See storage/rdb/decode.ts for the checks.
 */
import { Bytes, parseInteger } from '../../../../base';
import { BRIEF_BYTES_MAX, propagateDeletion, writeTime, WRONG, type Call, type Handler } from '../../../../parts/call';
import { SYNTAX_ERROR, type generic, type Handlers } from '../../../../commands';
import { fixedWord, NO_EXPIRY, payloadVersion, RDB_VERSION_PACKED_SETS } from '../../../../storage';
import { BAD_PAYLOAD } from '../../error-replies';

const KEY_EXISTS = 'BUSYKEY Target key name already exists.';
const BAD_TTL = 'ERR Invalid TTL value, must be >= 0';
const BAD_IDLE_TIME = 'ERR Invalid IDLETIME value, must be >= 0';
const BAD_FREQUENCY = 'ERR Invalid FREQ value, must be >= 0 and <= 255';
const BAD_DATA = 'ERR Bad data format';

const FREQUENCY_MAX = 255;
const ABSTTL = fixedWord('ABSTTL');
const RESTORE = fixedWord('RESTORE');

/** The options of RESTORE. One object serves all commands. */
const options = {
  mayReplace: false,
  isAbsolute: false,
  /** Seconds since the last access; −1 if not given. */
  idleSeconds: -1,
  /** The counter of the LFU policies; −1 if not given. */
  frequency: -1,
};

export const dumpHandlers = {
  DUMP(call) {
    const record = call.lookup(1);
    if (record === 0) return call.reply.null();
    const { records } = call.keyspace;
    if (records.root(record) !== 0 || records.sizeOf(record) > BRIEF_BYTES_MAX) call.timeAlone();
    const { rdbcompression, 'rdb-version': version } = call.node.settings.values;
    call.dumps.dumpInto(call.reply.out, call.database, record, rdbcompression, version);
  },

  RESTORE(call) {
    if (!parseOptions(call)) return;
    const { database, dumps, keyspace } = call;
    const key = call.arg(1);
    if (!options.mayReplace && database.find(key) !== 0) return call.reply.error(KEY_EXISTS);
    const expiryMs = parseExpiry(call, options.isAbsolute);
    if (expiryMs === WRONG) return;
    if (call.arg(3).length > BRIEF_BYTES_MAX) call.timeAlone();
    if (!dumps.openExclusively(call.arg(3))) return call.reply.error(BAD_PAYLOAD);
    try {
      call.node.statistics.checkedPayloads++;
      if (!dumps.restore(call.stringBytesMax)) return call.reply.error(BAD_DATA);
      if (expiryMs !== NO_EXPIRY && call.expiresAtOnce(expiryMs)) {
        keyspace.expiredKeys++;
        if (options.mayReplace && database.delete(key)) {
          propagateDeletion(call, 1);
          call.changed(1, 'del');
        }
      } else {
        const oldType = call.node.keyEvents.typeToReplace(database, key);
        // These keys have fitted elsewhere, so a cache must not evict them to save time.
        keyspace.compression.receive();
        dumps.store(database, key, expiryMs);
        const { idleSeconds, frequency } = options;
        if (idleSeconds >= 0 || frequency >= 0) keyspace.eviction.setUse(database.peek(key), idleSeconds, frequency);
        if (call.isPropagating) propagateRestore(call, options.isAbsolute ? NO_EXPIRY : expiryMs);
        call.changed(1, 'restore');
        call.node.keyEvents.replaced(database, key, oldType);
      }
      call.reply.ok();
    } finally {
      dumps.discard();
    }
  },
} satisfies Partial<Handlers<typeof generic, Handler>>;

/**
 * Propagates the command with `expiryMs`, if there is one, instead of the time to live. A payload of a version that only
 * Redis or only Valkey reads is replaced by our own. RESTORE-ASKING becomes RESTORE, which every replica knows.
 */
function propagateRestore(call: Call, expiryMs: number): void {
  const isRelative = expiryMs !== NO_EXPIRY;
  const isPortable = payloadVersion(call.arg(3)) <= RDB_VERSION_PACKED_SETS;
  const isAsking = call.spec.name !== 'RESTORE';
  if (isPortable && !isRelative && !isAsking) return;
  const { database, dumps } = call;
  const payload = isPortable ? null : new Bytes(dumps.dump(database, database.peek(call.arg(1)), false));
  const entry = call.propagate(isRelative ? call.argc + 1 : call.argc);
  for (let i = 0; i < call.argc; i++) {
    if (i === 0 && isAsking) entry.fixed(RESTORE);
    else if (i === 2 && isRelative) writeTime(entry, expiryMs);
    else entry.word(i === 3 && payload !== null ? payload : call.arg(i));
  }
  if (isRelative) entry.fixed(ABSTTL);
}

/** Parses the options from the fourth argument on; false after the error reply. */
function parseOptions(call: Call): boolean {
  options.mayReplace = options.isAbsolute = false;
  options.idleSeconds = options.frequency = -1;
  for (let i = 4; i < call.argc; i++) {
    const hasMore = i + 1 < call.argc;
    if (call.is(i, 'replace')) {
      options.mayReplace = true;
    } else if (call.is(i, 'absttl')) {
      options.isAbsolute = true;
    } else if (call.is(i, 'idletime') && hasMore && options.frequency < 0) {
      options.idleSeconds = parseNatural(call, ++i, Infinity, BAD_IDLE_TIME);
      if (options.idleSeconds < 0) return false;
    } else if (call.is(i, 'freq') && hasMore && options.idleSeconds < 0) {
      options.frequency = parseNatural(call, ++i, FREQUENCY_MAX, BAD_FREQUENCY);
      if (options.frequency < 0) return false;
    } else {
      return call.fail(SYNTAX_ERROR);
    }
  }
  return true;
}

/** Argument i as an integer from 0 to `max`; WRONG after the error reply. */
function parseNatural(call: Call, i: number, max: number, error: string): number {
  const value = call.clampedInteger(i);
  if (Number.isNaN(value)) return WRONG;
  if (value >= 0 && value <= max) return value;
  return call.failWith(WRONG, error);
}

/** The time of expiry in ms since the epoch, or NO_EXPIRY; WRONG after the error reply. */
function parseExpiry(call: Call, isAbsolute: boolean): number {
  const fromMs = isAbsolute ? 0 : call.keyspace.nowMs;
  const small = parseInteger(call.arg(2));
  if (small === 0) return NO_EXPIRY;
  if (small > 0 && Number.isSafeInteger(small + fromMs)) return small + fromMs;
  const ttl = Number.isNaN(small) ? call.int64(2) : BigInt(small);
  if (ttl === null) return WRONG;
  if (ttl < 0n) return call.failWith(WRONG, BAD_TTL);
  // Redis adds in 64 bits, so a sum that overflows is a time in the past.
  return Math.max(1, Number(BigInt.asIntN(64, ttl + BigInt(fromMs))));
}
