/**
 * XINFO: describes a stream, its groups and their consumers.
 *
 * Redis also reports the number of nodes in its radix tree, which we do not have. We report the number of nodes
 * with entries plus one, which is what Redis reports for a stream with at most one such node.
 */
import { Bytes } from '../../../base';
import { NO_SUCH_KEY, type Call, type Handler } from '../../../parts/call';
import { containerHelp, unknownSubcommandOrArity, type Handlers } from '../../../commands';
import type { Address } from '../../../storage';
import type { stream } from '../commands';
import type { Stream } from '../stream';
import { UNKNOWN } from '../stream-groups';
import { StreamId } from '../stream-id';
import { ADDED, DUPLICATES, TRACKED } from '../stream-producers';
import { noSuchGroup } from './groups';
import { LARGEST_ID, replyDeliveries, replyEntry, replyId, replyRange, SMALLEST_ID } from './replies';

/** The default of COUNT for FULL: the most entries of each list. */
const COUNT_DEFAULT = 10;

const id = new StreamId();
const name = new Bytes();

export const streamInfoHandlers = {
  'XINFO CONSUMERS'(call) {
    const stream = existing(call);
    if (stream === null) return;
    const { reply, keyspace } = call;
    const { groups } = stream;
    const group = stream.findGroup(call.arg(3));
    if (group === 0) return reply.error(noSuchGroup(call.shortText(3), call.shortText(2)));
    const consumers = groups.consumerAddresses(group);
    reply.array(consumers.length);
    for (const consumer of consumers) {
      const active = groups.active(consumer);
      reply.map(4);
      reply.text('name');
      reply.bulk(groups.consumerName(consumer, name));
      replyNumber(call, 'pending', groups.pendingOfConsumer(consumer));
      replyNumber(call, 'idle', Math.max(0, keyspace.nowMs - groups.seen(consumer)));
      replyNumber(call, 'inactive', active === UNKNOWN ? -1 : keyspace.nowMs - active);
    }
  },

  'XINFO GROUPS'(call) {
    const stream = existing(call);
    if (stream === null) return;
    const { groups } = stream;
    const found = stream.groupAddresses();
    call.reply.array(found.length);
    for (const group of found) {
      call.reply.map(6);
      call.reply.text('name');
      call.reply.bulk(groups.name(group, name));
      replyNumber(call, 'consumers', groups.consumerCount(group));
      replyNumber(call, 'pending', groups.pendingOfGroup(group));
      replyIdField(call, 'last-delivered-id', groups.lastId(group, id));
      replyNumberOrNull(call, 'entries-read', nullIfUnknown(groups.entriesRead(group)));
      replyNumberOrNull(call, 'lag', stream.lag(group));
    }
  },

  'XINFO HELP': containerHelp,

  'XINFO STREAM'(call) {
    const stream = existing(call);
    if (stream === null) return;
    if (call.argc === 3) return replyInfo(call, stream);
    const isWellFormed = call.is(3, 'full') && (call.argc === 4 || (call.argc === 6 && call.is(4, 'count')));
    if (!isWellFormed) return call.reply.error(unknownSubcommandOrArity(call.args, 'XINFO'));
    const count = call.argc === 4 ? COUNT_DEFAULT : call.clampedInteger(5);
    if (!Number.isNaN(count)) replyFull(call, stream, count < 0 ? COUNT_DEFAULT : count);
  },
} satisfies Partial<Handlers<typeof stream, Handler>>;

/** The stream in argument 2, which must exist; null after the error reply. */
function existing(call: Call): Stream | null {
  const stream = call.readable(call.stream, 2);
  if (stream === null || stream.exists) return stream;
  return call.failWith(null, NO_SUCH_KEY);
}

function replyInfo(call: Call, stream: Stream): void {
  call.reply.map(16);
  replyFigures(call, stream);
  replyNumber(call, 'groups', stream.groupCount);
  call.reply.text('first-entry');
  replyEdge(call, stream, false);
  call.reply.text('last-entry');
  replyEdge(call, stream, true);
}

/** Replies XINFO STREAM FULL. `count` limits each list; 0 means no limit. */
function replyFull(call: Call, stream: Stream, count: number): void {
  const { reply } = call;
  reply.map(15);
  replyFigures(call, stream);
  reply.text('entries');
  replyRange(reply, stream, SMALLEST_ID, LARGEST_ID, count, false);
  const groups = stream.groupAddresses();
  reply.text('groups');
  reply.array(groups.length);
  for (const group of groups) replyGroup(call, stream, group, count);
}

