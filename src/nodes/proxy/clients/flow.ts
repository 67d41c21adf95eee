/**
 * Flow: how many commands of one client may be in flight, and in which lane.
 *
 * The size of a reply is not known before it arrives, and a shared connection cannot wait for one client. So a client has a
 * *window* of commands, as in TCP. It begins small, grows while the replies are short, and shrinks so that commands and
 * replies in flight have about a fixed number of bytes. A client that needs more than a shared lane allows gets its own.
 *
 * A client that does not read is *backed up*. Its further commands wait, and its own lane is not read from.
 */
import { KIB, MIB } from '../../../base';
import type { CommandSpec } from '../../../commands';
import { UNREAD_BYTES_MAX } from '../../../parts/sessions';
import type { ReceivedCommand } from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import { isPlainRead } from '../routing/command-facts';
import type { Backend } from '../servers/backend';
import { READERS_PAIR, SHARED_PAIR } from '../servers/lanes';
import type { Session } from './session';

const FIRST_WINDOW = 16;
const WINDOW_MIN = 2;
const GROWTH = 8;
const SHARED = { windowMax: 128, bytes: 512 * KIB };
const OWN = { windowMax: 2048, bytes: 2 * MIB };
const PARTS_MAX = 16;
/** A client keeps its own lane for so long after it has needed it. */
const OWN_LANE_MS = 5000;
/** A client that mixes reads and writes in a pipeline stays with the writers for so long. */
const MIXED_MS = 1000;

export class Flow {
  window = FIRST_WINDOW;
  /** The commands that were dispatched and the bytes that have passed, since the window was last fitted. */
  commands = 0;
  bytes = 0;
  /** What the client has sent since it last had taken all replies. */
  backedUpInputBytes = 0;
  private wantsOwnLane = false;
  private heavyMs = -Infinity;
  private mixedMs = -Infinity;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
  ) {}

  /** The size of commands is known at once, so long ones fill the window early. */
  get isFull(): boolean {
    const { gateway, owed } = this.session;
    return owed >= this.window || (owed > 0 && this.bytes > OWN.bytes) || gateway?.isCrowded === true;
  }

  get isBackedUp(): boolean {
    const { session } = this;
    if (session.wire.length + session.connection.unsentBytes <= UNREAD_BYTES_MAX + this.backedUpInputBytes)
      return false;
    return !session.isGone && !session.isSubscriber && !session.isMonitor;
  }

  get hasOwnLane(): boolean {
    return this.session.pair > READERS_PAIR;
  }

  /** Whether a client whose commands have been deferred may go on. */
  get mayProceed(): boolean {
    const { head, owed } = this.session;
    return (this.wantsOwnLane ? head === null : owed <= this.window / 2 && !this.isFull) && !this.isBackedUp;
  }

  /** Whether the replies should stay at the servers. */
  get isOverflowing(): boolean {
    return this.session.connection.unsentBytes > OWN.bytes && this.isBackedUp;
  }

  get mayJoinReaders(): boolean {
    const { lastActiveMs, pair, tracker, transaction } = this.session;
    return pair === SHARED_PAIR && tracker === null && transaction === null && lastActiveMs - this.mixedMs > MIXED_MS;
  }

  /** A pipeline of about so many commands begins. If it needs several round trips anyway, the first one only takes a sample. */
  beginPipeline(commands: number): void {
    if (commands > this.window + WINDOW_MIN && !this.hasOwnLane) this.window = WINDOW_MIN;
  }

  /** Must be called when replies have left. */
  fit(): void {
    const { session, window } = this;
    const answered = this.commands - session.owed;
    if (session.head !== null && answered < window / 2) return;
    // Most clients send a few short commands at a time.
    if (answered > 0 && (session.isDeferred || this.bytes > SHARED.bytes)) this.resize(answered);
    this.commands = session.owed;
    this.bytes = 0;
    if (this.wantsOwnLane) this.isolate();
  }

  private resize(answered: number): void {
    const { session, window } = this;
    const { bytes, windowMax } = this.hasOwnLane ? OWN : SHARED;
    const commandBytes = this.bytes / answered;
    // All heavy clients together decide how long one turn of the proxy takes.
    const parts = this.node.memory.account.isTight ? PARTS_MAX : this.hasOwnLane ? this.node.lanes.tenants.size : 1;
    const fitting = Math.ceil(bytes / Math.min(PARTS_MAX, parts) / commandBytes);
    this.window = Math.min(windowMax, Math.max(WINDOW_MIN, fitting), session.isDeferred ? GROWTH * window : window);
    if (window >= SHARED.windowMax || (session.isDeferred ? GROWTH * window : answered) * commandBytes >= SHARED.bytes)
      this.noteHeavy();
  }

  /** Must be called when bytes have arrived. A long command would hold up a shared connection. */
  received(bytes: number): void {
    const { connection, parser } = this.session;
    this.backedUpInputBytes = connection.unsentBytes === 0 ? 0 : this.backedUpInputBytes + bytes;
    if (parser.bufferedBytes <= SHARED.bytes) return;
    this.noteHeavy();
    if (this.wantsOwnLane) this.isolate();
  }

  private noteHeavy(): void {
    const { reader, tracker } = this.session;
    this.heavyMs = this.node.world.clock.monotonicMs();
    // Invalidations come over the connection that has read a key, and replicas have no further lanes.
    this.wantsOwnLane = !this.hasOwnLane && tracker === null && reader === null;
  }

  /** Gives the client a lane of its own for a while. None of its commands may be in flight. */
  stepAside(): void {
    this.heavyMs = this.node.world.clock.monotonicMs();
    this.node.lanes.isolate(this.session);
  }

  private get isAtRest(): boolean {
    return this.session.head === null && !this.session.isWaiting;
  }

  private isolate(): void {
    if (!this.isAtRest) return;
    this.wantsOwnLane = false;
    this.node.lanes.isolate(this.session);
  }

  private share(): void {
    this.node.lanes.share(this.session);
    this.window = Math.min(this.window, SHARED.windowMax);
  }

  /** Must be called regularly. */
  review(nowMs: number): void {
    const { isDeferred, pair } = this.session;
    if (pair !== SHARED_PAIR && this.isAtRest && !isDeferred && nowMs - this.heavyMs > OWN_LANE_MS) this.share();
  }

  /** For the time in which readers have a lane of their own. Returns false if the command was parked. */
  chooseLane(spec: CommandSpec, command: ReceivedCommand): boolean {
    const { session } = this;
    if (isPlainRead(spec)) {
      if (session.head === null && this.mayJoinReaders) session.moveTo(READERS_PAIR);
    } else if (session.pair === READERS_PAIR) {
      if (session.head !== null) this.mixedMs = session.lastActiveMs;
      session.turnTo(command);
      if (!session.passesBarrier()) return false;
      session.moveTo(SHARED_PAIR);
    }
    return true;
  }

  /** Sends the client back to the shared lane if only that can connect. Returns whether its command was parked for this. */
  fallsBack({ group, isShared, protocol, state }: Backend): boolean {
    const { node, session } = this;
    if (isShared || state !== 'broken' || node.backends.ofGroup(group.id, protocol)?.isReady !== true) return false;
    node.lanes.refused();
    if (!session.passesBarrier()) return true;
    this.share();
    session.park();
    session.wake();
    return true;
  }
}
