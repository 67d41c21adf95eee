/**
 * MessageRelay: brings a published message to the cluster clients that have subscribed at other nodes.
 *
 * The node at which it is published sends it to each member that its replication stream does not reach; a shard message
 * only to the group of its channel. Receivers do not pass it on.
 *
 * A proxy subscribes at all masters with slots, so exactly one of those may deliver a message to proxies. That is the node
 * of the publisher if it is such a master. Otherwise that node chooses one.
 *
 * A subscriber gets every message or is closed. Publishers wait for a member that is behind (memory/message-flow.ts). Only one
 * that is stalled or unreachable misses messages, and it is told so before it gets the next one. A sender that dies can tell
 * nothing. So a PING follows the last message, and a receiver closes its subscribers if a link ends without one.
 */
import { ascii, GIB, KIB, MIB, Output, sum, type Bytes } from '../../../base';
import { replyBulk } from '../../../commands';
import type { Flushable } from '../../../net';
import { ReplyWriter } from '../../../resp';
import { clusterSlotOf, type Group, type Member } from '../../../slots';
import { AT_CHANNELS, AT_PROXIES, AT_SHARDS } from '../broker';
import type { DataNode } from '../data-node';
import type { MessageSink } from '../memory/message-flow';
import { TargetConnection } from '../moves/target-connection';
import type { Session } from '../session';
import type { ClusterClients } from './cluster-clients';

type Kind = 'channel' | 'shard';

const STALLED_BYTES_MAX = 128 * MIB;
/** A transaction or a script cannot wait, so a living member may be far behind. */
const UNSENT_BYTES_MAX = GIB;
/** A shared payload needs a write of its own. */
const SHARED_BYTES_MIN = 64 * KIB;
const LINE_END = ascii('\r\n');
const RETRY_MS = 100;
const IDLE_RETRY_MS = 1000;
/** In a large cluster, idle links take turns. */
const PING_EVERY_MS = 2000;
const PING_MS_PER_PEER = 100;
/** A node in these states refuses PING, but delivers messages. */
const UNWELL = /^(?:BUSY|LOADING|MASTERDOWN|MISCONF) /;

export class MessageRelay {
  /** How often a member has missed one or more messages. */
  gaps = 0;
  private peers: readonly Peer[] = [];
  /** The groups with slots. */
  private owners: readonly Group[] = [];
  /** The links from other members, with the kinds of subscribers that each has had messages for. */
  private readonly senders = new WeakMap<Session, number>();

  constructor(
    private readonly node: DataNode,
    private readonly place: Pick<ClusterClients, 'group' | 'ownerOf' | 'self' | 'view'>,
  ) {}

  get unsentBytes(): number {
    return sum(this.peers, ({ unsentBytes }) => unsentBytes);
  }

  get pingEveryMs(): number {
    return Math.max(PING_EVERY_MS, PING_MS_PER_PEER * this.peers.length);
  }

  follow(): void {
    const { self, view } = this.place;
    const known = new Map(this.peers.map((peer) => [peer.member.node, peer]));
    const peerOf = (group: Group, member: Member): Peer => {
      const peer = known.get(member.node);
      if (peer?.member.id !== member.id || peer.group.id !== group.id) return new Peer(this.node, this, group, member);
      known.delete(member.node);
      return peer;
    };
    // A member without an id may be this node.
    this.peers = view.groups.flatMap((group) =>
      group.members
        .filter((member) => member !== self && member.node !== undefined)
        .map((member) => peerOf(group, member)),
    );
    for (const peer of known.values()) peer.leave();
    this.owners = [...new Set(view.ranges().map(([, , id]) => view.group(id)!))];
  }

  tick(): void {
    for (const peer of this.peers) peer.tick();
  }

  stop(): void {
    for (const peer of this.peers) peer.leave();
    this.peers = [];
  }

  /** Returns whether this node delivers the message to proxies. */
  send(kind: Kind, channel: Bytes, message: Bytes, isFromProxy: boolean): boolean {
    const { node, owners, peers, place } = this;
    const { group } = place;
    const isOwner = group !== null && owners.includes(group);
    const isHeard = this.isHeardHere(isFromProxy);
    const audience =
      kind === 'shard' ? place.ownerOf(0, clusterSlotOf(channel.buffer, channel.start, channel.end)) : null;
    const deputy = isHeard ? null : this.masterIdOf(audience ?? (isOwner ? group : owners.at(0)));
    for (const peer of peers) {
      const isInStream = peer.group.id === group?.id && !node.isReplica;
      if (isInStream || (kind === 'shard' && peer.group.id !== audience?.id)) continue;
      peer.send(kind, channel, message, peer.member.id === deputy);
    }
    return isHeard;
  }

  /** Whether the proxies get a message from this node, and not from another one. */
  isHeardHere(isFromProxy: boolean): boolean {
    const { group } = this.place;
    return isFromProxy || (group !== null && this.owners.includes(group) && !this.node.isReplica);
  }

  received(sender: Session, kind: Kind, isForProxies: boolean): void {
    this.senders.set(sender, (this.senders.get(sender) ?? 0) | kindsOf(kind, isForProxies));
    if (!isForProxies || !this.node.isReplica) return;
    // The sender takes this node for the master, but the proxies may have left it.
    const masterId = this.masterIdOf(this.place.group ?? undefined);
    this.peers.find(({ member }) => member.id === masterId)?.miss(AT_PROXIES, 'a message came to a former master');
  }

  /** Each link begins with this, even if nothing was missed. */
  missed(sender: Session, kinds: number): void {
    this.senders.set(sender, this.senders.get(sender) ?? 0);
    this.node.broker.closeSubscribers(kinds, `${sender.connection.remoteAddress} could not send them`);
  }

