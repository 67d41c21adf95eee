/**
 * Connects the compression of the keyspace (storage/compression) with the settings and the reports of a node.
 *
 * Data that fit only compressed must stay so in a process that lacks the setting. So a master notes in its snapshots and in
 * its journal whether it compresses, and whoever reads those *inherits* that. A replica does what its master does. A master
 * keeps what it has inherited until the values fit plain, or `value-compression` is given, or `auto` has a limit to go by.
 *
 * For `auto`, this file also says what the keyspace cannot know: whether time is spare, and what the disk and the replicas allow.
 */
import { MIB, realClock } from '../../../base';
import { fixed, type Fields } from '../../../parts/metrics';
import type { Sample } from '../../../parts/prometheus';
import { routesOutside } from '../../../slots';
import { AMPLE_SHARE, COMPRESSED_FIELD } from '../../../storage';
import type { DataNode } from '../data-node';
import { writeNote } from '../moves/notes';
import { dataLimitBytes } from '../settings/memory-limit';
import { CompressionScopes } from './compression-scopes';

/** A node lacks time if its turns take this share of the time. Most of the kernel's work for them comes on top. */
const BUSY_SHARE = 0.3;
/** That share is a moving mean over about this time. */
const BUSY_WINDOW_MS = 300;
/** Under a lower limit, the dictionaries could take more than they save. */
const LIMIT_BYTES_MIN = MIB;
const UNLIMITED_BYTES = MIB * MIB;

export function bindCompression(node: DataNode): void {
  const { keyspace, memory, settings, world } = node;
  const { compression } = keyspace;
  const scopes = new CompressionScopes(node);
  compression.attach({
    limitBytes: () => dataLimitBytes(settings.values, memory.account.limitBytes),
    savedBytesMax: () => savedBytesMaxOf(node),
    scopeOf: (key) => scopes.of(key),
    usesThreads: world.clock === realClock,
    clockMs: world.clock.monotonicMs,
  });
  compression.turn(settings.values['value-compression']);
  settings.onChange('value-compression', (mode) => compression.turn(mode));
  settings.onChange('maxmemory', () => compression.measure());
}

function savedBytesMaxOf(node: DataNode): number {
  const { maxmemory } = node.settings.values;
  if (maxmemory < LIMIT_BYTES_MIN || hasPlainReplica(node)) return 0;
  // Plain values can still fill the memory when compression has stopped.
  return Math.max(0, node.diskSpace.shares.plainBytesMax - maxmemory);
}

/** A Redis or an older release would need more memory for the same data, and would evict them after a failover. */
function hasPlainReplica({ replication }: DataNode): boolean {
  return replication.feeds.all.some((feed) => !(feed.knowsCodec || feed.isObserver || feed.wantsOnlySnapshot));
}

/** What keeps a node from saving more, if that is not the wish of its operator. */
function obstacleOf(node: DataNode): 'replica' | 'disk' | 'setting' | null {
  const { compression, eviction } = node.keyspace;
  const { maxmemory, 'value-compression': mode } = node.settings.values;
  if (compression.regime.state === 'kept') return 'setting';
  if (mode !== 'auto' || maxmemory < LIMIT_BYTES_MIN || eviction.usedBytes < maxmemory * AMPLE_SHARE) return null;
  if (compression.regime.state !== 'capped' && (compression.regime.allowedBytes > 0 || compression.regime.isInherited))
    return null;
  return hasPlainReplica(node) ? 'replica' : 'disk';
}

export class CompressionDriver {
  /** Whether this node is a master whose journal says that it compresses. */
  private isNoted = false;
  private busyShare = 0;
  /** The clock and the busy time at the last tick. Both leave out the time of compression itself. */
  private tickMs = -Infinity;
  private busyMs = 0;

  constructor(private readonly node: DataNode) {}

  /** Must be called several times a second, between commands. */
  tick(nowMs: number): void {
    const { controlPlane, isReplica, keyspace, persistence } = this.node;
    const { compression } = keyspace;
    this.measureLoad(nowMs);
    // The keys of an import have fitted at its source.
    if (routesOutside(controlPlane?.lastView?.dualWrite ?? null)) compression.receive();
    compression.decide(!isReplica && controlPlane?.isPending !== true);
    if (!persistence.isLoading) compression.estimate();
    this.note();
  }

