/**
 * failover: which nodes are down, which replica becomes master, and when a change of master is safe. All of it is
 * pure rules; time is passed in. `Detector` judges health, `LeaseTable` records leases, `FailoverMachine` controls
 * one change of master, `chooseReplica` selects the new master.
 */
export { chooseReplica, type Candidate, type ChoiceRules } from './choose';
export { withEra, type Era, type Lineage, type MemberSight, type Sighting, type Surroundings } from './deprecated';
export { Detector, type DetectorRules, type DownOpinion, type DownReason, type OpinionsOfOne } from './detector';
export { withHistoryEntry, type HistoryEntry, type ReplicationHistory } from './replication-history';
export { CLOCK_RATE_MARGIN, LeaseTable } from './lease-table';
export {
  FailoverMachine,
  type FailoverPhase,
  type FailoverPlan,
  type FailoverWork,
  type FailoverInput,
} from './machine';
export { whyNotNow, type FailoverOccasion, type FailoverPolicy } from './policy';
export { holdsData, mayReturn } from './returning';
export { positionOf, type LastSeenPosition, type MemberReport, type MemberStatus, type Position } from './report';
