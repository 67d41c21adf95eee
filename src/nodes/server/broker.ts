/**
 * Broker: the subscribers of each channel and pattern, and the delivery of messages.
 *
 * Each pattern is matched against each message, as in Redis.
 *
 * A proxy may *listen* to slots instead of subscribing to their channels (see proxy/pushes/server-topics.ts).
 *
 * After a planned switch, messages may be published at the new master before a proxy has subscribed there. So that master
 * keeps its first messages for a while, and repeats them for each proxy that asks.
 */
import { Bytes, globMatch, MIB, NameMap, stringOfBytes } from '../../base';
import { replyBulk } from '../../commands';
import { audienceOf } from '../../parts/acl';
import type { DataNode } from './data-node';
import type { Pushes } from './replies/pushes';
import type { Session } from './session';
import { SlotRules } from '../../slots';
import { KEY_EVENT_PREFIX, NAME_BYTES_MAX, Subscriptions, TOPIC_KINDS, type TopicKind } from '../../parts/sessions';

interface Topic {
  readonly subscribers: Set<Session>;
  /** The subscribers without the proxies; null until they are needed. */
  applications: Set<Session> | null;
  /** The proxies that have subscribed for more than one client, with the number of the further ones; null until there is one. */
  further: Map<Session, number> | null;
  /** The sum of those numbers. */
  furtherCount: number;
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

/** The kinds of subscribers that may miss a message, as bits. Members send them to each other. */
export const AT_CHANNELS = 1;
export const AT_SHARDS = 2;
export const AT_PROXIES = 4;

const FIRST_MESSAGES_MS = 5000;
const FIRST_MESSAGES_BYTES_MAX = 32 * MIB;
export const HEAP_BYTES_PER_MESSAGE = 400;

interface FirstMessages {
  readonly formerMaster: string;
  readonly messages: [kind: 'channel' | 'shard', channel: Bytes, message: Bytes][];
  roomBytes: number;
}

export class Broker {
  readonly topics = {
    channel: new NameMap<string, Topic>(),
    pattern: new NameMap<string, Topic>(),
    shard: new NameMap<string, Topic>(),
  };
  private readonly audiences = new Map<string, Audience>();
  private first: FirstMessages | null = null;
  /** The only receiver, while the first messages are repeated. */
  private latecomer: Session | null = null;
  private isOnlyCounting = false;
  private readonly publishEvent = (channel: Bytes, event: Bytes): number => this.publish('channel', channel, event);

  constructor(
    private readonly node: DataNode,
    private readonly pushes: Pushes,
  ) {}

  get hasSubscribers(): boolean {
    return this.topics.channel.size + this.topics.pattern.size > 0 || this.first !== null;
  }

  subscribe(session: Session, kind: TopicKind, name: string): void {
    this.pushes.flush();
    let topic = this.topics[kind].get(name);
    if (topic === undefined) {
      topic = {
        subscribers: new Set(),
        applications: null,
        further: null,
        furtherCount: 0,
        pattern: kind === 'pattern' ? new Bytes(Buffer.from(name, 'latin1')) : null,
      };
      this.topics[kind].set(name, topic);
    }
    topic.subscribers.add(session);
    if (session.isApplication) topic.applications?.add(session);
    (session.subscriptions ??= new Subscriptions())[kind].add(name);
  }

  unsubscribe(session: Session, kind: TopicKind, name: string): void {
    this.setClients(session, kind, name, 1);
    if (session.subscriptions?.[kind].delete(name) !== true) return;
    this.pushes.flush();
    if (session.subscriptions.isEmpty) session.subscriptions = null;
    const { applications, subscribers } = this.topics[kind].get(name)!;
    subscribers.delete(session);
    applications?.delete(session);
    if (subscribers.size === 0) this.topics[kind].delete(name);
  }

