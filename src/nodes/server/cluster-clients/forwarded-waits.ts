/**
 * ForwardedWaits: WAIT and WAITAOF at a former master, for the cluster clients that it had as a master.
 *
 * These commands have no key, so MOVED cannot send them on, and only this node knows what the client has written. The node
 * therefore asks its new master what the replicas have acknowledged. It waits for all that this master has at the first answer,
 * because the client's last write may have been redirected there.
 *
 * That is right only if the new master has the client's writes, and it has them if this node could continue its stream from
 * a later position. Otherwise `lastWriteOffset` becomes Infinity, and the client gets an error.
 */
import { NO_KEYS } from '../../../parts/call';
import type { ReplyWriter } from '../../../resp';
import type { DataNode } from '../data-node';
import { TargetConnection } from '../moves/target-connection';
import type { NodeCall } from '../node-call';
import type { Demand } from '../replication/acknowledgement-waits';
import type { Session } from '../session';

/** The reply to SLOTCACHE ACKNOWLEDGED. The master's own disk is a list too, so that all are counted alike. */
type Offsets = readonly [written: number, ownDisk: number[], replicas: number[], replicaDisks: number[]];

interface Waiter extends Omit<Demand, 'offset'> {
  readonly session: Session;
  /** It is null until the first answer. */
  offset: number | null;
  counts: { readonly local: number; readonly replicas: number };
}

const UNCONFIRMED =
  'UNKNOWNOUTCOME the master has changed, and the earlier writes of this connection cannot be confirmed';

export function acknowledgedOffsetsOf({ persistence, replication }: DataNode): Offsets {
  const online = replication.feeds.all.filter(({ state }) => state === 'online');
  return [
    replication.changedOffset,
    [persistence.appendOnly.syncedOffset],
    online.map(({ ackedOffset }) => ackedOffset),
    online.map(({ ackedDiskOffset }) => ackedDiskOffset),
  ];
}

export class ForwardedWaits {
  private readonly formerClients = new WeakSet<Session>();
  private readonly waiters = new Set<Waiter>();
  private link: TargetConnection | null = null;
  private isAsking = false;

  constructor(private readonly node: DataNode) {}

  /** Must be called for each cluster client when this master becomes a replica. */
  adopt(session: Session): void {
    this.formerClients.add(session);
    if (session.parked?.spec.name.startsWith('WAIT') === true) session.restartBlocked();
  }

  serves(session: Session): boolean {
    return this.formerClients.has(session);
  }

  wait(call: NodeCall, demand: Demand, timeoutMs: number): void {
    const waiter: Waiter = { ...demand, session: call.session, offset: null, counts: { local: 0, replicas: 0 } };
    if (!call.mayBlock) return replyTo(call.reply, waiter);
    call.block({
      ...NO_KEYS,
      timeoutMs,
      replyTimeout: (reply) => replyTo(reply, waiter),
      onEnd: () => this.waiters.delete(waiter),
    });
    this.waiters.add(waiter);
    this.ask();
  }

  /** Must be called several times a second. */
  tick(): void {
    const { node, waiters } = this;
    for (const { session } of waiters) {
      if (session.lastWriteOffset === Infinity || node.clusterClients!.group === null) session.unblock(UNCONFIRMED);
      else if (!node.isReplica) session.restartBlocked();
    }
    this.link?.checkSilence(node.world.clock.monotonicMs());
    if (waiters.size === 0) this.disconnect();
    else this.ask();
  }

  disconnect(): void {
    this.link?.close();
    this.link = null;
    this.isAsking = false;
  }

  private ask(): void {
    const { node } = this;
    const { group } = node.clusterClients!;
    const { master, replicaRole } = node.replication;
    const isFollowing = replicaRole.isConnected && group?.master?.id === `${master?.host}:${master?.port}`;
    if (!isFollowing || this.link?.group.epoch !== group.epoch) this.disconnect();
    if (!isFollowing || this.isAsking) return;
    this.isAsking = true;
    // An answer says nothing to a client that has come after the question.
    const asking = [...this.waiters];
    const request = (): void =>
      this.link!.request(['SLOTCACHE', 'ACKNOWLEDGED'], (reply) => this.count(asking, reply as unknown as Offsets));
    if (this.link !== null) return request();
    this.link = new TargetConnection(node, group, (_, isFinal) => {
      this.disconnect();
      // The new master is too old for the question.
      if (isFinal) for (const { session } of this.waiters) session.unblock(UNCONFIRMED);
    });
    this.link.open(request);
  }

  private count(asking: readonly Waiter[], [written, ownDisk, replicas, replicaDisks]: Offsets): void {
    this.isAsking = false;
    for (const waiter of asking) {
      const { local, session } = waiter;
      if (!this.waiters.has(waiter) || session.lastWriteOffset === Infinity) continue;
      const offset = (waiter.offset ??= Math.max(written, session.lastWriteOffset));
      const countOf = (offsets: readonly number[]): number => offsets.filter((each) => each >= offset).length;
      waiter.counts = { local: countOf(ownDisk), replicas: countOf(local === null ? replicas : replicaDisks) };
      if (waiter.counts.replicas >= waiter.replicas && waiter.counts.local >= (local ?? 0)) session.unblock(null);
    }
  }
}

function replyTo(reply: ReplyWriter, { counts, local }: Waiter): void {
  if (local !== null) {
    reply.array(2);
    reply.integer(counts.local);
  }
  reply.integer(counts.replicas);
}
