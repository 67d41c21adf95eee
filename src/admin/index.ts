/**
 * admin: the daemon that places, deploys, scales and watches clusters through the agents of their hosts.
 */
export { AdminNode } from './admin-node';
export { adminSettings, type AdminSettings } from './settings';
export type { ClusterDescription, ClusterSummary } from './clusters/handlers';
export type { ClusterSpec } from './clusters/records';
export type { HostDescription } from './hosts/handlers';
export type { Plan } from './plans/plan';
export type { PreviewedPlan } from './plans/preview';
export type { AccountDescription, Identity } from './access/account-handlers';
export type { AuditEntry } from './access/audit';
export type { Role } from './api/route';
export type { AnswerOf, Format, InputOf, ParamOf, RouteName } from './api/routes';
export type { Topic } from './console/events';
export type { TaskDescription } from './tasks/handlers';
export type { AlertView } from './alerts/alert-book';
export type { Silence } from './alerts/records';
export type { Backup } from './backups/records';
export type { BlastRadius, DrillRecord, DrillReport, DrillSummary, FailoverSummary } from './drills/records';
export type { ReportComparison } from './reports/comparison';
export type { ClusterReport, Report, ReportRecord, ReportScope } from './reports/records';
export type {
  Failover,
  FailoverCandidate,
  FailoverPhase,
  HotKey,
  HotKeys,
  InfoField,
  Migration,
  MigrationMove,
  SlotMap,
  SlotOfKey,
  SlowCommand,
  SlowCommands,
} from './traffic/answers';
export type {
  ClusterSettings,
  ConfigListRow,
  DualWriteReply,
  EventRow,
  FailoverListRow,
  ProxyListRow,
  RebalancePlanReply,
  StatusReply,
  UserListReply,
} from '../config';
export type { AnalysisDescription, AnalysisRecord, SlotSizes } from './analyses/records';
export type { Analysis, Bucket, Comparison, LargeKey, PrefixChange, PrefixNode } from '../analysis';
export type {
  Band,
  ClusterHealth,
  ClusterHealthDetail,
  ExamItem,
  HealthOverview,
  HostHealth,
  Loss,
  NodeHealth,
  Score,
} from './health/records';
export type { Figures, Line, Lines, Metric } from './history/metrics';
