/**
 * How much data the machines hold in a shape, which shape would hold more, and why a change does not fit. These are pure
 * functions. Their layout must have all machines in `hosts`, also those that do not answer.
 */
import { sum } from '../../base';
import { bytesText } from '../../parts/documents';
import { GROUPS_MAX } from '../../slots';
import { groupsOf, hostNamed, loadOf, membersOf, type Host, type Layout } from './layout';
import { holds, keptBytesOf, needOf, NODE_BYTES_MIN, roomIn } from './memory';
import { settled, without } from './placement';

export type Shape = Pick<Layout, 'groups' | 'replicas'>;

/** A shape is worth its moves if it holds more by this factor. */
const GAIN_MIN = 1.2;
/** Of the shapes that are so near the best, the smallest is named. */
const NEAR_BEST = 0.95;
const NODES_PER_MACHINE_MAX = 16;
/** A move stops before its target is full, and slots differ in size. */
const FILL_MAX = 0.85;

/** Slots are spread evenly, so the smallest group decides. Returns 0 if a member finds no place. */
export function capacityOf(layout: Layout, { groups, replicas }: Shape = layout): number {
  const stays = (host: string): boolean => hostNamed(layout, host) !== undefined && !layout.draining.includes(host);
  const members = layout.members.filter(({ group, host }) => group <= groups && stays(host));
  const later = { ...layout, groups, replicas, members, isMoving: true };
  const { added, short } = without(later, []);
  if (short.length > 0) return 0;
  const seats = settled(later, [...members, ...added]);
  return groups * roomIn(1 / Math.max(...layout.hosts.map((host) => loadOf(host, seats))));
}

/** Returns a sentence if another number of groups would hold clearly more; else null. */
export function capacityAdvice(layout: Layout): string | null {
  const { draining, hosts, replicas } = layout;
  const present = capacityOf(layout);
  const mostBytes = sum(hosts, ({ dataBytes }) => dataBytes) / (replicas + 1);
  if (present === 0 || draining.length > 0) return null;
  const shapes: { groups: number; bytes: number }[] = [];
  let bestBytes = present;
  for (let nodes = 1; nodes <= NODES_PER_MACHINE_MAX; nodes++) {
    const groups = Math.min(GROUPS_MAX, Math.floor((nodes * hosts.length) / (replicas + 1)));
    // Not even equal shares of all memory would beat the best so far.
    if (groups <= layout.groups || NEAR_BEST * groups * roomIn(mostBytes / groups) <= bestBytes) continue;
    shapes.push({ groups, bytes: capacityOf(layout, { groups, replicas }) });
    bestBytes = Math.max(bestBytes, shapes.at(-1)!.bytes);
  }
  const best = shapes.find(({ bytes }) => bytes >= Math.max(GAIN_MIN * present, NEAR_BEST * bestBytes));
  if (best === undefined) return null;
  return `Memory lies idle: the cluster holds ${bytesText(present)}, and would hold ${bytesText(best.bytes)} after 'slotcache shape --groups ${best.groups}'.`;
}

/** Returns null if the machines can take this shape with all data. */
export function whyShapeFails(layout: Layout, shape: Shape): string | null {
  const { groups, replicas } = shape;
  const count = layout.hosts.length - layout.draining.length;
  // Members that go are a relief, and may be the remedy for a lack of machines.
  if (groups === layout.groups && replicas <= layout.replicas && replicas < count) return null;
  if (replicas >= count) return `${replicas} replicas need ${replicas + 1} machines, and the cluster has ${count}`;
  const bytes = capacityOf(layout, shape);
  const hasSurplus = groupsOf(layout).some((group) => membersOf(layout.members, group).length > layout.replicas + 1);
  if (bytes === 0 && hasSurplus)
    return 'a data node is moving to another machine, and takes room on both. Repeat this when the data nodes have moved';
  if (bytes === 0)
    return `the machines have no room for ${groups * (replicas + 1)} data nodes of at least ${bytesText(NODE_BYTES_MIN)}. Choose fewer groups, add a machine, or raise --memory-limit`;
  // Keys that move fill their target step by step, so it compresses them in time.
  const sizes = new Map(layout.sizes);
  for (const [group, size] of layout.sizes)
    sizes.set(group, { ...size, usedBytes: size.compressedBytes ?? size.usedBytes });
  const keptBytes = sum([...sizes.keys()], (group) => keptBytesOf({ ...layout, sizes }, group));
  const fits =
    groups === layout.groups ? without({ ...layout, replicas }, []).short.length === 0 : keptBytes <= FILL_MAX * bytes;
  if (fits) return null;
  return `the data need ${bytesText(keptBytes)} and some room to move, and this shape holds ${bytesText(bytes)}. Add a machine${orEvict(layout)}`;
}

/** Says in whole sentences why no machine takes a further member of this group, and what helps. */
export function lackOf(layout: Layout, group: number): { problem: string; remedy: string } {
  const staying = layout.hosts.filter(({ host }) => !layout.draining.includes(host));
  const taken = membersOf(layout.members, group).map(({ host }) => host);
  const free = staying.map(({ host }) => host).filter((host) => !taken.includes(host));
  const replicas = staying.length - free.length - 1;
  const fewer =
    replicas < 0
      ? ''
      : `, or keep fewer copies with 'slotcache shape --groups ${layout.groups} --replicas ${replicas}'`;
  if (free.length === 0)
    return { problem: `No machine is left for another member of group ${group}.`, remedy: `Add a machine${fewer}.` };
  return {
    problem: `Another member of group ${group} needs ${bytesText(needOf(layout, group))}, which ${free.slice(0, 3).join(' or ')} cannot spare.`,
    remedy: `Add a machine as large as the others${fewer}${orEvict(layout)}.`,
  };
}

/** What helps a machine that is too small, besides more memory. Fewer keys do not if even empty nodes would not fit. */
export function orLighten(layout: Layout, host: Host, nextStep = ''): string {
  return holds({ ...layout, sizes: new Map() }, host, layout.members)
    ? `${orEvict(layout)}${nextStep}`
    : `, or empty it with 'slotcache machines drain ${host.host}'`;
}

function orEvict(layout: Layout): string {
  const helps = !layout.mayEvict && groupsOf(layout).some((group) => layout.sizes.get(group)?.evicts);
  return helps ? ", or accept evictions with 'slotcache settings set move-may-evict 1'" : ', or delete keys';
}
