/**
 * Turns the requests that move slots into plans, and those into commands for the log.
 */
import { groupBy, MIB, sum } from '../../../base';
import {
  batchesOf,
  parseSlots,
  planAroundHomes,
  planByCount,
  planBySize,
  SLOT_COUNT,
  slotCounts,
  slotsText,
  whyDivided,
  type ClusterView,
  type GroupShare,
  type Move,
} from '../../../slots';
import type { RebalancePlanReply } from '../api/reply-types';
import { countKeys } from '../databases/key-counts';
import type { ConfigState } from '../state/state';
import { refuse, requireGroup } from '../state/state-parts';
import { basisOf } from './changes';
import type { MoveContext } from './context';
import { movesOf, weightOf, type PlannedMove } from './records';

export const MEASURES = ['slots', 'bytes', 'load'] as const;
export type Measure = (typeof MEASURES)[number];

export interface SlotMeasures {
  /** The estimated bytes of each slot, and its commands in the last minutes. */
  readonly bytes: readonly number[];
  readonly load: readonly number[];
  /** The lowest `maxmemory` of all masters; Infinity if none has one. */
  readonly maxmemoryMin: number;
}

/** A master samples keys of so many slots for one command, which takes about a millisecond. */
const SLOTS_PER_QUESTION = 32;
const MEASURE_MS_MAX = 1500;
/** A target cannot evict the keys that are arriving. If they filled it, its clients would get OOM. */
const BATCH_SHARE_MAX = 1 / 4;

/** Asks the masters. A slot of stock servers, or of a master that does not answer, gets an equal share of its group's memory. */
export function measureSlots(context: MoveContext, done: (measures: SlotMeasures) => void): void {
  const { state, world } = context.host;
  const { view } = state;
  const measures = { bytes: Array<number>(SLOT_COUNT).fill(NaN), load: Array<number>(SLOT_COUNT).fill(NaN) };
  const groups = view.groups.filter(({ engine, id }) => engine === 'slotcache' && view.slotsOf(id).length > 0);
  for (const { id, master } of view.groups) {
    const slots = master ? view.slotsOf(id) : [];
    for (const slot of slots)
      measures.bytes[slot] = (context.monitor.info(master!.id)?.memory.usedBytes ?? NaN) / slots.length;
  }
  const stock = view.groups.filter(
    ({ engine, id }) => engine === 'redis' && view.databases.at(...view.slotsOf(id)).length > 0,
  );
  let missing = groups.length + 1;
  const end = (): void => {
    missing = -1;
    cancel();
    const limits = view.groups.map(
      ({ master }) => (master && context.monitor.info(master.id)?.memory.maxBytes) || Infinity,
    );
    done({ bytes: withMean(measures.bytes), load: withMean(measures.load), maxmemoryMin: Math.min(...limits) });
  };
  const cancel = world.timers.after(MEASURE_MS_MAX, end);
  const ask = (address: string, slots: number[]): void => {
    const asked = slots.splice(0, SLOTS_PER_QUESTION);
    if (asked.length === 0) return --missing === 0 ? end() : undefined;
    context.ask(address, ['SLOTCACHE', 'SLOTS', slotsText(asked)], (reply) => {
      if (!Array.isArray(reply)) return ask(address, []);
      for (const [i, slot] of asked.entries())
        [measures.bytes[slot], measures.load[slot]] = [Number(reply[2 * i]), Number(reply[2 * i + 1])];
      ask(address, slots);
    });
  };
  countKeys(context, stock, (counts) => {
    for (const [group, keys] of counts) shiftToHomes(view, group, keys, measures.bytes);
    missing--;
    if (missing === 0) end();
  });
  for (const { id, master } of groups) ask(master!.id, view.slotsOf(id));
}

