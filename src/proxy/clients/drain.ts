/**
 * Drain: closes the clients evenly over `drain-timeout`, so that they do not all reconnect elsewhere at once.
 *
 * A client gets the replies to all commands that were sent to servers, and no later command of it runs. So it may send
 * the unanswered ones again. A client in a transaction is left alone until the time is over.
 */
import type { ProxyNode } from '../proxy-node';
import type { Session } from './session';

const STEP_MS = 50;
/** Time for the last replies. */
const GRACE_MS = 1000;

export class Drain {
  isActive = false;
  /** The whole proxy ends, not only this worker, so clients should go to a sibling. */
  isLeaving = false;

  constructor(private readonly node: ProxyNode) {}

  /**
   * The node emits `shutdown` at the end. It accepts clients until then, because a load balancer needs time to notice.
   */
  begin(isLeaving = true): void {
    if (this.isActive) return;
    const { dispatch, sessions, settings, world } = this.node;
    const durationMs = settings.values['drain-timeout'];
    const endMs = world.clock.monotonicMs() + durationMs;
    const { size } = sessions;
    this.isActive = true;
    this.isLeaving = isLeaving;
    dispatch.review();
    world.log('notice', `Draining ${size} clients within ${durationMs} ms`);
    const step = (): void => {
      const leftMs = endMs - world.clock.monotonicMs();
      this.shed(Math.ceil((size * Math.max(0, leftMs)) / durationMs));
      if (leftMs > (sessions.size > 0 ? -GRACE_MS : 0)) world.timers.after(STEP_MS, step, true);
      else this.node.emit('shutdown');
    };
    world.timers.after(STEP_MS, step, true);
  }

  private shed(keptCount: number): void {
    const open = [...this.node.sessions.values()].filter(({ closing }) => !closing);
    for (const session of open.filter(mayClose).slice(0, Math.max(0, open.length - keptCount))) {
      session.closing = true;
      if (session.blocked === null) session.wake();
      else session.kill();
    }
  }
}

function mayClose({ lastSpec, parkedCommand, transaction, watch }: Session): boolean {
  return lastSpec !== null && parkedCommand === null && transaction === null && watch === null;
}
