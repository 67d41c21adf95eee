/**
 * Gives new nodes their hosts, by the placement planner, and their ports.
 */
import { Problem } from '../../../operations';
import { needsOnePort } from '../addresses/dns-name';
import { chargeOf } from '../clusters/node-spec';
import { allPortsOf, freePortsOf } from '../clusters/ports';
import { activeNodesOf, CLUSTERS, type ClusterSpec, type NodeRecord } from '../clusters/records';
import { inventoryOf, type Host } from '../hosts/inventory';
import {
  place,
  placeInStages,
  risksOf,
  tryPlace,
  violationsOf,
  type PlacedNode,
  type Placement,
  type PlacementRequest,
} from '../placement';
import type { Platform } from '../platform';
import { whyUnfit } from './checks';
import type { AddedNode } from './plan';
import type { NewNode } from './shape';

/** So many ports more than needed are tried, in case other programs use some. */
const SPARE_PORTS = 32;

export interface HostRequest {
  readonly spec: ClusterSpec;
  /** The present nodes, and those of them that go away. */
  readonly nodes: readonly NodeRecord[];
  readonly leaving: readonly NodeRecord[];
  readonly masters: readonly string[];
  readonly wanted: readonly (Omit<NewNode, 'replaces'> & { readonly pin?: string })[];
  readonly avoid: readonly string[];
  /** The ids of the leaving and wanted nodes that move before the others. */
  readonly makingRoom?: readonly string[] | undefined;
}

/** A node with a host, whose port is still 0. */
export interface Located extends AddedNode {
  readonly host: Host;
}

/** @throws Problem unplaceable */
export function chooseHosts(platform: Platform, request: HostRequest): Located[] {
  const { makingRoom = [], spec, wanted } = request;
  if (wanted.length === 0) return [];
  const known = inventoryOf(platform, request);
  const placeOrRefuse = (stage: PlacementRequest): Placement[] => {
    const result = place(stage);
    if ('placements' in result) return result.placements;
    const { evaluated, filtered, hints, node } = result.refusal;
    const unfit = known.flatMap((host) => whyUnfit(host, spec, 'balancer') ?? whyPortIsTaken(host, request) ?? []);
    const reasons = Object.entries(filtered).map(([rule, count]) => `${count} by ${rule}`);
    const message = `no host can take ${node}: of ${evaluated} hosts, ${reasons.join(', ') || 'none'} were ruled out`;
    throw new Problem('unplaceable', message, { ...result.refusal, hints: [...unfit.slice(0, 3), ...hints] });
  };
  const placements = placeInStages(placementRequestOf(platform, request), makingRoom, placeOrRefuse)!;
  return wanted.map(({ group, id, isMaster, kind, number }) => {
    const { alternates, host: name, parts, score } = placements.find(({ node }) => node === id)!;
    const host = known.find((each) => each.name === name)!;
    const node = { id, kind, number, group, host: name, zone: host.zone, address: host.record.address, port: 0 };
    return { node, isMaster, score, parts, alternates, host };
  });
}

/** Whether a short search finds hosts. */
export function fitsHosts(platform: Platform, request: HostRequest): boolean {
  return placeInStages(placementRequestOf(platform, request), request.makingRoom ?? [], tryPlace) !== null;
}

function placementRequestOf(platform: Platform, request: HostRequest): PlacementRequest {
  const { avoid, leaving, masters, nodes, spec, wanted } = request;
  const hosts = inventoryOf(platform, request).map((host) => ({
    ...host,
    isReady: host.isReady && whyUnfit(host, spec, 'server') === null,
    freePorts: {
      ...host.freePorts,
      ...(whyUnfit(host, spec, 'balancer') !== null && { balancer: 0 }),
      ...(whyPortIsTaken(host, request) !== null && { [entranceKindOf(spec)]: 0 }),
    },
  }));
  return {
    hosts,
    business: spec.business,
    placed: placedOf(spec, nodes, masters).filter(({ id }) => !leaving.some((node) => node.id === id)),
    leaving: placedOf(spec, leaving, masters).map((node) => ({
      ...node,
      usedBytes: platform.agents.statusOf(node)?.residentBytes ?? 0,
    })),
    wanted: wanted.map((node) => ({ ...node, chargeBytes: chargeOf(spec, node.kind) })),
    avoid,
  };
}

function entranceKindOf({ balancers }: ClusterSpec): 'balancer' | 'proxy' {
  return balancers > 0 ? 'balancer' : 'proxy';
}

/** The port that new entrances should have: that of one that stays, or else of one that leaves. */
export function entrancePortOf({ leaving, nodes, spec }: HostRequest): number | null {
  const present = activeNodesOf({ nodes }).filter(({ kind }) => kind === entranceKindOf(spec));
  return (present.find((node) => !leaving.includes(node)) ?? present.at(0))?.port ?? null;
}

