/**
 * Virtual time for the crash tests. Tasks for the end of a turn wait until the test calls `turn`, so that it can crash
 * the machine between any two slices of work.
 *
 * Each read of the clock can advance the time a little, so that work with a time limit needs more than one slice.
 */
import type { Clock } from '../../src/base';
import type { Planned } from '../sim/models/simulated-time';
import { VirtualTime as PlainTime } from '../sim/virtual-time';

const BIRTH_MS = 1_700_000_000_000;

export class VirtualTime extends PlainTime {
  override nowMs = BIRTH_MS;
  /** How far each read of the clock advances the time. */
  lookMs = 0;
  private readonly waiting: (() => void)[] = [];
  private life = 0;

  override readonly clock: Clock = {
    wallMs: () => Math.floor(this.nowMs),
    monotonicMs: () => {
      this.nowMs += this.lookMs;
      return this.nowMs - BIRTH_MS;
    },
  };

  /** Each timer is a turn of its own. */
  override at(atMs: number, task: () => void): Planned {
    const { life } = this;
    return super.at(atMs, () => {
      if (life !== this.life) return;
      task();
      this.turn();
    });
  }

  /** Ends the turn. Runs the tasks that wait for it, but not those that are added meanwhile. */
  turn(): void {
    for (const task of this.waiting.splice(0)) task();
  }

  /** Cancels all timers and tasks, because their process has died. */
  clear(): void {
    this.waiting.length = 0;
    this.life++;
  }

  protected override endOfTurn(task: () => void): void {
    this.waiting.push(task);
  }
}
