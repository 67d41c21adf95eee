/**
 * SHAPE PLAN: the moves that lead to a number of groups, and whether the groups that stay have room for them.
 *
 * The plan is made as if no move were queued, so a scale-in can be judged before the moves of a scale-out are cancelled
 * for it. A refusal lasts until an operator acts. An obstacle that passes by itself is answered with TRYAGAIN.
 */
import { MIB } from '../../../base';
import { human } from '../../../parts/metrics';
import type { Group } from '../../../slots';
import type { RebalancePlanReply } from '../api/reply-types';
import type { Verdict } from '../api/request-forwarder';
import { refuse } from '../state/state-parts';
import type { MoveContext } from './context';
import { describePlan, planDrain, planShares, type SlotMeasures } from './planning';
import { movesOf } from './records';
import { keptShareOf, storedBytesOf } from './stored-bytes';

/** Data may fill so much of `maxmemory` after a change that takes memory away. */
const FILL_MAX = 0.85;

export interface ShapeGoal {
  readonly groups: number;
  /** The `maxmemory` that the nodes are about to get; 0 if it is unknown or no limit. */
  readonly maxBytes: number;
}

/** Returns null if a group has room for so many bytes. `needed` is the least `maxmemory` that would do. */
export function shortageOf(bytes: number, maxBytes: number): { text: string; needed: string } | null {
  if (bytes <= FILL_MAX * maxBytes) return null;
  return {
    text: `would hold ${human(bytes)}, more than ${100 * FILL_MAX} % of ${human(maxBytes)}`,
    needed: `${Math.ceil(bytes / FILL_MAX / MIB)}mb`,
  };
}

/** @throws CacheError BAD_VIEW */
export function planShape(context: MoveContext, goal: ShapeGoal, measures: SlotMeasures): Verdict {
  const { host, monitor } = context;
  const state = host.state.with({ moves: { ...movesOf(host.state), queue: [] } });
  const { view } = state;
  const groups = view.groups.filter(({ master }) => master !== null);
  const staying = groups.filter(({ id }) => id <= goal.groups);
  const leaving = groups.map(({ id }) => id).filter((id) => id > goal.groups);
  const isDrain = leaving.some((id) => view.slotsOf(id).length > 0);
  const stayingIds = staying.map(({ id }) => id);
  const moves = isDrain ? planDrain(state, leaving, measures) : planShares(state, 'slots', stayingIds, measures);
  const plan = describePlan(state, moves, measures);
  if (moves.length === 0) return { kind: 'value', value: plan };
  if (movesOf(state).isPaused) refuse("moves are paused; run 'slotcache moves resume'");
  if (view.dualWrite !== null) refuse('a dual write is running; that must be over first');
  for (const { engine, id, master, state: groupState } of groups) {
    const isSource = moves.some(({ source }) => source === id);
    if (isSource && engine === 'redis')
      refuse(
        `group ${id} is of stock servers; run 'slotcache ${isDrain ? `groups drain ${id}` : 'rebalance'}' with --via first`,
      );
    const { isReachable, report } = monitor.status(master!.id);
    const isMeasured = groupState === 'serving' && isReachable && report?.isLoading === false;
    if (!isMeasured && (isSource || id <= goal.groups)) return tryAgain(`the master of group ${id} does not serve`);
  }
  const shortage = isDrain ? whyNoRoom(context, staying, plan, goal) : null;
  if (shortage === null) return { kind: 'value', value: plan };
  // Leftovers count twice until they are removed.
  return view.leftovers.length > 0 ? tryAgain('keys that have moved are being removed') : refuse(shortage);
}

function tryAgain(reason: string): Verdict {
  return { kind: 'error', text: `TRYAGAIN ${reason}` };
}

/** Names the fullest group that lacks room, so that the remedy is enough for all. */
function whyNoRoom(
  context: MoveContext,
  staying: readonly Group[],
  plan: RebalancePlanReply,
  goal: ShapeGoal,
): string | null {
  const { host, monitor } = context;
  const fills = staying.map((group) => ({ group, ...fillOf(context, plan, group.id) }));
  for (const { batchBytes, bytes, databases, group } of fills.sort((a, b) => b.bytes - a.bytes)) {
    const present = Math.min(...group.members.map(({ id }) => monitor.info(id)?.memory.maxBytes || Infinity));
    const limit = Math.min(present, goal.maxBytes || Infinity);
    if (batchBytes === 0 && limit === present) continue;
    const { evictsAnyKey } = monitor.info(group.master!.id)!;
    const mayEvict = evictsAnyKey && host.state.settings['move-may-evict'] === 1;
    // The keys of a batch cannot be evicted while it arrives.
    const shortage = shortageOf(mayEvict ? batchBytes : bytes, limit);
    if (shortage === null) continue;
    const whole = databases.length === 0 ? '' : `, with all of database ${databases.join(' and ')}`;
    const remedies = [
      'keep more groups',
      'delete keys',
      shortageOf(bytes, present) === null
        ? `keep maxmemory at ${shortage.needed} or more`
        : `raise maxmemory to ${shortage.needed} first, in a change of its own`,
      ...(evictsAnyKey && !mayEvict ? ['accept evictions with the cluster setting move-may-evict 1'] : []),
    ];
    return `the data do not fit: group ${group.id} ${shortage.text}${whole}; ${remedies.join(', or ')}`;
  }
  return null;
}

/** What a group holds after a drain. The sizes of slots are sampled, so they only divide the memory that a source reports. */
function fillOf(
  context: MoveContext,
  plan: RebalancePlanReply,
  group: number,
): { bytes: number; batchBytes: number; databases: number[] } {
  const infoOf = (id: number) => context.monitor.info(context.host.state.view.group(id)!.master!.id)!;
  const sampledIn = (id: number): number => Math.max(1, plan.groups.find((each) => each.id === id)!.bytes);
  const arriving = plan.moves.filter(({ to }) => to === group);
  const arrivals = arriving.map(({ bytes, from }) => ({
    from: infoOf(from),
    bytes: Math.round((infoOf(from).memory.usedBytes * bytes) / sampledIn(from)),
  }));
  const own = infoOf(group);
  const batchBytes = Math.max(0, ...arrivals.map(({ bytes }) => bytes));
  const kept = arrivals.map(({ bytes, from }) => ({ from, bytes: bytes * keptShareOf(from) }));
  const cacheBytes = storedBytesOf(context, own, []) * (1 - keptShareOf(own));
  return {
    bytes: Math.max(
      Math.min(batchBytes, storedBytesOf(context, own, arrivals)),
      storedBytesOf(context, own, kept) - cacheBytes,
    ),
    batchBytes,
    databases: arriving.flatMap(({ databases = [] }) => databases),
  };
}
