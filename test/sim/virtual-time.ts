/**
 * VirtualTime: SimulatedTime as the clock and the timers of a test that needs no machines. Time passes only when the test
 * says so. The end of a turn is an event without a delay.
 */
import type { Clock, Timers } from '../../src/base';
import { SimulatedTime } from './models/simulated-time';

/** No work that ends needs so many events in one `run`. */
const EVENTS_MAX = 5_000_000;

export class VirtualTime extends SimulatedTime {
  /** The time at which the current `run` ends. */
  private endMs = 0;

  constructor(startMs = 0) {
    super();
    this.nowMs = startMs;
  }

  readonly clock: Clock = { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs };

  readonly timers: Timers = {
    after: (delayMs, task) => {
      const planned = this.after(delayMs, task);
      return () => void (planned.task = null);
    },
    every: (intervalMs, task) => {
      const repeat = (): void => {
        // After a freeze the task runs once, and then keeps its rhythm.
        planned = this.after(intervalMs - ((this.nowMs - planned.atMs) % intervalMs), repeat);
        task();
      };
      let planned = this.after(intervalMs, repeat);
      return () => void (planned.task = null);
    },
    endOfTurn: (task) => this.endOfTurn(task),
  };

  /** Lets time pass, and runs the events that are due. */
  run(durationMs: number): void {
    const eventsMax = this.events + EVENTS_MAX;
    this.endMs = this.nowMs + durationMs;
    while (this.step(this.endMs)) if (this.events > eventsMax) throw new Error('deferred work does not end');
    this.nowMs = Math.max(this.nowMs, this.endMs);
  }

  /** Lets time pass until the condition is true. @throws if it is false after `limitMs` */
  until(isSo: () => boolean, limitMs = 10_000): void {
    const deadlineMs = this.nowMs + limitMs;
    while (!isSo()) {
      if (this.nowMs >= deadlineMs) throw new Error(`the condition is still false after ${limitMs} ms`);
      this.run(1);
    }
  }

  /** The clock advances but nothing runs, as in a stopped process. This time is added to a `run` in progress. */
  freeze(durationMs: number): void {
    this.nowMs += durationMs;
    this.endMs += durationMs;
  }

  protected endOfTurn(task: () => void): void {
    this.after(0, task);
  }
}
