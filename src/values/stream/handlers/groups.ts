/**
 * Consumer groups: XGROUP, XACK and XPENDING.
 *
 * As in Redis, only two of their changes are visible to WATCH: the creation of a key and the deletion of a group.
 */
import { Bytes } from '../../../base';
import type { Call, Handler } from '../../../parts/call';
import { containerHelp, SYNTAX_ERROR, unknownSubcommandOrArity, type Handlers } from '../../../commands';
import { NumberList, type Address } from '../../../storage';
import type { stream } from '../commands';
import type { Stream } from '../stream';
import { UNKNOWN } from '../stream-groups';
import { StreamId } from '../stream-id';
import { isSign, parseEnd, parseId, parseIdOrExtreme, parseStart } from './arguments';
import { takeStreamNote } from './producers';
import { appendAside, beginAside, endAside, replyDeliveries, replyId, SMALLEST_ID } from './replies';

const GROUP_NEEDS_KEY =
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option ' +
  'to create an empty stream automatically.';
const GROUP_EXISTS = 'BUSYGROUP Consumer Group name already exists';
const ENTRIES_READ_IS_NEGATIVE = 'ERR value for ENTRIESREAD must be positive or -1';

/** The most arguments of XGROUP CREATE. A repeated option can exceed it. */
const CREATE_ARGC_MAX = 8;

const id = new StreamId();
const last = new StreamId();
const name = new Bytes();

export const streamGroupHandlers = {
  XACK(call) {
    if (takeStreamNote(call)) return;
    const stream = call.readable(call.stream, 1);
    if (stream === null) return;
    const group = stream.findGroup(call.arg(2));
    if (group === 0) return call.reply.integer(0);
    for (let i = 3; i < call.argc; i++) if (!parseId(call, i, id)) return;
    let acknowledged = 0;
    for (let i = 3; i < call.argc; i++) {
      id.parse(call.arg(i));
      const entry = stream.groups.findPending(group, id);
      if (entry === 0) continue;
      stream.groups.removePending(group, entry, id);
      acknowledged++;
    }
    call.changed(acknowledged);
    call.reply.integer(acknowledged);
  },

  'XGROUP CREATE'(call) {
    if (!options.parse(call, true)) return;
    const stream = call.writable(call.stream, 2);
    if (stream === null) return;
    if (!stream.exists && !options.makesKey) return call.reply.error(GROUP_NEEDS_KEY);
    if (call.argc > CREATE_ARGC_MAX) return call.reply.error(unknownSubcommandOrArity(call.args, 'XGROUP'));
    if (isSign(call, 4, '$')) {
      if (stream.exists) stream.lastId(id);
      else id.setZero();
    } else if (!parseId(call, 4, id)) {
      return;
    }
    stream.create();
    if (stream.findGroup(call.arg(3)) !== 0) return call.reply.error(GROUP_EXISTS);
    stream.createGroup(call.arg(3), id, possibleEntriesRead(call, stream));
    call.changed(1, 'xgroup-create', 2);
    call.reply.ok();
  },

  'XGROUP CREATECONSUMER'(call) {
    const stream = existing(call);
    const group = stream === null ? 0 : existingGroup(call, stream);
    if (stream === null || group === 0) return;
    if (stream.groups.findConsumer(group, call.arg(4)) !== 0) return call.reply.integer(0);
    stream.groups.createConsumer(group, call.arg(4), call.keyspace.nowMs);
    call.changed(1, 'xgroup-createconsumer', 2);
    call.reply.integer(1);
  },

  'XGROUP DELCONSUMER'(call) {
    const stream = existing(call);
    const group = stream === null ? 0 : existingGroup(call, stream);
    if (stream === null || group === 0) return;
    const { groups } = stream;
    const consumer = groups.findConsumer(group, call.arg(4));
    if (consumer === 0) return call.reply.integer(0);
    const pending = groups.pendingOfConsumer(consumer);
    groups.deleteConsumer(group, consumer);
    call.changed(1, 'xgroup-delconsumer', 2);
    call.reply.integer(pending);
  },

  'XGROUP DESTROY'(call) {
    const stream = existing(call);
    if (stream === null) return;
    const group = stream.findGroup(call.arg(3));
    if (group === 0) return call.reply.integer(0);
    stream.destroyGroup(group);
    call.changed(1, 'xgroup-destroy', 2);
    call.reply.integer(1);
  },

  'XGROUP HELP': containerHelp,

  'XGROUP SETID'(call) {
    if (!options.parse(call, false)) return;
    const stream = existing(call);
    const group = stream === null ? 0 : existingGroup(call, stream);
    if (stream === null || group === 0) return;
    if (call.argc !== 5 && call.argc !== 7) return call.reply.error(unknownSubcommandOrArity(call.args, 'XGROUP'));
    if (isSign(call, 4, '$')) stream.lastId(id);
    else if (!parseIdOrExtreme(call, 4, id)) return;
    stream.groups.setLastId(group, id);
    stream.groups.setEntriesRead(group, possibleEntriesRead(call, stream));
    call.changed(1, 'xgroup-setid', 2);
    call.reply.ok();
  },

  XPENDING(call) {
    if (call.argc === 3) {
      const stream = call.readable(call.stream, 1);
      const group = stream === null ? 0 : pendingGroup(call, stream);
      if (stream !== null && group !== 0) replySummary(call, stream, group);
      return;
    }
    if (!range.parse(call)) return;
    const stream = call.readable(call.stream, 1);
    const group = stream === null ? 0 : pendingGroup(call, stream);
    if (stream !== null && group !== 0) replyPendingRange(call, stream, group);
  },
} satisfies Partial<Handlers<typeof stream, Handler>>;

