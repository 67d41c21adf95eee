/**
 * Exporter: sends the slots of one attempt of a move to the target, from the source's master or from a relay.
 *
 * One connection carries one copy. If it is lost, or a database is flushed, a new one begins again in emptied slots. A
 * stock target cannot empty them itself, so there the attempt ends.
 *
 * After `seal`, the slots are closed and nothing follows the seal. Only a view in which that hold is over changes this,
 * never a timer: the target may be the owner by now.
 */
import { backOffMs, isFailpointOn, MIB } from '../../../base';
import { ExpiryWatch, NEWEST_RELEASE, SlotFeed, type Release, type SlotFeedSink } from '../../../parts/replication';
import { encodeCommand } from '../../../resp';
import { parseSlots, type SlotId, type SlotMove } from '../../../slots';
import { payloadOfLibraries, type StreamPosition } from '../../../storage';
import type { ExportReport } from '../../../parts/views';
import type { DataNode } from '../data-node';
import type { WalkBacklog } from '../memory/throttle';
import type { PacedJob } from './pacer';
import type { SlotMoves } from './slot-moves';
import { CLOCK_DIFFERENCE_MS_MAX, StockTarget } from './stock-target';
import { ownTarget, TargetConnection, type Target } from './target-connection';

/** Bytes that may be on their way. More would only wait at the target. */
const WINDOW_BYTES = 1024 * 1024;
const MARK_EVERY_BYTES = 64 * 1024;
/** If more changes wait, the pace no longer applies. */
const URGENT_BYTES = 4 * 1024 * 1024;
const CONFIRM_EVERY_MS = 4;
const RETRY_MS_MIN = 5;
const RETRY_MS_MAX = 1000;
const NOT_UNDERSTOOD = /ERR (?:Bad data format|unknown command)/;

type Position = Pick<StreamPosition, 'id' | 'offset'>;

/** One connection, and what was sent over it. */
class Copy implements SlotFeedSink {
  feed: SlotFeed | null = null;
  begins = 0;
  /** The target waits for the feed. */
  isPrepared = false;
  release = NEWEST_RELEASE;
  sentBytes = 0;
  markedBytes = 0;
  acknowledgedBytes = 0;
  isConfirming = false;
  /** When the last confirmation was requested, and when the last successful one was. */
  askedMs = -Infinity;
  confirmedMs: number | null = null;
  /** The holds for which the seal was sent, and confirmed. */
  sealSent = 0;
  sealed = 0;

  constructor(
    readonly connection: TargetConnection,
    readonly target: Target,
  ) {}

  get isWindowFull(): boolean {
    return this.sentBytes - this.acknowledgedBytes >= WINDOW_BYTES;
  }

  backlog(bytesMax: number): ReturnType<WalkBacklog['read']> {
    const { pendingBytes, phase } = this.feed!;
    const progress = this.acknowledgedBytes;
    if (phase !== 'following') return phase === 'closed' ? null : { bytes: pendingBytes, bytesMax, progress };
    // The slots can be handed over only if the target catches up. So heavy writers now wait from half a window on.
    const bytes = pendingBytes + this.sentBytes - progress;
    return { bytes, bytesMax: Math.min(bytesMax, Math.max(WINDOW_BYTES, 1.5 * bytes)), progress };
  }

  begin(): void {
    if (this.begins++ > 0) this.connection.close();
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    this.sentBytes += bytes.length;
    return this.connection.write(bytes, sent);
  }
}

export class Exporter implements PacedJob {
  /** The hold for which the slots are closed; else 0. */
  closedHold = 0;
  readonly slots: readonly SlotId[];
  private copy: Copy | null = null;
  /** The offset of the journal at which the slots were closed. */
  private closedOffset = 0;
  /** For a relay: where the stream of its master must have come before the seal. */
  private position: Position | null = null;
  private ending: ExportReport['phase'] | null = null;
  private problem = '';
  private failures = 0;
  private retryAtMs = 0;

  constructor(
    private readonly node: DataNode,
    private readonly moves: SlotMoves,
    public move: SlotMove,
  ) {
    this.slots = parseSlots(move.slots);
  }

