/**
 * Timers whose periodic tasks share their wake-ups.
 *
 * An idle daemon pays for waking up, and hardly for what it then does. It has about twenty periodic tasks, which would
 * drift apart. Here they run at multiples of 50 or 100 ms, from one timer. These multiples are those of the wall clock
 * at the start, so the nodes of a cluster wake together too, and their renewals share one round of Raft's heartbeats.
 * Nothing but the cost depends on the wall clock.
 *
 * A task keeps its interval. Only its first run, and the one after a late run, are up to half a step of the grid off.
 * Runs that a paused process has missed are not made up for.
 */
import type { Clock, Timers } from '../world';

/** A task gets the first of these that divides its interval. Any other task has a timer of its own. */
const GRIDS_MS = [100, 50];
/** Tasks that are rarer than this gain nothing. */
const INTERVAL_MS_MAX = 1000;

interface Task {
  readonly run: () => void;
  readonly intervalMs: number;
  readonly gridMs: number;
  dueMs: number;
}

export function alignedTimers(base: Timers, clock: Clock): Timers {
  const schedule = new Schedule(base, clock);
  return {
    ...base,
    every(intervalMs, run) {
      const gridMs = GRIDS_MS.find((each) => intervalMs >= each && intervalMs % each === 0);
      if (gridMs === undefined || intervalMs > INTERVAL_MS_MAX) return base.every(intervalMs, run);
      return schedule.add({ run, intervalMs, gridMs, dueMs: 0 });
    },
  };
}

class Schedule {
  private readonly tasks = new Set<Task>();
  private readonly offsetMs: number;
  private wakeAtMs = Infinity;
  private cancelWake: (() => void) | null = null;

  constructor(
    private readonly timers: Timers,
    private readonly clock: Clock,
  ) {
    this.offsetMs = (clock.wallMs() - clock.monotonicMs()) % GRIDS_MS[0];
  }

  add(task: Task): () => void {
    task.dueMs = nextRunMs(task, this.nowMs);
    this.tasks.add(task);
    this.plan();
    return () => {
      this.tasks.delete(task);
      this.plan();
    };
  }

  private readonly wake = (): void => {
    // A timer of Node may fire a little early.
    const nowMs = Math.max(this.nowMs, this.wakeAtMs);
    try {
      for (const task of this.tasks) {
        if (task.dueMs > nowMs) continue;
        task.dueMs = nextRunMs(task, nowMs);
        task.run();
      }
    } finally {
      this.wakeAtMs = NaN;
      this.plan();
    }
  };

  private plan(): void {
    let dueMs = Infinity;
    for (const task of this.tasks) dueMs = Math.min(dueMs, task.dueMs);
    if (dueMs === this.wakeAtMs) return;
    this.wakeAtMs = dueMs;
    this.cancelWake?.();
    this.cancelWake =
      dueMs === Infinity ? null : this.timers.after(Math.max(0, Math.ceil(dueMs - this.nowMs)), this.wake);
  }

  private get nowMs(): number {
    return this.clock.monotonicMs() + this.offsetMs;
  }
}

function nextRunMs({ gridMs, intervalMs }: Task, nowMs: number): number {
  return gridMs * Math.round((nowMs + intervalMs) / gridMs);
}
