/**
 * Subscriptions: what one client has subscribed to. Names have one character per byte.
 */

/** Shard channels are a separate name space, as in a Redis without a cluster. */
export const TOPIC_KINDS = ['channel', 'pattern', 'shard'] as const;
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
