/**
 * Gathers the facts of a report from the running admin. It does one cluster in each turn of the event loop.
 */
import { nextTurn, within } from '../../../base';
import { ALERTS, isFiring } from '../alerts/records';
import { Control } from '../clusters/control';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import type { HealthReader } from '../health/records';
import type { HistoryReader } from '../history/metrics';
import { inventoryOf, type Host } from '../hosts/inventory';
import { violationsOf, type Violation } from '../placement';
import type { Platform } from '../platform';
import { clusterReportOf } from './cluster-report';
import type { ClusterReport, Room } from './records';
import type { Facts } from './report';
import { roomOf } from './room';

export interface Readers {
  readonly history: HistoryReader;
  readonly health: HealthReader;
}

/** A config server keeps this many reports. */
const FAILOVERS_MAX = 100;
const ANSWER_MS_MAX = 5000;

/** Rejects if the admin stops. */
export async function gatherFacts(platform: Platform, readers: Readers, head: Facts['head']): Promise<Facts> {
  const { settings, stopping, store, world } = platform;
  const { businesses, period, scope } = head;
  const yieldTurn = async (): Promise<void> => {
    await nextTurn(world.timers);
    stopping.throwIfAborted();
  };
  const isCovered = (business: string): boolean => businesses.includes('') || businesses.includes(business);
  const hasHost = ({ nodes }: ClusterRecord, name: string): boolean => nodes.some(({ host }) => host === name);
  const inventory = inventoryOf(platform);
  const records = store
    .all(CLUSTERS)
    .filter(({ spec }) => isCovered(spec.business) && ['', spec.name].includes(scope.cluster))
    .filter((cluster) => scope.host === '' || hasHost(cluster, scope.host));
  const hosts = inventory
    .filter(({ business, name }) => isCovered(business) && ['', name].includes(scope.host))
    .filter(({ name }) => scope.cluster === '' || records.some((cluster) => hasHost(cluster, name)));

  const asked: Promise<number | null>[] = [];
  for (const cluster of records) {
    await yieldTurn();
    asked.push(failoversOf(platform, cluster, period.fromMs));
  }
  const alerts = store
    .all(ALERTS)
    .filter((alert) => alert.isAnnounced && (isFiring(alert) || alert.resolvedAtMs >= period.fromMs));
  const clusters: ClusterReport[] = [];
  for (const [i, cluster] of records.entries()) {
    const failovers = await asked[i];
    await yieldTurn();
    const { name } = cluster.spec;
    const own = alerts.filter((alert) => alert.labels['cluster'] === name && alert.firedAtMs >= cluster.createdAtMs);
    const state = { health: readers.health.ofCluster(name), violations: brokenRulesOf(inventory, cluster) };
    const facts = { cluster, history: readers.history, ...state, alerts: own.length, failovers };
    clusters.push(clusterReportOf(facts, period));
  }
  const room: Room[] = [];
  for (const business of [...new Set(hosts.map((host) => host.business))].sort())
    room.push(await roomOf(business, inventory, yieldTurn));
  await yieldTurn();
  return { head, hosts, room, clusters, price: settings['report-price'] };
}

/** Counts the failovers that were not planned. Resolves with null if the config servers do not answer. */
function failoversOf({ world }: Platform, cluster: ClusterRecord, fromMs: number): Promise<number | null> {
  const reading = new Control(world.timers, cluster).read('FAILOVER REPORTS', FAILOVERS_MAX);
  return within(world.timers, ANSWER_MS_MAX, cluster.spec.name, reading)
    .then((all) => all.filter((each) => each.kind !== 'planned' && each['ended-at-ms'] >= fromMs).length)
    .catch(() => null);
}

/** Unlike `auditPlacement`, it does not take a new inventory for each cluster. */
function brokenRulesOf(inventory: readonly Host[], { nodes, spec }: ClusterRecord): Violation[] {
  // A host that has not reported would seem to have no memory.
  const hosts = inventory.map((host) => (host.report === null ? { ...host, memoryBytes: Infinity } : host));
  const placed = nodes.map((node) => ({ ...node, isMaster: false, chargeBytes: 0 }));
  return violationsOf(hosts, spec.business, placed);
}
