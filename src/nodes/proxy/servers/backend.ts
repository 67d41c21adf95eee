/**
 * Backend: one connection to one server in one version of RESP, shared by the clients of its lane and pipelined.
 *
 * A backend takes commands only while it is connected, its group is serving, the lease allows it, and the server
 * keeps up. Otherwise commands are parked in their sessions (`isParking`, see parked-sessions.ts), for `hold-timeout`
 * at most in each state of the group, and while the server is busy. After that they are refused until it is ready again.
 *
 * What always holds:
 * - Each command gets exactly one answer. After a lost connection, retries.ts decides which.
 * - No reply passes from a connection whose epoch is lower than the view's, except those that a planned change of
 *   master waits for. If another server may have been master meanwhile, the connection is severed before the view is
 *   used. A server that fences itself is exempt once its group serves again.
 * - A slow or unreachable server affects only commands for its slots. The proxy reconnects in the background, at growing
 *   random intervals, so that many proxies do not connect at the same moment.
 */
import { assert, backOffMs, isFailpointOn, jitterMs } from '../../../base';
import type { ReplyParser } from '../../../resp';
import { hasMasterRestarted, mayHaveFailedOver, type Group, type Member } from '../../../slots';
import { expectationOf } from '../../../parts/views';
import type { Ticket } from '../clients/ticket';
import { noteLostWrites } from '../commands/wait';
import {
  masterChanging,
  NO_LEASE,
  outcomeUnknown,
  serverBusy,
  SLOT_MOVING,
  unreachable,
  wrongNode,
} from '../error-replies';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { protocolOf, type Lane } from './lanes';
import {
  epochOf,
  errorOf,
  greetingOf,
  IDENTIFY,
  Link,
  linkingOf,
  nameIn,
  numberingOf,
  routedOf,
  type LinkOwner,
} from './link';
import { afterAwake, mayBeBusy, Silence } from './patience';
import { Pipeline } from './pipeline';
import { repeatIfRefused } from './refusals';
import { isResent, NOT_RUN, type LossErrors } from './retries';

export type BackendState = 'idle' | 'connecting' | 'open' | 'broken' | 'closed';

