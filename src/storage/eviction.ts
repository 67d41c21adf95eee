/**
 * Eviction: chooses the keys to remove when memory is full.
 *
 * Keys are not kept sorted. Redis' policies compare random keys (tables/key-sampler.ts). S3-FIFO has a queue and
 * stamps of its own (victims/s3fifo.ts), and resorts to random keys if it finds no victim quickly.
 *
 * The access stamp (24 bits of a record) is the time of the last access in seconds; under an LRM policy, of the last
 * change. Under an LFU policy it has Redis' format: 16 bits for the minute of the last counter update, and a counter of
 * 8 bits that grows logarithmically and decays with time (Redis documentation, "The new LFU mode").
 */
import { type EvictionPolicy, MINUTE_MS, type Random, sum } from '../base';
import type { Account } from './accounts/account';
import { OwnVictims } from './accounts/own-victims';
import type { Keyspace } from './keyspace';
import { memoryUsage } from './memory-usage';
import type { Address } from './memory/arena';
import { KeySampler, type KeyTest, type Score } from './tables/key-sampler';
import { Candidate } from './victims/candidate';
import { ExpiringKeys } from './victims/expiring-keys';
import { LISTED_DATABASES } from './victims/position-set';
import { S3Fifo } from './victims/s3fifo';

interface Policy {
  /** Which keys may be removed. */
  readonly keys: 'all' | 'expiring' | 'none';
  /** What the policy reads from the access stamp of a record. */
  readonly stamp: 'time' | 'time of change' | 'frequency' | 'credit' | 'none';
  /** Of the keys that were drawn, the one with the highest score is removed. */
  readonly score: Score;
}

const longestIdle: Score = (keyspace, record) => keyspace.idleSeconds(record);
const leastUsed: Score = ({ eviction, records }, record) =>
  LFU_COUNTER_MAX - eviction.frequency(records.access(record));
const nearestExpiry: Score = ({ records }, record) => -records.expiry(record);
const firstDrawn: Score = () => 0;

const POLICIES = {
  'volatile-lru': { keys: 'expiring', stamp: 'time', score: longestIdle },
  'volatile-lfu': { keys: 'expiring', stamp: 'frequency', score: leastUsed },
  'volatile-random': { keys: 'expiring', stamp: 'none', score: firstDrawn },
  'volatile-ttl': { keys: 'expiring', stamp: 'none', score: nearestExpiry },
  'allkeys-lru': { keys: 'all', stamp: 'time', score: longestIdle },
  'allkeys-lfu': { keys: 'all', stamp: 'frequency', score: leastUsed },
  'allkeys-random': { keys: 'all', stamp: 'none', score: firstDrawn },
  noeviction: { keys: 'none', stamp: 'none', score: firstDrawn },
  'volatile-s3fifo': { keys: 'expiring', stamp: 'credit', score: leastUsed },
  'allkeys-s3fifo': { keys: 'all', stamp: 'credit', score: leastUsed },
  'volatile-lrm': { keys: 'expiring', stamp: 'time of change', score: longestIdle },
  'allkeys-lrm': { keys: 'all', stamp: 'time of change', score: longestIdle },
} satisfies Record<EvictionPolicy, Policy>;

/** Initial counter of a new key, so that it is not evicted first. */
const LFU_INITIAL = 5;
const LFU_COUNTER_MAX = 255;
/** Access clocks are below this limit. */
const ACCESS_CLOCK_LIMIT = 2 ** 24;
/** Keys with an expiry are listed when they are less than this share of their databases, and until they are twice that. */
const RARE_SHARE = 1 / 8;
const SIZE_SAMPLES = { keys: 32, elements: 5 };
const AFTER_ONE_STEP = (): boolean => true;

export class Eviction {
  private policy: Policy = POLICIES.noeviction;
  /** @internal Null under the other policies. */
  s3fifo: S3Fifo | null = null;
  /** @internal Null unless such keys are rare. Whoever replaces many keys at once sets it to null. */
  expiringKeys: ExpiringKeys | null = null;
  /** Whether access stamps count accesses (LFU, S3-FIFO) instead of storing the time of the last one. */
  countsUses = false;
  /** Whether the policy uses the time of the last access (LRU) or change (LRM). */
  timesUses = false;
  /** @internal Whether a lookup stamps a key with the time. */
  timesReads = true;
  /** @internal Whether only changes do so (LRM). */
  timesChanges = false;
  /** How many random keys are compared for each eviction (maxmemory-samples). */
  samples = 5;
  /** How slowly the LFU counter grows, and after how many minutes it decreases by one (0: never). */
  lfuLogFactor = 10;
  lfuDecayMinutes = 1;
  /** The number of evicted keys since the start. */
  evictedKeys = 0;
  /** @internal It chooses in place of the policy if keys have owners. It returns false if no key may go. */
  arbiter: { evictOne(limitBytes: number): boolean } | null = null;

