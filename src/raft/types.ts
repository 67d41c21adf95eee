/**
 * The terms of Raft: log entries, saved state and messages.
 *
 * They are those of the paper (Ongaro, Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014), and of
 * the dissertation (Ongaro, "Consensus: Bridging Theory and Practice", 2014) for pre-vote, membership and reads. All
 * types are plain data and never change after creation, so a message may be kept, sent twice, or inspected by a test.
 */

/** The number of a node, from 1 to 2^32 − 1. A node that has lost its disk must return under a new number. */
export type NodeId = number;

/** No node: stands for an unknown leader and for a vote that was not given. */
export const NOBODY: NodeId = 0;

/** Which nodes vote, and which only receive the log. */
export interface Membership {
  /** The voters; in a joint configuration the incoming ones (C_new). All lists here are in ascending order. */
  readonly voters: readonly NodeId[];
  /** The outgoing voters (C_old) of a joint configuration; otherwise empty. */
  readonly votersOutgoing: readonly NodeId[];
  /** Nodes that receive the log and do not vote. */
  readonly learners: readonly NodeId[];
  /** Voters of C_old that become learners when the joint configuration is left. */
  readonly learnersNext: readonly NodeId[];
  /** The leader leaves the joint configuration by itself as soon as possible. */
  readonly autoLeave: boolean;
}

/** One step of a membership change. */
export interface MembershipStep {
  readonly does: 'add-voter' | 'add-learner' | 'remove';
  readonly node: NodeId;
}

export type EntryKind = 'empty' | 'command' | 'membership';

/** One entry of the log. A state machine gets only those of the kind 'command'. */
export interface Entry {
  /** The position in the log, counted from 1. */
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  /**
   * For 'command': the bytes for the state machine. For 'membership': the complete new
   * membership. For 'empty': nothing.
   */
  readonly data: Uint8Array;
}

/** What a node must remember to keep its promises. */
export interface HardState {
  readonly term: number;
  /** The node that it voted for in that term, or {@link NOBODY}. */
  readonly vote: NodeId;
  /** The last entry known to be committed. May be out of date: it only makes the next start faster. */
  readonly commit: number;
}

/** The state machine after an entry. Replaces all entries up to that one. */
export interface Snapshot {
  readonly index: number;
  readonly term: number;
  /** The membership after that entry. */
  readonly membership: Membership;
  /** The state machine, in its own format. */
  readonly data: Uint8Array;
}

interface Addressed {
  readonly from: NodeId;
  readonly to: NodeId;
  /** The sender's term; in a pre-vote, the term that it would begin. */
  readonly term: number;
}

/** RequestVote (§5.2, §5.4). As a pre-vote it only asks whether the vote would be granted (dissertation §9.6). */
export interface VoteRequest extends Addressed {
  readonly type: 'pre-vote' | 'vote';
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The leader has requested this election, so nodes that still hear it may grant their vote (dissertation §3.10). */
  readonly isTransfer: boolean;
}

export interface VoteReply extends Addressed {
  readonly type: 'pre-vote-reply' | 'vote-reply';
  readonly isGranted: boolean;
}

/** AppendEntries (§5.3). */
export interface AppendRequest extends Addressed {
  readonly type: 'append';
  readonly previousIndex: number;
  readonly previousTerm: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
}

export interface AppendReply extends Addressed {
  readonly type: 'append-reply';
  /** If accepted: the last entry now known to match. If rejected: `previousIndex` of the request. */
  readonly index: number;
  readonly isRejected: boolean;
  /** If rejected: the last entry that may match, and its term. */
  readonly hintIndex: number;
  readonly hintTerm: number;
}

/** Prevents elections, and confirms to the leader that it still leads. Has no entries. */
export interface Heartbeat extends Addressed {
  readonly type: 'heartbeat';
  /** At most the last entry that the receiver is known to have. */
  readonly commit: number;
  /**
   * Grows by one with each round. A reply proves that the follower accepted this leader after the round began
   * (ReadIndex, dissertation §6.4).
   */
  readonly round: number;
}

export interface HeartbeatReply extends Addressed {
  readonly type: 'heartbeat-reply';
  readonly round: number;
}

/** InstallSnapshot (§7), one chunk. */
export interface SnapshotChunk extends Addressed {
  readonly type: 'snapshot';
  readonly index: number;
  readonly indexTerm: number;
  readonly membership: Membership;
  /** Size of the whole snapshot, and the position of this chunk in it. */
  readonly totalBytes: number;
  readonly offset: number;
  readonly data: Uint8Array;
}

export interface SnapshotReply extends Addressed {
  readonly type: 'snapshot-reply';
  readonly index: number;
  /** Where the next chunk must begin; `totalBytes` when the snapshot is installed and durable. */
  readonly nextOffset: number;
}

/** The leader hands over leadership: the receiver begins an election at once (dissertation §3.10). */
export interface TimeoutNow extends Addressed {
  readonly type: 'timeout-now';
}

export type Message =
  | VoteRequest
  | VoteReply
  | AppendRequest
  | AppendReply
  | Heartbeat
  | HeartbeatReply
  | SnapshotChunk
  | SnapshotReply
  | TimeoutNow;