/** A stock server does not tell the size of a database, so a whole one gets the part of the memory that it has of the keys. */
function shiftToHomes(view: ClusterView, group: number, keys: ReadonlyMap<number, number>, bytes: number[]): void {
  if (keys.size === 0) return;
  const slots = view.slotsOf(group);
  const wholeKeysAt = (slot: number): number => sum(view.databases.at(slot), (database) => keys.get(database) ?? 0);
  const total = sum([...keys.values()]);
  const bytesPerKey = sum(slots, (slot) => bytes[slot]) / total;
  const spreadKeys = (total - sum(slots, wholeKeysAt)) / slots.length;
  for (const slot of slots) bytes[slot] = (spreadKeys + wholeKeysAt(slot)) * bytesPerKey;
}

/** Slots that the target has already are left out. @throws CacheError BAD_VIEW */
export function planMove(state: ConfigState, slots: string, target: number, measures: SlotMeasures): PlannedMove[] {
  const { id } = requireGroup(state.view, target);
  const moves = parseSlots(slots).map((slot) => {
    const source = state.view.ownerOf(slot)?.id ?? refuse(`slot ${slot} has no group and no data; use SLOTS ASSIGN`);
    return { slot, source, target: id };
  });
  return inBatches(
    state,
    moves.filter(({ source }) => source !== id),
    measures,
  );
}

/** @param ids the groups that take part; null for all that have servers. @throws CacheError BAD_VIEW */
export function planShares(
  state: ConfigState,
  by: Measure,
  ids: readonly number[] | null,
  measures: SlotMeasures,
): PlannedMove[] {
  const shares = sharesOf(state, ids);
  const homes = homesOf(state.view);
  const moves =
    by === 'slots'
      ? planAroundHomes(shares, homes, slotCounts(homes, measures.bytes, measures.load), planByCount)
      : planAroundHomes(shares, homes, measures[by], (rest) => planBySize(rest, measures[by]));
  return inBatches(state, moves, measures);
}

/** Only slots of these groups move, each to the group that has the fewest for its weight. @throws CacheError BAD_VIEW */
export function planDrain(state: ConfigState, drained: readonly number[], measures: SlotMeasures): PlannedMove[] {
  const { view } = state;
  const moveOf = (slot: Move['slot'], target: Move['target']): Move => ({
    slot,
    source: view.ownerOf(slot)!.id,
    target,
  });
  const counts = slotCounts(homesOf(state.view), measures.bytes, measures.load);
  const slots = drained.flatMap((id) => view.slotsOf(requireGroup(view, id).id)).sort((a, b) => counts[b] - counts[a]);
  const others = sharesOf(state, null, drained)
    .filter(({ weight }) => weight > 0)
    .map((share) => ({ ...share, count: sum(share.slots, (slot) => counts[slot]), gains: 0 }));
  const moves: Move[] = [];
  for (const slot of slots) {
    const fillOf = ({ count, weight }: (typeof others)[number]): number => (count + counts[slot] / 2) / weight;
    const taker = others.reduce((a, b) => (fillOf(b) < fillOf(a) ? b : a));
    taker.count += counts[slot];
    if (counts[slot] > 1) moves.push(moveOf(slot, taker.id));
    else taker.gains++;
  }
  // The slots that count alike are handed out in ranges.
  const rest = slots.slice(moves.length);
  for (const { gains, id } of others) moves.push(...rest.splice(0, gains).map((slot) => moveOf(slot, id)));
  return inBatches(state, moves, measures);
}

/** The reply to REBALANCE PLAN. `basis` and `plan` are the arguments of REBALANCE START. */
export function describePlan(
  state: ConfigState,
  plan: readonly PlannedMove[],
  measures: SlotMeasures,
): RebalancePlanReply {
  const groups = state.view.groups.map(({ id }) => {
    const before = state.view.slotsOf(id);
    const slotsWith = (side: 'source' | 'target'): number[] =>
      plan.flatMap((move) => (move[side] === id ? parseSlots(move.slots) : []));
    const gone = new Set(slotsWith('source'));
    const after = [...before.filter((slot) => !gone.has(slot)), ...slotsWith('target')];
    const total = (name: 'bytes' | 'load', slots: readonly number[]): number =>
      Math.round(sum(slots, (slot) => measures[name][slot]));
    return {
      id,
      weight: weightOf(movesOf(state), id),
      slots: before.length,
      'slots-after': after.length,
      bytes: total('bytes', before),
      'bytes-after': total('bytes', after),
      load: total('load', before),
      'load-after': total('load', after),
    };
  });
  return {
    basis: basisOf(state),
    plan: plan.map(({ bytes, slots, source, target }) => `${slots}:${source}:${target}:${bytes}`).join('/'),
    groups,
    moves: plan.map(({ bytes, slots, source, target }) => ({
      slots,
      from: source,
      to: target,
      bytes,
      ...databasesIn(state.view, slots),
    })),
  };
}

