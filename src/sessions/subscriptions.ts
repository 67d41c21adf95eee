/**
 * Subscriptions: what one client has subscribed to. Names have one character per byte.
 *
 * The node keeps the other direction, from a name to its subscribers, and must change both together. Names are strings
 * on the V8 heap, which `maxmemory` does not cover. So `channelsFrom` refuses them before they would exhaust it.
 */
import { argumentString, replyBulk, type CommandCall, type CommandSpec } from '../commands';
import { HEAP } from '../lua';
import type { ReplyWriter } from '../resp';

/** Shard channels are a separate name space, as in a Redis without a cluster. */
export const TOPIC_KINDS = ['channel', 'pattern', 'shard'] as const;
/** Names are on the V8 heap. */
export const NAME_BYTES_MAX = 1024 * 1024;

export type TopicKind = (typeof TOPIC_KINDS)[number];

/** In RESP2, a subscriber could not tell the replies to other commands from messages. */
export const FOR_SUBSCRIBERS = /SUBSCRIBE$|^(?:PING|QUIT|RESET)$/;

export class Subscriptions {
  readonly channel = new Set<string>();
  readonly pattern = new Set<string>();
  readonly shard = new Set<string>();

  get isEmpty(): boolean {
    return this.channel.size + this.pattern.size + this.shard.size === 0;
  }

  /** The number that a reply about this kind shows. */
  countFor(kind: TopicKind): number {
    return kind === 'shard' ? this.shard.size : this.channel.size + this.pattern.size;
  }
}

export const HEAP_BYTES_PER_SUBSCRIPTION = 400;

/** Reads the names of channels from a command. Returns null after it has written an error reply. */
export function channelsFrom({ args, reply }: CommandCall, first: number, keptBytesPerName = 0): string[] | null {
  const positions = Array.from({ length: args.argc - first }, (_, i) => first + i);
  const bytes = args.ends[args.argc - 1] - args.starts[0] + positions.length * keptBytesPerName;
  if (positions.some((i) => args.ends[i] - args.starts[i] > NAME_BYTES_MAX)) {
    reply.error('ERR the name of a channel is longer than 1 MiB');
  } else if ((keptBytesPerName > 0 || bytes > NAME_BYTES_MAX) && !HEAP.hasRoom(bytes)) {
    reply.error('OOM the JavaScript heap has no room for these channels');
  } else {
    return positions.map((i) => argumentString(args, i));
  }
  return null;
}

export function writeConfirmation(push: ReplyWriter, spec: CommandSpec, name: string | null, count: number): void {
  push.push(3);
  replyBulk(push, spec.lowerCaseName);
  if (name === null) push.null();
  else replyBulk(push, name);
  push.integer(count);
}