/** The stream in argument 2, which must exist; null after the error reply. */
function existing(call: Call): Stream | null {
  const stream = call.writable(call.stream, 2);
  if (stream === null || stream.exists) return stream;
  return call.failWith(null, GROUP_NEEDS_KEY);
}

/** The group in argument 3, which must exist; 0 after the error reply. */
function existingGroup(call: Call, stream: Stream): Address {
  const group = stream.findGroup(call.arg(3));
  if (group === 0) call.reply.error(noSuchGroup(call.shortText(3), call.shortText(2)));
  return group;
}

export function noSuchGroup(group: string, key: string): string {
  return `NOGROUP No such consumer group '${group}' for key name '${key}'`;
}

/** The options of XGROUP CREATE and SETID. One object serves all commands. */
class GroupOptions {
  makesKey = false;
  entriesRead = UNKNOWN;

  parse(call: Call, isCreate: boolean): boolean {
    this.makesKey = false;
    this.entriesRead = UNKNOWN;
    for (let i = 5; i < call.argc; i++) {
      if (isCreate && call.is(i, 'mkstream')) {
        this.makesKey = true;
      } else if (i + 1 < call.argc && call.is(i, 'entriesread')) {
        this.entriesRead = call.clampedInteger(++i);
        if (Number.isNaN(this.entriesRead)) return false;
        if (this.entriesRead < 0 && this.entriesRead !== UNKNOWN) return call.fail(ENTRIES_READ_IS_NEGATIVE);
      } else {
        return call.fail(unknownSubcommandOrArity(call.args, 'XGROUP'));
      }
    }
    return true;
  }
}

const options = new GroupOptions();

/**
 * A client cannot say that a group has read more entries than were ever added. Reading can take the count beyond that, so
 * a replay takes any value, and a corrected one is propagated.
 */
function possibleEntriesRead(call: Call, { entriesAdded }: Stream): number {
  if (options.entriesRead <= entriesAdded || call.isReplay) return options.entriesRead;
  if (!call.isPropagating) return entriesAdded;
  const entry = call.propagate(call.argc);
  for (let i = 0; i < call.argc; i++) {
    if (i > 5 && call.is(i - 1, 'entriesread')) entry.integer(entriesAdded);
    else entry.word(call.arg(i));
  }
  return entriesAdded;
}

