/**
 * Subscribing, publishing, and PUBSUB; see ../pushes/broker.ts.
 */
import { ascii, EMPTY_BUFFER, NameSet, Output, stringOfBytes, type Bytes } from '../../../base';
import { replyBulk, type CommandSpec } from '../../../commands';
import { BatchedCommand, ReplyWriter } from '../../../resp';
import {
  channelsFrom,
  checkChannels,
  eachChannel,
  HEAP_BYTES_PER_SUBSCRIPTION,
  NAME_BYTES_MAX,
  writeConfirmation,
  type TopicKind,
} from '../../../parts/sessions';
import { GROUP_NONE, type ClusterView } from '../../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { MARKER_BITS } from '../pushes/broker';
import { markerOf, OWN_PREFIX } from '../pushes/server-topics';
import type { Backend } from '../servers/backend';
import { integerOf } from '../servers/replies';
import { arrayWhere, eachElement } from './elements';
import { ask, askAny, toAnyGroup, unlessError } from './fan-out';
import { afterBarrier, type LocalCall, type LocalCommands } from './local-call';
import type { Merger } from './split';

/** Each channel becomes many in the question to the server. */
const COUNTED_CHANNELS_MAX = 10_000;

export const subscriberCommands: LocalCommands = {
  SUBSCRIBE: afterBarrier((call) => subscribe(call, 'channel')),
  PSUBSCRIBE: afterBarrier((call) => subscribe(call, 'pattern')),
  SSUBSCRIBE: afterBarrier((call) => subscribe(call, 'shard')),
  UNSUBSCRIBE: afterBarrier((call) => unsubscribe(call, 'channel')),
  PUNSUBSCRIBE: afterBarrier((call) => unsubscribe(call, 'pattern')),
  SUNSUBSCRIBE: afterBarrier((call) => unsubscribe(call, 'shard')),
};

export const publisherCommands: LocalCommands = {
  PUBLISH: publish,
  SPUBLISH: publish,
  'PUBSUB CHANNELS': listChannels,
  'PUBSUB SHARDCHANNELS': listChannels,
  'PUBSUB NUMPAT': toAnyGroup,
  'PUBSUB NUMSUB': countSubscribers,
  'PUBSUB SHARDNUMSUB': countSubscribers,
};

function subscribe(call: LocalCall, kind: TopicKind): void {
  const { node, session, spec } = call;
  const names = channelsFrom(call, 1, HEAP_BYTES_PER_SUBSCRIPTION);
  if (names === null) return;
  const added = [...new NameSet(names)].filter((name) => session.subscriptions?.[kind].has(name) !== true);
  session.beginTask();
  node.broker.reserve(kind, added, (refusal) => {
    // The rules may have changed meanwhile.
    if (!added.every((name) => session.user.maySubscribe(name, kind === 'pattern'))) session.kill();
    if (refusal === null && session.isClosed) for (const name of added) node.broker.release(kind, name);
    session.endTask(
      refusal ??
        (() => {
          for (const name of names) {
            node.broker.subscribe(session, kind, name);
            confirm(session, spec, name, session.subscriptions!.countFor(kind));
          }
        }),
    );
  });
}

function unsubscribe(call: LocalCall, kind: TopicKind): void {
  const { node, session, spec } = call;
  const count = (): number => session.subscriptions?.countFor(kind) ?? 0;
  const all = call.argc > 1 ? null : [...(session.subscriptions?.[kind] ?? [])];
  if (all?.length === 0) return confirm(session, spec, null, count());
  if (!checkChannels(call, 1)) return;
  const args = BatchedCommand.copyOf(call.args);
  const counts = new Int32Array(all?.length ?? args.argc - 1);
  let removed = 0;
  for (const name of all ?? eachChannel(args, 1)) {
    node.broker.unsubscribe(session, kind, name);
    counts[removed++] = count();
  }
  session.beginTask();
  node.broker.sync(kind, () =>
    session.endTask(() => {
      let confirmed = 0;
      for (const name of all ?? eachChannel(args, 1)) confirm(session, spec, name, counts[confirmed++]);
    }),
  );
}

function confirm(session: Session, spec: CommandSpec, name: string | null, count: number): void {
  writeConfirmation(session.beginPush(), spec, name, count);
  session.endPush();
}

function publish(call: LocalCall): void {
  const { args, node, session } = call;
  const master = call.masterOf(node.route.rules.slotOf(args.buffer, args.starts[1], args.ends[1]));
  // A subscriber that gets the message must find what the client has written before it.
  if (session.soleBackend !== master && !session.passesBarrier()) return;
  if (!session.admits(master)) return;
  if (node.broker.upstream.isPreparing(master.id)) {
    session.park();
    node.world.timers.after(1, () => session.wake());
    return;
  }
  const merge = withUncounted(node, master.id, call.spec.name, call.arg(1));
  if (merge === null) session.forward(master, args);
  else ask(session, [master], merge);
}

