/**
 * The targets of scraping: each agent, and each node through its agent. The built-in monitor and Prometheus get the same
 * labels from here.
 */
import { nextTurn } from '../../../base';
import { CLUSTERS, endpointOf } from '../clusters/records';
import { HOSTS, type HostRecord } from '../hosts/records';
import type { Platform } from '../platform';
import type { Store } from '../store';
import { readExposition } from './exposition';
import type { Labels } from './promql';
import type { Reading } from './series';

export interface Target {
  /** '' for the agent itself. */
  readonly node: string;
  readonly labels: Labels;
}

/** An agent waits 3 s for a frozen node. */
const SCRAPE_MS_MAX = 8000;

/** Returns the targets on each host whose agent has ever polled. */
export function targetsOf(store: Store): Map<HostRecord, Target[]> {
  const hosts = store.all(HOSTS).filter(({ address }) => address !== '');
  return new Map(hosts.map((host) => [host, targetsOn(host, store)]));
}

function targetsOn(host: HostRecord, store: Store): Target[] {
  const common = { job: 'slotcache', business: host.business, zone: host.zone, host: host.name };
  const nodes = store.all(CLUSTERS).flatMap(({ spec, nodes: all }) =>
    all
      .filter((node) => node.host === host.name)
      .map((node) => ({
        node: node.id,
        labels: {
          ...common,
          business: spec.business,
          cluster: spec.name,
          component: node.kind,
          ...(node.kind === 'server' && { group: String(node.group) }),
          instance: endpointOf(node),
          // Common dashboards for Redis select instances by these two.
          namespace: spec.name,
          pod: node.id,
        },
      })),
  );
  return [{ node: '', labels: { ...common, component: 'agent', instance: endpointOf(host) } }, ...nodes];
}

/** The answer for `http_sd_configs`. */
export function discoveryOf(store: Store): { targets: string[]; labels: Labels }[] {
  return [...targetsOf(store)].flatMap(([host, targets]) =>
    targets.map(({ node, labels }) => ({
      targets: [endpointOf(host)],
      labels: { ...labels, ...(node !== '' && { __metrics_path__: '/probe', __param_node: node }) },
    })),
  );
}

/** The wanted samples of all targets, and `up` for each. */
export async function scrape(platform: Platform, wants: (name: string) => boolean): Promise<Reading[]> {
  const { agents, stopping, store, world } = platform;
  let turn = Promise.resolve();
  const ofHosts = [...targetsOf(store)].map(async ([{ name: host }, targets]) => {
    const isLost = agents.livenessOf(host) === 'lost';
    // The admin has just started, and the agent has not found it yet.
    if (!isLost && agents.reportOf(host) === null) return [];
    const options = { limitMs: SCRAPE_MS_MAX, signal: stopping };
    const texts = isLost ? null : await agents.send(host, { does: 'scrape' }, options).catch(() => null);
    // Parsing takes milliseconds for each host, and all hosts answer at about the same time.
    await (turn = turn.then(() => nextTurn(world.timers)));
    return targets.flatMap(({ node, labels }) => {
      const text: unknown = texts?.[node];
      const readings = typeof text === 'string' ? readExposition(text, labels, wants) : null;
      return [{ name: 'up', labels, value: Number(readings !== null) }, ...(readings ?? [])];
    });
  });
  return (await Promise.all(ofHosts)).flat();
}

/** The business to which an alert, a sample or a silence with these labels belongs; '' for the platform as a whole. */
export function businessOf(store: Store, { business, cluster = '', host = '' }: Partial<Labels>): string {
  return business ?? store.get(CLUSTERS, cluster)?.spec.business ?? store.get(HOSTS, host)?.business ?? '';
}
