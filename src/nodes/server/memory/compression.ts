/**
 * Connects the compression of the keyspace (storage/compression) with the settings and the reports of a node.
 *
 * Data that fit only compressed must stay so in a process that lacks the setting. So a master notes in its snapshots and in
 * its journal whether it compresses, and whoever reads those *inherits* that. A replica does what its master does. A master
 * keeps what it has inherited until the values fit plain, or `value-compression` is given.
 */
import { fixed, type Fields } from '../../../parts/metrics';
import type { Sample } from '../../../parts/prometheus';
import { COMPRESSED_FIELD } from '../../../storage';
import type { DataNode } from '../data-node';
import { writeNote } from '../moves/notes';
import { dataLimitBytes } from '../settings/memory-limit';

export function bindCompression({ keyspace, memory, settings, world }: DataNode): void {
  const { compression } = keyspace;
  compression.attach({
    limitBytes: () => dataLimitBytes(settings.values, memory.account.limitBytes),
    clockMs: world.clock.monotonicMs,
  });
  compression.turn(settings.values['value-compression']);
  settings.onChange('value-compression', (isOn) => compression.turn(isOn));
  settings.onChange('maxmemory', () => compression.measure());
}

export class CompressionNotes {
  /** Whether this node is a master whose journal says that it compresses. */
  private isNoted = false;

  constructor(private readonly node: DataNode) {}

  /** Must be called several times a second, between commands. */
  tick(): void {
    const { controlPlane, isKeyspaceFrozen, isReplica, journal, keyspace, persistence, settings } = this.node;
    const { compression } = keyspace;
    if (isReplica) this.isNoted = false;
    if (isReplica || persistence.isLoading || isKeyspaceFrozen || controlPlane?.isPending === true) return;
    if (compression.isInherited) {
      this.isNoted = true;
      if (compression.fitsPlain || settings.sourceOf('value-compression') !== 'default') compression.inherit(false);
    }
    if (compression.isActive === this.isNoted) return;
    this.isNoted = compression.isActive;
    writeNote(journal, journal.selectedDatabase, COMPRESSED_FIELD, this.isNoted ? '1' : '0');
  }
}

export function* compressionSamples({ keyspace }: DataNode): Iterable<Sample> {
  const { compression, records } = keyspace;
  yield ['slotcache_server_compressed_keys', records.compressed.count];
  yield ['slotcache_server_compression_saved_bytes', compression.savedBytes];
  yield ['slotcache_server_compression_cpu_seconds_total', compression.spentMs / 1000];
}

/** The fields of INFO. A node that has never compressed has none, because INFO is polled often. */
export function compressionFields({ keyspace }: DataNode): Fields {
  const { compression, records } = keyspace;
  if (!compression.isActive && compression.workMs === 0) return {};
  return {
    slotcache_compression: compression.state,
    slotcache_compression_running: Number(compression.isBusy),
    slotcache_compressed_keys: records.compressed.count,
    slotcache_compression_saved_bytes: compression.savedBytes,
    slotcache_compression_dictionaries: records.compressed.dictionaries.length,
    slotcache_compression_dictionary_bytes: compression.converter.memoryBytes,
    slotcache_compression_cpu_seconds: fixed(compression.spentMs / 1000, 6),
    slotcache_decompressions: records.compressed.decompressions,
  };
}
