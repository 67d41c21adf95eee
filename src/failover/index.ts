/**
 * failover: which nodes are down, which replica becomes master, and when a change of master is safe. All of it is
 * pure rules; time is passed in. `Detector` judges health, `LeaseTable` records leases, `FailoverMachine` controls
 * one change of master, `chooseReplica` selects the new master.
 */
export { chooseReplica } from './choose';
export { Detector, type DownReason } from './detector';
export { isBelowFloor } from './floor';
export { LocalHealth } from './local-health';
export {
  isComplete,
  isRecorded,
  withHistoryEntry,
  type HistoryEntry,
  type ReplicationHistory,
} from './replication-history';
export { CLOCK_RATE_MARGIN, LeaseTable } from './lease-table';
export { FailoverMachine, type FailoverInput, type FailoverWork } from './machine';
export { whyNotNow, type FailoverOccasion } from './policy';
export { mayReturn } from './returning';
export {
  OFFSET_OF_NOTHING,
  positionOf,
  type LastSeenPosition,
  type MemberReport,
  type MemberStatus,
  type Position,
} from './report';