/** The field of a reply that names the whole databases in these slots. */
export function databasesIn(view: ClusterView, slots: string): { databases?: number[] } {
  const databases = view.databases.at(...parseSlots(slots));
  return databases.length > 0 ? { databases } : {};
}

/** Reads `plan` of {@link describePlan}; null if it is not one. */
export function parsePlan(text: string): PlannedMove[] | null {
  const moves = text
    .split('/', SLOT_COUNT + 1)
    .map((part) => /^([\d,-]{1,5000}):(\d{1,4}):(\d{1,4}):(\d{1,15})$/.exec(part));
  if (moves.length > SLOT_COUNT || moves.includes(null)) return null;
  return moves.map((found) => ({
    slots: found![1],
    source: Number(found![2]),
    target: Number(found![3]),
    bytes: Number(found![4]),
  }));
}

function sharesOf(state: ConfigState, ids: readonly number[] | null, without: readonly number[] = []): GroupShare[] {
  const { view } = state;
  const moves = movesOf(state);
  if (moves.queue.length > 0) refuse('slots are moving; wait for the end, or cancel the moves');
  for (const id of ids ?? []) if (view.group(id)?.master == null) refuse(`there is no group ${id} with servers`);
  const shares = view.groups
    .filter(({ id, master }) => master !== null && !without.includes(id) && (ids?.includes(id) ?? true))
    .map(({ id }) => ({ id, weight: weightOf(moves, id), slots: view.slotsOf(id) }));
  return shares.some(({ weight }) => weight > 0)
    ? shares
    : refuse('no group with servers and a weight above 0 can take the slots');
}

function homesOf({ databases }: ClusterView): Set<number> {
  return new Set(databases.entries.flatMap(({ home }) => home ?? []));
}

/**
 * A home has a batch of its own, so that its copy and its hold concern no other slot. Batches divide a group for a
 * while even if all its slots go to one target. If a database cannot bear that, they go in one move.
 */
function inBatches({ settings, view }: ConfigState, moves: readonly Move[], measures: SlotMeasures): PlannedMove[] {
  const { bytes, maxmemoryMin } = measures;
  const fittingBytes = settings['move-may-evict'] === 1 ? BATCH_SHARE_MAX * maxmemoryMin : Infinity;
  const batched = (some: readonly Move[], slotsMax: number, bytesMax: number): PlannedMove[] =>
    batchesOf(some, bytes, slotsMax, bytesMax).map((batch) => ({
      ...batch,
      slots: slotsText(batch.slots),
      bytes: Math.round(batch.bytes),
    }));
  const homes = homesOf(view);
  const usual = [...groupBy(moves, ({ slot }) => (homes.has(slot) ? slot : null)).values()].flatMap((some) =>
    batched(some, settings['move-batch-slots'], Math.min(settings['move-batch-mb'] * MIB, fittingBytes)),
  );
  if (whyDivided(view, usual) === null) return usual;
  const undivided = batched(moves, SLOT_COUNT, Infinity);
  const division = whyDivided(view, undivided);
  return division === null ? undivided : refuse(division);
}

function withMean(values: readonly number[]): number[] {
  const isKnown = (value: number): boolean => value >= 0 && value < 2 ** 48;
  const known = values.filter(isKnown);
  const mean = sum(known) / Math.max(1, known.length);
  return values.map((value) => (isKnown(value) ? value : mean));
}
