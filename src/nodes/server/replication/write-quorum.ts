/**
 * WriteQuorum: a reply leaves only after replicas have confirmed the writes that it acknowledges or shows.
 *
 * With `write-quorum auto`, control/confirmers.ts says up to which offset that is so. With a number N, any N replicas
 * must have acknowledged the offset.
 *
 * A command runs at once, and its reply is written as usual. If it has written, or has used a key with an unconfirmed
 * write (unconfirmed-keys.ts), the reply is then *held* in the output of its session. So are all later replies, because
 * those of a client keep their order. Requests are held back only while the replies take too much memory. So pipelines stay
 * pipelined, and a turn with a thousand writes costs one round trip to the replicas.
 *
 * At the end of a turn, the replicas are asked to acknowledge by REPLCONF GETACK in the stream. Only one request is under
 * way at a time. Writes that come meanwhile travel with the next one, so the number of messages adapts to the speed of
 * the answers.
 *
 * With `auto`, a reply waits until it is confirmed, or its connection is closed because this node is no longer the
 * master. A proxy then asks the successor about the write. With a number, the reply becomes an error after
 * `write-quorum-timeout`, and at once if waiting is useless: too few replicas are online, the node becomes a replica, or
 * it stops. While too few replicas are online, new writes are refused before they run, so their outcome is certain.
 *
 * Always: no reply leaves before its offset is confirmed, unless the setting was lowered meanwhile. An error takes exactly
 * the position of its reply in the output. Replies become errors only between two commands. A command without a reply
 * (CLIENT REPLY OFF) holds nothing.
 */
import Denque from 'denque';
import { assert, AwakeClock } from '../../../base';
import { commands, FLAG_READONLY, type CommandArguments, type CommandSpec } from '../../../commands';
import type { Feeds } from '../../../parts/replication';
import type { Flushable } from '../../../net';
import type { DataNode } from '../data-node';
import { notAcknowledged, tooFewOnline } from '../error-replies';
import type { Session } from '../session';
import { UnconfirmedKeys } from './unconfirmed-keys';

/** How often the clock is read while replies wait, so that a pause of this process is not blamed on the replicas. */
const CHECK_MS = 100;
/** Replies that were just released get this long to leave the memory, and commands that wait for that are tried so often. */
const DRAIN_MS = { max: 1000, step: 5 };
/** By the id of a command: whether it is a write with a short reply. */
const IS_BRIEF = commands.all.map(
  ({ firstKey, flags, name }) => (flags & FLAG_READONLY) === 0 && firstKey > 0 && !/GET|POP|MOVE|CLAIM|READ/.test(name),
);

/** The writes of one turn: the stream offset at its end. */
interface WrittenTurn {
  readonly offset: number;
  readonly endedMs: number;
}

/** Held replies that will become errors. */
interface Failure {
  /** Replies that wait for an offset up to this one. */
  readonly offset: number;
  errorAt(offset: number): string;
}

/** What confirms a write: so many replicas, or the confirmers of `write-quorum auto`. */
export type Quorum = number | { readonly confirmedOffset: number };

type QuorumHost = Pick<
  DataNode,
  | 'diskHold'
  | 'heldMessages'
  | 'heldTakes'
  | 'journal'
  | 'keyspace'
  | 'pauses'
  | 'quorum'
  | 'sessions'
  | 'settings'
  | 'states'
  | 'statistics'
  | 'turn'
  | 'world'
>;

