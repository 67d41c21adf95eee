/**
 * Subscriptions: what one client has subscribed to. Names have one character per byte.
 *
 * The node keeps the other direction, from a name to its subscribers, and must change both together. Names are strings
 * on the V8 heap, which `maxmemory` does not cover. So `channelsFrom` refuses them before they would exhaust it.
 */
import { HEAP, NameSet, noHeapRoomFor } from '../../base';
import { argumentString, replyBulk, type CommandArguments, type CommandCall, type CommandSpec } from '../../commands';
import type { ReplyWriter } from '../../resp';

/** Shard channels are a separate name space, as in a Redis without a cluster. */
export const TOPIC_KINDS = ['channel', 'pattern', 'shard'] as const;
/** The channels of keyspace events begin with this. They are published where the key is. */
export const KEY_EVENT_PREFIX = '__key';
/** Names are on the V8 heap. */
export const NAME_BYTES_MAX = 1024 * 1024;

export type TopicKind = (typeof TOPIC_KINDS)[number];

/** In RESP2, a subscriber could not tell the replies to other commands from messages. */
export const FOR_SUBSCRIBERS = /SUBSCRIBE$|^(?:PING|QUIT|RESET)$/;

export class Subscriptions {
  readonly channel: Set<string> = new NameSet();
  readonly pattern: Set<string> = new NameSet();
  readonly shard: Set<string> = new NameSet();

  get isEmpty(): boolean {
    return this.channel.size + this.pattern.size + this.shard.size === 0;
  }

  /** The number that a reply about this kind shows. */
  countFor(kind: TopicKind): number {
    return kind === 'shard' ? this.shard.size : this.channel.size + this.pattern.size;
  }
}

export const HEAP_BYTES_PER_SUBSCRIPTION = 400;
const HEAP_BYTES_PER_NAME = 40;

/** Reads the names of channels from a command. Returns null after it has written an error reply. */
export function channelsFrom(call: CommandCall, first: number, keptBytesPerName = 0): string[] | null {
  const { args, reply } = call;
  if (!checkChannels(call, first)) return null;
  const bytesPerName = Math.max(keptBytesPerName, HEAP_BYTES_PER_NAME);
  const bytes = args.ends[args.argc - 1] - args.starts[0] + (args.argc - first) * bytesPerName;
  if ((keptBytesPerName === 0 && bytes <= NAME_BYTES_MAX) || HEAP.admits(bytes)) return [...eachChannel(args, first)];
  reply.error(noHeapRoomFor('these channels'));
  return null;
}

/** Returns false after it has written an error reply. */
export function checkChannels({ args, reply }: CommandCall, first: number): boolean {
  for (let i = first; i < args.argc; i++) {
    if (args.ends[i] - args.starts[i] <= NAME_BYTES_MAX) continue;
    reply.error('ERR the name of a channel is longer than 1 MiB');
    return false;
  }
  return true;
}

/** The names that `checkChannels` has accepted, one at a time. A command that keeps none needs no room for them. */
export function* eachChannel(args: CommandArguments, first: number): Generator<string> {
  for (let i = first; i < args.argc; i++) yield argumentString(args, i);
}

export function writeConfirmation(push: ReplyWriter, spec: CommandSpec, name: string | null, count: number): void {
  push.push(3);
  replyBulk(push, spec.lowerCaseName);
  if (name === null) push.null();
  else replyBulk(push, name);
  push.integer(count);
}
