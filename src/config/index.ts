/**
 * config: the control plane. Config servers decide by Raft which groups, masters and slots the cluster has, watch the
 * data nodes, and replace masters that are down. `ConfigNode` is a whole config server; `ControlPlane` is the same
 * without sockets. Where to begin reading:
 *
 * - what can be requested, and how a request reaches the leader: commands.ts, request-forwarder.ts
 * - what is decided, and the guards of each change: state.ts, state-changes.ts
 * - which data nodes are down: monitor.ts
 * - who may serve: lease-manager.ts
 * - how a master is replaced: failover-driver.ts; the replica is selected in failover/choose.ts
 * - how slots move: moves/attempt.ts and moves/changes.ts
 * - how data nodes learn their roles: lease-manager.ts for our own, reconciler.ts for stock servers
 */
export { DEFAULT_CLUSTER_SETTINGS, type ClusterSettings } from './state/cluster-settings';
export { type ControlIdentity } from './peers/peer-directory';
export { eventMessage, perform, treatmentOf, viewMessage, type Treatment } from './api/commands';
export { ConfigNode, type ConfigNodeEvents } from './config-node';
export { refusalText, type ConfigReply, type Operation } from './api/config-reply';
export {
  type ControlHost,
  type ControlPart,
  type ControlParts,
  type Figures,
  type LeaseAnswer,
  type LinkReply,
  type Opinions,
  type PartsMaker,
  type ForwardedRequest,
  type PeerMessage,
  type PeerNetwork,
  type ServerDialer,
  type ServerLink,
  type ServerLinkEvents,
  type SwitchOutcome,
} from './control-host';
export { controlParts } from './control-parts';
export { ControlPlane, type ControlOptions, type ControlPorts } from './control-plane';
export { type ControlAnswer } from './api/request-forwarder';
export {
  type CandidateVerdict,
  type ConfigCommand,
  type ConfigMember,
  type FailoverKind,
  type FailoverReport,
  type MemberRecord,
  type ForkPoint,
  type PhaseRecord,
  type ProxyRecord,
  type RunningFailover,
} from './state/records';
export { type Follower, type ReplyValue, type ClusterStatus } from './api/cluster-status';
export { type Parting, type PassedRequest, type Scene } from './deprecated';
export { configSettings, type ConfigSettings } from './settings';
export { ConfigState, type Acceptance, type Refusal } from './state/state';
export { ALL_GROUPS, EVENTS_MAX, type ConfigEvent, type Stamp, type StateParts } from './state/state-parts';
export { configMetrics } from './metrics';
export type {
  ConfigListRow,
  DualWriteReply,
  EventRow,
  FailoverListRow,
  FailoverReportRow,
  MoveListReply,
  MoveReportRow,
  ProxyListRow,
  RebalancePlanReply,
  StatusReply,
  UserListReply,
} from './api/reply-types';
