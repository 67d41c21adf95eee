/**
 * Simulation: plays what happens to the sampled keys on a small model of the cache for each size in FACTORS.
 *
 * A share of the keys behaves in that share of the memory as all keys do in all of it (SHARDS: Waldspurger et al., FAST
 * 2015). The share is halved when the table of keys is full.
 *
 * The commands that arrive depend on the node's own hits, which the models must undo. A write soon after a miss is a
 * *refill*, and does not reach the models that had a hit. A model that misses what the node has refills the key itself,
 * as often as the clients are seen to do that.
 *
 * A model has room for the sampled keys of the node, plus the sample's share of the difference in memory. So what is
 * not in the sample, such as one huge key, takes the same room at each size.
 */
import { Random, storeAsDoubles } from '../../../base';
import { SLOT_COUNT } from '../../../slots';
import {
  blockBytes,
  memoryUsage,
  NO_EXPIRY,
  ROOT_BYTES,
  TABLE_ENTRY_BYTES,
  TYPE_STRING,
  type Address,
  type Database,
  type EvictionPolicy,
  type KeyProbe,
  type Keyspace,
} from '../../../storage';
import { Stream } from '../../../values';
import { ModelCache } from './model-cache';
import { MODEL_POLICIES } from './model-policies';
import { ENTRIES, HELD_BY_NODE, NEVER, SampledKeys, TICK_MS } from './sampled-keys';
import { PARTS, Tally } from './tally';

/** The sizes of the models, as multiples of `maxmemory`, and the index of the node's own size. */
export const FACTORS = [0.5, 1, 2, 4] as const;
export const OWN = 1;

const HASHES = 2 ** 32;
const REFILL_TICKS_MAX = 5000 / TICK_MS;
const REFILLS_REMEMBERED = 1024;
const RESIZE_EVERY = 16;
/** While the rate falls, it does so by this factor after so many events. */
const STEP_FACTOR = 63 / 64;
const STEP_EVERY = 64;
/** The limits of one call of `maintain`. */
const SURVEYED_TABLES_MAX = 128;
const SURVEYED_PAGES_OF_TABLE_MAX = 8;
const SWEPT_ENTRIES = ENTRIES / 8;
const MEASURED_ELEMENTS = 5;
const MEASURED_NODES_MAX = 64;
/** The index has at least a page of this size for each slot that has a key. */
const PAGE_BYTES_MIN = 64;

export class Simulation implements KeyProbe {
  readonly models: readonly ModelCache[];
  readonly tallies = FACTORS.map(() => new Tally());
  /** The share of the keys that are sampled. */
  rate = 1;
  /** The owner may lower these counts. Events are the reads and writes of sampled keys. */
  sampledReads = 0;
  events = 0;
  /** Whether the node has keys that the models have not been given yet. */
  isSeeding = false;

  private readonly keys = new SampledKeys();
  private readonly random = new Random(1);
  /** The sampled keys that the node holds. */
  private heldKeys = 0;
  private heldBytes = 0;
  /** The misses of the node that a model would have spared it, and how many of them a write has followed. */
  private avoidableMisses = 1;
  private refills = 1;
  /** The order of these gives the numbers of their tables, because SWAPDB changes their indexes. */
  private readonly databases: Database[] = [];
  private readonly databaseIds = new Map<Database, number>();
  /** For each database, one bit for each table with keys that are unknown, or whose size is. */
  private readonly unsurveyed: Int32Array[] = [];
  private nextSurveyed = 0;
  /** Where the survey of that table continues. */
  private nextHash = 0;
  private nextSwept = 0;
  private untilResize = 0;
  private wantedRate = 1;
  private untilStep = 0;

  constructor(
    readonly keyspace: Keyspace,
    private readonly memoryBytesMax: number,
    policy: Exclude<EvictionPolicy, 'noeviction'>,
  ) {
    storeAsDoubles(this, 'rate', 'wantedRate', 'events', 'sampledReads', 'heldBytes', 'avoidableMisses', 'refills');
    const { keys, random } = this;
    const policyOf = (model: ModelCache) => MODEL_POLICIES[policy]({ keys, keyspace, model, random });
    this.models = FACTORS.map((_, i) => new ModelCache(keys, 1 << i, policy.startsWith('volatile'), policyOf));
    keyspace.probe = this;
    keyspace.probedHashEnd = HASHES;
    for (const database of keyspace.usedDatabases()) this.seed(database);
  }

  // ── events ───────────────────────────────────────────────────────────────────────────────────────────────────

