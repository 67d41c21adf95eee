/**
 * Broker: the subscribers of each channel and pattern, and the delivery of messages.
 *
 * Each pattern is matched against each message, as in Redis.
 *
 * A proxy may *listen* to slots instead of subscribing to their channels (see proxy/pushes/server-topics.ts).
 */
import { Bytes, globMatch, NameMap, stringOfBytes } from '../../base';
import { replyBulk } from '../../commands';
import type { Pushes } from './replies/pushes';
import type { Session } from './session';
import { SlotRules } from '../../slots';
import { KEY_EVENT_PREFIX, NAME_BYTES_MAX, Subscriptions, TOPIC_KINDS, type TopicKind } from '../../parts/sessions';

interface Topic {
  readonly subscribers: Set<Session>;
  /** The subscribers without the proxies; null until they are needed. */
  direct: Set<Session> | null;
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
      topic = {
        subscribers: new Set(),
        direct: null,
        pattern: kind === 'pattern' ? new Bytes(Buffer.from(name, 'latin1')) : null,
      };
      this.topics[kind].set(name, topic);
    }
    topic.subscribers.add(session);
    if (session.isDirect) topic.direct?.add(session);
    (session.subscriptions ??= new Subscriptions())[kind].add(name);
  }

  unsubscribe(session: Session, kind: TopicKind, name: string): void {
    if (session.subscriptions?.[kind].delete(name) !== true) return;
    this.pushes.flush();
    if (session.subscriptions.isEmpty) session.subscriptions = null;
    const { direct, subscribers } = this.topics[kind].get(name)!;
    subscribers.delete(session);
    direct?.delete(session);
    if (subscribers.size === 0) this.topics[kind].delete(name);
  }

  /** @param digits 1 for each slot to listen to; empty for none */
  listen(session: Session, digits: string, rules: readonly string[]): void {
    this.pushes.flush();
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
      // The rules of a user may have changed.
      for (const session of sessions) if (!session.user.maySubscribe('*', true)) session.kill();
      const receivers =
        topic === undefined ? sessions : new Set([...sessions].filter((each) => !topic.subscribers.has(each)));
      this.send(receivers, type, null, channel, message);
      count += receivers.size;
    }
    return count;
  }

  private deliver(topic: Topic, type: string, channel: Bytes, message: Bytes, isForAll: boolean): number {
    const receivers = isForAll
      ? topic.subscribers
      : (topic.direct ??= new Set([...topic.subscribers].filter(({ isDirect }) => isDirect)));
    if (receivers.size > 0) this.send(receivers, type, topic.pattern, channel, message);
    return receivers.size;
  }

  private send(
    receivers: ReadonlySet<Session>,
    type: string,
    pattern: Bytes | null,
    channel: Bytes,
    message: Bytes,
  ): void {
    const writer = this.pushes.begin(receivers);
    writer.push(pattern === null ? 3 : 4);
    replyBulk(writer, type);
    if (pattern !== null) writer.bulk(pattern);
    writer.bulk(channel);
    this.pushes.end(message.buffer, message.start, message.end);
  }
}
