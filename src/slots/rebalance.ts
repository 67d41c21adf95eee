/**
 * Rebalance: divides the slots of a view equally among its groups. plan.ts has the plans with weights and sizes.
 */
import { refuse, type GroupId } from './groups';
import { planByCount } from './plan';
import { SLOT_COUNT, type SlotId } from './slot-of';
import { GROUP_NONE, type ClusterView } from './view';
import type { SlotRange } from './view-text';

/** One slot changes its owner. If `source` is null, the slot has no owner yet, and there is no data to move. */
export interface Move {
  readonly slot: SlotId;
  readonly source: GroupId | null;
  readonly target: GroupId;
}

/**
 * The fewest moves after which all slots have an owner and the slot counts of groups differ by at most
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
