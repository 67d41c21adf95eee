export { AdminNode } from '../platform/admin/admin-node';
export { adminSettings, type AdminSettings } from '../platform/admin/settings';
export type { ClusterDescription, ClusterSummary } from '../platform/admin/clusters/handlers';
export type { ClusterSpec } from '../platform/admin/clusters/records';
export type { HostDescription } from '../platform/admin/hosts/handlers';
export type { Plan } from '../platform/admin/plans/plan';
export type { PreviewedPlan } from '../platform/admin/plans/handlers';
export type { AccountDescription, Identity } from '../platform/admin/access/account-handlers';
export type { AuditEntry } from '../platform/admin/access/audit';
export type { Role } from '../platform/admin/api/route';
export type { Topic } from '../platform/admin/console/events';
export type { TaskDescription } from '../platform/admin/tasks/handlers';
export type { AlertView } from '../platform/admin/alerts/alert-book';
export type { Silence } from '../platform/admin/alerts/records';
export type { Backup } from '../platform/admin/backups/records';
export type {
  BlastRadius,
  DrillRecord,
  DrillReport,
  DrillSummary,
  FailoverSummary,
} from '../platform/admin/drills/records';
export type { ReportComparison } from '../platform/admin/reports/comparison';
export type { ClusterReport, Report, ReportRecord, ReportScope } from '../platform/admin/reports/records';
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
} from '../platform/admin/traffic/answers';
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
} from '../nodes/config';
export type { AnalysisDescription, AnalysisRecord, SlotSizes } from '../platform/admin/analyses/records';
export type { Analysis, Bucket, Comparison, LargeKey, PrefixChange, PrefixNode } from '../platform/analysis';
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
} from '../platform/admin/health/records';
export type { Figures, Line, Lines, Metric } from '../platform/admin/history/metrics';
