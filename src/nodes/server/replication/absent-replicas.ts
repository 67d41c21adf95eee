/**
 * AbsentReplicas: whether a master expects a replica back, and so should keep the stream for it.
 *
 * Replicas are counted and not recognised, because one that restarts may return with another address. A master expects as
 * many as it has had at once, or as its group has. One that has just been promoted also expects its predecessor.
 */
import type { ReplicaFeed } from '../../../parts/replication';
import type { DataNode } from '../data-node';

/** A replica acknowledges once a second. The connection of a machine that has lost power stays open for much longer. */
const SILENT_MS_MAX = 2000;

export class AbsentReplicas {
  private expected = 0;
  private present = 0;
  private members = 0;
  private wasReplica = false;
  private sinceMs = Infinity;

  constructor(private readonly node: DataNode) {}

  /** Counts the replicas again. Returns whether any is awaited. */
  review(): boolean {
    const { controlPlane, isReplica, replication, settings, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    const members = controlPlane?.replicaCount ?? 0;
    if (isReplica) this.expected = 0;
    else if (this.wasReplica) this.expected = controlPlane === null ? 1 : members;
    else if (members !== this.members) this.expected = members;
    this.members = members;
    this.wasReplica = isReplica;
    this.present = replication.feeds.all.filter((feed) => isPresent(feed, nowMs)).length;
    this.expected = Math.max(this.expected, this.present);
    this.sinceMs = this.present < this.expected ? Math.min(this.sinceMs, nowMs) : Infinity;
    if (nowMs - this.sinceMs > (settings.values['repl-backlog-ttl'] || Infinity) * 1000) this.giveUp();
    return this.present < this.expected;
  }

  /** Stops waiting for those that are absent now. */
  giveUp(): void {
    this.expected = this.present;
    this.sinceMs = Infinity;
  }
}

function isPresent(feed: ReplicaFeed, nowMs: number): boolean {
  if (feed.isObserver || feed.isOld || feed.wantsOnlySnapshot) return false;
  return !feed.hasAcknowledged || nowMs - feed.ackedAtMs <= SILENT_MS_MAX;
}
