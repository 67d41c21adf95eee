/**
 * config: the control plane. Config servers decide by Raft which groups, masters and slots the cluster has, watch the
 * data nodes, and replace masters that are down. `ConfigNode` is a whole config server; `ControlPlane` is the same
 * without sockets. Where to begin reading:
 *
 * - what can be requested, and how a request reaches the leader: commands.ts, request-forwarder.ts
 * - what is decided, and the guards of each change: state.ts, state-changes.ts
 * - which data nodes are down: monitor.ts
 * - what is wrong with the cluster: health/findings.ts
 * - who may serve: lease-manager.ts
 * - how a master is replaced: failover-driver.ts; the replica is selected in failover/choose.ts
 * - how a config server with an empty directory gets its number: parts/peers/admission
 * - how lost config servers are replaced: recovery/request.ts
 * - how a cluster forms by itself: forming/driver.ts and forming/join-plan.ts
 * - how slots move: moves/attempt.ts and moves/changes.ts
 * - how a database changes its mode: databases/driver.ts
 * - how data nodes learn their roles: lease-manager.ts for our own, reconciler.ts for stock servers
 */
export {
  CLUSTER_SETTINGS,
  DEFAULT_CLUSTER_SETTINGS,
  isRemovedSetting,
  withSetting,
  type ClusterSettings,
} from './state/cluster-settings';
export { treatmentOf } from './api/commands';
export { ConfigNode } from './config-node';
export { type LinkReply, type ServerDialer } from './control-host';
export type { PeerMessage, PeerNetwork } from '../../parts/peers';
export { ControlPlane } from './control-plane';
export { type ControlAnswer } from './api/request-forwarder';
export { type CandidateVerdict, type ConfigMember, type FailoverKind } from './state/records';
export { configSettings } from './settings';
export { ConfigState } from './state/state';
export { shortageOf } from './moves/shape-plan';
export { configMetrics } from './metrics';
export type {
  ConfigListRow,
  DatabaseListRow,
  DatabaseSetReply,
  DualWriteFactsReply,
  DualWriteReply,
  EventRow,
  FailoverListRow,
  FailoverReportRow,
  GroupListRow,
  MachineListRow,
  MoveListReply,
  MoveReportRow,
  NodeListRow,
  ProxyListRow,
  RebalancePlanReply,
  RestoreReply,
  ShapeReply,
  StatusReply,
  StrayRow,
  LoadReplyRow,
  TopRow,
  UserListReply,
} from './api/reply-types';
export { RESTORE_REMEDY } from './state/restores';
export type { DaemonRow } from './common/daemons';
