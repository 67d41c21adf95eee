/**
 * A request for placement, and the layout: which nodes of one cluster each host and each zone has so far.
 */
import type { NodeKind } from '../../agent';

export interface PlacementHost {
  readonly name: string;
  readonly zone: string;
  readonly business: string;
  /** Its agent polls, and it is not cordoned. */
  readonly isReady: boolean;
  readonly memoryBytes: number;
  readonly usedBytes: number;
  /** The memory that the nodes of all clusters reserve on it. */
  readonly chargedBytes: number;
  /** Shares from 0 to 1. */
  readonly cpuBusy: number;
  readonly networkBusy: number;
  /** For how many more nodes of each kind it has ports. */
  readonly freePorts: Readonly<Record<NodeKind, number>>;
}

export interface WantedNode {
  readonly id: string;
  readonly kind: NodeKind;
  readonly group: number;
  readonly isMaster: boolean;
  readonly chargeBytes: number;
  /** The only host that it may get. The rules still apply. */
  readonly pin?: string;
}

export interface PlacedNode extends WantedNode {
  readonly host: string;
  /** The memory that its process has now. */
  readonly usedBytes?: number;
}

export interface PlacementRequest {
  readonly hosts: readonly PlacementHost[];
  readonly business: string;
  /** The nodes of this cluster that stay. */
  readonly placed: readonly PlacedNode[];
  /** Nodes that go away after the new ones run. They count only for no-colocate and group-host-spread. */
  readonly leaving: readonly PlacedNode[];
  readonly wanted: readonly WantedNode[];
  /** Names of hosts that get no new node. */
  readonly avoid: readonly string[];
}

/** Nodes that stand in for each other, and so are spread: the members of a group, or all nodes of another kind. */
export type Family = NodeKind | number;

export function familyOf({ kind, group }: WantedNode): Family {
  return kind === 'server' ? group : kind;
}

/** Counts nodes. */
export class Tally {
  all = 0;
  masters = 0;
  readonly kinds: Record<NodeKind, number> = { config: 0, server: 0, proxy: 0, balancer: 0, mirror: 0 };
  private readonly groups = new Map<number, number>();

  count(node: WantedNode, change: 1 | -1): void {
    if (node.kind === 'server') this.groups.set(node.group, this.ofFamily(node) + change);
    if (node.isMaster) this.masters += change;
    this.kinds[node.kind] += change;
    this.all += change;
  }

  ofFamily(node: WantedNode): number {
    return node.kind === 'server' ? (this.groups.get(node.group) ?? 0) : this.kinds[node.kind];
  }
}

/** A host during planning. */
export class Site {
  /** The nodes that stay, and the new ones. */
  readonly nodes = new Tally();
  readonly leaving = new Tally();
  readonly added = new Tally();
  addedBytes = 0;

  /** @param zone shared by all sites of the zone */
  constructor(
    readonly host: PlacementHost,
    readonly zone: Tally,
    readonly isAvoided: boolean,
  ) {}

  add(node: WantedNode, change: 1 | -1 = 1): void {
    this.nodes.count(node, change);
    this.zone.count(node, change);
    this.added.count(node, change);
    this.addedBytes += change * node.chargeBytes;
  }

  remove(node: WantedNode): void {
    this.add(node, -1);
  }
}

export class Layout {
  /** The sites are sorted by name, so that the order of the request's hosts has no effect. */
  readonly sites: readonly Site[];
  readonly business: string;
  readonly zoneCount: number;
  /** The cluster as it will be. */
  readonly whole = new Tally();

  constructor({ hosts, business, placed, leaving, wanted, avoid }: PlacementRequest) {
    const zones = new Map(hosts.map(({ zone }) => [zone, new Tally()]));
    const sites = new Map(
      hosts.map((host) => [host.name, new Site(host, zones.get(host.zone)!, avoid.includes(host.name))]),
    );
    this.sites = [...sites.keys()].sort().map((name) => sites.get(name)!);
    this.business = business;
    this.zoneCount = zonesOf(hosts, business).length;
    for (const node of [...placed, ...wanted]) this.whole.count(node, 1);
    for (const node of leaving) sites.get(node.host)?.leaving.count(node, 1);
    for (const node of placed) {
      sites.get(node.host)?.nodes.count(node, 1);
      sites.get(node.host)?.zone.count(node, 1);
    }
  }
}

/** The zones that have a host of the business, ready or not. */
export function zonesOf(hosts: readonly PlacementHost[], business: string): string[] {
  return [...new Set(hosts.filter((host) => host.business === business).map(({ zone }) => zone))].sort();
}
