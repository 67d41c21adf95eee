export { DataNode, type DataNodeEvents } from '../nodes/server/data-node';
export { type PauseMode } from '../nodes/server/pauses';
export { warmUp } from '../nodes/server/warm-up';
export { serverSettings, SERVER_DIRECTIVES, type ServerSettings } from '../nodes/server/settings';
export { REDIS_VERSION } from '../net';
export { serverMetrics } from '../nodes/server/metrics';
export type { Interceptor } from '../nodes/server/dispatch';
export { LocalClient } from '../nodes/server/local-client';
export { createCache, type Cache, type CacheOptions } from '../nodes/server/embedded/cache';
