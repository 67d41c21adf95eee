/**
 * The kinds of drills, and the pure choice of their targets.
 *
 * Each kind offers sets of nodes. The first one that is safe and needs no warning is taken.
 */
import { Problem } from '../../../operations';
import type { Fault, NodeKind } from '../../agent';
import { whyNotWhole, type NodeState, type ClusterState } from './cluster-state';

interface Kind {
  readonly fault: Fault['kind'];
  readonly targetMs: number;
  /** The option that narrows the choice. */
  readonly takes?: 'group' | 'zone';
  readonly offers: (nodes: readonly NodeState[], request: DrillRequest) => NodeState[][];
}

export interface DrillRequest {
  readonly kind: KindName;
  readonly group?: number | undefined;
  readonly zone?: string | undefined;
  /** The nodes that a dry run has shown. */
  readonly nodes?: readonly string[] | undefined;
}

export interface DrillPlan {
  readonly fault: Fault['kind'];
  readonly targets: readonly NodeState[];
  /** The agent of each affected host gets one order. */
  readonly orders: readonly { readonly host: string; readonly nodes: readonly string[]; readonly fault: Fault }[];
  readonly warnings: readonly string[];
}

const masters: Kind['offers'] = (nodes, { group }) =>
  nodes.filter((node) => node.role === 'master' && node.group === (group ?? node.group)).map((node) => [node]);

const leader: Kind['offers'] = (nodes) => nodes.filter(({ role }) => role === 'leader').map((node) => [node]);

function each(kind: NodeKind): Kind['offers'] {
  return (nodes) => nodes.filter((node) => node.kind === kind).map((node) => [node]);
}

/** Zones with a master come first, because they test more. */
const zones: Kind['offers'] = (nodes, request) =>
  [...new Set([...masters(nodes, request).flat(), ...nodes].map(({ zone }) => zone))]
    .filter((zone) => zone === (request.zone ?? zone))
    .map((zone) => nodes.filter((node) => node.zone === zone));

/** Load balancers have no fault layer, and reach both sides. */
const zonesOfMasters: Kind['offers'] = (nodes, request) =>
  masters(nodes, request).map(([master]) =>
    nodes.filter(({ zone, kind }) => zone === master.zone && kind !== 'balancer'),
  );

const TABLE = {
  'server-kill': { fault: 'kill', targetMs: 12_000, takes: 'group', offers: masters },
  'server-hang': { fault: 'freeze', targetMs: 12_000, takes: 'group', offers: masters },
  'proxy-kill': { fault: 'kill', targetMs: 5000, offers: each('proxy') },
  'proxy-hang': { fault: 'freeze', targetMs: 5000, offers: each('proxy') },
  'config-leader-kill': { fault: 'kill', targetMs: 3000, offers: leader },
  'zone-loss': { fault: 'freeze', targetMs: 15_000, takes: 'zone', offers: zones },
  partition: { fault: 'partition', targetMs: 15_000, takes: 'group', offers: zonesOfMasters },
  'disk-full': { fault: 'disk-full', targetMs: 12_000, takes: 'group', offers: masters },
  'balancer-kill': { fault: 'crash', targetMs: 3000, offers: each('balancer') },
} as const satisfies Record<string, Kind>;

type KindName = keyof typeof TABLE;
export const KINDS: Readonly<Record<KindName, Kind>> = TABLE;
export const KIND_NAMES = Object.keys(TABLE) as KindName[];

/** @throws Problem invalid, refused, plan-changed */
export function planDrill(state: ClusterState, request: DrillRequest): DrillPlan {
  const { fault, takes, offers } = KINDS[request.kind];
  for (const option of ['group', 'zone'] as const)
    if (request[option] !== undefined && option !== takes)
      throw new Problem('invalid', `a drill of the kind ${request.kind} takes no ${option}`);
  const unsound = whyNotWhole(state, state);
  if (unsound !== null) refuse(unsound);
  if (state.isMoving) refuse('slots are moving');
  if (state.view.dualWrite !== null) refuse('a dual write is running');
  let offered = offers(state.nodes, request);
  if (offered.length === 0) refuse(`the cluster has no such target for ${request.kind}`);
  if (request.nodes !== undefined) {
    const shown = [...request.nodes].sort().join();
    offered = offered.filter((targets) => idsOf(targets).sort().join() === shown);
    if (offered.length === 0) throw new Problem('plan-changed', 'the nodes to hit are no longer those that were shown');
  }
  const plans = offered
    .filter((targets) => dangerOf(state, fault, targets) === null)
    .map((targets) => ({ fault, targets, warnings: warningsOf(state, fault, targets) }));
  if (plans.length === 0) refuse(dangerOf(state, fault, offered[0])!);
  const plan = plans.find(({ warnings }) => warnings.length === 0) ?? plans[0];
  return { ...plan, orders: ordersOf(state, fault, plan.targets) };
}

function dangerOf({ nodes, view }: ClusterState, fault: Fault['kind'], targets: readonly NodeState[]): string | null {
  const spared = nodes.filter((node) => !targets.includes(node));
  const count = (among: readonly NodeState[], kind: NodeKind): number =>
    among.filter((node) => node.kind === kind).length;
  for (const { group } of targets.filter(({ role }) => role === 'master')) {
    if (!spared.some((node) => node.group === group && node.role === 'replica'))
      return `group ${group} would have no replica in sync`;
    if (targets.length === 1 && view.slotsOf(group).length === 0) return `group ${group} has no slots to probe`;
  }
  if (2 * count(spared, 'config') <= count(nodes, 'config')) return 'the config servers would lose their quorum';
  if (count(spared, 'proxy') === 0) return 'no proxy would be left';
  if (fault !== 'crash' && count(targets, 'balancer') > 0 && count(spared, 'balancer') === 0)
    return 'no load balancer would be left';
  const shared = targets.find(({ address }) =>
    spared.some((node) => node.kind !== 'balancer' && node.address === address),
  );
  return fault === 'partition' && shared !== undefined
    ? `hosts of both sides share the address ${shared.address}`
    : null;
}

function warningsOf({ paused }: ClusterState, fault: Fault['kind'], targets: readonly NodeState[]): string[] {
  return targets.flatMap(({ role, group }) => {
    if (role !== 'master') return [];
    if (fault === 'disk-full')
      return [`Group ${group} refuses writes during the fault if it has appendonly or save points.`];
    return paused.includes(group) ? [`Group ${group} will not fail over: automatic failover is paused.`] : [];
  });
}

function ordersOf({ nodes }: ClusterState, kind: Fault['kind'], targets: readonly NodeState[]): DrillPlan['orders'] {
  const byHost = (side: readonly NodeState[], fault: Fault): DrillPlan['orders'] =>
    [...new Set(side.map(({ host }) => host))].map((host) => ({
      host,
      nodes: idsOf(side.filter((node) => node.host === host)),
      fault,
    }));
  if (kind !== 'partition') return byHost(targets, { kind });
  const others = nodes.filter((node) => node.kind !== 'balancer' && !targets.includes(node));
  const cutFrom = (side: readonly NodeState[]): Fault => ({
    kind,
    addresses: [...new Set(side.map(({ address }) => address))],
  });
  return [...byHost(targets, cutFrom(others)), ...byHost(others, cutFrom(targets))];
}

export function idsOf(nodes: readonly NodeState[]): string[] {
  return nodes.map(({ id }) => id);
}

function refuse(reason: string): never {
  throw new Problem('refused', `the drill is refused: ${reason}`);
}