  read(database: Database, record: Address, isUse: boolean): void {
    const { keys, models } = this;
    this.countEvent();
    this.sampledReads++;
    const entry = this.entryOf(database);
    if (entry === 0) return;
    const isNodeHit = record === 0 ? 0 : 1;
    // If a key expires within this tick, the node knows whether that has happened.
    this.expire(entry, this.now() + 1 - isNodeHit);
    const hits = keys.holders[entry] & ~HELD_BY_NODE;
    let isRefilled = false;
    for (let i = 0; i < models.length; i++) {
      const isHit = (hits >> i) & 1;
      // Small models err alike, so one is compared with another. Larger ones err less, and are compared with the node.
      const difference = (i > OWN ? isNodeHit : (hits >> OWN) & 1) - isHit;
      if (difference !== 0) this.tallies[i].parts[keys.hashes[entry] % PARTS] += difference / this.rate;
      if (isHit === 1) {
        if (isUse) models[i].use(entry);
      } else if (record !== 0 && this.random.fraction() * this.avoidableMisses < this.refills) {
        models[i].add(entry, Math.min(NEVER, this.now() + keys.lifetimes[entry]));
        isRefilled = true;
      }
    }
    if (record === 0 && hits !== 0) this.noteMiss(entry);
    keys.spared[entry] = record === 0 ? hits : 0;
    if (isRefilled) this.makeRoom();
  }

  opened(database: Database, record: Address): void {
    const entry = this.entryOf(database);
    for (const model of this.models) if (model.has(entry)) model.use(entry);
    this.written(database, record);
  }

  written(database: Database, record: Address): void {
    if (database.index < 0) return;
    this.countEvent();
    const { records } = this.keyspace;
    const table = this.tableOf(database);
    const known = this.keys.find(table, database.hash);
    const entry = known || this.addKey(table, database.hash);
    if (entry === 0) return;
    // A large collection cannot be measured in the middle of a command. It keeps its last size until the survey.
    const isLarge = records.type(record) !== TYPE_STRING && records.valueLength(record) === ROOT_BYTES;
    if (isLarge) this.unsurveyed[Math.floor(table / SLOT_COUNT)][database.slot >> 5] |= 1 << database.slot;
    if (!isLarge || known === 0) this.setBytes(entry, blockBytes(records.sizeOf(record)));
    if (known === 0) this.doubt();
    this.store(entry, record);
    this.makeRoom();
  }

  resized(database: Database, record: Address): void {
    const entry = this.entryOf(database);
    if (entry !== 0) this.setBytes(entry, blockBytes(this.keyspace.records.sizeOf(record)));
  }

  removed(database: Database): void {
    this.leaveNode(this.entryOf(database));
  }

  deleted(database: Database): void {
    this.forget(this.entryOf(database));
  }

  replaced(database: Database): void {
    if (database.index < 0) return;
    const id = this.idOf(database);
    for (let entry = 1; entry < ENTRIES && this.keys.count > 0; entry++)
      if (Math.floor(this.keys.tables[entry] / SLOT_COUNT) === id) this.forget(entry);
    this.seed(database);
  }

  // ── between commands ─────────────────────────────────────────────────────────────────────────────────────────

  /** Removes some expired keys from the models, and looks at some tables with unknown keys or sizes. */
  maintain(): void {
    for (let i = 0; i < SWEPT_ENTRIES; i++)
      if (this.keys.holders[this.nextSwept + i] !== 0) this.expire(this.nextSwept + i);
    this.nextSwept = (this.nextSwept + SWEPT_ENTRIES) % ENTRIES;
    const tables = this.databases.length * SLOT_COUNT;
    for (let surveyed = 0; this.nextSurveyed < tables && surveyed < SURVEYED_TABLES_MAX; this.nextSurveyed++) {
      const marks = this.unsurveyed[Math.floor(this.nextSurveyed / SLOT_COUNT)];
      const slot = this.nextSurveyed % SLOT_COUNT;
      if (this.nextHash === 0) {
        if (marks[slot >> 5] === 0) this.nextSurveyed |= 31;
        if ((marks[slot >> 5] & (1 << slot)) === 0) continue;
        marks[slot >> 5] &= ~(1 << slot);
      }
      this.nextHash = this.survey(this.nextSurveyed, this.nextHash);
      if (this.nextHash !== 0) break;
      surveyed++;
    }
    if (this.nextSurveyed === tables) {
      this.nextSurveyed = 0;
      this.isSeeding = false;
    }
    this.untilResize = 0;
    this.makeRoom();
  }

