/**
 * MemoryGauge: the memory that the data use, for INFO and for `maxmemory`.
 *
 * The data are in the arena, which counts its blocks exactly at no extra cost. `maxmemory` limits that count.
 * ProcessGauge reports the memory of the whole process.
 */
import type { Keyspace } from '../../storage';

export class MemoryGauge {
  /** The used part of V8's heap before any data were loaded. */
  startupBytes = 0;
  private peak = 0;

  constructor(private readonly keyspace: Keyspace) {}

  /** Bytes of keys, values and their indexes, with those of the eviction policy. */
  usedBytes(): number {
    const used = this.keyspace.eviction.usedBytes;
    if (used > this.peak) this.peak = used;
    return used;
  }

  /** The highest `usedBytes` that was seen. */
  peakBytes(): number {
    this.usedBytes();
    return this.peak;
  }
}
