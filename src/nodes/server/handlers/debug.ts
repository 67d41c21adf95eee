/**
 * DEBUG: tools for tests of servers and clients, not for normal use.
 *
 * The dispatch checks whether a client may use it (`enable-debug-command`). As in Redis, invalid numbers count as 0
 * here.
 */
import { ascii, CacheError, globMatch, parseMemory } from '../../../base';
import { NO_SUCH_KEY } from '../../../parts/call';
import { containerHelp, type Handlers, type server } from '../../../commands';
import { REDIS_VERSION } from '../../../net';
import { NOT_IN_TRANSACTION } from '../../../parts/sessions';
import { Digests, ENCODING_NAMES, ENCODING_QUICKLIST, type Address } from '../../../storage';
import type { NodeCall, NodeHandler } from '../node-call';

const NOT_IN_RESP2 = 'ERR RESP2 is not supported by this command';
const NO_APPEND_ONLY_FILE = 'ERR there is no append-only file (appendonly no)';
const BAD_RELOAD_OPTION = 'ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.';
const CANNOT_RELOAD = 'ERR Error trying to load the RDB dump, check server logs.';
const NO_OLDER_DATA = 'ERR a member of a group cannot load older data; restore a backup instead';
const ATTRIBUTE_OF_ONE_PAIR = ascii('|1\r\n');
const BIG_NUMBER = '1234567999999999999999999999999999999';

type ServerHandlers = Handlers<typeof server, NodeHandler>;

export const debugHandlers: Pick<ServerHandlers, Extract<keyof ServerHandlers, `DEBUG ${string}`>> = {
  'DEBUG DIGEST'(call) {
    call.reply.simple(digestsOf(call).ofAll());
  },

  'DEBUG DIGEST-VALUE'(call) {
    const digests = digestsOf(call);
    call.reply.array(call.argc - 2);
    for (let i = 2; i < call.argc; i++) {
      call.reply.simple(digests.ofValue(call.database, call.database.peek(call.arg(i))));
    }
  },

  'DEBUG ERROR'(call) {
    call.reply.error(call.text(2));
  },

  'DEBUG HELP': containerHelp,

  'DEBUG LOADAOF'(call) {
    const { persistence } = call.node;
    if (persistence.appendOnly.state !== 'on') return call.reply.error(NO_APPEND_ONLY_FILE);
    if (!call.mayBlock) return call.reply.error(NOT_IN_TRANSACTION);
    replyAfterLoading(call, true, () => persistence.reloadAppendOnly());
  },

  'DEBUG LOG'(call) {
    call.node.world.log('warning', `DEBUG LOG: ${call.text(2)}`);
    call.reply.ok();
  },

  'DEBUG OBJECT'(call) {
    const { keyspace } = call;
    // As in Redis, it shows a key that has expired and is not deleted yet.
    const { expiredKeyPolicy } = keyspace;
    keyspace.expiredKeyPolicy = 'keep';
    const record = call.database.peek(call.arg(2));
    keyspace.expiredKeyPolicy = expiredKeyPolicy;
    if (record === 0) return call.reply.error(NO_SUCH_KEY);
    const encoding = keyspace.records.encoding(record);
    const length = call.dumps.valueBytes(call.database, record, call.node.settings.values.rdbcompression);
    call.reply.simple(
      `Value at:0x${record.toString(16)} refcount:1 encoding:${ENCODING_NAMES[encoding]} serializedlength:${length} ` +
        `lru:${keyspace.records.access(record)} lru_seconds_idle:${keyspace.idleSeconds(record)}` +
        (encoding === ENCODING_QUICKLIST ? describeNodes(call, record) : ''),
    );
  },

  'DEBUG PROTOCOL'(call) {
    const name = call.shortText(2).toLowerCase();
    if (Object.hasOwn(SAMPLES, name)) SAMPLES[name](call);
    else call.reply.error(`ERR Wrong protocol type name. Please use one of the following: ${SAMPLE_NAMES}`);
  },

  'DEBUG QUICKLIST-PACKED-THRESHOLD'(call) {
    if (Number(parseMemory(call.shortText(2)) ?? Infinity) < 2 ** 32) call.reply.ok();
    else call.reply.error('ERR argument must be a memory value bigger than 1 and smaller than 4gb');
  },

  'DEBUG RELOAD'(call) {
    let saves = true;
    let keepsKeys = false;
    let replaces = false;
    for (let i = 2; i < call.argc; i++) {
      if (call.is(i, 'nosave')) saves = false;
      else if (call.is(i, 'noflush')) keepsKeys = true;
      else if (call.is(i, 'merge')) replaces = true;
      else return call.reply.error(BAD_RELOAD_OPTION);
    }
    const { controlPlane, persistence } = call.node;
    if (!saves && controlPlane !== null) return call.reply.error(NO_OLDER_DATA);
    if (saves && persistence.saves.save() !== null) return call.reply.error('ERR');
    replyAfterLoading(call, saves, () => persistence.reload(keepsKeys, replaces));
  },

  'DEBUG SET-ACTIVE-EXPIRE'(call) {
    call.node.activeExpiry = (Number.parseInt(call.shortText(2), 10) || 0) !== 0;
    call.reply.ok();
  },

  'DEBUG SET-DISABLE-DENY-SCRIPTS'(call) {
    call.node.scripting.runner.bridge.allowsDebug = !call.is(2, '0');
    call.reply.ok();
  },

  'DEBUG SLEEP'(call) {
    const seconds = Number.parseFloat(call.shortText(2));
    if (Number.isFinite(seconds) && seconds > 0) blockProcess(seconds * 1000);
    call.reply.ok();
  },

  'DEBUG STRINGMATCH-LEN'(call) {
    const pattern = call.arg(2);
    const text = call.arg(3);
    const fits = globMatch(pattern.buffer, pattern.start, pattern.end, text.buffer, text.start, text.end, false);
    call.reply.integer(fits ? 1 : 0);
  },
};