/** The limit for the time from the connection attempt to the end of the greeting. */
const CONNECT_TIMEOUT_MS = 1000;
const RETRY_MIN_MS = 50;
const RETRY_MAX_MS = 1000;
/** How long commands in flight may take after the view has replaced their server or is going to. */
const DRAIN_MS = 1000;
/** After these replies a server runs no further command of the connection. */
const TURNED_AWAY = /^(?:WRONGNODE|STALEEPOCH) /;
const IN_FLIGHT_BYTES_MAX = 64 * 1024 * 1024;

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
  /** Why the last connection or attempt failed; '' while one is open. */
  failure = '';
  /** This backend's number in the `Division` that is being made. */
  part = 0;
  readonly protocol: 2 | 3;
  link: Link | null = null;
  /** The number of the last script that was sent, or of its EXEC. */
  lastScript = -1;
  /** The server's BUSY, while a long script keeps it from answering over this connection; see delays.ts. */
  busyReply: string | null = null;
  /** Only Delays changes this. */
  isWatched = false;

  /** A script takes long. Further commands are parked, so that they can still be refused with BUSY. */
  private isInScript = false;
  private isReadingPaused = false;
  /** The command that has the number 0 at the server, if the link has a name. */
  private firstNumbered = 0;
  private failures = 0;
  /** Commands have waited for `hold-timeout`: they are refused now. */
  private hasWaitTimedOut = false;
  private isRetiring = false;
  /** The epoch that the server was last sent over this connection. */
  private announcedEpoch = 0;
  /** The version of the view and the node id that it was last sent. */
  private announcedVersion = -1;
  private announcedNode: string | undefined;
  private wasAway = false;
  private readonly silence: Silence;
  private cancelTimer: (() => void) | null = null;
  private cancelDrain: (() => void) | null = null;
  private cancelWaitTimeout: (() => void) | null = null;

  /** @param group from the view, with `member` in it */
  constructor(
    node: ProxyNode,
    public member: Member,
    public group: Group,
    readonly lane: Lane,
  ) {
    super(node, member.id);
    this.protocol = protocolOf(lane);
    this.silence = new Silence(node, member.id);
  }

  // ── commands and replies ─────────────────────────────────────────────────────────────────────────────────────

  /** The error for a command that is neither taken nor parked. */
  refusal(): string {
    return this.isReady ? (this.busyReply ?? serverBusy(this.id, this.owed)) : this.whyNotReady();
  }

  private whyNotReady(): string {
    if (!this.node.fence.allows(this.id)) return NO_LEASE + (this.node.controlPlane?.outageNote ?? '');
    if (this.failure.startsWith('WRONGNODE')) return wrongNode(this.id, this.group.id, this.failure);
    if (this === this.node.backends.held(this.protocol)) return SLOT_MOVING;
    return this.group.state === 'serving' ? unreachable(this.id, this.failure) : masterChanging(this.group.id);
  }

  /** Whether it is in a lane in which all clients begin. */
  get isShared(): boolean {
    return this.lane === this.protocol;
  }

  flush(): void {
    if (this.state !== 'open' || this.link?.connection == null || this.isWithheld) return;
    this.writeTo(this.link.connection);
    if (this.log.bytes > this.inFlightBytesMax) this.updateReadiness();
    if (!this.isWatched && (this.link.isLinked || this.hasScript)) this.node.delays.watch(this);
  }

  private get inFlightBytesMax(): number {
    return Math.min(IN_FLIGHT_BYTES_MAX, this.node.memory.account.marginBytes);
  }

  get hasScript(): boolean {
    return this.lastScript >= this.answered;
  }

  /** Notes that nothing has come since this time, and what the server has said over another connection. */
  noteDelay(sinceMs: number, busyReply = this.busyReply): void {
    if (!this.hasScript || (this.lastHeardMs > sinceMs && !this.isInScript)) return;
    this.isInScript = true;
    this.busyReply = busyReply;
    this.updateReadiness();
  }

  /** In a lane of its own, a client that does not read leaves its replies at the server. */
  setReadingPaused(isPaused: boolean): void {
    if (isPaused === this.isReadingPaused || this.state !== 'open') return;
    this.isReadingPaused = isPaused;
    this.lastHeardMs = this.node.world.clock.monotonicMs();
    if (isPaused) this.link!.connection!.pauseReading();
    else this.link!.connection!.resumeReading();
  }

  get unsentBytes(): number {
    return this.out.length + (this.link?.connection?.unsentBytes ?? 0);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    this.lastHeardMs = this.node.beginTurn();
    if (this.link === null || this.isWithheld) return this.link?.withhold(buffer, start, end);
    const fault = this.read(buffer, start, end);
    this.isStalled = this.isInScript = false;
    this.busyReply = null;
    if (fault !== null) this.giveUp(fault);
    else if (this.isRetiring && this.owed === 0) this.close();
    else if (!this.takesCommands) this.updateReadiness();
  }

  protected override isFault(parser: ReplyParser): boolean {
    return this.member.role === 'replica' && NOT_RUN.test(errorOf(parser));
  }

  protected override isRepeated(ticket: Ticket, parser: ReplyParser): boolean {
    return !isResent(ticket) && repeatIfRefused(this.node, this, ticket, parser);
  }

  protected override sendPreamble(): void {
    const { member, node } = this;
    const isNewNode = this.announcedNode !== member.node;
    this.isPreambleDue = false;
    if (isNewNode && this.link?.name === null) this.askForNumbers(this.link);
    if (isNewNode) for (const words of expectationOf(node.router.view, this.id)) this.sendOwn(words);
    if (this.announcedVersion !== node.knownVersion) for (const words of routedOf(node, member)) this.sendOwn(words);
    this.announcedNode = member.node;
    this.announcedVersion = node.knownVersion;
    node.abandoned.closeOver(this);
  }

  private askForNumbers(link: Link): void {
    for (const words of numberingOf(this.member))
      this.request(words, (reply) => {
        if (link !== this.link) return;
        link.name = nameIn(reply);
        this.firstNumbered = this.answered;
      });
  }

  // ── the connection ───────────────────────────────────────────────────────────────────────────────────────────

  /** Connects, unless it is connected already or the group is not serving: its epoch is not valid before that. */
  open(): void {
    const { node, group } = this;
    if (this.link !== null || this.state === 'closed' || group.state !== 'serving') return;
    this.endTimer();
    if (this.state !== 'broken') this.state = 'connecting';
    this.link = new Link(this, [
      ...greetingOf(node, this.protocol, group, this.member),
      ...linkingOf(node, this.member),
      IDENTIFY,
      ...numberingOf(this.member),
    ]);
    this.announcedEpoch = group.epoch;
    this.announcedNode = this.member.node;
    this.announcedVersion = node.knownVersion;
    this.isPreambleDue = true;
    this.cancelTimer = this.unlessBusy(CONNECT_TIMEOUT_MS, () =>
      this.giveUp(`no answer within ${CONNECT_TIMEOUT_MS} ms`),
    );
    this.link.open(node.dial, this.member);
  }

  /** Starts a timer that does not run while the server is busy. Returns its cancellation. */
  private unlessBusy(delayMs: number, expired: () => void): () => void {
    return afterAwake(this.node.world.timers, delayMs, expired, (waitedMs) => this.mayBeBusy(waitedMs));
  }

  /** The system accepts connections for a busy server, so one that is not connected is not busy. */
  mayBeBusy(waitedMs: number): boolean {
    const isSilent = this.state === 'open' ? this.isStalled : this.link?.connection != null;
    return isSilent && this.node.fence.allows(this.id) && mayBeBusy(this.node, this.id, waitedMs);
  }

  /** The connection is open, and all replies to the greeting have come. */
  opened(): void {
    assert(this.link !== null && this.state !== 'closed', 'a link that was given up does not open');
    this.endTimer();
    const { link, member } = this;
    const shared = this.node.backends.ofGroup(this.group.id, this.protocol);
    // The server may have restarted without its settings and libraries, unless the shared lane is still using it.
    const isInUse = shared?.id === this.id && shared.isReady;
    const supplied = member.role === 'master' && !isInUse ? this.node.common.supply(member) : null;
    if (supplied === null) this.beginService();
    else void supplied.then(() => this.link === link && this.beginService());
  }

  private beginService(): void {
    this.node.beginTurn();
    if (this.failures > 0) this.node.world.log('notice', `Server ${this.id} is reachable again`);
    this.failures = 0;
    this.failure = '';
    this.state = 'open';
    this.firstNumbered = this.answered;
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
    this.failure = reason;
    // The server may have restarted without its last writes.
    if (wasOpen && this.isServingMaster && !TURNED_AWAY.test(reason)) noteLostWrites(this.node, this);
    if (wasOpen) this.losses++;
    else this.failedConnects++;
    // A server that has only closed the connection gets another attempt before commands are refused.
    this.state = wasOpen && mayRetry ? 'idle' : 'broken';
    if (this.state === 'broken' || this.owed > 0) {
      if (this.failures === 0) this.node.world.log('warning', `Server ${this.id} is unreachable: ${reason}`);
      this.failures++;
      this.retryLater();
    }
    this.drop({ unknown: outcomeUnknown(this.id), unsent: this.whyNotReady() }, mayRetry);
  }

  private retryLater(): void {
    const { timers, random } = this.node.world;
    const delayMs = jitterMs(random, RETRY_MIN_MS, backOffMs(RETRY_MIN_MS, RETRY_MAX_MS, this.failures));
    this.cancelTimer = timers.after(delayMs, () => this.open());
  }

  /** Drops the connection. The commands in flight are retried, or get one of the errors. */
  private drop(errors: LossErrors, mayRetry = true): void {
    const { abandoned, retries } = this.node;
    const mayHaveRun = !TURNED_AWAY.test(this.failure);
    if (this.owed > 0 && mayHaveRun && this.member.role === 'master') {
      abandoned.add(this.id, this.link?.identity ?? null);
      this.link?.discardUnsent();
    }
    const name = this.link?.name ?? null;
    this.link?.close();
    this.link = null;
    this.isStalled = this.isInScript = this.isReadingPaused = this.isReady = this.takesCommands = false;
    this.busyReply = null;
    this.lastScript = -1;
    const orphans = this.reset().map((orphan) => ({
      ...orphan,
      number: orphan.number - this.firstNumbered,
      isWritten: (orphan.isWritten && mayHaveRun) || isResent(orphan.ticket),
    }));
    retries.add(this, orphans, errors, mayRetry && (!this.isRetiring || this.node.isFollower), name);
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
    if (this.state !== 'open' || this.isWithheld || this.isReadingPaused) return;
    const silence = this.silence.check(nowMs, this.lastHeardMs, this.owed);
    if (silence === 'idle') {
      // Without a heartbeat, invalidations could stop unnoticed.
      if (this.isTracking && this.takesCommands) this.request(['PING']);
    } else if (silence === 'dead' && this.busyReply === null) {
      // The cause may be a slow read, which must not be repeated at the same server.
      this.giveUp(`no answer for ${values['server-timeout']} ms`, this.member.role === 'replica');
    } else if (silence === 'stalled') {
      this.isStalled = true;
      this.updateReadiness();
    }
  }

  /**
   * Whether commands have waited for more than `server-timeout`, at a server that is not busy now. That happens after a
   * partition, because the timeout does not run while the config servers are out of reach.
   */
  isOverdue(nowMs: number): boolean {
    if (this.owed === 0 || this.isWithheld || this.isReadingPaused || this.busyReply !== null) return false;
    const silentMs = nowMs - this.lastHeardMs;
    const timeoutMs = this.node.settings.values['server-timeout'] || Infinity;
    return silentMs > timeoutMs && !mayBeBusy(this.node, this.id, silentMs);
  }

  // ── parking ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether the lease and the view allow commands. */
  get isAllowed(): boolean {
    return this.node.fence.allows(this.id) && this.group.state === 'serving';
  }

  private get isServingMaster(): boolean {
    return this.member.role === 'master' && this.group.state === 'serving' && !this.isRetiring;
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
    const load = Math.max(this.owed / this.owedMax, this.log.bytes / this.inFlightBytesMax);
    this.isFull = this.isFull ? load > 0.5 : load >= 1;
    this.isReady = isAllowed && state === 'open';
    this.takesCommands = this.isReady && this.keepsUp;
    if (this.takesCommands) this.endWaitTimeout();
    this.isParking = this.isWorthWaiting;
    const hasLeft = this.isAway && !this.wasAway;
    this.wasAway = this.isAway;
    if (hasLeft || (wasParking && !this.isParking) || (!wasReady && this.isReady)) node.resumeParked();
    const isAwaited = this.cancelWaitTimeout !== null || this.hasWaitTimedOut;
    if (isAwaited && isAllowed && state === 'idle') this.open();
  }

  private get keepsUp(): boolean {
    return !this.isFull && !this.isStalled && !this.isInScript;
  }

  private get isWorthWaiting(): boolean {
    const { node, state } = this;
    if (this.takesCommands || this.hasWaitTimedOut || state === 'closed') return false;
    if (this.isReady && this.busyReply !== null) return false;
    return state !== 'broken' || !this.isAllowed || (node.isFollower && node.settings.values['hold-when-broken']);
  }

  /** A command waits for this server. */
  commandWaits(): void {
    const { node } = this;
    this.cancelWaitTimeout ??= this.unlessBusy(node.settings.values['hold-timeout'], () => {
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
    this.member = group.master!;
    this.isPreambleDue = true;
    this.isRetiring = false;
    // No retry may be sent before the new epoch.
    if (group.epoch !== before.epoch) this.isReady = false;
    if (group.state !== before.state) this.endWaitTimeout();
    const mayHaveBeenReplaced =
      group.id !== before.id ||
      (mayHaveFailedOver(before, group) && !this.node.fence.trustsAfterChange(this.id, group));
    if (mayHaveBeenReplaced && this.owed > 0 && !isFailpointOn('stale-epoch-reply-accepted')) this.sever();
    // The former process may have gone silent, as a pod does that returns at another IP address.
    if (group.state === 'failing-over' || hasMasterRestarted(before, group)) this.sever();
    if (group.state === 'serving') this.endDrain();
    else this.drain();
    this.announceEpoch();
    if (!isFailpointOn('readiness-ignores-view')) this.updateReadiness();
  }

  /** Whether no command is in flight, or the view keeps this server as a serving master. */
  get isSettled(): boolean {
    return this.owed === 0 || (this.group.state === 'serving' && !this.isRetiring);
  }

  /** Whether the outcome of each command would be known after `sever`. */
  get losesNoReply(): boolean {
    return this.owed === this.unwritten || this.link?.name != null;
  }

  /** Whether the present master has got the commands of the connection with this name. A name begins with the term of its master. */
  hasTermOf(connection: string): boolean {
    return this.link?.name?.split('-')[0] === connection.split('-')[0];
  }

  /** Asks a cache-server to put back what it has taken for this client, as far as the replies have not left. */
  putBackFor(client: Session): void {
    if (this.link?.name == null) return;
    const bounds = this.rangesOf(client).map((number) => number - this.firstNumbered);
    if (bounds.length > 0) this.request(['SLOTCACHE', 'PUTBACK', ...bounds]);
  }

  /** Cuts the connection: no reply passes any more. */
  sever(unknown = outcomeUnknown(this.id), unsent = this.whyNotReady()): void {
    if (this.state === 'closed') return;
    this.endDrain();
    this.endTimer();
    this.state = 'idle';
    this.drop({ unknown, unsent });
  }

  /** Whether commands and replies wait for a lease. Those of a replica acknowledge nothing. */
  get isWithheld(): boolean {
    return this.node.fence.withholds(this.id) && this.member.role === 'master';
  }

  /** Passes on what has waited for a lease, if it may. */
  release(): void {
    this.link?.release();
    if (this.out.length > 0) this.node.turn.join(this);
  }

  /** The proxy has a lease again. */
  resume(): void {
    this.hasWaitTimedOut = false;
    this.updateReadiness();
  }

  /** The server is not a master in the newest view. */
  retire(mayBeDead = false): void {
    this.isRetiring = true;
    this.setReadingPaused(false);
    if (this.owed === 0) this.close();
    else this.drain(mayBeDead);
  }

  /**
   * Lets commands in flight finish. There is a limit if the change of master must wait for this proxy. Without a lease it
   * does not, and the end of the change decides about the replies. Nor is there one while the server is busy, because the
   * change cannot end before it answers.
   */
  private drain(mayBeDead = false): void {
    if (this.owed === 0 || (this.node.fence.fencesItself(this.id) && !mayBeDead)) return;
    const expired = (): void => (this.isRetiring ? this.close() : this.sever());
    this.cancelDrain ??= afterAwake(
      this.node.world.timers,
      DRAIN_MS,
      expired,
      (waitedMs) => !this.isRetiring && (this.isWithheld || this.mayBeBusy(waitedMs)),
    );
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
    this.drop({ unknown: outcomeUnknown(this.id), unsent: unreachable(this.id, this.failure) });
    this.node.backends.forget(this);
  }

  override checkInvariants(): void {
    super.checkInvariants();
    const isOpen = this.state === 'open';
    assert(isOpen ? this.link !== null : this.owed === 0, 'commands are in flight only over an open link');
    assert(this.isReady === (this.isAllowed && isOpen), '`isReady` is up to date');
    assert(this.takesCommands === (this.isReady && this.keepsUp), '`takesCommands` is up to date');
    assert(this.isParking === this.isWorthWaiting, '`isParking` is up to date');
    assert(this.out.length === 0 || this.inTurn || this.isWithheld, 'commands leave at the end of their turn');
    for (const { isClosed, lane } of this.member.role === 'master' ? this.clients : [])
      assert(lane === this.lane || isClosed, 'a client with commands in flight keeps its lane');
    this.link?.checkInvariants(this.isWithheld);
  }
}
