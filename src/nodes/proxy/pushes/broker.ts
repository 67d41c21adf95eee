/**
 * Broker: the subscribers of this proxy, and its own subscriptions at the servers.
 *
 * A message is published at one master, and the proxy subscribes at all of them, once for all its clients. The owner of
 * the channel's slot would not be enough: scripts and transactions publish where their keys are, and so do keyspace
 * events. For very many channels in a large cluster, see server-topics.ts.
 *
 * A server therefore counts proxies, but PUBSUB NUMSUB must count clients: socket.io waits for exactly so many answers.
 * So a proxy states how many more subscribers it has, as a binary number: for each bit that is set, it subscribes to a
 * *marker* channel. Any proxy can then add them up, and the count of a proxy ends with its connection.
 * That would cost too much for each PUBLISH, so a cache-server is also told the number (SLOTCACHE SUBSCRIBERS).
 */
import { ascii, Bytes, globMatch, HEAP, NameMap, noHeapRoomFor, stringOfBytes, type Output } from '../../../base';
import { audienceOf } from '../../../parts/acl';
import type { ReplyParser } from '../../../resp';
import {
  FanOut,
  HEAP_BYTES_PER_SUBSCRIPTION,
  KEY_EVENT_PREFIX,
  NAME_BYTES_MAX,
  TOPIC_KINDS,
  type TopicKind,
} from '../../../parts/sessions';
import { WAIT_KEY } from '../../../parts/views';
import { parseSlots, SLOT_COUNT, type SlotId } from '../../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { linkingOf } from '../servers/link';
import { PushLinks, type PushUser } from '../servers/push-links';
import { contentOf, elementsOf, errorLine } from '../servers/replies';
import type { SideLink } from '../servers/side-link';
import { ServerTopics, Topic, type ForeignSlots } from './server-topics';

export const MARKER_BITS = 18;

/** More names are subscribed to in several steps, so that other clients are served in between. */
const NAMES_PER_STEP = 4096;
/** With fewer masters, copies of all subscriptions cost little. */
const LARGE_CLUSTER_MASTERS = 5;
const KINDS_OF_MESSAGES = new Map<string, TopicKind>([
  ['message', 'channel'],
  ['pmessage', 'pattern'],
  ['smessage', 'shard'],
]);

export class Broker extends FanOut<Session> implements PushUser {
  readonly topics = {
    channel: new NameMap<string, Topic>(),
    pattern: new NameMap<string, Topic>(),
    shard: new NameMap<string, Topic>(),
  };
  readonly resumes = true;
  readonly upstream: PushLinks;
  /** How often messages may have been missed. */
  gaps = 0;
  private readonly servers = new WeakMap<SideLink, ServerTopics>();
  private placedCount = 0;
  private isPlacing = false;

  constructor(private readonly node: ProxyNode) {
    super(node);
    this.upstream = new PushLinks(node, this);
  }

  /** Whether some proxy may place channels, so that only the owner of its slot is sure to know a channel. */
  get isClusterLarge(): boolean {
    return this.node.backends.owners(2).length >= LARGE_CLUSTER_MASTERS;
  }

  /** The view has changed. */
  follow(): void {
    this.upstream.follow();
    if (this.isPlacing) this.place();
  }

  /** Calls `done` when the servers have all changes of the subscriptions so far. */
  sync(kind: TopicKind, done: () => void): void {
    const { servers, upstream } = this;
    const links = [...upstream.links.values()].filter((link) => kind === 'pattern' || !servers.get(link)!.isUninvolved);
    // A master that refuses to listen gets its subscriptions only after that answer.
    const doubtful = links.filter((link) => servers.get(link)!.doubts > 0);
    upstream.sync(() => upstream.sync(done, doubtful), links);
  }

  /** Subscribes at the servers, to all names or none. Within `done`, the caller must call `subscribe` or `release` for them. */
  reserve(kind: TopicKind, names: readonly string[], done: (refusal: Buffer | null) => void, first = 0): void {
    this.upstream.setWanted(true);
    const end = Math.min(names.length, first + NAMES_PER_STEP);
    const topics = names.slice(first, end).map((name) => this.setCount(kind, name, (count) => count + 1));
    this.sync(kind, () => {
      let refusal = topics.find((topic) => topic.refusal !== null)?.refusal ?? null;
      // Other clients may have taken the room meanwhile.
      if (end < names.length && !HEAP.hasRoom((names.length - end) * HEAP_BYTES_PER_SUBSCRIPTION))
        refusal ??= errorLine(noHeapRoomFor('these channels'));
      if (refusal === null && end < names.length) return this.reserve(kind, names, done, end);
      if (refusal !== null) for (let i = 0; i < end; i++) this.release(kind, names[i]);
      done(refusal);
    });
  }

  /** Ends a reservation without a subscription. */
  release(kind: TopicKind, name: string): void {
    this.setCount(kind, name, (count) => count - 1);
  }

  subscribe(session: Session, kind: TopicKind, name: string): void {
    this.flush();
    this.topics[kind].get(name)!.subscribers.add(session);
    session.subscribe(kind, name);
  }

  unsubscribe(session: Session, kind: TopicKind, name: string): void {
    if (session.subscriptions?.[kind].has(name) !== true) return;
    this.flush();
    session.unsubscribe(kind, name);
    this.topics[kind].get(name)!.subscribers.delete(session);
    this.release(kind, name);
  }

  forget(session: Session): void {
    for (const kind of TOPIC_KINDS)
      for (const name of session.subscriptions?.[kind] ?? []) this.unsubscribe(session, kind, name);
  }

