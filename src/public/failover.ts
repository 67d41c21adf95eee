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
