/**
 * Attempt: leads one attempt of a move to its end, on the leader. The masters copy by themselves; this class asks how
 * far they are, and makes the hand-over:
 *
 *   1. When the target lags by milliseconds, `hold-slots`. Proxies hold commands for the slots back.
 *   2. Each proxy reports the view when its earlier commands are answered, or its lease has lapsed.
 *   3. SLOTCACHE SEAL: the source closes the slots, and the target and its replicas confirm that they have everything.
 *   4. `give-slots`, with the target's floor (records.ts).
 *
 * If that takes too long, the hold is released and tried again with twice the time. Nothing here is needed by a later
 * leader: it begins at the step that the view shows.
 */
import { backOffMs, isFailpointOn } from '../../../base';
import type { Position } from '../../../failover';
import { infoField, parseInfo } from '../../../parts/metrics';
import { holdMsMax, parseSlots, type Group, type SlotMove } from '../../../slots';
import type { ExportReport } from '../../../parts/views';
import { readInfo } from '../failover/info-reader';
import { runIdOf } from './changes';
import { readExportReport } from './json';
import { movesOf, type MoveCommand } from './records';
import type { MoveContext } from './context';

const POLL_MS_MIN = 2;
const POLL_MS_MAX = 100;
/** The pause between two questions, as a share of the time since the attempt began. */
const POLL_SHARE = 1 / 16;
const SEAL_POLL_MS = 1;
/** A hold begins at a lag of this share of its limit. The second applies if the first is not reached in time. */
const LAG_SHARE = 0.1;
const LAG_SHARE_LATE = 0.5;
const LAG_PATIENCE_MS = 1000;
/** A hold that needed less than this share of its limit halves the limit of the next one. */
const EASY_SHARE = 0.125;
/** The share of the limit that the proxies may take. */
const PROXIES_SHARE = 0.5;
const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 4000;

export class Attempt {
  report: ExportReport | null = null;
  /** Why it does not advance; else ''. */
  why = '';
  private readonly beganMs: number;
  private followsSinceMs = Infinity;
  /** When this leader proposed the present hold, or first saw it; null without one. */
  private heldSinceMs: number | null = null;
  private releases = 0;
  private nextHoldMs = 0;
  private sealedHold = 0;
  /** The last hold in which the exporter has lost its copy, so that it cannot seal it. */
  private failedHold = 0;
  /** For a relay: the position of the stock master's stream after the proxies have let go. */
  private position: { readonly hold: number; readonly words: readonly (string | number)[] } | null = null;
  private floor: { readonly hold: number; readonly position: Position | null } | null = null;
  /** Since when the lag alone has kept the hold from beginning under the present limit; else null. */
  private lagsSinceMs: number | null = null;
  private isAsking = false;
  private askAtMs = 0;
  private isProposing = false;
  private cancelTimer: (() => void) | null = null;

  /** @param move replaced by the driver when the view changes */
  constructor(
    private readonly context: MoveContext,
    public move: SlotMove,
    private readonly via: string,
  ) {
    this.beganMs = context.nowMs;
  }

  get heldMs(): number {
    return this.heldSinceMs === null ? 0 : this.context.nowMs - this.heldSinceMs;
  }

  /** May be called at any time. */
  advance(): void {
    const { host } = this.context;
    if (this.isProposing || !host.isLeader || !host.state.view.moves.includes(this.move)) return;
    if (this.move.hold === 0) this.advanceCopy();
    else this.advanceHold();
  }

  stop(): void {
    this.cancelTimer?.();
  }

  private get holdLimitMs(): number {
    const firstMs = this.context.host.state.settings['move-hold-ms'];
    return Math.min(holdMsMax(firstMs), firstMs * 2 ** this.context.holdDoublings);
  }

  private allowMoreTime(): void {
    const { context } = this;
    const mayGrow = this.holdLimitMs < holdMsMax(context.host.state.settings['move-hold-ms']);
    if (mayGrow && !isFailpointOn('move-limits-fixed')) context.holdDoublings++;
    this.lagsSinceMs = null;
  }

