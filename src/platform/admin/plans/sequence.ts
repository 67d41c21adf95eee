/**
 * The order of the steps of a plan. The functions are pure.
 *
 * Capacity is added before any is taken away: memory grows first and shrinks last, and a node leaves only after its
 * successor works. Thus the steps that cannot be undone come as late as possible.
 */
import type { NodeKind } from '../../agent';
import { formatMemory } from '../../../base';
import { parseSlots } from '../../../slots';
import { certifying } from '../certificates/spec';
import { changedDirectives, needsRestart, tellsAddresses } from '../clusters/directives';
import type { ClusterSpec, NodeRecord } from '../clusters/records';
import { differencesOf } from '../clusters/spec';
import type { ModeChange, SlotTransfer, Step } from './plan';
import { groupsOf, type Shape } from './shape';

type Named = Pick<NodeRecord, 'id' | 'kind' | 'group'>;

export interface Change {
  readonly before: ClusterSpec;
  readonly spec: ClusterSpec;
  /** The present nodes. */
  readonly nodes: readonly NodeRecord[];
  readonly masters: readonly string[];
  readonly shape: Shape;
  readonly transfers: readonly SlotTransfer[];
  readonly modes: readonly ModeChange[];
  /** Whether the config servers must be told that the transfers may evict keys. */
  readonly allowsEviction?: boolean;
}

export const CHECK: Step = { does: 'check', text: 'write and read a key of each group, as a client' };
export const RESTRICT: Step = { does: 'restrict', text: 'give the admin and the applications separate users' };
const SHARE: Step = { does: 'share', text: 'give the config servers the settings of the spec' };
export const BACK_UP: Step<'back-up'> = { does: 'back-up', text: 'save an RDB file of each group' };

export function stepsOfCreation(
  shape: Shape,
  backup: { id: string; rules: readonly string[] } | null,
  modes: readonly ModeChange[],
): Step[] {
  const { newGroups: groups, wanted } = shape;
  return [
    ...starting(wanted),
    ...joining(ofKind(wanted, 'server')),
    { does: 'spread', groups, rules: backup?.rules ?? [], text: 'assign the slots to the groups' },
    ...awaiting(wanted),
    SHARE,
    RESTRICT,
    ...settingModes(modes),
    ...(backup === null ? [] : [{ does: 'restore', backup: backup.id, text: `load backup ${backup.id}` } as const]),
    ...binding(wanted),
    CHECK,
    ...(backup === null ? [] : [{ does: 'check-keys', text: 'check that no key was evicted' } as const]),
  ];
}

export function stepsOfChange(change: Change): Step[] {
  const { before, masters, modes, nodes, shape, spec, transfers } = change;
  const { goneGroups, leaving, makingRoom = [], wanted } = shape;
  const isEarly = ({ id }: Named): boolean => makingRoom.includes(id);
  const staying = nodes.filter((node) => !leaving.includes(node));
  const followers = (all: readonly Named[]): Named[] => ofKind(all, 'server', 'proxy', 'mirror');
  const hasNewConfigs = ofKind(wanted, 'config').length > 0;
  const announcing = (to: readonly Named[]): Step[] =>
    hasNewConfigs ? [{ does: 'configure', nodes: idsOf(to), text: 'give the nodes the list of config servers' }] : [];
  const isShrinking = spec.maxmemory < before.maxmemory;
  // The settings were judged with the larger `maxmemory`, so they come while the nodes have that one.
  const parts = [sharing(change), configuring(change, staying)];
  const resizing = (spec.maxmemory > before.maxmemory ? parts.reverse() : parts).flat();
  const restarted = restartedKinds(change);
  // A mode must be there before slots divide the database. Otherwise it may need the single group.
  const areModesFirst = transfers.length === 0 || spec.groups > 1;
  const steps = [
    ...certifying(before, spec, wanted),
    ...(areModesFirst ? settingModes(modes) : []),
    ...(isShrinking ? [] : resizing),
    ...adding(wanted.filter(isEarly)),
    ...leaving.filter(isEarly).flatMap((node) => retiring(node, shape)),
    ...adding(wanted.filter((node) => !isEarly(node))),
    ...announcing(followers([...nodes, ...wanted])),
    ...configuringProxies(change, staying),
    ...leaving
      .filter((node) => !isEarly(node) && !goneGroups.includes(node.group))
      .flatMap((node) => retiring(node, shape)),
    ...announcing(followers([...staying, ...wanted])),
    ...(ofKind(leaving, 'balancer').length > 0 ? announcingBalancers(spec, [...staying, ...wanted]) : []),
    ...(change.allowsEviction ? evicting(moving(transfers)) : moving(transfers)),
    ...goneGroups.flatMap((group) => dissolving(group, leaving)),
    ...(isShrinking ? resizing : []),
    ...stepsOfRestart(ofKind(staying, ...restarted), masters).slice(0, -1),
    ...(areModesFirst ? [] : settingModes(modes)),
  ];
  // Some fields concern only the admin, and need a task only to be stored.
  return steps.length + differencesOf(before, spec).length === 0 ? [] : [...steps, CHECK];
}

