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
export { keyPrefix } from '../nodes/proxy/gateway/included/key-prefix';
export { rateLimit } from '../nodes/proxy/gateway/included/rate-limit';
export { readThrough } from '../nodes/proxy/gateway/included/read-through';
export type { TenantLimits } from '../nodes/proxy/gateway/tenants/limits';
export type { TenantUsage } from '../nodes/proxy/gateway/tenants/tenant-state';
export type { Command, Middleware } from '../nodes/proxy/gateway/middleware';
export { connect } from '../parts/external/connect';
export { ReplyError, type Reply } from '../resp/decode';
export { encodeReply } from '../resp/encode-reply';
export { startRaft, type Machine, type RaftService, type RaftServiceOptions } from '../nodes/raft-service';
export { createCache, type Cache, type CacheOptions } from '../nodes/server/embedded/cache';
