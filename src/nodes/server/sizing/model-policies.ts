/**
 * The eviction policies of the keyspace, for the entries of a model. A policy is simulated and not computed from the
 * distances between reads, because those predict only an exact LRU.
 */
import type { Random } from '../../../base';
import type { EvictionPolicy, Keyspace } from '../../../storage';
import type { ModelCache } from './model-cache';
import { ModelS3Fifo } from './model-s3fifo';
import { ENTRIES, type SampledKeys } from './sampled-keys';

/** A policy is given only the entries that it may evict, but is told the uses of all. */
export interface ModelPolicy {
  add(entry: number): void;
  use(entry: number): void;
  overwrite(entry: number): void;
  grow?(entry: number, bytes: number): void;
  remove(entry: number): void;
  /** Returns the entry that must be removed next, or 0 if there is none. */
  victim(): number;
}

export interface ModelContext {
  readonly keyspace: Keyspace;
  readonly keys: SampledKeys;
  readonly model: ModelCache;
  readonly random: Random;
}

const POOL_SIZE = 16;

type Score = (context: ModelContext, stamp: number, entry: number) => number;

/** Redis' policies: of a few random entries, the one with the highest score is evicted. */
class BestOfSample implements ModelPolicy {
  private count = 0;
  private readonly entries = new Uint16Array(ENTRIES);
  private readonly places = new Uint16Array(ENTRIES);
  private readonly stamps = new Int32Array(ENTRIES);
  /** The best candidates so far, the best first, with the scores that they had when they were drawn. */
  private readonly pool = new Uint16Array(POOL_SIZE + 1);
  private readonly scores = new Float64Array(POOL_SIZE + 1);
  private pooled = 0;

  constructor(
    private readonly context: ModelContext,
    private readonly score: Score,
  ) {}

  add(entry: number): void {
    this.places[entry] = this.count;
    this.entries[this.count++] = entry;
    this.stamps[entry] = this.context.keyspace.newStamp();
  }

  use(entry: number): void {
    const { accessClock, eviction } = this.context.keyspace;
    this.stamps[entry] = eviction.timesReads ? accessClock : eviction.usedStamp(this.stamps[entry]);
  }

  overwrite(entry: number): void {
    const { accessClock, eviction } = this.context.keyspace;
    if (!eviction.countsUses) this.stamps[entry] = accessClock;
  }

  remove(entry: number): void {
    const last = this.entries[--this.count];
    this.entries[this.places[entry]] = last;
    this.places[last] = this.places[entry];
    this.unpool(entry);
  }

  private unpool(entry: number): void {
    let kept = 0;
    for (let i = 0; i < this.pooled; i++) {
      this.pool[kept] = this.pool[i];
      this.scores[kept] = this.scores[i];
      if (this.pool[i] !== entry) kept++;
    }
    this.pooled = kept;
  }

  victim(): number {
    if (this.count === 0) return 0;
    const { context, pool, scores } = this;
    for (let i = 0; i < context.keyspace.eviction.samples; i++) {
      const entry = this.entries[context.random.below(this.count)];
      const score = this.score(context, this.stamps[entry], entry);
      let at = this.pooled;
      for (; at > 0 && scores[at - 1] < score; at--) {
        pool[at] = pool[at - 1];
        scores[at] = scores[at - 1];
      }
      pool[at] = entry;
      scores[at] = score;
      this.pooled = Math.min(POOL_SIZE, this.pooled + 1);
    }
    // A candidate that was used since it was drawn stays.
    while (this.pooled > 0 && this.score(context, this.stamps[pool[0]], pool[0]) < scores[0]) this.unpool(pool[0]);
    return this.pooled > 0 ? pool[0] : this.victim();
  }
}

const bestBy = (score: Score) => (context: ModelContext) => new BestOfSample(context, score);
const lru = bestBy(({ keyspace }, stamp) => keyspace.secondsSince(stamp));
const lfu = bestBy(({ keyspace }, stamp) => -keyspace.eviction.frequency(stamp));
const random = bestBy(() => 0);
const s3fifo = (context: ModelContext) => new ModelS3Fifo(context);

export const MODEL_POLICIES: Record<Exclude<EvictionPolicy, 'noeviction'>, (context: ModelContext) => ModelPolicy> = {
  'volatile-lru': lru,
  'volatile-lfu': lfu,
  'volatile-random': random,
  'volatile-ttl': bestBy(({ model }, _, entry) => -model.expiries[entry]),
  'allkeys-lru': lru,
  'allkeys-lfu': lfu,
  'allkeys-random': random,
  'volatile-s3fifo': s3fifo,
  'allkeys-s3fifo': s3fifo,
  'volatile-lrm': lru,
  'allkeys-lrm': lru,
};
