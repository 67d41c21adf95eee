/**
 * Pacer: gives the work of moves its slices of time between the turns of clients.
 *
 * A client waits for one slice at most. So a slice is as short as `move-latency-percent` allows beside the turns that
 * clients had before the move. The share of the time follows their latency: it is halved when that exceeds the limit,
 * and grows slowly otherwise. But a node with few commands has too few turns for a percentile, and noise would make the
 * move crawl. So there it gets the largest share. Without clients, and for urgent work, slices follow each other at once.
 */
import { Histogram } from '../../../parts/metrics';
import { SLOT_COUNT } from '../../../slots';
import type { Keyspace } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Session } from '../session';

const LOAD_PERIOD_MS = 5 * 60_000;

export interface PacedJob {
  /** Clients wait for it, or it must keep up with their writes. */
  readonly isUrgent: boolean;
  /** Returns whether it has more to do now. If not, it calls `wake` later. */
  run(isTimeUp: () => boolean): boolean;
}

/** Each slice also costs writes to sockets and files, which would outweigh the work of a shorter one. */
const SLICE_MS_MIN = 0.1;
/** Up to this load a node counts as idle, and has longer slices. */
const IDLE = { commandsPerMs: 1, busyShare: 0.1, sliceMs: 0.2 };
const SLICE_MS_MAX = 1;
/** A client's latency is never below this, however short the turns are. */
const LATENCY_MS_MIN = 0.1;
/** The move must also end on a node whose clients leave no time. */
const SHARE_MIN = 0.1;
const SHARE_INITIAL = 0.2;
const SHARE_MAX = 0.5;
const SHARE_GROWTH = 1.1;
/** Unused time is kept only for one wait of a timer. */
const CREDIT_MS_MAX = 2;
const CLIENTS_GONE_MS = 100;
/** Between two moves of a plan, the latency is not yet that of a calm node. */
const CALM_AFTER_MS = 2000;
/** The baseline rises slowly and falls fast, so that a burst before the move does not count as normal. */
const RISE_WEIGHT = 0.1;
const FALL_WEIGHT = 0.5;

export class Pacer {
  latencyPercent = 150;
  /** The share of the time that moves get while there are clients. */
  share = SHARE_INITIAL;
  /** The 99th percentile of turns before the move, and lately; ms. */
  baselineMs = 0;
  latencyMs = 0;
  private creditMs = 0;
  private creditedMs = 0;
  private lastSliceMs = -Infinity;
  private clientTurns = 0;
  private lastClientMs = -Infinity;
  private sliceEndMs = 0;
  private isScheduled = false;
  private isWaiting = false;
  private next = 0;
  private adjustedMs = 0;
  private isIdle = true;
  private readonly isTimeUp = (): boolean => this.nowMs >= this.sliceEndMs;
  private readonly runSlice = (): void => this.slice();
  private readonly runOutsideScripts = (): void => this.node.tasks.outsideScripts(this.runSlice);

  constructor(
    private readonly node: DataNode,
    private readonly meter: LoadMeter,
    private readonly jobs: () => readonly PacedJob[],
  ) {}

  /** A job may have something to do. */
  wake(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.node.world.timers.endOfTurn(this.runOutsideScripts);
  }

