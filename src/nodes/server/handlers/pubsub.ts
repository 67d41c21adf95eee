/**
 * Channels: subscribing, publishing, and PUBSUB. Messages are delivered by server/broker.ts.
 */
import { ascii, globMatch, type Bytes } from '../../../base';
import {
  containerHelp,
  replyBulk,
  replyBulks,
  unknownSubcommandOrArity,
  type Handlers,
  type pubsub,
} from '../../../commands';
import type { DataNode } from '../data-node';
import type { NodeCall, NodeHandler } from '../node-call';
import {
  channelsFrom,
  checkChannels,
  eachChannel,
  HEAP_BYTES_PER_SUBSCRIPTION,
  writeConfirmation,
  type TopicKind,
} from '../../../parts/sessions';

export const pubsubHandlers: Handlers<typeof pubsub, NodeHandler> = {
  PSUBSCRIBE: (call) => subscribe(call, 'pattern'),
  PUBLISH: (call) => publish(call, 'channel'),
  'PUBSUB CHANNELS': (call) => listChannels(call, 'channel'),
  'PUBSUB HELP': containerHelp,
  'PUBSUB NUMPAT': ({ node, reply }) => reply.integer(node.broker.topics.pattern.size),
  'PUBSUB NUMSUB': (call) => countSubscribers(call, 'channel'),
  'PUBSUB SHARDCHANNELS': (call) => listChannels(call, 'shard'),
  'PUBSUB SHARDNUMSUB': (call) => countSubscribers(call, 'shard'),
  PUNSUBSCRIBE: (call) => unsubscribe(call, 'pattern'),
  SPUBLISH: (call) => publish(call, 'shard'),
  SSUBSCRIBE(call) {
    if (call.mayBlock) subscribe(call, 'shard');
    else call.reply.error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
  },
  SUBSCRIBE: (call) => subscribe(call, 'channel'),
  SUNSUBSCRIBE: (call) => unsubscribe(call, 'shard'),
  UNSUBSCRIBE: (call) => unsubscribe(call, 'channel'),
};

function publish(call: NodeCall, kind: 'channel' | 'shard'): void {
  const { isReplay, node } = call;
  const { broker, clusterClients, heldMessages, memory, replication } = node;
  const refusal = isReplay ? null : memory.refusalOfMessage(call.arg(2).length);
  if (refusal !== null) return call.reply.error(refusal);
  const isFromProxy = !call.session.isApplication;
  const isInTransactionOrScript = !call.mayBlock;
  if (isReplay) {
    call.reply.integer(broker.publish(kind, call.arg(1), call.arg(2), clusterClients === null));
  } else if (heldMessages.holds(isInTransactionOrScript)) {
    const isForAll = clusterClients?.messages.isHeardHere(isFromProxy) ?? true;
    call.reply.integer(broker.count(kind, call.arg(1), call.arg(2), isForAll));
    heldMessages.add(call.arg(1), call.arg(2), spread.bind(null, node, kind, isFromProxy));
  } else {
    call.reply.integer(spread(node, kind, isFromProxy, call.arg(1), call.arg(2)));
  }
  if (!isReplay) replication.marks.messages++;
}

/** Sends a message to the subscribers of this node and of the others. Returns the number of the former. */
function spread(
  node: DataNode,
  kind: 'channel' | 'shard',
  isFromProxy: boolean,
  channel: Bytes,
  message: Bytes,
): number {
  node.replication.forwardMessage(kind, channel, message);
  const isForAll = node.clusterClients?.messages.send(kind, channel, message, isFromProxy) ?? true;
  return node.broker.publish(kind, channel, message, isForAll);
}

function subscribe(call: NodeCall, kind: TopicKind): void {
  // Nothing would remove the subscriptions of a client that has gone during its transaction.
  if (call.isReplay || call.session.closing) return;
  for (const name of channelsFrom(call, 1, HEAP_BYTES_PER_SUBSCRIPTION) ?? []) {
    call.node.broker.subscribe(call.session, kind, name);
    confirm(call, kind, name);
  }
}

function unsubscribe(call: NodeCall, kind: TopicKind): void {
  if (!checkChannels(call, 1)) return;
  const own = call.session.subscriptions?.[kind] ?? new Set();
  if (call.argc === 1 && own.size === 0) confirm(call, kind, null);
  for (const name of call.argc > 1 ? eachChannel(call.args, 1) : own) {
    call.node.broker.unsubscribe(call.session, kind, name);
    confirm(call, kind, name);
  }
}

/** A confirmation is a push, so CLIENT REPLY OFF does not apply to it. */
function confirm({ node, reply, session, spec }: NodeCall, kind: TopicKind, name: string | null): void {
  const push = (reply.out === session.out ? null : node.pushes.to(session)) ?? reply;
  writeConfirmation(push, spec, name, session.subscriptions?.countFor(kind) ?? 0);
}

function listChannels(call: NodeCall, kind: TopicKind): void {
  if (call.argc > 3) return call.reply.error(unknownSubcommandOrArity(call.args, 'PUBSUB'));
  const { buffer, start, end } = call.arg(call.argc - 1);
  const { users } = call;
  const names = [...call.node.broker.topics[kind].keys()].filter(
    (name) =>
      (call.argc === 2 || globMatch(buffer, start, end, ascii(name), 0, name.length, false)) &&
      users.every((user) => user.isUnrestricted || user.maySubscribe(name, false)),
  );
  replyBulks(call.reply, names);
}

function countSubscribers(call: NodeCall, kind: TopicKind): void {
  if (!checkChannels(call, 2)) return;
  // A proxy counts the clients of proxies itself, in a way that works with any server.
  const addsMarkers = call.session.isLink && !call.isInScript;
  call.reply.array(2 * (call.argc - 2));
  for (const name of eachChannel(call.args, 2)) {
    replyBulk(call.reply, name);
    const topic = call.node.broker.topics[kind].get(name);
    call.reply.integer(topic === undefined ? 0 : topic.subscribers.size + (addsMarkers ? 0 : topic.furtherCount));
  }
}
