export { RaftCore, type Role } from '../raft/core';
export { DiskLog, type DiskLogOptions } from '../raft/disk-log';
export { isJoint, isVoter, membersOf, membershipOf, NO_MEMBERS, votersOf } from '../raft/membership';
export {
  changeMembership,
  changeSimply,
  enterJoint,
  leaveJoint,
  type MembershipFault,
} from '../raft/membership-change';
export { RaftNode, type RaftPorts } from '../raft/node';
export type { Outcome } from '../raft/pending-requests';
export type { RaftOptions } from '../raft/options';
export { type LogStorage, type SavedLog, type StateMachine, type Transport } from '../raft/ports';
export { reachedByQuorum, voteResult, type VoteResult, type Voters } from '../raft/quorum';
export { type ReadResult, type Ready } from '../raft/ready';
export { READ_FAILED } from '../raft/waiting-reads';
export {
  NOBODY,
  type AppendReply,
  type AppendRequest,
  type Entry,
  type EntryKind,
  type HardState,
  type Heartbeat,
  type HeartbeatReply,
  type Membership,
  type MembershipStep,
  type Message,
  type NodeId,
  type Snapshot,
  type SnapshotChunk,
  type SnapshotReply,
  type TimeoutNow,
  type VoteReply,
  type VoteRequest,
} from '../raft/types';
export { decodeMessage, encodeMessage, ENTRY_OVERHEAD_BYTES, WIRE_VERSION } from '../raft/wire';
export type { RaftNodeOptions } from '../raft/node-options';
export { startRaft, type Machine, type RaftService, type RaftServiceOptions } from '../nodes/raft-service';
