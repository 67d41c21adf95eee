/** Raft: consensus, its log on the disk, and the shell around it. */
export { DiskLog } from './disk-log';
export { eraseLog } from './disk-log-directory';
export { isJoint, isVoter, membersOf, membershipOf, NO_MEMBERS, votersOf } from './membership';
export { RaftNode } from './node';
export { type LogStorage, type SavedLog, type StateMachine, type Transport } from './ports';
export { reachedByQuorum, voteResult } from './quorum';
export {
  NOBODY,
  type Entry,
  type HardState,
  type Membership,
  type MembershipStep,
  type Message,
  type NodeId,
  type Snapshot,
} from './types';
export { decodeMessage, encodeMessage } from './wire';
