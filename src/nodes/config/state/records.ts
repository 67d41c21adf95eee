/**
 * Records: the data types of the replicated state besides the view, and the commands that change it.
 *
 * All of it is plain data in the Raft log and its snapshots, so the names of fields and commands never change. Some of
 * them are older than the terms in their comments (`lineages`, `partings`, `era`, `does`). Live status (health,
 * offsets, leases) is not here: config servers exchange it, and do not store it.
 *
 * The types that the package exports are interfaces, to which their schemas are tied. The others follow from their schemas.
 */
import * as v from 'valibot';
import { objectOf, TRUE_OR_MISSING, type Parsed } from '../../../base';
import type { Confirmers, HistoryEntry, ReplicationHistory, SyncGap } from '../../../failover';
import type { ClusterView, DualWrite, Engine, MemberParts } from '../../../slots';
import type { ClusterSettingName, ClusterSettings } from './cluster-settings';
import type { DatabaseCommand } from '../databases/records';
import type { FormingCommand } from '../forming/records';
import type { SetMachine } from '../machines/records';
import type { RenameHosts } from '../machines/renaming';
import type { ReserveStop } from '../machines/stops';
import type { NoteConfirmers } from './confirmers';
import type { NoteDeletion } from './deletions';
import type { MarkRestore } from './restores';
import type { MoveCommand } from '../moves/records';

/** Limit for the length of a replication id; those of Redis have 40 characters. */
export const STREAM_CHARS_MAX = 64;

/** What a recovery records for a member whose process it has not found. No process has such a run id. */
export const lostRunIdOf = (memberId: string): string => `lost-${memberId}`;

/** A config server. */
export interface ConfigMember {
  readonly id: number;
  /** `host:port` where its peers reach it. */
  readonly peerAddress: string;
  /** `host:port` where clients reach it. */
  readonly address: string;
  readonly zone: string;
  /**
   * Identifies its disk; '' before the server first connected. A server with a known number but another incarnation is
   * refused, because its old disk and its votes are lost.
   */
  readonly incarnation: string;
}

export const CONFIG_MEMBER = objectOf<ConfigMember>({
  id: v.number(),
  peerAddress: v.string(),
  address: v.string(),
  zone: v.string(),
  incarnation: v.string(),
});

/** A registered proxy. It may serve while it has a lease. */
export type ProxyRecord = Parsed<typeof PROXY_RECORD>;
export const PROXY_RECORD = v.object({
  /** Identifies this run of the process: 40 hexadecimal digits. */
  runId: v.string(),
  /** `host:port` where clients reach it. */
  address: v.string(),
  zone: v.string(),
});

/**
 * The fork offset of a change of master: up to here, the new master has the data of the former master's replication
 * stream. What the former master has beyond it was not taken over.
 */
export type ForkPoint = Parsed<typeof FORK_POINT>;
export const FORK_POINT = v.object({
  /** The replication id of the common stream. */
  stream: v.string(),
  /** The offset in that stream up to which the new master has the data. */
  offset: v.number(),
});

/** Data about a group's member that is not in the view. */
export type MemberRecord = Parsed<typeof MEMBER_RECORD>;
export const MEMBER_RECORD = v.object({
  /** `host:port`, as in the view. */
  id: v.string(),
  /**
   * The run id of the accepted process at this address; '' if unknown. A restarted process has another run id, and its
   * data may be older.
   */
  runId: v.string(),
  /**
   * The version of the view that added this replica, until its master has confirmed that view. Before that, the master
   * could hold the lease of its group without this member, so the member cannot fence it.
   */
  unconfirmedSince: v.exactOptional(v.number()),
  /** The replication stream of the data with which this replica was added, until it is seen to have those of its group. */
  priorStream: v.exactOptional(v.string()),
  /** Present while the member is out of sync, with the Unix time in ms at which that began. This and the rest need level 2. */
  gap: v.exactOptional(
    objectOf<SyncGap & { readonly sinceMs: number }>({
      goal: v.exactOptional(FORK_POINT),
      isAway: TRUE_OR_MISSING,
      sinceMs: v.number(),
    }),
  ),
  /** It keeps no files. */
  isVolatile: TRUE_OR_MISSING,
  /** Its `write-quorum`, if that is above 0. */
  writeQuorum: v.exactOptional(v.number()),
  /** The number of its last mass deletion that has an event. Level 5. */
  lastDeletion: v.exactOptional(v.number()),
  /** Who confirms the writes of this master, and the number of its request for that. Level 5. */
  confirmers: v.exactOptional(
    objectOf<Confirmers & { readonly number: number }>({
      runIds: v.array(v.string()),
      floor: FORK_POINT,
      number: v.number(),
    }),
  ),
  /** See `Member.announcement`. Level 3. */
  announcement: v.exactOptional(v.string()),
});

