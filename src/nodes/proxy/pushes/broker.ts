/**
 * Broker: the subscribers of this proxy, and its own subscriptions at the servers.
 *
 * A message is published at one master, and the proxy subscribes at all of them, once for all its clients. The owner of
 * the channel's slot would not be enough: scripts and transactions publish where their keys are, and so do keyspace
 * events.
 *
 * A server therefore counts proxies, but PUBSUB NUMSUB must count clients: socket.io waits for exactly so many answers.
 * So a proxy states how many more subscribers it has, as a binary number: for each bit that is set, it subscribes to a
 * *marker* channel. Any proxy can then add them up, and the count of a proxy ends with its connection.
 */
import Denque from 'denque';
import { ascii, globMatch, HEAP, NameMap, noHeapRoomFor, stringOfBytes, type Bytes } from '../../../base';
import { replyTypes, type ReplyParser } from '../../../resp';
import {
  HEAP_BYTES_PER_SUBSCRIPTION,
  NAME_BYTES_MAX,
  Subscriptions,
  TOPIC_KINDS,
  type TopicKind,
} from '../../../parts/sessions';
import { WAIT_KEY } from '../../../parts/views';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { PushLinks, type PushUser } from '../servers/push-links';
import { contentOf, elementsOf, errorLine, errorTextOf } from '../servers/replies';
import type { SideLink } from '../servers/side-link';

/** The beginning of the names of the proxy's own channels and keys. */
export const OWN_PREFIX = '__slotcache:';
export const MARKER_BITS = 18;

/** More names are subscribed to in several steps, so that other clients are served in between. */
const NAMES_PER_STEP = 4096;
const LETTERS = { channel: '', pattern: 'P', shard: 'S' };
const KINDS_OF_MESSAGES = new Map<string, TopicKind>([
  ['message', 'channel'],
  ['pmessage', 'pattern'],
  ['smessage', 'shard'],
]);

export function markerOf(name: string, bit: number): string {
  return `${OWN_PREFIX}${bit}:${name}`;
}

class Topic {
  readonly subscribers = new Set<Session>();
  /** The number of subscribers, including the clients that wait for their confirmation. */
  count = 0;
  /** Why a server has refused the subscription. */
  refusal: Buffer | null = null;

  constructor(readonly name: string) {}
}

export class Broker implements PushUser {
  readonly topics = {
    channel: new NameMap<string, Topic>(),
    pattern: new NameMap<string, Topic>(),
    shard: new NameMap<string, Topic>(),
  };
  readonly upstream: PushLinks;
  /** How often messages may have been missed. */
  gaps = 0;

  constructor(private readonly node: ProxyNode) {
    this.upstream = new PushLinks(node, this);
  }

