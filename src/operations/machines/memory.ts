/**
 * How the memory of machines is divided among their data nodes. These are pure functions.
 *
 * What always holds: no limit falls below what the data of its group need, unless the operator accepts evictions. Plans
 * avoid such a lack beforehand. If the data have grown meanwhile, the machine reports that it has promised too much.
 */
import { AUTO_BYTES_MAX, dataBytesIn, limitFor, MIB } from '../../base';
import { SLOT_COUNT } from '../../slots';
import { hostNamed, loadOf, membersOf, on, type Host, type Layout, type Seat } from './layout';

/** With less, `maxmemory auto` finds next to no room for data. */
export const NODE_BYTES_MIN = 256 * MIB;
/** Machines of one type differ by up to this factor, and so does one machine after an update of its kernel. */
export const SAME_SIZE = 1.02;
/** Data may grow by this factor until a new limit is in force. */
const GROWTH = 1.05;
/** The keys of a move are in two nodes until it ends. So a group that gives slots gives a sixteenth of its memory in advance. */
const KEPT_IN_MOVE = 15 / 16;
const NODE_SETTINGS = { 'repl-backlog-size': 16 * MIB };

/** The `maxmemory` of a data node with this `memory-limit`. */
export function roomIn(limitBytes: number): number {
  return Math.min(AUTO_BYTES_MAX, dataBytesIn(limitBytes, NODE_SETTINGS));
}

/** The bytes of a group that must survive a change; 0 if they are unknown. */
export function keptBytesOf({ mayEvict, sizes }: Layout, group: number): number {
  const size = sizes.get(group);
  if (size === undefined || (mayEvict && size.evicts)) return 0;
  return Math.min(GROWTH * size.usedBytes, size.maxBytes || Infinity);
}

/** The least `memory-limit` for a member of this group. */
export function needOf(layout: Layout, group: number): number {
  return Math.max(NODE_BYTES_MIN, limitFor(keptBytesOf(layout, group), NODE_SETTINGS));
}

/** Whether equal shares of a machine hold the data of its seats. */
export function holds(layout: Layout, host: Host, seats: readonly Seat[]): boolean {
  const own = on(seats, host.host);
  return own.every(({ group }) => needOf(layout, group) <= (SAME_SIZE * host.dataBytes) / own.length);
}

/**
 * The `memory-limit` of a data node. A replica must hold all that its master holds, so the fullest machine of a group
 * decides for all its members.
 * @param currentBytes the limit that the node has; null for a new one
 * @param slotCount the slots for which the group has keys
 */
export function limitOf(
  layout: Layout,
  seats: readonly Seat[],
  { group, host }: Seat,
  currentBytes: number | null,
  slotCount: number,
): number {
  const needBytes = layout.sizes.has(group) ? needOf(layout, group) : (currentBytes ?? NODE_BYTES_MIN);
  // A master that got more for its data would fill that too.
  const isMaster = on(membersOf(layout.members, group), host).some((member) => member.isMaster);
  const leastBytes = isMaster ? Math.min(needBytes, currentBytes ?? Infinity) : needBytes;
  if (group > layout.groups) return inMib(Math.max(leastBytes, currentBytes ?? 0));
  // The groups that stay need the memory of those that go before they can take their keys.
  const staying = seats.filter((seat) => seat.group <= layout.groups && !layout.gone.includes(seat.host));
  const shares = membersOf(staying, group).map((seat) => {
    const known = hostNamed(layout, seat.host);
    return known === undefined ? (currentBytes ?? Infinity) : 1 / loadOf(known, staying);
  });
  const shareBytes = Math.min(...shares);
  if (shareBytes === Infinity) return inMib(leastBytes);
  // A group gives its memory to the new groups as its slots leave.
  const keptBytes = layout.isMoving ? (KEPT_IN_MOVE * shareBytes * slotCount * layout.groups) / SLOT_COUNT : 0;
  return Math.max(
    inMib(leastBytes),
    MIB * Math.round(Math.max(shareBytes, Math.min(currentBytes ?? 0, keptBytes)) / MIB),
  );
}

function inMib(bytes: number): number {
  return MIB * Math.ceil(bytes / MIB);
}