// ── XPENDING ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** The arguments of XPENDING. One object serves all commands. */
class PendingRange {
  readonly first = new StreamId();
  readonly last = new StreamId();
  minIdleMs = 0;
  limit = 0;
  /** Position of the argument with the consumer's name; 0 for all consumers. */
  consumerAt = 0;

  /** Parses the arguments from 3 on; false after the error reply. */
  parse(call: Call): boolean {
    const { argc } = call;
    if (argc < 6 || argc > 9) return call.fail(SYNTAX_ERROR);
    let at = 3;
    this.minIdleMs = 0;
    if (call.is(at, 'idle')) {
      this.minIdleMs = call.clampedInteger(at + 1);
      if (Number.isNaN(this.minIdleMs)) return false;
      if (argc < 8) return call.fail(SYNTAX_ERROR);
      at += 2;
    }
    this.limit = Math.max(0, call.clampedInteger(at + 2));
    if (Number.isNaN(this.limit)) return false;
    if (!parseStart(call, at, this.first) || !parseEnd(call, at + 1, this.last)) return false;
    this.consumerAt = at + 3 < argc ? at + 3 : 0;
    return true;
  }
}

const range = new PendingRange();

/** The group in argument 2, which must exist; 0 after the error reply. */
export function pendingGroup(call: Call, stream: Stream): Address {
  const group = stream.findGroup(call.arg(2));
  if (group === 0) call.reply.error(noKeyOrGroup(call.shortText(1), call.shortText(2)));
  return group;
}

function noKeyOrGroup(key: string, group: string): string {
  return `NOGROUP No such key '${key}' or consumer group '${group}'`;
}

/** Replies the number of pending entries, their smallest and largest id, and the number for each consumer. */
function replySummary(call: Call, stream: Stream, group: Address): void {
  const { reply } = call;
  const { groups } = stream;
  const count = groups.pendingOfGroup(group);
  reply.array(4);
  reply.integer(count);
  if (count === 0) {
    reply.null();
    reply.null();
    reply.nullArray();
    return;
  }
  const walk = groups.pendingFrom(group, SMALLEST_ID);
  walk.next();
  replyId(reply, walk.id);
  replyId(reply, groups.lastPendingId(group, last));
  const consumers = new NumberList();
  for (const consumer of groups.consumerAddresses(group))
    if (groups.pendingOfConsumer(consumer) > 0) consumers.push(consumer);
  reply.array(consumers.length);
  for (const consumer of consumers.all) {
    reply.array(2);
    reply.bulk(groups.consumerName(consumer, name));
    reply.bulkInteger(groups.pendingOfConsumer(consumer));
  }
}

/** Replies each pending entry in the range: id, consumer, idle time in ms, and number of deliveries. */
function replyPendingRange(call: Call, stream: Stream, group: Address): void {
  const { reply, keyspace } = call;
  const { groups } = stream;
  const { pending } = groups;
  const consumer = range.consumerAt === 0 ? 0 : groups.findConsumer(group, call.arg(range.consumerAt));
  if (range.consumerAt !== 0 && consumer === 0) return reply.emptyArray();
  const walk =
    consumer === 0 ? groups.pendingFrom(group, range.first) : groups.pendingOfConsumerFrom(consumer, range.first);
  const out = beginAside(reply);
  let count = 0;
  while (count < range.limit && walk.next() && walk.id.compare(range.last) <= 0) {
    const idleMs = keyspace.nowMs - pending.delivered(walk.entry);
    const isReleased = pending.consumer(walk.entry) === 0;
    if (!isReleased && range.minIdleMs !== 0 && idleMs < range.minIdleMs) continue;
    reply.array(4);
    replyId(reply, walk.id);
    reply.bulk(groups.consumerName(pending.consumer(walk.entry), name));
    reply.integer(isReleased ? -1 : Math.max(0, idleMs));
    replyDeliveries(reply, pending.deliveries(walk.entry));
    count++;
  }
  const aside = endAside(reply, out);
  reply.array(count);
  appendAside(reply, aside);
}
