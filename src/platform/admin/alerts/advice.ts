/**
 * What each alert tells its reader to run. The text follows its summary, and has the same `{label}`s.
 * Without an admin, `--cluster` is left out of the commands (without-admin.ts).
 */
import type { AlertName } from './rules';

const ofCluster = (verb: string): string => `\`slotcache --cluster {cluster} ${verb}\``;
const ofPlatform = (verb: string): string => `\`slotcache ${verb}\``;

export const STATUS_ADVICE = `Run ${ofCluster('status')} for the cause and its remedy.`;
const HOST = `Run ${ofPlatform('hosts show {host}')} to see its nodes.`;
const LOAD = `Run ${ofCluster('top')} to see who causes it.`;
const CLIENTS = `Run ${ofCluster('clients')} to see who holds them.`;
const HEALTH = `Run ${ofPlatform('clusters health {cluster}')} to see where and why.`;
const LOG = `Run ${ofPlatform('clusters log {cluster} {pod}')} to see why.`;
const IMPORT = `Run ${ofPlatform('imports show {cluster}')} for the next step.`;
const TASK = `Run ${ofPlatform('tasks show {task}')} to see its steps.`;
const BACK_UP = `Run ${ofPlatform('clusters backups create {cluster}')}.`;
const BACKUPS = `Run ${ofPlatform('clusters backups status')} to see why.`;
const CERTIFICATES = `Run ${ofPlatform('certificates show {cluster}')} to see which.`;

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
  SlotcacheServerMemoryHigh: `Run ${ofCluster('users usage')} to see whose keys fill it.`,
  SlotcacheServerEvicting: `Run ${ofCluster('users usage')} to see whose keys go.`,
  SlotcacheServerCpuHigh: LOAD,
  SlotcacheServerSlowCommands: LOAD,
  SlotcacheServerLatencyHigh: LOAD,
  SlotcacheServerConnectionsHigh: CLIENTS,
  SlotcacheProxyCpuHigh: LOAD,
  SlotcacheProxyConnectionsHigh: CLIENTS,
  SlotcacheProxyLatencyHigh: LOAD,
  SlotcacheHotKey: `Run ${ofCluster('top')} to see its name and who asks for it.`,
  SlotcacheHostDown: HOST,
  SlotcacheServerDown: LOG,
  SlotcacheProxyDown: LOG,
  SlotcacheConfigDown: LOG,
  SlotcacheBalancerDown: LOG,
  SlotcacheNodeCrashed: LOG,
  SlotcacheKeysDropped: `Run ${ofCluster('events')} to see who, and how to undo it.`,
  SlotcacheGroupNoMaster: STATUS_ADVICE,
  SlotcacheServerUnfit: STATUS_ADVICE,
  SlotcacheProblemCritical: STATUS_ADVICE,
  SlotcacheProblemWarning: STATUS_ADVICE,
  SlotcachePersistenceFailing: LOG,
  SlotcacheProbeFailing: HEALTH,
  SlotcacheProxyErrors: STATUS_ADVICE,
  SlotcacheGroupTwoMasters: `Run ${ofCluster('nodes list')} to see which of them the cluster uses.`,
  SlotcacheGroupNoReplica: STATUS_ADVICE,
  SlotcacheReplicaLinkDown: STATUS_ADVICE,
  SlotcacheReplicaLagging: `Run ${ofCluster('top')} to see the lag and who writes.`,
  SlotcacheReplicaKeysDiffer: `Run ${ofCluster('nodes list')} to see which member is behind.`,
  SlotcacheFullResyncs: STATUS_ADVICE,
  SlotcacheBalancerNoBackend: HEALTH,
  SlotcacheBalancerBackendDown: HEALTH,
  SlotcacheBalancerRetiring: `Give its clients the new address, or run ${ofPlatform('clusters release {cluster} {node}')}.`,
  SlotcacheAddressHookFailing: `Run ${ofPlatform('clusters address {cluster}')} to see why.`,
  SlotcacheTrafficDrop: `Run ${ofPlatform('clusters clients {cluster}')} to see who is still connected.`,
  SlotcacheTrafficSurge: LOAD,
  SlotcacheBalancerUneven: `Run ${ofPlatform('clusters clients {cluster}')} to see who holds them.`,
  SlotcacheConfigNoLeader: STATUS_ADVICE,
  SlotcacheConfigNoTolerance: STATUS_ADVICE,
  SlotcacheConfigElections: `Run ${ofCluster('configs list')} to see which of them is unwell.`,
  SlotcacheFailover: `Run ${ofCluster('failover reports')} to see why.`,
  SlotcacheFailoverPaused: `Run ${ofCluster('failover resume')} when the reason is over.`,
  SlotcacheSlotsUnassigned: STATUS_ADVICE,
  SlotcacheMovesStalled: `Run ${ofCluster('moves list')} to see what they wait for.`,
  SlotcacheProxyViewStale: STATUS_ADVICE,
  SlotcacheMirrorDown: LOG,
  SlotcacheImportStalled: IMPORT,
  SlotcacheImportLagging: IMPORT,
  SlotcacheMirrorIdle: IMPORT,
  SlotcacheAdminDown: `Start it, and run ${ofPlatform('alerts list')}.`,
  SlotcacheAdminUnreachable: HOST,
  SlotcacheClusterUnmanaged: `Run ${ofPlatform('clusters adopt {cluster}')}.`,
  SlotcachePlacementViolated: `Run ${ofPlatform('clusters show {cluster}')} to see where its nodes are.`,
  SlotcacheTaskStuck: TASK,
  SlotcacheTaskFailed: TASK,
  SlotcacheTaskRolledBack: TASK,
  SlotcacheBackupMissing: BACK_UP,
  SlotcacheBackupOverdue: BACKUPS,
  SlotcacheBackupShrunk: `Run ${ofPlatform('clusters backups status')} for the one before, which is kept.`,
  SlotcacheBackupDestinationDown: BACKUPS,
  SlotcacheStateBackupFailing: `Run ${ofPlatform('state save')} to see why.`,
  SlotcacheBackupOld: BACK_UP,
  SlotcacheCertificateExpiring: CERTIFICATES,
  SlotcacheAuthorityExpiring: CERTIFICATES,
  SlotcacheAdminCertificateExpiring: `Replace that file, and run ${ofPlatform('alerts list')} to see the alert end.`,
  SlotcacheDrillOverrun: `Run ${ofPlatform('drills abort {drill}')}.`,
  SlotcacheDeliveryFailing: `Run ${ofPlatform('receivers test {receiver}')} to see why.`,
  SlotcacheEvaluationIncomplete: `Run ${ofPlatform('clusters health')} to look for yourself.`,
};