  /** How many more clients of this proxy get a message than this master counts. */
  uncounted(masterId: string, kind: 'channel' | 'shard', { buffer, start, end }: Bytes): number {
    const { topics } = this;
    const link = this.upstream.links.get(masterId);
    const server = link && this.servers.get(link);
    if (server === undefined) return 0;
    const own =
      topics[kind].size === 0 || end - start > NAME_BYTES_MAX
        ? undefined
        : topics[kind].get(stringOfBytes(buffer, start, end));
    let count = own === undefined || server.counts(own) ? 0 : own.count - 1;
    if (kind === 'shard') return count;
    for (const topic of topics.pattern.values()) {
      if (
        topic.count > 1 &&
        !server.counts(topic) &&
        globMatch(ascii(topic.name), 0, topic.name.length, buffer, start, end, false)
      )
        count += topic.count - 1;
    }
    return count;
  }

  prepare(link: SideLink): void {
    const mayBeOurs = linkingOf(this.node, link.member).length > 0;
    this.servers.set(link, new ServerTopics(link, () => this.allTopics(), this.foreignSlotsOf(link), mayBeOurs));
  }

  pushed({ buffer, start, end }: ReplyParser, isRepeatedLater: boolean): boolean {
    const parts = elementsOf(buffer.subarray(start, end));
    const [type, name] = parts;
    const kind = KINDS_OF_MESSAGES.get(stringOfBytes(contentOf(type)));
    if (kind === undefined) return true;
    if (isRepeatedLater || isTraceOfWait(parts)) return false;
    const topic = this.topics[kind].get(stringOfBytes(contentOf(name)));
    if (topic === undefined) return false;
    const last = parts.at(-1)!;
    const payload = contentOf(last);
    const receivers = audienceOf(topic.subscribers, new Bytes(contentOf(parts.at(-2))), new Bytes(payload));
    this.begin(receivers).out.bytes(buffer, start, end - last.length);
    this.end(payload, 0, payload.length, kind === 'pattern');
    // Middleware takes one push at a time.
    if (this.node.middleware?.length) this.flush();
    return false;
  }

  protected outputOf(session: Session, bytes: number): Output | null {
    return session.closing || !this.node.memory.clients.admitPush(session, bytes) ? null : session.beginPush().out;
  }

  protected override written(session: Session): void {
    session.endPush();
  }

  interrupted(isOver: boolean): void {
    if (!isOver) return void this.gaps++;
    for (const session of this.node.sessions.values())
      if (session.isSubscriber && session.mode !== 'sentinel') session.kill();
  }

  private setCount(kind: TopicKind, name: string, change: (count: number) => number): Topic {
    const topic = this.topics[kind].get(name) ?? this.newTopic(kind, name);
    const before = topic.count;
    topic.count = change(before);
    if (topic.count === 0) this.topics[kind].delete(name);
    else this.topics[kind].set(name, topic);
    for (const link of this.upstream.links.values()) this.servers.get(link)!.update(topic, before);
    if (topic.count > 0) return topic;
    if (topic.isPlaced) this.placedCount--;
    // A number of channels that wavers around the limit must not begin and end the placing each time.
    if (this.placedCount === 0 && 2 * this.channelCount <= this.copiedMax) this.setPlacing(false);
    return topic;
  }

  private newTopic(kind: TopicKind, name: string): Topic {
    const isPlaced = kind !== 'pattern' && this.channelCount >= this.copiedMax && !name.startsWith(KEY_EVENT_PREFIX);
    if (isPlaced) {
      this.placedCount++;
      this.setPlacing(true);
    }
    return new Topic(kind, name, isPlaced);
  }

  private get channelCount(): number {
    return this.topics.channel.size + this.topics.shard.size;
  }

  private get copiedMax(): number {
    return this.node.settings.values['pubsub-copied-max'];
  }

  private setPlacing(isPlacing: boolean): void {
    if (isPlacing === this.isPlacing) return;
    this.isPlacing = isPlacing;
    this.place();
  }

  private place(): void {
    for (const link of this.upstream.links.values()) this.servers.get(link)!.setForeign(this.foreignSlotsOf(link));
  }

  /** The target of a move gets the subscriptions early, so that it counts them as soon as it has the slots. */
  private foreignSlotsOf({ member }: SideLink): ForeignSlots | null {
    if (!this.isPlacing || !this.isClusterLarge || linkingOf(this.node, member).length === 0) return null;
    const { router } = this.node;
    const { view } = router;
    const digits = Array.from({ length: SLOT_COUNT }, (_, slot) =>
      Number(router.masterOf(slot as SlotId)?.id !== member.id),
    );
    for (const { slots, target } of view.moves)
      if (view.group(target)?.master?.id === member.id) for (const slot of parseSlots(slots)) digits[slot] = 0;
    return { digits: digits.join(''), rules: view.rules };
  }

  private *allTopics(): Iterable<Topic> {
    for (const kind of TOPIC_KINDS) yield* this.topics[kind].values();
  }
}

const WAIT_NAME = ascii(WAIT_KEY);

/** Whether a message is about the write that WAIT needs at older servers. @param parts end with channel and payload */
function isTraceOfWait(parts: readonly Uint8Array[]): boolean {
  const channel = contentOf(parts.at(-2));
  if (channel[0] !== WAIT_NAME[0] || channel.length > NAME_BYTES_MAX) return false;
  const name = stringOfBytes(channel);
  if (!name.startsWith(KEY_EVENT_PREFIX)) return name === WAIT_KEY;
  return name.endsWith(`__:${WAIT_KEY}`) || contentOf(parts.at(-1)).equals(WAIT_NAME);
}
