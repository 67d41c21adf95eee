import { ACCESS_VERBS } from './access-verbs';
import { ADDRESS_VERBS } from './address-verbs';
import { ALERT_VERBS } from './alert-verbs';
import { ANALYSIS_VERBS } from './analysis-verbs';
import { BACKUP_VERBS } from './backup-verbs';
import { CERTIFICATE_VERBS } from './certificate-verbs';
import { CLUSTER_VERBS } from './cluster-verbs';
import { CREDENTIAL_VERBS } from './credential-verbs';
import { DRILL_VERBS } from './drill-verbs';
import { HEALTH_VERBS } from './health-verbs';
import { HOST_VERBS } from './host-verbs';
import { IMPORT_VERBS } from './import-verbs';
import { RECOVERY_VERBS } from './recovery-verbs';
import { KEY_VERBS } from './key-verbs';
import { RECEIVER_VERBS } from './receiver-verbs';
import { REPORT_VERBS } from './report-verbs';
import { TASK_VERBS } from './task-verbs';
import { TRAFFIC_VERBS } from './traffic-verbs';
import type { PlatformVerb } from './verb';

export const PLATFORM_VERBS: readonly PlatformVerb[] = [
  ...CLUSTER_VERBS,
  ...BACKUP_VERBS,
  ...ADDRESS_VERBS,
  ...IMPORT_VERBS,
  ...CREDENTIAL_VERBS,
  ...TRAFFIC_VERBS,
  ...HEALTH_VERBS,
  ...CERTIFICATE_VERBS,
  ...RECOVERY_VERBS,
  ...KEY_VERBS,
  ...HOST_VERBS,
  ...TASK_VERBS,
  ...DRILL_VERBS,
  ...ALERT_VERBS,
  ...RECEIVER_VERBS,
  ...REPORT_VERBS,
  ...ANALYSIS_VERBS,
  ...ACCESS_VERBS,
];

export const PLATFORM_PARENTS: Readonly<Record<string, string>> = {
  clusters: 'platform: the clusters that cache-admin manages',
  backups: 'platform: backups of clusters',
  certificates: 'platform: the certificates of clusters with TLS',
  imports: "platform: moves that 'slotcache import' with --cluster has begun",
  state: "platform: backups of the admin's own state",
  keys: 'platform: single keys of a cluster',
  hosts: 'platform: machines that run cache-agent',
  tasks: 'platform: changes of clusters, step by step',
  alerts: 'platform: alerts and their rules',
  receivers: 'platform: where alerts are sent',
  silences: 'platform: times in which alerts are not sent',
  drills: 'platform: rehearsals of failures',
  reports: 'platform: capacity, usage, waste and cost',
  analyses: 'platform: what the keys of a cluster or an RDB file use',
  accounts: 'platform: users of cache-admin',
  tokens: 'platform: tokens of accounts',
  audit: 'platform: the log of what accounts have requested',
};
