/**
 * SimulatedMachine: the clocks, timers and scheduling of one computer that runs one process.
 *
 * Its clocks run at their own rate, and a test can set the wall clock. The process runs one turn at a time: the task
 * of a timer or of a message first, then the tasks that were scheduled for the end of the turn.
 *
 * A paused process (SIGSTOP, a long garbage collection, a VM migration) does nothing. When it wakes up, it runs all
 * overdue tasks, one turn each. Either the timers run first, or all tasks run in the order in which they were due;
 * this is random. A process can also be frozen in the middle of a turn, before its end, when replies are sent. During
 * a pause its sockets stay open and its clocks go on.
 *
 * After a crash, no task that was scheduled before the crash runs.
 */
import { assert, type Clock, type Random, type Timers } from '../../../src/base';
import type { SimulatedTime } from './simulated-time';

interface OverdueTask {
  readonly isTimer: boolean;
  readonly task: () => void;
}

export class SimulatedMachine {
  readonly clock: Clock;
  readonly timers: Timers;
  isUp = true;
  /** Incremented with each crash. */
  life = 0;
  /** Freezes the process in its next turn, before the end of the turn, for this many ms. 0 means no freeze. */
  freezeNextTurnMs = 0;
  /** @internal Is called when the process has finished an event. */
  afterTurn: (() => void) | null = null;
  private wallOffsetMs: number;
  private readonly bootedAtMs: number;
  private pausedUntilMs = -1;
  private wakesAtMs = -1;
  private overdue: OverdueTask[] = [];
  private readonly endOfTurnTasks: (() => void)[] = [];
  private isInTurn = false;

  /** @param index identifies the machine @param rate speed of its clocks: 1.05 is 5 % fast */
  constructor(
    readonly time: SimulatedTime,
    readonly index: number,
    private readonly random: Random,
    readonly rate: number,
  ) {
    this.bootedAtMs = random.below(1_000_000);
    this.wallOffsetMs = 1_700_000_000_000 + random.below(1000);
    this.clock = {
      monotonicMs: () => this.bootedAtMs + time.nowMs * rate,
      wallMs: () => Math.floor(this.wallOffsetMs + time.nowMs * rate),
    };
    this.timers = {
      every: (intervalMs, task) => this.every(intervalMs, task),
      after: (delayMs, task) => this.after(delayMs, task),
      endOfTurn: (task) => this.endOfTurn(task),
    };
  }

  get isPaused(): boolean {
    return this.pausedUntilMs > this.time.nowMs || this.overdue.length > 0;
  }

  /** @internal Whether the process has been paused since its start. */
  get wasPaused(): boolean {
    return this.pausedUntilMs >= 0;
  }

  /** Whether the process is running and not paused. */
  get isWell(): boolean {
    return this.isUp && !this.isPaused;
  }

  /** Runs a task in the process: now, or after the pause if the process is paused. */
  run(task: () => void, isTimer = false): void {
    if (!this.isUp) return;
    if (this.isPaused) this.overdue.push({ isTimer, task });
    else this.turn(task);
  }

  /** Pauses the process for this many ms from now. A pause that already lasts longer is not shortened. */
  pause(durationMs: number): void {
    if (!this.isUp) return;
    this.pausedUntilMs = Math.max(this.pausedUntilMs, this.time.nowMs + durationMs);
    if (this.wakesAtMs < this.pausedUntilMs) this.planWaking();
  }

  /** Ends a pause. */
  resume(): void {
    if (this.pausedUntilMs <= this.time.nowMs) return;
    this.pausedUntilMs = this.time.nowMs;
    this.planWaking();
  }

  /** Moves the wall clock forward or back. */
  jumpWall(ms: number): void {
    this.wallOffsetMs += ms;
  }

  /** The process or the machine has crashed. */
  die(): void {
    assert(this.isUp, 'only a running machine can crash');
    this.isUp = false;
    this.life++;
    this.overdue = [];
    this.endOfTurnTasks.length = 0;
    this.pausedUntilMs = -1;
    this.wakesAtMs = -1;
    this.freezeNextTurnMs = 0;
  }

  boot(): void {
    assert(!this.isUp, 'only a stopped machine can start');
    this.isUp = true;
  }

  private after(delayMs: number, task: () => void): () => void {
    const { life } = this;
    let isCancelled = false;
    const due = (): void => {
      if (!isCancelled && life === this.life) task();
    };
    const planned = this.time.after(Math.max(0, delayMs) / this.rate, () => this.run(due, true));
    return () => {
      isCancelled = true;
      planned.task = null;
    };
  }

  private every(intervalMs: number, task: () => void): () => void {
    let cancel = (): void => {};
    let isOver = false;
    const next = (): void => {
      cancel = this.after(intervalMs, () => {
        task();
        if (!isOver) next();
      });
    };
    next();
    return () => {
      isOver = true;
      cancel();
    };
  }

  private endOfTurn(task: () => void): void {
    this.endOfTurnTasks.push(task);
    // A task that was added outside a turn (by a test or during a start) gets a turn of its own.
    if (!this.isInTurn && this.endOfTurnTasks.length === 1) this.time.after(0, () => this.run(() => {}));
  }

  private turn(task: () => void): void {
    this.isInTurn = true;
    task();
    this.isInTurn = false;
    if (this.freezeNextTurnMs > 0) {
      this.pause(this.freezeNextTurnMs);
      this.freezeNextTurnMs = 0;
      this.overdue.unshift({ isTimer: false, task: () => {} });
      return;
    }
    this.endTurn();
  }

  private endTurn(): void {
    this.isInTurn = true;
    for (let i = 0; i < this.endOfTurnTasks.length && this.isUp; i++) this.endOfTurnTasks[i]();
    this.endOfTurnTasks.length = 0;
    this.isInTurn = false;
    if (this.isUp) this.afterTurn?.();
  }

  private planWaking(): void {
    const { life } = this;
    this.wakesAtMs = this.pausedUntilMs;
    this.time.at(this.pausedUntilMs, () => {
      if (life === this.life && this.time.nowMs >= this.pausedUntilMs) this.wake();
    });
  }

  /** Runs the tasks that were due during the pause. A turn that was interrupted is completed first. */
  private wake(): void {
    const { overdue } = this;
    if (this.random.below(2) === 0) overdue.sort((a, b) => Number(b.isTimer) - Number(a.isTimer));
    const { life } = this;
    if (this.endOfTurnTasks.length > 0) this.endTurn();
    while (overdue.length > 0 && life === this.life && this.pausedUntilMs <= this.time.nowMs) {
      const { task } = overdue.shift()!;
      this.turn(task);
    }
  }
}
