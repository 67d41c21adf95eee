/**
 * LeaseGuard: a managed master runs reads and writes, and acknowledges writes, only while it holds a lease: that of the
 * config servers, or that of its group (group-lease.ts).
 *
 *   held       Commands run.
 *   lapsed     Both leases have ended, or a new master waits for its first one. Reads and writes are paused, so that
 *              clients do not notice a short gap.
 *   refusing   After a while in `lapsed`, and before the first lease. Both are refused with -CLUSTERDOWN, which says
 *              that they did not run.
 *
 * Replies to writes that have run wait for the next lease, however long that takes: a process that is still the master
 * then has these writes. Their sessions are closed only when it resigns, because the writes may then be lost.
 *
 * A timer alone cannot end a lease: a process that was paused (SIGSTOP, a virtual machine that moved) does not notice
 * it. So the clock is compared with the end of the lease before the commands of a read run (`checkLease`), and again
 * when replies are about to leave (`mayAcknowledge`). Without the second check, a pause between the two would
 * acknowledge writes that a new master does not have (promises F1 and F2 in docs/reference/guarantees.md). Replies may have waited
 * for a disk sync or for replicas; the check comes after each such wait.
 *
 * If a client knows a newer epoch than this node, the lease is *suspended*: it counts as lapsed until a renewal that
 * is sent afterwards is answered.
 */
import { AwakeClock, isFailpointOn, type World } from '../../../base';
import type { Turn } from '../../../net';
import { Lease } from '../../../parts/views';
import { LEASE_LAPSED } from '../error-replies';
import type { Gate } from '../gate';
import type { Session } from '../session';

/** How long writes are paused before they are refused. It is less than the time after which a proxy gives up. */
const PAUSE_MS_MAX = 3000;
/** A longer gap between two checks means that this process did not run. */
const CHECK_GAP_MS_MAX = 200;

/** What the guard uses of the node. */
export interface LeaseHost {
  readonly world: World;
  readonly turn: Turn;
  readonly states: Gate;
  readonly quorum: { closeClients(): void } | null;
  readonly replication: { updateStates(): void };
  setWritePause(owner: object, isPaused: boolean): void;
  checkOutputLimit(session: Session): void;
}

export class LeaseGuard {
  /** The lease from the config servers. */
  readonly lease = new Lease();
  private groupUntilMs = -Infinity;
  /** After the lease was given up or suspended, that of the group counts only when the config servers have granted one. */
  private isGroupTrusted = false;
  private doubtedMs = -Infinity;
  private hasResigned = true;
  private readonly awake: AwakeClock;
  private state: 'held' | 'lapsed' | 'refusing' = 'refusing';
  private refusesFromMs = 0;
  /** When the lease was suspended (monotonic ms); Infinity if it is not. */
  private suspendedSinceMs = Infinity;
  /** Sessions whose replies wait for a new lease. */
  private readonly waitingSessions = new Set<Session>();

  constructor(private readonly node: LeaseHost) {
    this.awake = new AwakeClock(node.world.clock, CHECK_GAP_MS_MAX);
    this.setRefusal(LEASE_LAPSED);
  }

  /** Whether writes may be run and acknowledged at this moment (monotonic ms). */
  isHeld(nowMs: number): boolean {
    if (this.suspendedSinceMs !== Infinity) return false;
    return nowMs < this.lease.untilMs || (this.isGroupTrusted && nowMs < this.groupUntilMs);
  }

  /** The result of the last `checkLease`. */
  get wasHeld(): boolean {
    return this.state === 'held';
  }

  /** Who has granted the lease that is held at this moment. */
  source(nowMs: number): 'config' | 'group' | 'none' {
    if (!this.isHeld(nowMs)) return 'none';
    return this.lease.isHeld(nowMs) ? 'config' : 'group';
  }

  /**
   * Compares the lease with the clock and changes the state if necessary. Called before commands run, and by a timer.
   * Fast if nothing has changed.
   */
  checkLease(nowMs: number): void {
    const isHeld = this.isHeld(nowMs);
    if (this.state === 'held') {
      if (!isHeld) this.enterLapsed(nowMs);
    } else if (isHeld) {
      this.enterHeld();
    } else if (this.state === 'lapsed' && this.awake.nowMs(nowMs) >= this.refusesFromMs) {
      this.node.world.log('warning', 'This master has no new lease: reads and writes are refused from now on');
      this.node.quorum?.closeClients();
      this.enterRefusing();
    }
  }

  /**
   * Whether the replies of a session that has written may leave now. If not, the session is flushed again under a new
   * lease, or closed.
   */
  mayAcknowledge(session: Session): boolean {
    const nowMs = this.node.world.clock.monotonicMs();
    if (this.isHeld(nowMs) || isFailpointOn('reply-flush-without-lease-check')) return true;
    this.checkLease(nowMs);
    if (this.hasResigned) {
      session.kill();
    } else {
      this.waitingSessions.add(session);
      this.node.checkOutputLimit(session);
    }
    return false;
  }

