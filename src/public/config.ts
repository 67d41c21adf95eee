export type { ClusterSettings } from '../nodes/config/state/cluster-settings';
export { ConfigNode, type ConfigNodeEvents } from '../nodes/config/config-node';
export { ControlPlane } from '../nodes/config/control-plane';
export {
  type CandidateVerdict,
  type ConfigMember,
  type FailoverKind,
  type FailoverReport,
  type PhaseRecord,
} from '../nodes/config/state/records';
export { configSettings, type ConfigSettings } from '../nodes/config/settings';
export { ConfigState } from '../nodes/config/state/state';
export { type ConfigEvent, type Stamp } from '../nodes/config/state/state-parts';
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
