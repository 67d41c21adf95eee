/**
 * StateParts: everything that the control plane has decided, as plain data. `ConfigState` adds the operations.
 *
 * Nothing in it is ever modified, including maps and sets, so a state can be shared, kept, and compared with a later
 * one. Maps keep the order of insertion, so everything derived from them is the same on all config servers. The names
 * of the fields are also those in snapshots of the Raft log, and therefore do not change.
 */
import { CacheError, isFailpointOn, type Parsed } from '../../../base';
import { clusterCan, ClusterView, type Group } from '../../../slots';
import { FORMER_CLUSTER_SETTINGS } from './cluster-settings';
import type { STATE } from './state-json';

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

/** The schema in state-json.ts declares and describes the fields. */
export type StateParts = Parsed<typeof STATE>;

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