  get isUrgent(): boolean {
    const feed = this.copy?.feed;
    return (
      feed != null &&
      (feed.phase === 'following' || feed.pendingBytes > Math.min(URGENT_BYTES, (this.move.pendingMb * MIB) / 4))
    );
  }

  /** Whether the slots are closed, but a change of their keys would still reach the target. */
  get isSealDue(): boolean {
    return this.closedHold !== 0 && this.copy?.sealSent !== this.closedHold;
  }

  /** @param hold that of the request; 0 for none */
  report(hold = 0): ExportReport {
    const { copy, ending, problem } = this;
    const { keysDone = 0, keysTotal = 0, pendingBytes = 0, phase = 'closed' } = copy?.feed ?? {};
    const isSealed = hold !== 0 && copy?.sealed === hold;
    const before = copy?.isPrepared === true ? 'prepared' : 'waiting';
    return {
      phase: ending ?? (isSealed ? 'sealed' : phase === 'closed' ? before : phase),
      keys: keysDone,
      keysTotal,
      bytes: copy?.sentBytes ?? 0,
      lagBytes: pendingBytes + (copy === null ? 0 : copy.sentBytes - copy.acknowledgedBytes),
      lagMs: copy?.confirmedMs == null ? -1 : Math.round(this.nowMs - copy.confirmedMs),
      problem,
    };
  }

  seal(hold: number, position: Position | null): void {
    if (hold !== this.closedHold) this.closedOffset = this.node.journal.offset;
    this.closedHold = hold;
    this.position = position;
    this.moves.pacer.wake();
  }

  /** Must be called regularly. @param obstacle why this node cannot send now; else '' */
  tick(obstacle: string): void {
    const { copy, move, nowMs } = this;
    if (this.ending !== null) return;
    if (obstacle !== '') {
      if (copy !== null) this.lose(obstacle, false);
      this.problem = obstacle;
    } else if (copy === null) {
      if (nowMs >= this.retryAtMs && this.closedHold === 0) this.connect();
    } else if ((copy.feed?.pendingBytes ?? 0) > move.pendingMb * MIB) {
      this.end('overrun', `more is written to slots ${move.slots} than can be sent`);
    } else {
      copy.connection.checkSilence(nowMs);
      this.moves.pacer.wake();
    }
  }

  run(isTimeUp: () => boolean): boolean {
    const { closedHold, copy } = this;
    if (copy?.feed === null && copy.isPrepared && this.move.mayCopy && this.node.replication.commitPending())
      this.beginFeed(copy);
    if (copy?.feed == null || copy.isWindowFull) return false;
    if (closedHold !== 0 && copy.sealSent === closedHold) {
      if (copy.sealed !== closedHold) this.confirm(copy, closedHold);
      return false;
    }
    const isCommitted = this.node.replication.commitPending();
    let isAllSent: boolean;
    try {
      isAllSent = copy.feed.run(() => copy.isWindowFull || isTimeUp());
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      this.lose(error.message, false);
      return false;
    }
    if (copy.begins > 1) this.lose(`a database of group ${this.move.source} was flushed`, false);
    else if (isAllSent && isCommitted && closedHold !== 0 && this.hasAllChanges) this.sendSeal(copy);
    else this.requestAnswers(copy, isAllSent);
    return !isAllSent;
  }

  end(phase: ExportReport['phase'], problem: string): void {
    this.stop();
    this.ending = phase;
    this.problem = problem;
    this.moves.totals.failed++;
    this.node.world.log('warning', `Slots ${this.move.slots} could not be sent: ${problem}`);
  }

