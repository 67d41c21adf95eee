/**
 * PeerStatus: what a member says about itself when it is called (peer-call.ts). It is sent as JSON.
 */
import { CacheError, JsonFields } from '../../../base';
import type { NodeId } from '../../../raft';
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

export interface ListedServer {
  readonly id: NodeId;
  readonly peerAddress: string;
  /** Identifies its disk; '' if that is unknown. */
  readonly incarnation: string;
}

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
export interface PeerStatus extends ListedServer {
  readonly phase: Phase;
  readonly isLeader: boolean;
  /** Its setting `peers`, in a form that can be compared. */
  readonly founders: string;
  /** The config servers of its cluster, as far as it knows. */
  readonly configs: readonly ListedServer[];
}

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
    const fields = JsonFields.parse(outcome.answer, 'its answer');
    const server = readServer(fields);
    // A stale name may lead to any server.
    if (server.peerAddress !== peerAddress)
      return { phase: 'failed', peerAddress, reason: `${server.peerAddress} answers there` };
    return {
      ...server,
      phase: fields.word('phase', PHASES) as Phase,
      isLeader: fields.any('isLeader') === true,
      founders: fields.text('founders'),
      configs: fields.items('configs').map(readServer),
    };
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return { phase: 'failed', peerAddress, reason: error.message };
  }
}

function readServer(fields: JsonFields): ListedServer {
  return { id: fields.number('id'), peerAddress: fields.text('peerAddress'), incarnation: fields.text('incarnation') };
}
