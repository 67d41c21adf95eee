/**
 * Decides a change of mode from the numbers of keys, and chooses the home. This is a pure function.
 *
 * A change moves no key, so it is made only if each key is already in the group where the new mode looks for it.
 */
import {
  GROUP_NONE,
  SLOT_COUNT,
  spread,
  type ClusterView,
  type DatabaseEntry,
  type DatabaseMode,
} from '../../../slots';
import { movesOf, weightOf } from '../moves/records';
import type { StateParts } from '../state/state-parts';
import { holdersOf, type KeyCounts } from './key-counts';
import type { DatabaseCommand, Home } from './records';

const HOLDERS_SHOWN = 8;

/** @param entry one with a change */
export function decideChange(state: StateParts, entry: DatabaseEntry, counts: KeyCounts): DatabaseCommand {
  const { view } = state;
  const { database } = entry;
  const { group, mode, version } = entry.change!;
  const holders = holdersOf(counts, database);
  const isInPlace = mode === 'whole' ? holders.length <= 1 : holders.length === 0 || view.soleOwner !== null;
  if (!isInPlace)
    return { does: 'abandon-mode-change', database, version, reason: choicesText(view, database, mode, counts) };
  const home = mode === 'whole' ? chooseHome(state, holders.at(0)?.group ?? group ?? null, holders.length > 0) : null;
  return { does: 'end-mode-change', database, viewVersion: view.version, home };
}

/** Two databases share a home, and then move together, only if the group with the keys has no other slot. */
function chooseHome(state: StateParts, wanted: number | null, hasKeys: boolean): Home {
  const { view } = state;
  const isFree = (slot: number): boolean => view.databases.at(slot).length === 0;
  const unowned = view.slotsOf(GROUP_NONE).filter(isFree);
  if (wanted !== null) {
    const slots = view.slotsOf(wanted);
    const slot = slots.find(isFree) ?? (hasKeys ? slots.at(0) : undefined);
    if (slot !== undefined) return { slot };
    // A later SLOTS SPREAD over all groups gives this slot to the same group.
    const ranges = spread(view.groups.filter(({ master }) => master !== null).map(({ id }) => id));
    const [from] = ranges.find(([, , group]) => group === wanted) ?? [0];
    const spare = unowned.find((each) => each >= from) ?? view.slotsOf(GROUP_NONE).at(0);
    if (spare !== undefined) return { slot: spare, newOwner: wanted };
  }
  const candidates = view.groups.flatMap(({ id }) => {
    const slots = view.slotsOf(id);
    const free = slots.filter(isFree);
    const weightPerHome = weightOf(movesOf(state), id) / (slots.length - free.length + 1);
    return free.length === 0 ? [] : [{ slot: free[0], weightPerHome }];
  });
  return { slot: candidates.sort((a, b) => b.weightPerHome - a.weightPerHome).at(0)?.slot ?? unowned[0] };
}

function choicesText(view: ClusterView, database: number, mode: DatabaseMode, counts: KeyCounts): string {
  const holders = holdersOf(counts, database);
  const places = holders.slice(0, HOLDERS_SHOWN).map(({ group, keys }) => `${keys} in group ${group}`);
  if (holders.length > HOLDERS_SHOWN) places.push('and more');
  let unused = 1;
  while (view.databases.entryOf(unused) !== null || holdersOf(counts, unused).length > 0) unused++;
  const via = view.groups.some(({ engine, master }) => engine === 'redis' && master !== null) ? ' --via <relay>' : '';
  const again = `'slotcache databases set ${database} ${mode}'`;
  return (
    `database ${database} has keys ${mode === 'whole' ? 'in several groups' : 'that would belong to other groups'} ` +
    `(${places.join(', ')}). Choose: ` +
    `(1) use an empty database: 'slotcache databases set ${unused} ${mode}', and end the application's URL with /${unused}; ` +
    `(2) delete the keys: FLUSHDB in database ${database} through a proxy, then ${again}; ` +
    `(3) keep them, if one group has room for all data: 'slotcache slots move 0-${SLOT_COUNT - 1} ${holders[0].group}${via}', ` +
    `then ${again}, then 'slotcache rebalance${via}'`
  );
}
