/**
 * Backend: one connection to one server in one version of RESP, shared by all clients and pipelined.
 *
 * A backend takes commands only while it is connected, its group is serving, the proxy has a lease, and the server
 * keeps up. Otherwise commands are parked in their sessions (`isParking`, see parked-sessions.ts), for `hold-timeout`
 * at most. After that they are refused until the server is ready again.
 *
 * What always holds:
 * - Each command gets exactly one answer. After a lost connection, retries.ts decides which.
 * - No reply passes from a connection whose epoch is lower than the view's, except those that a planned change of
 *   master waits for. If another server may have been master meanwhile, the connection is severed before the view is
 *   used.
 * - A slow or unreachable server affects only commands for its slots. The proxy reconnects in the background, at growing
 *   random intervals, so that many proxies do not connect at the same moment.
 */
import { assert, backOffMs, isFailpointOn, jitterMs } from '../../base';
import type { ReplyParser } from '../../resp';
import type { Group, Member } from '../../slots';
import { masterChanging, NO_LEASE, outcomeUnknown, serverBusy, SLOT_MOVING, unreachable } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { epochOf, errorOf, greetingOf, Link, silenceOf, type LinkOwner } from './link';
import { Pipeline } from './pipeline';
import { NOT_RUN, type LossErrors } from './retries';

export type BackendState = 'idle' | 'connecting' | 'open' | 'broken' | 'closed';

/** The limit for the time from the connection attempt to the end of the greeting. */
const CONNECT_TIMEOUT_MS = 1000;
const RETRY_MIN_MS = 50;
const RETRY_MAX_MS = 1000;
/** How long commands in flight may take after the view has replaced their server or is going to. */
const DRAIN_MS = 1000;
const IN_FLIGHT_BYTES_MAX = 64 * 1024 * 1024;
/** Masks of groups must be small integers. Groups may share a bit. */
const GROUP_BITS = 30;

export function groupBitOf(group: number): number {
  return 1 << (group % GROUP_BITS);
}

export class Backend extends Pipeline implements LinkOwner {
  state: BackendState = 'idle';
  /** It is connected and may be used. */
  isReady = false;
  /** It is ready, and the server keeps up. */
  takesCommands = false;
  /** Commands for this server wait in their sessions, which call `commandWaits`. */
  isParking = true;
  /** It has reached a limit on what is in flight, and is not yet down to half of that. */
  isFull = false;
  /**
   * The circuit breaker: the server owes replies and is silent. If it is dead, each further write would have an unknown
   * outcome.
   */
  isStalled = false;
  /** How often an open connection was lost. */
  losses = 0;
  failedConnects = 0;
  /** This backend's number in the `Division` that is being made. */
  part = 0;
  readonly groupBit: number;

  private link: Link | null = null;
  private failures = 0;
  /** Commands have waited for `hold-timeout`: they are refused now. */
  private hasWaitTimedOut = false;
  private isRetiring = false;
  /** The epoch that the server was last sent over this connection. */
  private announcedEpoch = 0;
  private cancelTimer: (() => void) | null = null;
  private cancelDrain: (() => void) | null = null;
  private cancelWaitTimeout: (() => void) | null = null;

  /** @param group from the view, with `member` in it */
  constructor(
    node: ProxyNode,
    readonly member: Member,
    public group: Group,
    readonly protocol: 2 | 3,
  ) {
    super(node, member.id);
    this.groupBit = groupBitOf(group.id);
  }

  // ── commands and replies ─────────────────────────────────────────────────────────────────────────────────────

  /** The error for a command that is neither taken nor parked. */
  refusal(): string {
    return this.isReady ? serverBusy(this.id, this.owed) : this.whyNotReady();
  }

  private whyNotReady(): string {
    if (!this.node.mayServe) return NO_LEASE;
    if (this === this.node.backends.held(this.protocol)) return SLOT_MOVING;
    return this.group.state === 'serving' ? unreachable(this.id) : masterChanging(this.group.id);
  }

  flush(): void {
    if (this.state !== 'open' || this.link?.connection == null) return;
    this.writeTo(this.link.connection);
    if (this.log.bytes > IN_FLIGHT_BYTES_MAX) this.updateReadiness();
  }