export class WriteQuorum implements Flushable {
  inTurn = false;
  readonly keys: UnconfirmedKeys;
  private needed: Quorum = 0;
  /** How many replicas were online at the last check. */
  private online = 0;
  /** The highest offset for which a reply became an error; else 0. */
  private failedOffset = 0;
  /** Sessions with held replies. Some may have been closed meanwhile. */
  private readonly holdingSessions = new Denque<Session>();
  /** The turns with held replies that can time out, in order. */
  private readonly turns = new Denque<WrittenTurn>();
  /** The highest offset for which a reply is held. */
  private heldOffset = 0;
  /** The last offset that was added to `turns`. */
  private recordedOffset = 0;
  /** The offset of the last request to acknowledge. Its answer is awaited until that offset is confirmed. */
  private requestedOffset = 0;
  private failure: Failure | null = null;
  private isAnyDelayed = false;
  private drainsUntilMs = -Infinity;
  private readonly clock: AwakeClock;
  private cancelTimer: (() => void) | null = null;

  constructor(
    private readonly node: QuorumHost,
    private readonly feeds: Feeds,
  ) {
    this.keys = new UnconfirmedKeys(node.keyspace);
    this.clock = new AwakeClock(node.world.clock, 2 * CHECK_MS);
    node.settings.onChange('write-quorum-timeout', () => this.restartTimer());
  }

  /** Whether any reply is held. Only then `closeTurn` must be called. */
  get isHolding(): boolean {
    return !this.holdingSessions.isEmpty();
  }

  /** The error reply to new writes; null if enough replicas are online. */
  get refusal(): string | null {
    const { needed, online } = this;
    return typeof needed === 'number' && online < needed ? tooFewOnline(online, needed) : null;
  }

  /** No reply that has left as a success acknowledges or shows a write beyond this offset. */
  get confirmedOffset(): number {
    return this.keys.confirmedOffset;
  }

  /** Whether writes fail, and the replicas have not recovered since. */
  get isLacking(): boolean {
    return typeof this.needed === 'number' && this.feeds.countAcknowledged(this.failedOffset) < this.needed;
  }

  /** Sets what confirms a write, also for held replies. Must be called whenever a replica connects or disconnects, too. */
  require(needed: Quorum): void {
    const online = needed === 0 ? 0 : this.feeds.countGood(Infinity);
    if (needed === this.needed && online === this.online) return;
    if (this.needed === 0) this.keys.beginAt(this.node.journal.offset);
    if (needed !== this.needed) this.failedOffset = 0;
    if (typeof needed !== 'number') this.turns.clear();
    this.needed = needed;
    this.online = online;
    this.node.quorum = needed === 0 ? null : this;
    if (!this.isHolding) return;
    if (needed === 0) {
      // Pending failures come first: a node that becomes a replica needs 0 too, but its held replies must become
      // errors.
      if (this.failure === null) this.release(this.heldOffset);
    } else if (this.refusal !== null) {
      this.giveUp();
    } else {
      // A new replica has not received the last request.
      this.requestedOffset = this.recordedOffset = 0;
      this.acknowledged();
      this.node.turn.join(this);
    }
  }

  /** Holds the reply that `session` has just got, from position `start` of its output on, until `offset` is confirmed. */
  hold(session: Session, start: number, offset: number): void {
    const end = session.repliedBytes;
    if (this.needed === 0 || end <= start || offset <= this.confirmedOffset) return;
    if (!this.isHolding) this.begin();
    const { byReplicas } = session.holdReplies();
    if (byReplicas.isEmpty) this.holdingSessions.push(session);
    byReplicas.add(start, end, offset);
    if (offset > this.heldOffset) this.heldOffset = offset;
    // New writes are refused then, but a command may still show an earlier one.
    if (this.refusal !== null) this.giveUp();
  }

  /** Is asked while the clients take too much memory. Whether a command must wait, because a reply of any length would be held. */
  delays(session: Session, spec: CommandSpec, args?: CommandArguments): boolean {
    if (!session.isApplication || session.isReplica || args === undefined || IS_BRIEF[spec.id]) return false;
    const { clock, timers } = this.node.world;
    const isValue = spec.firstKey > 0;
    if (isValue && clock.monotonicMs() < this.drainsUntilMs) {
      timers.after(DRAIN_MS.step, () => this.resumeDelayed());
      return (this.isAnyDelayed = true);
    }
    if (!this.isHolding) return false;
    const isHeld = session.heldBytes > 0 || (isValue && spec.isWrite);
    if (!isHeld && this.keys.offsetOf(spec, args) <= this.confirmedOffset) return false;
    return (this.isAnyDelayed = true);
  }

