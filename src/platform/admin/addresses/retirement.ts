/**
 * Retirement: removes a replaced load balancer when its clients have left.
 *
 * One look proves nothing, because clients may connect only now and then. So it must have no connection and pass no byte
 * for `balancer-idle-seconds`. That time is not stored: an admin that was down has not watched, and begins again.
 */
import { sum } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import type { Audit } from '../access/audit';
import { readExposition } from '../alerts/exposition';
import { pageOf } from '../clusters/readiness';
import { CLUSTERS, isRetiring, type NodeRecord } from '../clusters/records';
import { DEFERRED, keyOf } from '../hosts/deployer';
import { isCutOff } from '../hosts/inventory';
import type { Platform } from '../platform';
import type { Store } from '../store';
import type { Announcer } from './announcer';

interface Traffic {
  readonly connections: number;
  /** What clients have sent since the process started. */
  readonly bytes: number;
}

interface Observation {
  readonly traffic: Traffic | null;
  /** Why its idle time does not run; null if it does. */
  readonly obstacle: string | null;
  readonly idleSinceMs: number;
}

export class Retirement {
  private observations = new Map<string, Observation>();

  constructor(
    private readonly platform: Platform,
    private readonly audit: Pick<Audit, 'record'>,
    private readonly announcer: Announcer,
  ) {}

  async round(): Promise<void> {
    const { stopping, store, world } = this.platform;
    const observing = this.retiring().map(
      async ({ cluster, node }) => [node.id, await this.observe(cluster, node)] as const,
    );
    this.observations = new Map(await Promise.all(observing));
    for (const { cluster, node } of this.retiring()) {
      if (this.leftMsOf(node) > 0 || !(await this.announcer.isSettled(cluster))) continue;
      if (stopping.aborted || !store.get(CLUSTERS, cluster)?.nodes.includes(node)) continue;
      const input = { cluster, node: node.id };
      this.audit.record({ by: 'cache-admin', from: '', request: 'release', input, outcome: 'requested' });
      world.log('notice', `The load balancer ${node.id} is removed, because its clients have left`);
      release(store, cluster, node.id);
    }
  }

  /** Says what a retiring load balancer waits for. */
  noteOn(node: NodeRecord): string {
    const seen = this.observations.get(node.id);
    if (seen === undefined) return 'its clients are being counted';
    return seen.obstacle ?? `it is idle, and goes in ${Math.max(0, Math.ceil(this.leftMsOf(node) / 1000))} s`;
  }

  *samples(): Iterable<Sample> {
    for (const { cluster, node } of this.retiring()) {
      const seconds = (this.platform.world.clock.wallMs() - node.retiredAtMs!) / 1000;
      yield ['slotcache_admin_balancer_retiring_seconds', seconds, { cluster, node: node.id }];
    }
  }

  private retiring(): { cluster: string; node: NodeRecord }[] {
    const clusters = this.platform.store.all(CLUSTERS);
    return clusters.flatMap(({ nodes, spec }) =>
      nodes.filter(isRetiring).map((node) => ({ cluster: spec.name, node })),
    );
  }

  private leftMsOf({ id }: NodeRecord): number {
    const { settings, world } = this.platform;
    const seen = this.observations.get(id);
    if (seen?.obstacle !== null) return Infinity;
    return seen.idleSinceMs + 1000 * settings['balancer-idle-seconds'] - world.clock.monotonicMs();
  }

  private async observe(cluster: string, node: NodeRecord): Promise<Observation> {
    const last = this.observations.get(node.id);
    const traffic = await trafficOf(this.platform, node);
    const obstacle = this.obstacleOf(cluster, node, traffic);
    const isStillIdle = last?.obstacle === null && last.traffic?.bytes === traffic?.bytes;
    return { traffic, obstacle, idleSinceMs: isStillIdle ? last.idleSinceMs : this.platform.world.clock.monotonicMs() };
  }

  private obstacleOf(cluster: string, node: NodeRecord, traffic: Traffic | null): string | null {
    const { announcer, platform } = this;
    if (announcer.hasHook && !announcer.hasWithdrawn(cluster, node)) return 'address-hook has not confirmed the change';
    if (traffic !== null) return traffic.connections > 0 ? 'it still has clients' : null;
    // Without a hook, clients may know no other address, and wait for its host to return.
    const isGone = announcer.hasHook && platform.agents.livenessOf(node.host) === 'lost' && !isCutOff(platform);
    return isGone ? null : 'it does not serve, so its clients are unknown';
  }
}

/** Takes a retiring load balancer out of its cluster. The Deployer ends the process, as soon as its host answers. */
export function release(store: Store, name: string, id: string): void {
  const cluster = store.get(CLUSTERS, name)!;
  const node = cluster.nodes.find((each) => each.id === id)!;
  // The generation stays, because a plan that fits with this node also fits without it.
  store.commit(
    CLUSTERS.put(name, { ...cluster, nodes: cluster.nodes.filter((each) => each !== node) }),
    DEFERRED.put(keyOf(node), { cluster: name, node, does: 'remove' }),
  );
}

/** Resolves with null if the load balancer does not answer, or reaches no proxy and so can have no client. */
export async function trafficOf({ world }: Platform, node: NodeRecord): Promise<Traffic | null> {
  const text = (await pageOf(world, node, '/metrics')) ?? '';
  const total = (name: string): number =>
    sum(readExposition(text, {}, (each) => each === name) ?? [], ({ value }) => value);
  if (total('haproxy_backend_active_servers') === 0) return null;
  return { connections: total('haproxy_server_current_sessions'), bytes: total('haproxy_backend_bytes_in_total') };
}