  /** Notes for how many clients a proxy has one of its subscriptions. */
  setClients(session: Session, kind: TopicKind, name: string, count: number): void {
    const topic = session.isLink ? this.topics[kind].get(name) : undefined;
    if (topic?.subscribers.has(session) !== true) return;
    topic.furtherCount += count - 1 - (topic.further?.get(session) ?? 0);
    if (count === 1) topic.further?.delete(session);
    else (topic.further ??= new Map()).set(session, count - 1);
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

  /** The end of its connection is the only way to tell a subscriber that it may have missed a message. */
  closeSubscribers(kinds: number, reason: string): void {
    const sessions = [...this.node.sessions.values()].filter(
      (session) => !session.isKilled && (kindsOf(session) & kinds) !== 0,
    );
    if (sessions.length > 0)
      this.node.world.log('warning', `Closing ${sessions.length} subscribers that may have missed messages: ${reason}`);
    for (const session of sessions) session.kill();
  }

  keepFirstMessages(formerMaster: string): void {
    const { memory, world } = this.node;
    const first = {
      formerMaster,
      messages: [],
      roomBytes: Math.min(FIRST_MESSAGES_BYTES_MAX, memory.account.marginBytes),
    };
    this.first = first;
    world.timers.after(FIRST_MESSAGES_MS, () => {
      if (this.first === first) this.first = null;
    });
  }

  /** Returns false unless this node has all messages since it has replaced that master. */
  repeatFirstMessages(session: Session, formerMaster: string): boolean {
    if (this.first?.formerMaster !== formerMaster) return false;
    this.latecomer = session;
    for (const each of this.first.messages) this.distribute(...each, true);
    this.latecomer = null;
    return true;
  }

  /** Returns the number of deliveries. @param isForAll false if proxies get the message from another node */
  publish(kind: 'channel' | 'shard', channel: Bytes, message: Bytes, isForAll = true): number {
    const { first, node } = this;
    // A proxy that is still connected to a former master gets these messages from the new one.
    if (node.controlPlane !== null && node.isReplica && node.dispatch.lastSession?.isFromMaster === true)
      isForAll = false;
    if (first !== null && isForAll) {
      first.roomBytes -= channel.length + message.length + HEAP_BYTES_PER_MESSAGE;
      if (first.roomBytes < 0) this.first = null;
      else first.messages.push([kind, copyOf(channel), copyOf(message)]);
    }
    return this.distribute(kind, channel, message, isForAll);
  }

  /** Publishes a keyspace event, as soon as the write that it tells of is safe. */
  announce(channel: Bytes, event: Bytes): void {
    const { heldMessages } = this.node;
    if (!heldMessages.holds(true)) this.publishEvent(channel, event);
    else if (this.first !== null || this.count('channel', channel, event, true) > 0)
      heldMessages.add(channel, event, this.publishEvent);
  }

  /** Returns what `publish` would return now. */
  count(kind: 'channel' | 'shard', channel: Bytes, message: Bytes, isForAll: boolean): number {
    this.isOnlyCounting = true;
    const count = this.distribute(kind, channel, message, isForAll);
    this.isOnlyCounting = false;
    return count;
  }

  private distribute(kind: 'channel' | 'shard', channel: Bytes, message: Bytes, isForAll: boolean): number {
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
    const subscribers = isForAll
      ? topic.subscribers
      : (topic.applications ??= new Set([...topic.subscribers].filter(({ isApplication }) => isApplication)));
    const receivers = audienceOf(subscribers, channel, message);
    if (receivers.size > 0) this.send(receivers, type, topic.pattern, channel, message);
    return receivers.size + (isForAll ? topic.furtherCount : 0);
  }

  private send(
    receivers: ReadonlySet<Session>,
    type: string,
    pattern: Bytes | null,
    channel: Bytes,
    message: Bytes,
  ): void {
    const { latecomer } = this;
    if (this.isOnlyCounting || (latecomer !== null && !receivers.has(latecomer))) return;
    const writer = this.pushes.begin(latecomer === null ? receivers : new Set([latecomer]));
    writer.push(pattern === null ? 3 : 4);
    replyBulk(writer, type);
    if (pattern !== null) writer.bulk(pattern);
    writer.bulk(channel);
    this.pushes.end(message.buffer, message.start, message.end, pattern !== null);
  }
}

function kindsOf({ isApplication, subscriptions }: Session): number {
  if (subscriptions === null) return 0;
  if (!isApplication) return AT_PROXIES;
  return (subscriptions.countFor('channel') > 0 ? AT_CHANNELS : 0) | (subscriptions.shard.size > 0 ? AT_SHARDS : 0);
}

function copyOf({ buffer, start, end }: Bytes): Bytes {
  return new Bytes(Buffer.from(buffer.subarray(start, end)));
}
