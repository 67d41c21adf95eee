/**
 * WriteQuorum: `write-quorum N`: the reply to a write leaves only after N replicas have acknowledged the write.
 *
 * A write runs at once, and its reply is written as usual. Then the reply is *held* in the output of its session,
 * together with all later replies, because the replies of a client keep their order. Earlier replies leave. Requests
 * are never held back, so pipelines stay pipelined, and a turn with a thousand writes costs one round trip to the
 * replicas.
 *
 * At the end of a turn, the stream offset and the time are recorded, and the replicas are asked to acknowledge by
 * REPLCONF GETACK in the stream. (Without that, a Redis replica acknowledges once a second.) Only one request is under
 * way at a time. Writes that come meanwhile share the next one, so the number of requests adapts to the speed of the
 * answers.
 *
 * A held reply becomes an error after `write-quorum-timeout`, and at once if waiting is useless: too few replicas are
 * online, the node becomes a replica, or it stops. The write has run then, and may or may not survive; the error says
 * so. While too few replicas are online, new writes are refused before they run (`refusal`, checked by Gate), so their
 * outcome is certain.
 *
 * A write that changes nothing is held too, while earlier changes are not confirmed. Otherwise a DEL that is repeated
 * after such an error would succeed, and the key could still come back.
 *
 * Always: no reply to a write leaves before `countAcknowledged` of its offset has reached N once, unless the setting
 * was lowered meanwhile. An error takes exactly the position of its reply in the output. Replies become errors only
 * between two commands. A write without a reply (CLIENT REPLY OFF) holds nothing.
 */
import Denque from 'denque';
import { AwakeClock, isFailpointOn } from '../../../base';
import type { World } from '../../../base';
import type { Feeds } from '../../../parts/replication';
import type { Flushable, Turn } from '../../../net';
import type { ClusterView } from '../../../slots';
import type { Journal } from '../../../storage';
import { notAcknowledged, tooFewOnline } from '../error-replies';
import type { Session } from '../session';
import type { ServerSettings } from '../settings';
import type { Statistics } from '../statistics';

/** How often the clock is read while replies wait, so that a pause of this process is not blamed on the replicas. */
const CHECK_MS = 100;

/** The writes of one turn: the stream offset at its end. */
interface WrittenTurn {
  readonly offset: number;
  readonly endedMs: number;
}

/** Held replies that will become errors, and the numbers for the error text. */
interface Failure {
  /** Replies to writes up to this offset. */
  readonly offset: number;
  readonly needed: number;
  readonly online: number;
}

/** What WriteQuorum uses of the node. */
export interface QuorumHost {
  readonly world: World;
  readonly settings: ServerSettings;
  readonly journal: Journal;
  readonly turn: Turn;
  readonly statistics: Statistics;
  readonly moves: { readonly view: ClusterView } | null;
  /** Set while `write-quorum` is above 0; else null. */
  quorum: WriteQuorum | null;
}

export class WriteQuorum implements Flushable {
  inTurn = false;
  /** The offset at which a quorum became necessary, and the highest one that it has confirmed since. */
  private startOffset = 0;
  private passedOffset = 0;
  /** The offset of the last write whose reply became an error; else 0. */
  private failedOffset = 0;
  /** How many replicas must acknowledge a write, and how many were online at the last check. */
  private needed = 0;
  private online = 0;
  /** Sessions with held replies. Some may have been closed meanwhile. */
  private readonly holdingSessions: Session[] = [];
  /** Turns with held replies, in order. */
  private readonly turns = new Denque<WrittenTurn>();
  /** Stream offset after the last write whose reply is held. */
  private heldOffset = 0;
  /** The last offset that was added to `turns`. */
  private recordedOffset = 0;
  /** The offset of the last request to acknowledge, and whether its answers are awaited. */
  private requestedOffset = 0;
  private isRequestPending = false;
  private failure: Failure | null = null;
  private readonly clock: AwakeClock;
  private cancelTimer: (() => void) | null = null;

  constructor(
    private readonly node: QuorumHost,
    private readonly feeds: Feeds,
  ) {
    this.clock = new AwakeClock(node.world.clock, 2 * CHECK_MS);
    node.settings.onChange('write-quorum-timeout', () => this.restartTimer());
  }

  /** Whether any reply is held. Only then `closeTurn` must be called. */
  get isHolding(): boolean {
    return this.holdingSessions.length > 0;
  }

  /** The error reply to new writes; null if enough replicas are online. */
  get refusal(): string | null {
    const { needed, online } = this;
    return online < needed ? tooFewOnline(online, needed) : null;
  }

  /** No reply to a write beyond this offset has left as a success. */
  get confirmedOffset(): number {
    return Math.max(this.startOffset, this.passedOffset);
  }

  /** Whether writes fail, and the replicas have not recovered since. */
  get isLacking(): boolean {
    return this.feeds.countAcknowledged(this.failedOffset) < this.needed;
  }

  /** Whether enough replicas have all changes so far, or had them once. */
  get isAllConfirmed(): boolean {
    const { changedOffset, isMasterStream } = this.feeds;
    if (!isMasterStream) return true;
    if (this.node.journal.isPending) return false;
    return changedOffset <= this.passedOffset || this.feeds.countAcknowledged(changedOffset) >= this.needed;
  }

