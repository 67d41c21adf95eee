/**
 * Events: publishes each change of a topology as Redis Sentinel does. A *listener* is a client that has subscribed to one of
 * those channels. It gets the difference between the topology that it was told last and the present one, whatever the cause is.
 *
 * No channel can be left out, because the libraries listen to different ones:
 *
 *   +switch-master          all but node-redis, which misspells it; Jedis and ioredis to nothing else
 *   +slave, +sdown, -sdown  node-redis, and rueidis and Lettuce if they read from replicas
 *   +sentinel               those three, and StackExchange.Redis
 *   none                    redis-py, the clients of PHP and Ruby, and Redisson, which asks every second
 *
 * Two libraries leave their master at a message about any name, and would lose something in a planned change. ioredis
 * forgets its WATCH, so it is told only of a loss. Otherwise the former master closes it, between its transactions.
 * node-redis sends its unanswered commands again, so its messages wait while the former master would still run them.
 */
import { ascii, globMatch } from '../../../base';
import { replyBulk } from '../../../commands';
import { NODE_REDIS_PATTERN, SENTINEL_CHANNELS } from '../../../parts/tenants';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import type { ProxyAddress } from '../routing/siblings';
import type { NameKind } from './sentinel';
import type { SiblingLink } from './sibling-link';
import { proxyAsMaster, topologyFor, type Master, type Topology } from './topology';

/** A client that subscribes within this time after a switch may have asked for the master before it. */
const LATE_LISTENER_MS = 10_000;
const USUAL = keyOf({ isDirect: false, zone: '' });

type Message = readonly [channel: (typeof SENTINEL_CHANNELS)[number], text: string];

interface Listener {
  /** By the kind of name. */
  readonly told: Map<string, Topology>;
  /** The replicas and Sentinels that it knows to be down, as `name host port`. */
  readonly down: Set<string>;
  /** The message that waits, and the former masters that still serve. */
  withheld: { readonly message: Message; readonly formers: readonly Master[] } | null;
}

interface Change {
  readonly before: Topology;
  readonly now: Topology;
  readonly messages: readonly Message[];
}

export class Events {
  private readonly listeners = new WeakMap<Session, Listener>();
  private hasHadListener = false;
  private switchedMs = -Infinity;

  constructor(private readonly node: ProxyNode) {}

  /** Must be called for each new subscription to a channel or pattern. */
  subscribed(session: Session, topic: string, isPattern: boolean): void {
    const { listeners, node } = this;
    const isHeard = (channel: string): boolean => (isPattern ? matches(topic, channel) : topic === channel);
    if (listeners.has(session) || !SENTINEL_CHANNELS.some(isHeard)) return;
    // Lettuce asks first, and never again without a message. So after a switch the replicas count as new, as at a Sentinel.
    const isLate = node.world.clock.monotonicMs() - this.switchedMs < LATE_LISTENER_MS;
    const told = this.kinds.map(
      (kind) => [keyOf(kind), { ...topologyFor(node, session, kind), ...(isLate && { replicas: [] }) }] as const,
    );
    listeners.set(session, { told: new Map(told), down: new Set(), withheld: null });
    this.hasHadListener = true;
  }

  isListener(session: Session): boolean {
    return session.isSubscriber && this.listeners.has(session);
  }

  /** Must be called when a name has changed its master. */
  noteSwitch(): void {
    const { sentinel, world } = this.node;
    if (sentinel.isAsked) this.switchedMs = world.clock.monotonicMs();
  }

  /** The next review calls the clients of this lost proxy to the master, as if the names had led there. */
  callClientsOf(link: SiblingLink): void {
    for (const [session, { told }] of this.all()) {
      const lost: Master = { master: proxyAsMaster(this.node, session, link).master, fate: () => 'lost' };
      const usual = told.get(USUAL)!.master;
      for (const [key, topology] of told)
        if (sameAddress(topology.master, usual)) told.set(key, { ...topology, ...lost });
    }
  }

