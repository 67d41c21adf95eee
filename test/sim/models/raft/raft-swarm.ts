/**
 * RaftSwarm: the configuration of the Raft cluster of one seed, and the faults that occur in it.
 *
 * Every seed draws its own mix of faults. Many runs with a few faults each explore more than one run with all faults
 * at once (Groce et al., "Swarm Testing", ISSTA 2012). Half of the seeds also inject faults at critical moments: when
 * a node has just become leader or waits for its disk.
 */
import type { Random } from '../../../../src/base';
import type { DiskPlan } from '../member-disk';
import type { NetworkWeather } from '../simulated-network';

/** The faults that a nemesis can inject into a Raft cluster. */
export const RAFT_FAULTS = [
  'crash',
  'power-loss',
  'pause',
  'freeze',
  'isolate',
  'one-way',
  'split',
  'ring',
  'flap',
  'clog',
  'slow-disk',
  'bad-disk',
  'wall-jump',
  'transfer',
  'membership',
  'replacement',
] as const;

export type RaftFault = (typeof RAFT_FAULTS)[number];

export interface RaftSwarm extends DiskPlan {
  readonly nodes: 3 | 5;
  /** Nodes that are not members at the beginning. */
  readonly spares: number;
  readonly weather: NetworkWeather;
  readonly compactAfterEntries: number;
  /** Entries that are kept although a snapshot covers them. A follower that lacks older entries gets the snapshot. */
  readonly entriesKeptMax: number;
  /** Bytes of entries, and of snapshots, per message. Small messages create many intermediate states. */
  readonly entryBytesPerMessageMax: number;
  readonly snapshotChunkBytes: number;
  readonly readsByLease: boolean;
  /** If set, each clock runs at one of the two extreme rates. Otherwise it runs at any rate between them. */
  readonly hasExtremeClocks: boolean;
  readonly clients: number;
  readonly keys: number;
  readonly thinkMeanMs: number;
  readonly readShare: number;
  /** Mean time between faults, ms, and the faults that can occur. */
  readonly faultEveryMs: number;
  readonly faults: readonly RaftFault[];
  /** Probability of a fault at a critical moment. */
  readonly aimRate: number;
}

/** One of this many seeds uses the real log on a simulated disk. */
const SEEDS_PER_DISK_LOG = 8;

export function drawRaftSwarm(seed: number, random: Random): RaftSwarm {
  const oneOf = <T>(...choices: readonly T[]): T => choices[random.below(choices.length)];
  const faults = RAFT_FAULTS.filter(() => random.below(5) < 2);
  return {
    nodes: oneOf(3, 3, 5),
    spares: oneOf(0, 1, 2, 3),
    storage: seed % SEEDS_PER_DISK_LOG === 0 ? 'disk-log' : 'crashing-log',
    isHarshDisk: oneOf(true, false),
    weather: {
      delayMinMs: 0.2,
      delayMeanMs: oneOf(0.3, 1, 4, 12),
      lossRate: oneOf(0, 0, 0.01, 0.05, 0.2),
      duplicateRate: oneOf(0, 0, 0.02, 0.2),
      straggleRate: oneOf(0, 0, 0.02, 0.1),
    },
    syncMeanMs: oneOf(0.1, 1, 5, 40, 120),
    compactAfterEntries: oneOf(5, 20, 100, 10_000),
    entriesKeptMax: oneOf(0, 10, 500),
    entryBytesPerMessageMax: oneOf(1, 60, 10_000),
    snapshotChunkBytes: oneOf(40, 10_000),
    readsByLease: random.below(4) === 0,
    hasExtremeClocks: oneOf(true, false),
    clients: oneOf(2, 3, 4),
    keys: oneOf(1, 2, 3),
    thinkMeanMs: oneOf(2, 10, 40),
    readShare: oneOf(0.2, 0.5, 0.8),
    faultEveryMs: oneOf(60, 200, 600),
    faults: faults.length === 0 ? ['crash', 'isolate'] : faults,
    aimRate: oneOf(0, 0, 0.1, 0.4),
  };
}
