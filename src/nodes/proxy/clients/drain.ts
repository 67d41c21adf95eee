/**
 * Drain: closes the clients evenly over `drain-timeout`, so that they do not all reconnect elsewhere at once.
 *
 * A client gets the replies to all commands that were sent to servers, and no later command of it runs. So it may send
 * the unanswered ones again. A client in a transaction is left alone until the time is over.
 *
 * After SIGTERM the process should end soon. So each client is closed as soon as it has its replies (`finish`).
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
  isFinishing = false;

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
    this.node.siblings.review();
    world.log('notice', `Draining ${size} clients within ${durationMs} ms`);
    const step = (): void => {
      const leftMs = endMs - world.clock.monotonicMs();
      this.shed(Math.ceil((size * Math.max(0, leftMs)) / durationMs));
      if (leftMs > (sessions.size > 0 ? -GRACE_MS : 0)) world.timers.after(STEP_MS, step, true);
      else this.node.emit('shutdown');
    };
    world.timers.after(STEP_MS, step, true);
  }

  /** The node emits `shutdown` when all clients are closed, or after `shutdown-timeout`. */
  finish(): void {
    const { sessions, settings, workers, world } = this.node;
    const limitMs = settings.values['shutdown-timeout'] * 1000;
    // A worker may get the signal both from its supervisor and from the system.
    if (this.isFinishing && workers.channel !== null) return;
    if (this.isFinishing || limitMs === 0) return void this.node.emit('shutdown');
    this.isFinishing = true;
    this.node.siblings.review();
    void this.node.stopListening();
    const step = (waitedMs: number): void => {
      if (sessions.size === 0 || waitedMs >= limitMs) return void this.node.emit('shutdown');
      for (const session of sessions.values()) if (mayClose(session) || waitedMs >= GRACE_MS) close(session);
      world.timers.after(STEP_MS, () => step(waitedMs + STEP_MS), true);
    };
    step(0);
  }

  private shed(keptCount: number): void {
    const open = [...this.node.sessions.values()].filter(({ closing }) => !closing);
    const closable = open.filter((session) => session.lastSpec !== null && mayClose(session));
    for (const session of closable.slice(0, Math.max(0, open.length - keptCount))) close(session);
  }
}

function mayClose({ isDeferred, parkedCommand, transaction, watch }: Session): boolean {
  return !isDeferred && parkedCommand === null && transaction === null && watch === null;
}

function close(session: Session): void {
  if (!session.closing && session.parkedCommand === null) session.closeWhenAnswered();
}