  private measureLoad(nowMs: number): void {
    const { compression } = this.node.keyspace;
    const tickMs = nowMs - compression.workMs;
    const busyMs = this.node.busyMsAt(nowMs) - compression.workMs;
    const elapsedMs = tickMs - this.tickMs;
    if (elapsedMs <= 0) return;
    const share = Math.max(0, Math.min(1, (busyMs - this.busyMs) / elapsedMs));
    this.busyShare += (share - this.busyShare) * Math.min(1, elapsedMs / BUSY_WINDOW_MS);
    this.tickMs = tickMs;
    this.busyMs = busyMs;
    // Half of the share ends a pause, so that a node near it does not compress what it will evict in the next one.
    compression.regime.lacksTime = this.busyShare > (compression.regime.lacksTime ? BUSY_SHARE / 2 : BUSY_SHARE);
  }

  private note(): void {
    const { controlPlane, isKeyspaceFrozen, isReplica, journal, keyspace, memory, persistence, settings } = this.node;
    const { compression } = keyspace;
    if (isReplica) this.isNoted = false;
    if (isReplica || persistence.isLoading || isKeyspaceFrozen || controlPlane?.isPending === true) return;
    if (compression.regime.isInherited) {
      this.isNoted = true;
      const { maxmemory, 'value-compression': mode } = settings.values;
      if (compression.regime.fitsPlain || mode !== 'auto' || memory.usedBytes() <= maxmemory)
        compression.inherit(false);
    }
    if (compression.isActive === this.isNoted) return;
    this.isNoted = compression.isActive;
    writeNote(journal, journal.selectedDatabase, COMPRESSED_FIELD, this.isNoted ? '1' : '0');
  }
}

export function* compressionSamples({ keyspace }: DataNode): Iterable<Sample> {
  const { compression, records } = keyspace;
  yield ['slotcache_server_compressed_keys', records.compressed.count - records.compressed.partCount];
  yield ['slotcache_server_compression_saved_bytes', compression.savedBytes];
  yield ['slotcache_server_compression_cpu_seconds_total', compression.spentMs / 1000];
}

/** Other fields tell of a pause and of a cap. A node that compresses only what it has inherited is said to keep that. */
function shownState({ keyspace: { compression }, settings }: DataNode): string {
  if (!compression.regime.isOn) return compression.regime.state;
  return settings.values['value-compression'] === false && !compression.regime.fitsPlain ? 'kept' : 'on';
}

/** The fields of INFO. A node that has never compressed has at most three, because INFO is polled often. */
export function compressionFields(node: DataNode): Fields {
  const { compression, records } = node.keyspace;
  const { count, partCount } = records.compressed;
  const obstacle = obstacleOf(node);
  const savedBytesMax = Math.floor(Math.min(UNLIMITED_BYTES, compression.regime.allowedBytes));
  const offer = {
    ...(savedBytesMax > 0 && { slotcache_compression_saved_bytes_max: savedBytesMax }),
    ...(compression.density !== null && { slotcache_compression_density: fixed(compression.density, 3) }),
    ...(obstacle !== null && { slotcache_compression_obstacle: obstacle }),
  };
  if (!compression.isActive && compression.workMs === 0) return offer;
  return {
    ...offer,
    slotcache_compression_paused: Number(compression.regime.isPaused),
    slotcache_compression: shownState(node),
    slotcache_compression_running: Number(compression.isBusy),
    slotcache_compressed_keys: count - partCount,
    slotcache_compressed_parts: partCount,
    slotcache_compression_saved_bytes: compression.savedBytes,
    slotcache_compression_dictionaries: records.compressed.dictionaries.length,
    slotcache_compression_dictionary_bytes: compression.converter.learners.memoryBytes,
    slotcache_compression_reserved_bytes: compression.reserve.bytes,
    slotcache_compression_cpu_seconds: fixed(compression.spentMs / 1000, 6),
    slotcache_decompressions: records.compressed.decompressions,
  };
}
