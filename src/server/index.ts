export { DataNode, type DataNodeEvents } from './data-node';
export { type PauseMode } from './pauses';
export { warmUp } from './warm-up';
export { serverSettings, SERVER_DIRECTIVES, type ServerSettings } from './settings';
export { REDIS_VERSION } from '../net';
export { serverMetrics } from './metrics';
export type { Interceptor } from './dispatch';
export { LocalClient } from './local-client';
export { IGNORED_SETTINGS } from './settings/ignored';