/** Config servers first, because a newer node may use commands that an older config server lacks. */
export function stepsOfRestart(nodes: readonly Named[], masters: readonly string[]): Step[] {
  const servers = ofKind(nodes, 'server');
  const inOrder = [
    ...ofKind(nodes, 'config'),
    ...servers.filter(({ id }) => !masters.includes(id)),
    ...servers.filter(({ id }) => masters.includes(id)),
    ...ofKind(nodes, 'proxy', 'balancer', 'mirror'),
  ];
  return [...inOrder.map(({ id }): Step => ({ does: 'restart', node: id, text: `restart ${id}` })), CHECK];
}

/** Proxies go first and data nodes last. Without config servers, no failover begins while the data nodes go. */
export function stepsOfDeletion(nodes: readonly Named[]): Step[] {
  return [ofKind(nodes, 'balancer', 'proxy', 'mirror'), ofKind(nodes, 'config'), ofKind(nodes, 'server')].flatMap(
    removing,
  );
}

/** An upgrade has this step too, because the config servers of an older cluster lack the settings of its spec. */
function sharing({ before, spec }: Change): Step[] {
  const fields = ['settings', 'proxy-settings'] as const;
  const isDue = (field: (typeof fields)[number]): boolean =>
    changedDirectives(field, before.release === spec.release ? before : {}, spec).length > 0;
  return fields.some(isDue) ? [SHARE] : [];
}

/** A replica never has less memory than its master, because it may become the master. */
function configuring({ before, masters, spec }: Change, staying: readonly NodeRecord[]): Step[] {
  const isResized = before.maxmemory !== spec.maxmemory;
  if (!isResized && changedDirectives('settings', before, spec).length === 0) return [];
  const what = isResized ? `maxmemory ${formatMemory(spec.maxmemory)} and the settings` : 'the settings';
  const roles = spec.maxmemory < before.maxmemory ? ['masters', 'replicas'] : ['replicas', 'masters'];
  return roles.flatMap((role): Step[] => {
    const nodes = idsOf(ofKind(staying, 'server')).filter((id) => masters.includes(id) === (role === 'masters'));
    return nodes.length === 0 ? [] : [{ does: 'configure', nodes, text: `give the ${role} ${what}` }];
  });
}

function restartedKinds({ before, spec }: Change): NodeKind[] {
  if (before.release !== spec.release || before.drills !== spec.drills) return ['config', 'server', 'proxy', 'mirror'];
  const kinds: NodeKind[] = needsRestart('settings', before, spec) ? ['server'] : [];
  return before.workers !== spec.workers || needsRestart('proxy-settings', before, spec) ? [...kinds, 'proxy'] : kinds;
}

/** Proxies that restart get their settings then, because only the new release may know them. */
function configuringProxies(change: Change, staying: readonly Named[]): Step[] {
  const { before, shape, spec } = change;
  if (restartedKinds(change).includes('proxy')) return [];
  if (changedDirectives('proxy-settings', before, spec).length > 0)
    return [{ does: 'configure', nodes: idsOf(ofKind(staying, 'proxy')), text: 'give the proxies the settings' }];
  // This also comes before a load balancer leaves, so that a rollback announces that one again.
  const balancers = ofKind<Named>([...shape.wanted, ...shape.leaving], 'balancer');
  return balancers.length > 0 || before['dns-name'] !== spec['dns-name'] ? announcingBalancers(spec, staying) : [];
}