function replyFigures(call: Call, stream: Stream): void {
  replyNumber(call, 'length', stream.length);
  replyNumber(call, 'radix-tree-keys', stream.nodeCount);
  replyNumber(call, 'radix-tree-nodes', stream.nodeCount + 1);
  replyIdField(call, 'last-generated-id', stream.lastId(id));
  replyIdField(call, 'max-deleted-entry-id', stream.maxDeletedId(id));
  replyNumber(call, 'entries-added', stream.entriesAdded);
  replyIdField(call, 'recorded-first-entry-id', stream.firstId(id));
  const { ledger, producers } = stream;
  producers.removeExpired(ledger);
  replyNumber(call, 'idmp-duration', stream.receiptSeconds);
  replyNumber(call, 'idmp-maxsize', stream.receiptsMax);
  replyNumber(call, 'pids-tracked', producers.size(ledger));
  replyNumber(call, 'iids-tracked', producers.counter(ledger, TRACKED));
  replyNumber(call, 'iids-added', producers.counter(ledger, ADDED));
  replyNumber(call, 'iids-duplicates', producers.counter(ledger, DUPLICATES));
}

/** Replies the first or the last entry; null if there is none. */
function replyEdge(call: Call, stream: Stream, isLast: boolean): void {
  const walk = stream.range(SMALLEST_ID, LARGEST_ID, isLast);
  if (walk.next()) replyEntry(call.reply, walk);
  else call.reply.null();
}

function replyGroup(call: Call, stream: Stream, group: Address, count: number): void {
  const { reply } = call;
  const { groups } = stream;
  const { pending } = groups;
  reply.map(8);
  reply.text('name');
  reply.bulk(groups.name(group, name));
  replyIdField(call, 'last-delivered-id', groups.lastId(group, id));
  replyNumberOrNull(call, 'entries-read', nullIfUnknown(groups.entriesRead(group)));
  replyNumberOrNull(call, 'lag', stream.lag(group));
  replyNumber(call, 'pel-count', groups.pendingOfGroup(group));
  replyNumber(call, 'nacked-count', pending.order.releasedCount(group));
  reply.text('pending');
  const left = atMost(groups.pendingOfGroup(group), count);
  const walk = groups.pendingFrom(group, SMALLEST_ID);
  reply.array(left);
  for (let i = 0; i < left; i++) {
    walk.next();
    reply.array(4);
    replyId(reply, walk.id);
    reply.bulk(groups.consumerName(pending.consumer(walk.entry), name));
    reply.integer(pending.delivered(walk.entry));
    replyDeliveries(reply, pending.deliveries(walk.entry));
  }
  const consumers = groups.consumerAddresses(group);
  reply.text('consumers');
  reply.array(consumers.length);
  for (const consumer of consumers) replyConsumer(call, stream, consumer, count);
}

function replyConsumer(call: Call, { groups }: Stream, consumer: Address, count: number): void {
  const { reply } = call;
  const { pending } = groups;
  reply.map(5);
  reply.text('name');
  reply.bulk(groups.consumerName(consumer, name));
  reply.text('seen-time');
  reply.integer(groups.seen(consumer));
  reply.text('active-time');
  reply.integer(groups.active(consumer));
  replyNumber(call, 'pel-count', groups.pendingOfConsumer(consumer));
  reply.text('pending');
  const left = atMost(groups.pendingOfConsumer(consumer), count);
  const walk = groups.pendingOfConsumerFrom(consumer, SMALLEST_ID);
  reply.array(left);
  for (let i = 0; i < left; i++) {
    walk.next();
    reply.array(3);
    replyId(reply, walk.id);
    reply.integer(pending.delivered(walk.entry));
    replyDeliveries(reply, pending.deliveries(walk.entry));
  }
}

/** Replies a field with a number. */
function replyNumber(call: Call, what: string, value: number): void {
  call.reply.text(what);
  call.reply.integer(value);
}

function nullIfUnknown(count: number): number | null {
  return count === UNKNOWN ? null : count;
}

/** Replies a field with a number, or null if that is unknown. */
function replyNumberOrNull(call: Call, what: string, value: number | null): void {
  call.reply.text(what);
  if (value === null) call.reply.null();
  else call.reply.integer(value);
}

function replyIdField(call: Call, what: string, value: StreamId): void {
  call.reply.text(what);
  replyId(call.reply, value);
}

function atMost(count: number, limit: number): number {
  return limit === 0 ? count : Math.min(count, limit);
}
