/**
 * Runs the simulation of one seed and returns its verdict.
 *
 * The same seed always has the same verdict and the same hash. `PROBES` lists the rare events that a long run must
 * contain, otherwise it proves nothing.
 */
import { ClusterSimulation } from './cluster/cluster-simulation';
import { CLUSTER_FAULTS } from './cluster/cluster-swarm';
import { ATTESTATION_FAULTS } from './cluster/model-agents';
import { RaftSimulation } from './raft/raft-simulation';
import { RAFT_FAULTS } from './raft/raft-swarm';
import { Violation } from './violation';

/** What is simulated: only a Raft cluster, or a whole cluster of config servers, data nodes and proxies. */
export const STAGES = ['raft', 'cluster'] as const;
export type Stage = (typeof STAGES)[number];

/** Events that must occur in a long run. Otherwise the run is invalid. The names are keys of {@link Verdict.probes}. */
export const PROBES: Readonly<Record<Stage, readonly string[]>> = {
  raft: [
    ...RAFT_FAULTS,
    'messages cut',
    'answered',
    'leader whose log others contradict',
    'snapshot over a conflicting tail',
    'joint membership left by another leader',
    'torn tail opened',
  ],
  cluster: [
    ...CLUSTER_FAULTS,
    ...ATTESTATION_FAULTS,
    'late attestation',
    'repeated attestation',
    'short fence',
    'short fence after a wrong attestation',
    'messages cut',
    'writes',
    'writes lost',
    'automatic change',
    'planned change',
    'forced change',
    'change of master ended by another leader',
    'lease lapsed under a paused master',
    'former master came back with more',
    'config server joins',
    'config server leaves',
    'config servers changed during a change of master',
    'leader whose log others contradict',
    'torn tail opened',
  ],
};

/** The result of a seed. */
export interface Verdict {
  readonly stage: Stage;
  readonly seed: number;
  /** Null if no promise was broken. Otherwise `rule` names the broken promise, as in {@link Violation}. */
  readonly fault: {
    readonly kind: 'liveness' | 'correctness';
    readonly rule: string;
    readonly message: string;
  } | null;
  /** Number of events, and the virtual time that they took. */
  readonly events: number;
  readonly virtualMs: number;
  /** A hash of all events, eight hexadecimal digits. */
  readonly hash: string;
  /** How often rare events occurred, by name. */
  readonly probes: ReadonlyMap<string, number>;
}

/**
 * Runs a seed.
 * @param events approximate number of events. Faults are injected during the first four fifths
 */
export function simulate(stage: Stage, seed: number, events: number): Verdict {
  const simulation = stage === 'raft' ? new RaftSimulation(seed) : new ClusterSimulation(seed);
  let fault: Verdict['fault'] = null;
  try {
    simulation.run(events);
  } catch (error) {
    fault = faultOf(error);
  }
  const { time, probes } = simulation;
  return { stage, seed, fault, events: time.events, virtualMs: time.nowMs, hash: time.hash, probes };
}

/** Describes the error that has ended a run. */
export function faultOf(error: unknown): Verdict['fault'] {
  if (!(error instanceof Error)) throw error;
  const rule = error instanceof Violation ? error.rule : 'assertion';
  const message = error instanceof Violation ? error.message : (error.stack ?? error.message);
  return { kind: rule === 'liveness' ? 'liveness' : 'correctness', rule, message };
}
