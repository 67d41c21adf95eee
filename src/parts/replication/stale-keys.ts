/**
 * StaleKeys: keys whose values a receiver cannot compute from the stream alone, and must be sent.
 *
 * There are few, and usually none (see slot-tail.ts). For most entries only `count` is read.
 */
import { createHash } from 'node:crypto';
import { Bytes, HEAP } from '../../base';

/** A longer key is known by its digest. */
const NAME_BYTES_MAX = 256;
const HEAP_BYTES_PER_KEY = 600;
/** So many keys are accepted even if the heap is full, so that a move can still end. */
const KEYS_UNCHECKED = 1024;

export interface StaleKey {
  readonly databaseIndex: number;
  /** A copy in memory of its own. */
  readonly key: Bytes;
}

export class StaleKeys {
  /** By database and name, in the order in which they became stale. */
  private readonly keys = new Map<string, StaleKey>();
  /** A new iterator for each key would pass the gaps of all keys that were taken before it. */
  private untaken: Iterator<[string, StaleKey], undefined> | null = null;

  /** @param overflowed is called for a key that the heap has no room for; the copy must then begin again */
  constructor(private readonly overflowed: () => void) {}

  get count(): number {
    return this.keys.size;
  }

  add(databaseIndex: number, key: Bytes): void {
    const name = nameOf(databaseIndex, key);
    if (this.keys.has(name)) return;
    if (this.count >= KEYS_UNCHECKED && !HEAP.admits(HEAP_BYTES_PER_KEY)) this.overflowed();
    else this.keys.set(name, { databaseIndex, key: new Bytes(key.copy()) });
  }

  has(databaseIndex: number, key: Bytes): boolean {
    return this.keys.has(nameOf(databaseIndex, key));
  }

  /** Removes and returns the first key; null if there is none. */
  take(): StaleKey | null {
    if (this.count === 0) return null;
    this.untaken ??= this.keys.entries();
    const [name, stale] = this.untaken.next().value!;
    this.keys.delete(name);
    if (this.count === 0) this.untaken = null;
    return stale;
  }
}

function nameOf(databaseIndex: number, key: Bytes): string {
  if (key.length <= NAME_BYTES_MAX) return `${databaseIndex} ${key.toLatin1()}`;
  return `${databaseIndex}#${createHash('sha256').update(key.buffer.subarray(key.start, key.end)).digest('base64')}`;
}