  /** The rate falls in steps during the next events, because forgetting half of the keys takes milliseconds. */
  halveRate(): void {
    if (this.rate === this.wantedRate) this.wantedRate /= 2;
    this.events = 0;
    this.lowerRate();
  }

  private lowerRate(rate = Math.max(this.wantedRate, this.rate * STEP_FACTOR)): void {
    const { hashes, holders } = this.keys;
    const hashEnd = HASHES * rate;
    for (let entry = 1; entry < ENTRIES; entry++)
      if (holders[entry] !== 0 && hashes[entry] >= hashEnd) this.forget(entry);
    for (const model of this.models) {
      model.coldBytes *= rate / this.rate;
      model.bytesMax *= rate / this.rate;
    }
    this.rate = rate;
    this.keyspace.probedHashEnd = hashEnd;
    this.untilResize = 0;
    this.untilStep = STEP_EVERY;
  }

  /** Must come before the entry of the event is looked up, because its key may leave the sample. */
  private countEvent(): void {
    this.events++;
    if (this.rate === this.wantedRate) return;
    this.untilStep--;
    if (this.untilStep <= 0) this.lowerRate();
  }

  /** Lets `maintain` give the present keys of a database to the models. */
  private seed(database: Database): void {
    if (database.size === 0) return;
    while (database.size * this.wantedRate > ENTRIES) this.wantedRate /= 2;
    this.lowerRate(this.wantedRate);
    this.unsurveyed[this.idOf(database)].fill(-1);
    if (this.nextHash !== 0) this.unsurveyed[Math.floor(this.nextSurveyed / SLOT_COUNT)].fill(-1);
    this.nextSurveyed = this.nextHash = 0;
    this.isSeeding = true;
    for (const [i, model] of this.models.entries()) model.coldBytes = FACTORS[i] * this.memoryBytesMax * this.rate;
  }

  /** Pages are in the order of hashes, so the sampled keys are in the first ones. Returns the next hash, or 0 at the end. */
  private survey(table: number, from: number): number {
    const database = this.databases[Math.floor(table / SLOT_COUNT)];
    const slot = table % SLOT_COUNT;
    const index = database.keys;
    const hashes: number[] = [];
    const records: Address[] = [];
    for (let pages = 0; from < HASHES * this.rate && index.count(slot) > 0; pages++) {
      if (pages === SURVEYED_PAGES_OF_TABLE_MAX) return from;
      const page = index.pageOf(slot, from);
      for (let i = index.pages.read(page, hashes, records) - 1; i >= 0; i--) {
        if (hashes[i] >= HASHES * this.rate) continue;
        const entry = this.keys.find(table, hashes[i]) || this.addKey(table, hashes[i]);
        if (entry === 0) continue;
        this.measure(entry, database, records[i]);
        if (!this.isHeld(entry)) this.store(entry, records[i]);
      }
      from = index.pageEnd(page, from);
    }
    return 0;
  }

  /** A long stream keeps its last size, because all its nodes would have to be read. */
  private measure(entry: number, database: Database, record: Address): void {
    const { records, types } = this.keyspace;
    const value = records.root(record) === 0 ? null : types.open(database, record);
    if (value instanceof Stream && value.nodeCount > MEASURED_NODES_MAX) return;
    this.setBytes(entry, memoryUsage(this, database, record, MEASURED_ELEMENTS) - TABLE_ENTRY_BYTES);
  }

  // ── keys ─────────────────────────────────────────────────────────────────────────────────────────────────────

  private idOf(database: Database): number {
    if (database === this.databases[0]) return 0;
    const id = this.databaseIds.get(database);
    if (id !== undefined) return id;
    this.databaseIds.set(database, this.databases.length);
    this.unsurveyed.push(new Int32Array(SLOT_COUNT / 32));
    return this.databases.push(database) - 1;
  }

  private tableOf(database: Database): number {
    return this.idOf(database) * SLOT_COUNT + database.slot;
  }

  /** Internal databases have negative indexes, and are left out. */
  private entryOf(database: Database): number {
    return database.index < 0 ? 0 : this.keys.find(this.tableOf(database), database.hash);
  }

  /** Returns 0 if the sample had to shrink, and the key is no longer in it. */
  private addKey(table: number, hash: number): number {
    while (this.keys.isFull) this.halveRate();
    return hash < HASHES * this.rate ? this.keys.add(table, hash) : 0;
  }

  private isHeld(entry: number): boolean {
    return (this.keys.holders[entry] & HELD_BY_NODE) !== 0;
  }

