import type { FailoverInput } from '../failover/machine';
import { withHistoryEntry, type HistoryEntry, type ReplicationHistory } from '../failover/replication-history';
import type { LastSeenPosition, MemberStatus } from '../failover/report';

export { chooseReplica, type Candidate, type ChoiceRules } from '../failover/choose';
export {
  Detector,
  type DetectorRules,
  type DownOpinion,
  type DownReason,
  type OpinionsOfOne,
} from '../failover/detector';
export { withHistoryEntry, type HistoryEntry, type ReplicationHistory } from '../failover/replication-history';
export { CLOCK_RATE_MARGIN, LeaseTable } from '../failover/lease-table';
export {
  FailoverMachine,
  type FailoverPhase,
  type FailoverPlan,
  type FailoverWork,
  type FailoverInput,
} from '../failover/machine';
export { whyNotNow, type FailoverOccasion, type FailoverPolicy } from '../failover/policy';
export { holdsData, mayReturn } from '../failover/returning';
export {
  positionOf,
  type LastSeenPosition,
  type MemberReport,
  type MemberStatus,
  type Position,
} from '../failover/report';

/** @deprecated Use `HistoryEntry`. */
export type Era = HistoryEntry;
/** @deprecated Use `ReplicationHistory`. */
export type Lineage = ReplicationHistory;
/** @deprecated Use `MemberStatus`. */
export type MemberSight = MemberStatus;
/** @deprecated Use `LastSeenPosition`. */
export type Sighting = LastSeenPosition;
/** @deprecated Use `FailoverInput`. */
export type Surroundings = FailoverInput;
/** @deprecated Use `withHistoryEntry`. */
export const withEra = withHistoryEntry;
