/**
 * balancers: starts the load balancer of a cluster, and changes its backends while it runs.
 */
export { balancerCommand, syncBackends } from './balancers';
export type { BalancerNode } from './engine';
