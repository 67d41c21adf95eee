/**
 * Requests for the planner, and a second text of its rules that shares no code with it.
 */
import {
  place,
  type PlacedNode,
  type PlacementHost,
  type PlacementRequest,
  type WantedNode,
} from '../../../src/platform/admin/placement';
import type { NodeKind } from '../../../src/platform/agent';

export const MIB = 2 ** 20;

export function host(name: string, zone: string, more: Partial<PlacementHost> = {}): PlacementHost {
  const load = { usedBytes: 0, chargedBytes: 0, cpuBusy: 0, networkBusy: 0 };
  return {
    name,
    zone,
    business: 'shared',
    isReady: true,
    memoryBytes: 1000 * MIB,
    ...load,
    freePorts: ports(99),
    ...more,
  };
}

export function ports(count: number): PlacementHost['freePorts'] {
  return { config: count, server: count, proxy: count, balancer: count, mirror: count };
}

/** a1, b1, c1, a2 … */
export function grid(perZone: number, more: Partial<PlacementHost> = {}): PlacementHost[] {
  return Array.from({ length: 3 * perZone }, (_, i) =>
    host(`${'abc'[i % 3]}${Math.floor(i / 3) + 1}`, 'abc'[i % 3], more),
  );
}

export function nodes(kind: NodeKind, count: number, group = 0, mib = 100): WantedNode[] {
  return Array.from({ length: count }, (_, i) => ({
    id: `${kind}-${group}-${i}`,
    kind,
    group,
    isMaster: kind === 'server' && i === 0,
    chargeBytes: mib * MIB,
  }));
}

export function on(kind: NodeKind, hosts: string, group = 0): PlacedNode[] {
  const names = hosts.split(' ');
  return nodes(kind, names.length, group).map((node, i) => ({ ...node, id: `old-${node.id}`, host: names[i] }));
}

export function request(
  hosts: PlacementHost[],
  wanted: WantedNode[],
  more: Partial<PlacementRequest> = {},
): PlacementRequest {
  return { hosts, business: 'shared', placed: [], leaving: [], wanted, avoid: [], ...more };
}

export function hostsOf(asked: PlacementRequest): string[] {
  const result = place(asked);
  if ('refusal' in result) throw new Error(JSON.stringify(result));
  return result.placements.map((placement) => placement.host);
}

export function refusalOf(asked: PlacementRequest) {
  const result = place(asked);
  if (!('refusal' in result)) throw new Error(JSON.stringify(result));
  return result.refusal;
}

/** Whether the first wanted nodes may be on these hosts. */
export function isValid(
  { hosts, business, placed, leaving, wanted, avoid }: PlacementRequest,
  names: string[],
): boolean {
  const added = names.map((name, i) => ({ ...wanted[i], host: name }));
  const hostOf = (node: PlacedNode) => hosts.find(({ name }) => name === node.host)!;
  const zones = new Set(hosts.filter((each) => each.business === business).map(({ zone }) => zone)).size;
  return added.every((node) => {
    const at = hostOf(node);
    const isHere = (other: PlacedNode) => other.host === node.host;
    const isPeer = (other: WantedNode) => other.kind === node.kind && other.group === node.group;
    const kindsHere = [...placed, ...leaving, ...added].filter(isHere).map(({ kind }) => kind);
    const peers = [...placed, ...added].filter(isPeer);
    const size = [...placed, ...wanted].filter(isPeer).length;
    const inZone = peers.filter((peer) => hostOf(peer).zone === at.zone).length;
    const bytes = added.filter(isHere).reduce((sum, { chargeBytes }) => sum + chargeBytes, 0);
    const isMixed = kindsHere.includes('server') && (kindsHere.includes('proxy') || kindsHere.includes('balancer'));
    return (
      at.isReady &&
      at.business === business &&
      !avoid.includes(at.name) &&
      (node.pin ?? at.name) === at.name &&
      (node.kind === 'config' || !isMixed) &&
      [...peers, ...(node.kind === 'server' ? leaving.filter(isPeer) : [])].filter(isHere).length === 1 &&
      (node.kind === 'config'
        ? inZone === 1 || size - inZone > size / 2
        : inZone <= Math.ceil(size / Math.min(zones, size))) &&
      10 * (Math.max(at.usedBytes, at.chargedBytes) + bytes) <= 9 * at.memoryBytes &&
      added.filter((other) => isHere(other) && other.kind === node.kind).length <= at.freePorts[node.kind]
    );
  });
}
