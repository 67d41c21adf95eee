/**
 * Presence: whether a client still waits for its writes. One that has given up may have sent newer writes elsewhere, and
 * its old ones must not overwrite those.
 *
 * A client that gives up closes its connection. But the proxy sees only the end of the input, as from a client that closes
 * its sending side and waits for the replies. So the writes of such a client run while all goes well, and never once
 * they are *late*: they were held for a server or by CLIENT PAUSE, they must be sent again, or the client has got no
 * reply for LATE_MS. That time is only STUCK_MS for a client that *has waited*: it has ended its input some time after its
 * commands and not together with them, or after a silence of the server. The client then gets the replies to the commands before that write, and is closed.
 *
 * The end of the input may lie behind bytes that the proxy has not read, because it has paused the socket or has not run.
 * Then the session is *in doubt*. Before a late write of it runs, the proxy *listens*: it reads on until the socket is quiet.
 */
import { isFailpointOn, KIB, MIB } from '../../../base';
import { WAITED_MS_MIN } from '../../../parts/sessions';
import type { ProxyNode } from '../proxy-node';
import type { Session } from './session';

/** It is below the second after which impatient clients give up, and above the usual pauses of a loaded machine. */
export const LATE_MS = 750;
/** A shorter silence may be the round trip to another zone. TCP waits 200 ms before it repeats lost packets again. */
export const STUCK_MS = 50;
/** For so long after a delay, its bytes may still arrive. TCP repeats lost packets at growing intervals. */
export const DOUBT_MS = 3000;
/** A client whose commands are held is read from up to this amount, so that most clients need no listening. */
const HELD_INPUT_BYTES_MAX = 64 * KIB;
/** While its server is stuck, a client may send this much more before it gives up. */
const STUCK_INPUT_BYTES_MAX = MIB;
/** Linux buffers at most 4 MiB at the sender and 6 MiB at the receiver, so the end of a closed connection is not further away. */
const LISTENED_BYTES_MAX = 16 * MIB;
const LISTEN_STEP_MS = 10;
/** One step would not do, because a timer may fire before the sockets are read. */
const QUIET_STEPS = 2;
/** A client that is never quiet is there. */
const LISTEN_STEPS_MAX = 20;
/** For so long after listening, a paused socket raises no new doubt. */
const HEARD_MS = 100;

export class Presence {
  /** Whether the next write must pass `verdict`. */
  isLate = false;
  hasInputEnded = false;
  hasWaited = false;
  /** When the proxy last paused or resumed the reading. An end of the input may have been unread until then. */
  resumedMs = -Infinity;
  /** Whether a write was dropped. */
  isGivenUp = false;
  private isListening = false;
  /** Whether a connection with its commands has got stuck since its last reply. */
  private isStuck = false;
  /** Whether the client itself causes the wait, because it does not read its replies. */
  private isBackedUp = false;
  /** When the client last got a reply, or began to wait for one. All times are monotonic ms. */
  private servedMs = Infinity;
  private doubtUntilMs = -Infinity;
  private heardMs = -Infinity;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
  ) {}

  /** Whether a session that waits should be read from nevertheless. */
  get readsOn(): boolean {
    const { node, session } = this;
    const { bufferedBytes } = session.parser;
    if (this.isListening || this.isStuck)
      return (
        bufferedBytes <
          Math.min(this.isListening ? LISTENED_BYTES_MAX : STUCK_INPUT_BYTES_MAX, node.limits.queryBytesMax / 2) &&
        !node.memory.account.isTight
      );
    return (session.wait === 'server' || session.wait === 'pause') && bufferedBytes < HELD_INPUT_BYTES_MAX;
  }

  /** Commands have come from a client that had all its replies. */
  begin(nowMs: number): void {
    this.servedMs = nowMs;
    this.isLate = nowMs < this.doubtUntilMs;
  }

  /** Replies leave for the client. */
  served(nowMs: number): void {
    this.review(nowMs);
    this.servedMs = nowMs;
    this.isStuck = false;
  }

  /** The end of the input must be seen at once from now on, because only then can the writes be called back. */
  noteStuck(): void {
    if (this.isStuck) return;
    this.isStuck = true;
    this.session.regulateReading();
  }

  /** Must be called before commands that may have waited are dispatched. */
  review(nowMs: number): void {
    const { session } = this;
    if (this.isBackedUp && !session.isGone) this.servedMs = nowMs;
    else if (nowMs - this.servedMs >= (this.hasWaited ? STUCK_MS : LATE_MS)) this.noteDelay();
    this.noteFlow();
  }

  /** Must be called when replies have been written. */
  noteFlow(): void {
    this.isBackedUp = this.session.isDeferred && this.session.flow.isBackedUp;
  }

  /** The client sends no more. Unless its connection is closed, it may still wait for its replies. */
  noteEnd(isClosed: boolean): void {
    if (this.hasInputEnded) return;
    const nowMs = this.node.world.clock.monotonicMs();
    this.hasInputEnded = true;
    // A client that shares its connection among many callers sends until the moment at which it gives up.
    const isDue = nowMs - this.session.lastActiveMs >= WAITED_MS_MIN || nowMs - this.servedMs >= 2 * STUCK_MS;
    this.hasWaited = isDue && nowMs - this.resumedMs >= WAITED_MS_MIN;
    this.node.delays.clientLeft(this.session, isClosed);
  }

  /** The writes that the client has sent so far are late. */
  noteDelay(): void {
    const nowMs = this.node.world.clock.monotonicMs();
    this.isLate = true;
    if (this.session.isReadingPaused && nowMs - this.heardMs > HEARD_MS) this.doubt(nowMs + DOUBT_MS);
  }

  /** Bytes that arrive until then may be old. */
  doubt(untilMs: number): void {
    this.isLate = true;
    this.doubtUntilMs = Math.max(this.doubtUntilMs, untilMs);
  }

  /** Decides about a late write. After `wait`, the caller must ask again; a session that it parks is woken for that. */
  verdict(): 'run' | 'wait' | 'drop' {
    const { node, session } = this;
    if (isFailpointOn('abandoned-write-resent')) return 'run';
    if (this.hasInputEnded || session.isClosed) {
      this.isGivenUp = true;
      session.close();
      return 'drop';
    }
    this.noteDelay();
    if (!this.isListening && node.world.clock.monotonicMs() < this.doubtUntilMs) this.listen();
    return this.isListening ? 'wait' : 'run';
  }

  /** Whether the current command of the session, a write, may be sent. If not, it has been parked or dropped. */
  admitsWrite(): boolean {
    if (!this.isLate) return true;
    const verdict = this.verdict();
    if (verdict === 'wait') this.session.park();
    this.isLate = verdict !== 'run';
    return !this.isLate;
  }

  private listen(): void {
    const { node, session } = this;
    const step = (count: number, quietCount: number, activeMs: number): void => {
      if (session.isClosed) return;
      const { lastActiveMs } = session;
      const quiet = lastActiveMs === activeMs ? quietCount + 1 : 0;
      if (quiet < QUIET_STEPS && count < LISTEN_STEPS_MAX)
        return void node.world.timers.after(LISTEN_STEP_MS, () => step(count + 1, quiet, lastActiveMs));
      this.isListening = false;
      this.doubtUntilMs = -Infinity;
      this.heardMs = node.world.clock.monotonicMs();
      session.wake();
    };
    this.isListening = true;
    session.regulateReading();
    step(0, 0, -Infinity);
  }
}
