/**
 * Subscribing, publishing, and PUBSUB; see ../pushes/broker.ts.
 */
import { ascii, stringOfBytes, type Bytes } from '../../base';
import { replyBulk, replyBulks, type CommandSpec } from '../../commands';
import { encodeCommand } from '../../resp';
import {
  channelsFrom,
  HEAP_BYTES_PER_SUBSCRIPTION,
  NAME_BYTES_MAX,
  writeConfirmation,
  type TopicKind,
} from '../../sessions';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { MARKER_BITS, markerOf, OWN_PREFIX } from '../pushes/broker';
import { contentOf, elementsOf, integerOf } from '../servers/replies';
import { ask, toAnyGroup, unlessError } from './fan-out';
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
  const added = [...new Set(names)].filter((name) => session.subscriptions?.[kind].has(name) !== true);
  session.beginTask();
  node.broker.reserve(kind, added, (refusal) => {
    // The rules may have changed meanwhile.
    if (!added.every((name) => session.user.maySubscribe(name, kind === 'pattern'))) session.kill();
    if (refusal !== null || session.isClosed) for (const name of added) node.broker.release(kind, name);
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
  const names = call.argc > 1 ? channelsFrom(call, 1) : [...(session.subscriptions?.[kind] ?? [])];
  if (names === null) return;
  if (names.length === 0) return confirm(session, spec, null, count());
  const counts = names.map((name) => {
    node.broker.unsubscribe(session, kind, name);
    return count();
  });
  session.beginTask();
  node.broker.upstream.sync(() =>
    session.endTask(() => names.forEach((name, i) => confirm(session, spec, name, counts[i]))),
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

function listChannels({ node, reply: { protocol }, session }: LocalCall): void {
  ask(
    session,
    [node.backends.any(protocol)],
    unlessError(([list], reply) => {
      replyBulks(
        reply,
        elementsOf(list)
          .map((name) => stringOfBytes(contentOf(name)))
          .filter((name) => !name.startsWith(OWN_PREFIX)),
      );
    }),
  );
}

function countSubscribers(call: LocalCall): void {
  const { args, node, session, spec } = call;
  if (call.argc > COUNTED_CHANNELS_MAX || args.commandEnd - args.commandStart > NAME_BYTES_MAX)
    return session.refuse('ERR too many channels for one command');
  const names = call.byteStringsFrom(2);
  const bits = Array.from({ length: MARKER_BITS }, (_, bit) => bit);
  const asked = names.flatMap((name) => [name, ...bits.map((bit) => markerOf(name, bit))]);
  const merge: Merger = ([list], reply) => {
    const elements = elementsOf(list);
    const countOf = (name: number, part: number): number =>
      integerOf(elements[2 * (name * (1 + MARKER_BITS) + part) + 1]) ?? 0;
    reply.array(2 * names.length);
    for (const [i, name] of names.entries()) {
      replyBulk(reply, name);
      reply.integer(bits.reduce((sum, bit) => sum + countOf(i, 1 + bit) * 2 ** bit, countOf(i, 0)));
    }
  };
  ask(
    session,
    [node.backends.any(call.reply.protocol)],
    unlessError(merge),
    encodeCommand([...spec.name.split(' '), ...asked].map(ascii)),
  );
}
