/** Trials: which written values are worth trying, and what has stayed plain without a trial. */
import type { Database } from '../database';
import type { KeyIndex } from '../tables/key-index';

/** After so many values in a row that did not shrink, only a *sample* is tried: one in so many. */
const FAILURES_MAX = 1024;
const FAILURE_BYTES = 4096;
const FAILURE_WEIGHT_MAX = 16;
const TRIED_EVERY = 251;
/** If more than so many were left out in one round, `auto` is *deaf* to all writes in the next rounds. */
const UNTRIED_MAX = 256;
const DEAF_ROUNDS = 15;

/** A long value counts as several, because its trial has cost more. */
export function countFailure(keys: KeyIndex, length: number): void {
  keys.failedCompressions += Math.min(FAILURE_WEIGHT_MAX, Math.ceil(length / FAILURE_BYTES));
}

export class Trials {
  /** Whether values that may shrink were left out since the last sweep began. */
  hasSkipped = false;
  /** The written values that were not tried since a sweep last began to try all. */
  untriedBytes = 0;
  /** The collections that a change has made plain since the last sweep began. */
  editedBytes = 0;
  private untried = 0;
  private untriedAtRound = 0;
  private deafRounds = 0;

  isSampling({ keys }: Database): boolean {
    return keys.failedCompressions >= FAILURES_MAX;
  }

  isWorthTrying(database: Database, bytes: number): boolean {
    if (!this.isSampling(database) || ++this.untried % TRIED_EVERY === 0) return true;
    this.untriedBytes += bytes;
    return false;
  }

  /** A sample stands for the values that were left out. So a change of the data is noticed within the same budget. */
  weightOf(database: Database): number {
    return this.isSampling(database) ? TRIED_EVERY : 1;
  }

  /** Samples may be too few for a dictionary, and so miss that the data have changed. */
  tryAll(databases: Iterable<Database>): void {
    for (const { keys } of databases) keys.failedCompressions = 0;
    this.untriedBytes = 0;
  }

  /** Returns whether the next round is a deaf one. */
  endRound(mayBeDeaf: boolean): boolean {
    const isFutile = this.untried - this.untriedAtRound > UNTRIED_MAX;
    this.untriedAtRound = this.untried;
    this.deafRounds = isFutile && mayBeDeaf ? DEAF_ROUNDS : Math.max(0, this.deafRounds - 1);
    return this.deafRounds > 0;
  }
}