  private readonly random: Random;
  private sampler: KeySampler;
  private victim: Candidate;
  /** These find the keys of one account: by the policy, and among all its keys. */
  private ownVictims: Record<'byPolicy' | 'any', OwnVictims> | null = null;

  constructor(private readonly keyspace: Keyspace) {
    this.random = keyspace.random;
    this.victim = new Candidate(keyspace, false);
    this.sampler = new KeySampler(keyspace, this.victim, firstDrawn);
  }

  /** @internal The bytes that count against the limit. */
  get usedBytes(): number {
    const { takenBytes } = this;
    const { compression } = this.keyspace;
    return compression.isActive ? takenBytes + compression.reserve.bytesBeside(takenBytes) : takenBytes;
  }

  /**
   * @internal The bytes of the arena, of the policy and of dictionaries. Deleted data that wait for a snapshot do not count.
   * Otherwise the eviction of such a value would gain nothing, and all keys would follow it.
   */
  get takenBytes(): number {
    const { arena, compression, records, walks } = this.keyspace;
    const dataBytes = walks.isAny ? Math.max(0, arena.usedBytes - walks.retainedBytes) : arena.usedBytes;
    return (
      dataBytes +
      // Dictionaries count only as far as they have saved memory, so an attempt to compress displaces no key.
      Math.min(compression.converter.learners.memoryBytes, records.compressed.savedBytes) +
      (this.s3fifo?.usedBytes ?? 0) +
      (this.expiringKeys?.usedBytes ?? 0)
    );
  }

  /**
   * Chooses the policy. As in Redis, existing access stamps keep their old meaning until their keys are accessed again.
   */
  choose(policy: EvictionPolicy): void {
    if (this.policy === POLICIES[policy]) return;
    this.policy = POLICIES[policy];
    this.expiringKeys = this.ownVictims = null;
    this.victim = new Candidate(this.keyspace, this.policy.keys === 'expiring');
    this.sampler = new KeySampler(this.keyspace, this.victim, this.policy.score);
    this.s3fifo = this.policy.stamp === 'credit' ? new S3Fifo(this.keyspace, this.victim) : null;
    this.countsUses = this.policy.stamp === 'frequency' || this.policy.stamp === 'credit';
    this.timesChanges = this.policy.stamp === 'time of change';
    this.timesReads = !this.countsUses && !this.timesChanges;
    this.timesUses = this.policy.stamp === 'time' || this.timesChanges;
  }

  /**
   * Evicts keys until the arena and the policy use no more than `limitBytes`. Returns false if no (more) keys may be evicted.
   * Returns true early if `isTimeUp()` returns true; the next call continues.
   * @param isForWrite a write must not follow while compression is far behind, because it would only add to that work
   */
  makeRoom(limitBytes: number, isTimeUp: () => boolean, isForWrite = false): boolean {
    const { compression } = this.keyspace;
    while (this.usedBytes > limitBytes) {
      if (this.keyspace.lazyFrees.pending > 0) {
        // A large value is freed in steps. No key must go, and no write must fail, for memory that is about to come back.
        this.keyspace.reclaim(AFTER_ONE_STEP);
      } else if (compression.relieve() || (compression.regime.isReceiving && compression.reserve.borrow(limitBytes))) {
        // The same holds for memory that compression wins.
        if (isForWrite && compression.holdsWrites) continue;
      } else if (this.arbiter === null ? this.evictByPolicy(null) : this.arbiter.evictOne(limitBytes)) {
        // One key is gone.
      } else if (!compression.insist()) {
        this.s3fifo?.fit();
        return this.usedBytes <= limitBytes;
      }
      if (this.usedBytes > limitBytes && isTimeUp()) return true;
    }
    return true;
  }

  /** @internal Which keys the policy may evict. */
  get evictableKeys(): Policy['keys'] {
    return this.policy.keys;
  }

  /**
   * @internal Evicts a key of this account. See `OwnVictims.find`.
   * @param takesAny whether any key may go, also one that the policy would keep
   */
  evictFrom(account: Account, takesAny: boolean, isUrgent: boolean): boolean {
    const { keyspace, policy } = this;
    if (policy.keys === 'none' && !takesAny) return false;
    this.ownVictims ??= {
      byPolicy: new OwnVictims(keyspace, this.victim, policy.score),
      any: new OwnVictims(keyspace, new Candidate(keyspace, false), this.countsUses ? leastUsed : longestIdle),
    };
    const own = takesAny ? this.ownVictims.any : this.ownVictims.byPolicy;
    const samples = !takesAny && policy.score === firstDrawn ? 1 : this.samples;
    if (!own.find(account, samples, isUrgent)) return false;
    this.remove(own.victim);
    return true;
  }

