/**
 * The code of clusters and gateways is loaded at their first use, because most tests need only a server.
 */
import { demand, isPlainObject } from '../base';
import type { GatewayOptions, RunningGateway } from '../nodes/proxy';
import type { ClusterOptions } from './cluster/formation';
import type { TestCluster } from './cluster/test-cluster';

/**
 * Starts config servers, data nodes and proxies in this process. Resolves when every group serves.
 * @example
 * await using cluster = await startCluster({ groups: 2, replicas: 1 });
 * const redis = new Redis(cluster.url);
 */
export async function startCluster(options: ClusterOptions = {}): Promise<TestCluster & AsyncDisposable> {
  return (await import('./cluster/test-cluster')).TestCluster.start(options);
}

/**
 * Starts a proxy with your own middleware or routing, as `startGateway` of `slotcache/proxy` does.
 * @example
 * await using gateway = await startGateway({ servers: [server], deny: ['KEYS'] });
 */
export async function startGateway<Server extends NonNullable<GatewayOptions['servers']>[number]>(
  options: GatewayOptions<Server>,
): Promise<RunningGateway> {
  demand(isPlainObject(options), 'startGateway() takes an object such as { servers: [server] }');
  return (await import('../nodes/proxy')).startGateway(options);
}
