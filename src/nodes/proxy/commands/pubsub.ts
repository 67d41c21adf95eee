/**
 * Subscribing, publishing, and PUBSUB; see ../pushes/broker.ts.
 */
import { ascii, NameSet, Output, stringOfBytes, type Bytes } from '../../../base';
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
  const merge = withUncounted(node, call.spec.name, call.arg(1));
  if (merge === null) session.forward(master, args);
  else ask(session, [master], merge);
}

/** A server counts the subscribers of this proxy as one. Returns what adds the others; null if there are none. */
export function withUncounted({ broker }: ProxyNode, command: string, channel: Bytes): Merger | null {
  const uncounted = broker.uncounted(command === 'PUBLISH' ? 'channel' : 'shard', channel);
  return uncounted === 0 ? null : unlessError(([count], reply) => reply.integer((integerOf(count) ?? 0) + uncounted));
}

function listChannels({ node, session }: LocalCall): void {
  const servers = node.broker.isClusterLarge ? node.backends.owners(session.lane).filter(({ isAway }) => !isAway) : [];
  const places = new Map<number, number>(servers.map(({ group }, index) => [group.id, index]));
  const { view } = node.router;
  // A channel is taken from the list of its owner, or from the first if that was not asked.
  const isShown = (name: Buffer, list: number): boolean =>
    stringOfBytes(name.subarray(0, OWN_PREFIX.length)) !== OWN_PREFIX &&
    list === (places.get(groupOf(view, name)) ?? 0);
  const merge = unlessError((lists, reply) => reply.raw(arrayWhere(lists, isShown)));
  if (servers.length === 0) askAny(session, node, merge);
  else ask(session, servers, merge);
}

function groupOf(view: ClusterView, channel: Uint8Array): number {
  return view.ownerOf(view.rules.slotOf(channel, 0, channel.length))?.id ?? GROUP_NONE;
}

/** The masters that must be asked about the channels of this command; none if any master will do. */
function ownersOfChannels({ args, node, session }: LocalCall): Backend[] {
  if (!node.broker.isClusterLarge) return [];
  const groups = new Set(Array.from(eachChannel(args, 2), (name) => groupOf(node.router.view, ascii(name))));
  return node.backends.owners(session.lane).filter(({ group, isAway }) => !isAway && groups.has(group.id));
}

function countSubscribers(call: LocalCall): void {
  const { args, node, session, spec } = call;
  if (call.argc - 2 >= COUNTED_CHANNELS_MAX || args.commandEnd - args.commandStart > NAME_BYTES_MAX)
    return session.refuse(
      `ERR too many channels for one command; ask for fewer than ${COUNTED_CHANNELS_MAX}, with 1 MiB of names`,
    );
  const count = call.argc - 2;
  const question = new ReplyWriter(new Output());
  question.array(2 + count * (1 + MARKER_BITS));
  for (const word of spec.name.split(' ')) replyBulk(question, word);
  for (const name of eachChannel(args, 2)) {
    replyBulk(question, name);
    for (let bit = 0; bit < MARKER_BITS; bit++) replyBulk(question, markerOf(name, bit));
  }
  const asked = BatchedCommand.copyOf(args);
  const merge = unlessError((lists, reply) => {
    const answers = lists.map((list) => eachElement(list));
    reply.array(2 * count);
    for (const name of eachChannel(asked, 2)) {
      replyBulk(reply, name);
      reply.integer(Math.max(...answers.map(nextSubscribers)));
    }
  });
  const owners = ownersOfChannels(call);
  if (owners.length === 0) askAny(session, node, merge, question.out.take());
  else ask(session, owners, merge, question.out.take());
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
