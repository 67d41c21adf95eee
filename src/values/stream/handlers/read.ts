/**
 * XREAD and XREADGROUP: return the entries of several streams after an id for each, and block if requested.
 *
 * XREADGROUP reads for a consumer of a group. With the id ">" it delivers entries that the group has not delivered
 * yet; these are pending from then on. With another id it returns the entries that are already pending for this
 * consumer, including those that have been deleted.
 *
 * All keys, groups and ids are checked before anything is changed, so an error in the last of them changes nothing.
 * "$" means the last id at the time of the call, even if the command is run again after it was blocked.
 */
import type { Bytes } from '../../../base';
import type { Call, Handler } from '../../../call';
import type { Handlers } from '../../../commands';
import { TYPE_STREAM, type Address } from '../../../storage';
import type { stream } from '../commands';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import { isSign, parseId } from './arguments';
import { ConsumerArguments } from './effects';
import { appendAside, beginAside, endAside, LARGEST_ID, replyEntry, replyEntryOf, replyId, replyRest } from './replies';

const GROUP_NOT_FOR_XREAD = 'ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.';
const NOACK_NOT_FOR_XREAD = 'ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.';
const GROUP_MISSING = 'ERR Missing GROUP option for XREADGROUP';
const NEW_NOT_FOR_XREAD =
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.';
const LATEST_NOT_FOR_XREADGROUP =
  'ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ' +
  'specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.';

/** The timeout of a command without BLOCK. */
const NO_WAIT = -1;

/** The options of a command. One object serves all commands. */
class ReadOptions {
  timeoutMs = NO_WAIT;
  /** The most entries to return from each stream; 0 for all. */
  limit = 0;
  /** Positions of the arguments with the names of the group and the consumer; 0 for XREAD. */
  groupAt = 0;
  consumerAt = 0;
  isUnacknowledged = false;
  /** Position of the first key, and the number of keys; the same number of ids follows. */
  keysAt = 0;
  keyCount = 0;

  /** Parses the options; false after the error reply. */
  parse(call: Call, isForGroup: boolean): boolean {
    this.timeoutMs = NO_WAIT;
    this.limit = this.groupAt = this.consumerAt = this.keysAt = this.keyCount = 0;
    this.isUnacknowledged = false;
    for (let i = 1; i < call.argc && this.keysAt === 0; i++) {
      const more = call.argc - 1 - i;
      if (more > 0 && call.is(i, 'block')) {
        if (call.isInScript) {
          call.reply.error(`ERR ${call.shortText(0)} command is not allowed with BLOCK option from scripts`);
          return false;
        }
        this.timeoutMs = call.timeoutMs(++i);
        if (Number.isNaN(this.timeoutMs)) return false;
      } else if (more > 0 && call.is(i, 'count')) {
        this.limit = Math.max(0, call.clampedInteger(++i));
        if (Number.isNaN(this.limit)) return false;
      } else if (more > 0 && call.is(i, 'streams')) {
        this.keysAt = i + 1;
        this.keyCount = more / 2;
        if (more % 2 !== 0) return fail(call, unbalanced(isForGroup));
      } else if (more > 1 && call.is(i, 'group')) {
        if (!isForGroup) return fail(call, GROUP_NOT_FOR_XREAD);
        this.groupAt = i + 1;
        this.consumerAt = i + 2;
        i += 2;
      } else if (call.is(i, 'noack')) {
        if (!isForGroup) return fail(call, NOACK_NOT_FOR_XREAD);
        this.isUnacknowledged = true;
      } else {
        call.syntaxError();
        return false;
      }
    }
    if (this.keysAt === 0) {
      call.syntaxError();
      return false;
    }
    return !isForGroup || this.groupAt !== 0 || fail(call, GROUP_MISSING);
  }
}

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
    if (groupAt !== 0 && stream.findGroup(call.arg(groupAt)) === 0) {
      return fail(call, noGroup(call.shortText(i), call.shortText(groupAt)));
    }
    const idAt = i + keyCount;
    if (isSign(call, idAt, '$')) {
      if (groupAt !== 0) return fail(call, LATEST_NOT_FOR_XREADGROUP);
    } else if (isSign(call, idAt, '>')) {
      if (groupAt === 0) return fail(call, NEW_NOT_FOR_XREAD);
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
  for (let i = keysAt; i < keysAt + keyCount; i++) {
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
  after.parse(call.arg(idAt));
  if (stream.length === 0 || stream.lastId(other).compare(after) <= 0) return false;
  after.increment();
  const walk = stream.range(after, LARGEST_ID, false);
  if (!walk.next()) return false;
  replyKey(call, i);
  replyRest(call.reply, walk, options.limit);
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
  if (isNothingNew) return false;
  replyKey(call, i);
  after.increment();
  if (isNew) handOut(call, stream, group, consumer);
  else replyPending(call, stream, group, consumer);
  call.changed();
  return true;
}

/** Delivers the entries from `after` on to a consumer. */
function handOut(call: Call, stream: Stream, group: Address, consumer: Address): void {
  const { groups } = stream;
  const { nowMs } = call.keyspace;
  const walk = stream.range(after, LARGEST_ID, false);
  // Unless the group's last id was set back, the entries that follow are not pending yet.
  const isFresh = groups.pendingOfGroup(group) === 0 || groups.lastPendingId(group, other).compare(after) < 0;
  const out = beginAside(call.reply);
  let count = 0;
  while (walk.next()) {
    stream.noteRead(group, walk.id);
    replyEntry(call.reply, walk);
    if (!options.isUnacknowledged) {
      const entry = isFresh
        ? groups.addPending(group, consumer, walk.id, nowMs, 1)
        : groups.handOut(group, consumer, walk.id, nowMs);
      groups.setActive(consumer, nowMs);
      reader.propagateClaim(call, stream, group, entry, walk.id);
    }
    if (++count === options.limit) break;
  }
  // A propagated XCLAIM updates the group's last id, but not the number of entries that it has read.
  reader.propagateLastId(call, stream, group);
  const aside = endAside(call.reply, out);
  call.reply.array(count);
  appendAside(call.reply, aside);
}

/** Replies the pending entries of a consumer from `after` on; deleted entries have null instead of fields. */
function replyPending(call: Call, stream: Stream, group: Address, consumer: Address): void {
  const { reply, keyspace } = call;
  const { pending } = stream.groups;
  const walk = stream.groups.pendingOfConsumerFrom(consumer, after);
  const { id } = walk;
  const out = beginAside(reply);
  let count = 0;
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
    if (++count === options.limit) break;
  }
  const aside = endAside(reply, out);
  reply.array(count);
  appendAside(reply, aside);
}

/** Replies the key before its entries: in RESP2 as the first part of a pair, in RESP3 as a key of the map. */
function replyKey(call: Call, i: number): void {
  if (call.reply.protocol === 2) call.reply.array(2);
  call.reply.bulk(call.arg(i));
}

function fail(call: Call, error: string): false {
  call.reply.error(error);
  return false;
}

function unbalanced(isForGroup: boolean): string {
  const [name, sign] = isForGroup ? ['xreadgroup', '>'] : ['xread', '$'];
  return `ERR Unbalanced '${name}' list of streams: for each stream key an ID or '${sign}' must be specified.`;
}

function noGroup(key: string, group: string): string {
  return `NOGROUP No such key '${key}' or consumer group '${group}' in XREADGROUP with GROUP option`;
}