  // ── changes of the lease ─────────────────────────────────────────────────────────────────────────────────────

  /** A renewal was answered, with or without a lease. Ends a suspension that began before the renewal was sent. */
  answered(sentMs: number): void {
    if (sentMs >= this.suspendedSinceMs) this.suspendedSinceMs = Infinity;
  }

  /** A lease was granted; see Lease. */
  renewed(sentMs: number, leaseMs: number, arrivedMs: number): void {
    this.lease.renewed(sentMs, leaseMs, arrivedMs);
    this.isGroupTrusted ||= sentMs >= this.doubtedMs && leaseMs > 0;
    this.checkLease(arrivedMs);
  }

  /** The lease of the group ends at this time, which may be earlier than before. */
  grantedByGroup(untilMs: number): void {
    this.groupUntilMs = untilMs;
    this.checkLease(this.node.world.clock.monotonicMs());
  }

  /**
   * A client knows a newer epoch. Nothing runs or is acknowledged until a renewal that is sent from now on is
   * answered.
   */
  suspend(): void {
    const nowMs = this.node.world.clock.monotonicMs();
    this.suspendedSinceMs = Math.min(this.suspendedSinceMs, nowMs);
    this.doubtGroup(this.suspendedSinceMs);
    this.checkLease(nowMs);
  }

  /** This node has become a master, and its first lease is on its way. Writes are paused until it arrives. */
  awaitFirstLease(): void {
    if (this.state === 'refusing') this.enterLapsed(this.node.world.clock.monotonicMs());
  }

  /** Gives up the lease. Paused writes and held replies wait for a new one. */
  lapse(): void {
    const nowMs = this.node.world.clock.monotonicMs();
    this.lease.lapse(nowMs);
    this.doubtGroup(nowMs);
    this.checkLease(nowMs);
  }

  /** Gives up the lease because this node is no longer the master. Nothing waits for a new one: writes are refused. */
  resign(): void {
    const nowMs = this.node.world.clock.monotonicMs();
    this.lease.lapse(nowMs);
    this.doubtGroup(nowMs);
    this.suspendedSinceMs = Infinity;
    this.hasResigned = true;
    this.closeUnacknowledged();
    if (this.state !== 'refusing') this.enterRefusing();
  }

  /**
   * The successor has all writes of this node, so their replies are true without a lease. A client that is not
   * sent on must find the new master anyway, and gets none.
   */
  releaseReplies(sessions: Iterable<Session>, redirectsClients: boolean): void {
    for (const session of sessions) {
      const isSentOn = redirectsClients || session.routedVersion !== null || session.isAtDirectPort;
      if (!isSentOn || session.replyHold === null) continue;
      session.replyHold.awaitsLease = false;
      this.waitingSessions.delete(session);
      this.node.turn.join(session);
    }
  }

  private doubtGroup(sinceMs: number): void {
    this.isGroupTrusted = false;
    this.doubtedMs = Math.max(this.doubtedMs, sinceMs);
  }

  /** Closes the sessions with writes that ran and were not acknowledged. */
  closeUnacknowledged(): void {
    const sessions = [...this.waitingSessions];
    this.waitingSessions.clear();
    for (const session of sessions) session.kill();
  }

  // ── states ───────────────────────────────────────────────────────────────────────────────────────────────────

  private enterHeld(): void {
    const { node } = this;
    this.state = 'held';
    this.hasResigned = false;
    this.setRefusal(null);
    node.setWritePause(this, false);
    for (const session of this.waitingSessions) node.turn.join(session);
    this.waitingSessions.clear();
  }

  private enterLapsed(nowMs: number): void {
    const { node } = this;
    const wasHeld = this.state === 'held';
    this.state = 'lapsed';
    this.refusesFromMs = this.awake.nowMs(nowMs) + PAUSE_MS_MAX;
    this.setRefusal(null);
    node.setWritePause(this, true);
    if (!wasHeld) {
      node.world.log('notice', 'This node is a master now: writes are paused until it has a lease');
    } else if (this.suspendedSinceMs === Infinity) {
      node.world.log('warning', 'The lease of this master has ended: writes are paused until it has a new one');
    } else {
      node.world.log('notice', 'A client knows a newer epoch: writes are paused until the config servers answer');
    }
  }

  private enterRefusing(): void {
    this.state = 'refusing';
    this.setRefusal(LEASE_LAPSED);
    this.node.setWritePause(this, false);
  }

  private setRefusal(refusal: string | null): void {
    const { states } = this.node;
    states.leaseRefusal = refusal;
    states.awaitsLease = this.state === 'lapsed' && !isFailpointOn('reads-without-lease');
    this.node.replication.updateStates();
  }
}
