/**
 * admin: the daemon that places, deploys, scales and watches clusters through the agents of their hosts.
 */
export { AdminNode } from './admin-node';
export { plainDashboard, plainRuleFile } from './alerts/without-admin';
export { adminSettings } from './settings';
export type { SingleReach } from './single/observer';
export { serveSingle, type RunningChange, type WantedChange } from './single/server';
export { runLoadJob, type LoadJob } from './backups/loader';
export type { CertificatesDescription } from './certificates/handlers';
export type { AddressDescription } from './addresses/handlers';
export type { ClusterDescription, ClusterSummary } from './clusters/handlers';
export type { ClusterSpec } from './clusters/records';
export type { HostDescription } from './hosts/handlers';
export type { ImportStatus } from './imports/status';
export type { Plan } from './plans/plan';
export type { PreviewedPlan } from './plans/handlers';
export type { AccountDescription } from './access/account-handlers';
export type { Right, Role } from './api/route';
export type { AnswerOf, Format, InputOf, ParamOf, RouteName } from './api/routes';
export type { Topic } from './console/events';
export type { TaskDescription } from './tasks/handlers';
export type { AlertView } from './alerts/alert-book';
export type { ReceiverView } from './alerts/receivers';
export type { BlastRadius, DrillRecord, DrillReport, DrillSummary } from './drills/records';
export type { AdoptionDescription } from './recovery/adoption';
export type { ReportRecord } from './reports/records';
export type { Failover, HotKeys, InfoField, Migration, MigrationMove, SlotMap, SlowCommand } from './traffic/answers';
export type { DualWriteReply, ProxyListRow, RebalancePlanReply, StatusReply } from '../../nodes/config';
export type { FoundKeys, KeyDescription, KeyFacts, KeyLevel } from './keys/answers';
export type { TimelineEvent } from './traffic/timeline';
export type { AnalysisRecord } from './analyses/records';
export type { Analysis, Bucket, LargeKey, PrefixNode } from '../analysis';
export type { Band, ClusterHealth, ClusterHealthDetail, HealthOverview, Score } from './health/records';
export type { Figures, Lines, Metric } from './history/metrics';
export type { KeyRight } from './access/accounts';
export type { AccessLevel, UserDescription } from '../../parts/acl';
