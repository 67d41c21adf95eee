/**
 * Near: the copies of values that one process keeps, within a number of bytes.
 *
 * A read reserves its entry before it asks the server. An invalidation removes the entry, and the reply then fills nothing, in
 * whichever order the two are handled. The oldest entry is evicted, unless it was read since it was last passed over.
 */
import { cellOf } from './registry';
import type { Stored } from './values';

export interface Entry {
  value: Stored | null;
  /** The cell of its key in the registry. */
  cell: number;
  untilMs: number;
  bytes: number;
  isRead: boolean;
  reads: number;
  /** The request for its value that is on its way. */
  request: { readonly batch: number; readonly value: Promise<Stored | null> } | null;
}

/**
 * A copy is read anew after this time. So the server learns that the key is hot, and does not evict it. And a proxy that hears
 * nothing of one master cannot keep a copy alive that another program has changed.
 */
const AGE_MS_MAX = 5000;
const ENTRY_BYTES = 250;
/** A value that is read so often is worth the memory of its objects. */
const HOT_READS = 16;

export class Near {
  bytes = 0;
  private readonly entries = new Map<string, Entry>();

  constructor(private readonly bytesMax: number) {}

  get(key: string, nowMs: number): Entry | null {
    const entry = this.entries.get(key);
    if (entry === undefined || nowMs >= entry.untilMs) return null;
    const { value } = entry;
    entry.isRead = true;
    entry.reads++;
    if (entry.reads === HOT_READS) {
      value?.keepDecoded(false, this.bytesMax / 4 - ENTRY_BYTES - key.length);
      this.count(key, entry);
    }
    return entry;
  }

  /** Whether `get` would return a value. */
  has(key: string, nowMs: number): boolean {
    return nowMs < (this.entries.get(key)?.untilMs ?? 0);
  }

  reserve(key: string): Entry {
    const entry = this.entries.get(key) ?? {
      value: null,
      cell: 0,
      untilMs: 0,
      bytes: 0,
      isRead: false,
      reads: 0,
      request: null,
    };
    this.entries.set(key, entry);
    return entry;
  }

  fill(key: string, entry: Entry, value: Stored | null, askedMs: number): void {
    if (this.entries.get(key) !== entry) return;
    if (value === null) return this.drop(key);
    entry.value = value;
    entry.cell = cellOf(key);
    entry.reads = 0;
    entry.untilMs = Math.min(value.expiresAtMs, askedMs + AGE_MS_MAX);
    this.count(key, entry);
  }

  drop(key: string): void {
    this.bytes -= this.entries.get(key)?.bytes ?? 0;
    this.entries.delete(key);
  }

  clear(): void {
    this.entries.clear();
    this.bytes = 0;
  }

  private count(key: string, entry: Entry): void {
    const bytes = ENTRY_BYTES + key.length + entry.value!.bytes;
    if (bytes > this.bytesMax / 4) return this.drop(key);
    this.bytes += bytes - entry.bytes;
    entry.bytes = bytes;
    if (this.bytes > this.bytesMax) this.evict();
  }

  /** It frees some room in advance, because each pass begins with the holes that the last one has left in the map. */
  private evict(): void {
    for (const [key, entry] of this.entries) {
      if (this.bytes <= 0.97 * this.bytesMax) return;
      this.entries.delete(key);
      if (entry.isRead) this.entries.set(key, entry);
      else this.bytes -= entry.bytes;
      entry.isRead = false;
    }
  }
}
