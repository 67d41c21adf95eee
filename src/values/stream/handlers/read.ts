/**
 * XREAD and XREADGROUP: return the entries of several streams after an id for each, and block if requested.
 *
 * XREADGROUP reads for a consumer of a group. With the id ">" it delivers entries that the group has not delivered
 * yet; these are pending from then on. With another id it returns the entries that are already pending for this
 * consumer, including those that have been deleted. With CLAIM, ">" first takes the pending entries of any consumer
 * that have been idle for long enough (claim-order.ts). A blocked command then also runs again when the next one will be.
 *
 * All keys, groups and ids are checked before anything is changed, so an error in the last of them changes nothing.
 * "$" means the last id at the time of the call, even if the command is run again after it was blocked. "+" asks
 * for the last entry.
 */
import type { Bytes, Output } from '../../../base';
import type { Call, Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { TYPE_STREAM, type Address } from '../../../storage';
import type { stream } from '../commands';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import { isSign, parseId } from './arguments';
import { ConsumerArguments } from './effects';
import { NO_CLAIM, NO_WAIT, ReadOptions } from './read-options';
import {
  appendAside,
  beginAside,
  endAside,
  LARGEST_ID,
  replyDeliveries,
  replyEntry,
  replyEntryOf,
  replyId,
} from './replies';

const NEW_NOT_FOR_XREAD =
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.';

/** With CLAIM, each entry also has its idle time and its number of earlier deliveries. */
const CLAIM_DETAILS = 2;

/** Writes the list of entries of each stream, and knows when a limit of the command is reached. */
class EntryLists {
  /** The entries of the current list, and of all lists. */
  private count = 0;
  private total = 0;
  private bytesBefore = 0;

  reset(): void {
    this.total = 0;
  }

  /** Whether a reply of this size takes no more entries. The first entry always fits. */
  isFull(bytes: number): boolean {
    const { bytesMax, entriesMax } = options;
    return this.total > 0 && (this.total === entriesMax || (bytesMax > 0 && bytes >= bytesMax));
  }

  /** Replies the key in argument i: in RESP2 as the first part of a pair. Returns the output for `end`. */
  begin(call: Call, i: number): Output {
    const { reply } = call;
    if (reply.protocol === 2) reply.array(2);
    reply.bulk(call.arg(i));
    this.count = 0;
    this.bytesBefore = reply.out.length;
    return beginAside(reply);
  }

  /** Counts an entry that was written. Returns whether the list takes another one. */
  added({ reply }: Call): boolean {
    this.count++;
    this.total++;
    return this.count !== options.limit && !this.isFull(this.bytesBefore + reply.out.length);
  }

  end({ reply }: Call, out: Output): void {
    const aside = endAside(reply, out);
    reply.array(this.count);
    appendAside(reply, aside);
  }
}

/** The search for entries that CLAIM takes. */
const claims = {
  /** So many entries at the head of the current group's order were deleted from the stream. They stay pending. */
  skipped: 0,
  /** The earliest time of delivery among the entries that are too recent, in all groups so far. */
  soonestMs: 0,
};

const lists = new EntryLists();
const options = new ReadOptions();
const reader = new ConsumerArguments();
const after = new StreamId();
const other = new StreamId();

export const streamReadHandlers = {
  XREAD(call) {
    if (options.parse(call, false) && checkKeys(call)) replyStreams(call, readStream);
  },

  XREADGROUP(call) {
    call.propagateNothing();
    if (options.parse(call, true) && checkKeys(call)) replyStreams(call, readGroup);
  },
} satisfies Partial<Handlers<typeof stream, Handler>>;

/** Checks all keys, groups and ids; false after the error reply. */
function checkKeys(call: Call): boolean {
  const { keysAt, keyCount, groupAt } = options;
  for (let i = keysAt; i < keysAt + keyCount; i++) {
    const stream = call.readable(call.stream, i);
    if (stream === null) return false;
    if (groupAt !== 0 && stream.findGroup(call.arg(groupAt)) === 0)
      return call.fail(noGroup(call.shortText(i), call.shortText(groupAt)));
    const idAt = i + keyCount;
    if (isSign(call, idAt, '$') || isSign(call, idAt, '+')) {
      if (groupAt !== 0) return call.fail(notForGroups(call.shortText(idAt)));
    } else if (isSign(call, idAt, '>')) {
      if (groupAt === 0) return call.fail(NEW_NOT_FOR_XREAD);
    } else if (!parseId(call, idAt, after)) {
      return false;
    }
  }
  return true;
}

/** Replies what `read` finds in each stream, or blocks. */
function replyStreams(call: Call, read: (call: Call, stream: Stream, i: number) => boolean): void {
  const { reply } = call;
  const { keysAt, keyCount } = options;
  const out = beginAside(reply);
  let found = 0;
  lists.reset();
  claims.soonestMs = call.keyspace.nowMs;
  for (let i = keysAt; i < keysAt + keyCount && !lists.isFull(reply.out.length); i++) {
    // Each delivery so far has been propagated, so the command may end here.
    call.checkResultSize(reply.out.length);
    const stream = call.readable(call.stream, i);
    if (stream !== null && stream.exists && read(call, stream, i)) found++;
  }
  const aside = endAside(reply, out);
  if (found > 0 && reply.protocol === 3) reply.map(found);
  else if (found > 0) reply.array(found);
  appendAside(reply, aside);
  if (found === 0) waitOrReplyNull(call);
}

function waitOrReplyNull(call: Call): void {
  const { keysAt, keyCount, timeoutMs, groupAt } = options;
  if (timeoutMs === NO_WAIT || !call.mayBlock) return call.reply.nullArray();
  call.block({
    firstKey: keysAt,
    keyCount,
    timeoutMs,
    type: TYPE_STREAM,
    wakesOnDeletion: groupAt !== 0,
    replacementOf: (i) => latestId(call, i),
  });
  if (options.minIdleMs !== NO_CLAIM)
    call.node.blocking.retryAt(call.session.parked!, claims.soonestMs + options.minIdleMs);
}

/** The id that argument i means at present if it is "$"; else null. */
function latestId(call: Call, i: number): Bytes | null {
  const { keysAt, keyCount } = options;
  if (i < keysAt + keyCount || !isSign(call, i, '$')) return null;
  const { stream, database } = call;
  const key = call.arg(i - keyCount);
  stream.open(database, key, database.peek(key));
  return (stream.exists ? stream.lastId(after) : after.setZero()).text(call.value);
}

/** Replies the entries of a stream after its id, which is argument i + keyCount. Returns whether there are any. */
function readStream(call: Call, stream: Stream, i: number): boolean {
  const idAt = i + options.keyCount;
  if (isSign(call, idAt, '$')) return false;
  if (isSign(call, idAt, '+')) {
    if (!stream.lastEntryId(after)) return false;
  } else {
    after.parse(call.arg(idAt));
    if (stream.length === 0 || stream.lastId(other).compare(after) <= 0) return false;
    after.increment();
  }
  const walk = stream.range(after, LARGEST_ID, false);
  if (!walk.next()) return false;
  const out = lists.begin(call, i);
  do replyEntry(call.reply, walk);
  while (lists.added(call) && walk.next());
  lists.end(call, out);
  return true;
}

/** The same for a consumer of a group. */
function readGroup(call: Call, stream: Stream, i: number): boolean {
  const { groups } = stream;
  const { nowMs } = call.keyspace;
  const group = stream.findGroup(call.arg(options.groupAt));
  let consumer = groups.findConsumer(group, call.arg(options.consumerAt));
  const isNewConsumer = consumer === 0;
  reader.set(i, options.groupAt, options.consumerAt);
  if (isNewConsumer) {
    consumer = groups.createConsumer(group, call.arg(options.consumerAt), nowMs);
    call.changed(1, 'xgroup-createconsumer', i);
  }
  groups.setSeen(consumer, nowMs);
  const idAt = i + options.keyCount;
  // The largest id has the same meaning as ">".
  const isNew = isSign(call, idAt, '>') || (after.parse(call.arg(idAt)) && after.isMax);
  const isNothingNew = isNew && !stream.hasAfter(groups.lastId(group, after));
  if (isNewConsumer && (!isNew || isNothingNew || options.isUnacknowledged)) reader.propagateConsumer(call);
  // As in Redis, a request for the history switches CLAIM off for the following streams too.
  if (!isNew) options.minIdleMs = NO_CLAIM;
  claims.skipped = 0;
  const idle = options.minIdleMs === NO_CLAIM ? 0 : nextIdle(call, stream, group);
  if (isNothingNew && idle === 0) return false;
  const out = lists.begin(call, i);
  after.increment();
  const hasRoom = idle === 0 || claimIdle(call, stream, group, consumer, idle);
  if (!isNew) replyPending(call, stream, group, consumer);
  else if (hasRoom && !isNothingNew) handOut(call, stream, group, consumer);
  lists.end(call, out);
  call.changed();
  return true;
}

/** The next pending entry that CLAIM takes, or 0. */
function nextIdle(call: Call, stream: Stream, group: Address): Address {
  const { pending } = stream.groups;
  for (; ; claims.skipped++) {
    const entry = stream.groups.claimableAt(group, claims.skipped);
    if (entry === 0) return 0;
    if (idleMs(call, stream, entry) < options.minIdleMs) {
      claims.soonestMs = Math.min(claims.soonestMs, pending.delivered(entry));
      return 0;
    }
    if (stream.has(pending.id(entry, other))) return entry;
  }
}

function idleMs(call: Call, stream: Stream, entry: Address): number {
  return Math.max(0, call.keyspace.nowMs - stream.groups.pending.delivered(entry));
}

/** Delivers idle entries from `first` on to a consumer. Returns whether the list takes more entries. */
function claimIdle(call: Call, stream: Stream, group: Address, consumer: Address, first: Address): boolean {
  const { reply, keyspace } = call;
  const { groups } = stream;
  const { pending } = groups;
  groups.setActive(consumer, keyspace.nowMs);
  let entry = first;
  // Claimed entries go behind all earlier deliveries, where CLAIM 0 meets the first of them again.
  do {
    const id = pending.id(entry, other);
    replyEntryOf(reply, stream, id, CLAIM_DETAILS);
    reply.integer(idleMs(call, stream, entry));
    replyDeliveries(reply, pending.deliveries(entry));
    groups.givePending(entry, id, consumer);
    pending.setDelivered(entry, keyspace.nowMs);
    pending.setDeliveries(entry, pending.deliveries(entry) + 1);
    reader.propagateClaim(call, stream, group, entry, id);
    if (!lists.added(call)) return false;
    entry = nextIdle(call, stream, group);
  } while (entry !== 0 && entry !== first);
  return true;
}

/** Delivers the entries from `after` on to a consumer. */
function handOut(call: Call, stream: Stream, group: Address, consumer: Address): void {
  const { groups } = stream;
  const { nowMs } = call.keyspace;
  const walk = stream.range(after, LARGEST_ID, false);
  // Unless the group's last id was set back, the entries that follow are not pending yet.
  const isFresh = groups.pendingOfGroup(group) === 0 || groups.lastPendingId(group, other).compare(after) < 0;
  const details = options.minIdleMs === NO_CLAIM ? 0 : CLAIM_DETAILS;
  while (walk.next()) {
    stream.noteRead(group, walk.id);
    replyEntry(call.reply, walk, details);
    for (let i = 0; i < details; i++) call.reply.integer(0);
    if (!options.isUnacknowledged) {
      const entry = isFresh
        ? groups.addPending(group, consumer, walk.id, nowMs, 1)
        : groups.handOut(group, consumer, walk.id, nowMs);
      groups.setActive(consumer, nowMs);
      reader.propagateClaim(call, stream, group, entry, walk.id);
    }
    if (!lists.added(call)) break;
  }
  // A propagated XCLAIM updates the group's last id, but not the number of entries that it has read.
  reader.propagateLastId(call, stream, group);
}

/** Replies the pending entries of a consumer from `after` on; deleted entries have null instead of fields. */
function replyPending(call: Call, stream: Stream, group: Address, consumer: Address): void {
  const { reply, keyspace } = call;
  const { pending } = stream.groups;
  const walk = stream.groups.pendingOfConsumerFrom(consumer, after);
  const { id } = walk;
  while (walk.next()) {
    const { entry } = walk;
    if (stream.has(id)) {
      replyEntryOf(reply, stream, id);
      pending.setDelivered(entry, keyspace.nowMs);
      pending.setDeliveries(entry, pending.deliveries(entry) + 1);
      reader.propagateClaim(call, stream, group, entry, id);
    } else {
      reply.array(2);
      replyId(reply, id);
      reply.nullArray();
    }
    if (!lists.added(call)) break;
  }
}

function notForGroups(sign: string): string {
  return (
    `ERR The ${sign} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ` +
    `specifying a proper ID, or use the > ID to get new messages. The ${sign} ID would just return an empty result set.`
  );
}

function noGroup(key: string, group: string): string {
  return `NOGROUP No such key '${key}' or consumer group '${group}' in XREADGROUP with GROUP option`;
}
