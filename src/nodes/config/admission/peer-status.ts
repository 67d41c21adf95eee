/**
 * PeerStatus: what a config server says about itself when it is called (peers/peer-call.ts). It is sent as JSON.
 */
import { CacheError, JsonFields } from '../../../base';
import type { CallOutcome } from '../../../parts/peers';
import type { ConfigMember } from '../state/records';

const PHASES = [
  'waiting', // It has no number, and takes no part in Raft.
  'unconfirmed', // It uses the number in its settings, and has no entry from a leader yet.
  'admitted', // A cluster lists its disk, but it has no log yet.
  'member', // It has the log of a cluster.
] as const;

export type Phase = (typeof PHASES)[number];
export type ListedServer = Pick<ConfigMember, 'id' | 'peerAddress' | 'incarnation'>;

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
