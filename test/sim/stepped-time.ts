/**
 * SteppedTime: VirtualTime for a node that has real sockets. The node reads and answers in the turns of the real event
 * loop, but its clock and its timers stand still until the test lets time pass. So a slow machine causes no timeout.
 *
 * A node that runs a long script cannot use it, because only the clock ends a slice of that script.
 */
import { nextTurn, realTimers, realWorld, type World } from '../../src/base';
import { until } from '../harness/until';
import { VirtualTime } from './virtual-time';

/** A node takes a long step for a pause of its process. */
const STEP_MS = 10;

export class SteppedTime extends VirtualTime {
  readonly world: World = realWorld({ clock: this.clock, timers: this.timers });

  constructor() {
    super(Date.now());
  }

  /** Lets time pass. The sockets are served between the steps. */
  async pass(durationMs: number): Promise<void> {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= STEP_MS) {
      this.run(Math.min(STEP_MS, leftMs));
      await nextTurn(realTimers);
    }
  }

  /** Lets one step pass before each look at the condition. */
  async passUntil(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, () => this.pass(STEP_MS).then(isSo), undefined, 1);
  }

  /** Lets time pass until the work has ended. A proxy needs its timers to stop. */
  async passDuring(work: Promise<void>): Promise<void> {
    let hasEnded = false;
    await Promise.all([work.finally(() => (hasEnded = true)), this.passUntil('the end of the work', () => hasEnded)]);
  }

  protected override endOfTurn(task: () => void): void {
    realTimers.endOfTurn(task);
  }
}
