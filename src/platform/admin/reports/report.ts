/**
 * Makes a report from its facts: the sums over hosts and clusters. The functions are pure.
 */
import { sum } from '../../../base';
import type { PlacementHost } from '../placement';
import type { Capacity, ClusterReport, Cost, Report, ReportRecord, Room } from './records';

export interface Facts {
  readonly head: Omit<ReportRecord, 'headline'>;
  readonly hosts: readonly PlacementHost[];
  readonly room: readonly Room[];
  readonly clusters: readonly ClusterReport[];
  readonly price: number;
}

/** The rules of placement have the same limit. */
const HOST_FILL_MAX = 0.9;
const RISKIEST_MAX = 10;

export function reportOf({ head, hosts, price, room, ...facts }: Facts): Report {
  const clusters = [...facts.clusters].sort((a, b) => (a.name < b.name ? -1 : 1));
  const { business: _, ...total } = costOf('', clusters, price);
  const scored = clusters.filter(({ score }) => score !== null && score < 100).sort((a, b) => a.score! - b.score!);
  return {
    ...head,
    headline: {
      ...total,
      wastedBytes: sum(clusters, ({ waste }) => sum(waste, ({ savedBytes }) => savedBytes)),
      findings: sum(clusters, ({ findings }) => findings.length),
      riskyClusters: clusters.filter(({ isRisky }) => isRisky).length,
    },
    capacity: {
      total: capacityOf('', hosts),
      zones: by('zone', hosts, capacityOf),
      businesses: by('business', hosts, capacityOf),
      hosts: by('name', hosts, (name, [host]) => ({
        ...capacityOf(name, [host]),
        zone: host.zone,
        business: host.business,
      })),
      room,
    },
    clusters,
    price,
    costs: by('business', clusters, (business, some) => costOf(business, some, price)),
    riskiest: scored.slice(0, RISKIEST_MAX).map(({ name }) => name),
  };
}

export function recordOf(report: Report): ReportRecord {
  const { businesses, createdAtMs, createdBy, headline, id, period, scope, title } = report;
  return { id, title, scope, businesses, period, createdBy, createdAtMs, headline };
}

function capacityOf(name: string, hosts: readonly PlacementHost[]): Capacity {
  const ready = hosts.filter(({ isReady }) => isReady);
  const freeBelow = (share: number, { chargedBytes, memoryBytes, usedBytes }: PlacementHost): number =>
    Math.max(0, Math.floor(share * memoryBytes) - Math.max(chargedBytes, usedBytes));
  return {
    name,
    hosts: hosts.length,
    readyHosts: ready.length,
    memoryBytes: sum(hosts, (host) => host.memoryBytes),
    chargedBytes: sum(hosts, (host) => host.chargedBytes),
    usedBytes: sum(hosts, (host) => host.usedBytes),
    freeBytes: sum(hosts, (host) => freeBelow(1, host)),
    availableBytes: sum(ready, (host) => freeBelow(HOST_FILL_MAX, host)),
  };
}

function costOf(business: string, clusters: readonly ClusterReport[], price: number): Cost {
  const gibHours = sum(clusters, (cluster) => cluster.gibHours);
  const chargedBytes = sum(clusters, (cluster) => cluster.chargedBytes);
  return { business, clusters: clusters.length, chargedBytes, gibHours, cost: price === 0 ? null : price * gibHours };
}

/** One row for each value of the field, in alphabetical order. */
function by<Field extends string, Item extends Record<Field, string>, Row>(
  field: Field,
  items: readonly Item[],
  rowOf: (value: string, items: Item[]) => Row,
): Row[] {
  const having = (value: string): Item[] => items.filter((item) => item[field] === value);
  return [...new Set(items.map((item) => item[field]))].sort().map((value) => rowOf(value, having(value)));
}
