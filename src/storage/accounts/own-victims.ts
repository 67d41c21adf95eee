/**
 * OwnVictims: chooses a key of one account for eviction, as the best of a few samples.
 *
 * The samples are random keys of the account's table, or of all tables. If those belong to others too often, the account gets
 * a set of its positions. So only accounts that are both rare and full pay memory for one.
 */
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { KeySampler, type KeyTest, type Score } from '../tables/key-sampler';
import type { Candidate } from '../victims/candidate';
import { PositionSet } from '../victims/position-set';
import type { Account } from './account';

/** An account with less than this share of the keys that are drawn gets a set. */
const RARE_SHARE = 1 / 8;
/** From this share on, it is cheaper to look only at the best sample for whose key it is. */
const COMMON_SHARE = 7 / 8;
/** Under a volatile policy, few keys of an account may be evicted, or none. A try with random keys looks at many more of them. */
const TRIES = { random: 8, listed: 64 };

export class OwnVictims {
  private readonly samplers = new WeakMap<Account, KeySampler>();

  /** @param victim is set to the result */
  constructor(
    private readonly keyspace: Keyspace,
    readonly victim: Candidate,
    private readonly score: Score,
  ) {}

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
  find(account: Account, samples: number, isUrgent: boolean): boolean {
    const { keyspace, victim } = this;
    const table = keyspace.ledger!.tableOf(account);
    const total = OwnVictims.prepare(keyspace, account);
    const { positions } = account;
    if (total === 0 || (positions !== null && !account.isListed && !isUrgent)) return false;
    const sampler = this.samplers.get(account) ?? this.newSampler(account);
    sampler.isPicky = account.keys < COMMON_SHARE * total;
    for (let tries = positions === null ? TRIES.random : TRIES.listed; tries > 0; tries--) {
      if (positions === null) sampler.drawSamples(Math.round((samples * total) / Math.min(total, account.keys)), table);
      else for (let i = 0; i < samples; i++) if (positions.advance(victim, 1)) sampler.offerCandidate();
      if (sampler.takeBest()) return true;
    }
    return false;
  }

  private newSampler(account: Account): KeySampler {
    const { keyspace } = this;
    const admits: KeyTest = (record) => keyspace.ledger!.mayLose(account, record);
    return this.samplers.getOrInsert(account, new KeySampler(keyspace, this.victim, this.score, admits));
  }
}

function countIn({ keys, size }: Database, table: number | null): number {
  return table === null ? size : keys.count(table);
}
