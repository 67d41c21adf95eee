export { DataNode, type DataNodeEvents } from '../nodes/server/data-node';
export type { PauseMode } from '../nodes/server/pauses';
export { serverSettings, type ServerSettings } from '../nodes/server/settings';
export { REDIS_VERSION } from '../net';
export { createCache, type Cache, type CacheOptions } from '../nodes/server/embedded/cache';
