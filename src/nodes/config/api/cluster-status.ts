/**
 * ClusterStatus: live status (leader, health, leases) that is not in the replicated state.
 *
 * The commands that describe the cluster (descriptions.ts) combine it with the state. The leader fills it in, because
 * it alone knows the leases.
 */
import type { NodeId } from '../../../raft';
import type { MirrorReport, SettingFault } from '../../../parts/views';
import type { CommonEntry } from '../../../slots';
import type { Figures, Observation } from '../control-host';
import type { FormingDriver } from '../forming/driver';
import type { Reports } from '../health/reports';
import type { GroupProblem } from './reply-types';

/** A reply as plain data: bulk string, integer, null, array, map. Config servers send it to each other as JSON. */
export type ReplyValue = string | number | null | readonly ReplyValue[] | { readonly [name: string]: ReplyValue };

/** A client connection that follows the view. */
export interface Follower {
  readonly name: string;
  /** The view version that the client acknowledged last; -1 before the first. */
  readonly version: number;
}

export interface ClusterStatus {
  /** The config server that reports this status. */
  readonly id: NodeId;
  /** 0 if no leader is known. */
  readonly leader: NodeId;
  readonly term: number;
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Clients that follow the view on a connection to this node. */
  readonly followers: Iterable<Follower>;
  readonly health: (memberId: string) => Figures;
  readonly observation: (memberId: string) => Observation | undefined;
  readonly settingFault: (memberId: string) => SettingFault | null;
  /** See `Supplier.lackOf`. */
  readonly settingLack: (memberId: string, entry: CommonEntry) => string | null;
  readonly reports?: Reports;
  /** The lease of a proxy or data node, by its run id. */
  readonly lease: (runId: string) => Figures;
  /** The phase of the change of master in a group; '' if unknown. */
  readonly phase: (group: number) => string;
  /** The config servers that keep the level from rising. */
  readonly levelObstacles: () => readonly string[];
  readonly groupProblem: (group: number, spare?: string) => GroupProblem | null;
  /** The version of slotcache that a proxy has told; else ''. */
  readonly proxyRelease: (runId: string) => string;
  readonly proxyProblem: (runId: string) => string;
  readonly mirror: () => MirrorReport | null;
  readonly forming?: Pick<FormingDriver, 'initial' | 'waiting'>;
  /** The reply to MOVE LIST. */
  readonly moves: () => ReplyValue;
}

/** A config server that knows no live status reports this one. */
export const NO_STATUS: ClusterStatus = {
  id: 0,
  leader: 0,
  term: 0,
  voters: [],
  learners: [],
  followers: [],
  health: () => ({}),
  lease: () => ({}),
  phase: () => '',
  observation: () => undefined,
  settingFault: () => null,
  settingLack: () => null,
  levelObstacles: () => [],
  groupProblem: () => null,
  proxyRelease: () => '',
  proxyProblem: () => '',
  mirror: () => null,
  moves: () => null,
};
