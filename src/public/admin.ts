export { AdminNode } from '../admin/admin-node';
export { adminSettings, type AdminSettings } from '../admin/settings';
export type { ClusterDescription, ClusterSummary } from '../admin/clusters/handlers';
export type { ClusterSpec } from '../admin/clusters/records';
export type { HostDescription } from '../admin/hosts/handlers';
export type { Plan } from '../admin/plans/plan';
export type { PreviewedPlan } from '../admin/plans/handlers';
export type { AccountDescription, Identity } from '../admin/access/account-handlers';
export type { AuditEntry } from '../admin/access/audit';
export type { Role } from '../admin/api/route';
export type { Topic } from '../admin/console/events';
export type { TaskDescription } from '../admin/tasks/handlers';
export type { AlertView } from '../admin/alerts/alert-book';
export type { Silence } from '../admin/alerts/records';
export type { Backup } from '../admin/backups/records';
export type { BlastRadius, DrillRecord, DrillReport, DrillSummary, FailoverSummary } from '../admin/drills/records';
export type { ReportComparison } from '../admin/reports/comparison';
export type { ClusterReport, Report, ReportRecord, ReportScope } from '../admin/reports/records';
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
} from '../admin/traffic/answers';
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
export type { AnalysisDescription, AnalysisRecord, SlotSizes } from '../admin/analyses/records';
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
} from '../admin/health/records';
export type { Figures, Line, Lines, Metric } from '../admin/history/metrics';
