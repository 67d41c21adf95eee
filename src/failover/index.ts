/**
 * failover: which nodes are down, which replica becomes master, and when a change of master is safe. All of it is
 * pure rules; time is passed in. `Detector` judges health, `LeaseTable` records leases, `FailoverMachine` controls
 * one change of master, and evidence.ts lists the rules that decide about a master.
 */
export { confirmedByCount, confirmedByRecords, wantedConfirmers } from './confirmation';
export type { Copy } from './copies';
export { Detector, type DownReason } from './detector';
export { isRestarted, type Confirmers, type GroupEvidence, type MemberEvidence, type Trouble } from './evidence';
export { fenceOf } from './fence';
export { isBelowFloor, promisedOffset } from './floor';
export {
  gapOf,
  isOutOfSync,
  NEW_TRACK,
  nextTrack,
  wasUnlinkedLong,
  type MasterSighting,
  type SyncGap,
  type SyncTrack,
} from './in-sync';
export {
  isBefore,
  isComplete,
  isRecorded,
  withFork,
  withHistoryEntry,
  type HistoryEntry,
  type ReplicationHistory,
} from './replication-history';
export { CLOCK_RATE_MARGIN, LeaseTable } from './lease-table';
export { FailoverMachine, type FailoverInput, type FailoverPlan, type FailoverWork } from './machine';
export { whyNotNow, type FailoverOccasion } from './policy';
export {
  OFFSET_OF_NOTHING,
  positionOf,
  type LastSeenPosition,
  type MemberReport,
  type MemberStatus,
  type Position,
} from './report';
export { isOnlyCopyLost, knownLossBytes, successionOf } from './succession';
export { switchTarget, verdictOn, verdictOnRestart, type Replacement } from './verdict';
export { holdsData } from './returning';
