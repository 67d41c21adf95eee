/**
 * proxy: the gateway. `new ProxyNode(world, proxySettings())` is a complete proxy. `Route` and `mergeReplies` make
 * its two main decisions without sockets, for programs that build a gateway of their own.
 */
export { startGateway, type GatewayOptions, type RunningGateway } from './gateway/start-gateway';
export { STALL_MS } from './clients/absence';
export { ProxyNode } from './proxy-node';
export { proxyMetrics } from './reports/metrics';
export { proxySettings, type ProxySettings } from './settings';
export type { WorkerChannel, WorkerQuestion } from './workers/workers';
export { middlewareOf } from './gateway/middleware';
export { warmUpProxy } from './warm-up';
export { demandServerLogin } from './gateway/start-gateway';
