/**
 * Plans: which slots must move so that each group has its share of slots, bytes or load. They only compute.
 *
 * A share is total × weight ÷ sum of weights. Only groups above their share give, and only groups below it receive, so no
 * slot moves twice. A group gives its highest slots among equal ones, and ties go to the lower group number. Thus a plan
 * depends only on its input, and ranges stay long.
 */
import { refuse, type GroupId } from './groups';
import { SLOT_COUNT, type SlotId } from './slot-of';
import { GROUP_NONE, type ClusterView } from './view';
import type { SlotRange } from './view-text';

export interface GroupShare {
  readonly id: GroupId;
  /** 0 or more; at least one must be positive. */
  readonly weight: number;
  /** In ascending order. */
  readonly slots: readonly SlotId[];
}

/** Slots that move together. */
export interface Batch {
  readonly source: number;
  readonly target: number;
  readonly slots: SlotId[];
  bytes: number;
}

/** Smaller deviations from a share are not worth a move. */
const TOLERANCE = 0.03;
/** Without this margin, rounding could put every group above its share. */
const ROUNDING = 1e-9;

/**
 * The fewest moves after which each group has its share of the slots, rounded down or up.
 * @param unowned slots without an owner, which are handed out first
 */
export function planByCount(groups: readonly GroupShare[], unowned: readonly SlotId[] = []): Move[] {
  const total = groups.reduce((sum, { slots }) => sum + slots.length, unowned.length);
  const goals = sharesOf(groups, total).map((share, i) => ({ ...groups[i], share, count: Math.floor(share) }));
  const surplusOf = ({ slots, count }: (typeof goals)[number]): number => slots.length - count;
  goals.sort((a, b) => surplusOf(b) - surplusOf(a) || a.id - b.id);
  // Shares are rounded up where a slot can then stay.
  let spare = goals.reduce((rest, { count }) => rest - count, total);
  for (const goal of goals) if (goal.count < goal.share && spare-- > 0) goal.count++;
  const released = [
    ...unowned.map((slot) => ({ slot, source: null })),
    ...goals.flatMap(({ count, id, slots }) => slots.slice(count).map((slot) => ({ slot, source: id }))),
  ];
  return goals.flatMap((goal) =>
    released.splice(0, Math.max(0, -surplusOf(goal))).map((each) => ({ ...each, target: goal.id })),
  );
}

/**
 * Moves after which each group has about its share of the sizes. Neither side of a move passes its share by more than
 * half of the slot, except that a group of weight 0 gives all.
 * @param sizes by slot
 */
export function planBySize(groups: readonly GroupShare[], sizes: ArrayLike<number>): Move[] {
  const sizeOf = (slots: readonly SlotId[]): number => slots.reduce((sum, slot) => sum + sizes[slot], 0);
  const total = sizeOf(groups.flatMap(({ slots }) => slots));
  if (total === 0) return planByCount(groups);
  const all = sharesOf(groups, total).map((share, i) => ({
    ...groups[i],
    share,
    surplus: sizeOf(groups[i].slots) - share,
  }));
  const donors = all
    .filter(({ surplus, weight }) => surplus > total * ROUNDING || weight === 0)
    .sort((a, b) => b.surplus - a.surplus);
  const receivers = all.filter((group) => !donors.includes(group));
  const isUneven = all.some(({ share, surplus }) => Math.abs(surplus) > TOLERANCE * share);
  const moves: Move[] = [];
  for (const donor of donors) {
    for (const slot of [...donor.slots].sort((a, b) => sizes[b] - sizes[a] || b - a)) {
      const size = sizes[slot];
      const receiver = receivers.reduce((a, b) => (b.surplus < a.surplus ? b : a));
      const isGain = isUneven && size > 0 && size < 2 * Math.min(donor.surplus, -receiver.surplus);
      if (!isGain && donor.weight > 0) continue;
      donor.surplus -= size;
      receiver.surplus += size;
      moves.push({ slot, source: donor.id, target: receiver.id });
    }
  }
  return moves;
}

/** Groups the moves of owned slots. A batch exceeds `bytesMax` only if it has one slot. */
export function batchesOf(
  moves: readonly Move[],
  bytes: ArrayLike<number>,
  slotsMax: number,
  bytesMax: number,
): Batch[] {
  const batches: Batch[] = [];
  const open = new Map<string, Batch>();
  for (const { slot, source, target } of [...moves].sort((a, b) => a.slot - b.slot)) {
    if (source === null) continue;
    let batch = open.get(`${source} ${target}`);
    if (batch === undefined || batch.slots.length >= slotsMax || batch.bytes + bytes[slot] > bytesMax) {
      batches.push((batch = { source, target, slots: [], bytes: 0 }));
      open.set(`${source} ${target}`, batch);
    }
    batch.slots.push(slot);
    batch.bytes += bytes[slot];
  }
  return batches;
}

function sharesOf(groups: readonly GroupShare[], total: number): number[] {
  const weights = groups.reduce((sum, { weight }) => sum + weight, 0);
  return groups.map(({ weight }) => (total * weight) / weights);
}

/** One slot changes its owner. If `source` is null, the slot has no owner yet, and there is no data to move. */
export interface Move {
  readonly slot: SlotId;
  readonly source: GroupId | null;
  readonly target: GroupId;
}

/**
 * Divides the slots of a view equally among its groups.
 * Returns the fewest moves after which all slots have an owner and the slot counts of groups differ by at most
 * one. Empty if no group has a master.
 */
export function planRebalance(view: ClusterView): Move[] {
  const groups = view.groups.filter(({ master }) => master !== null);
  return planByCount(
    groups.map(({ id }) => ({ id, weight: 1, slots: view.slotsOf(id) })),
    view.slotsOf(GROUP_NONE),
  );
}

/** Divides all slots into one range per group, as equal as possible, in the given order. @throws CacheError BAD_VIEW */
export function spread(groups: readonly number[]): SlotRange[] {
  if (groups.length === 0 || groups.length > SLOT_COUNT) refuse(`slots can be divided among 1 to ${SLOT_COUNT} groups`);
  if (new Set(groups).size !== groups.length) refuse('a group is listed twice');
  const bound = (index: number): number => Math.floor((index * SLOT_COUNT) / groups.length);
  return groups.map((group, index) => [bound(index), bound(index + 1) - 1, group]);
}