/**
 * The kind of a change of master. `automatic`: the master is objectively down. `forced`: an operator requested it, and
 * the master may be down. `planned`: an operator requested it, the master is healthy, and no data is lost.
 */
export type FailoverKind = 'automatic' | 'forced' | 'planned';

/** A running change of master. */
export interface RunningFailover {
  readonly group: number;
  readonly kind: FailoverKind;
  /** The group's epoch since the change began. */
  readonly epoch: number;
  /** The member that is to be master; '' for the best one. */
  readonly target: string;
  /** An operator has requested the failover without FORCE. Older versions ignore it. */
  readonly refusesLoss?: true;
  readonly formerMaster: string;
  readonly reason: string;
  /** The config servers that considered the master down, as `id:reason`. */
  readonly votes: readonly string[];
  /** When the leader proposed the change, in milliseconds since the Unix epoch. */
  readonly beganAtMs: number;
  /**
   * Milliseconds from the master's last reply to the proposal, as the proposer measured them; 0 for a planned change.
   */
  readonly detectedAfterMs: number;
}

const RUNNING = {
  group: v.number(),
  kind: v.picklist(['automatic', 'forced', 'planned']),
  epoch: v.number(),
  target: v.string(),
  refusesLoss: TRUE_OR_MISSING,
  formerMaster: v.string(),
  reason: v.string(),
  votes: v.array(v.string()),
  beganAtMs: v.number(),
  detectedAfterMs: v.number(),
};
export const RUNNING_FAILOVER = objectOf<RunningFailover>(RUNNING);

/** One phase of a change of master, with its duration. */
export interface PhaseRecord {
  readonly phase: string;
  readonly ms: number;
}

/**
 * Why a member became master or not. `priority`, `offset` and `tie` name the comparison that it lost. `passed-over`: it
 * would have won, but its promotion failed or it lacked writes that the new master had to have.
 */
export type CandidateVerdict =
  | 'chosen'
  | 'not-requested'
  | 'silent'
  | 'unhealthy'
  | 'priority-zero'
  | 'below-floor'
  | 'out-of-sync'
  | 'cannot-write'
  | 'other-stream'
  | 'wrong-clock'
  | 'priority'
  | 'offset'
  | 'tie'
  | 'passed-over';

/** A member at the moment when the new master was chosen. The numbers are −1 if it was not asked or did not answer. */
export interface CandidateRecord {
  readonly member: string;
  readonly offset: number;
  readonly priority: number;
  /** A {@link CandidateVerdict}, or one of a newer version. */
  readonly verdict: string;
}

/** The report on a change of master that has ended, for operators. */
export interface FailoverReport extends RunningFailover {
  /** The new master; '' if the change was abandoned. */
  readonly newMaster: string;
  readonly phases: readonly PhaseRecord[];
  /** The replicas that answered, as `host:port offset`. */
  readonly offsets: readonly string[];
  /** How many bytes of the former master's stream the new master lacks. The upper limit is −1 if unknown. */
  readonly bytesLostAtLeast: number;
  readonly bytesLostAtMost: number;
  /** Present if the end of the former master's process was attested and confirmed. Older versions ignore it. */
  readonly isAttested?: true;
  /** Present if the change was abandoned for a new process of the former master. Older versions ignore it. */
  readonly isRestored?: true;
  /**
   * Present if a master was alone, and the group may have gone on without some of its writes. It is the Unix time in ms of the
   * earliest such write, or 0 if that is unknown. Older versions do not keep it.
   * @internal
   */
  readonly lostSinceMs?: number;
  /** All members but the former master. Older versions neither write nor keep it. */
  readonly candidates?: readonly CandidateRecord[];
  readonly outcome: 'promoted' | 'abandoned';
  readonly endedAtMs: number;
}