  /** Must be called a few times per second. */
  adjust(): void {
    const latencyMs = (this.latencyMs = this.meter.takeLatencyMs());
    const { busyMs, commands } = this.meter.takeRecent();
    const elapsedMs = this.nowMs - this.adjustedMs;
    this.isIdle = commands < IDLE.commandsPerMs * elapsedMs && busyMs < IDLE.busyShare * elapsedMs;
    this.adjustedMs = this.nowMs;
    if (latencyMs === 0) return;
    if (this.nowMs - this.lastSliceMs > CALM_AFTER_MS) {
      const weight = this.baselineMs === 0 ? 1 : latencyMs > this.baselineMs ? RISE_WEIGHT : FALL_WEIGHT;
      this.baselineMs += (latencyMs - this.baselineMs) * weight;
      this.share = SHARE_INITIAL;
    } else if (latencyMs > (this.floorMs * this.latencyPercent) / 100) {
      this.share = this.share / 2;
    } else {
      this.share = Math.min(SHARE_MAX, this.share * SHARE_GROWTH);
    }
    this.share = this.isIdle ? SHARE_MAX : Math.max(this.share, SHARE_MIN);
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  private get floorMs(): number {
    return Math.max(LATENCY_MS_MIN, this.baselineMs);
  }

  private slice(): void {
    const { meter, node } = this;
    // Replies that are ready must not wait for the slice.
    node.turn.flush();
    this.isScheduled = false;
    const all = this.jobs();
    if (node.suspension.isActive && all.length > 0) return this.wake();
    const startMs = this.nowMs;
    if (meter.turns !== this.clientTurns) [this.clientTurns, this.lastClientMs] = [meter.turns, startMs];
    const hasClients = startMs - this.lastClientMs < CLIENTS_GONE_MS;
    this.creditMs = Math.min(CREDIT_MS_MAX * this.share, this.creditMs + (startMs - this.creditedMs) * this.share);
    this.creditedMs = startMs;
    const jobs = !hasClients || this.creditMs > 0 ? all : all.filter(({ isUrgent }) => isUrgent);
    if (jobs.length < all.length) this.wakeSoon();
    if (jobs.length === 0) return;
    const isPaced = hasClients && !jobs.some(({ isUrgent }) => isUrgent);
    const allowedMs = Math.max(
      this.isIdle ? IDLE.sliceMs : SLICE_MS_MIN,
      this.floorMs * (this.latencyPercent / 100 - 1),
    );
    this.sliceEndMs = startMs + (isPaced ? Math.min(SLICE_MS_MAX, allowedMs) : SLICE_MS_MAX);
    if (this.runJobs(jobs)) this.wake();
    this.lastSliceMs = this.nowMs;
    if (hasClients) this.creditMs = Math.max(-CREDIT_MS_MAX, this.creditMs - (this.lastSliceMs - startMs));
  }

  /** They take turns at being first. Returns whether any has more to do. */
  private runJobs(jobs: readonly PacedJob[]): boolean {
    const { node } = this;
    let hasMore = false;
    this.next++;
    node.beginBatch();
    for (let i = 0; i < jobs.length; i++) {
      const job = jobs[(this.next + i) % jobs.length];
      if ((i > 0 && !job.isUrgent && this.isTimeUp()) || job.run(this.isTimeUp)) hasMore = true;
    }
    node.blocking.serve();
    node.endBatch();
    node.turn.flush();
    return hasMore;
  }

  private wakeSoon(): void {
    if (this.isWaiting) return;
    this.isWaiting = true;
    this.node.world.timers.after(1, () => {
      this.isWaiting = false;
      this.wake();
    });
  }
}

/**
 * What the clients of a managed node do: how long their turns take, for the pace of a move, and which slots
 * they use, for plans by load.
 *
 * It looks at one command per turn, the last, and counts all commands of the turn for its slot. So it costs nothing per
 * command.
 */
export class LoadMeter {
  /** Turns with commands on keys, since the start. */
  turns = 0;
  private durations = new Histogram();
  /** The commands for each slot in the present period, and in the one before it. */
  private load = new Float64Array(SLOT_COUNT);
  private formerLoad = new Float64Array(SLOT_COUNT);
  private periodEndMs = 0;
  private commands = 0;
  private recentCommands = 0;
  private busyMs = 0;

  constructor(private readonly keyspace: Keyspace) {}

  /** @param commands the node's count of commands. @param session that of the last command */
  sawTurn(durationMs: number, commands: number, session: Session | undefined): void {
    const count = commands - this.commands;
    const spec = session?.lastSpec;
    this.commands = commands;
    if (count <= 0 || spec == null || (spec.firstKey === 0 && !spec.movableKeys && spec.name !== 'EXEC')) return;
    this.turns++;
    this.recentCommands += count;
    this.busyMs += durationMs;
    this.durations.counts[Histogram.bucketOf(durationMs * 1000)]++;
    const { index, slot } = session!.database;
    this.load[this.keyspace.placement.slotOfTable(index, slot)] += count;
  }

  /** The 99th percentile of the turns since the last call, in ms; 0 without any. */
  takeLatencyMs(): number {
    const latencyMs = this.durations.quantile(0.99) / 1000;
    this.durations.counts.fill(0);
    return latencyMs;
  }

  /** The commands and the time of all turns since the last call. */
  takeRecent(): { commands: number; busyMs: number } {
    const recent = { commands: this.recentCommands, busyMs: this.busyMs };
    this.recentCommands = this.busyMs = 0;
    return recent;
  }

  /** Commands in the last five to ten minutes. */
  loadOf(slot: number): number {
    return this.load[slot] + this.formerLoad[slot];
  }

  /** Must be called regularly. */
  age(nowMs: number): void {
    if (nowMs < this.periodEndMs) return;
    this.periodEndMs = nowMs + LOAD_PERIOD_MS;
    [this.load, this.formerLoad] = [this.formerLoad.fill(0), this.load];
  }
}
