/**
 * The room on the disk of a data node, for its metrics and for the warning of the config servers.
 */
import { CacheError, GIB } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import type { DataNode } from '../data-node';

const MEASURE_EVERY_MS = 2000;
const RESERVE_SHARE = 0.1;
const RESERVE_BYTES_MAX = GIB;

type Space = Readonly<Record<'freeBytes' | 'totalBytes', number>> | null;

/** The bytes that should stay free on a disk of this size. */
export function reserveOf(totalBytes: number): number {
  return Math.min(RESERVE_BYTES_MAX, RESERVE_SHARE * totalBytes);
}

export class DiskSpace {
  private space: Space = null;
  private measuredMs = -Infinity;

  constructor(private readonly node: DataNode) {}

  /** Returns the free bytes if they are too few for the next snapshot and a reserve; else null. */
  lowBytes(): number | null {
    const { memory, persistence } = this.node;
    const space = this.recent();
    if (space === null) return null;
    const snapshotBytes = persistence.isSnapshotRunning ? 0 : memory.plainBytes;
    return space.freeBytes < reserveOf(space.totalBytes) + snapshotBytes ? space.freeBytes : null;
  }

  /** How much data the disk has room for. Files hold plain values. */
  get plainBytesMax(): number {
    const { persistence, settings } = this.node;
    const space = this.recent();
    if (space === null) return Infinity;
    const { appendonly, save } = settings.values;
    // The append-only file doubles before it is rewritten, and then joins the history. A snapshot is written beside the last.
    const copies = appendonly ? 3 + (persistence.history.isKept ? 2 : 0) + Number(save.length > 0) : 2;
    const ownBytes = appendonly ? persistence.appendOnly.currentBytes : 0;
    return (space.freeBytes + ownBytes - reserveOf(space.totalBytes)) / copies;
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
