/**
 * OwnVictims: chooses a key of one account for eviction, as the best of a few samples.
 *
 * The samples are random keys of the account's table, or of all tables. If those belong to others too often, the account gets
 * a set of its positions. So only accounts that are both rare and full pay memory for one.
 */
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import type { Score } from '../tables/key-sampler';
import { Candidate } from '../victims/candidate';
import { PositionSet } from '../victims/position-set';
import type { Account } from './account';

/** An account with less than this share of the keys that are drawn gets a set. */
const RARE_SHARE = 1 / 8;
/** Under a volatile policy, few keys of an account may be evicted, or none. */
const TRIES_PER_SAMPLE = 64;

export type KeyTest = (record: Address) => boolean;

export class OwnVictims {
  private readonly sample: Candidate;

  /** @param victim is set to the result */
  constructor(
    private readonly keyspace: Keyspace,
    readonly victim: Candidate,
    private readonly score: Score,
  ) {
    this.sample = new Candidate(keyspace, victim.isVolatile);
  }

  /** Gives the account a set if it needs one, and takes one away that it needs no more. Returns the number of keys to draw from. */
  static prepare(keyspace: Keyspace, account: Account): number {
    const ledger = keyspace.ledger!;
    const table = ledger.tableOf(account);
    const databases = keyspace.usedDatabases();
    let total = 0;
    for (let i = 0; i < databases.length; i++) total += countIn(databases[i], table);
    if (account.keys > 2 * RARE_SHARE * total) {
      account.positions = null;
      account.isListed = false;
    } else if (account.keys < RARE_SHARE * total && account.positions === null) {
      account.positions = new PositionSet();
      account.isListed = false;
      ledger.census.request(account);
    }
    return total;
  }

  /**
   * Returns false if it has found none.
   * @param isUrgent a set is used although it has only the newest keys so far
   */
  find(account: Account, samples: number, isUrgent: boolean, mayGo: KeyTest): boolean {
    const { keyspace, sample, victim } = this;
    const ledger = keyspace.ledger!;
    const table = ledger.tableOf(account);
    const total = OwnVictims.prepare(keyspace, account);
    if (total === 0) return false;
    const { positions } = account;
    if (positions !== null && !account.isListed && !isUrgent) return false;
    let best = -Infinity;
    for (let tries = samples * TRIES_PER_SAMPLE, missing = samples; tries > 0 && missing > 0; tries--) {
      const isFound = positions === null ? this.draw(table, total) : positions.advance(sample, 1);
      // A key of another account may have the same hash.
      if (!isFound || !ledger.isOf(account, sample.record) || !mayGo(sample.record)) continue;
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
    const databases = keyspace.usedDatabases();
    for (let i = 0; i < databases.length; i++) {
      const database = databases[i];
      const count = countIn(database, table);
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

function countIn({ keys, size }: Database, table: number | null): number {
  return table === null ? size : keys.count(table);
}
