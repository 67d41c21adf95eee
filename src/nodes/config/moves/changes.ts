/**
 * What the commands for moves change in the state, and when they are refused.
 *
 * An attempt relies on the two masters with which it began. Any command that replaces one of them also ends the attempt,
 * in the same entry (`withoutStaleAttempts`). So of a failover and a change of owner, the first in the log wins. When an
 * attempt ends, the group that does not get the slots has leftovers in them, and nothing is copied there before it has
 * removed them. A departure records that for good, so that nodes recognise the leftovers in older data.
 */
import { createHash } from 'node:crypto';
import { isFailpointOn } from '../../../base';
import {
  isCacheServer,
  parseSlots,
  slotsText,
  whyDivided,
  type ClusterView,
  type Departure,
  type Group,
  type Leftovers,
  type SlotMove,
} from '../../../slots';
import type { ConfigCommand } from '../state/records';
import { refuse, requireGroup, type StateParts } from '../state/state-parts';
import {
  MOVE_REPORTS_MAX,
  movesOf,
  WEIGHT_DEFAULT,
  WEIGHT_MAX,
  weightOf,
  type MoveCommand,
  type MoveReport,
  type MoveState,
  type QueuedMove,
} from './records';

const BASIS_DIGITS = 12;

type Command<Does extends MoveCommand['does']> = Extract<MoveCommand, { does: Does }>;

/** The two parts of the state that moves change. */
interface Moving {
  readonly view: ClusterView;
  readonly moves: MoveState;
}

/** @throws CacheError BAD_VIEW if the command is refused */
export function movesChangedBy(state: StateParts, command: MoveCommand, atMs: number): Moving {
  const { view } = state;
  const moves = movesOf(state);
  const now = { view, moves };
  const version = view.version + 1;
  switch (command.does) {
    case 'queue-moves':
      return queueMoves(state, command);
    case 'begin-move':
      return beginMove(state, command);
    case 'allow-copy':
      return { moves, view: withMove(view, attemptOf(view, command.attempt), { mayCopy: true }) };
    case 'requeue-move': {
      const move = attemptOf(view, command.attempt);
      const requeued = requeue(now, move, command.reason, version);
      return command.halves ? halve(requeued, move.id) : requeued;
    }
    case 'hold-slots':
      if (view.heldMove !== null) refuse('slots are held already');
      return { moves, view: withMove(view, attemptOf(view, command.attempt), { hold: view.version + 1 }) };
    case 'release-slots': {
      const move = holdOf(view, command.hold);
      return { view: withMove(view, move, { hold: 0 }), moves: changed(moves, move.id, { reason: command.reason }) };
    }
    case 'give-slots':
      return giveSlots(now, command, atMs);
    case 'cancel-moves':
      return cancelMoves(now, command, atMs);
    case 'clear-leftovers':
      return { moves, view: clearLeftovers(view, command) };
    case 'pause-moves':
      return (command.isAtOnce ? view.moves : []).reduce<Moving>(
        (each, move) => requeue(each, move, 'paused', version),
        {
          view,
          moves: { ...moves, isPaused: true },
        },
      );
    case 'resume-moves':
      return { view, moves: { ...moves, isPaused: false } };
    case 'set-weight':
      return { view, moves: withWeight(now, command.group, command.weight) };
  }
}

/** Lets the moves fail that would divide a database. A use may be noted, or a move be halved, after the plan was checked. */
export function withoutDivisions(before: StateParts, now: Moving, atMs: number): Moving {
  const reason = whyDivided(now.view, now.moves.queue);
  if (reason === null) return now;
  const ids = now.moves.queue.filter((move) => whyDivided(now.view, [move]) !== null).map(({ id }) => id);
  // The departures of the copies must get the version that this command makes.
  const view = now.view.with({ version: before.view.version });
  return cancelMoves({ ...now, view }, { does: 'cancel-moves', ids, outcome: 'failed', reason }, atMs);
}

/** Refuses other commands that would take away what a move relies on. @throws CacheError BAD_VIEW */
export function checkAgainstMoves(state: StateParts, command: ConfigCommand): void {
  const { view } = state;
  const { queue } = movesOf(state);
  const isBusy = queue.length + view.leftovers.length > 0;
  switch (command.does) {
    case 'assign-slots':
      return refuseIfMoving(queue, (slot) => slot >= command.from && slot <= command.to);
    case 'spread-slots':
      return refuseIfMoving(queue, () => true);
    case 'set-slot-rules':
    case 'set-dual-write':
      return isBusy ? refuse('slots are moving; that must be over first') : undefined;
    case 'delete-group':
      if (view.leftoversOf(command.group).length > 0)
        refuse(`group ${command.group} is still removing keys that have moved; wait, or remove its servers`);
      return refuseIfTarget(queue, command.group);
    case 'remove-member':
      return view.group(command.group)?.members.length === 1 ? refuseIfTarget(queue, command.group) : undefined;
    default:
  }
}

