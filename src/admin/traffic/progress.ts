/**
 * Progress: the moves of a cluster as one migration. It has no clock and asks nobody.
 *
 * The config servers count from the moment when their queue was last empty. A task queues its transfers one after
 * another, so the queue may be empty in between. Its moves are therefore found by its plan, and slots of the plan that
 * are not queued yet count as still to do.
 */
import type { MoveListReply, MoveReportRow } from '../../config';
import { parseSlots, type ClusterView } from '../../slots';
import type { SlotTransfer } from '../plans/plan';
import type { Migration, MigrationMove } from './answers';

const STALLED_AFTER_MS = 60_000;
/** As in MOVE LIST: each slot counts as so many bytes more, because an empty one takes time too. */
const SLOT_BYTES = 64 * 1024;

export interface MoveFacts {
  readonly list: MoveListReply;
  /** Newest first, and read after the list. */
  readonly reports: readonly MoveReportRow[];
  readonly view: ClusterView;
  /** The task that moves slots now, if any. */
  readonly task: { readonly name: string; readonly transfers: readonly SlotTransfer[] } | null;
  /** Why running moves are slowed down; else ''. */
  readonly slowed: string;
  readonly limits: Migration['limits'];
}

type Move = MigrationMove & { readonly bytes: number; readonly keys: number };

export class Progress {
  /** The furthest state that was seen. A move that begins again must not lower the share. */
  private last = { name: '', share: 0, totals: '', changedMs: 0 };

  describe(facts: MoveFacts, nowMs: number): Migration | null {
    const { limits, list, task } = facts;
    if (task === null && list.moves.length + list.leftovers.length === 0) return null;
    const moves = movesOf(facts);
    const counted = moves.filter(({ state }) => state !== 'cancelled' && state !== 'failed');
    const sum = (valueOf: (move: Move) => number): number => counted.reduce((total, move) => total + valueOf(move), 0);
    const slotsQueued = sum(({ slots }) => slots.length);
    const slotsTotal = slotsQueued + unqueuedSlotsOf(facts, counted);
    if (slotsTotal === 0) return null;

    const workOf = ({ bytes, slots }: Move): number => bytes + slots.length * SLOT_BYTES;
    const shareOfQueued = sum((move) => move.share * workOf(move)) / Math.max(1, sum(workOf));
    const totals = {
      slotsDone: sum(({ slots, state }) => (state === 'done' ? slots.length : 0)),
      keysMoved: sum(({ keys }) => keys),
      bytesMoved: Math.round(sum(({ bytes, share }) => bytes * share)),
    };
    const name = task?.name ?? `move ${list['first-id']}`;
    const last = this.last.name === name ? this.last : null;
    const isStill = last?.totals === JSON.stringify(totals) && list.state !== 'paused';
    this.last = {
      name,
      share: Math.max(last?.share ?? 0, (shareOfQueued * slotsQueued) / slotsTotal),
      totals: JSON.stringify(totals),
      changedMs: isStill ? last.changedMs : nowMs,
    };

    const { reason, state } = stateOf(facts, nowMs - this.last.changedMs);
    const meanKeyBytes = totals.bytesMoved / Math.max(1, totals.keysMoved);
    return {
      state,
      reason,
      share: this.last.share,
      ...totals,
      slotsTotal,
      bytesTotal: sum(({ bytes }) => bytes),
      keysPerSecond: list['keys-per-second'],
      bytesPerSecond: list['bytes-per-second'] ?? Math.round(list['keys-per-second'] * meanKeyBytes),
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

function stateOf({ list, slowed }: MoveFacts, stillMs: number): Pick<Migration, 'state' | 'reason'> {
  const begun = list.moves.filter(({ state }) => state !== 'queued');
  if (list.state === 'paused' && list.moves.length > 0) {
    const ending = begun.length > 0 ? ', but those that have begun go on to their end' : '';
    return { state: 'paused', reason: `An operator has paused the moves${ending}.` };
  }
  if (list.moves.length === 0) {
    const removal = list.leftovers.at(0);
    if (removal === undefined) return { state: 'waiting', reason: 'No move is queued; the task says why.' };
    const problem = removal.why && `: ${removal.why}`;
    return { state: 'waiting', reason: `Group ${removal.group} is removing keys of slots it does not own${problem}.` };
  }
  const foremost = begun.length > 0 ? begun : list.moves;
  const { id, why } = foremost.find((move) => move.why !== '') ?? foremost[0];
  if (stillMs >= STALLED_AFTER_MS)
    return { state: 'stalled', reason: `Nothing has moved for ${Math.floor(stillMs / 1000)} s${why && `: ${why}`}.` };
  // Each move waits for some milliseconds before its hand-over, which is not worth a message.
  const isWaiting = foremost.every((move) => move.why !== '') && (begun.length === 0 || list['keys-per-second'] === 0);
  return isWaiting ? { state: 'waiting', reason: `Move ${id} waits: ${why}.` } : { state: 'running', reason: slowed };
}
