/**
 * The options of a RaftNode, and their defaults.
 */
import type { Membership, NodeId } from './types';

export interface RaftNodeOptions {
  readonly id: NodeId;
  /** For the first start. Later starts use the membership in the log. */
  readonly membership: Membership;
  /**
   * A node that hears no leader for this long begins an election; each wait is random, up to twice this. Default 150.
   */
  readonly electionTimeoutMs?: number;
  /** Default 50. */
  readonly heartbeatMs?: number;
  /** Applied entries after which a new snapshot is taken; default 10,000. */
  readonly compactAfterEntries?: number;
  /** The same limit in bytes of entries; default 8 MiB. */
  readonly compactAfterBytes?: number;
  /** Reads rely on clocks whose rates differ by less than 5 % instead of asking a quorum each time. Default false. */
  readonly readsByLease?: boolean;
  /** See RaftOptions. */
  readonly entriesKeptMax?: number;
  readonly entryBytesPerMessageMax?: number;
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
