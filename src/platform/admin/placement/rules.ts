/**
 * The rules of placement, and the score that chooses among the hosts that they allow.
 *
 * A rule judges one more node on one host. So a violation that exists blocks only a node that would make it worse.
 * Each rule is an upper limit: the order in which nodes are added does not change whether a plan is valid.
 */
import { Layout, type PlacedNode, type PlacementHost, type Site, type WantedNode } from './layout';

const MEMORY_PERCENT_MAX = 90;

interface Rule {
  readonly code: string;
  allows(node: WantedNode, site: Site, layout: Layout): boolean;
  /** Absent if the rule concerns only new nodes. */
  describe?(node: WantedNode, site: Site, layout: Layout): string;
}

/** A refusal counts each host under the first rule that excludes it. So the rules that a user can least change are first. */
const RULES: readonly Rule[] = [
  { code: 'pin', allows: ({ pin }, { host }) => pin === undefined || pin === host.name },
  {
    code: 'isolation',
    allows: (_, { host }, { business }) => host.business === business,
    describe: ({ id }, { host }) => `${id} is on host ${host.name}, which belongs to the business ${host.business}`,
  },
  { code: 'avoid', allows: (_, { isAvoided }) => !isAvoided },
  {
    code: 'host-state',
    allows: (_, { host }) => host.isReady,
    describe: ({ id }, { host }) => `${id} is on host ${host.name}, which is not ready`,
  },
  {
    code: 'no-colocate',
    allows: ({ kind }, { nodes: { kinds: staying }, leaving: { kinds: leaving } }) =>
      kind === 'server'
        ? staying.proxy + staying.balancer + leaving.proxy + leaving.balancer === 0
        : !isFront(kind) || staying.server + leaving.server === 0,
    describe: (_, { host }) => `host ${host.name} has a data node beside a proxy or load balancer`,
  },
  {
    code: 'group-host-spread',
    allows: (node, { nodes, leaving }) => node.kind !== 'server' || nodes.ofFamily(node) + leaving.ofFamily(node) === 0,
    describe: (node, { host }) => `host ${host.name} has several ${familyName(node)}`,
  },
  {
    code: 'group-zone-spread',
    allows: (node, { zone }, layout) => node.kind !== 'server' || zone.ofFamily(node) < zoneLimit(node, layout),
    describe: describeZone,
  },
  {
    code: 'config-three-zones',
    allows: (node, site, layout) => node.kind !== 'config' || isSpread(node, site, layout),
    describe: describeSpread,
  },
  {
    code: 'proxy-spread',
    allows: (node, site, layout) => !isFront(node.kind) || isSpread(node, site, layout),
    describe: describeSpread,
  },
  {
    code: 'mem-alloc-90',
    allows: (node, { host, addedBytes }) => fits(host, host.chargedBytes + addedBytes + node.chargeBytes),
    describe: (_, { host }) => `more than ${MEMORY_PERCENT_MAX} % of the memory of host ${host.name} is reserved`,
  },
  {
    code: 'mem-used-90',
    allows: (node, { host, addedBytes }) => fits(host, host.usedBytes + addedBytes + node.chargeBytes),
    describe: (_, { host }) => `more than ${MEMORY_PERCENT_MAX} % of the memory of host ${host.name} is in use`,
  },
  { code: 'port-free', allows: ({ kind }, { host, added }) => added.kinds[kind] < host.freePorts[kind] },
];

/** The code of the first rule that keeps the node from the site; null if there is none. */
export function violatedRule(node: WantedNode, site: Site, layout: Layout): string | null {
  for (const rule of RULES) if (!rule.allows(node, site, layout)) return rule.code;
  return null;
}

export interface Violation {
  readonly rule: string;
  readonly detail: string;
}

