/**
 * AbsentReplicas: whether a node expects a replica back, and so should keep the stream for it.
 *
 * Replicas are counted and not recognised, because one that restarts may return with another address. A master expects as
 * many as it has had at once, or as its group has. One that has just been promoted also expects its predecessor. A replica of
 * an older release is not expected, because it can only continue from the backlog in memory (older-replicas.ts).
 *
 * Another member may be the master when the absent one returns. So a master tells its other replicas to keep the stream too. It uses
 * the argument of REPLCONF GETACK for that, which other servers ignore.
 */
import { NEWEST_RELEASE, type ReplicaFeed } from '../../../parts/replication';
import { encodeCommand } from '../../../resp';
import type { DataNode } from '../data-node';

/** A replica acknowledges once a second. The connection of a machine that has lost power stays open for much longer. */
const SILENT_MS_MAX = 2000;
const MEMBER_ABSENT = 'member-absent';
const NONE_ABSENT = 'none-absent';

export class AbsentReplicas {
  /** How many replicas it expects, with those that are present. */
  expected = 0;
  private present = 0;
  /** How many of the expected replicas are of an older release, and how many of those are absent. */
  private older = 0;
  private olderAbsent = 0;
  private members = 0;
  private wasReplica = false;
  private isMissedByMaster = false;
  private sinceMs = Infinity;
  /** What the replicas were last told, and how many they were. */
  private told = '';

  constructor(private readonly node: DataNode) {}

  /** Counts the replicas again. Returns whether any is awaited. */
  review(): boolean {
    const { controlPlane, isReplica, replication, settings, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    const members = controlPlane?.replicaCount ?? 0;
    const present = replication.feeds.all.filter((feed) => isPresent(feed, nowMs));
    const olderPresent = present.filter(({ release }) => release !== null && release !== NEWEST_RELEASE).length;
    if (isReplica) this.expected = present.length + Number(this.isMissedByMaster);
    else if (this.wasReplica) this.expected = controlPlane === null ? 1 : members;
    else if (members !== this.members) this.expected = members;
    this.members = members;
    this.wasReplica = isReplica;
    this.present = present.length;
    this.expected = Math.max(this.expected, this.present);
    this.olderAbsent = Math.min(Math.max(0, this.older - olderPresent), this.expected - this.present);
    this.older = olderPresent + this.olderAbsent;
    this.sinceMs = this.isAnyAwaited ? Math.min(this.sinceMs, nowMs) : Infinity;
    if (nowMs - this.sinceMs > (settings.values['repl-backlog-ttl'] || Infinity) * 1000) this.giveUp();
    return this.isAnyAwaited;
  }

  /** Stops waiting for those that are absent now. */
  giveUp(): void {
    this.expected = this.present;
    this.isMissedByMaster = false;
    this.sinceMs = Infinity;
  }

  /** Must be called regularly by a master, while it may add to its stream. */
  tellReplicas(): void {
    const { feeds } = this.node.replication;
    const served = feeds.all.filter(({ isServed }) => isServed).length;
    const word = this.isAnyAwaited ? MEMBER_ABSENT : NONE_ABSENT;
    const told = `${word} ${served}`;
    if (this.members < 2 || feeds.changedOffset === 0 || told === this.told) return;
    this.told = told;
    if (served > 0) feeds.insert(encodeCommand(['REPLCONF', 'GETACK', word]));
  }

  /** Takes what `tellReplicas` of the master has sent, or '' if this node follows another master. */
  heard(word: string): void {
    this.isMissedByMaster = word === MEMBER_ABSENT;
    this.told = '';
  }

  private get isAnyAwaited(): boolean {
    return this.present + this.olderAbsent < this.expected;
  }
}

function isPresent(feed: ReplicaFeed, nowMs: number): boolean {
  if (feed.isObserver || feed.isOld || feed.wantsOnlySnapshot) return false;
  return !feed.hasAcknowledged || nowMs - feed.ackedAtMs <= SILENT_MS_MAX;
}