/** A sample reply for each RESP type. The values are those of Redis, because tests of clients expect them. */
const SAMPLES: Readonly<Record<string, NodeHandler>> = {
  string: ({ reply }) => reply.text('Hello World'),
  integer: ({ reply }) => reply.integer(12345),
  double: ({ reply }) => reply.double(3.141),
  bignum: ({ reply }) => reply.bigNumber(BIG_NUMBER),
  null: ({ reply }) => reply.null(),
  array({ reply }) {
    reply.array(3);
    for (let i = 0; i < 3; i++) reply.integer(i);
  },
  set({ reply }) {
    reply.set(3);
    for (let i = 0; i < 3; i++) reply.integer(i);
  },
  map({ reply }) {
    reply.map(3);
    for (let i = 0; i < 3; i++) {
      reply.integer(i);
      reply.boolean(i === 1);
    }
  },
  attrib({ reply }) {
    if (reply.protocol === 3) {
      reply.raw(ATTRIBUTE_OF_ONE_PAIR);
      reply.text('key-popularity');
      reply.array(2);
      reply.text('key:123');
      reply.integer(90);
    }
    reply.text('Some real reply following the attribute');
  },
  push({ reply }) {
    if (reply.protocol !== 3) return reply.error(NOT_IN_RESP2);
    reply.push(2);
    reply.text('server-cpu-usage');
    reply.integer(42);
    reply.text('Some real reply following the push reply');
  },
  verbatim: ({ reply }) => reply.verbatim('This is a verbatim\nstring'),
  true: ({ reply }) => reply.boolean(true),
  false: ({ reply }) => reply.boolean(false),
};

const SAMPLE_NAMES = Object.keys(SAMPLES).join('|');

/** The additional fields of DEBUG OBJECT for a large list. Nodes are never compressed here. */
function describeNodes(call: NodeCall, record: Address): string {
  const { list } = call;
  list.open(call.database, call.arg(2), record);
  const { nodeCount } = list;
  let bytes = 0;
  for (let i = 0; i < nodeCount; i++) bytes += list.node(i).length;
  const limit = call.keyspace.limits['list-max-listpack-size'];
  return (
    ` ql_nodes:${nodeCount} ql_avg_node:${(list.length / nodeCount).toFixed(2)} ql_listpack_max:${limit}` +
    ` ql_compressed:0 ql_uncompressed_size:${bytes}`
  );
}

/**
 * Loads files and replies OK, or an error if that fails. Loading can run commands with the same Call object, so
 * its fields are taken from it first.
 * @param isCurrent whether the files have the present data
 */
function replyAfterLoading({ mayBlock, node, reply }: NodeCall, isCurrent: boolean, load: () => void): void {
  try {
    load();
    reply.ok();
    if (isCurrent) return;
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    node.world.log('warning', error.message);
    reply.error(CANNOT_RELOAD);
  }
  if (mayBlock) node.persistence.dataReplaced();
  else node.tasks.betweenCommands(() => node.persistence.dataReplaced());
}

/** Blocks the whole process, which is the purpose of DEBUG SLEEP. */
function blockProcess(durationMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs);
}

/** Operators compare digests across an upgrade. So they follow a newer Redis only if `redis-version` asks for one. */
function digestsOf({ keyspace, node }: NodeCall): Digests {
  const version = node.settings.values['redis-version'];
  return new Digests(keyspace, version === REDIS_VERSION ? undefined : version);
}
