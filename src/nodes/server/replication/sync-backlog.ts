/**
 * The changes that wait in memory for a replica, as the throttle sees them. While the disk takes them (disk-backlog.ts), they are few.
 *
 * During a full synchronisation, none of them can be sent before the snapshot is loaded. So the writers may fill half of the
 * replica's output limit at once, and get the rest bit by bit: for the keys that are sent, and for the time that passes while
 * the replica loads.
 *
 * A replica can also fall behind later, as it does while it saves to a slow disk. It is waited for as long as it
 * acknowledges, because closing it would lead to a full synchronisation, which slows the writers more.
 *
 * Even a throttled writer gets one command a second through, which may have megabytes. So a replica that needs minutes may
 * exceed the default output limit, as long as it is alive and `memory-limit` leaves room.
 */
import type { ReplicaFeed } from '../../../parts/replication';
import type { DataNode } from '../data-node';
import { STALLED_MS_MAX, type WalkBacklog } from '../memory/throttle';
import type { SnapshotRun } from '../persistence/snapshot-run';
import { hasOwnReplicaLimit, REPLICAS_SHARE } from '../settings/memory-limit';

/** After this time the writers have got half of the part that time gives. */
const HALF_TIME_MS = 30_000;
/** A replica acknowledges once a second. */
const SILENT_MS_MAX = 3000;
/** A full cache evicts keys to make room for the changes, so they get no more than this share of the limit. */
const GRACE_SHARE = 1 / 4;

/** @param run the snapshot of a full synchronisation; null for a replica that `isLagging` */
export function syncBacklog(node: DataNode, feed: ReplicaFeed, run: SnapshotRun | null): WalkBacklog {
  feed.isCatchingUp = true;
  return {
    part: null,
    read() {
      feed.isCatchingUp =
        run === null ? isLagging(node, feed) : feed.isAttached && (feed.state !== 'online' || isFarBehind(node, feed));
      if (!feed.isCatchingUp) return null;
      feed.graceBytes = graceFor(node, feed);
      const limitBytes = limitOf(node);
      const freeBytes = limitBytes * (0.4 + 0.4 * (run === null ? 0 : earnedBy(run, node.world.clock.monotonicMs())));
      const bytes = Math.max(0, changesFor(node, feed) - freeBytes);
      return { bytes, bytesMax: limitBytes * 0.2, progress: feed.movedAtMs };
    },
  };
}

/** Whether a replica that has its data is alive, and on its way to the output limit. */
export function isLagging(node: DataNode, feed: ReplicaFeed): boolean {
  if (feed.state !== 'online' || feed.isObserver || !feed.hasAcknowledged || !isFarBehind(node, feed)) return false;
  return limitOf(node) < Infinity && node.world.clock.monotonicMs() - feed.ackedAtMs < SILENT_MS_MAX;
}

function graceFor({ memory: { account }, settings, world }: DataNode, feed: ReplicaFeed): number {
  const hasRoom = account.limitBytes < Infinity && !account.isFull;
  const isAlive = world.clock.monotonicMs() - feed.movedAtMs < STALLED_MS_MAX;
  return hasRoom && isAlive && !hasOwnReplicaLimit(settings) ? account.limitBytes * GRACE_SHARE : 0;
}

function isFarBehind(node: DataNode, feed: ReplicaFeed): boolean {
  const { softBytes } = node.settings.values['client-output-buffer-limit'].replica;
  return changesFor(node, feed) > Math.min(softBytes || Infinity, limitOf(node)) / 2;
}

function changesFor({ replication }: DataNode, feed: ReplicaFeed): number {
  return feed.bytesBehind(replication.feeds.backlog) - feed.snapshotBytes;
}

function limitOf({ memory, settings: { values } }: DataNode): number {
  const { hardBytes } = values['client-output-buffer-limit'].replica;
  const allowedBytes = Math.max(hardBytes || Infinity, values['repl-backlog-size']);
  return Math.min(allowedBytes, memory.account.limitBytes * REPLICAS_SHARE);
}

/** Returns a number from 0 to 1. */
function earnedBy({ beganMs, keysDone, keysTotal }: SnapshotRun, nowMs: number): number {
  const elapsedMs = nowMs - beganMs;
  return (keysDone / (keysTotal || 1) + elapsedMs / (elapsedMs + HALF_TIME_MS)) / 2;
}
