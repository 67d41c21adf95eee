/**
 * The replies of the commands that show the cluster, as types for the programs that read them. A map is an object here.
 */
import type { DatabaseMode } from '../../../slots';
import type { MemberRow, MirrorReport, Verification } from '../../../parts/views';
import type { MachineState } from '../machines/records';
import type { FailoverKind } from '../state/records';

type Numbers<Name extends string> = Readonly<Record<Name, number>>;
type Texts<Name extends string> = Readonly<Record<Name, string>>;

/** STATUS. `leader` is 0 if there is none. */
export type StatusReply = Numbers<'id' | 'leader' | 'term' | 'version' | 'members' | 'slots' | 'proxies'> &
  Numbers<'groups' | 'serving' | 'switching' | 'failing-over'> &
  Readonly<{
    'cluster-id': string;
    verdict: Verdict;
    level: number;
    'level-waits-for': readonly string[];
    problems: readonly Finding[];
    /** The earliest second that can be restored, as Unix time; 0 if a group keeps no history, and null if one is silent. */
    'history-since'?: number | null;
    /** Advice that does not change the verdict. It is missing if there is none. */
    notes?: readonly string[];
    voters: readonly number[];
    learners: readonly number[];
    'automatic-failover': 'on' | 'off';
    followers: readonly (readonly [name: string, version: number])[];
  }>;

/** A row of `problems`. One about a group without a master also names the awaited members, and the command that ends the wait. */
export type GroupProblem = Readonly<{ group: number | null; 'waits-for'?: readonly string[]; command?: string }> &
  Texts<'id' | 'role' | 'health' | 'problem'>;

/** `failing`: a finding is critical. `degraded`: all findings are warnings. */
export type Verdict = 'healthy' | 'degraded' | 'failing';

/** A row of `problems`. `health` is the kind of problem, and `id` is '' for the cluster. */
export type Finding = GroupProblem & Readonly<{ severity: 'critical' | 'warning'; remedy: string }>;

/** A row of TOP. `counters` are those of the master since its start; null if it does not answer. */
export type TopRow = Readonly<{
  group: number;
  master: string;
  counters:
    | (Numbers<'at-us' | 'requests' | 'command-us' | 'hits' | 'misses' | 'evictions' | 'keys'> &
        Partial<Numbers<'saved-bytes' | 'compression-us' | 'hits-ppm' | 'hits-at-double-ppm'>> &
        Numbers<'used-bytes' | 'max-bytes' | 'round-trip-us'> &
        Readonly<{ 'run-id': string; 'lag-bytes': number | null }>)
    | null;
}>;

/** A row of LOAD, about a proxy or a data node. */
export type LoadReplyRow = Readonly<{
  node: string;
  /** A LoadReport as JSON; '' if the node has sent none, and null if it has no clients of its own. */
  report: string | null;
  /** The newest entries in the slow log of a data node. */
  slow: readonly (Numbers<'at-ms' | 'duration-us'> & Texts<'command' | 'address' | 'name'>)[];
}>;

/** A row of CONFIG LIST. `health` is `up` or `down`. It and `release` are missing if there is no live status. */
export type ConfigListRow = Texts<'address' | 'peer-address' | 'zone'> &
  Partial<Texts<'health' | 'release'>> &
  Readonly<{ id: number; role: 'leader' | 'voter' | 'learner' | 'outsider' }>;

/** A row of GROUP LIST. */
export type GroupListRow = Numbers<'id' | 'epoch' | 'slots' | 'weight'> &
  Texts<'engine' | 'state' | 'automatic-failover'>;

/** A row of NODE LIST. */
export type NodeListRow = MemberRow &
  Texts<'zone' | 'run-id' | 'reported-role' | 'stream'> &
  Numbers<'offset' | 'priority'> &
  Readonly<{
    'used-bytes'?: number | null;
    /** What the data would take if the node had to compress them; it is missing if that is unknown. */
    'compressed-bytes'?: number;
    /** The part of `used-bytes` that the caches of openCache have. */
    'cache-bytes'?: number;
    'max-bytes'?: number | null;
    evicts?: 'yes';
    clock?: 'wrong';
    duty?: string;
    release?: string;
  }>;