  /** Must be called when a topology may have changed. */
  review(): void {
    const { node } = this;
    const { sentinel } = node;
    const names = Map.groupBy(sentinel.namesInUse, (name) => keyOf(sentinel.kindOf(name)));
    const kinds = this.kinds.filter(({ isDirect }) => !isDirect || sentinel.direct.isSettled);
    const known = new Map<string, Topology>();
    for (const [session, listener] of this.all()) {
      const { isLocal, isTls, localAddress } = session.connection;
      const changes = kinds.map((kind): Change => {
        const key = keyOf(kind);
        const viewpoint = `${key} ${session.role} ${isLocal} ${isTls} ${localAddress}`;
        const now = known.getOrInsertComputed(viewpoint, () => topologyFor(node, session, kind));
        const before = listener.told.get(key) ?? now;
        listener.told.set(key, now);
        return {
          before,
          now,
          messages: (names.get(key) ?? []).flatMap((name) => messagesAbout(name, before, now, listener.down)),
        };
      });
      const isCutOff = changes.some(({ before, now }) => now.isMasterDown && !before.isMasterDown);
      for (const message of dueMessages(session, listener, changes)) this.send(session, message);
      // rueidis listens at one Sentinel until that closes it.
      if (isCutOff) session.closeWhenAnswered();
    }
  }

  /** The usual and the direct kind of name, and those of zones that clients have asked for. */
  private get kinds(): NameKind[] {
    const { sentinel } = this.node;
    const ofZones = sentinel.namesInUse.map((name) => sentinel.kindOf(name)).filter(({ zone }) => zone !== '');
    const all = [{ isDirect: false, zone: '' }, { isDirect: true, zone: '' }, ...ofZones];
    return [...new Map(all.map((kind) => [keyOf(kind), kind])).values()];
  }

  private *all(): Generator<[Session, Listener]> {
    if (!this.hasHadListener) return;
    for (const session of this.node.sessions.values()) {
      const listener = session.closing ? undefined : this.listeners.get(session);
      if (listener !== undefined) yield [session, listener];
    }
  }

  private send(session: Session, [channel, text]: Message): void {
    const { subscriptions } = session;
    if (subscriptions === null) return;
    // At the usual ports, a pattern such as * is that of an application, unless clients use this proxy as a Sentinel.
    const patterns = session.role === 'sentinel' || this.node.sentinel.isAsked ? [...subscriptions.pattern] : [];
    const heads = patterns.filter((each) => matches(each, channel)).map((each) => ['pmessage', each]);
    if (subscriptions.channel.has(channel)) heads.unshift(['message']);
    this.node.beginTurn();
    for (const head of heads) {
      const writer = session.beginPush();
      writer.push(head.length + 2);
      for (const word of [...head, channel, text]) replyBulk(writer, word);
      session.endPush();
    }
  }
}

function keyOf({ isDirect, zone }: NameKind): string {
  return `${isDirect} ${zone}`;
}