  stop(): void {
    this.copy?.feed?.close();
    this.copy?.connection.close();
    this.copy = null;
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  private get hasAllChanges(): boolean {
    const { node, position } = this;
    if (node.heldTakes.mayReturn(this.closedOffset)) return false;
    const { history, isReplica, offset } = node.replication;
    return !isReplica || (position?.id === history.id && offset >= position.offset);
  }

  private connect(): void {
    const { move, moves, node, slots } = this;
    const connection = new TargetConnection(node, moves.view.group(move.target)!, (reason, isFinal) =>
      this.lose(reason, isFinal),
    );
    const target = connection.isStock
      ? new StockTarget(connection, moves, slots, move.importer)
      : ownTarget(connection, move);
    const copy = (this.copy = new Copy(connection, target));
    const prepared = (release: Release): void => {
      copy.release = release;
      copy.isPrepared = true;
      this.problem = '';
      moves.pacer.wake();
    };
    connection.open(() => target.prepare(prepared));
  }

  private beginFeed(copy: Copy): void {
    const { node, slots } = this;
    copy.feed = new SlotFeed(node, slots, copy);
    copy.feed.writeFor(copy.release);
    node.throttle.add({
      part: 'moves',
      read: (bytesMax) => copy.backlog(Math.min(bytesMax, this.move.pendingMb * MIB)),
    });
    if (copy.connection.isStock) copy.feed.expiries = new ExpiryWatch(node.keyspace);
  }

  private lose(reason: string, isFinal: boolean): void {
    const types = NOT_UNDERSTOOD.test(reason) ? (this.copy?.feed?.moduleTypes ?? []).join(' and ') : '';
    if (isFinal) return this.end('refused', reason + (types && `; it needs the modules for ${types}`));
    if (this.copy?.connection.isStock === true && this.copy.feed !== null) return this.end('broken', reason);
    this.stop();
    this.problem = reason;
    this.retryAtMs = this.nowMs + backOffMs(RETRY_MS_MIN, RETRY_MS_MAX, this.failures++);
  }

  private requestAnswers(copy: Copy, isAllSent: boolean): void {
    if (isAllSent && !copy.isConfirming && this.nowMs - copy.askedMs >= CONFIRM_EVERY_MS) return this.confirm(copy, 0);
    if (copy.sentBytes - copy.markedBytes < MARK_EVERY_BYTES) return;
    const bytes = (copy.markedBytes = copy.sentBytes);
    copy.target.mark(this.isUrgent, () => this.acknowledged(copy, bytes));
  }

  private sendSeal(copy: Copy): void {
    const { closedHold, move, moves, node } = this;
    const { functions } = node.persistence;
    // A group without slots has only the libraries that the config servers know.
    if (moves.view.slotsOf(move.target).length === 0) {
      if (functions.length > 0)
        copy.write(encodeCommand(['FUNCTION', 'RESTORE', payloadOfLibraries(functions, false), 'FLUSH']));
      // The target may have libraries that were deleted since, but a stock server may not know the command.
      else if (moves.view.group(move.target)?.engine === 'slotcache') copy.write(encodeCommand(['FUNCTION', 'FLUSH']));
    }
    copy.sealSent = closedHold;
    copy.isConfirming = false;
    this.confirm(copy, closedHold);
  }

  /** May be called only when everything is sent. */
  private confirm(copy: Copy, hold: number): void {
    if (copy.isConfirming) return;
    const { nowMs } = this;
    const bytes = (copy.markedBytes = copy.sentBytes);
    const deadlineMs = copy.feed!.expiries?.takeDeadlineMs() ?? Infinity;
    copy.isConfirming = true;
    copy.askedMs = nowMs;
    copy.target.confirm(hold, (isSafe, isSaving) => {
      if (this.node.clock.wallMs() + CLOCK_DIFFERENCE_MS_MAX > deadlineMs)
        return this.lose('a key may have expired at the target before its change arrived', false);
      copy.isConfirming &&= copy.askedMs !== nowMs;
      const { target } = this.move;
      this.problem = isSaving ? `group ${target} has not saved the keys yet` : `no replica of group ${target} confirms`;
      if (isSafe || isFailpointOn('seal-without-replica'))
        [copy.confirmedMs, copy.sealed, this.problem] = [nowMs, hold || copy.sealed, ''];
      this.acknowledged(copy, bytes);
    });
  }

  private acknowledged(copy: Copy, bytes: number): void {
    const wasFull = copy.isWindowFull;
    copy.acknowledgedBytes = bytes;
    if (wasFull) this.moves.pacer.wake();
  }
}