/** The changes of moves that follow from another command. */
export function withoutStaleAttempts(before: StateParts, after: StateParts): Partial<Moving> {
  const hasChanged = (id: number): boolean => {
    const [was, is] = [before.view.group(id)!, after.view.group(id)!];
    return was.epoch !== is.epoch || runIdOf(before, was) !== runIdOf(after, is);
  };
  const departures = after.view.departures.filter(
    ({ group }) =>
      keepsDepartures(before.view, after.view, group) &&
      !(isFailpointOn('leftovers-forgotten-by-new-master') && hasChanged(group)),
  );
  const view = departures.length === after.view.departures.length ? after.view : after.view.with({ departures });
  if (after.moves === undefined) return view === after.view ? {} : { view };
  const floors = after.moves.floors?.filter(({ group }) => view.group(group)?.master != null);
  let now: Moving = {
    view,
    moves: {
      ...after.moves,
      ...(floors && { floors }),
      weights: after.moves.weights.filter(({ group }) => view.group(group)),
    },
  };
  for (const move of isFailpointOn('give-ignores-epochs') ? [] : view.moves) {
    const group = [move.source, move.target].find(hasChanged);
    if (group !== undefined) now = requeue(now, move, `group ${group} changes its master`, before.view.version + 1);
  }
  const isForgotten = ({ group }: Leftovers): boolean =>
    view.group(group)!.master === null || (isFailpointOn('leftovers-forgotten-by-new-master') && hasChanged(group));
  const leftovers = now.view.leftovers.filter((each) => !isForgotten(each));
  return leftovers.length === now.view.leftovers.length ? now : { ...now, view: now.view.with({ leftovers }) };
}

/**
 * Departures prove that keys are leftovers only while the slots have the same keys, and the sweep marks of the group
 * advance. A server without a node id does not advance them.
 */
function keepsDepartures(before: ClusterView, after: ClusterView, group: number): boolean {
  const formerMembers = before.group(group)?.members;
  if (formerMembers === undefined) return true;
  const hadNode = (id: string): boolean => formerMembers.some((each) => each.id === id && isCacheServer(each));
  return (
    String(before.rules.texts) === String(after.rules.texts) &&
    after
      .group(group)!
      .members.every(({ id, node, role }) => node !== undefined || (role === 'replica' && !hadNode(id)))
  );
}

/** Returns the run id of the group's master; '' if it is unknown. */
export function runIdOf({ members }: StateParts, { master }: Group): string {
  return members.get(master?.id ?? '')?.runId ?? '';
}

function queueMoves(state: StateParts, command: Command<'queue-moves'>): Moving {
  const { basis, clears, drained, via } = command;
  let { view } = state;
  let moves = movesOf(state);
  if (basis !== '' && basis !== basisOf(state) && !isFailpointOn('plan-without-basis'))
    refuse(`the cluster has changed since the plan was made (${basis} is ${basisOf(state)} now); plan again`);
  if (view.dualWrite !== null) refuse('a dual write is running; that must be over first');
  const division = whyDivided(view, command.moves);
  if (division !== null) refuse(division);
  if (drained !== null) moves = withWeight({ view, moves }, drained, 0);
  const queue = [...moves.queue];
  const moving = new Map(queue.flatMap((move) => parseSlots(move.slots).map((slot) => [slot, move] as const)));
  let { nextId } = moves;
  for (const { bytes, slots, source, target } of command.moves) {
    const needsRelay = requireGroup(view, source).engine === 'redis';
    if (requireGroup(view, target).master === null) refuse(`group ${target} has no servers`);
    if (source === target) refuse(`group ${target} owns the slots ${slots} already`);
    if (needsRelay && via === '')
      refuse(`group ${source} is of stock servers; start a cache-server that is in no group and name it with --via`);
    const move = { id: nextId++, slots, source, target, bytes, via: needsRelay ? via : '', attempts: 0, reason: '' };
    for (const slot of parseSlots(slots)) {
      if (moving.has(slot)) refuseMoving(slot, moving.get(slot)!);
      if (view.ownerOf(slot)?.id !== source) refuse(`slot ${slot} does not belong to group ${source}`);
      moving.set(slot, move);
    }
    queue.push(move);
    if (clears) view = withLeftovers(view, target, slots, state.view.version + 1);
  }
  if (state.members.has(via)) refuse(`${via} is in a group, so it cannot be a relay`);
  const firstId = moves.queue.length === 0 ? moves.nextId : moves.firstId;
  return { view, moves: { ...moves, queue, nextId, firstId, relay: via || moves.relay } };
}

