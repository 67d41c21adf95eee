export { mergeReplies, type PartReplies } from '../nodes/proxy/commands/merge';
export { ProxyNode, type ProxyNodeEvents } from '../nodes/proxy/proxy-node';
export type { Dial } from '../nodes/proxy/servers/link';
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
} from '../nodes/proxy/routing/route';
export {
  PROXY_SETTINGS,
  proxySettings,
  staticView,
  type ProxySettings,
  type StaticGroup,
} from '../nodes/proxy/settings';
export { proxyMetrics } from '../nodes/proxy/reports/metrics';
export type { WorkerChannel, WorkerQuestion } from '../nodes/proxy/workers/workers';
export type { GatewayCommand } from '../nodes/proxy/gateway/command-hooks';
export { startGateway, type GatewayOptions, type RunningGateway } from '../nodes/proxy/gateway/start-gateway';
export { keyPrefix } from '../nodes/proxy/gateway/included/key-prefix';
export { rateLimit } from '../nodes/proxy/gateway/included/rate-limit';
export { readThrough } from '../nodes/proxy/gateway/included/read-through';
export type { Login } from '../nodes/proxy/gateway/login';
export type { Command, Middleware } from '../nodes/proxy/gateway/middleware';
export type { TenantLimits } from '../nodes/proxy/gateway/tenants/limits';
export type { TenantUsage } from '../nodes/proxy/gateway/tenants/tenant-state';