  private store(entry: number, record: Address): void {
    const { keys } = this;
    const now = this.now();
    const spared = now - keys.missedAt[entry] <= REFILL_TICKS_MAX ? keys.spared[entry] : 0;
    const expiryMs = this.keyspace.records.expiry(record);
    const expiry = expiryMs === NO_EXPIRY ? NEVER : this.ticksOf(expiryMs);
    const isNewExpiry = expiry !== keys.expiries[entry];
    if (isNewExpiry) keys.lifetimes[entry] = expiry === NEVER ? NEVER : Math.max(0, expiry - now);
    keys.expiries[entry] = expiry;
    if (!this.isHeld(entry)) {
      keys.holders[entry] |= HELD_BY_NODE;
      this.heldKeys++;
      this.heldBytes += keys.bytes[entry];
      if (keys.spared[entry] !== 0) this.refills++;
    }
    for (const model of this.models) {
      if (!model.has(entry)) {
        model.add(entry, expiry);
      } else if ((spared & model.bit) === 0) {
        if (isNewExpiry) model.setExpiry(entry, expiry);
        model.overwrite(entry);
      }
    }
  }

  private setBytes(entry: number, bytes: number): void {
    const growth = Math.fround(bytes) - this.keys.bytes[entry];
    if (growth === 0) return;
    this.keys.bytes[entry] = bytes;
    if (this.isHeld(entry)) this.heldBytes += growth;
    for (const model of this.models) if (model.has(entry)) model.grow(entry, growth);
  }

  private noteMiss(entry: number): void {
    this.keys.missedAt[entry] = this.now();
    // Many clients may miss a key before the first of them has stored it.
    if (this.keys.spared[entry] === 0) this.avoidableMisses++;
    if (this.avoidableMisses < REFILLS_REMEMBERED) return;
    this.avoidableMisses /= 2;
    this.refills /= 2;
  }

  /** A key that seems new may have been evicted before the start, and a larger cache might still have it. */
  private doubt(): void {
    for (let i = OWN + 1; i < FACTORS.length; i++)
      if (this.models[i].coldBytes > 0) this.tallies[i].doubtfulReads += 1 / this.rate;
  }

  private expire(entry: number, now = this.now()): void {
    for (const model of this.models) if (model.expiries[entry] < now && model.has(entry)) model.remove(entry);
  }

  private leaveNode(entry: number): void {
    if (!this.isHeld(entry)) return;
    this.heldKeys--;
    this.heldBytes -= this.keys.bytes[entry];
    this.keys.spared[entry] = 0;
    this.keys.release(entry, HELD_BY_NODE);
  }

  private forget(entry: number): void {
    this.leaveNode(entry);
    for (const model of this.models) if (model.has(entry)) model.remove(entry);
  }

  // ── memory and time ──────────────────────────────────────────────────────────────────────────────────────────

  private makeRoom(): void {
    if (this.isSeeding) return;
    this.untilResize--;
    if (this.untilResize < 0) this.resize();
    for (const model of this.models) model.makeRoom();
  }

  private resize(): void {
    const { keyspace, models, rate } = this;
    this.untilResize = RESIZE_EVERY;
    // Deleted values count as used until they are freed.
    if ((keyspace.needsReclaim || keyspace.walks.retainedBytes > 0) && models[OWN].bytesMax !== Infinity) return;
    // The policy's own memory grows with the cache.
    const arenaBytesMax = this.memoryBytesMax - (keyspace.eviction.usedBytes - keyspace.arena.usedBytes);
    const otherBytes = keyspace.arena.usedBytes - this.heldBytes / rate - indexBytes(this.heldKeys / rate);
    for (let i = 0; i < models.length; i++)
      models[i].bytesMax = rate * (FACTORS[i] * arenaBytesMax - otherBytes - indexBytes(models[i].count / rate));
  }

  private now(): number {
    return this.ticksOf(this.keyspace.nowMs);
  }

  private ticksOf(timeMs: number): number {
    return Math.max(1, Math.min(NEVER - 1, Math.floor((timeMs - this.keyspace.bornMs) / TICK_MS)));
  }
}

/** Approximates the index of so many keys: the first pages count while there are few, and the entries later. */
function indexBytes(keys: number): number {
  const firstPages = PAGE_BYTES_MIN * SLOT_COUNT * (1 - Math.exp(-keys / SLOT_COUNT));
  return Math.sqrt(firstPages ** 2 + (TABLE_ENTRY_BYTES * keys) ** 2);
}
