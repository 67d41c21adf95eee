/**
 * Gives new nodes their hosts, by the placement planner, and their ports.
 */
import { chargeOf } from '../clusters/node-spec';
import { allPortsOf, freePortsOf } from '../clusters/ports';
import type { ClusterSpec, NodeRecord } from '../clusters/records';
import { inventoryOf, type Host } from '../hosts/inventory';
import { place, risksOf, violationsOf, type PlacedNode } from '../placement';
import type { Platform } from '../platform';
import { Problem } from '../problem';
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
}

/** A node with a host, whose port is still 0. */
export interface Located extends AddedNode {
  readonly host: Host;
}

/** @throws Problem unplaceable */
export function chooseHosts(platform: Platform, request: HostRequest): Located[] {
  const { avoid, leaving, masters, nodes, spec, wanted } = request;
  if (wanted.length === 0) return [];
  const known = inventoryOf(platform, { spec, nodes });
  const unfit = known.flatMap((host) => whyUnfit(host, spec, 'balancer') ?? []);
  const hosts = known.map((host) => ({
    ...host,
    isReady: host.isReady && whyUnfit(host, spec, 'server') === null,
    freePorts: {
      ...host.freePorts,
      ...(whyUnfit(host, spec, 'balancer') !== null && { balancer: 0 }),
      ...(host.report?.runsMirrors !== true && { mirror: 0 }),
    },
  }));
  const result = place({
    hosts,
    business: spec.business,
    placed: placedOf(spec, nodes, masters).filter(({ id }) => !leaving.some((node) => node.id === id)),
    leaving: placedOf(spec, leaving, masters),
    wanted: wanted.map((node) => ({ ...node, chargeBytes: chargeOf(spec, node.kind) })),
    avoid,
  });
  if ('refusal' in result) {
    const { evaluated, filtered, hints, node } = result.refusal;
    const reasons = Object.entries(filtered).map(([rule, count]) => `${count} by ${rule}`);
    const message = `no host can take ${node}: of ${evaluated} hosts, ${reasons.join(', ') || 'none'} were ruled out`;
    throw new Problem('unplaceable', message, { ...result.refusal, hints: [...unfit.slice(0, 3), ...hints] });
  }
  return wanted.map(({ group, id, isMaster, kind, number }) => {
    const { alternates, host: name, parts, score } = result.placements.find(({ node }) => node === id)!;
    const host = known.find((each) => each.name === name)!;
    const node = { id, kind, number, group, host: name, zone: host.zone, address: host.record.address, port: 0 };
    return { node, isMaster, score, parts, alternates, host };
  });
}

/**
 * Asks the agents which ports other programs use. Resolves with a function that assigns the ports. It is separate so
 * that the caller can assign and reserve them without waiting in between.
 * @param reserved nodes of other plans that may still run
 */
export async function probePorts(
  platform: Platform,
  located: readonly Located[],
  reserved: () => readonly NodeRecord[],
): Promise<() => AddedNode[]> {
  const candidatesOf = ({ host, node }: Located): number[] => {
    const rivals = reserved().flatMap(({ address, port }) => (address === node.address ? [port] : []));
    const used = new Set([...host.usedPorts, ...rivals]);
    return freePortsOf(platform.settings['first-port'], node.kind, used, host.report!.firstEphemeralPort);
  };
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
  return () =>
    located.map((each) => {
      const { host: _, node, ...rest } = each;
      const isFree = (port: number): boolean =>
        allPortsOf({ kind: node.kind, port }).every((one) => !busy.has(`${node.address}:${one}`));
      const port = candidatesOf(each).find(isFree);
      if (port === undefined) throw new Problem('unplaceable', `${node.host} has no free port for ${node.id}`);
      busy.add(`${node.address}:${port}`);
      return { ...rest, node: { ...node, port } };
    });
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
  if (!nodes.every(({ host }) => hosts.some(({ name }) => name === host))) return { violations: [], risks: [] };
  return { violations: violationsOf(hosts, spec.business, placed), risks: risksOf(hosts, placed) };
}

function placedOf(spec: ClusterSpec, nodes: readonly NodeRecord[], masters: readonly string[]): PlacedNode[] {
  return nodes.map((node) => ({
    ...node,
    isMaster: masters.includes(node.id),
    chargeBytes: chargeOf(spec, node.kind),
  }));
}
