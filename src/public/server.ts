export { DataNode, type DataNodeEvents } from '../server/data-node';
export { type PauseMode } from '../server/pauses';
export { warmUp } from '../server/warm-up';
export { serverSettings, SERVER_DIRECTIVES, type ServerSettings } from '../server/settings';
export { REDIS_VERSION } from '../net';
export { serverMetrics } from '../server/metrics';
export type { Interceptor } from '../server/dispatch';
export { LocalClient } from '../server/local-client';
