/**
 * The room on the disk of a data node: the facts for the rule that divides it (base/system/disk-rule.ts), its metrics, and the
 * warning of the config servers.
 */
import { CacheError, divideDisk, type DiskShares } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import type { DataNode } from '../data-node';

const MEASURE_EVERY_MS = 2000;
/** A quota may be raised, so one that was met is believed only for so long. */
const QUOTA_MS = 3_600_000;

type Space = Readonly<Record<'freeBytes' | 'totalBytes', number>> | null;

export class DiskSpace {
  private space: Space = null;
  private measuredMs = -Infinity;
  private quota = { bytes: Infinity, untilMs: -Infinity };

  constructor(private readonly node: DataNode) {}

  /** Returns the free bytes if they are too few for the next snapshot and a reserve; else null. */
  lowBytes(): number | null {
    const { memory, persistence } = this.node;
    const space = this.recent();
    if (space === null) return null;
    const snapshotBytes = persistence.isSnapshotRunning ? 0 : memory.plainBytes;
    return space.freeBytes < this.sharesOf(space).reserveBytes + snapshotBytes ? space.freeBytes : null;
  }

  /** Measures anew. */
  divide(): DiskShares {
    this.measuredMs = -Infinity;
    return this.shares;
  }

  get shares(): DiskShares {
    return this.sharesOf(this.recent());
  }

  /** A write has found no room. If the file system shows much, the files of this node have reached a quota. */
  noteFull(): void {
    const { persistence, world } = this.node;
    const bytes = persistence.appendOnly.currentBytes + persistence.history.bytes;
    const space = measure(this.node);
    if (space === null || space.freeBytes > bytes)
      this.quota = { bytes, untilMs: world.clock.monotonicMs() + QUOTA_MS };
  }

  private sharesOf(space: Space): DiskShares {
    const { memory, persistence, settings, world } = this.node;
    const { appendonly, save } = settings.values;
    const { bytes: historyBytes, keepMs } = persistence.history;
    const liveBytes = appendonly ? persistence.appendOnly.currentBytes : 0;
    const quotaBytes = world.clock.monotonicMs() < this.quota.untilMs ? this.quota.bytes : Infinity;
    // The append-only file doubles before it is rewritten. A snapshot is written beside the last.
    const copies = appendonly ? 3 + Number(save.length > 0) : 2;
    const facts = {
      totalBytes: Infinity,
      freeBytes: Infinity,
      ...space,
      plainBytes: memory.plainBytes,
      liveBytes,
      historyBytes,
      copies,
      keepMs,
    };
    const shares = divideDisk(facts);
    if (quotaBytes === Infinity) return shares;
    // A quota is only a guess, so it limits the history, but not the data.
    const freeBytes = Math.min(facts.freeBytes, quotaBytes - liveBytes - historyBytes);
    const { historyBytesMax, rewriteBytes } = divideDisk({ ...facts, totalBytes: quotaBytes, freeBytes });
    return { ...shares, historyBytesMax, rewriteBytes };
  }

  *samples(): Iterable<Sample> {
    const space = this.recent();
    if (space === null) return;
    yield ['slotcache_server_disk_free_bytes', space.freeBytes];
    yield ['slotcache_server_disk_size_bytes', space.totalBytes];
  }

  private recent(): Space {
    const nowMs = this.node.world.clock.monotonicMs();
    if (nowMs - this.measuredMs > MEASURE_EVERY_MS) {
      this.measuredMs = nowMs;
      this.space = measure(this.node);
    }
    return this.space;
  }
}

function measure({ persistence, settings, world: { files } }: DataNode): Space {
  const { dir } = settings.values;
  try {
    const totalBytes = persistence.keepsFiles ? files.totalBytes(dir) : 0;
    return totalBytes === 0 ? null : { totalBytes, freeBytes: files.freeBytes(dir) };
  } catch (error) {
    // The next write reports a directory that is gone.
    if (error instanceof CacheError) return null;
    throw error;
  }
}
