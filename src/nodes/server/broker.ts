/**
 * Broker: the subscribers of each channel and pattern, and the delivery of messages.
 *
 * A short message is encoded once and copied to each subscriber. Each pattern is matched against each message, as in Redis.
 *
 * A proxy may *listen* to slots instead of subscribing to their channels (see proxy/pushes/server-topics.ts).
 */
import { Bytes, globMatch, NameMap, stringOfBytes } from '../../base';
import { replyBulk } from '../../commands';
import type { ReplyWriter } from '../../resp';
import { COLLECTED_BYTES_MAX, type Pushes } from './replies/pushes';
import type { Session } from './session';
import { SlotRules } from '../../slots';
import { KEY_EVENT_PREFIX, NAME_BYTES_MAX, Subscriptions, TOPIC_KINDS, type TopicKind } from '../../parts/sessions';

interface Topic {
  readonly subscribers: Set<Session>;
  /** Null for a channel. */
  readonly pattern: Bytes | null;
}

/** The proxies that listen to the same slots. */
interface Audience {
  readonly digits: string;
  readonly rules: SlotRules;
  readonly sessions: Set<Session>;
}

/** As a subscriber of this channel, a listener has the output limit of subscribers. */
const LISTENERS = '__slotcache:listeners';

export class Broker {
  readonly topics = {
    channel: new NameMap<string, Topic>(),
    pattern: new NameMap<string, Topic>(),
    shard: new NameMap<string, Topic>(),
  };
  private readonly audiences = new Map<string, Audience>();

  constructor(private readonly pushes: Pushes) {}

  get hasSubscribers(): boolean {
    return this.topics.channel.size + this.topics.pattern.size > 0;
  }

  subscribe(session: Session, kind: TopicKind, name: string): void {
    this.pushes.flush();
    let topic = this.topics[kind].get(name);
    if (topic === undefined) {
      topic = { subscribers: new Set(), pattern: kind === 'pattern' ? new Bytes(Buffer.from(name, 'latin1')) : null };
      this.topics[kind].set(name, topic);
    }
    topic.subscribers.add(session);
    (session.subscriptions ??= new Subscriptions())[kind].add(name);
  }

  unsubscribe(session: Session, kind: TopicKind, name: string): void {
    if (session.subscriptions?.[kind].delete(name) !== true) return;
    this.pushes.flush();
    if (session.subscriptions.isEmpty) session.subscriptions = null;
    const { subscribers } = this.topics[kind].get(name)!;
    subscribers.delete(session);
    if (subscribers.size === 0) this.topics[kind].delete(name);
  }

  /** @param digits 1 for each slot to listen to; empty for none */
  listen(session: Session, digits: string, rules: readonly string[]): void {
    for (const [key, { sessions }] of this.audiences) {
      sessions.delete(session);
      if (sessions.size === 0) this.audiences.delete(key);
    }
    if (digits === '') return this.unsubscribe(session, 'channel', LISTENERS);
    const key = [digits, ...rules].join(' ');
    const audience = this.audiences.get(key) ?? { digits, rules: new SlotRules(rules), sessions: new Set() };
    this.audiences.set(key, audience);
    audience.sessions.add(session);
    this.subscribe(session, 'channel', LISTENERS);
  }

  forget(session: Session): void {
    if (session.isLink) this.listen(session, '', []);
    for (const kind of TOPIC_KINDS) {
      for (const name of session.subscriptions?.[kind] ?? []) this.unsubscribe(session, kind, name);
    }
  }

  /** Returns the number of deliveries. @param isForAll false if proxies get the message from another node */
  publish(kind: 'channel' | 'shard', channel: Bytes, message: Bytes, isForAll = true): number {
    const { buffer, start, end } = channel;
    const topics = this.topics[kind];
    const topic =
      topics.size === 0 || channel.length > NAME_BYTES_MAX ? undefined : topics.get(stringOfBytes(buffer, start, end));
    const type = kind === 'shard' ? 'smessage' : 'message';
    let count = topic === undefined ? 0 : this.deliver(topic, type, channel, message, isForAll);
    if (isForAll && this.audiences.size > 0) count += this.deliverToListeners(topic, type, channel, message);
    if (kind === 'shard') return count;
    for (const other of this.topics.pattern.values()) {
      const pattern = other.pattern!;
      if (globMatch(pattern.buffer, 0, pattern.end, buffer, start, end, false))
        count += this.deliver(other, 'pmessage', channel, message, isForAll);
    }
    return count;
  }

  private deliverToListeners(topic: Topic | undefined, type: string, channel: Bytes, message: Bytes): number {
    const { buffer, start, end } = channel;
    let count = 0;
    for (const { digits, rules, sessions } of this.audiences.values()) {
      if (channel.length > NAME_BYTES_MAX || digits[rules.slotOf(buffer, start, end)] !== '1') continue;
      if (stringOfBytes(buffer, start, Math.min(end, start + KEY_EVENT_PREFIX.length)) === KEY_EVENT_PREFIX) break;
      for (const session of sessions) {
        if (topic?.subscribers.has(session) === true) continue;
        // The rules of its user may have changed.
        if (!session.user.maySubscribe('*', true)) session.kill();
        const writer = this.pushes.to(session, message.length);
        if (writer !== null) writeMessage(writer, type, null, channel, message);
        count++;
      }
    }
    return count;
  }

  private deliver(
    { pattern, subscribers }: Topic,
    type: string,
    channel: Bytes,
    message: Bytes,
    isForAll: boolean,
  ): number {
    let { size } = subscribers;
    if (isForAll && message.length <= COLLECTED_BYTES_MAX) {
      writeMessage(this.pushes.toAll(subscribers), type, pattern, channel, message);
      return size;
    }
    for (const session of subscribers) {
      if (!isForAll && !session.isDirect) {
        size--;
        continue;
      }
      const writer = this.pushes.to(session, message.length);
      if (writer !== null) writeMessage(writer, type, pattern, channel, message);
    }
    return size;
  }
}

function writeMessage(writer: ReplyWriter, type: string, pattern: Bytes | null, channel: Bytes, message: Bytes): void {
  writer.push(pattern === null ? 3 : 4);
  replyBulk(writer, type);
  if (pattern !== null) writer.bulk(pattern);
  writer.bulk(channel);
  writer.bulk(message);
}
