/**
 * RedirectBackOff: gives ioredis the time to learn the new replicas of a slot.
 *
 * After MOVED, ioredis replaces only the master of the slot. It repeats a read at once at one of the former replicas, and
 * gives up after 16 tries. Meanwhile it asks for the slots on a new connection, whose handshake can take longer than all those
 * tries. So after a MOVED, the next input of such a client waits. The wait doubles while the redirections go on, and the 16
 * tries then last about a second. Commands that have arrived together with the redirected one do not wait.
 */
import { backOffMs, type World } from '../../../base';
import type { Session } from '../session';

const WAIT_MS_MIN = 5;
const WAIT_MS_MAX = 100;
/** After this long without a redirection, the next wait is the shortest again. */
const FORGET_AFTER_MS = 2 * WAIT_MS_MAX;

interface Wait {
  /** How much the client had sent when it was redirected. */
  readonly inputBytes: number;
  /** How many waits came before it in the same series. */
  readonly repeats: number;
  endedMs: number | null;
}

export class RedirectBackOff {
  private readonly waits = new WeakMap<Session, Wait>();
  private runningCount = 0;

  constructor(
    private readonly world: World,
    private readonly resume: () => void,
  ) {}

  redirected(session: Session): void {
    if (!session.acceptsReplica || !session.libraryName.startsWith('ioredis')) return;
    const { clock, timers } = this.world;
    const last = this.waits.get(session);
    if (last?.endedMs === null) return;
    const isRepeated = last !== undefined && clock.monotonicMs() - last.endedMs < FORGET_AFTER_MS;
    const repeats = isRepeated ? last.repeats + 1 : 0;
    const wait: Wait = { inputBytes: session.inputBytes, repeats, endedMs: null };
    this.waits.set(session, wait);
    this.runningCount++;
    timers.after(backOffMs(WAIT_MS_MIN, WAIT_MS_MAX, repeats), () => {
      wait.endedMs = clock.monotonicMs();
      this.runningCount--;
      this.resume();
    });
  }

  holds(session: Session): boolean {
    if (this.runningCount === 0) return false;
    const wait = this.waits.get(session);
    return wait?.endedMs === null && session.inputBytes > wait.inputBytes;
  }
}