/** The rules that the nodes of one cluster break where they run. */
export function violationsOf(
  hosts: readonly PlacementHost[],
  business: string,
  nodes: readonly PlacedNode[],
): Violation[] {
  const layout = new Layout({ hosts, business, placed: [], leaving: [], wanted: nodes, avoid: [] });
  const found = new Map<string, string>();
  for (const placed of nodes) {
    // The figures of the host include this node already.
    const node = { ...placed, chargeBytes: 0 };
    const site = layout.sites.find(({ host }) => host.name === node.host);
    if (site === undefined) {
      found.set(`${node.id} is on host ${node.host}, which is unknown`, 'host-state');
      continue;
    }
    for (const rule of RULES) {
      if (rule.describe && !rule.allows(node, site, layout)) found.set(rule.describe(node, site, layout), rule.code);
    }
    site.add(node);
  }
  return [...found].map(([detail, rule]) => ({ rule, detail }));
}

/** Whether clients connect to this kind of node. */
export function isFront(kind: WantedNode['kind']): boolean {
  return kind === 'proxy' || kind === 'balancer';
}

/** Whole numbers, so that exactly 90 % passes. */
function fits(host: PlacementHost, bytes: number): boolean {
  return bytes * 100 <= host.memoryBytes * MEMORY_PERCENT_MAX;
}

function isSpread(node: WantedNode, { nodes, zone }: Site, layout: Layout): boolean {
  return nodes.ofFamily(node) === 0 && zone.ofFamily(node) < zoneLimit(node, layout);
}

/** How many nodes of a family one zone may have. Config servers must keep a majority without any one zone. */
function zoneLimit(node: WantedNode, { whole, zoneCount }: Layout): number {
  const size = whole.ofFamily(node);
  if (node.kind === 'config') return Math.max(1, Math.floor((size - 1) / 2));
  return Math.ceil(size / Math.max(1, zoneCount));
}

function describeZone(node: WantedNode, { host }: Site, layout: Layout): string {
  return `zone ${host.zone} has more than ${zoneLimit(node, layout)} of the ${layout.whole.ofFamily(node)} ${familyName(node)}`;
}

function describeSpread(node: WantedNode, site: Site, layout: Layout): string {
  if (site.nodes.ofFamily(node) === 0) return describeZone(node, site, layout);
  return `host ${site.host.name} has several ${familyName(node)}`;
}

function familyName({ kind, group }: WantedNode): string {
  const names = { config: 'config servers', proxy: 'proxies', balancer: 'load balancers', mirror: 'mirrors' };
  return kind === 'server' ? `members of group ${group}` : names[kind];
}

const SERVER_WEIGHTS = { memory: 39, cpu: 17, network: 5, zone: 22, host: 17 };
const OTHER_WEIGHTS = { memory: 11, cpu: 39, network: 22, zone: 22, host: 6 };
/** No difference in load keeps a load balancer from the host of a proxy. */
const BALANCER_WEIGHTS = { memory: 4, cpu: 14, network: 8, zone: 8, host: 66 };

/** The reasons for a score, each from 0 (bad) to 1. */
export function partsOf(node: WantedNode, { host, nodes, zone, addedBytes }: Site): typeof SERVER_WEIGHTS {
  const bytes = Math.max(host.chargedBytes, host.usedBytes) + addedBytes + node.chargeBytes;
  const full = (bytes * 100) / Math.max(1, host.memoryBytes * MEMORY_PERCENT_MAX);
  return {
    // The other kinds leave the hosts with much free memory to the data nodes.
    memory: node.kind === 'server' ? 1 - full : full,
    cpu: 1 - host.cpuBusy,
    network: 1 - host.networkBusy,
    zone: 1 / (1 + (node.isMaster ? zone.masters : zone.kinds[node.kind])),
    // A host with a proxy or a load balancer is lost to the data nodes, so those two share hosts.
    host: isFront(node.kind)
      ? nodes.kinds.proxy + nodes.kinds.balancer > 0
        ? 1
        : 0.5 / (1 + nodes.all)
      : 1 / (1 + nodes.all),
  };
}

/** Returns how well the host suits the node, from 0 to 100. */
export function scoreOf(node: WantedNode, site: Site): number {
  const { memory, cpu, network, zone, host } = partsOf(node, site);
  const weight = node.kind === 'server' ? SERVER_WEIGHTS : node.kind === 'balancer' ? BALANCER_WEIGHTS : OTHER_WEIGHTS;
  return memory * weight.memory + cpu * weight.cpu + network * weight.network + zone * weight.zone + host * weight.host;
}
