/**
 * StateParts: everything that the control plane has decided, as plain data. `ConfigState` adds the operations.
 *
 * Nothing in it is ever modified, including maps and sets, so a state can be shared, kept, and compared with a later
 * one. Maps keep the order of insertion, so everything derived from them is the same on all config servers. The names
 * of the fields are also those in snapshots of the Raft log, and therefore do not change.
 */
import { CacheError, isFailpointOn } from '../../../base';
import type { ReplicationHistory } from '../../../failover';
import { clusterCan, ClusterView, type Group } from '../../../slots';
import type { FormerMember, Shape } from '../forming/records';
import type { MachineEntry } from '../machines/records';
import type { ReservedStop } from '../machines/stops';
import type { MoveState } from '../moves/records';
import { FORMER_CLUSTER_SETTINGS, type ClusterSettings } from './cluster-settings';
import type { ConfigMember, FailoverReport, ForkPoint, MemberRecord, ProxyRecord, RunningFailover } from './records';
import type { Restores } from './restores';

/** When a command was proposed, and by whom. The caller passes it, because the state has no clock. */
export interface Stamp {
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** The client, as an address or a name. */
  readonly by: string;
}

/** An accepted change, for the event log. */
export interface ConfigEvent extends Stamp {
  /** The version of the view that the change created. */
  readonly version: number;
  /** The command in the syntax in which an operator would type it. */
  readonly text: string;
}

export interface StateParts {
  readonly view: ClusterView;
  readonly events: readonly ConfigEvent[];
  /** Forty hexadecimal digits; '' before the cluster was named. */
  readonly clusterId: string;
  /** Which commands and fields all config servers are known to understand; missing for level 0. See levels.ts. */
  readonly level?: number | undefined;
  readonly settings: ClusterSettings;
  /** The registered proxies, by address. */
  readonly proxies: ReadonlyMap<string, ProxyRecord>;
  /** Each member of the view has a record under its id (`host:port`). */
  readonly members: ReadonlyMap<string, MemberRecord>;
  /** Running changes of master, by group. Each group that is not serving has one. */
  readonly failovers: ReadonlyMap<number, RunningFailover>;
  /**
   * The fork offset of each group's last change of master: where the new master's replication stream left the former
   * master's.
   */
  readonly partings: ReadonlyMap<number, ForkPoint>;
  /** The replication history of each group: the streams of its masters, as far as they were recorded. */
  readonly lineages: ReadonlyMap<number, ReplicationHistory>;
  /** The last changes of master, oldest first. */
  readonly reports: readonly FailoverReport[];
  /** Groups with automatic failover paused; {@link ALL_GROUPS} for all groups. */
  readonly paused: ReadonlySet<number>;
  /** The config servers are sorted by number. */
  readonly configs: readonly ConfigMember[];
  /** Outcomes by request id, oldest first, as the text of the reply: `:17`, `-REFUSED …`. */
  readonly requests: ReadonlyMap<string, string>;
  /** Missing until the first command for moves, which older config servers do not know. */
  readonly moves?: MoveState | undefined;
  /** The code of the libraries in `view.common`, with one character per byte. */
  readonly libraries?: readonly { readonly name: string; readonly code: string }[] | undefined;
  /** It is missing until an operator or the setting `groups` gives one. */
  readonly shape?: Shape | undefined;
  /** The last removed cache-servers that have not returned, oldest first. Level 1. */
  readonly formerMembers?: readonly FormerMember[] | undefined;
  /** The machines of `slotcache node`, and how many config servers they should run. Level 3. @internal */
  readonly machines?: readonly MachineEntry[] | undefined;
  /** @internal */ readonly configCount?: number | undefined;
  /** It is missing until the first restore. Level 3. @internal */
  readonly restores?: Restores | undefined;
  /** The last reservation of a stop, and the token of the last renaming. Level 4. @internal */
  readonly stop?: ReservedStop | undefined;
  /** @internal */ readonly renaming?: string | undefined;
}

/** Limits for remembered events, reports, and requests. */
export const EVENTS_MAX = 5000;
export const REPORTS_MAX = 100;
export const REQUESTS_MAX = 1000;
/** Stands for all groups in place of a group number. */
export const ALL_GROUPS = -1;

/** The state of a new cluster. */
export const NOTHING: StateParts = {
  view: ClusterView.empty,
  events: [],
  clusterId: '',
  settings: FORMER_CLUSTER_SETTINGS,
  proxies: new Map(),
  members: new Map(),
  failovers: new Map(),
  partings: new Map(),
  lineages: new Map(),
  reports: [],
  paused: new Set(),
  configs: [],
  requests: new Map(),
};

/** Refuses a command that does not fit the state. ConfigState turns the exception into its outcome. */
export function refuse(message: string): never {
  throw new CacheError('BAD_VIEW', message);
}

export function requireGroup(view: ClusterView, group: number): Group {
  return view.group(group) ?? refuse(`there is no group ${group}`);
}

/** Whether the group is in a failover during which its members may change. Without new members it might never end. */
export function isRepairable(state: StateParts, group: number): boolean {
  if (!clusterCan(state, 'in-sync') || isFailpointOn('failover-freezes-members')) return false;
  return state.view.group(group)?.state === 'failing-over';
}
