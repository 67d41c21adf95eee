export { DEFAULT_CLUSTER_SETTINGS, type ClusterSettings } from '../nodes/config/state/cluster-settings';
export { type ControlIdentity } from '../nodes/config/peers/peer-directory';
export { eventMessage, perform, treatmentOf, viewMessage, type Treatment } from '../nodes/config/api/commands';
export { ConfigNode, type ConfigNodeEvents } from '../nodes/config/config-node';
export { refusalText, type ConfigReply, type Operation } from '../nodes/config/api/config-reply';
export {
  type ControlHost,
  type ControlPart,
  type ControlParts,
  type Figures,
  type LeaseAnswer,
  type LinkReply,
  type PartsMaker,
  type ServerDialer,
  type ServerLink,
  type ServerLinkEvents,
  type SwitchOutcome,
} from '../nodes/config/control-host';
export type { Opinions, ForwardedRequest, PeerMessage, PeerNetwork } from '../parts/peers/messages';
export { controlParts } from '../nodes/config/control-parts';
export { ControlPlane, type ControlOptions, type ControlPorts } from '../nodes/config/control-plane';
export { type ControlAnswer } from '../nodes/config/api/request-forwarder';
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
} from '../nodes/config/state/records';
export { type Follower, type ReplyValue, type ClusterStatus } from '../nodes/config/api/cluster-status';
export { configSettings, type ConfigSettings } from '../nodes/config/settings';
export { ConfigState, type Acceptance, type Refusal } from '../nodes/config/state/state';
export {
  ALL_GROUPS,
  EVENTS_MAX,
  type ConfigEvent,
  type Stamp,
  type StateParts,
} from '../nodes/config/state/state-parts';
export { configMetrics } from '../nodes/config/metrics';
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
} from '../nodes/config/api/reply-types';
