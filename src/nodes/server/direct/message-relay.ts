/**
 * MessageRelay: brings a published message to the direct subscribers of other nodes.
 *
 * The node at which it is published sends it to each member that its replication stream does not reach; a shard message
 * only to the group of its channel. Receivers do not pass it on.
 *
 * A proxy subscribes at all masters with slots, so exactly one of those may deliver a message to proxies. That is the node
 * of the publisher if it is such a master. Otherwise that node chooses one.
 *
 * As in Redis Cluster, a member that cannot be reached misses messages.
 */
import { MIB, Output, type Bytes } from '../../../base';
import { replyBulk } from '../../../commands';
import type { Flushable } from '../../../net';
import { ReplyWriter } from '../../../resp';
import { clusterSlotOf, type Group, type Member } from '../../../slots';
import type { DataNode } from '../data-node';
import { TargetConnection } from '../moves/target-connection';
import type { DirectClients } from './direct-clients';

type Kind = 'channel' | 'shard';

/** For each member. A subscriber has the same limit by default. */
const UNSENT_BYTES_MAX = 32 * MIB;
const RETRY_MS = 100;
const PING_EVERY_MS = 2000;
/** A node in these states refuses PING, but delivers messages. */
const UNWELL = /^(?:BUSY|LOADING|MASTERDOWN|MISCONF) /;

export class MessageRelay {
  /** How often a member has missed one or more messages. */
  gaps = 0;
  private peers: readonly Peer[] = [];
  /** The groups with slots. */
  private owners: readonly Group[] = [];

  constructor(
    private readonly node: DataNode,
    private readonly place: Pick<DirectClients, 'group' | 'ownerOf' | 'self' | 'view'>,
  ) {}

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
    for (const peer of known.values()) peer.close();
    this.owners = [...new Set(view.ranges().map(([, , id]) => view.group(id)!))];
  }

  tick(): void {
    for (const peer of this.peers) peer.tick();
  }

  stop(): void {
    for (const peer of this.peers) peer.close();
    this.peers = [];
  }

  /** Returns whether this node delivers the message to proxies. */
  send(kind: Kind, channel: Bytes, message: Bytes, isFromProxy: boolean): boolean {
    const { node, owners, peers, place } = this;
    const { group } = place;
    const isOwner = group !== null && owners.includes(group);
    const isHeard = isFromProxy || (isOwner && !node.isReplica);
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

  /** A replica may learn of its new master before it has the view. */
  private masterIdOf(group: Group | undefined): string | undefined {
    const { master } = this.node.replication;
    return group === this.place.group && master !== null ? `${master.host}:${master.port}` : group?.master!.id;
  }
}

/** The messages for one member. Its connection is opened for the first one. */
class Peer implements Flushable {
  inTurn = false;
  private readonly writer = new ReplyWriter(new Output());
  private link: TargetConnection | null = null;
  private isOpen = false;
  private isMissing = false;
  /** The time of the next PING, or of the next attempt to connect. */
  private dueMs = -Infinity;

  constructor(
    private readonly node: DataNode,
    private readonly relay: { gaps: number },
    readonly group: Group,
    readonly member: Member,
  ) {}

  send(kind: Kind, channel: Bytes, message: Bytes, isForProxies: boolean): void {
    const { writer } = this;
    if (writer.out.length + (this.link?.unsentBytes ?? 0) > UNSENT_BYTES_MAX)
      return this.noteGap('it reads too slowly');
    writer.array(6);
    replyBulk(writer, 'SLOTCACHE');
    replyBulk(writer, 'MESSAGE');
    replyBulk(writer, kind);
    replyBulk(writer, isForProxies ? 'all' : 'direct');
    writer.bulk(channel);
    writer.bulk(message);
    this.node.turn.join(this);
  }

  flush(): void {
    const { out } = this.writer;
    if (out.length === 0) return;
    if (this.isOpen) out.flush(this.link!);
    else if (this.link === null && this.node.world.clock.monotonicMs() >= this.dueMs) this.connect();
  }

  tick(): void {
    if (this.link === null) return this.flush();
    const nowMs = this.node.world.clock.monotonicMs();
    if (this.isOpen && nowMs >= this.dueMs) {
      this.dueMs = nowMs + PING_EVERY_MS;
      this.link.request(['PING'], () => (this.isMissing = false));
    }
    this.link?.checkSilence(nowMs);
  }

  close(): void {
    this.link?.close();
    this.link = null;
    this.isOpen = false;
    this.writer.out.clear();
  }

  private connect(): void {
    const { group, member, node } = this;
    const failed = (reason: string): void => {
      this.noteGap(reason);
      this.close();
      this.dueMs = node.world.clock.monotonicMs() + RETRY_MS;
    };
    this.link = new TargetConnection(node, { ...group, master: member }, failed, UNWELL);
    this.link.open(() => {
      this.isOpen = true;
      node.turn.join(this);
    });
  }

  private noteGap(reason: string): void {
    if (this.isMissing) return;
    this.isMissing = true;
    this.relay.gaps++;
    this.node.world.log('warning', `The subscribers at ${this.member.id} miss messages: ${reason}`);
  }
}
