import type { Heading } from '../verb';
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

/** The part of the table that goes to cache-admin. */
export const PLATFORM_VERBS: readonly (Heading | PlatformVerb)[] = [
  { name: 'clusters', description: 'platform: the clusters that cache-admin manages' },
  { name: 'clusters backups', description: 'backups of clusters' },
  ...CLUSTER_VERBS,
  ...BACKUP_VERBS,
  ...ADDRESS_VERBS,
  { name: 'imports', description: "platform: moves that 'slotcache import' with --cluster has begun" },
  ...IMPORT_VERBS,
  ...CREDENTIAL_VERBS,
  ...TRAFFIC_VERBS,
  { name: 'hosts', description: 'platform: machines that run cache-agent' },
  ...HOST_VERBS,
  ...HEALTH_VERBS,
  { name: 'certificates', description: 'platform: the certificates of clusters with TLS' },
  ...CERTIFICATE_VERBS,
  { name: 'state', description: "platform: backups of the admin's own state" },
  ...RECOVERY_VERBS,
  ...KEY_VERBS,
  { name: 'tasks', description: 'platform: changes of clusters, step by step' },
  ...TASK_VERBS,
  { name: 'drills', description: 'platform: rehearsals of failures' },
  ...DRILL_VERBS,
  { name: 'alerts', description: 'platform: alerts and their rules' },
  { name: 'silences', description: 'platform: times in which alerts are not sent' },
  ...ALERT_VERBS,
  { name: 'receivers', description: 'platform: where alerts are sent' },
  ...RECEIVER_VERBS,
  { name: 'reports', description: 'platform: capacity, usage, waste and cost' },
  ...REPORT_VERBS,
  { name: 'analyses', description: 'platform: what the keys of a cluster or an RDB file use' },
  ...ANALYSIS_VERBS,
  { name: 'accounts', description: 'platform: users of cache-admin' },
  { name: 'tokens', description: 'platform: tokens of accounts' },
  { name: 'audit', description: 'platform: the log of what accounts have requested' },
  ...ACCESS_VERBS,
];
