/**
 * ClusterMeter: the figures of a cluster, its groups and its nodes in each round.
 *
 * Requests are those of the proxies and of cluster clients, and latencies those of the proxies. Keys and memory are
 * those of one member of each group, so that replicas and a former master are not counted.
 */
import { groupBy } from '../../../base';
import { ESTIMATED_READS_MIN } from '../../../parts/metrics';
import type { ClusterOutline } from '../clusters/records';
import { maxOf, ratioOf, sumOf, times, type Measured } from './arithmetic';
import { HIT_ESTIMATES, type Figures, type Metric } from './metrics';
import { figuresOf, lagOf, NodeMeter, type Draft, type NodeMeasurement } from './node-meter';
import { percentilesOf, QUANTILES } from './percentiles';
import type { Scraped } from './scraped';

export interface GroupMeasurement {
  readonly id: number;
  readonly members: readonly NodeMeasurement[];
  /** A member that answers and says that it is the master. Of several, the one that has written most. */
  readonly master: NodeMeasurement | undefined;
  readonly figures: Figures;
}

export interface ClusterMeasurement {
  readonly nodes: readonly NodeMeasurement[];
  readonly groups: readonly GroupMeasurement[];
  readonly figures: Figures;
}

type WithFigures = { readonly figures: Figures };

export class ClusterMeter {
  private meters = new Map<string, NodeMeter>();

  /** `startMs` is the start of the round, on the monotonic clock. */
  measure(cluster: ClusterOutline, scrapedOf: (node: string) => Scraped, startMs: number): ClusterMeasurement {
    this.meters = new Map(cluster.nodes.map(({ id }) => [id, this.meters.get(id) ?? new NodeMeter()]));
    const all = cluster.nodes.map((node) => this.meters.get(node.id)!.measure(node, scrapedOf(node.id), startMs));
    const proxies = all.filter(({ node }) => node.kind === 'proxy');
    const byGroup = groupBy(all, ({ node }) => (node.kind === 'server' ? node.group : undefined));
    const groups = [...byGroup].sort(([a], [b]) => a - b).map(([id, members]) => groupOf(id, members, proxies));
    const servers = groups.flatMap(({ members }) => members);
    const nodes = [...servers, ...all.filter(({ node }) => node.kind !== 'server')];
    // A sum over a part of the nodes would look like a drop.
    const isComplete = all.every(({ presence }) => presence !== 'unseen');
    return { nodes, groups, figures: isComplete ? clusterFiguresOf(groups, servers, proxies) : {} };
  }
}

function groupOf(id: number, own: readonly NodeMeasurement[], proxies: readonly NodeMeasurement[]): GroupMeasurement {
  const offsetOf = ({ scraped }: NodeMeasurement): number => scraped.sum('redis_master_repl_offset') ?? 0;
  const answering = own.filter(({ presence }) => presence === 'up').sort((a, b) => offsetOf(b) - offsetOf(a));
  const master = answering.find(({ scraped }) => scraped.label('redis_instance_info', 'role') === 'master');
  const members = own.map((member) => {
    const lagBytes = master && lagOf(member.node, master).bytes;
    return lagBytes === undefined ? member : { ...member, figures: { ...member.figures, lagBytes } };
  });
  const sent = proxies.flatMap(({ groupRequests = [] }) => groupRequests.map((rates) => rates.get(id)));
  // A proxy has no counter for a group before its first command to it.
  const requests = withUnproxied(sumOf(sent) ?? (total(proxies, 'requests') === undefined ? undefined : 0), members);
  const draft: Draft = {
    ...(master ?? answering.at(0))?.figures,
    ...worstOf(members),
    requests,
    hitShare: hitShareOf(members),
  };
  // These would be the latencies of the commands of the config servers.
  if (requests === 0) for (const [metric] of QUANTILES) draft[metric] = undefined;
  return { id, members, master, figures: figuresOf(draft) };
}

function clusterFiguresOf(
  groups: readonly GroupMeasurement[],
  servers: readonly NodeMeasurement[],
  proxies: readonly NodeMeasurement[],
): Figures {
  return figuresOf({
    requests: withUnproxied(total(proxies, 'requests'), servers),
    errors: total(proxies, 'errors'),
    connections: total(proxies, 'connections'),
    receivedBytes: total(proxies, 'receivedBytes'),
    sentBytes: total(proxies, 'sentBytes'),
    ...percentilesOf(proxies.flatMap(({ histograms = [] }) => histograms)),
    evictions: total(groups, 'evictions'),
    slowCommands: total(groups, 'slowCommands'),
    usedBytes: total(groups, 'usedBytes'),
    limitBytes: total(groups, 'limitBytes'),
    savedBytes: total(groups, 'savedBytes'),
    compressionShare: total(groups, 'compressionShare'),
    keys: total(groups, 'keys'),
    hitShare: hitShareOf(servers),
    ...hitEstimatesOf(groups),
    ...worstOf([...servers, ...proxies]),
  });
}

function withUnproxied(proxied: Measured, servers: readonly NodeMeasurement[]): Measured {
  return sumOf([proxied, ...servers.map(({ unproxiedRequests }) => unproxiedRequests || undefined)]);
}

function total(parts: readonly WithFigures[], metric: Metric): Measured {
  return sumOf(parts.map(({ figures }) => figures[metric]));
}

function worstOf(nodes: readonly WithFigures[]): Record<'cpuShare' | 'gcShare' | 'lagBytes', Measured> {
  const worst = (metric: Metric): Measured => maxOf(nodes.map(({ figures }) => figures[metric]));
  return { cpuShare: worst('cpuShare'), gcShare: worst('gcShare'), lagBytes: worst('lagBytes') };
}

/** Each master counts by its reads. */
function hitEstimatesOf(groups: readonly GroupMeasurement[]): Draft {
  const masters = groups.flatMap(({ master }) => master ?? []);
  const allReads = sumOf(masters.map(({ lookups }) => lookups)) ?? 0;
  const draft: Draft = {};
  for (const [metric, factor] of HIT_ESTIMATES) {
    const hits = masters.map(({ lookups = 0, scraped }) =>
      times(scraped.sum('slotcache_server_estimated_hit_ratio', { factor: String(factor) }), lookups),
    );
    const reads = sumOf(masters.map(({ lookups }, i) => (hits[i] === undefined ? 0 : lookups))) ?? 0;
    if (reads >= ESTIMATED_READS_MIN * allReads) draft[metric] = ratioOf(sumOf(hits), reads);
  }
  return draft;
}

/** Replicas count too, because they may serve reads. */
function hitShareOf(servers: readonly NodeMeasurement[]): Measured {
  const measured = servers.filter(({ lookups }) => lookups !== undefined);
  return ratioOf(sumOf(measured.map(({ hits }) => hits)), sumOf(measured.map(({ lookups }) => lookups)));
}
