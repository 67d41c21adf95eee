export { mergeReplies, type PartReplies } from '../proxy/commands/merge';
export { ProxyNode, type ProxyNodeEvents } from '../proxy/proxy-node';
export type { Dial } from '../proxy/servers/link';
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
} from '../proxy/routing/route';
export { PROXY_SETTINGS, proxySettings, staticView, type ProxySettings, type StaticGroup } from '../proxy/settings';
export { proxyMetrics } from '../proxy/reports/metrics';
export type { WorkerChannel, WorkerQuestion } from '../proxy/workers/workers';
export type { GatewayCommand } from '../proxy/gateway/command-hooks';
export { startGateway, type GatewayOptions, type RunningGateway } from '../proxy/gateway/start-gateway';
