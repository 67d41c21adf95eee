/**
 * proxy: the gateway. `new ProxyNode(world, proxySettings())` is a complete proxy. `Route` and `mergeReplies` make
 * its two main decisions without sockets, for programs that build a gateway of their own.
 */
export { mergeReplies, type PartReplies } from './commands/merge';
export { ProxyNode, type ProxyNodeEvents } from './proxy-node';
export type { Dial } from './servers/link';
export {
  ALL_GROUPS,
  CROSS_SLOTS,
  FORWARD,
  INVALID_ARGUMENTS,
  LOCAL,
  REFUSED,
  Route,
  SPLIT,
  UNKNOWN_COMMAND,
  UNKNOWN_SUBCOMMAND,
  WRONG_ARITY,
} from './routing/route';
export { PROXY_SETTINGS, proxySettings, staticView, type ProxySettings, type StaticGroup } from './settings';
export { proxyMetrics } from './reports/metrics';
export type { WorkerChannel, WorkerQuestion } from './workers/workers';
export type { GatewayCommand } from './gateway/command-hooks';
export { startGateway, type GatewayOptions, type RunningGateway } from './gateway/start-gateway';