/** A row of MACHINE LIST. `state` is '' for a host that is not listed as a machine of `slotcache node`. */
export type MachineListRow = Texts<'host' | 'zone' | 'release' | 'obstacle'> &
  Readonly<{
    state: MachineState | '';
    health: 'up' | 'unsupervised' | 'down';
    groups: readonly number[];
    masters: readonly number[];
    config: number | null;
    'may-stop': 'yes' | 'no';
    /** It has reserved a stop. */
    reserved?: 'yes';
    /** The memory for data nodes that it has now, and that on which the cluster counts. */
    'data-bytes': number | null;
    'planned-bytes': number | null;
  }>;

/** A row of STRAYS LIST and STRAYS MOVE. */
export type StrayRow = Numbers<'group' | 'keys'> & Texts<'state' | 'problem'>;

/** A row of PROXY LIST. `id` is `host:port`, and `host:port/number` for a worker. `renewed-ms-ago` is -1 for never. */
export type ProxyListRow = Texts<'id' | 'zone' | 'run-id'> &
  Numbers<'lease-left-ms' | 'version' | 'renewed-ms-ago'> &
  Partial<Texts<'problem' | 'release'>>;

/** A row of EVENTS. */
export type EventRow = Numbers<'version' | 'at-ms'> & Texts<'by' | 'text'>;

/** What FAILOVER LIST and FAILOVER REPORTS have in common. */
export type FailoverRow = Numbers<'group' | 'epoch' | 'began-at-ms' | 'detected-after-ms'> &
  Texts<'former-master' | 'target' | 'reason'> &
  Readonly<{ kind: FailoverKind; votes: readonly string[] }>;

/** A row of FAILOVER LIST. */
export type FailoverListRow = FailoverRow & Texts<'phase'>;

/** A row of FAILOVER REPORTS. */
export type FailoverReportRow = FailoverRow &
  Numbers<'ended-at-ms' | 'bytes-lost-at-least' | 'bytes-lost-at-most'> &
  Readonly<{
    outcome: 'promoted' | 'abandoned';
    attested: 'yes' | 'no';
    'new-master': string;
    phases: readonly Readonly<{ phase: string; ms: number }>[];
    offsets: readonly string[];
    /** Missing from older versions, and if the change was abandoned. */
    candidates?: readonly (Texts<'member' | 'verdict'> & Numbers<'offset' | 'priority'>)[];
  }>;

/** USER LIST: a line of ACL LIST for each user. */
export type UserListReply = readonly string[];

/** DUALWRITE SHOW. The numbers are missing while `state` is `unknown`. */
export type DualWriteReply =
  | Readonly<{ mode: 'off' }>
  | (Texts<'source' | 'target' | 'phase' | 'problem'> &
      Partial<Numbers<'lag-ms' | 'queued' | 'spooled-bytes' | 'scanned' | 'copied' | 'failed' | 'dropped'>> &
      Readonly<{
        mode: 'source-first' | 'target-first';
        state: MirrorReport['state'] | 'unknown';
        feed?: string;
        /** It is missing if one address has all keys of the external server. */
        kind?: 'sentinel' | 'cluster';
        'master-name'?: string;
        seeds?: readonly string[];
        /** It is missing if the settings of proxies and mirror have the password for the external server. */
        access?: 'stored';
        /** The number of keys at the primary. */
        total?: number;
        /** The clients that have lately written to the source without the proxies, and the time since. They are missing if there are none. */
        'other-writers'?: readonly string[] | 'unknown';
        'other-writers-quiet-ms'?: number;
        /** The keys that are left out, counted by their type. It is missing unless that was requested. */
        skipped?: Readonly<Record<string, number>>;
        verification?:
          | Readonly<{ state: 'waiting' }>
          | (Readonly<{ state: 'running' | 'complete' }> & Omit<Verification, 'number' | 'isComplete'>);
      }>);