/** Redis counts the subscribers of this proxy as one. Returns what adds the others; null if there are none. */
export function withUncounted({ broker }: ProxyNode, masterId: string, command: string, channel: Bytes): Merger | null {
  const uncounted = broker.uncounted(masterId, command === 'PUBLISH' ? 'channel' : 'shard', channel);
  return uncounted === 0 ? null : unlessError(([count], reply) => reply.integer((integerOf(count) ?? 0) + uncounted));
}

/** None if any master knows all channels. */
function mastersToAsk({ node, session }: LocalCall): Backend[] {
  return node.broker.isClusterLarge ? node.backends.owners(session.lane).filter(({ isAway }) => !isAway) : [];
}

/** Returns which of the servers answers for the channels of a group: its master, or else the first. */
function placeAmong(servers: readonly Backend[]): (group: number) => number {
  const places = new Map<number, number>(servers.map(({ group }, index) => [group.id, index]));
  return (group) => places.get(group) ?? 0;
}

function listChannels(call: LocalCall): void {
  const { node, session } = call;
  const servers = mastersToAsk(call);
  const placeOf = placeAmong(servers);
  const { view } = node.router;
  const { user } = session;
  const isShown = (name: Buffer, list: number): boolean =>
    stringOfBytes(name.subarray(0, OWN_PREFIX.length)) !== OWN_PREFIX &&
    list === placeOf(groupOf(view, name)) &&
    (user.isUnrestricted || user.maySubscribe(stringOfBytes(name), false));
  const merge = unlessError((lists, reply) => reply.raw(arrayWhere(lists, isShown)));
  if (servers.length === 0) askAny(session, node, merge);
  else ask(session, servers, merge);
}

function groupOf(view: ClusterView, channel: Uint8Array): number {
  return view.ownerOf(view.rules.slotOf(channel, 0, channel.length))?.id ?? GROUP_NONE;
}

function countSubscribers(call: LocalCall): void {
  const { args, node, session, spec } = call;
  if (call.argc - 2 >= COUNTED_CHANNELS_MAX || args.commandEnd - args.commandStart > NAME_BYTES_MAX)
    return session.refuse(
      `ERR too many channels for one command; ask for fewer than ${COUNTED_CHANNELS_MAX}, with 1 MiB of names`,
    );
  const names = [...eachChannel(args, 2)];
  const groups = names.map((name) => groupOf(node.router.view, ascii(name)));
  const wanted = new Set(groups);
  const owners = mastersToAsk(call).filter(({ group }) => wanted.has(group.id));
  const places = Uint16Array.from(groups, placeAmong(owners));
  const merge = countsMerger(BatchedCommand.copyOf(args), places);
  const questionFor = (place: number): Buffer =>
    questionAbout(
      spec,
      names.filter((_, i) => places[i] === place),
    );
  if (owners.length === 0) return askAny(session, node, merge, questionFor(0));
  if (ask(session, owners, merge, EMPTY_BUFFER) === null) return;
  for (const [place, { out }] of owners.entries()) out.constant(questionFor(place));
}

function questionAbout(spec: CommandSpec, names: readonly string[]): Buffer {
  const question = new ReplyWriter(new Output());
  question.array(2 + names.length * (1 + MARKER_BITS));
  for (const word of spec.name.split(' ')) replyBulk(question, word);
  for (const name of names) {
    replyBulk(question, name);
    for (let bit = 0; bit < MARKER_BITS; bit++) replyBulk(question, markerOf(name, bit));
  }
  return question.out.take();
}

/** It keeps nothing large on the V8 heap while it waits. @param places for each channel, the answer that has it */
function countsMerger(asked: BatchedCommand, places: Uint16Array): Merger {
  return unlessError((lists, reply) => {
    const answers = lists.map((list) => eachElement(list));
    reply.array(2 * places.length);
    let index = 0;
    for (const name of eachChannel(asked, 2)) {
      replyBulk(reply, name);
      reply.integer(nextSubscribers(answers[places[index++]]));
    }
  });
}

/** Reads the names and counts of a channel and of its markers. */
function nextSubscribers(elements: Generator<Uint8Array, undefined>): number {
  const nextCount = (): number => {
    elements.next();
    return integerOf(elements.next().value) ?? 0;
  };
  let subscribers = nextCount();
  for (let bit = 0; bit < MARKER_BITS; bit++) subscribers += nextCount() * 2 ** bit;
  return subscribers;
}
