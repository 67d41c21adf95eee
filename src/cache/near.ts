/**
 * Near: the copies of values that one process keeps, within a number of bytes.
 *
 * A read reserves its entry before it asks the server. An invalidation removes the entry, and the reply then fills nothing, in
 * whichever order the two are handled. The oldest entry is evicted, unless it was read since it was last passed over.
 */
import type { Stored } from './values';

export interface Entry {
  value: Stored | null;
  untilMs: number;
  bytes: number;
  isRead: boolean;
}

/**
 * A copy is read anew after this time. So the server learns that the key is hot, and does not evict it. And a proxy that hears
 * nothing of one master cannot keep a copy alive.
 */
const AGE_MS_MAX = 5000;
const ENTRY_BYTES = 200;

export class Near {
  bytes = 0;
  private readonly entries = new Map<string, Entry>();

  constructor(private readonly bytesMax: number) {}

  get(key: string, nowMs: number): Stored | null {
    const entry = this.entries.get(key);
    if (entry === undefined || nowMs >= entry.untilMs) return null;
    entry.isRead = true;
    return entry.value;
  }

  reserve(key: string): Entry {
    const entry = this.entries.get(key) ?? { value: null, untilMs: 0, bytes: 0, isRead: false };
    this.entries.set(key, entry);
    return entry;
  }

  fill(key: string, entry: Entry, value: Stored | null, askedMs: number): void {
    if (this.entries.get(key) !== entry) return;
    const bytes = ENTRY_BYTES + key.length + (value?.bytes ?? Infinity);
    if (value === null || bytes > this.bytesMax / 4) return this.drop(key);
    this.bytes += bytes - entry.bytes;
    entry.value = value;
    entry.bytes = bytes;
    entry.untilMs = Math.min(value.expiresAtMs, askedMs + AGE_MS_MAX);
    if (this.bytes > this.bytesMax) this.evict();
  }

  drop(key: string): void {
    this.bytes -= this.entries.get(key)?.bytes ?? 0;
    this.entries.delete(key);
  }

  clear(): void {
    this.entries.clear();
    this.bytes = 0;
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
