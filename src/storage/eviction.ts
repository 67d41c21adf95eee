/**
 * Eviction: chooses the keys to remove when memory is full, according to Redis' policies.
 *
 * As in Redis, keys are not kept sorted. Eviction draws a few random keys and removes the best candidate, until
 * there is enough memory. If only keys with an expiry may be removed and there are few of them, the earliest expiry
 * of each page shows whether it contains any, which avoids a long search.
 *
 * The access stamp (24 bits of a record) is the time of the last access in seconds. Under an LFU policy it has
 * Redis' format: 16 bits for the minute of the last counter update, and a counter of 8 bits that grows
 * logarithmically and decays with time (Redis documentation, "The new LFU mode").
 */
import { MINUTE_MS, type Random } from '../base';
import { SLOT_COUNT } from '../slots';
import type { Database } from './database';
import type { Keyspace } from './keyspace';
import type { Address } from './memory/arena';
import { NO_EXPIRY } from './memory/records';
import { KeySampler, SAMPLES_MAX } from './tables/key-sampler';

interface Policy {
  /** Which keys may be removed. */
  readonly keys: 'all' | 'expiring' | 'none';
  /** What the policy reads from the access stamp of a record. */
  readonly stamp: 'time' | 'frequency' | 'none';
  /** Of the keys that were drawn, the one with the highest score is removed. */
  readonly score: (keyspace: Keyspace, record: Address) => number;
}

const longestIdle: Policy['score'] = (keyspace, record) => keyspace.idleSeconds(record);
const leastUsed: Policy['score'] = ({ eviction, records }, record) => -eviction.frequency(records.access(record));
const nearestExpiry: Policy['score'] = ({ records }, record) => -records.expiry(record);
const firstDrawn: Policy['score'] = () => 0;

const POLICIES = {
  'volatile-lru': { keys: 'expiring', stamp: 'time', score: longestIdle },
  'volatile-lfu': { keys: 'expiring', stamp: 'frequency', score: leastUsed },
  'volatile-random': { keys: 'expiring', stamp: 'none', score: firstDrawn },
  'volatile-ttl': { keys: 'expiring', stamp: 'none', score: nearestExpiry },
  'allkeys-lru': { keys: 'all', stamp: 'time', score: longestIdle },
  'allkeys-lfu': { keys: 'all', stamp: 'frequency', score: leastUsed },
  'allkeys-random': { keys: 'all', stamp: 'none', score: firstDrawn },
  noeviction: { keys: 'none', stamp: 'none', score: firstDrawn },
} satisfies Record<string, Policy>;

export type EvictionPolicy = keyof typeof POLICIES;
export const EVICTION_POLICIES = Object.keys(POLICIES) as unknown as readonly [EvictionPolicy, ...EvictionPolicy[]];

/** Initial counter of a new key, so that it is not evicted first. */
const LFU_INITIAL = 5;
const LFU_COUNTER_MAX = 255;
/** Access clocks are below this limit. */
const ACCESS_CLOCK_LIMIT = 2 ** 24;
/** After this many random draws for each sample, the missing ones are searched in a slower way that cannot fail. */
const RANDOM_DRAWS_MAX = 32;

export class Eviction {
  private policy: Policy = POLICIES.noeviction;
  /** Whether only keys with an expiry may be removed. */
  private isVolatile = false;
  /** Whether access stamps count accesses (LFU) instead of storing the time of the last one. */
  countsUses = false;
  /** Whether the policy uses the time of the last access (LRU). */
  timesUses = false;
  /** How many random keys are compared for each eviction (maxmemory-samples). */
  samples = 5;
  /** How slowly the LFU counter grows, and after how many minutes it decreases by one (0: never). */
  lfuLogFactor = 10;
  lfuDecayMinutes = 1;
  /** The number of evicted keys since the start. */
  evictedKeys = 0;

  private readonly random: Random;
  private readonly sampler: KeySampler;
  /** The best candidate of the current eviction. */
  private victim: Address = 0;
  private owner: Database | null = null;
  private bestScore = -Infinity;
  private readonly hashes: number[] = [];
  private readonly records: Address[] = [];

  constructor(private readonly keyspace: Keyspace) {
    this.random = keyspace.random;
    this.sampler = new KeySampler(keyspace);
  }

  /**
   * Chooses the policy. As in Redis, existing access stamps keep their old meaning until their keys are accessed again.
   */
  choose(policy: EvictionPolicy): void {
    this.policy = POLICIES[policy];
    this.isVolatile = this.policy.keys === 'expiring';
    this.countsUses = this.policy.stamp === 'frequency';
    this.timesUses = this.policy.stamp === 'time';
  }

  /**
   * Evicts keys until the arena uses no more than `limitBytes`. Returns false if no (more) keys may be evicted.
   * Returns true early if `isTimeUp()` returns true; the next call continues.
   */
  makeRoom(limitBytes: number, isTimeUp: () => boolean): boolean {
    const { arena } = this.keyspace;
    while (arena.usedBytes > limitBytes) {
      if (this.policy.keys === 'none') return false;
      // The search for a victim also removes expired keys. So there may be enough memory although no victim was found.
      if (!this.evictOne()) return arena.usedBytes <= limitBytes;
      if (isTimeUp()) return true;
    }
    return true;
  }

