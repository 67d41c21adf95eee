/**
 * Progress: the moves of a cluster as one migration. It has no clock and asks nobody.
 *
 * The config servers count from the moment when their queue was last empty. A task queues its transfers one after
 * another, so the queue may be empty in between. Its moves are therefore found by its plan, and slots of the plan that
 * are not queued yet count as still to do.
 */
import { sum } from '../../../base';
import type { MoveListReply, MoveReportRow } from '../../../nodes/config';
import { parseSlots, type ClusterView } from '../../../slots';
import type { SlotTransfer } from '../plans/plan';
import type { Migration, MigrationMove } from './answers';

const STALLED_AFTER_MS = 60_000;
/** As in MOVE LIST: each slot counts as so many bytes more, because an empty one takes time too. */
const SLOT_BYTES = 64 * 1024;
/** All keys may be copied while the last hand-over still waits. */
const UNFINISHED_SHARE_MAX = 0.99;

export interface MoveFacts {
  readonly list: MoveListReply;
  /** The reports must be read after the list. The newest comes first. */
  readonly reports: readonly MoveReportRow[];
  readonly view: ClusterView;
  /** The task that moves slots now, if any. */
  readonly task: {
    readonly name: string;
    readonly isFailed: boolean;
    readonly transfers: readonly SlotTransfer[];
  } | null;
  /** Why running moves are slowed down; else ''. */
  readonly slowed: string;
  readonly limits: Migration['limits'];
}

type Move = MigrationMove & { readonly bytes: number; readonly keys: number };

/** The furthest state of a migration that was seen, and since when. A move that begins again does not lower it. */
type Furthest = Pick<Migration, 'share' | 'keysMoved' | 'slotsDone'> & {
  readonly name: string;
  readonly changedMs: number;
};

export class Progress {
  private last: Furthest | null = null;

  describe(facts: MoveFacts, nowMs: number): Migration | null {
    const { limits, list, task } = facts;
    if (task === null && list.moves.length + list.leftovers.length === 0) return null;
    const moves = movesOf(facts);
    const counted = moves.filter(({ state }) => state !== 'cancelled' && state !== 'failed');
    const slotsQueued = sum(counted, ({ slots }) => slots.length);
    const slotsTotal = slotsQueued + unqueuedSlotsOf(facts, counted);
    if (slotsTotal === 0) return null;

    const workOf = ({ bytes, slots }: Move): number => bytes + slots.length * SLOT_BYTES;
    const shareOfQueued = sum(counted, (move) => move.share * workOf(move)) / Math.max(1, sum(counted, workOf));
    const slotsDone = sum(counted, ({ slots, state }) => (state === 'done' ? slots.length : 0));
    const name = task?.name ?? `move ${list['first-id']}`;
    const last = this.last?.name === name ? this.last : null;
    const shareMax = slotsDone < slotsTotal ? UNFINISHED_SHARE_MAX : 1;
    const share = Math.max(last?.share ?? 0, Math.min(shareMax, (shareOfQueued * slotsQueued) / slotsTotal));
    const keysMoved = Math.max(
      last?.keysMoved ?? 0,
      sum(counted, ({ keys }) => keys),
    );
    const isStill = last?.share === share && last.keysMoved === keysMoved && last.slotsDone === slotsDone;
    const changedMs = isStill && list.state !== 'paused' ? last.changedMs : nowMs;
    this.last = { name, share, keysMoved, slotsDone, changedMs };

    const { reason, state } = stateOf(facts, nowMs - changedMs);
    const bytesMoved = Math.round(sum(counted, (move) => move.bytes * move.share));
    return {
      state,
      reason,
      share,
      slotsDone,
      slotsTotal,
      keysMoved,
      bytesMoved,
      bytesTotal: sum(counted, ({ bytes }) => bytes),
      keysPerSecond: list['keys-per-second'],
      bytesPerSecond: list['bytes-per-second'],
      leftMs: state === 'running' && slotsQueued === slotsTotal ? list['eta-ms'] : null,
      moves: moves.map(({ bytes: _bytes, keys: _keys, ...move }) => move),
      limits,
    };
  }
}

function movesOf({ list, reports, task }: MoveFacts): Move[] {
  const planned = new Set(task?.transfers.flatMap(namesOf));
  const belongs = (move: SlotTransfer & { readonly id: number }): boolean =>
    task === null ? move.id >= list['first-id'] : namesOf(move).every((name) => planned.has(name));
  const moves = new Map<number, Move>();
  for (const { bytes, from, id, keys, percent, slots, state, to, why } of list.moves.filter(belongs))
    moves.set(id, { id, slots: parseSlots(slots), from, to, state, share: percent / 100, reason: why, bytes, keys });
  for (const report of reports) {
    // The reports before it are those of earlier migrations, even if they fit the plan.
    if (!belongs(report)) break;
    const { bytes, from, id, keys, outcome, reason, slots, to } = report;
    const end = outcome === 'done' ? { share: 1, reason: '' } : { share: 0, reason };
    moves.set(id, { id, slots: parseSlots(slots), from, to, state: outcome, ...end, bytes, keys });
  }
  return [...moves.values()].sort((a, b) => a.id - b.id);
}

/** A name for each slot on its way between two groups. */
function namesOf({ from, slots, to }: SlotTransfer): string[] {
  return parseSlots(slots).map((slot) => `${slot} ${from} ${to}`);
}

function unqueuedSlotsOf({ task, view }: MoveFacts, moves: readonly Move[]): number {
  const queued = new Set(moves.flatMap(({ slots }) => slots));
  return (task?.transfers ?? []).flatMap(({ slots, to }) =>
    parseSlots(slots).filter((slot) => !queued.has(slot) && view.ownerOf(slot)?.id !== to),
  ).length;
}

function stateOf({ list, slowed, task }: MoveFacts, stillMs: number): Pick<Migration, 'state' | 'reason'> {
  const begun = list.moves.filter(({ state }) => state !== 'queued');
  if (list.state === 'paused' && list.moves.length > 0) {
    const ending = begun.length > 0 ? ', but those that have begun go on to their end' : '';
    return { state: 'paused', reason: `An operator has paused the moves${ending}.` };
  }
  if (list.moves.length === 0) {
    if (task?.isFailed === true) return { state: 'waiting', reason: 'The task has failed, and waits for an operator.' };
    const removal = list.leftovers.at(0);
    if (removal === undefined) return { state: 'running', reason: '' };
    const problem = removal.why && `: ${removal.why}`;
    return { state: 'waiting', reason: `Group ${removal.group} is removing keys of slots it does not own${problem}.` };
  }
  const foremost = begun.length > 0 ? begun : list.moves;
  const { id, why } = foremost.find((move) => move.why !== '') ?? foremost[0];
  if (stillMs >= STALLED_AFTER_MS && list['keys-per-second'] === 0)
    return { state: 'stalled', reason: `Nothing has moved for ${Math.floor(stillMs / 1000)} s${why && `: ${why}`}.` };
  // Each move waits for some milliseconds before its hand-over, which is not worth a message.
  const isWaiting = foremost.every((move) => move.why !== '') && (begun.length === 0 || list['keys-per-second'] === 0);
  return isWaiting ? { state: 'waiting', reason: `Move ${id} waits: ${why}.` } : { state: 'running', reason: slowed };
}
