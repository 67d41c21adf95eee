/**
 * proxy: the gateway. `new ProxyNode(world, proxySettings())` is a complete proxy. `Route` and `mergeReplies` make
 * its two main decisions without sockets, for programs that build a gateway of their own.
 */
export { mergeReplies, type PartReplies } from './commands/merge';
export { INVALID_CURSOR } from './error-replies';
export type { GatewayCommand } from './gateway/command-hooks';
export { startGateway, type GatewayOptions, type RunningGateway } from './gateway/start-gateway';
export { ProxyNode, type ProxyNodeEvents } from './proxy-node';
export { proxyMetrics } from './reports/metrics';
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
export type { Dial } from './servers/link';
export { PROXY_SETTINGS, proxySettings, staticView, type ProxySettings, type StaticGroup } from './settings';
export type { WorkerChannel, WorkerQuestion } from './workers/workers';
