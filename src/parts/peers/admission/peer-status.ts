/**
 * PeerStatus: what a member says about itself when it is called (peer-call.ts). It is sent as JSON.
 */
import * as v from 'valibot';
import { CacheError, FLAG, readJson, type Parsed } from '../../../base';
import type { CallOutcome } from '../peer-call';

const PHASES = [
  'waiting', // It has no number, and takes no part in Raft.
  'unconfirmed', // It uses the number in its settings, and has no entry from a leader yet.
  'admitted', // A cluster lists its disk, but it has no log yet.
  'member', // It has the log of a cluster.
] as const;

export type Phase = (typeof PHASES)[number];

/** The numbers that a leader gives to servers that have lost their disks begin here, far from those of operators. */
export const ASSIGNED_ID_MIN = 100_000;

export type ListedServer = Parsed<typeof LISTED_SERVER>;
const LISTED_SERVER = v.object({
  id: v.number(),
  peerAddress: v.string(),
  /** Identifies its disk; '' if that is unknown. */
  incarnation: v.string(),
});

/** A server as its settings describe it. */
export interface Applicant extends Omit<ListedServer, 'incarnation'> {
  /** The founders of its cluster. */
  readonly initialConfigs: readonly Omit<ListedServer, 'incarnation'>[];
  /** It is no founder. */
  readonly isJoining: boolean;
  /** Whether it waits from the start, instead of using the number in its settings. */
  readonly needsAllFounders: boolean;
}

/** For the log: what a server is called, where the leader must have its address, and what follows the loss of all disks. */
export type Wording = Readonly<Record<'name' | 'listing' | 'recovery', string>>;

/** `id` is the number in its settings. */
export type PeerStatus = Parsed<typeof PEER_STATUS>;
const PEER_STATUS = v.object({
  ...LISTED_SERVER.entries,
  phase: v.picklist(PHASES),
  isLeader: FLAG,
  /** Its setting `peers`, in a form that can be compared. */
  founders: v.string(),
  /** The config servers of its cluster, as far as it knows. */
  configs: v.array(LISTED_SERVER),
});

/** An address at which no config server has answered for itself. */
export interface NoStatus {
  readonly phase: 'failed' | 'silent';
  readonly peerAddress: string;
  readonly reason: string;
}

export type CallResult = PeerStatus | NoStatus;

export function resultOf(peerAddress: string, outcome: CallOutcome): CallResult {
  if (outcome.kind !== 'answered') return { phase: outcome.kind, peerAddress, reason: outcome.reason };
  try {
    const status = readJson(PEER_STATUS, outcome.answer, 'its answer');
    // A stale name may lead to any server.
    if (status.peerAddress === peerAddress) return status;
    return { phase: 'failed', peerAddress, reason: `${status.peerAddress} answers there` };
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return { phase: 'failed', peerAddress, reason: error.message };
  }
}
