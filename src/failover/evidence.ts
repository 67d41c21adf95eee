/**
 * Evidence: all that one config server knows about a group at one moment, from the state and from its own observations.
 *
 * Each decision about a master is a pure function of this record:
 *
 *     in-sync.ts      which replicas the master has left behind
 *     verdict.ts      whether the master must be replaced
 *     fence.ts        when it can acknowledge nothing any more
 *     succession.ts   who takes its place, or for whom the group waits
 *
 * So `cachectl status` explains an outage by the same functions that decide it. Times are monotonic ms.
 */
import type { ReplicationHistory } from './replication-history';
import type { LastSeenPosition, MemberStatus, Position } from './report';

/** A member with its `host:port`. */
export type NamedStatus = MemberStatus & { readonly id: string };

/** What a master with `write-quorum auto` promises: each acknowledged write is below the floor, or on one of these replicas. */
export interface Confirmers {
  /** The processes of the replicas. Without any, the master acknowledges alone, and promises nothing. */
  readonly runIds: readonly string[];
  readonly floor: Position;
}

/** The part of the evidence that is about data. */
export interface DataEvidence {
  /** During a change of master, this is the former one. */
  readonly master: NamedStatus;
  /** The process that was accepted as the master; '' if unknown. Another one may answer at its address. */
  readonly masterRunId: string;
  readonly replicas: readonly NamedStatus[];
  readonly lineage: ReplicationHistory;
  readonly floor: Position | null;
  /** The last known position of that process; null if unknown. */
  readonly lastSeen: LastSeenPosition | null;
  /** The `write-quorum` of that process. */
  readonly writeQuorum: number;
  /** What is recorded for that process; null if nothing is. */
  readonly confirmers?: Confirmers | null;
  readonly lagLimitBytes: number;
}

/** Why a member that answers cannot take writes. */
export type Trouble = 'no-lease' | 'disk-error' | 'no-quorum';

export interface MemberEvidence extends NamedStatus {
  /** Whether the state has recorded the process that has answered last. */
  readonly isAccepted: boolean;
  /** When that process was first asked. */
  readonly runSinceMs: number;
  readonly isObjectivelyDown: boolean;
  /** Whether at least one config server finds its port closed. */
  readonly isRefusing: boolean;
  /** Whether it has reported a moment ago, and is in no long command. */
  readonly isResponsive: boolean;
  /** Whether it asks the leader for its duty, or needs none. */
  readonly reachesLeader: boolean;
  readonly trouble: Trouble | null;
  /** Whether the master knows this member, and so has no lease of the group without its grant. */
  readonly isConfirmed: boolean;
  /** Whether it answers for long enough to show that the silence of the master has another cause than a partition. */
  readonly answersWithoutMaster: boolean;
  /** No master of a lower epoch has or gets a grant of this member. */
  readonly fencedEpoch: number;
}

export interface GroupEvidence extends DataEvidence {
  readonly nowMs: number;
  readonly master: MemberEvidence;
  readonly replicas: readonly MemberEvidence[];
  readonly hasGroupLeases: boolean;
  /** Whether the master says that it serves under the lease of its group. */
  readonly usesGroupLease: boolean;
  /** Whether the master is a cache-server that acknowledges nothing once it has confirmed a pause. */
  readonly isSelfFencing: boolean;
  /** Whether the end of the master's process was attested, and the observations confirm it. */
  readonly hasEnded: boolean;
  readonly isPaused: boolean;
  /** The settings `unwritable-after-ms` and `failover-wait-ms`; 0 for never. */
  readonly unwritableAfterMs: number;
  readonly waitLimitMs: number;
}

/** Whether another process than the accepted one has loaded its files at the master's address. */
export function isRestarted({ master: { report }, masterRunId }: DataEvidence): boolean {
  return report !== null && masterRunId !== '' && report.runId !== masterRunId && !report.isLoading;
}