function announcingBalancers(spec: ClusterSpec, nodes: readonly Named[]): Step[] {
  const text = 'give the proxies the addresses for clients of Cluster and Sentinel';
  return tellsAddresses(spec) ? [{ does: 'configure', nodes: idsOf(ofKind(nodes, 'proxy')), text }] : [];
}

function adding(nodes: readonly Named[]): Step[] {
  return [...starting(nodes), ...joining(nodes), ...awaiting(nodes), ...binding(nodes)];
}

export function starting(nodes: readonly Named[]): Step[] {
  return nodes.length === 0 ? [] : [{ does: 'start', nodes: idsOf(nodes), text: `start ${listed(nodes)}` }];
}

function awaiting(nodes: readonly Named[]): Step[] {
  return nodes.length === 0
    ? []
    : [{ does: 'await', nodes: idsOf(nodes), text: 'wait until they are ready and in sync' }];
}

export function removing(nodes: readonly Named[]): Step[] {
  return nodes.length === 0 ? [] : [{ does: 'remove', nodes: idsOf(nodes), text: `remove ${listed(nodes)}` }];
}

function joining(nodes: readonly Named[]): Step[] {
  const join = (some: readonly Named[], what: string): Step => ({
    does: 'join',
    nodes: idsOf(some),
    text: `add ${listed(some)} to ${what}`,
  });
  return [
    ...ofKind(nodes, 'config').map((node) => join([node], 'the control plane')),
    ...groupsOf(nodes).map((group) => join(ofGroup(nodes, group), `group ${group}`)),
  ];
}

function binding(nodes: readonly Named[]): Step[] {
  const proxies = ofKind(nodes, 'proxy');
  return proxies.length === 0
    ? []
    : [{ does: 'bind', nodes: idsOf(proxies), text: `send clients to ${listed(proxies)}` }];
}

function retiring(node: NodeRecord, { wanted }: Shape): Step[] {
  const { group, id, kind } = node;
  if (kind === 'balancer')
    return [{ does: 'retire', node: id, text: `retire ${id}; it stays until its clients have left` }];
  const successor = wanted.find(({ replaces }) => replaces === id)?.id ?? '';
  const text = `take ${id} out of ${kind === 'server' ? `group ${group}` : 'the control plane'}`;
  const preparations: Record<typeof kind, Step[]> = {
    config: [{ does: 'leave', nodes: [id], successor, text }],
    server: [{ does: 'leave', nodes: [id], successor, text }],
    mirror: [],
    proxy: [
      { does: 'drain', node: id, text: `drain ${id}` },
      { does: 'unbind', nodes: [id], text: `send no clients to ${id}` },
    ],
  };
  return [...preparations[kind], ...removing([node])];
}

function dissolving(group: number, leaving: readonly Named[]): Step[] {
  const members = ofGroup(leaving, group);
  return [{ does: 'leave', nodes: idsOf(members), successor: '', text: `delete group ${group}` }, ...removing(members)];
}

function settingModes(modes: readonly ModeChange[]): Step[] {
  return modes.map((change) => ({
    does: 'set-mode',
    ...change,
    text: `make database ${change.database} ${change.to}`,
  }));
}

function moving(transfers: readonly SlotTransfer[]): Step[] {
  const parts = transfers.map(({ from, slots, to }) => `${parseSlots(slots).length} from group ${from} to ${to}`);
  const text = `move slots: ${parts.length > 6 ? `${parts.slice(0, 5).join(', ')} and more` : parts.join(', ')}`;
  return transfers.length === 0 ? [] : [{ does: 'move-slots', transfers, text }];
}

function ofKind<Node extends Named>(nodes: readonly Node[], ...kinds: readonly NodeKind[]): Node[] {
  return nodes.filter(({ kind }) => kinds.includes(kind));
}

function ofGroup(nodes: readonly Named[], group: number): Named[] {
  return ofKind(nodes, 'server').filter((node) => node.group === group);
}

function idsOf(nodes: readonly Named[]): string[] {
  return nodes.map(({ id }) => id);
}

function listed(nodes: readonly Named[]): string {
  return nodes.length > 3 ? `${nodes.length} nodes` : idsOf(nodes).join(', ');
}

function evicting(moves: readonly Step[]): Step[] {
  return [
    { does: 'allow-eviction', isAllowed: true, text: 'let groups evict keys to take slots' },
    ...moves,
    { does: 'allow-eviction', isAllowed: false, text: 'stop groups from evicting keys to take slots' },
  ];
}