  /**
   * Sets how many replicas must acknowledge a write, also for held replies. Must be called whenever a replica connects
   * or disconnects, too.
   */
  require(needed: number): void {
    const online = needed === 0 ? 0 : this.feeds.countGood(Infinity);
    if (needed === this.needed && online === this.online) return;
    if (this.needed === 0) {
      this.startOffset = this.node.journal.offset;
      this.passedOffset = this.failedOffset = 0;
    }
    this.needed = needed;
    this.online = online;
    this.node.quorum = needed > 0 ? this : null;
    if (!this.isHolding) return;
    if (needed === 0) {
      // Pending failures come first: a node that becomes a replica needs 0 too, but its held replies must become
      // errors.
      if (this.failure === null) this.release(this.heldOffset);
    } else if (online < needed) {
      this.failAll();
    } else {
      // A new replica has not received the last request.
      this.isRequestPending = false;
      this.requestedOffset = 0;
      this.acknowledged();
      this.node.turn.join(this);
    }
  }

  /** Holds the reply to a write that `session` has just made: everything in its output after position `start`. */
  hold(session: Session, start: number): void {
    const end = session.repliedBytes;
    // There is no reply to hold.
    if (this.needed === 0 || end <= start) return;
    if (!this.isHolding) this.begin();
    const { byReplicas } = session.holdReplies();
    if (byReplicas.isEmpty) this.holdingSessions.push(session);
    byReplicas.add(start, end, session.lastWriteOffset);
    this.heldOffset = session.lastWriteOffset;
  }

  /** Resets the state before the first reply is held. The stream may have changed since the last one. */
  private begin(): void {
    this.turns.clear();
    this.failure = null;
    this.recordedOffset = 0;
    this.requestedOffset = 0;
    this.isRequestPending = false;
  }

  /** Called when a replica has acknowledged more. */
  acknowledged(): void {
    if (!this.isHolding) return;
    const { feeds, needed, turns } = this;
    if (this.isRequestPending && feeds.countAcknowledged(this.requestedOffset) >= needed) this.isRequestPending = false;
    let passed = 0;
    for (let turn = turns.peekFront(); turn !== undefined; turn = turns.peekFront()) {
      if (feeds.countAcknowledged(turn.offset) < needed) break;
      passed = this.passedOffset = turn.offset;
      turns.shift();
    }
    if (passed > 0) this.release(passed);
  }

  private release(offset: number): void {
    const { holdingSessions } = this;
    let kept = 0;
    for (let i = 0; i < holdingSessions.length; i++) {
      const session = holdingSessions[i];
      const held = session.replyHold!.byReplicas;
      if (held.release(offset)) this.node.turn.join(session);
      if (!held.isEmpty) holdingSessions[kept++] = session;
    }
    holdingSessions.length = kept;
  }

  // ── at the end of a turn ─────────────────────────────────────────────────────────────────────────────────────

  /** Called before replies leave, if `isHolding`. Returns whether the replicas should be asked to acknowledge. */
  closeTurn(): boolean {
    if (this.heldOffset > this.recordedOffset) this.recordTurn();
    if (this.failure !== null) this.fail(this.failure);
    if (this.isRequestPending || this.heldOffset <= this.requestedOffset || this.node.journal.isPending) return false;
    this.requestedOffset = this.heldOffset;
    this.isRequestPending = true;
    return true;
  }

  private recordTurn(): void {
    this.recordedOffset = this.heldOffset;
    this.turns.push({ offset: this.heldOffset, endedMs: this.clock.nowMs() });
    if (this.cancelTimer === null) this.startTimer();
  }

  /** Empty: joining the turn only makes sure that `closeTurn` is called. */
  flush(): void {}

  // ── replies that become errors ───────────────────────────────────────────────────────────────────────────────

  /** Turns all held replies into errors, as soon as no command runs. */
  failAll(): void {
    if (this.isHolding) this.failLater(this.heldOffset);
  }

  private failLater(offset: number): void {
    this.failure = { offset, needed: this.needed, online: this.online };
    this.node.turn.join(this);
  }

  private fail({ offset, needed, online }: Failure): void {
    const { feeds, holdingSessions, node, turns } = this;
    this.failure = null;
    while (!turns.isEmpty() && turns.peekFront()!.offset <= offset) turns.shift();
    const errorAt = (code: string, at: number): string | null => {
      const acknowledged = feeds.countAcknowledged(at);
      // Of the writes of one turn, some may be acknowledged and others not.
      if (acknowledged >= needed) {
        this.passedOffset = Math.max(this.passedOffset, at);
        return null;
      }
      this.failedOffset = at;
      const error = `${code} ${notAcknowledged(at, acknowledged, online, needed)}`;
      node.statistics.errors.count(error);
      return error;
    };
    for (const session of holdingSessions) {
      const code = this.errorCodeFor(session);
      if (session.replyHold!.byReplicas.fail(offset, session.out, session.outputBytes, (at) => errorAt(code, at)))
        node.turn.join(session);
    }
    this.release(this.needed === 0 ? this.heldOffset : offset);
    if (this.cancelTimer === null) this.startTimer();
  }

  /** A proxy of 0.3.0 closes the client of a whole database in place of UNKNOWNOUTCOME, and most clients then write again. */
  private errorCodeFor({ knowsQuorumError, routedVersion }: Session): string {
    const { moves, settings } = this.node;
    const isOldProxy = routedVersion !== null && !knowsQuorumError;
    const wouldClose = isOldProxy && moves?.view.databases.entries.some(({ mode }) => mode === 'whole') === true;
    return wouldClose || isFailpointOn('quorum-error-repeated')
      ? 'NOREPLICAS'
      : settings.values['write-quorum-error'].toUpperCase();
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
    this.failAll();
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
}
