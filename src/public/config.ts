import type { ClusterStatus } from '../config/api/cluster-status';
import type { ForwardedRequest } from '../config/control-host';
import type { ForkPoint } from '../config/state/records';

export { DEFAULT_CLUSTER_SETTINGS, type ClusterSettings } from '../config/state/cluster-settings';
export { type ControlIdentity } from '../config/peers/peer-directory';
export { eventMessage, perform, treatmentOf, viewMessage, type Treatment } from '../config/api/commands';
export { ConfigNode, type ConfigNodeEvents } from '../config/config-node';
export { refusalText, type ConfigReply, type Operation } from '../config/api/config-reply';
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
} from '../config/control-host';
export { controlParts } from '../config/control-parts';
export { ControlPlane, type ControlOptions, type ControlPorts } from '../config/control-plane';
export { type ControlAnswer } from '../config/api/request-forwarder';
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
} from '../config/state/records';
export { type Follower, type ReplyValue, type ClusterStatus } from '../config/api/cluster-status';
export { configSettings, type ConfigSettings } from '../config/settings';
export { ConfigState, type Acceptance, type Refusal } from '../config/state/state';
export { ALL_GROUPS, EVENTS_MAX, type ConfigEvent, type Stamp, type StateParts } from '../config/state/state-parts';
export { configMetrics } from '../config/metrics';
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
} from '../config/api/reply-types';

/** @deprecated Use `ForwardedRequest`. */
export type PassedRequest = ForwardedRequest;
/** @deprecated Use `ForkPoint`. */
export type Parting = ForkPoint;
/** @deprecated Use `ClusterStatus`. */
export type Scene = ClusterStatus;