  private advanceCopy(): void {
    const { context, move, report, via } = this;
    const { nowMs } = context;
    this.heldSinceMs = null;
    const relay = context.relayInfo(via)?.report.runId ?? move.exporter;
    if (relay !== move.exporter) return this.requeue(`the relay ${via} was restarted`);
    if (report?.phase === 'prepared' && !move.mayCopy)
      return this.propose({ does: 'allow-copy', attempt: move.attempt });
    if (report?.phase === 'broken') return this.requeue(report.problem);
    if (report?.phase === 'overrun' && parseSlots(move.slots).length > 1) return this.requeue(report.problem, true);
    if (report?.phase === 'overrun' || report?.phase === 'refused') return this.fail(report);
    if (report?.phase === 'following') {
      this.followsSinceMs = Math.min(this.followsSinceMs, nowMs);
      const lags = report.problem === '' && report.lagMs > LAG_SHARE_LATE * this.holdLimitMs;
      this.lagsSinceMs = lags ? (this.lagsSinceMs ?? nowMs) : null;
      if (nowMs - (this.lagsSinceMs ?? nowMs) >= LAG_PATIENCE_MS) this.allowMoreTime();
      this.why = report.problem || this.holdBlocker(report);
      if (this.why === '') {
        this.heldSinceMs = nowMs;
        return this.propose({ does: 'hold-slots', attempt: move.attempt });
      }
    }
    const pauseMs = Math.min(POLL_MS_MAX, Math.max(POLL_MS_MIN, (nowMs - this.beganMs) * POLL_SHARE));
    this.ask(['EXPORT', move.attempt], pauseMs);
  }

  private holdBlocker({ lagMs }: ExportReport): string {
    const { context, move } = this;
    const { view } = context.host.state;
    const { nowMs } = context;
    const share = nowMs - this.followsSinceMs < LAG_PATIENCE_MS ? LAG_SHARE : LAG_SHARE_LATE;
    if (nowMs < this.nextHoldMs) {
      const { reason } = movesOf(context.host.state).queue.find(({ id }) => id === move.id)!;
      return `hold ${this.releases} was released: ${reason}; again in ${Math.ceil((this.nextHoldMs - nowMs) / 1000)} s`;
    }
    if (lagMs < 0) return `group ${move.target} has not confirmed the copy yet`;
    if (lagMs > share * this.holdLimitMs) return `group ${move.target} lags by ${lagMs} ms`;
    if (view.heldMove !== null) return 'another move is being handed over';
    return context.pairBlocker(move.source, move.target) || context.proxyBlocker(view.version);
  }

  private advanceHold(): void {
    const { context, move } = this;
    const { attempt, hold } = move;
    if (this.heldSinceMs === null && isFailpointOn('hold-forgotten-by-new-leader')) return;
    this.heldSinceMs ??= context.nowMs;
    this.why = '';
    const isSettled = context.leases.proxiesBehind(hold) === 0 || isFailpointOn('give-before-proxies-settled');
    const isSealed = isSettled && (this.sealedHold === hold || isFailpointOn('give-without-seal'));
    const needsFloor = this.target.members.length > 1;
    if (isSealed && (!needsFloor || this.floor?.hold === hold)) return this.give(hold);
    if (this.failedHold === hold) return this.release(hold, this.report?.problem || 'the copy has begun again');
    const limitMs = this.holdLimitMs * (isSettled ? 1 : PROXIES_SHARE);
    if (this.heldMs >= limitMs) {
      const late = isSettled ? `group ${move.target} has not confirmed the end` : context.proxyBlocker(hold);
      this.allowMoreTime();
      return this.release(hold, `${late} within ${limitMs} ms`);
    }
    this.advanceAfter(limitMs - this.heldMs);
    if (!isSettled) return;
    if (isSealed) return this.askFloor(hold);
    if (this.via !== '' && this.position?.hold !== hold) return this.askPosition(hold);
    this.ask(['SEAL', attempt, hold, ...(this.position?.words ?? [])], SEAL_POLL_MS, hold);
  }

  private release(hold: number, reason: string): void {
    this.nextHoldMs = this.context.nowMs + backOffMs(RETRY_MS_MIN, RETRY_MS_MAX, this.releases++);
    this.propose({ does: 'release-slots', hold, reason });
  }

  private give(hold: number): void {
    const { context, heldMs, report } = this;
    const floor = this.floor?.hold === hold ? this.floor.position : null;
    if (heldMs < EASY_SHARE * this.holdLimitMs) context.holdDoublings = Math.max(0, context.holdDoublings - 1);
    this.propose({
      does: 'give-slots',
      hold,
      keys: report?.keys ?? 0,
      holdMs: Math.round(heldMs),
      ...(floor && { floor }),
    });
  }

