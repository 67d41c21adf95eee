/**
 * ManualFailover: the command FAILOVER: a master hands over to one of its replicas and loses no write.
 *
 *   waiting-for-sync       Writes are paused until a replica has acknowledged the whole stream.
 *   failover-in-progress   This node becomes a replica of that node, and its PSYNC asks that node to become the master.
 *                          Then the paused writes continue, and are refused because this node is a replica.
 *
 * During the failover, nothing is added to the stream, no key expires and none is evicted, so the offset to wait for
 * does not change. If the replica does not catch up in time, the failover ends, or the replica becomes master
 * nevertheless if FORCE was given. If the replica declines, this node becomes a master again. Words, conditions and
 * log lines are Redis' (replication.c of 7.0).
 */
import type { ReplicaFeed } from '../../../parts/replication';
import type { DataNode } from '../data-node';
import type { MasterAddress, Replication } from './replication';

/** The states in INFO (master_failover_state). */
export type ManualFailoverState = 'no-failover' | 'waiting-for-sync' | 'failover-in-progress';

export interface ManualFailoverRequest {
  /** The replica to promote; null for the first one that has caught up. */
  readonly target: MasterAddress | null;
  /** How long to wait for the replica; null for no limit. */
  readonly timeoutMs: number | null;
  /** After the timeout the target becomes master even if it lacks writes. */
  readonly isForced: boolean;
}

export class ManualFailover {
  state: ManualFailoverState = 'no-failover';
  private target: MasterAddress | null = null;
  private endMs = Infinity;
  private isForced = false;

  constructor(
    private readonly node: DataNode,
    private readonly replication: Replication,
  ) {}

  get isUnderWay(): boolean {
    return this.state !== 'no-failover';
  }

  /** Begins a failover. The target must be an online replica. */
  begin({ target, timeoutMs, isForced }: ManualFailoverRequest): void {
    const { node, replication } = this;
    this.target = target;
    this.endMs = timeoutMs === null ? Infinity : node.world.clock.monotonicMs() + timeoutMs;
    this.isForced = isForced;
    node.world.log('notice', 'FAILOVER requested.');
    this.enter('waiting-for-sync');
    // The request is a part of the stream, so it must come before the offset is final.
    node.tasks.betweenCommands(() => {
      replication.feeds.requestAcknowledgements();
      this.check();
    });
  }

  /** Aborts the failover. This node is, or becomes again, a master. */
  abort(reason: string): void {
    if (!this.isUnderWay) return;
    const { replication, state, target } = this;
    const whom = target === null ? '' : ` to ${target.host}:${target.port}`;
    this.node.world.log('notice', `Aborting failover${whom}. ${reason}`);
    if (state === 'failover-in-progress') replication.promote();
    this.enter('no-failover');
  }

  /** The target has answered our PSYNC. */
  psyncAnswered(isAccepted: boolean): void {
    if (this.state !== 'failover-in-progress') return;
    if (isAccepted) this.enter('no-failover');
    else this.abort('Failover target rejected psync request');
  }

  /** Checks whether a replica has caught up or the time is over. Called between two commands. */
  check(): void {
    if (this.state !== 'waiting-for-sync') return;
    const { node, target } = this;
    if (node.world.clock.monotonicMs() >= this.endMs) {
      if (!this.isForced || target === null) return this.abort('Replica never caught up before timeout');
      node.world.log('notice', `Failover to ${target.host}:${target.port} time out exceeded, failing over.`);
      return this.follow(target);
    }
    const successor = this.replication.feeds.all.find((feed) => this.hasCaughtUp(feed));
    if (successor === undefined) return;
    const { address: host, listeningPort: port } = successor;
    node.world.log('notice', `Failover target ${host}:${port} is synced, failing over.`);
    this.follow({ host, port });
  }

  private hasCaughtUp(feed: ReplicaFeed): boolean {
    const { replication, target } = this;
    if (target !== null && !isAt(feed, target)) return false;
    return feed.state === 'online' && feed.ackedOffset === replication.offset;
  }

  private follow(target: MasterAddress): void {
    this.target = target;
    this.enter('failover-in-progress');
    this.replication.follow(target, true);
  }

  private enter(state: ManualFailoverState): void {
    this.state = state;
    this.node.setWritePause(this, this.isUnderWay);
    this.replication.updateStates();
  }
}

/** Whether a replica has this address. */
export function isAt({ address, listeningPort }: ReplicaFeed, { host, port }: MasterAddress): boolean {
  return listeningPort === port && address.toLowerCase() === host.toLowerCase();
}
