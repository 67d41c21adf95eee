/**
 * Drain: closes the clients evenly over `drain-timeout`, so that they do not all reconnect elsewhere at once.
 *
 * A client gets the replies to all commands that were sent to servers, and no later command of it runs. So it may send
 * the unanswered ones again. A client in a transaction is left alone until the time is over.
 *
 * A client that listens for the events of Sentinel is closed only when its port no longer listens. It would otherwise come back
 * and be closed again and again, and rueidis stops listening for good if that happens while it subscribes.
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
   * The node emits `shutdown` at the end. It accepts clients for `drain-timeout`, because a load balancer needs time to notice.
   * Only the Sentinel port closes at once.
   */
  begin(isLeaving = true): void {
    if (this.isActive) return;
    const { dispatch, sessions, settings, world } = this.node;
    const durationMs = settings.values['drain-timeout'];
    const endMs = world.clock.monotonicMs() + durationMs;
    const { size } = sessions;
    this.isActive = true;
    this.isLeaving = isLeaving;
    if (isLeaving) this.node.stopListeningAs('sentinel');
    dispatch.review();
    this.node.siblings.review();
    world.log('notice', `Draining ${size} clients within ${durationMs} ms`);
    // A worker that retires has stopped listening already.
    let isListening = isLeaving;
    const step = (): void => {
      const leftMs = endMs - world.clock.monotonicMs();
      if (isListening && leftMs <= 0) {
        isListening = false;
        void this.node.stopListening();
      }
      this.shed(leftMs > 0 ? Math.ceil((size * leftMs) / durationMs) : 0, isListening);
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

  private shed(keptCount: number, isListening: boolean): void {
    const { sentinel, sessions } = this.node;
    const wouldReturn = (each: Session): boolean =>
      isListening && each.role !== 'sentinel' && sentinel.events.isListener(each);
    const open = [...sessions.values()].filter(({ closing }) => !closing);
    const closable = open.filter((each) => each.lastSpec !== null && mayClose(each) && !wouldReturn(each));
    for (const session of closable.slice(0, Math.max(0, open.length - keptCount))) close(session);
  }
}

/** Closes a client after its replies, unless it is within a transaction. Returns whether it did. */
export function closeIfIdle(session: Session): boolean {
  if (!mayClose(session)) return false;
  close(session);
  return true;
}

function mayClose({ isDeferred, parkedCommand, transaction, watch }: Session): boolean {
  return !isDeferred && parkedCommand === null && transaction === null && watch === null;
}

function close(session: Session): void {
  if (!session.closing && session.parkedCommand === null) session.closeWhenAnswered();
}
