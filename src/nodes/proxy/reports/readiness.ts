/**
 * Readiness: whether a load balancer should send clients to this proxy.
 *
 * With a lease, SelfCheck decides.
 *
 * A proxy without a lease cannot know whether the config servers are down, or it is cut off and other proxies do better.
 * So it asks the masters, once for each check. It is ready if all of them take writes. If some do not, it stays ready
 * only while at least half do and none hears a config server, because then probably no proxy does better.
 * If masters that hear a config server keep refusing its commands, its view is too old, and it waits for a lease.
 */
import { infoField } from '../../../parts/metrics';
import type { Member } from '../../../slots';
import type { ProxyNode } from '../proxy-node';

/** A master takes no writes after so many checks without a good answer. Counting them leaves out pauses of this process. */
const MISSES_MAX = 3;

interface Probe {
  misses: number;
  isAsking: boolean;
  hearsConfigServers: boolean;
}

export class Readiness {
  /** Whether the last check has found masters that take writes, and none that hears a config server. */
  areConfigServersDown = false;
  /** When the last question was sent that a master has answered as one that takes writes, monotonic ms. */
  confirmedMs = -Infinity;
  private readonly probes = new Map<string, Probe>();
  private refusals = 0;
  private checksWithRefusals = 0;

  constructor(private readonly node: ProxyNode) {}

  check(): boolean {
    const { backends, fence, mayServe, router } = this.node;
    this.areConfigServersDown = false;
    if (this.node.requiredMiddleware.isLacking) return false;
    if (mayServe) {
      this.probes.clear();
      this.checksWithRefusals = 0;
      return router.view.ranges().length > 0 && this.node.selfCheck.isServing;
    }
    const { masters } = backends;
    const probes = masters.filter(({ id }) => fence.allows(id)).map((master) => this.ask(master));
    const working = probes.filter(({ misses }) => misses <= MISSES_MAX);
    if (working.some(({ hearsConfigServers }) => hearsConfigServers))
      return working.length === masters.length && !this.isRefused();
    this.areConfigServersDown = working.length > 0;
    return working.length > 0 && working.length >= masters.length / 2;
  }

  /** Once true it stays so, because a proxy that gets no clients gets no refusals either. */
  private isRefused(): boolean {
    if (this.checksWithRefusals > MISSES_MAX) return true;
    const { refused } = this.node.statistics.retries;
    this.checksWithRefusals = refused > this.refusals ? this.checksWithRefusals + 1 : 0;
    this.refusals = refused;
    return false;
  }

  private ask(master: Member): Probe {
    const probe = this.probes.get(master.id) ?? { misses: 0, isAsking: false, hearsConfigServers: false };
    this.probes.set(master.id, probe);
    probe.misses++;
    if (probe.isAsking) return probe;
    probe.isAsking = true;
    const askedMs = this.node.world.clock.monotonicMs();
    const link = this.node.sideLinks.controlOf(master);
    link.request(['INFO', 'replication'], (reply) => {
      const info = reply.toString('latin1');
      const leaseSource = infoField(info, 'slotcache_lease_source');
      probe.isAsking = false;
      probe.hearsConfigServers = leaseSource === 'config';
      if (link.isClosed || leaseSource === 'none' || infoField(info, 'role') === 'slave') return;
      probe.misses = 0;
      this.confirmedMs = Math.max(this.confirmedMs, askedMs);
    });
    return probe;
  }
}