  get unsentBytes(): number {
    return this.out.length + (this.link?.connection?.unsentBytes ?? 0);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    this.lastHeardMs = this.node.beginTurn();
    // `beginTurn` checks the lease. If that has just lapsed, this connection was severed.
    if (this.link === null) return;
    const fault = this.read(buffer, start, end);
    this.isStalled = false;
    if (fault !== null) this.giveUp(fault);
    else if (this.isRetiring && this.owed === 0) this.close();
    else if (!this.takesCommands) this.updateReadiness();
  }

  protected override isFault(parser: ReplyParser): boolean {
    return this.member.role === 'replica' && NOT_RUN.test(errorOf(parser));
  }

  // ── the connection ───────────────────────────────────────────────────────────────────────────────────────────

  /** Connects, unless it is connected already or the group is not serving: its epoch is not valid before that. */
  open(): void {
    const { node, group } = this;
    if (this.link !== null || this.state === 'closed' || group.state !== 'serving') return;
    this.endTimer();
    if (this.state !== 'broken') this.state = 'connecting';
    this.link = new Link(this, greetingOf(node, this.protocol, group));
    this.announcedEpoch = group.epoch;
    this.cancelTimer = node.world.timers.after(CONNECT_TIMEOUT_MS, () =>
      this.giveUp(`no answer within ${CONNECT_TIMEOUT_MS} ms`),
    );
    this.link.open(node.dial, this.member);
  }

  /** The connection is open, and all replies to the greeting have come. */
  opened(): void {
    assert(this.link !== null && this.state !== 'closed', 'a link that was given up does not open');
    this.endTimer();
    if (this.failures > 0) this.node.world.log('notice', `Server ${this.id} is reachable again`);
    this.failures = 0;
    this.state = 'open';
    this.timer = this.node.statistics.timerFor(this.group.id);
    this.announceEpoch();
    this.updateReadiness();
  }

  private announceEpoch(): void {
    const { state, epoch } = this.group;
    if (this.state !== 'open' || state !== 'serving' || this.announcedEpoch === epoch) return;
    this.announcedEpoch = epoch;
    for (const words of epochOf(this.group)) this.sendOwn(words);
  }

  /** The connection was lost, could not be opened, or must be closed for this reason. */
  giveUp(reason: string, mayRetry = true): void {
    if (this.link === null) return;
    const wasOpen = this.state === 'open';
    this.endTimer();
    if (wasOpen) this.losses++;
    else this.failedConnects++;
    // A server that has only closed the connection gets another attempt before commands are refused.
    this.state = wasOpen && mayRetry ? 'idle' : 'broken';
    if (this.state === 'broken' || this.owed > 0) {
      if (this.failures === 0) this.node.world.log('warning', `Server ${this.id} is unreachable: ${reason}`);
      this.failures++;
      this.retryLater();
    }
    this.drop({ unknown: outcomeUnknown(this.id), unsent: unreachable(this.id) }, mayRetry);
  }

  private retryLater(): void {
    const { timers, random } = this.node.world;
    const delayMs = jitterMs(random, RETRY_MIN_MS, backOffMs(RETRY_MIN_MS, RETRY_MAX_MS, this.failures));
    this.cancelTimer = timers.after(delayMs, () => this.open());
  }

  /** Drops the connection. The commands in flight are retried, or get one of the errors. */
  private drop(errors: LossErrors, mayRetry = true): void {
    const { retries } = this.node;
    this.link?.close();
    this.link = null;
    this.isStalled = this.isReady = this.takesCommands = false;
    retries.add(this, this.reset(), errors, mayRetry && !this.isRetiring);
    if (this.isRetiring) this.close();
    this.updateReadiness();
    retries.review();
  }

  private endTimer(): void {
    this.cancelTimer?.();
    this.cancelTimer = null;
  }

  /** Must be called regularly. */
  checkTimeout(nowMs: number): void {
    const { values } = this.node.settings;
    if (this.state !== 'open') return;
    const silence = silenceOf(this.node, nowMs - this.lastHeardMs, this.owed);
    if (silence === 'idle') {
      // Without a heartbeat, invalidations could stop unnoticed.
      if (this.isTracking && this.takesCommands) this.request(['PING']);
    } else if (silence === 'dead') {
      // The cause may be a slow read, which must not be repeated at the same server.
      this.giveUp(`no answer for ${values['server-timeout']} ms`, this.member.role === 'replica');
    } else if (silence === 'stalled') {
      this.isStalled = true;
      this.updateReadiness();
    }
  }

  // ── parking ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether the lease and the view allow commands. */
  get isAllowed(): boolean {
    return this.node.mayServe && this.group.state === 'serving';
  }