  sessionEnding(session: Session): void {
    const kinds = this.senders.get(session);
    if (kinds === undefined || (session.lastSpec?.name !== 'SLOTCACHE MESSAGE' && session.parser.bufferedBytes === 0))
      return;
    this.node.broker.closeSubscribers(
      kinds || AT_CHANNELS | AT_SHARDS,
      `the link from ${session.connection.remoteAddress} has broken`,
    );
  }

  /** A replica may learn of its new master before it has the view. */
  private masterIdOf(group: Group | undefined): string | undefined {
    const { master } = this.node.replication;
    return group === this.place.group && master !== null ? `${master.host}:${master.port}` : group?.master!.id;
  }
}

/** The messages for one member. Its connection is opened before the first one, so that the member notices if this node dies. */
class Peer implements Flushable, MessageSink {
  inTurn = false;
  private readonly writer = new ReplyWriter(new Output());
  private link: TargetConnection | null = null;
  private isOpen = false;
  private flushedBytes = 0;
  /** The kinds of subscribers that have missed messages, which the member has not been told. */
  private missed = 0;
  /** The kinds that miss something if the link breaks now: after the unanswered PING, and before it. */
  private unconfirmed = 0;
  private pinged: number | null = null;
  /** The time of the next PING, or of the next attempt to connect. */
  private dueMs = -Infinity;

  constructor(
    private readonly node: DataNode,
    private readonly relay: { gaps: number; readonly pingEveryMs: number },
    readonly group: Group,
    readonly member: Member,
  ) {}

  get unsentBytes(): number {
    return this.writer.out.length + (this.link?.unsentBytes ?? 0);
  }

  get repliedBytes(): number {
    return this.flushedBytes + this.writer.out.length;
  }

  private get isOverflowing(): boolean {
    const { node, unsentBytes } = this;
    if (unsentBytes <= Math.min(STALLED_BYTES_MAX, node.memory.account.marginBytes)) return false;
    return unsentBytes > UNSENT_BYTES_MAX || node.throttle.messages.isStalled(this);
  }

  send(kind: Kind, channel: Bytes, message: Bytes, isForProxies: boolean): void {
    const { node, writer } = this;
    if (this.isOverflowing) this.fail('it reads too slowly');
    if (this.missed !== 0 && !this.isOpen) return this.miss(kindsOf(kind, isForProxies), 'it cannot be reached');
    this.unconfirmed |= kindsOf(kind, isForProxies);
    writer.array(6);
    replyBulk(writer, 'SLOTCACHE');
    replyBulk(writer, 'MESSAGE');
    replyBulk(writer, kind);
    replyBulk(writer, isForProxies ? 'all' : 'direct');
    writer.bulk(channel);
    if (message.length < SHARED_BYTES_MIN) {
      writer.bulk(message);
    } else {
      writer.raw(ascii(`$${message.length}\r\n`));
      writer.out.share(node.pushes.share(message.buffer.subarray(message.start, message.end)));
      writer.raw(LINE_END);
    }
    node.turn.join(this);
    node.throttle.messages.fed(this, node.dispatch.runningCall?.session);
  }

  miss(kinds: number, reason: string): void {
    if (this.missed === 0 && kinds !== 0) {
      this.relay.gaps++;
      this.node.world.log('warning', `The subscribers at ${this.member.id} miss messages: ${reason}`);
    }
    this.missed |= kinds;
    if (this.isOpen) this.tellMissed();
  }

  flush(): void {
    const { out } = this.writer;
    if (out.length === 0 && this.missed === 0) return;
    if (this.link === null && this.node.world.clock.monotonicMs() >= this.dueMs) this.connect();
    if (!this.isOpen) return;
    this.flushedBytes += out.length;
    out.flush(this.link!);
  }

  tick(): void {
    if (this.isOverflowing) this.fail('it reads too slowly');
    this.flush();
    const nowMs = this.node.world.clock.monotonicMs();
    if (this.link === null && nowMs >= this.dueMs + IDLE_RETRY_MS) this.connect();
    if (this.isOpen && this.pinged === null && (this.unconfirmed !== 0 || nowMs >= this.dueMs)) {
      this.dueMs = nowMs + this.relay.pingEveryMs;
      this.pinged = this.unconfirmed;
      this.unconfirmed = 0;
      this.link!.request(['PING'], () => (this.pinged = null));
    }
    this.link?.checkSilence(nowMs);
  }

  leave(): void {
    if (this.isOpen) {
      this.flush();
      this.link!.request(['PING'], () => undefined);
    }
    this.close();
    this.missed = 0;
  }

  private close(): void {
    this.link?.close();
    this.link = this.pinged = null;
    this.isOpen = false;
    this.unconfirmed = 0;
    this.writer.out.clear();
  }

  private fail(reason: string): void {
    const kinds = this.unconfirmed | (this.pinged ?? 0);
    this.close();
    this.miss(kinds, reason);
    this.dueMs = this.node.world.clock.monotonicMs() + RETRY_MS;
  }

  private connect(): void {
    const { group, member, node } = this;
    this.link = new TargetConnection(node, { ...group, master: member }, (reason) => this.fail(reason), UNWELL);
    this.link.open(() => {
      this.isOpen = true;
      this.tellMissed();
      node.turn.join(this);
    });
  }

  private tellMissed(): void {
    this.link!.request(['SLOTCACHE', 'MISSED', this.missed], () => undefined);
    this.unconfirmed |= this.missed;
    this.missed = 0;
  }
}

function kindsOf(kind: Kind, isForProxies: boolean): number {
  return (kind === 'shard' ? AT_SHARDS : AT_CHANNELS) | (isForProxies ? AT_PROXIES : 0);
}
