/**
 * SampledKeys: a table of fixed size with what is known about each sampled key that the node or a model holds.
 *
 * A key is known by its hash and its table, not by its name. An *entry* is its index in all columns, also in those of
 * the models. Entry 0 stands for none. Times are *ticks* since the start of the keyspace, so that they fit in 32 bits.
 */
export const ENTRIES = 8192;
export const TICK_MS = 100;
export const NEVER = 2 ** 32 - 1;

/** The bit of `holders` for the node itself. The lower bits are those of the models. */
export const HELD_BY_NODE = 0x80;

export class SampledKeys {
  count = 0;
  readonly hashes = new Uint32Array(ENTRIES);
  /** A number for the database and the slot of the key. */
  readonly tables = new Int32Array(ENTRIES);
  /** One bit for each cache that holds the key. It is 0 for a free entry. */
  readonly holders = new Uint8Array(ENTRIES);
  /** The memory of the key, without its share of the index. */
  readonly bytes = new Float32Array(ENTRIES);
  /** The expiry that the key had last in the node, and how far ahead that was when it was set. */
  readonly expiries = new Uint32Array(ENTRIES);
  readonly lifetimes = new Uint32Array(ENTRIES);
  /** If the node has missed the last read of the key: when, and which models had a hit. */
  readonly missedAt = new Uint32Array(ENTRIES);
  readonly spared = new Uint8Array(ENTRIES);

  private readonly buckets = new Uint16Array(ENTRIES);
  /** Links the entries of a bucket, and the free ones. */
  private readonly next = new Uint16Array(ENTRIES);
  private firstFree = 0;

  get isFull(): boolean {
    return this.count === ENTRIES - 1;
  }

  find(table: number, hash: number): number {
    let entry = this.buckets[bucketOf(table, hash)];
    while (entry !== 0 && (this.hashes[entry] !== hash || this.tables[entry] !== table)) entry = this.next[entry];
    return entry;
  }

  /** The table must not be full. */
  add(table: number, hash: number): number {
    this.count++;
    const entry = this.firstFree || this.count;
    this.firstFree = this.next[this.firstFree];
    const bucket = bucketOf(table, hash);
    this.next[entry] = this.buckets[bucket];
    this.buckets[bucket] = entry;
    this.hashes[entry] = hash;
    this.tables[entry] = table;
    this.bytes[entry] = this.expiries[entry] = this.spared[entry] = 0;
    return entry;
  }

  /** Clears the bit of a cache that holds the key. The entry is freed with its last holder. */
  release(entry: number, holder: number): void {
    this.holders[entry] &= ~holder;
    if (this.holders[entry] !== 0) return;
    const { buckets, next } = this;
    const bucket = bucketOf(this.tables[entry], this.hashes[entry]);
    let before = buckets[bucket];
    if (before === entry) {
      buckets[bucket] = next[entry];
    } else {
      while (next[before] !== entry) before = next[before];
      next[before] = next[entry];
    }
    next[entry] = this.firstFree;
    this.firstFree = entry;
    this.count--;
  }
}

function bucketOf(table: number, hash: number): number {
  return (hash ^ table) & (ENTRIES - 1);
}
