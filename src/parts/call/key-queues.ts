/**
 * KeyQueues: for each key, the owners that wait for it or watch it, in the order in which they came.
 *
 * One command can name a million keys, so only the owners are objects. Queues and their entries are numbered rows of typed
 * arrays, outside the V8 heap; 0 is no row. A name is not copied: an entry points into the bytes of its owner, and a
 * queue has the name of its first entry. A queue exists as long as it has an entry.
 *
 * A queue is a doubly linked list, because a hundred thousand owners may wait for one key and leave from any position.
 * A loop over queues or entries may remove owners, but must not add entries or call `trim`.
 */
import { Bytes } from '../../base';
import type { Keyspace } from '../../storage';

export interface KeyOwner {
  /** Has the names of its keys. */
  readonly names: Uint8Array;
  /** Its newest entry; 0 if it has none. Only KeyQueues writes it. */
  lastEntry: number;
}

/** The columns of a queue. */
const NEXT_IN_BUCKET = 0;
const HASH = 1;
const DATABASE = 2;
const FIRST = 3;
const LAST = 4;
const FINGERPRINT = 5;
const TAG = 6;

/** The columns of an entry. */
const EARLIER_OF_OWNER = 0;
const QUEUE = 1;
const OWNER = 2;
const START = 3;
const END = 4;
const PREVIOUS = 5;
const NEXT = 6;

const COLUMNS = 7;
const ROWS_MIN = 16;
/** `trim` leaves so many rows alone, and any number of which one in SPARSE_FROM is in use. */
const ROWS_KEPT = 16_384;
const SPARSE_FROM = 8;
/** The number of different fingerprints of keys; a power of two. */
const FINGERPRINTS = 1024;

/** A free row has the number of the next free one in column 0, and keeps its other columns. */
class Rows {
  count = 0;
  /** No row from this one on has been used. */
  end = 1;
  private firstFree = 0;
  private cells = new Uint32Array(ROWS_MIN * COLUMNS);

  get(row: number, column: number): number {
    return this.cells[row * COLUMNS + column];
  }

  set(row: number, column: number, value: number): void {
    this.cells[row * COLUMNS + column] = value;
  }

  /** Makes room for one `take`. */
  reserve(): void {
    const { cells } = this;
    if (this.end * COLUMNS < cells.length) return;
    this.cells = new Uint32Array(2 * cells.length);
    this.cells.set(cells);
  }

  take(): number {
    const row = this.firstFree;
    this.count++;
    if (row === 0) return this.end++;
    this.firstFree = this.get(row, 0);
    return row;
  }

  free(row: number): void {
    this.set(row, 0, this.firstFree);
    this.firstFree = row;
    this.count--;
  }
}

export class KeyQueues<Owner extends KeyOwner> {
  private queues = new Rows();
  private entries = new Rows();
  private buckets = new Uint32Array(ROWS_MIN);
  /** The owners, by the number of their first entry. */
  private owners = new Map<number, Owner>();
  /** How many queues have each fingerprint. It spares most other keys the hash. */
  private readonly fingerprints = new Int32Array(FINGERPRINTS);

  constructor(private readonly hash: Keyspace['hash']) {}

  get queueCount(): number {
    return this.queues.count;
  }

  /** The queue of a key; 0 if there is none. */
  find(database: number, key: Bytes): number {
    return this.fingerprints[fingerprint(key)] === 0 ? 0 : this.search(database, key, this.hashOf(database, key));
  }

  /**
   * Appends an owner to the queue of the key `owner.names[start, end)`, and returns the queue. Returns 0 instead if the
   * owner is already its last one. If memory is refused, nothing has changed.
   */
  add(owner: Owner, database: number, start: number, end: number): number {
    const { entries, queues } = this;
    const key = new Bytes(owner.names, start, end);
    const hash = this.hashOf(database, key);
    entries.reserve();
    const queue = this.search(database, key, hash) || this.open(database, key, hash);
    const last = queues.get(queue, LAST);
    if (last !== 0 && this.ownerOf(last) === owner) return 0;
    const entry = entries.take();
    if (owner.lastEntry === 0) this.owners.set(entry, owner);
    entries.set(entry, OWNER, owner.lastEntry === 0 ? entry : entries.get(owner.lastEntry, OWNER));
    entries.set(entry, EARLIER_OF_OWNER, owner.lastEntry);
    entries.set(entry, QUEUE, queue);
    entries.set(entry, START, start);
    entries.set(entry, END, end);
    this.link(queue, last, entry);
    this.link(queue, entry, 0);
    owner.lastEntry = entry;
    return queue;
  }

  /** Removes an owner from all its queues. */
  remove(owner: Owner): void {
    const { entries } = this;
    if (owner.lastEntry !== 0) this.owners.delete(entries.get(owner.lastEntry, OWNER));
    while (owner.lastEntry !== 0) {
      const entry = owner.lastEntry;
      const queue = this.queueOf(entry);
      owner.lastEntry = this.earlierOfOwner(entry);
      this.link(queue, entries.get(entry, PREVIOUS), this.next(entry));
      entries.free(entry);
      if (this.first(queue) === 0) this.close(queue);
    }
  }

