/**
 * XCLAIM and XAUTOCLAIM: transfer pending entries of other consumers to a consumer. XCLAIM names their ids;
 * XAUTOCLAIM searches for entries that have been idle for some time.
 *
 * If a pending entry has been deleted from the stream in the meantime, both commands remove it from the pending
 * entries.
 */
import type { Call, Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import type { Address } from '../../../storage';
import type { stream } from '../commands';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import { parseDeliveries, parseId, parseStart } from './arguments';
import { ConsumerArguments } from './effects';
import { pendingGroup } from './groups';
import { IdList } from './id-list';
import { appendAside, beginAside, endAside, replyEntryOf, replyId } from './replies';

const XCLAIM_MIN_IDLE = 'ERR Invalid min-idle-time argument for XCLAIM';
const XAUTOCLAIM_MIN_IDLE = 'ERR Invalid min-idle-time argument for XAUTOCLAIM';
const BAD_IDLE = 'ERR Invalid IDLE option argument for XCLAIM';
const BAD_TIME = 'ERR Invalid TIME option argument for XCLAIM';
const BAD_RETRYCOUNT = 'ERR Invalid RETRYCOUNT option argument for XCLAIM';
const BAD_COUNT = 'ERR COUNT must be > 0';

/**
 * The default and the maximum of XAUTOCLAIM's COUNT, and how many entries it examines for each one that it may
 * return.
 */
const COUNT_DEFAULT = 100;
const COUNT_MAX = (2n ** 63n - 1n) / 16n;
const ATTEMPTS_PER_COUNT = 10;

const id = new StreamId();
const claimer = new ConsumerArguments();

/** The options of XCLAIM. One object serves all commands. */
class ClaimOptions {
  minIdleMs = 0;
  /** Position of the first argument after the ids. */
  idsEnd = 0;
  deliveredMs = 0;
  /** The new number of deliveries; −1 to increment the old one. */
  deliveries = -1;
  isForced = false;
  isIdOnly = false;
  readonly lastId = new StreamId();

  /** Parses the arguments of XCLAIM from 4 on; false after the error reply. */
  parse(call: Call): boolean {
    const { nowMs } = call.keyspace;
    this.deliveries = -1;
    this.isForced = this.isIdOnly = false;
    this.lastId.setZero();
    this.minIdleMs = Math.max(0, call.clampedInteger(4, XCLAIM_MIN_IDLE));
    if (Number.isNaN(this.minIdleMs)) return false;
    let deliveredMs = nowMs;
    let i = 5;
    while (i < call.argc && id.parse(call.arg(i))) i++;
    this.idsEnd = i;
    for (; i < call.argc; i++) {
      const hasValue = i + 1 < call.argc;
      if (call.is(i, 'force')) this.isForced = true;
      else if (call.is(i, 'justid')) this.isIdOnly = true;
      else if (hasValue && call.is(i, 'idle')) deliveredMs = nowMs - call.clampedInteger(++i, BAD_IDLE);
      else if (hasValue && call.is(i, 'time')) deliveredMs = call.clampedInteger(++i, BAD_TIME);
      else if (hasValue && call.is(i, 'retrycount')) this.deliveries = parseDeliveries(call, ++i, BAD_RETRYCOUNT);
      else if (hasValue && call.is(i, 'lastid')) {
        if (!parseId(call, ++i, this.lastId)) return false;
      } else {
        return call.fail(`ERR Unrecognized XCLAIM option '${call.shortText(i)}'`);
      }
      if (Number.isNaN(deliveredMs) || Number.isNaN(this.deliveries)) return false;
    }
    // The client's clock may differ from ours.
    this.deliveredMs = deliveredMs < 0 || deliveredMs > nowMs ? nowMs : deliveredMs;
    return true;
  }
}

const options = new ClaimOptions();

export const streamClaimHandlers = {
  XAUTOCLAIM(call) {
    const minIdleMs = Math.max(0, call.clampedInteger(4, XAUTOCLAIM_MIN_IDLE));
    if (Number.isNaN(minIdleMs) || !parseStart(call, 5, id)) return;
    let count = COUNT_DEFAULT;
    let isIdOnly = false;
    for (let i = 6; i < call.argc; i++) {
      if (i + 1 < call.argc && call.is(i, 'count')) {
        const exact = call.int64(++i, BAD_COUNT);
        if (exact === null) return;
        if (exact < 1n || exact > COUNT_MAX) return call.reply.error(BAD_COUNT);
        count = Number(exact);
      } else if (call.is(i, 'justid')) {
        isIdOnly = true;
      } else {
        return call.syntaxError();
      }
    }
    const stream = call.readable(call.stream, 1);
    const group = stream === null ? 0 : pendingGroup(call, stream);
    if (stream !== null && group !== 0) claimIdle(call, stream, group, minIdleMs, count, isIdOnly);
  },

  XCLAIM(call) {
    const stream = call.readable(call.stream, 1);
    const group = stream === null ? 0 : pendingGroup(call, stream);
    if (stream !== null && group !== 0 && options.parse(call)) claimNamed(call, stream, group);
  },
} satisfies Partial<Handlers<typeof stream, Handler>>;

/** Whether `claimant` has created the consumer. */
let isNewConsumer = false;

/** The consumer in argument 3, which is created if it does not exist. Its last-seen time becomes the current time. */
function openConsumer(call: Call, { groups }: Stream, group: Address): Address {
  const { nowMs } = call.keyspace;
  let consumer = groups.findConsumer(group, call.arg(3));
  isNewConsumer = consumer === 0;
  if (consumer === 0) {
    consumer = groups.createConsumer(group, call.arg(3), nowMs);
    call.changed(1, 'xgroup-createconsumer');
  }
  groups.setSeen(consumer, nowMs);
  return consumer;
}

function claimNamed(call: Call, stream: Stream, group: Address): void {
  const { reply, keyspace } = call;
  const { groups } = stream;
  const { pending } = groups;
  call.propagateNothing();
  const isLastIdSet = options.lastId.compare(groups.lastId(group, id)) > 0;
  if (isLastIdSet) groups.setLastId(group, options.lastId);
  const consumer = openConsumer(call, stream, group);
  const out = beginAside(reply);
  let claimed = 0;
  let gone = 0;
  for (let i = 5; i < options.idsEnd; i++) {
    // Each claim so far has been propagated, so the command may end here.
    call.checkResultSize(reply.out.length);
    id.parse(call.arg(i));
    let entry = groups.findPending(group, id);
    if (!stream.has(id)) {
      if (entry !== 0) {
        claimer.propagateClaim(call, stream, group, entry, id);
        groups.removePending(group, entry, id);
        gone++;
      }
      continue;
    }
    if (entry === 0) {
      if (!options.isForced) continue;
      entry = groups.addPending(group, consumer, id, options.deliveredMs, 1);
    } else if (isTooRecent(call, stream, entry, options.minIdleMs)) {
      continue;
    }
    groups.givePending(entry, id, consumer);
    pending.setDelivered(entry, options.deliveredMs);
    if (options.deliveries >= 0) pending.setDeliveries(entry, options.deliveries);
    else if (!options.isIdOnly) pending.setDeliveries(entry, pending.deliveries(entry) + 1);
    groups.setActive(consumer, keyspace.nowMs);
    replyClaimed(call, stream, id, options.isIdOnly);
    claimer.propagateClaim(call, stream, group, entry, id);
    claimed++;
  }
  const aside = endAside(reply, out);
  if (claimed + gone === 0) {
    if (isNewConsumer) claimer.propagateConsumer(call);
    if (isLastIdSet) claimer.propagateLastId(call, stream, group);
  }
  if (claimed > 0 && options.deliveredMs < keyspace.nowMs) call.node.blocking.retryEarly(call.database, call.arg(1));
  call.changed(claimed + gone + (isLastIdSet ? 1 : 0));
  reply.array(claimed);
  appendAside(reply, aside);
}

/**
 * Claims entries from `id` on. Replies the id at which to continue, the claimed entries, and the ids of deleted
 * entries.
 */
function claimIdle(
  call: Call,
  stream: Stream,
  group: Address,
  minIdleMs: number,
  count: number,
  isIdOnly: boolean,
): void {
  const { reply, keyspace } = call;
  const { groups } = stream;
  const { pending } = groups;
  call.propagateNothing();
  const consumer = openConsumer(call, stream, group);
  const gone = new IdList();
  const out = beginAside(reply);
  let claimed = 0;
  let attempts = count * ATTEMPTS_PER_COUNT;
  let walk = groups.pendingFrom(group, id);
  let isMore = walk.next();
  while (isMore && attempts-- > 0 && claimed + gone.length < count) {
    const { entry } = walk;
    id.set(walk.id);
    if (!stream.has(id)) {
      claimer.propagateClaim(call, stream, group, entry, id);
      groups.removePending(group, entry, id);
      gone.push(id);
      walk = groups.pendingFrom(group, id);
    } else if (!isTooRecent(call, stream, entry, minIdleMs)) {
      groups.givePending(entry, id, consumer);
      pending.setDelivered(entry, keyspace.nowMs);
      if (!isIdOnly) pending.setDeliveries(entry, pending.deliveries(entry) + 1);
      groups.setActive(consumer, keyspace.nowMs);
      replyClaimed(call, stream, id, isIdOnly);
      claimer.propagateClaim(call, stream, group, entry, id);
      claimed++;
    }
    isMore = walk.next();
  }
  const aside = endAside(reply, out);
  if (isNewConsumer && claimed + gone.length === 0) claimer.propagateConsumer(call);
  call.changed(claimed + gone.length);
  reply.array(3);
  replyId(reply, isMore ? walk.id : id.setZero());
  reply.array(claimed);
  appendAside(reply, aside);
  reply.array(gone.length);
  for (let i = 0; i < gone.length; i++) replyId(reply, gone.read(i, id));
}

/**
 * Whether an entry was delivered too recently to be claimed. Without a minimum idle time it never is, even if the
 * idle time is negative because the clock was set back. Nor is a released entry.
 */
function isTooRecent(call: Call, { groups: { pending } }: Stream, entry: Address, minIdleMs: number): boolean {
  return minIdleMs > 0 && pending.consumer(entry) !== 0 && call.keyspace.nowMs - pending.delivered(entry) < minIdleMs;
}

function replyClaimed(call: Call, stream: Stream, claimed: StreamId, isIdOnly: boolean): void {
  if (isIdOnly) replyId(call.reply, claimed);
  else replyEntryOf(call.reply, stream, claimed);
}