  private askFloor(hold: number): void {
    const { context, move, target } = this;
    if (this.isAsking) return;
    this.isAsking = true;
    context.ask(target.master!.id, ['INFO', 'server', 'replication', 'slotcache'], (reply) => {
      this.isAsking = false;
      if (typeof reply !== 'string' || infoField(reply, 'run_id') !== move.importer) return;
      this.floor = { hold, position: floorIn(reply, target, hold) };
      this.advance();
    });
  }

  private get target(): Group {
    return this.context.host.state.view.group(this.move.target)!;
  }

  private get master(): string {
    return this.context.host.state.view.group(this.move.source)!.master!.id;
  }

  /** Asks the exporter, unless the last answer is younger than `pauseMs`. */
  private ask(words: readonly (string | number)[], pauseMs: number, hold = 0): void {
    const { context } = this;
    const address = this.via || this.master;
    if (this.isAsking) return;
    if (context.nowMs < this.askAtMs) return this.advanceAfter(this.askAtMs - context.nowMs);
    this.isAsking = true;
    context.ask(address, ['SLOTCACHE', ...words], (reply) => {
      const report = readExportReport(reply);
      this.isAsking = false;
      this.askAtMs = context.nowMs + pauseMs;
      this.why = typeof report === 'string' ? `${address}: ${report}` : report.problem;
      this.report = typeof report === 'string' ? null : report;
      const phase = hold === 0 ? undefined : this.report?.phase;
      if (phase === 'sealed') this.sealedHold = hold;
      else if (phase !== undefined && phase !== 'following') this.failedHold = hold;
      this.advance();
    });
  }

  private askPosition(hold: number): void {
    if (this.isAsking) return;
    this.isAsking = true;
    this.context.ask(this.master, ['INFO'], (reply) => {
      const report = typeof reply === 'string' ? readInfo(reply)?.report : undefined;
      this.isAsking = false;
      if (report?.role !== 'master' || report.offset < 0) return;
      // The relay copies from whichever server has the master's address.
      const { state } = this.context.host;
      const source = state.view.group(this.move.source);
      if (source === null || report.runId !== runIdOf(state, source)) return;
      this.position = { hold, words: [report.stream, report.offset] };
      this.advance();
    });
  }

  private requeue(reason: string, halves = false): void {
    this.propose({ does: 'requeue-move', attempt: this.move.attempt, reason, halves });
  }

  /** A target that has refused one move would refuse the others too. */
  private fail({ phase, problem }: ExportReport): void {
    const { id, target } = this.move;
    const { queue } = movesOf(this.context.host.state);
    const ids = queue
      .filter((move) => move.id === id || (phase === 'refused' && move.target === target))
      .map((move) => move.id);
    this.propose({ does: 'cancel-moves', ids, outcome: 'failed', reason: problem });
  }

  private propose(command: MoveCommand): void {
    this.isProposing = true;
    this.askAtMs = 0;
    this.context.propose(command, () => {
      this.isProposing = false;
      // A report from before a hold does not justify another one.
      if (command.does === 'release-slots' && this.report !== null) this.report = { ...this.report, lagMs: -1 };
      this.advanceAfter(POLL_MS_MIN);
    });
  }

  private advanceAfter(delayMs: number): void {
    this.cancelTimer?.();
    this.cancelTimer = this.context.host.world.timers.after(Math.ceil(delayMs), () => this.advance());
  }
}

/**
 * Reads the floor from the INFO of the target's master after the seal. Stock servers do not say where the seal
 * was. For them it is the offset of the best replica, because that has confirmed the seal.
 */
function floorIn(info: string, { members }: Group, hold: number): Position | null {
  const fields = parseInfo(info);
  const [sealedHold, sealedStream, sealedOffset] = (fields.get('slotcache_move_floor') ?? '').split(' ');
  const replicaOffsets = [...info.matchAll(/^slave\d+:.*port=(\d+),state=online,offset=(\d+)/gm)]
    .filter(([, port]) => members.some((member) => member.port === Number(port)))
    .map(([, , offset]) => Number(offset));
  const floor =
    Number(sealedHold) === hold
      ? { stream: sealedStream, offset: Number(sealedOffset) }
      : { stream: fields.get('master_replid') ?? '', offset: Math.max(...replicaOffsets) };
  return /^[0-9a-f]{40}$/.test(floor.stream) && Number.isSafeInteger(floor.offset) ? floor : null;
}
