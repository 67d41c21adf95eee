/**
 * Deliberate bugs (failpoints) that the simulator must find.
 *
 * - `expects`: the promises that the bug breaks, with the names from the checks (test/sim/models/violation.ts). Any one of
 *   them is right. If another promise reports the bug, that is an accident and does not count.
 * - `budget`: the bug must be found within this many seeds, starting with 1.
 * - `seed`: the first seed that is known to find it, so that the tests need not search. If a changed simulator no
 *   longer finds the bug with this seed, it must find it with another one within the budget. Record that seed here.
 *
 * Some failpoints are not in the list, because the simulator triggers them too rarely: commit-beyond-append and
 * ignore-term-of-reply (test/raft/rare-failpoints.test.ts triggers both directly), anti-flap-ignored, which needs a
 * master that is down for a majority and yet heard, and stale-epoch-accepted, which a
 * change of master in progress already prevents. The tests of their modules find these.
 */
import { setFailpoint, type Failpoint } from '../../src/base/failpoints';
import { simulate, type Stage, type Verdict } from './models/simulation';

export interface Mutant {
  /** The name in `isFailpointOn(name)`. */
  readonly name: Failpoint;
  readonly stage: Stage;
  readonly expects: readonly string[];
  readonly seed: number;
  readonly budget: number;
  /** The length of a run, if the bug needs a longer one than is usual for its stage. */
  readonly events?: number;
}

export const EVENTS: Readonly<Record<Stage, number>> = { raft: 5000, cluster: 8000 };

/**
 * A bug so severe that every seed must fail. If a seed passes with it, the simulator checks nothing, and all its
 * other results are invalid.
 */
export const CANARY = { name: 'send-before-save', expects: ['C1', 'R7'] } as const;

/** Runs a seed with this bug. */
export function simulateMutant(
  { name, stage, events }: Pick<Mutant, 'name' | 'stage' | 'events'>,
  seed: number,
): Verdict {
  setFailpoint(name);
  try {
    return simulate(stage, seed, events ?? EVENTS[stage]);
  } finally {
    setFailpoint(null);
  }
}

/** Whether the seed finds the bug because of an expected promise. */
export function isFound(mutant: Mutant, seed: number): boolean {
  const { fault } = simulateMutant(mutant, seed);
  return fault !== null && mutant.expects.includes(fault.rule);
}

/** The first seed from `first` on that finds the bug. Null if none does within the budget. */
export function findMutant(mutant: Mutant, first = 1): number | null {
  for (let seed = first; seed < first + mutant.budget; seed++) if (isFound(mutant, seed)) return seed;
  return null;
}

function raft(name: Failpoint, expects: string, seed: number, budget: number): Mutant {
  return { name, stage: 'raft', expects: expects.split(' '), seed, budget };
}

function cluster(name: Failpoint, expects: string, seed: number, budget: number): Mutant {
  return { name, stage: 'cluster', expects: expects.split(' '), seed, budget };
}

export const MUTANTS: readonly Mutant[] = [
  raft('vote-not-saved', 'R7 R1', 20, 200),
  raft('vote-ignores-log', 'R4', 2, 50),
  raft('truncate-on-stale-append', 'R6 R4 C1', 5, 100),
  raft('commit-old-term', 'R4', 4, 200),
  raft('leader-counts-unsaved', 'R4', 4, 500),
  raft('read-without-quorum', 'R8', 23, 200),
  raft('read-before-own-term', 'R8', 20, 200),
  raft('read-before-applied', 'R8', 31, 100),
  raft('lease-read-ignores-clock', 'R8', 167, 1000),
  raft('two-changes-in-flight', 'R9', 1, 50),
  raft('single-quorum-in-joint', 'R4 R1', 719, 2000),
  raft('no-pre-vote', 'pre-vote', 1, 10),
  raft('no-check-quorum', 'check-quorum', 2, 50),
  raft('vote-twice', 'R7 R1', 2, 10),
  raft('transfer-skips-catch-up', 'transfer', 6, 50),
  raft('snapshot-keeps-conflicting-tail', 'R3 R5 R6', 424, 2000),
  raft('duplicate-append-acked', 'C1', 1, 20),
  raft('ack-before-fsync', 'C4 R7', 8, 500),
  raft('snapshot-before-fsync', 'C4', 152, 1000),
  raft('hard-state-after-entries', 'R7', 40, 500),
  raft('fsync-error-swallowed', 'C4 R7', 144, 1000),
  raft('torn-tail-kept', 'C4 R3 R7', 264, 3000),
  cluster('minority-is-enough', 'F3', 6, 200),
  cluster('own-stall-counts', 'F3', 4, 500),
  { ...cluster('stale-opinions-count', 'F3', 176, 1000), events: 24_000 },
  cluster('lease-from-response', 'F1 F2', 25, 500),
  cluster('promote-before-lease-expiry', 'F1', 25, 500),
  cluster('forget-leases-on-new-leader', 'F1', 80, 1700),
  cluster('wall-clock-lease', 'F1 liveness', 1462, 2000),
  cluster('lease-counted-from-reply', 'F1 F2', 4, 300),
  cluster('reply-flush-without-lease-check', 'F2', 2, 500),
  cluster('proxy-ignores-lapsed-lease', 'F2', 1, 100),
  cluster('stale-epoch-reply-accepted', 'F1', 5, 500),
  cluster('proxies-not-waited', 'F1', 190, 500),
  cluster('attestation-trusted', 'F1', 25, 300),
  cluster('attestation-skips-proxies', 'F1', 25, 500),
  cluster('pending-serves', 'F1 F2 F4', 24, 300),
  cluster('lower-offset-chosen', 'F5 F6', 1427, 3000),
  cluster('restarted-master-goes-on', 'F4 F5 F6', 71, 1000),
  cluster('second-failover-of-fresh-master', 'F3', 252, 500),
  { ...cluster('end-without-role-check', 'F3', 10, 400), events: 5000 },
  cluster('demoted-master-not-repointed', 'liveness', 31, 50),
  cluster('request-applied-twice', 'C2', 2, 20),
];