function beginMove(state: StateParts, { exporter, id, importer }: Command<'begin-move'>): Moving {
  const { settings, view } = state;
  const moves = movesOf(state);
  const { attempts, slots, source, target, via } = queuedOf(moves, id);
  if (moves.isPaused) refuse('moves are paused');
  const [from, to] = [source, target].map((group) => servingGroupOf(view, group));
  if (importer !== runIdOf(state, to) || (via === '' && exporter !== runIdOf(state, from)))
    refuse('a master was restarted meanwhile');
  const [latencyPercent, pendingMb] = [settings['move-latency-percent'], settings['move-pending-mb']];
  const attempt = view.version + 1;
  const move = {
    id,
    attempt,
    hold: 0,
    // Stored logs have moves to cache-servers of 0.1.0, which did not look whether they had keys in the slots.
    mayCopy: to.engine === 'slotcache' && !isCacheServer(to.master!),
    slots,
    source,
    target,
    exporter,
    importer,
    latencyPercent,
    pendingMb,
  };
  return { view: view.with({ moves: [...view.moves, move] }), moves: changed(moves, id, { attempts: attempts + 1 }) };
}

function giveSlots(
  { moves, view }: Moving,
  { floor, hold, holdMs, keys }: Command<'give-slots'>,
  atMs: number,
): Moving {
  const move = holdOf(view, hold);
  const given = withoutAttempt(view, move).withRanges(parseSlots(move.slots).map((slot) => [slot, slot, move.target]));
  // Other targets have not saved the keys, so a copy that reappears at the source may be the only one.
  const isSaved = isCacheServer(view.group(move.target)!.master!);
  const floors = floor && [
    ...(moves.floors ?? []).filter(({ group }) => group !== move.target),
    { group: move.target, stream: floor.stream, offset: floor.offset },
  ];
  return {
    view: withLeftovers(given, move.source, move.slots, isSaved ? view.version + 1 : null),
    moves: ended({ ...moves, ...(floors && { floors }) }, move.id, {
      outcome: 'done',
      reason: '',
      keys,
      holdMs,
      endedAtMs: atMs,
    }),
  };
}

function cancelMoves(before: Moving, { ids, outcome, reason }: Command<'cancel-moves'>, atMs: number): Moving {
  let now = before;
  for (const id of ids ?? before.moves.queue.map((move) => move.id)) {
    const begun = now.view.moves.find((move) => move.id === id);
    if (begun !== undefined) now = requeue(now, begun, reason, before.view.version + 1);
    now = { ...now, moves: ended(now.moves, id, { outcome, reason, keys: 0, holdMs: 0, endedAtMs: atMs }) };
  }
  return now;
}

function clearLeftovers(view: ClusterView, { epoch, group, slots }: Command<'clear-leftovers'>): ClusterView {
  if (servingGroupOf(view, group).epoch !== epoch) refuse(`group ${group} is not at epoch ${epoch}`);
  const cleared = new Set(parseSlots(slots));
  const rest = slotsText(view.leftoversOf(group).filter((slot) => !cleared.has(slot)));
  const others = view.leftovers.filter((each) => each.group !== group);
  return view.with({ leftovers: rest === '' ? others : [...others, { group, slots: rest }] });
}

/** @param version that of the view which the command makes */
function requeue({ moves, view }: Moving, move: SlotMove, reason: string, version: number): Moving {
  const rest = withoutAttempt(view, move);
  const hasCopy = move.mayCopy && !isFailpointOn('abandoned-copy-forgotten');
  return {
    view: hasCopy ? withLeftovers(rest, move.target, move.slots, version) : rest,
    moves: changed(moves, move.id, { reason }),
  };
}

function halve({ moves, view }: Moving, id: number): Moving {
  const move = queuedOf(moves, id);
  const slots = parseSlots(move.slots);
  if (slots.length === 1) refuse('one slot cannot be divided');
  const half = { ...move, bytes: Math.round(move.bytes / 2), slots: slotsText(slots.splice(0, slots.length >> 1)) };
  const halves = [half, { ...half, id: moves.nextId, slots: slotsText(slots) }];
  const queue = moves.queue.flatMap((each) => (each === move ? halves : [each]));
  return { view, moves: { ...moves, queue, nextId: moves.nextId + 1 } };
}