/** Returns why the DNS name of the cluster keeps a new entrance from this host, or null. */
function whyPortIsTaken({ name, usedPorts }: Host, request: HostRequest): string | null {
  const { spec, wanted } = request;
  if (!needsOnePort(spec) || !wanted.some(({ kind }) => kind === entranceKindOf(spec))) return null;
  const port = entrancePortOf(request);
  return port !== null && usedPorts.has(port) ? `${name} has a node on port ${port}, which dns-name needs` : null;
}

/**
 * Chooses the hosts, and asks their agents which ports other programs use. Resolves with a function that assigns the
 * ports. It is separate so that the caller can assign and reserve them without waiting in between.
 * @param reserved nodes of other plans that may still run
 */
export async function probePorts(
  platform: Platform,
  request: HostRequest,
  reserved: () => readonly NodeRecord[],
): Promise<() => AddedNode[]> {
  const located = chooseHosts(platform, request);
  const unusedOf = ({ host, node }: Located): number[] => {
    const rivals = reserved().flatMap(({ address, port }) => (address === node.address ? [port] : []));
    const used = new Set([...host.usedPorts, ...rivals]);
    return freePortsOf(platform.settings['first-port'], node.kind, used, host.report!.firstEphemeralPort);
  };
  // The entrances of a cluster share a port, so that one DNS name can stand for them. A port that no other cluster has
  // comes first, because it is also free on the hosts to which they may move.
  const entrances = located.filter(({ node }) => node.kind === entranceKindOf(request.spec));
  const present = entrancePortOf(request);
  const taken = new Set(
    [...platform.store.all(CLUSTERS).flatMap(({ nodes }) => nodes), ...reserved()].map(({ port }) => port),
  );
  const rankOf = (port: number): number => (port === present ? 0 : taken.has(port) ? 2 : 1);
  const candidatesOf = (each: Located): number[] =>
    entrances.includes(each) ? unusedOf(each).sort((a, b) => rankOf(a) - rankOf(b)) : unusedOf(each);
  const busy = new Set<string>();
  const probe = async (host: Host): Promise<void> => {
    const tried = located
      .filter((each) => each.host === host)
      .flatMap((each) => {
        const ports = candidatesOf(each).slice(0, located.length + SPARE_PORTS);
        return ports.flatMap((port) => allPortsOf({ kind: each.node.kind, port }));
      });
    const found = await platform.agents.send(host.name, { does: 'busy-ports', ports: [...new Set(tried)] });
    for (const port of found) busy.add(`${host.record.address}:${port}`);
  };
  // One at a time: agents that share an address would find each other's probes.
  for (const host of new Set(located.map((each) => each.host))) await probe(host);
  const freeOf = (each: Located): number[] => {
    const { address, kind } = each.node;
    return candidatesOf(each).filter((port) =>
      allPortsOf({ kind, port }).every((one) => !busy.has(`${address}:${one}`)),
    );
  };
  return () => {
    const choices = entrances.map(freeOf);
    const shared = present ?? choices.at(0)?.find((port) => choices.every((ports) => ports.includes(port)));
    return located.map((each) => {
      const { host: _, node, ...rest } = each;
      const free = freeOf(each);
      const port = free.find((one) => one === shared) ?? free.at(0);
      if (port === undefined) throw new Problem('unplaceable', `${node.host} has no free port for ${node.id}`);
      busy.add(`${node.address}:${port}`);
      return { ...rest, node: { ...node, port } };
    });
  };
}

/** The rules that these nodes break, and the losses that they would not survive. */
export function auditPlacement(
  platform: Platform,
  spec: ClusterSpec,
  nodes: readonly NodeRecord[],
): { violations: { rule: string; detail: string }[]; risks: string[] } {
  // A cordon concerns only new nodes.
  const hosts = inventoryOf(platform, { spec, nodes })
    .filter(({ report }) => report !== null)
    .map((host) => (host.isReady ? host : { ...host, isReady: host.state === 'ready' || host.state === 'cordoned' }));
  const placed = placedOf(spec, nodes, []);
  // Until all agents have reported, the capacity of their hosts is unknown.
  if (!placed.every(({ host }) => hosts.some(({ name }) => name === host))) return { violations: [], risks: [] };
  return { violations: violationsOf(hosts, spec.business, placed), risks: risksOf(hosts, placed) };
}

/** A retiring load balancer counts for no rule, or it could keep a repair from the only host that fits. */
function placedOf(spec: ClusterSpec, nodes: readonly NodeRecord[], masters: readonly string[]): PlacedNode[] {
  return activeNodesOf({ nodes }).map((node) => ({
    ...node,
    isMaster: masters.includes(node.id),
    chargeBytes: chargeOf(spec, node.kind),
  }));
}
