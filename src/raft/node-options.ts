/**
 * The options of a RaftNode, and their defaults.
 */
import type { Membership, NodeId } from './types';

export interface RaftNodeOptions {
  /** The number of this node, from 1 to 2^32 − 1. It must be unique in the cluster. */
  readonly id: NodeId;
  /**
   * The first members, such as `membershipOf([1, 2, 3])`, or `NO_MEMBERS` for a node that is added later. Pass the same
   * value at every start. Changes that are in the log take precedence.
   */
  readonly membership: Membership;
  /**
   * A node that hears no leader for this long begins an election; each wait is random, up to twice this. Default 150.
   */
  readonly electionTimeoutMs?: number;
  /** The time between two heartbeats of the leader. It must be below the election timeout. Default 50. */
  readonly heartbeatMs?: number;
  /** Applied entries after which a new snapshot is taken; default 10,000. */
  readonly compactAfterEntries?: number;
  /** The same limit in bytes of entries; default 8 MiB. */
  readonly compactAfterBytes?: number;
  /** Reads rely on clocks whose rates differ by less than 5 % instead of asking a quorum each time. Default false. */
  readonly readsByLease?: boolean;
  /** How many entries stay in memory after a snapshot, for followers that are slightly behind. Default 500. */
  readonly entriesKeptMax?: number;
  /** The most bytes of entries in one message. A larger entry is sent alone. Default 256 KiB. */
  readonly entryBytesPerMessageMax?: number;
  /** A snapshot is sent in pieces of this size. Default 256 KiB. */
  readonly snapshotChunkBytes?: number;
}

export const DEFAULTS = {
  electionTimeoutMs: 150,
  heartbeatMs: 50,
  compactAfterEntries: 10_000,
  compactAfterBytes: 8 * 1024 * 1024,
  readsByLease: false,
  entriesKeptMax: 500,
  entryBytesPerMessageMax: 256 * 1024,
  snapshotChunkBytes: 256 * 1024,
};
