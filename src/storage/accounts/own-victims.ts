/**
 * OwnVictims: chooses a key of one account for eviction, as the best of a few samples.
 *
 * The samples are random keys of the account's table, or of all tables. If those belong to others too often, the account gets
 * a set of its positions. So only accounts that are both rare and full pay memory for one.
 */
import type { Keyspace } from '../keyspace';
import type { Score } from '../tables/key-sampler';
import { Candidate } from '../victims/candidate';
import { PositionSet } from '../victims/position-set';
import type { Account } from './account';

/** An account with less than this share of the keys that are drawn gets a set. */
const RARE_SHARE = 1 / 8;
/** Under a volatile policy, few keys of an account may be evicted, or none. */
const TRIES_PER_SAMPLE = 64;

export class OwnVictims {
  private readonly sample: Candidate;

  /** @param victim is set to the result */
  constructor(
    private readonly keyspace: Keyspace,
    private readonly victim: Candidate,
    private readonly score: Score,
  ) {
    this.sample = new Candidate(keyspace, victim.isVolatile);
  }

  /**
   * Returns false if it has found none.
   * @param isUrgent a set is used although it has only the newest keys so far
   */
  find(account: Account, samples: number, isUrgent: boolean): boolean {
    const { keyspace, sample, victim } = this;
    const ledger = keyspace.ledger!;
    const table = ledger.tableOf(account);
    let total = 0;
    for (const { keys, size } of keyspace.usedDatabases()) total += table === null ? size : keys.count(table);
    if (total === 0) return false;
    if (account.keys > 2 * RARE_SHARE * total) {
      account.positions = null;
      account.isListed = false;
    } else if (account.keys < RARE_SHARE * total && account.positions === null) {
      account.positions = new PositionSet();
      account.isListed = false;
      ledger.census.request(account);
    }
    const { positions } = account;
    if (positions !== null && !account.isListed && !isUrgent) return false;
    let best = -Infinity;
    for (let tries = samples * TRIES_PER_SAMPLE, missing = samples; tries > 0 && missing > 0; tries--) {
      const isFound = positions === null ? this.draw(table, total) : positions.advance(sample, 1);
      // A key of another tenant may have the same hash.
      if (!isFound || ledger.accountOf(sample.record) !== account) continue;
      missing--;
      const score = sample.hasExpired(sample.record) ? Infinity : this.score(keyspace, sample.record);
      if (score <= best) continue;
      best = score;
      victim.set(sample.database, sample.slot, sample.hash, sample.record);
    }
    return best > -Infinity;
  }

  /** Sets the sample to one of `total` keys, but leaves its hash out. Returns whether that key may be evicted. */
  private draw(table: number | null, total: number): boolean {
    const { keyspace, sample } = this;
    let rank = keyspace.random.below(total);
    for (const database of keyspace.usedDatabases()) {
      const count = table === null ? database.size : database.keys.count(table);
      if (rank < count) {
        const slot = table ?? database.keys.slotOfRank(rank);
        sample.set(database, slot, 0, database.keys.random(slot, keyspace.random));
        return !keyspace.isTableHidden(database, slot) && sample.mayEvict(sample.record);
      }
      rank -= count;
    }
    return false;
  }
}