function withWeight({ moves, view }: Moving, group: number, weight: number): MoveState {
  requireGroup(view, group);
  if (!Number.isInteger(weight) || weight < 0 || weight > WEIGHT_MAX) refuse(`a weight is 0 to ${WEIGHT_MAX}`);
  const others = moves.weights.filter((each) => each.group !== group);
  return { ...moves, weights: weight === WEIGHT_DEFAULT ? others : [...others, { group, weight }] };
}

function withMove(view: ClusterView, move: SlotMove, changes: Partial<SlotMove>): ClusterView {
  return view.with({ moves: view.moves.map((each) => (each === move ? { ...move, ...changes } : each)) });
}

function withoutAttempt(view: ClusterView, { id }: SlotMove): ClusterView {
  return view.with({ moves: view.moves.filter((each) => each.id !== id) });
}

/** @param version that of the departure; null for none */
function withLeftovers(view: ClusterView, group: number, slots: string, version: number | null): ClusterView {
  const all = slotsText([...view.leftoversOf(group), ...parseSlots(slots)]);
  const leftovers = [...view.leftovers.filter((each) => each.group !== group), { group, slots: all }];
  const isRecorded = version !== null && view.group(group)!.members.every(({ node }) => node !== undefined);
  return view.with({ leftovers, ...(isRecorded && { departures: departuresWith(view, { group, slots, version }) }) });
}

function departuresWith({ departures }: ClusterView, added: Departure): Departure[] {
  const gone = new Set(parseSlots(added.slots));
  const restOf = ({ slots }: Departure): string => slotsText(parseSlots(slots).filter((slot) => !gone.has(slot)));
  const earlier = departures.map((each) => (each.group === added.group ? { ...each, slots: restOf(each) } : each));
  return [...earlier.filter(({ slots }) => slots !== ''), { ...added, slots: slotsText(gone) }];
}

function changed(moves: MoveState, id: number, changes: Partial<QueuedMove>): MoveState {
  return { ...moves, queue: moves.queue.map((move) => (move.id === id ? { ...move, ...changes } : move)) };
}

function ended(moves: MoveState, id: number, end: Omit<MoveReport, keyof QueuedMove> & { reason: string }): MoveState {
  const move = queuedOf(moves, id);
  return {
    ...moves,
    queue: moves.queue.filter((each) => each !== move),
    reports: [...moves.reports.slice(-MOVE_REPORTS_MAX + 1), { ...move, ...end }],
  };
}

function queuedOf({ queue, reports }: MoveState, id: number): QueuedMove {
  const found = queue.find((move) => move.id === id);
  if (found !== undefined) return found;
  const done = reports.find((move) => move.id === id && move.outcome === 'done');
  return refuse(
    done
      ? `move ${id} is over; to undo it, move slots ${done.slots} to group ${done.source}`
      : `there is no move ${id}`,
  );
}

function attemptOf({ moves }: ClusterView, attempt: number): SlotMove {
  return moves.find((move) => move.attempt === attempt) ?? refuse(`the attempt ${attempt} is over`);
}

function holdOf({ moves }: ClusterView, hold: number): SlotMove {
  return moves.find((move) => move.hold === hold) ?? refuse(`the hold ${hold} is over`);
}

function servingGroupOf(view: ClusterView, id: number): Group {
  const group = requireGroup(view, id);
  return group.state === 'serving' ? group : refuse(`group ${id} is ${group.state}`);
}

function refuseIfMoving(queue: readonly QueuedMove[], isNamed: (slot: number) => boolean): void {
  for (const move of queue) for (const slot of parseSlots(move.slots)) if (isNamed(slot)) refuseMoving(slot, move);
}

function refuseIfTarget(queue: readonly QueuedMove[], group: number): void {
  const move = queue.find(({ target }) => target === group);
  if (move !== undefined) refuse(`slots are moving to group ${group} (move ${move.id}); cancel that first`);
}

function refuseMoving(slot: number, { id, target }: QueuedMove): never {
  return refuse(`slot ${slot} moves to group ${target} already (move ${id})`);
}

/**
 * The basis of a plan: a digest of all that the plan was computed from. A plan is queued only if the state still has
 * its basis, so what runs is what was shown. Masters and epochs are not in it, because a failover changes no plan.
 */
export function basisOf(state: StateParts): string {
  const moves = movesOf(state);
  const groups = state.view.groups.map(({ engine, id }) => [id, engine, weightOf(moves, id)]);
  const text =
    JSON.stringify([state.view.ranges(), groups, moves.queue.map(({ id }) => id)]) + state.view.databases.signature;
  return createHash('sha256').update(text).digest('hex').slice(0, BASIS_DIGITS);
}