  /** Resets the state before the first reply is held. The stream may have changed since the last one. */
  private begin(): void {
    this.turns.clear();
    this.failure = null;
    this.heldOffset = this.recordedOffset = this.requestedOffset = 0;
  }

  /** Called when a replica has acknowledged more, or the confirmers have changed. */
  acknowledged(): void {
    const { needed } = this;
    if (needed === 0) return;
    this.confirm(typeof needed === 'number' ? this.feeds.offsetAcknowledgedBy(needed) : needed.confirmedOffset);
  }

  /** No failover can lose the writes up to this offset any more. */
  confirm(offset: number): void {
    const { keys, turns } = this;
    if (offset <= keys.confirmedOffset) return;
    keys.confirmedOffset = offset;
    while (!turns.isEmpty() && turns.peekFront()!.offset <= offset) turns.shift();
    this.node.heldMessages.confirm(offset);
    this.release(offset);
  }

  private release(offset: number): void {
    const { holdingSessions } = this;
    for (let count = holdingSessions.length; count > 0; count--) {
      const session = holdingSessions.shift()!;
      const held = session.replyHold!.byReplicas;
      if (held.release(offset)) this.node.turn.join(session);
      if (!held.isEmpty) holdingSessions.push(session);
    }
    if (this.isAnyDelayed) {
      const nowMs = this.node.world.clock.monotonicMs();
      // The pause between two such periods lets commands run if the memory is full for another reason.
      if (nowMs > this.drainsUntilMs + DRAIN_MS.max) this.drainsUntilMs = nowMs + DRAIN_MS.max;
    }
    this.resumeDelayed();
  }

  private resumeDelayed(): void {
    if (!this.isAnyDelayed) return;
    this.isAnyDelayed = false;
    this.node.pauses.resumeAll();
  }

  // ── at the end of a turn ─────────────────────────────────────────────────────────────────────────────────────

  /** Called before replies leave, if `isHolding`. Returns whether the replicas should be asked to acknowledge. */
  closeTurn(): boolean {
    const { diskHold, journal, states } = this.node;
    if (typeof this.needed === 'number' && this.heldOffset > this.recordedOffset) this.recordTurn();
    if (this.failure !== null) this.fail(this.failure);
    // Writes that the disk refuses reach no replica. Their own clients are closed, and readers must not wait for ever.
    const isRefused = journal.isPending && states.misconfiguration !== null && diskHold.isEmpty;
    if (isRefused && this.feeds.changedOffset <= this.confirmedOffset)
      this.fail({ offset: this.heldOffset, errorAt: () => states.misconfiguration! });
    return this.isHolding && !this.isAnswerDue && !journal.isPending;
  }

  /** Whether the replicas have been asked to acknowledge, and the answer is still to come. */
  get isAnswerDue(): boolean {
    return this.isHolding && this.requestedOffset > this.confirmedOffset;
  }

  /** The replicas have been asked to acknowledge. */
  requested(): void {
    this.requestedOffset = this.heldOffset;
  }

  private recordTurn(): void {
    this.recordedOffset = this.heldOffset;
    this.turns.push({ offset: this.heldOffset, endedMs: this.clock.nowMs() });
    if (this.cancelTimer === null) this.startTimer();
  }

  /** Empty: joining the turn only makes sure that `closeTurn` is called. */
  flush(): void {}

  // ── replies that are not confirmed ───────────────────────────────────────────────────────────────────────────

