/**
 * The answers about what a cluster does right now. Nothing of it is stored in the admin.
 *
 * `missing` has the ids of the nodes that did not answer in time, or whose release lacks the command. A key is text to
 * show: bytes that are not printable are written as `\xff`, and a long key is cut and ends with `…`.
 */
import type { ClusterLoad, ConnectedClient, groupClients } from '../../../operations';
import type { FailoverKind } from '../../../nodes/config';

export interface HotKey {
  readonly key: string;
  readonly database: number;
  /** Null if the nodes have cut the key. */
  readonly slot: number | null;
  readonly group: number | null;
  /** Requests, bytes and writes are counted per second. */
  readonly requests: number;
  /** Its share of all requests, from 0 to 1. */
  readonly share: number;
  readonly bytes: number;
  readonly writes: number;
  /** A proxy answers it from its local cache. */
  readonly isCached: boolean;
}

export interface HotKeys {
  /** The key with the most requests comes first. */
  readonly keys: readonly HotKey[];
  readonly missing: readonly string[];
}

export interface SlowCommand {
  /** The logs have whole seconds. */
  readonly atMs: number;
  readonly node: string;
  readonly durationMs: number;
  readonly command: string;
  /** The first key; '' for none. */
  readonly key: string;
  /** `host:port`. At a data node it is usually a proxy. */
  readonly client: string;
  /** Only from proxies: `client-queue`, `server-queue`, `server` and `write`. */
  readonly phases?: readonly { readonly name: string; readonly durationMs: number }[];
}

/** The entries of the slow logs that have the same command and key. */
export interface SlowCommandGroup {
  readonly slowest: SlowCommand;
  /** A call counts once, although its proxy, its master and the replicas may all have logged it. */
  readonly count: number;
  readonly lastAtMs: number;
  readonly nodes: readonly string[];
}

export interface SlowCommands {
  /** The newest command comes first. */
  readonly commands: readonly SlowCommand[];
  /** The group with the slowest command comes first. */
  readonly groups: readonly SlowCommandGroup[];
  readonly missing: readonly string[];
}

/** Each list has a number for each of the 1,024 slots. */
export interface SlotMap {
  /** The group; 0 for none. */
  readonly owners: readonly number[];
  /** The requests per second, or null until a proxy has been asked twice. */
  readonly requests: readonly number[] | null;
  /** Null if no master has answered. The slots of a missing master have 0. */
  readonly keys: readonly number[] | null;
  readonly rules: readonly string[];
  readonly missing: readonly string[];
}

export interface SlotOfKey {
  readonly slot: number;
  /** The group that owns the slot, or 0 if none does. */
  readonly group: number;
}

export interface MigrationMove {
  readonly id: number;
  readonly slots: readonly number[];
  readonly from: number;
  readonly to: number;
  readonly state: 'queued' | 'copying' | 'held' | 'done' | 'cancelled' | 'failed';
  readonly share: number;
  /** Why it waits or has failed; else ''. */
  readonly reason: string;
}

export interface Migration {
  readonly state: 'running' | 'paused' | 'waiting' | 'stalled';
  /** One sentence if it is not running, or is slowed down; else ''. */
  readonly reason: string;
  /** 0 to 1. It never goes back. */
  readonly share: number;
  readonly slotsDone: number;
  readonly slotsTotal: number;
  readonly keysMoved: number;
  /** An estimate, like `bytesTotal`. */
  readonly bytesMoved: number;
  readonly bytesTotal: number;
  readonly keysPerSecond: number;
  readonly bytesPerSecond: number;
  /** Null while there is no rate. */
  readonly leftMs: number | null;
  /** All moves in the order of their ids, including those that have ended. */
  readonly moves: readonly MigrationMove[];
  /** The settings that limit moves, under the names that `cachectl settings set` takes. */
  readonly limits: Readonly<Record<string, number>>;
}

export interface FailoverPhase {
  readonly name: string;
  readonly text: string;
  readonly actor: 'old master' | 'config servers' | 'new master' | 'proxies';
  /** Both times count from `beganAtMs` of the failover. */
  readonly startMs: number;
  readonly endMs: number;
}

export interface FailoverCandidate {
  readonly node: string;
  /** Bytes of the replication stream. Null if it did not answer. */
  readonly offset: number | null;
  /** Null if it did not answer, or if the report is from an older release. */
  readonly priority: number | null;
  readonly isChosen: boolean;
  /** Why it was chosen or not; '' if the report does not say. */
  readonly why: string;
}

/** Nodes are named by their ids, or by `host:port` if they have left the cluster. */
export interface Failover {
  /** `<group>-<epoch>` */
  readonly id: string;
  readonly group: number;
  readonly kind: FailoverKind;
  readonly outcome: 'promoted' | 'abandoned';
  readonly reason: string;
  readonly from: string;
  /** '' if it was abandoned. */
  readonly to: string;
  /** An automatic failover begins with the last answer of the old master, and any other with its request. */
  readonly beganAtMs: number;
  readonly totalMs: number;
  readonly phases: readonly FailoverPhase[];
  readonly candidates: readonly FailoverCandidate[];
  /** Bytes of writes that the new master lacks. Null if only `lostBytesMin` is known. */
  readonly lostBytes: number | null;
  readonly lostBytesMin: number;
}

export interface InfoField {
  readonly section: string;
  readonly name: string;
  readonly value: string;
}

interface Counted {
  /** Each proxy counts from its start. */
  readonly count: number;
  /** The rate since the previous answer; null if there was none in the last 30 s. */
  readonly perSecond: number | null;
}

/** Both lists begin with the highest rate. */
export interface CommandCounts {
  readonly commands: readonly (Counted & {
    readonly command: string;
    readonly failed: number;
    /** The mean time in the data nodes; null if they have not run it. */
    readonly meanMs: number | null;
  })[];
  /** The kind is the first word of the error, such as `WRONGTYPE`. */
  readonly errors: readonly (Counted & { readonly kind: string })[];
  readonly missing: readonly string[];
}

/** Its `address` may be that of a load balancer. */
export interface ClientConnection extends Omit<ConnectedClient, 'id' | 'node'> {
  /** The proxy, or the data node of a client that has come without one. */
  readonly proxy: string;
}

/** All its texts are escaped. */
export type Load = ClusterLoad;

export interface ClientConnections {
  /** At most 1,000: first those that read too slowly, then those with an old password, and then those that were active last. */
  readonly clients: readonly ClientConnection[];
  /** The connections with the same user, name and host; the 1,000 largest such groups. */
  readonly programs: ReturnType<typeof groupClients>;
  readonly oldPasswords: number;
  readonly count: number;
  readonly missing: readonly string[];
}
