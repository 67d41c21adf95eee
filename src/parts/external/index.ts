/**
 * external: how proxies, mirrors and cachectl reach the external server of a dual write, and find its masters.
 */
export { NO_ACCESS, openAccess, refusalToSeal, sealAccess, type ExternalAccess } from './access';
export { CLUSTER_SLOT_COUNT, clusterSlotOf, redirectionIn, tagOfSlot } from './cluster-slots';
export { Endpoint, OWN_CLIENT_PREFIX } from './endpoint';
export { Topology } from './topology';
export { TopologyWatcher } from './topology-watcher';
export { parseExternalUrl } from './url';
export { parseServerUrl } from './connect';