  /** Whether a command for it would have to wait for an unknown time. */
  get isAway(): boolean {
    return !this.isAllowed || this.isStalled || this.state === 'broken';
  }

  /** Decides whether commands are sent, parked or refused. */
  updateReadiness(): void {
    const { node, isAllowed, isParking: wasParking, isReady: wasReady, state } = this;
    const { values } = node.settings;
    this.owedMax = values['in-flight-max'];
    const load = Math.max(this.owed / this.owedMax, this.log.bytes / IN_FLIGHT_BYTES_MAX);
    this.isFull = this.isFull ? load > 0.5 : load >= 1;
    this.isReady = isAllowed && state === 'open';
    this.takesCommands = this.isReady && !this.isFull && !this.isStalled;
    if (this.takesCommands) this.endWaitTimeout();
    const mayRecover = state !== 'broken' || !isAllowed || (node.isFollower && values['hold-when-broken']);
    this.isParking = !this.takesCommands && !this.hasWaitTimedOut && mayRecover && state !== 'closed';
    if ((wasParking && !this.isParking) || (!wasReady && this.isReady)) node.resumeParked();
    const isAwaited = this.cancelWaitTimeout !== null || this.hasWaitTimedOut;
    if (isAwaited && isAllowed && state === 'idle') this.open();
  }

  /** A command waits for this server. */
  commandWaits(): void {
    const { node } = this;
    this.cancelWaitTimeout ??= node.world.timers.after(node.settings.values['hold-timeout'], () => {
      this.cancelWaitTimeout = null;
      this.hasWaitTimedOut = true;
      this.updateReadiness();
    });
    this.updateReadiness();
  }

  private endWaitTimeout(): void {
    this.cancelWaitTimeout?.();
    this.cancelWaitTimeout = null;
    this.hasWaitTimedOut = false;
  }

  // ── views and leases ─────────────────────────────────────────────────────────────────────────────────────────

  /** In a newer view this server is the master of `group`. */
  follow(group: Group): void {
    const before = this.group;
    this.group = group;
    this.isRetiring = false;
    // No retry may be sent before the new epoch.
    if (group.epoch !== before.epoch) this.isReady = false;
    if (group.state !== before.state) this.hasWaitTimedOut = false;
    // A planned change raises the epoch when it begins, and lets commands in flight finish.
    const knownEpoch = group.state === 'switching' ? before.epoch + 1 : before.epoch;
    const mayHaveBeenReplaced = group.id !== before.id || group.epoch > knownEpoch;
    if (mayHaveBeenReplaced && this.owed > 0 && !isFailpointOn('stale-epoch-reply-accepted')) this.sever();
    if (group.state === 'failing-over') this.sever();
    if (group.state === 'serving') this.endDrain();
    else this.drain();
    this.announceEpoch();
    this.updateReadiness();
  }

  /** Whether no command is in flight, or the view keeps this server as a serving master. */
  get isSettled(): boolean {
    return this.owed === 0 || (this.group.state === 'serving' && !this.isRetiring);
  }

  /** Cuts the connection: no reply passes any more. */
  sever(unknown = outcomeUnknown(this.id), unsent = this.whyNotReady()): void {
    if (this.state === 'closed') return;
    this.endDrain();
    this.endTimer();
    this.state = 'idle';
    this.drop({ unknown, unsent });
  }

  /** The proxy has a lease again. */
  resume(): void {
    this.hasWaitTimedOut = false;
    this.updateReadiness();
  }

  /** The server is not a master in the newest view. */
  retire(): void {
    if (this.isRetiring) return;
    this.isRetiring = true;
    if (this.owed === 0) this.close();
    else this.drain();
  }

  /** Lets commands in flight finish, for `DRAIN_MS` at most. */
  private drain(): void {
    if (this.owed === 0) return;
    this.cancelDrain ??= this.node.world.timers.after(DRAIN_MS, () => {
      if (this.isRetiring) this.close();
      else this.sever();
    });
  }

  private endDrain(): void {
    this.cancelDrain?.();
    this.cancelDrain = null;
  }

  /** Closes the backend for good. */
  close(): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    this.endDrain();
    this.endWaitTimeout();
    this.endTimer();
    this.drop({ unknown: outcomeUnknown(this.id), unsent: unreachable(this.id) });
    this.node.backendClosed(this);
  }
}