/** The messages in the order and the format of Sentinel. It updates `down`. */
function messagesAbout(name: string, before: Topology, now: Topology, down: Set<string>): Message[] {
  const messages: Message[] = [];
  const former = `master ${name} ${wordsOf(before.master)}`;
  const isSwitch = isSwitched({ before, now });
  const isDown = isSwitch ? before.fate() === 'lost' : now.isMasterDown;
  if (isDown && !before.isMasterDown) messages.push(['+sdown', former]);
  if (isDown && isSwitch) messages.push(['+odown', `${former} #quorum 1/1`]);
  if (isSwitch) messages.push(['+switch-master', `${name} ${wordsOf(before.master)} ${wordsOf(now.master)}`]);
  else if (before.isMasterDown && !isDown) messages.push(['-sdown', former]);

  const compare = (
    type: 'slave' | 'sentinel',
    old: readonly ProxyAddress[],
    present: readonly ProxyAddress[],
  ): void => {
    const textOf = (each: ProxyAddress): string =>
      `${type} ${type === 'slave' ? `${each.host}:${each.port}` : each.id} ${wordsOf(each)} @ ${name} ${wordsOf(now.master)}`;
    // A Sentinel forgets the replicas in a switch, and finds them all again.
    const isReset = isSwitch && type === 'slave';
    for (const each of isReset ? present : without(present, old)) {
      const wasDown = down.delete(`${name} ${wordsOf(each)}`);
      messages.push([wasDown && !isReset ? '-sdown' : `+${type}`, textOf(each)]);
    }
    for (const each of without(old, [...present, now.master])) {
      down.add(`${name} ${wordsOf(each)}`);
      messages.push(['+sdown', textOf(each)]);
    }
  };
  // The former master counts as a replica from now on.
  compare('slave', isSwitch ? [...before.replicas, before.master] : before.replicas, now.replicas);
  compare('sentinel', livingSentinels(before), livingSentinels(now));
  return messages;
}

/** The messages that this listener gets now. Programs that only watch the events use the same libraries, and get all. */
function dueMessages({ libraryName, subscriptions }: Session, listener: Listener, all: readonly Change[]): Message[] {
  const changes = all.filter(({ messages }) => messages.length > 0);
  if (subscriptions?.pattern.has(NODE_REDIS_PATTERN) === true) return dueForNodeRedis(listener, changes);
  const isFailoverDetector =
    libraryName.startsWith('ioredis') && subscriptions?.channel.size === 1 && subscriptions.pattern.size === 0;
  return changes.flatMap(({ before, messages }) =>
    messages.filter(([channel]) => !isFailoverDetector || channel !== '+switch-master' || before.fate() === 'lost'),
  );
}

/** It updates `withheld`. */
function dueForNodeRedis(listener: Listener, changes: readonly Change[]): Message[] {
  const { withheld } = listener;
  const switches = changes.filter(isSwitched);
  // At each message it holds its commands back and asks for everything again. So it gets only the last, which is never a switch.
  const message = changes.at(-1)?.messages.at(-1) ?? withheld?.message;
  if (message === undefined) return [];
  const formers = [...(withheld?.formers ?? []), ...switches.map(({ before }) => before)];
  // It may have left the former master by itself, so it must hear of each further server that ends.
  const mayWait =
    formers.every(({ fate }) => fate() === 'serving') &&
    (switches.length > 0 || !changes.some((each) => hasLoss(each, formers)));
  listener.withheld = formers.length > 0 && mayWait ? { message, formers } : null;
  return listener.withheld === null ? [message] : [];
}

function isSwitched({ before, now }: Pick<Change, 'before' | 'now'>): boolean {
  return !sameAddress(before.master, now.master);
}

/** Whether a data node or a proxy besides `formers` has gone, and not only a replica port from the list. */
function hasLoss({ before, now }: Change, formers: readonly Master[]): boolean {
  const replicas = before.areReplicasProxies ? [] : without(before.replicas, now.replicas);
  const proxies = without(livingSentinels(before), livingSentinels(now));
  return (
    now.isMasterDown || [...replicas, ...proxies].some(({ id }) => formers.every(({ master }) => master.id !== id))
  );
}

function livingSentinels({ sentinels }: Topology): ProxyAddress[] {
  return sentinels.filter(({ isGone }) => !isGone);
}

function without(all: readonly ProxyAddress[], others: readonly ProxyAddress[]): ProxyAddress[] {
  return all.filter((each) => !others.some((other) => sameAddress(each, other)));
}

function sameAddress(a: ProxyAddress, b: ProxyAddress): boolean {
  return a.port === b.port && a.host === b.host;
}

function wordsOf({ host, port }: ProxyAddress): string {
  return `${host} ${port}`;
}

function matches(pattern: string, channel: string): boolean {
  return globMatch(ascii(pattern), 0, pattern.length, ascii(channel), 0, channel.length, false);
}
