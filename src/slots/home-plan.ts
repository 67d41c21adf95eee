/**
 * Plans for clusters with whole databases. A home may outweigh hundreds of slots, cannot be divided, and is costly to
 * move. So the homes are placed first, and stay unless they alone overload a group. The other slots then fill the groups up.
 */
import { KIB, sum } from '../base';
import type { GroupShare, Move } from './plan';
import { SLOT_COUNT, type SlotId } from './slot-of';

/**
 * An ordinary slot counts as at least this large and this busy. Otherwise a few keys in a whole database would outweigh
 * all slots of a cluster that is still empty.
 */
const SLOT_BYTES_MIN = 16 * KIB;
const SLOT_LOAD_MIN = 256;
/** A home moves only if that lowers the fill of the fuller group by this part of a fair one. */
const GAIN_MIN = 0.1;

interface Holder extends GroupShare {
  /** The total size of its homes. */
  homeSize: number;
}

/** For how many slots each slot counts: a home by its bytes or its load, whichever gives more, and any other for one. */
export function slotCounts(homes: ReadonlySet<number>, bytes: readonly number[], load: readonly number[]): number[] {
  const meanOf = (values: readonly number[]): number =>
    sum(values.filter((_, slot) => !homes.has(slot))) / Math.max(1, SLOT_COUNT - homes.size);
  const slotBytes = Math.max(SLOT_BYTES_MIN, meanOf(bytes));
  const slotLoad = Math.max(SLOT_LOAD_MIN, meanOf(load));
  return Array.from({ length: SLOT_COUNT }, (_, slot) =>
    homes.has(slot) ? Math.floor(Math.max(1, bytes[slot] / slotBytes, load[slot] / slotLoad)) : 1,
  );
}

/**
 * @param sizes by slot
 * @param planRest gets the groups without their homes, weighted by the room that they have left
 */
export function planAroundHomes(
  groups: readonly GroupShare[],
  homes: ReadonlySet<number>,
  sizes: readonly number[],
  planRest: (groups: readonly GroupShare[]) => Move[],
): Move[] {
  if (homes.size === 0) return planRest(groups);
  const sizeOf = (slots: readonly SlotId[]): number => sum(slots, (slot) => sizes[slot]);
  const homesOf = ({ slots }: GroupShare): SlotId[] => slots.filter((slot) => homes.has(slot));
  const holders = groups.map((group): Holder => ({ ...group, homeSize: sizeOf(homesOf(group)) }));
  const takers = holders.filter(({ weight }) => weight > 0);
  const fairFill = sum(groups, ({ slots }) => sizeOf(slots)) / sum(groups, ({ weight }) => weight);
  const moves: Move[] = [];
  for (const source of holders) {
    for (const slot of homesOf(source).sort((a, b) => sizes[a] - sizes[b] || b - a)) {
      const size = sizes[slot];
      const target = takers.reduce((a, b) => (fillOf(b, size) < fillOf(a, size) ? b : a));
      const gain = fillOf(source, 0) - Math.max(fairFill, fillOf(target, size));
      // Many small homes can overload a group together, but a small one beside a giant is not worth its move.
      const matters = size * homes.size > GAIN_MIN * source.homeSize;
      if (source.weight > 0 && !(matters && gain > GAIN_MIN * fairFill)) continue;
      source.homeSize -= size;
      target.homeSize += size;
      moves.push({ slot, source: source.id, target: target.id });
    }
  }
  const rest = holders.map((holder) => ({ ...holder, slots: holder.slots.filter((slot) => !homes.has(slot)) }));
  const restSize = sum(rest, ({ slots }) => sizeOf(slots));
  return [...moves, ...planRest(restSize < 1 ? rest : weightedByRoom(rest, restSize))];
}

function fillOf({ homeSize, weight }: Holder, added: number): number {
  return (homeSize + added) / weight;
}

/** A group whose homes exceed its share gets nothing, and the shares of the others are computed without it. */
function weightedByRoom(holders: readonly Holder[], restSize: number): GroupShare[] {
  const open = holders.filter(({ weight }) => weight > 0);
  const total = restSize + sum(open, ({ homeSize }) => homeSize);
  const weights = sum(open, ({ weight }) => weight);
  const roomOf = ({ homeSize, weight }: Holder): number => Math.max(0, (total * weight) / weights - homeSize);
  if (open.every((each) => roomOf(each) > 0)) return holders.map((each) => ({ ...each, weight: roomOf(each) }));
  return weightedByRoom(
    holders.map((each) => (roomOf(each) > 0 ? each : { ...each, weight: 0 })),
    restSize,
  );
}