/** DUALWRITE FACTS. */
export type DualWriteFactsReply = Readonly<{
  mirror: 'yes' | 'no';
  /** Whether the login at the external server of the running dual write may need more than a password. */
  'needs-url': 'yes' | 'no';
  'server-username': string;
  /** Whether the data nodes have a password, and whether it is that of the config servers. */
  'server-password': 'none' | 'same' | 'other';
  'tls-servers': 'yes' | 'no';
  /** `info` has some lines of INFO, and `databases` is that setting. */
  masters: readonly (Texts<'id' | 'info'> & Readonly<{ databases: number | null }>)[];
}>;

/** Only a whole database has a `group`, and only when its home slot has an owner. */
type DatabaseRow = Readonly<{ database: number; mode: DatabaseMode; group: number | null }>;

/** DATABASES SET. */
export type DatabaseSetReply = DatabaseRow & Numbers<'version'>;

/** A row of DATABASES LIST. `slot` is the home, and `keys` is null if a master does not answer. */
export type DatabaseListRow = DatabaseRow &
  Readonly<{
    slot: number | null;
    keys: number | null;
    uses: readonly Texts<'use' | 'example'>[];
    'may-divide': 'yes' | 'no';
  }>;

/** A batch of slots. `slots` is written like `0-15,40`, and `bytes` is an estimate. `databases` are the whole ones in it, if any. */
type Batch = Numbers<'from' | 'to' | 'bytes'> & Texts<'slots'> & Readonly<{ databases?: readonly number[] }>;

/** REBALANCE PLAN. `basis` and `plan` are the arguments of REBALANCE START. */
export type RebalancePlanReply = Texts<'basis' | 'plan'> &
  Readonly<{
    groups: readonly Numbers<
      'id' | 'weight' | 'slots' | 'slots-after' | 'bytes' | 'bytes-after' | 'load' | 'load-after'
    >[];
    moves: readonly Batch[];
  }>;

export type MoveRow = Batch & Numbers<'id' | 'attempts'>;

/** A move in MOVE LIST. */
export type MoveListRow = MoveRow &
  Numbers<'percent' | 'keys' | 'lag-bytes' | 'hold-ms'> &
  Texts<'phase' | 'why'> &
  Readonly<{ state: 'queued' | 'copying' | 'held' }>;

/** MOVE LIST. The totals count from the move `first-id` on. */
export type MoveListReply = Numbers<'first-id' | 'done' | 'failed' | 'cancelled' | 'left' | 'percent'> &
  Numbers<'keys' | 'bytes' | 'bytes-total' | 'keys-per-second' | 'bytes-per-second'> &
  Readonly<{
    state: 'paused' | 'moving' | 'removing' | 'idle';
    'eta-ms': number | null;
    moves: readonly MoveListRow[];
    leftovers: readonly (Numbers<'group' | 'keys'> & Texts<'slots' | 'why'>)[];
  }>;

/** A row of MOVE REPORTS. */
export type MoveReportRow = MoveRow &
  Numbers<'keys' | 'hold-ms' | 'ended-at-ms'> &
  Readonly<{ outcome: 'done' | 'cancelled' | 'failed'; reason: string }>;

/** RESTORE SHOW. */
export type RestoreReply = Readonly<{ count: number; running: 'yes' | 'no' }>;

/** SHAPE GET. A number is null if there is no limit. */
export type ShapeReply = Readonly<{
  groups: number | null;
  replicas: number | null;
  /** How many config servers the machines of `slotcache node` run. It is missing in other setups. */
  configs?: number;
  /** Whether slots have owners. */
  formed: 'yes' | 'no';
  /** It is present from a SHAPE SET that adds groups until SHAPE BALANCED. */
  'needs-rebalance'?: 'yes';
  /** The nodes that ask to join and are not let in. */
  waiting: readonly (Numbers<'group'> & Texts<'id' | 'reason'>)[];
  /** The former members that may not join their groups again. */
  removed: readonly (Numbers<'group'> & Texts<'id'>)[];
}>;