  /** Subscribes at the servers, to all names or none. Within `done`, the caller must call `subscribe` or `release` for them. */
  reserve(kind: TopicKind, names: readonly string[], done: (refusal: Buffer | null) => void, first = 0): void {
    this.upstream.setWanted(true);
    const end = Math.min(names.length, first + NAMES_PER_STEP);
    const topics = names.slice(first, end).map((name) => this.setCount(kind, name, (count) => count + 1));
    this.upstream.sync(() => {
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
    this.topics[kind].get(name)!.subscribers.add(session);
    (session.subscriptions ??= new Subscriptions())[kind].add(name);
  }

  unsubscribe(session: Session, kind: TopicKind, name: string): void {
    if (session.subscriptions?.[kind].delete(name) !== true) return;
    if (session.subscriptions.isEmpty) session.subscriptions = null;
    this.topics[kind].get(name)!.subscribers.delete(session);
    this.release(kind, name);
  }

  forget(session: Session): void {
    for (const kind of TOPIC_KINDS)
      for (const name of session.subscriptions?.[kind] ?? []) this.unsubscribe(session, kind, name);
  }

  /** How many more clients of this proxy get a message than the server counts. */
  uncounted(kind: 'channel' | 'shard', { buffer, start, end }: Bytes): number {
    const { topics } = this;
    let count =
      topics[kind].size === 0 || end - start > NAME_BYTES_MAX
        ? 0
        : (topics[kind].get(stringOfBytes(buffer, start, end))?.count ?? 1) - 1;
    if (kind === 'shard') return count;
    for (const topic of topics.pattern.values()) {
      if (topic.count > 1 && globMatch(ascii(topic.name), 0, topic.name.length, buffer, start, end, false))
        count += topic.count - 1;
    }
    return count;
  }

  prepare(link: SideLink): void {
    for (const kind of TOPIC_KINDS) {
      for (const topic of this.topics[kind].values()) {
        // The server that has refused it may be the one that this link replaces.
        topic.refusal = null;
        update(link, kind, topic, 0);
      }
    }
  }

  pushed({ buffer, start, end }: ReplyParser): boolean {
    const parts = elementsOf(buffer.subarray(start, end));
    const [type, name] = parts;
    const { memory } = this.node;
    const kind = KINDS_OF_MESSAGES.get(stringOfBytes(contentOf(type)));
    if (kind === undefined) return true;
    if (isTraceOfWait(parts)) return false;
    for (const session of this.topics[kind].get(stringOfBytes(contentOf(name)))?.subscribers ?? []) {
      if (session.closing || !memory.clients.admitPush(session, end - start)) continue;
      const { out, protocol } = session.beginPush();
      out.byte(protocol === 3 ? replyTypes.PUSH : replyTypes.ARRAY);
      out.bytes(buffer, start + 1, end);
      session.endPush();
    }
    return false;
  }

  interrupted(isOver: boolean, wasHealthy = false): void {
    if (!isOver) this.gaps++;
    if (!isOver || (!wasHealthy && this.node.settings.values['pubsub-gap'] !== 'close')) return;
    for (const session of this.node.sessions.values()) if (session.isSubscriber) session.kill();
  }

  private setCount(kind: TopicKind, name: string, change: (count: number) => number): Topic {
    const topic = this.topics[kind].get(name) ?? new Topic(name);
    const before = topic.count;
    topic.count = change(before);
    if (topic.count === 0) this.topics[kind].delete(name);
    else this.topics[kind].set(name, topic);
    for (const link of this.upstream.links.values()) update(link, kind, topic, before);
    return topic;
  }
}

/** The requests of one link share a callback, because each server gets one for each topic. */
class Requester {
  private static readonly byLink = new WeakMap<SideLink, Requester>();
  private readonly unanswered = new Denque<Topic>();

  private constructor(private readonly link: SideLink) {}

  static of(link: SideLink): Requester {
    if (!this.byLink.has(link)) this.byLink.set(link, new Requester(link));
    return this.byLink.get(link)!;
  }

  request(command: string, channel: string, topic: Topic): void {
    this.unanswered.push(topic);
    this.link.request([command, ascii(channel)], this.answered);
  }

  private readonly answered = (reply: Buffer): void => {
    const topic = this.unanswered.shift()!;
    const error = errorTextOf(reply);
    if (/^(?:ERR|NOPERM|OOM) /.test(error)) topic.refusal = reply;
    // The next link subscribes again.
    else if (error !== '') this.link.giveUp(error);
  };
}

/** Changes the subscriptions of a link from those for `before` clients to those for the topic's count. */
function update(link: SideLink, kind: TopicKind, topic: Topic, before: number): void {
  const { name } = topic;
  const send = (channel: string, isOn: boolean): void =>
    Requester.of(link).request(`${LETTERS[kind]}${isOn ? '' : 'UN'}SUBSCRIBE`, channel, topic);
  if (before === 0 || topic.count === 0) send(name, before === 0);
  const more = Math.max(0, topic.count - 1);
  const changed = kind === 'pattern' ? 0 : more ^ Math.max(0, before - 1);
  for (let bit = 0; changed >> bit > 0; bit++)
    if ((changed >> bit) % 2 === 1) send(markerOf(name, bit), (more >> bit) % 2 === 1);
}

const WAIT_NAME = ascii(WAIT_KEY);

/** Whether a message is about the write that WAIT needs at older servers. @param parts end with channel and payload */
function isTraceOfWait(parts: readonly Uint8Array[]): boolean {
  const channel = contentOf(parts.at(-2));
  if (channel[0] !== WAIT_NAME[0] || channel.length > NAME_BYTES_MAX) return false;
  const name = stringOfBytes(channel);
  if (!name.startsWith('__key')) return name === WAIT_KEY;
  return name.endsWith(`__:${WAIT_KEY}`) || contentOf(parts.at(-1)).equals(WAIT_NAME);
}