  /** @internal Estimates the memory of the keys that have an expiry and pass the test, from a few of them. */
  expiringBytes(counts: KeyTest): number {
    const { keyspace } = this;
    const key = new Candidate(keyspace, true);
    const sampler = new KeySampler(keyspace, key, firstDrawn);
    let bytes = 0;
    if (!this.listExpiringKeys()) return 0;
    for (let i = 0; i < SIZE_SAMPLES.keys && sampler.findVictim(1); i++)
      if (counts(key.record)) bytes += memoryUsage({ keyspace }, key.database, key.record, SIZE_SAMPLES.elements);
    return (bytes / SIZE_SAMPLES.keys) * sum(keyspace.usedDatabases(), ({ expiring }) => expiring);
  }

  /** @internal Adapts the memory of the policy to the number of keys. */
  fit(): void {
    this.s3fifo?.fit();
    if (this.expiringKeys !== null && this.expiringShare() > 2 * RARE_SHARE) this.expiringKeys = null;
  }

  // ── access stamps that count uses ────────────────────────────────────────────────────────────────────────────

  /** The stamp of a new key. */
  newStamp(): number {
    if (this.s3fifo !== null) return this.s3fifo.stampWith(0);
    return (this.minutes() << 8) | LFU_INITIAL;
  }

  /** The new stamp of a key that is accessed again. */
  usedStamp(stamp: number): number {
    if (this.s3fifo !== null) return this.s3fifo.usedStamp(stamp);
    if (this.timesChanges) return stamp;
    let counter = this.frequency(stamp);
    if (counter < LFU_COUNTER_MAX) {
      const base = Math.max(0, counter - LFU_INITIAL);
      if (this.random.fraction() < 1 / (base * this.lfuLogFactor + 1)) counter++;
    }
    return (this.minutes() << 8) | counter;
  }

  /** @internal The new stamp of a key whose value is replaced. */
  writtenStamp(stamp: number): number {
    return this.s3fifo === null ? stamp : this.s3fifo.writtenStamp(stamp);
  }

  /** The current counter of a stamp, 0 … 255, as OBJECT FREQ returns it. */
  frequency(stamp: number): number {
    if (this.s3fifo !== null) return this.s3fifo.creditOf(stamp);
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
      if (frequency >= 0)
        records.setAccess(record, this.s3fifo?.stampWith(frequency) ?? (this.minutes() << 8) | frequency);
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

  /** The share of keys with an expiry, in the databases that have some. It is 1 if they cannot be listed. */
  private expiringShare(): number {
    const databases = this.keyspace.usedDatabases();
    let expiring = 0;
    let all = 0;
    for (let i = 0; i < databases.length; i++) {
      if (databases[i].expiring === 0) continue;
      if (databases[i].index >= LISTED_DATABASES) return 1;
      expiring += databases[i].expiring;
      all += databases[i].size;
    }
    return expiring && expiring / all;
  }

  /** Goes on with the list of the keys with an expiry, if those are rare. Returns false if there are none. */
  private listExpiringKeys(): boolean {
    const share = this.expiringShare();
    if (share === 0) return false;
    if (share < RARE_SHARE) this.expiringKeys ??= new ExpiringKeys(this.keyspace);
    this.expiringKeys?.extend();
    return true;
  }

  private remove(victim: Candidate): void {
    const { database, record } = victim;
    const { ledger } = this.keyspace;
    if (ledger !== null) ledger.isEvicting = !victim.hasExpired(record);
    if (!victim.hasExpired(record)) {
      database.evictAt(victim.slot, victim.hash, record);
      this.evictedKeys++;
    } else if (database.evict(record)) {
      this.evictedKeys++;
    }
    if (ledger !== null) ledger.isEvicting = false;
  }

  /**
   * @internal Returns false if no key may be removed, or if the one that the policy has chosen fails the test.
   * A victim that has expired counts as expired, not as evicted.
   */
  evictByPolicy(mayGo: KeyTest | null): boolean {
    const { s3fifo, victim } = this;
    const { arena } = this.keyspace;
    if (this.policy.keys === 'none' || (victim.isVolatile && !this.listExpiringKeys())) return false;
    const samples = this.policy.score === firstDrawn ? 1 : this.samples;
    if (s3fifo?.findVictim() !== true && !this.sampler.findVictim(samples)) return false;
    const { record } = victim;
    const bytesBefore = arena.usedBytes;
    if (mayGo !== null && !victim.hasExpired(record) && !mayGo(record)) return false;
    this.remove(victim);
    s3fifo?.freed(bytesBefore - arena.usedBytes);
    return true;
  }
}
