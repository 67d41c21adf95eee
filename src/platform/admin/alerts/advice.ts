/**
 * What each alert tells its reader to run. The text follows its summary, and has the same `{label}`s.
 * Without an admin, `--cluster` is left out of the commands (without-admin.ts).
 */
import type { AlertName } from './rules';

export const STATUS_ADVICE = 'Run `slotcache --cluster {cluster} status` for the cause and its remedy.';
const HOST = 'Run `slotcache hosts show {host}` to see its nodes.';
const LOAD = 'Run `slotcache --cluster {cluster} top` to see who causes it.';
const CLIENTS = 'Run `slotcache --cluster {cluster} clients` to see who holds them.';
const HEALTH = 'Run `slotcache clusters health {cluster}` to see where and why.';
const LOG = 'Run `slotcache clusters log {cluster} {pod}` to see why.';
const IMPORT = 'Run `slotcache imports show {cluster}` for the next step.';
const TASK = 'Run `slotcache tasks show {task}` to see its steps.';
const BACK_UP = 'Run `slotcache clusters backups create {cluster}`.';
const BACKUPS = 'Run `slotcache clusters backups status` to see why.';
const CERTIFICATES = 'Run `slotcache certificates show {cluster}` to see which.';

export const ADVICE: Readonly<Record<AlertName, string>> = {
  SlotcacheHostCpuHigh: HOST,
  SlotcacheHostLoadHigh: HOST,
  SlotcacheHostMemoryHigh: HOST,
  SlotcacheHostOverbooked: HOST,
  SlotcacheHostOomKill: HOST,
  SlotcacheHostDiskAlmostFull: HOST,
  SlotcacheHostDiskBusy: HOST,
  SlotcacheHostNetworkSaturated: HOST,
  SlotcacheHostPacketLoss: HOST,
  SlotcacheServerMemoryHigh: 'Run `slotcache --cluster {cluster} users usage` to see whose keys fill it.',
  SlotcacheServerEvicting: 'Run `slotcache --cluster {cluster} users usage` to see whose keys go.',
  SlotcacheServerCpuHigh: LOAD,
  SlotcacheServerSlowCommands: LOAD,
  SlotcacheServerLatencyHigh: LOAD,
  SlotcacheServerConnectionsHigh: CLIENTS,
  SlotcacheProxyCpuHigh: LOAD,
  SlotcacheProxyConnectionsHigh: CLIENTS,
  SlotcacheProxyLatencyHigh: LOAD,
  SlotcacheHotKey: 'Run `slotcache --cluster {cluster} top` to see its name and who asks for it.',
  SlotcacheHostDown: HOST,
  SlotcacheServerDown: LOG,
  SlotcacheProxyDown: LOG,
  SlotcacheConfigDown: LOG,
  SlotcacheBalancerDown: LOG,
  SlotcacheNodeCrashed: LOG,
  SlotcacheKeysDropped: 'Run `slotcache --cluster {cluster} events` to see who, and how to undo it.',
  SlotcacheGroupNoMaster: STATUS_ADVICE,
  SlotcacheServerUnfit: STATUS_ADVICE,
  SlotcacheProblemCritical: STATUS_ADVICE,
  SlotcacheProblemWarning: STATUS_ADVICE,
  SlotcachePersistenceFailing: LOG,
  SlotcacheProbeFailing: HEALTH,
  SlotcacheProxyErrors: STATUS_ADVICE,
  SlotcacheGroupTwoMasters: 'Run `slotcache --cluster {cluster} nodes list` to see which of them the cluster uses.',
  SlotcacheGroupNoReplica: STATUS_ADVICE,
  SlotcacheReplicaLinkDown: STATUS_ADVICE,
  SlotcacheReplicaLagging: 'Run `slotcache --cluster {cluster} top` to see the lag and who writes.',
  SlotcacheReplicaKeysDiffer: 'Run `slotcache --cluster {cluster} nodes list` to see which member is behind.',
  SlotcacheFullResyncs: STATUS_ADVICE,
  SlotcacheBalancerNoBackend: HEALTH,
  SlotcacheBalancerBackendDown: HEALTH,
  SlotcacheBalancerRetiring: 'Give its clients the new address, or run `slotcache clusters release {cluster} {node}`.',
  SlotcacheAddressHookFailing: 'Run `slotcache clusters address {cluster}` to see why.',
  SlotcacheTrafficDrop: 'Run `slotcache clusters clients {cluster}` to see who is still connected.',
  SlotcacheTrafficSurge: LOAD,
  SlotcacheBalancerUneven: 'Run `slotcache clusters clients {cluster}` to see who holds them.',
  SlotcacheConfigNoLeader: STATUS_ADVICE,
  SlotcacheConfigNoTolerance: STATUS_ADVICE,
  SlotcacheConfigElections: 'Run `slotcache --cluster {cluster} configs list` to see which of them is unwell.',
  SlotcacheFailover: 'Run `slotcache --cluster {cluster} failover reports` to see why.',
  SlotcacheFailoverPaused: 'Run `slotcache --cluster {cluster} failover resume` when the reason is over.',
  SlotcacheSlotsUnassigned: STATUS_ADVICE,
  SlotcacheMovesStalled: 'Run `slotcache --cluster {cluster} moves list` to see what they wait for.',
  SlotcacheProxyViewStale: STATUS_ADVICE,
  SlotcacheMirrorDown: LOG,
  SlotcacheImportStalled: IMPORT,
  SlotcacheImportLagging: IMPORT,
  SlotcacheMirrorIdle: IMPORT,
  SlotcacheAdminDown: 'Start it, and run `slotcache alerts list`.',
  SlotcacheAdminUnreachable: HOST,
  SlotcacheClusterUnmanaged: 'Run `slotcache clusters adopt {cluster}`.',
  SlotcachePlacementViolated: 'Run `slotcache clusters show {cluster}` to see where its nodes are.',
  SlotcacheTaskStuck: TASK,
  SlotcacheTaskFailed: TASK,
  SlotcacheTaskRolledBack: TASK,
  SlotcacheBackupMissing: BACK_UP,
  SlotcacheBackupOverdue: BACKUPS,
  SlotcacheBackupShrunk: 'Run `slotcache clusters backups status` for the one before, which is kept.',
  SlotcacheBackupDestinationDown: BACKUPS,
  SlotcacheStateBackupFailing: 'Run `slotcache state save` to see why.',
  SlotcacheBackupOld: BACK_UP,
  SlotcacheCertificateExpiring: CERTIFICATES,
  SlotcacheAuthorityExpiring: CERTIFICATES,
  SlotcacheAdminCertificateExpiring: 'Replace that file, and run `slotcache alerts list` to see the alert end.',
  SlotcacheDrillOverrun: 'Run `slotcache drills abort {drill}`.',
  SlotcacheDeliveryFailing: 'Run `slotcache receivers test {receiver}` to see why.',
  SlotcacheEvaluationIncomplete: 'Run `slotcache clusters health` to look for yourself.',
};