  /** No held reply will be confirmed. With a number, they become errors as soon as no command runs. */
  giveUp(): void {
    if (!this.isHolding) return;
    if (typeof this.needed === 'number') return this.failLater(this.heldOffset);
    while (this.isHolding) this.holdingSessions.shift()!.kill();
    this.resumeDelayed();
  }

  /** This master seems to be cut off, so its own clients should look for another. A proxy learns of that by itself. */
  closeClients(): void {
    if (typeof this.needed === 'number') return;
    for (const session of this.holdingSessions.toArray()) if (session.routedVersion === null) session.kill();
  }

  private failLater(offset: number): void {
    const { feeds, needed, online } = this;
    if (typeof needed !== 'number') return;
    const errorAt = (at: number): string => {
      this.failedOffset = Math.max(this.failedOffset, at);
      return notAcknowledged(at, feeds.countAcknowledged(at), online, needed);
    };
    this.failure = { offset, errorAt };
    this.node.turn.join(this);
  }

  private fail(failure: Failure): void {
    const { holdingSessions, node, turns } = this;
    const { offset } = failure;
    this.failure = null;
    while (!turns.isEmpty() && turns.peekFront()!.offset <= offset) turns.shift();
    const countedErrorAt = (at: number): string => {
      const error = failure.errorAt(at);
      node.statistics.errors.count(error);
      return error;
    };
    for (const session of holdingSessions.toArray()) {
      const hold = session.replyHold!;
      if (hold.byReplicas.reaches(offset)) node.heldTakes.putBack(session);
      if (!hold.byReplicas.fail(offset, session.out, session.outputBytes, countedErrorAt)) continue;
      // The errors have moved the replies behind them.
      hold.markedBytes = hold.syncedBytes = 0;
      node.turn.join(session);
    }
    this.release(this.needed === 0 ? this.heldOffset : offset);
    if (this.cancelTimer === null) this.startTimer();
  }

  private startTimer(): void {
    const turn = this.turns.peekFront();
    if (turn === undefined) return;
    const { timers } = this.node.world;
    const restMs = turn.endedMs + this.node.settings.values['write-quorum-timeout'] - this.clock.nowMs();
    this.cancelTimer = timers.after(Math.min(Math.max(0, Math.ceil(restMs)), CHECK_MS), () => this.timedOut());
  }

  private restartTimer(): void {
    this.stopTimer();
    this.startTimer();
  }

  /** The node stops. */
  stop(): void {
    this.giveUp();
    this.stopTimer();
  }

  private stopTimer(): void {
    this.cancelTimer?.();
    this.cancelTimer = null;
  }

  /** The timer was for the first turn at that time. If that turn is acknowledged, a timer for the next one starts. */
  private timedOut(): void {
    this.cancelTimer = null;
    const timeoutMs = this.node.settings.values['write-quorum-timeout'];
    const nowMs = this.clock.nowMs();
    let failsTo = 0;
    for (let i = 0; i < this.turns.length; i++) {
      const { endedMs, offset } = this.turns.peekAt(i)!;
      if (endedMs + timeoutMs > nowMs) break;
      failsTo = offset;
    }
    if (failsTo > 0) this.failLater(failsTo);
    else this.startTimer();
  }

  checkInvariants(): void {
    const { needed, node } = this;
    const listed = new Set(this.holdingSessions.toArray());
    assert(node.quorum === (needed === 0 ? null : this), 'commands ask for the quorum only while there is one');
    assert(needed !== 0 || !this.isHolding || this.failure !== null, 'without a quorum, no reply waits');
    assert(typeof needed === 'number' || this.turns.isEmpty(), 'with `auto`, no reply has a timeout');
    for (const session of node.sessions.values()) {
      const held = session.replyHold?.byReplicas;
      if (held === undefined || held.isEmpty) continue;
      assert(listed.has(session), 'a session with held replies is released by a confirmation');
      held.checkInvariants(session.outputBytes, session.repliedBytes, this.confirmedOffset, this.heldOffset);
    }
  }
}
