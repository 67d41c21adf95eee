export { DataNode } from './data-node';
export { attachWatchdog } from './watchdog/watchdog';
export { warmUp } from './warm-up';
export { serverSettings, SERVER_DIRECTIVES, type ServerSettings } from './settings';
export { serverMetrics } from './metrics';
export type { Interceptor } from './dispatch';
export { LocalClient } from './local-client';
export { IGNORED_SETTINGS } from './settings/ignored';
export { bindAutoMemory, warnOfMemoryLimit } from './settings/memory-limit';