  // ── access stamps under LFU ──────────────────────────────────────────────────────────────────────────────────

  /** The stamp of a new key. */
  newStamp(): number {
    return (this.minutes() << 8) | LFU_INITIAL;
  }

  /** The new stamp of a key that is accessed again. */
  usedStamp(stamp: number): number {
    let counter = this.frequency(stamp);
    if (counter < LFU_COUNTER_MAX) {
      const base = Math.max(0, counter - LFU_INITIAL);
      if (this.random.fraction() < 1 / (base * this.lfuLogFactor + 1)) counter++;
    }
    return (this.minutes() << 8) | counter;
  }

  /** The current counter of a stamp, 0 … 255, as OBJECT FREQ returns it. */
  frequency(stamp: number): number {
    const counter = stamp & 0xff;
    if (this.lfuDecayMinutes === 0) return counter;
    const elapsed = (this.minutes() - (stamp >>> 8)) & 0xffff;
    return Math.max(0, counter - Math.floor(elapsed / this.lfuDecayMinutes));
  }

  /**
   * Sets the access stamp of a record: from the seconds since its last access, or from the LFU counter (0 … 255),
   * depending on the policy. −1 stands for an unknown value, which is ignored.
   */
  setUse(record: Address, idleSeconds: number, frequency: number): void {
    const { records, accessClock } = this.keyspace;
    if (this.countsUses) {
      if (frequency >= 0) records.setAccess(record, (this.minutes() << 8) | frequency);
    } else if (idleSeconds >= 0) {
      // An idle time that the clock cannot represent becomes half of its range.
      const far = (accessClock + ACCESS_CLOCK_LIMIT / 2) % ACCESS_CLOCK_LIMIT;
      records.setAccess(record, idleSeconds <= accessClock ? accessClock - idleSeconds : far);
    }
  }

  private minutes(): number {
    return Math.floor(this.keyspace.nowMs / MINUTE_MS) & 0xffff;
  }

  // ── victims ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Removes the best candidate of a few random keys. Returns false if there are no keys that may be removed. */
  private evictOne(): boolean {
    const { isVolatile, sampler } = this;
    const databases = this.keyspace.usedDatabases();
    this.owner = null;
    this.bestScore = -Infinity;
    let missing = this.samples;
    for (let drawn = 0; missing > 0 && drawn < RANDOM_DRAWS_MAX * this.samples;) {
      const count = Math.min(missing, SAMPLES_MAX);
      if (!sampler.draw(databases, isVolatile, count)) return false;
      drawn += count;
      for (let i = 0; i < count; i++) if (this.consider(sampler.record(i), sampler.database(i))) missing--;
    }
    // `randomRecord` removes expired keys, so it must not run while there is a victim.
    for (; missing > 0 && (isVolatile || this.owner === null); missing--) {
      const database = sampler.drawDatabase(databases, isVolatile);
      if (database !== null)
        this.consider(isVolatile ? this.searchExpiring(database) : database.randomRecord(), database);
    }
    return this.evictVictim();
  }

  /** Makes a record the victim if it is the best so far. Returns false if it is 0, or may not be removed. */
  private consider(record: Address, database: Database): boolean {
    if (record === 0) return false;
    const { expiredKeyPolicy, nowMs, records } = this.keyspace;
    const expiry = records.expiry(record);
    const hasExpired = expiry !== NO_EXPIRY && expiry < nowMs;
    if (hasExpired ? expiredKeyPolicy === 'hide' : expiry === NO_EXPIRY && this.isVolatile) return false;
    const score = hasExpired ? Infinity : this.policy.score(this.keyspace, record);
    if (score > this.bestScore) {
      this.bestScore = score;
      this.victim = record;
      this.owner = database;
    }
    return true;
  }

  /** Returns false if there is no victim. One that has expired counts as expired, not as evicted. */
  private evictVictim(): boolean {
    if (this.owner?.evict(this.victim) === true) this.evictedKeys++;
    return this.owner !== null;
  }

  /** Searches the pages that contain keys with an expiry, starting at a random slot. */
  private searchExpiring(database: Database): Address {
    const { keys } = database;
    const first = this.random.below(SLOT_COUNT);
    for (let i = 0; i < SLOT_COUNT; i++) {
      const slot = (first + i) % SLOT_COUNT;
      if (keys.soonest[slot] === Infinity || keys.count(slot) === 0 || this.keyspace.isTableHidden(database, slot))
        continue;
      for (let hash = 0; hash < 2 ** 32;) {
        const page = keys.pageOf(slot, hash);
        if (keys.pages.soonest(page) !== Infinity) {
          const count = keys.pages.read(page, this.hashes, this.records);
          const from = this.random.below(count);
          for (let j = 0; j < count; j++) {
            const record = this.records[(from + j) % count];
            if (this.keyspace.records.expiry(record) !== NO_EXPIRY) return record;
          }
        }
        hash = keys.pageEnd(page, hash);
      }
    }
    return 0;
  }
}
