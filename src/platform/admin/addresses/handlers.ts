/**
 * The handlers that show the addresses of a cluster, and release a retiring load balancer.
 */
import { notFound, Problem } from '../../../operations';
import type { Handlers } from '../api/routes';
import { clientEndpointsOf, endpointOf, entrancesOf, isRetiring, type ClusterRecord } from '../clusters/records';
import type { Platform } from '../platform';
import type { Announcer } from './announcer';
import { release, trafficOf, type Retirement } from './retirement';

export interface AddressDescription {
  /** What the URLs name, as `host:port`. */
  readonly endpoints: readonly string[];
  readonly entrances: readonly {
    readonly node: string;
    readonly host: string;
    readonly address: string;
    /** `retiring`, or the state of its process. */
    readonly state: string;
    /** Only a load balancer that serves has a count. */
    readonly connections: number | null;
    /** What a retiring load balancer waits for. */
    readonly note: string | null;
  }[];
  readonly hook: ReturnType<Announcer['describe']>;
}

export function addressHandlers(platform: Platform, announcer: Announcer, retirement: Retirement) {
  const describe = async (cluster: ClusterRecord): Promise<AddressDescription> => {
    const entrances = [...entrancesOf(cluster), ...cluster.nodes.filter(isRetiring)].map(async (node) => ({
      node: node.id,
      host: node.host,
      address: endpointOf(node),
      state: isRetiring(node) ? 'retiring' : platform.agents.stateOf(node),
      connections: node.kind === 'balancer' ? ((await trafficOf(platform, node))?.connections ?? null) : null,
      note: isRetiring(node) ? retirement.noteOn(node) : null,
    }));
    const endpoints = clientEndpointsOf(cluster).map(endpointOf);
    return { endpoints, entrances: await Promise.all(entrances), hook: announcer.describe(cluster.spec.name) };
  };
  return {
    'GET /clusters/{cluster}/address': (call) => describe(call.cluster(call.params.cluster)),
    'POST /clusters/{cluster}/address/announce'(call) {
      const cluster = call.cluster(call.params.cluster);
      if (!announcer.hasHook) throw new Problem('refused', 'cache-admin was started without address-hook');
      announcer.repeat(cluster.spec.name);
      return describe(cluster);
    },
    'POST /clusters/{cluster}/nodes/{node}/release'({ params, ...call }) {
      const node =
        call.cluster(params.cluster).nodes.find(({ id }) => id === params.node) ?? notFound('node', params.node);
      const hints = ['`clusters address` lists those that are'];
      if (!isRetiring(node)) throw new Problem('refused', `${node.id} is not a retiring load balancer`, { hints });
      release(platform.store, params.cluster, node.id);
      return describe(call.cluster(params.cluster));
    },
  } satisfies Partial<Handlers>;
}