export const FAILOVER_REPORT = objectOf<FailoverReport>({
  ...RUNNING,
  newMaster: v.string(),
  phases: v.array(objectOf<PhaseRecord>({ phase: v.string(), ms: v.number() })),
  offsets: v.array(v.string()),
  bytesLostAtLeast: v.exactOptional(v.number(), 0),
  bytesLostAtMost: v.number(),
  isAttested: TRUE_OR_MISSING,
  isRestored: TRUE_OR_MISSING,
  lostSinceMs: v.exactOptional(v.number()),
  candidates: v.exactOptional(
    v.array(
      objectOf<CandidateRecord>({ member: v.string(), offset: v.number(), priority: v.number(), verdict: v.string() }),
    ),
  ),
  outcome: v.picklist(['promoted', 'abandoned']),
  endedAtMs: v.number(),
});

/** What a report says instead, if an operator has forced a change that was running already. */
export type Takeover = Partial<Pick<RunningFailover, 'kind' | 'target'>>;

/** What a recovery has found out about a group, besides the view. */
export interface RecoveredGroup {
  readonly group: number;
  readonly members: readonly MemberRecord[];
  readonly history: ReplicationHistory;
  readonly fork: ForkPoint | null;
}

/** The commands that change the state. The Raft log has them as JSON. */
export type ConfigCommand =
  | MoveCommand
  | DatabaseCommand
  | FormingCommand
  | { readonly does: 'create-group'; readonly group: number }
  | { readonly does: 'delete-group'; readonly group: number }
  | {
      readonly does: 'add-member';
      readonly group: number;
      readonly member: MemberParts;
      readonly engine: Engine;
      readonly runId: string;
      /** See {@link MemberRecord.priorStream}. It is ignored below level 1. */
      readonly priorStream?: string;
    }
  | { readonly does: 'remove-member'; readonly group: number; readonly memberId: string }
  /** Accepts a new process at a member's address. */
  | {
      readonly does: 'identify-member';
      readonly group: number;
      readonly memberId: string;
      readonly runId: string;
      /** The id of the node, if it has one. It is ignored below level 1. */
      readonly node?: string;
      /** The member has the data of its group now, so its `priorStream` is dropped. */
      readonly isSynchronized?: boolean;
      /** Where a restarted master goes on. It is ignored below level 2. */
      readonly parting?: ForkPoint;
    }
  /** Records what a failover must know of a member that does not answer. Refused unless the group is serving at `epoch`. Level 2. */
  | {
      readonly does: 'note-member';
      readonly group: number;
      readonly epoch: number;
      readonly memberId: string;
      readonly runId: string;
      readonly gap: SyncGap | null;
      readonly isVolatile: boolean;
      readonly writeQuorum: number;
      /** Level 3. */
      readonly announcement?: string;
    }
  /** The master of the group acts by the view with this version, so it knows the members of that view. Level 1. */
  | { readonly does: 'confirm-members'; readonly group: number; readonly version: number }
  /** All config servers know the commands of this level. `settings` are defaults, which replace the values that no operator has set. */
  | { readonly does: 'raise-level'; readonly level: number; readonly settings?: Partial<ClusterSettings> }
  /**
   * Adds an entry to the group's replication history (`era`): the stream that its master writes now. Refused unless the
   * group is serving at `epoch`.
   */
  | { readonly does: 'note-stream'; readonly group: number; readonly epoch: number; readonly era: HistoryEntry }
  | {
      readonly does: 'assign-slots';
      readonly from: number;
      readonly to: number;
      readonly group: number;
      readonly force: boolean;
    }
  | { readonly does: 'spread-slots'; readonly groups: readonly number[]; readonly force: boolean }
  /** The address of a worker is that of its proxy, a slash, and its number. */
  | { readonly does: 'register-worker'; readonly proxy: ProxyRecord }
  | { readonly does: 'register-proxy'; readonly proxy: ProxyRecord }
  | { readonly does: 'deregister-proxy'; readonly address: string }
  /**
   * The first decision of a change of master. Refused unless the group is serving at `epoch`. The group then has the
   * next epoch.
   */
  | ({ readonly does: 'begin-failover' } & Omit<RunningFailover, 'formerMaster'>)
  /** The second decision. Refused unless the change with this epoch is running. */
  | {
      readonly does: 'end-failover';
      readonly group: number;
      readonly epoch: number;
      readonly newMaster: string;
      /** The run id of the process that was promoted. */
      readonly runId: string;
      /** The replication id of the stream that the new master began; '' if unknown. */
      readonly stream: string;
      readonly parting: ForkPoint | null;
      readonly report: Pick<
        FailoverReport,
        'phases' | 'offsets' | 'bytesLostAtMost' | 'isAttested' | 'candidates' | 'lostSinceMs'
      > & {
        /** Missing in entries of version 0.1. */
        readonly bytesLostAtLeast?: number;
      } & Takeover;
    }
  /** Ends the change without a new master. The former master remains master, with the process that has this run id. */
  | {
      readonly does: 'abandon-failover';
      readonly group: number;
      readonly epoch: number;
      readonly reason: string;
      readonly runId: string;
      /** Where a restarted master goes on. It is ignored below level 2. */
      readonly parting?: ForkPoint;
      readonly report?: Pick<FailoverReport, 'bytesLostAtLeast' | 'bytesLostAtMost' | 'isRestored' | 'lostSinceMs'> &
        Takeover;
    }
  /** Pauses or resumes automatic failover of one group, or of all (−1). */
  | { readonly does: 'pause-failover'; readonly group: number }
  | { readonly does: 'resume-failover'; readonly group: number }
  | { readonly does: 'set'; readonly name: ClusterSettingName; readonly value: number }
  | {
      readonly does: 'set-slot-rules';
      readonly rules: readonly string[];
      readonly force: boolean;
      /** What a rule becomes that the cluster does not have yet (slot-rules.ts). Without this, all are taken as written. */
      readonly added?: 'covering' | 'plain';
    }
  /**
   * Replaces the line of a user if it is still `before`. '' stands for no user. Lines have no passwords, only their
   * hashes.
   */
  | { readonly does: 'set-user'; readonly name: string; readonly before: string; readonly after: string }
  /**
   * Replaces the dual write if it still has the version `before` (0 for none), and the view has `viewVersion` (null for
   * any).
   */
  | {
      readonly does: 'set-dual-write';
      readonly before: number;
      readonly viewVersion: number | null;
      readonly after: DualWrite | null;
      readonly text: string;
    }
  /** Keeps a setting or library for all servers. Level 1. */
  | {
      readonly does: 'set-common';
      readonly kind: 'setting' | 'library';
      readonly name: string;
      /** The value or the code; '' for a deleted library; null to forget the entry. */
      readonly content: string | null;
      /** An entry that has changed after the view with this version stays as it is. */
      readonly unchangedSince?: number;
    }
  /** Keeps a setting for all proxies, or forgets it. Level 3. */
  | { readonly does: 'set-proxy-setting'; readonly name: string; readonly content: string | null }
  | SetMachine
  | ReserveStop
  | RenameHosts
  | MarkRestore
  | NoteConfirmers
  | NoteDeletion
  /** Sets the id of the cluster, and its slot rules if no slot has an owner yet. Accepted only once. */
  | { readonly does: 'name-cluster'; readonly clusterId: string; readonly rules?: readonly string[] }
  /** Takes the id, settings, version and groups of a lost control plane. Refused if there are groups. Level 1. */
  | {
      readonly does: 'recover';
      readonly view: ReturnType<ClusterView['toJSON']>;
      readonly groups: readonly RecoveredGroup[];
    }
  /** Adds a config server, or updates its data. Raft's membership decides who votes. */
  | { readonly does: 'add-config'; readonly member: ConfigMember }
  | { readonly does: 'remove-config'; readonly id: number };
