/**
 * slotcache: the package entry.
 *
 * It exports the nodes that the programs in bin/ run, for use inside another program, and
 * `startServer()`, which starts a Redis-compatible server in this process on a free port. Each module has
 * an entry point of its own (`slotcache/resp`, `slotcache/slots`, …) for programs that need only parts.
 */
export { CacheError, realWorld, VERSION, type CacheErrorCode, type World } from '../base';
export { Client } from '../net';
export { ConfigNode, configSettings } from '../nodes/config';
export { ProxyNode, proxySettings, startGateway } from '../nodes/proxy';
export { DataNode, serverSettings } from '../nodes/server';
export { crc32, slotOf } from '../slots';
export { startServer, type RunningServer } from '../nodes/server/start-server';