  /** Whether the owner is in the queue. Its entry would be in two lists, so the search ends with the shorter one. */
  has(queue: number, owner: Owner): boolean {
    let entry = this.first(queue);
    for (let own = owner.lastEntry; own !== 0 && entry !== 0; own = this.earlierOfOwner(own)) {
      if (this.queueOf(own) === queue || this.ownerOf(entry) === owner) return true;
      entry = this.next(entry);
    }
    return false;
  }

  *all(): Generator<number> {
    for (let queue = 1; queue < this.queues.end; queue++) if (this.first(queue) !== 0) yield queue;
  }

  databaseOf(queue: number): number {
    return this.queues.get(queue, DATABASE);
  }

  keyOf(queue: number): Bytes {
    const entry = this.first(queue);
    return new Bytes().set(this.ownerOf(entry)!.names, this.entries.get(entry, START), this.entries.get(entry, END));
  }

  /** A number that the user keeps with a queue. It is 0 for a new queue, and for one that is gone. */
  tagOf(queue: number): number {
    return this.queues.get(queue, TAG);
  }

  addToTag(queue: number, amount: number): void {
    this.queues.set(queue, TAG, this.tagOf(queue) + amount);
  }

  first(queue: number): number {
    return this.queues.get(queue, FIRST);
  }

  /** A removed entry still has its successor, so that a loop can continue. */
  next(entry: number): number {
    return this.entries.get(entry, NEXT);
  }

  earlierOfOwner(entry: number): number {
    return this.entries.get(entry, EARLIER_OF_OWNER);
  }

  queueOf(entry: number): number {
    return this.entries.get(entry, QUEUE);
  }

  /** Returns null for a removed entry. */
  ownerOf(entry: number): Owner | null {
    return this.owners.get(this.entries.get(entry, OWNER)) ?? null;
  }

  /** Gives memory back if most rows are free. Queues and entries then have other numbers. */
  trim(): void {
    const { entries, owners, queues } = this;
    if (entries.end <= Math.max(ROWS_KEPT, entries.count * SPARSE_FROM)) return;
    this.queues = new Rows();
    this.entries = new Rows();
    this.buckets = new Uint32Array(ROWS_MIN);
    this.owners = new Map();
    this.fingerprints.fill(0);
    for (const owner of owners.values()) owner.lastEntry = 0;
    for (let old = 1; old < queues.end; old++) {
      for (let entry = queues.get(old, FIRST); entry !== 0; entry = entries.get(entry, NEXT)) {
        const owner = owners.get(entries.get(entry, OWNER))!;
        const queue = this.add(owner, queues.get(old, DATABASE), entries.get(entry, START), entries.get(entry, END));
        this.queues.set(queue, TAG, queues.get(old, TAG));
      }
    }
  }

  /** It has 30 bits, so that V8 does not allocate it. */
  private hashOf(database: number, { buffer, start, end }: Bytes): number {
    return (this.hash.of(buffer, start, end) >>> 2) ^ database;
  }

  private search(database: number, key: Bytes, hash: number): number {
    const { buckets, queues } = this;
    for (let queue = buckets[hash & (buckets.length - 1)]; queue !== 0; queue = queues.get(queue, NEXT_IN_BUCKET)) {
      if (queues.get(queue, HASH) === hash && this.databaseOf(queue) === database && this.keyOf(queue).equals(key))
        return queue;
    }
    return 0;
  }

  private link(queue: number, previous: number, next: number): void {
    if (previous === 0) this.queues.set(queue, FIRST, next);
    else this.entries.set(previous, NEXT, next);
    if (next === 0) this.queues.set(queue, LAST, previous);
    else this.entries.set(next, PREVIOUS, previous);
  }

  private open(database: number, key: Bytes, hash: number): number {
    const { queues } = this;
    queues.reserve();
    if (queues.count === this.buckets.length) {
      this.buckets = new Uint32Array(2 * queues.count);
      for (const other of this.all()) this.enterBucket(other);
    }
    const queue = queues.take();
    queues.set(queue, HASH, hash);
    queues.set(queue, DATABASE, database);
    queues.set(queue, FINGERPRINT, fingerprint(key));
    this.fingerprints[fingerprint(key)]++;
    this.enterBucket(queue);
    return queue;
  }

  private enterBucket(queue: number): void {
    const bucket = this.queues.get(queue, HASH) & (this.buckets.length - 1);
    this.queues.set(queue, NEXT_IN_BUCKET, this.buckets[bucket]);
    this.buckets[bucket] = queue;
  }

  private close(queue: number): void {
    const { buckets, queues } = this;
    const bucket = queues.get(queue, HASH) & (buckets.length - 1);
    let before = 0;
    for (let other = buckets[bucket]; other !== queue; other = queues.get(other, NEXT_IN_BUCKET)) before = other;
    if (before === 0) buckets[bucket] = queues.get(queue, NEXT_IN_BUCKET);
    else queues.set(before, NEXT_IN_BUCKET, queues.get(queue, NEXT_IN_BUCKET));
    this.fingerprints[queues.get(queue, FINGERPRINT)]--;
    queues.set(queue, TAG, 0);
    queues.free(queue);
  }
}

/** A number below FINGERPRINTS. Equal keys have the same one. It is made for speed, not for an even distribution. */
function fingerprint({ buffer, start, end }: Bytes): number {
  if (start === end) return 0;
  const middle = buffer[start + ((end - start) >>> 1)];
  return ((end - start) * 7 + buffer[start] * 31 + middle * 131 + buffer[end - 1] * 517) & (FINGERPRINTS - 1);
}
