/**
 * Progress: how far the moves are, for MOVE LIST. It is counted from the moment when the queue was last empty. Rates are
 * those of the last seconds, so that a pause or a failover does not distort them for long.
 */
import { parseSlots } from '../../../slots';
import type { MoveListReply, MoveListRow, MoveReportRow, MoveRow } from '../api/reply-types';
import type { MoveDriver } from './driver';
import { databasesIn } from './planning';
import { movesOf, type MoveReport, type QueuedMove } from './records';

const WINDOW_MS = 5000;
const SAMPLE_EVERY_MS = 250;
/** Each slot counts as so many bytes more, because an empty one takes time too, and sizes may be unknown. */
const SLOT_BYTES = 64 * 1024;

interface Totals {
  readonly atMs: number;
  readonly keys: number;
  readonly bytes: number;
  readonly bytesTotal: number;
  readonly work: number;
  readonly workTotal: number;
}

export class Progress {
  private samples: Totals[] = [];

  constructor(private readonly driver: MoveDriver) {}

  reset(): void {
    this.samples = [];
  }

  sample(): void {
    const { nowMs } = this.driver.context;
    if (nowMs - (this.samples.at(-1)?.atMs ?? -Infinity) < SAMPLE_EVERY_MS) return;
    this.samples = [...this.samples.filter(({ atMs }) => nowMs - atMs < WINDOW_MS), this.totals()];
  }

  describe(): MoveListReply {
    const { context, removals } = this.driver;
    const { view } = context.host.state;
    const { firstId, isPaused, queue, reports } = movesOf(context.host.state);
    const now = this.totals();
    const then = this.samples[0] ?? now;
    const perMs = (name: 'keys' | 'bytes' | 'work'): number =>
      Math.max(0, now[name] - then[name]) / Math.max(1, now.atMs - then.atMs);
    const count = (outcome: MoveReport['outcome']): number =>
      reports.filter((each) => each.id >= firstId && each.outcome === outcome).length;
    return {
      state: isPaused ? 'paused' : queue.length > 0 ? 'moving' : view.leftovers.length > 0 ? 'removing' : 'idle',
      'first-id': firstId,
      done: count('done'),
      failed: count('failed'),
      cancelled: count('cancelled'),
      left: queue.length,
      percent: now.workTotal === 0 ? 100 : Math.floor((100 * now.work) / now.workTotal),
      keys: now.keys,
      bytes: Math.round(now.bytes),
      'bytes-total': now.bytesTotal,
      'keys-per-second': Math.round(perMs('keys') * 1000),
      'bytes-per-second': Math.round(perMs('bytes') * 1000),
      'eta-ms': perMs('work') === 0 ? null : Math.round((now.workTotal - now.work) / perMs('work')),
      moves: queue.map((move) => this.describeMove(move)),
      leftovers: view.leftovers.map(({ group, slots }) => ({
        group,
        slots,
        keys: removals.get(group)?.keys ?? -1,
        why: removals.get(group)?.why ?? '',
      })),
    };
  }

  private describeMove(move: QueuedMove): MoveListRow {
    const attempt = this.driver.attempts.get(move.id);
    return {
      ...describeQueued(move),
      ...databasesIn(this.driver.context.host.state.view, move.slots),
      state: attempt === undefined ? 'queued' : attempt.move.hold === 0 ? 'copying' : 'held',
      phase: attempt?.report?.phase ?? '',
      percent: Math.floor(100 * this.shareOf(move)),
      keys: attempt?.report?.keys ?? 0,
      'lag-bytes': attempt?.report?.lagBytes ?? 0,
      'hold-ms': Math.round(attempt?.heldMs ?? 0),
      why: attempt?.why ?? this.driver.whyQueued(move),
    };
  }

  /** How much of it is copied, 0 … 1. One large value is a single key, so the bytes count too. */
  private shareOf({ bytes, id }: QueuedMove): number {
    const report = this.driver.attempts.get(id)?.report;
    if (report?.phase === 'following' || report?.phase === 'sealed') return 1;
    if (report?.phase !== 'copying') return 0;
    return Math.min(0.99, report.keys / Math.max(1, report.keysTotal), bytes === 0 ? 1 : report.bytes / bytes);
  }

  private totals(): Totals {
    const { context, attempts } = this.driver;
    const { firstId, queue, reports } = movesOf(context.host.state);
    const totals = { atMs: context.nowMs, keys: 0, bytes: 0, bytesTotal: 0, work: 0, workTotal: 0 };
    const add = ({ bytes, slots }: QueuedMove, share: number, keys: number): void => {
      const work = bytes + parseSlots(slots).length * SLOT_BYTES;
      totals.keys += keys;
      totals.bytes += share * bytes;
      totals.bytesTotal += bytes;
      totals.work += share * work;
      totals.workTotal += work;
    };
    for (const report of reports) if (report.id >= firstId && report.outcome === 'done') add(report, 1, report.keys);
    for (const move of queue) add(move, this.shareOf(move), attempts.get(move.id)?.report?.keys ?? 0);
    return totals;
  }
}

export function describeMoveReport(report: MoveReport): MoveReportRow {
  const { endedAtMs, holdMs, keys, outcome, reason } = report;
  return { ...describeQueued(report), outcome, keys, 'hold-ms': holdMs, 'ended-at-ms': endedAtMs, reason };
}

function describeQueued({ attempts, bytes, id, slots, source, target }: QueuedMove): MoveRow {
  return { id, slots, from: source, to: target, bytes, attempts };
}
