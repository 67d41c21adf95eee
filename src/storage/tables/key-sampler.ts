/**
 * KeySampler: chooses victims for Redis' eviction policies, from random keys and a pool of the best earlier ones.
 *
 * A draw chooses a database and a slot by their numbers of keys, and takes consecutive entries from the position of a
 * random hash on. Their records are fetched together, and one draw has the samples for several victims. A key behind empty entries is
 * more likely than others, which does not matter for eviction. If few keys may be evicted, draws fail, and a hand that
 * goes round them supplies the samples.
 */
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address } from '../memory/arena';
import type { Candidate } from '../victims/candidate';
import { Hand } from '../victims/hand';
import { homeOf, PAGE_HEADER_WORDS } from './pages';

/** The key with the highest score is evicted. A score falls only if its key is used or changed. */
export type Score = (keyspace: Keyspace, record: Address) => number;

export type KeyTest = (record: Address) => boolean;

/** The pool is as large as that of Redis. */
const POOL_SIZE = 16;
const DRAWN_MAX = 16;
const FAILED_DRAWS_MAX = 8;
const VACANT = -Infinity;
/** The positions of the entries of one draw, and the prefetched stamps of their records. */
const DRAWN = new Int32Array(DRAWN_MAX);
const LOADED = new Int32Array(DRAWN_MAX);

export class KeySampler {
  /** Whether many keys fail `admits`. They would crowd the others out, so they must not enter the pool. */
  isPicky = false;
  /** The pool is not sorted. Each key has a score, and three words: database, slot and hash. */
  private readonly scores = new Float64Array(POOL_SIZE).fill(VACANT);
  private readonly positions = new Int32Array(3 * POOL_SIZE);
  /** The place in the pool with the lowest score. */
  private worst = 0;
  /** How many samples the last draw has left for later victims. */
  private surplus = 0;
  private readonly hand: Hand;

  /** @param admits only a key that passes this is chosen */
  constructor(
    private readonly keyspace: Keyspace,
    private readonly key: Candidate,
    private readonly score: Score,
    private readonly admits: KeyTest | null = null,
  ) {
    this.hand = new Hand(keyspace, key);
  }

  /** Sets the candidate to the victim. Returns false if no key may be evicted. */
  findVictim(samples: number): boolean {
    const failedMax = this.keyspace.eviction.expiringKeys?.isComplete === true ? 0 : FAILED_DRAWS_MAX;
    for (let missing = this.drawSamples(samples, null, failedMax); missing > 0; missing--) {
      if (!this.hand.advance(Infinity)) return false;
      this.offerCandidate();
    }
    return this.takeBest() || this.findWithEmptyPool(samples);
  }

  /** Offers random keys to the pool, from one table or from all. Returns how many of the samples it has not found. */
  drawSamples(samples: number, table: number | null, failedMax = FAILED_DRAWS_MAX): number {
    // With one sample the pool does not choose, so a surplus would evict neighbours in a row.
    const wanted = samples === 1 ? 1 : DRAWN_MAX;
    let missing = samples - this.surplus;
    for (let failed = 0; missing > 0 && failed < failedMax;) {
      const database = this.drawDatabase(table);
      if (database === null) break;
      const count = this.draw(database, table, wanted);
      missing -= count;
      if (count === 0) failed++;
    }
    this.surplus = Math.max(0, -missing);
    return missing;
  }

  offerCandidate(): void {
    const { key } = this;
    this.offer(key.database, key.slot, key.hash, key.record);
  }

  /** Keys that were gone or used again have kept all samples out of the pool. */
  private findWithEmptyPool(samples: number): boolean {
    const { hand } = this;
    for (let i = 0; i < samples && hand.advance(Infinity); i++) this.offerCandidate();
    return this.takeBest() || hand.advance(Infinity);
  }

  /** Draws a database, weighted by its number of keys that may be evicted. Null if there are no such keys. */
  private drawDatabase(table: number | null): Database | null {
    const databases = this.keyspace.usedDatabases();
    let total = 0;
    for (let i = 0; i < databases.length; i++) total += this.weightOf(databases[i], table);
    let skip = databases.length === 1 ? 0 : this.keyspace.random.below(total);
    for (let i = 0; i < databases.length; i++) {
      skip -= this.weightOf(databases[i], table);
      if (skip < 0) return databases[i];
    }
    return null;
  }

  private weightOf({ expiring, keys, visibleSize }: Database, table: number | null): number {
    const count = table === null ? visibleSize : keys.count(table);
    return this.key.isVolatile ? Math.min(expiring, count) : count;
  }

  /** Offers up to `wanted` keys of one page to the pool. Returns their number. */
  private draw(database: Database, table: number | null, wanted: number): number {
    const { arena, random, records } = this.keyspace;
    const { keys } = database;
    const slot = table ?? keys.slotOfRank(random.below(database.size));
    if (this.keyspace.isTableHidden(database, slot)) return 0;
    const hash = random.uint32();
    const page = keys.pageOf(slot, hash);
    const words = arena.u32s[page >>> SEGMENT_SHIFT];
    const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
    const capacity = keys.pages.capacity(page);
    const count = Math.min(wanted, keys.pages.count(page));
    for (let i = 0, place = homeOf(hash, capacity); i < count; place = place + 1 === capacity ? 0 : place + 1) {
      if (words[first + 2 * place + 1] !== 0) DRAWN[i++] = first + 2 * place;
    }
    for (let i = 0; i < count; i++) LOADED[i] = records.access(words[DRAWN[i] + 1]);
    let offered = 0;
    for (let i = 0; i < count; i++) {
      if (!this.key.mayEvict(words[DRAWN[i] + 1])) continue;
      this.offer(database, slot, words[DRAWN[i]] | 0, words[DRAWN[i] + 1]);
      offered++;
    }
    return offered;
  }

  private offer(database: Database, slot: number, hash: number, record: Address): void {
    const { scores, positions } = this;
    let { worst } = this;
    const score = this.scoreOf(record);
    if (score <= scores[worst] || (this.isPicky && !this.admits!(record))) return;
    scores[worst] = score;
    positions[3 * worst] = database.index;
    positions[3 * worst + 1] = slot;
    positions[3 * worst + 2] = hash;
    for (let i = 0; i < POOL_SIZE; i++) if (scores[i] < scores[worst]) worst = i;
    this.worst = worst;
  }

  /** Takes keys out of the pool until one still exists and deserves its score. */
  takeBest(): boolean {
    const { scores, positions, key } = this;
    for (;;) {
      let best = 0;
      for (let i = 1; i < POOL_SIZE; i++) if (scores[i] > scores[best]) best = i;
      const score = scores[best];
      if (score === VACANT) return false;
      scores[best] = VACANT;
      this.worst = best;
      const exists = key.find(positions[3 * best], positions[3 * best + 1], positions[3 * best + 2]);
      if (exists && this.scoreOf(key.record) >= score && this.admits?.(key.record) !== false) return true;
    }
  }

  private scoreOf(record: Address): number {
    return this.key.hasExpired(record) ? Infinity : this.score(this.keyspace, record);
  }
}
