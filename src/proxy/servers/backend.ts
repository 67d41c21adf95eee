/**
 * Backend: one connection to one master in one version of RESP, shared by all clients and pipelined.
 *
 * Commands are collected in `out` and leave in one write at the end of the turn. Replies come in the same order, and
 * their bytes go unchanged to the tickets in `inFlight`. Consecutive replies for one session are copied as one piece.
 *
 * A backend takes commands only while it is connected, its group is serving, and the proxy has a lease. Otherwise
 * commands are parked in their sessions (`isParking`, see parked-sessions.ts), for `hold-timeout` at most. After that
 * they are refused until the server is ready again.
 *
 * What always holds:
 * - Each command gets exactly one answer: the server's reply, or an error if the connection was lost. The error is
 *   UNKNOWNOUTCOME if the command had been written, CLUSTERDOWN if not. No command is sent twice.
 * - No reply passes from a connection whose epoch is lower than the view's, except those that a planned change of
 *   master waits for. If another server may have been master meanwhile, the connection is severed before the view is
 *   used.
 * - An unreachable server affects only commands for its slots. The proxy reconnects in the background, at growing
 *   random intervals, so that many proxies do not connect at the same moment.
 * - `database` is the one that the next command in `out` will run in. If necessary, a SELECT is sent before it.
 */
import Denque from 'denque';
import { isFailpointOn, Output } from '../../base';
import type { Address, Flushable } from '../../net';
import { NEED_MORE, REPLY, ReplyParser, replyTypes, writeCommand, type CommandArgument } from '../../resp';
import type { Group, Member } from '../../slots';
import type { BackendHost } from './backend-host';
import { deliver, failAll, settle } from './delivery';
import { masterChanging, NO_LEASE, outcomeUnknown, serverBusy, unreachable } from '../error-replies';
import { epochOf, errorOf, greetingOf, Link } from './link';
import { RoundTrips } from '../round-trips';
import type { Session } from '../clients/session';
import { Ticket } from '../clients/ticket';

export type BackendState = 'idle' | 'connecting' | 'open' | 'broken' | 'closed';

/** From the connection attempt to the end of the greeting. */
const CONNECT_TIMEOUT_MS = 1000;
const RETRY_MIN_MS = 50;
const RETRY_MAX_MS = 1000;
/** How long commands in flight may take after the view has replaced their server or is going to. */
const DRAIN_MS = 1000;
/** A server with more unsent bytes than this is busy. */
const UNSENT_BYTES_MAX = 256 * 1024 * 1024;

/** Stands in `inFlight` for each command of the proxy itself (SELECT, SLOTCACHE EPOCH). */
const OWN = new Ticket();

export class Backend implements Flushable {
  inTurn = false;
  readonly id: string;
  readonly out = new Output();
  state: BackendState = 'idle';
  /** Commands for this server wait in their sessions, which call `commandWaits`. */
  isParking = true;
  /** Outstanding replies, including those to the proxy's own commands. */
  owed = 0;
  /** Commands sent so far. */
  commands = 0;
  /** How often an open connection was lost. */
  losses = 0;
  /** This backend's number in the `Division` that is being made. */
  part = 0;

  private readonly address: Address;
  private readonly inFlight = new Denque<Ticket>();
  private parser = new ReplyParser();
  private link: Link | null = null;
  /** The part of `owed` whose commands are still in `out`. */
  private unwritten = 0;
  private database = 0;
  private lastHeardMs = 0;
  private roundTrips: RoundTrips | null = null;
  private failures = 0;
  /** It takes commands. */
  private isReady = false;
  /** Commands have waited for `hold-timeout`: they are refused now. */
  private hasWaitTimedOut = false;
  private isRetiring = false;
  /** The epoch that the server was last sent over this connection. */
  private announcedEpoch = 0;
  private cancelTimer: (() => void) | null = null;
  private cancelDrain: (() => void) | null = null;
  private cancelWaitTimeout: (() => void) | null = null;

  /** @param group from the view, with `member` as its master */
  constructor(
    private readonly host: BackendHost,
    member: Member,
    public group: Group,
    readonly protocol: 2 | 3,
  ) {
    this.id = member.id;
    this.address = { host: member.host, port: member.port };
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns the error for a command that is not parked; null if the command can be sent. */
  refusal(): string | null {
    if (!this.isReady) return this.whyNotReady();
    if (this.owed < this.host.settings.values['in-flight-max'] && this.unsentBytes < UNSENT_BYTES_MAX) return null;
    return serverBusy(this.id, this.owed);
  }

  private whyNotReady(): string {
    if (!this.host.mayServe) return NO_LEASE;
    return this.group.state === 'serving' ? unreachable(this.id) : masterChanging(this.group.id);
  }

  /** Prepares for commands in `database`. The caller then calls `expect` and appends them to `out`. */
  begin(database: number): void {
    const nowMs = this.host.beginTurn();
    if (this.owed === 0) this.lastHeardMs = nowMs;
    if (this.host.durations) (this.roundTrips ??= new RoundTrips(this.host.durations)).sent(nowMs, this.owed);
    if (this.database !== database) this.select(database);
    this.host.turn.join(this);
  }

  /** Returns the last ticket in the queue; undefined if no reply is outstanding. */
  lastTicket(): Ticket | undefined {
    return this.inFlight.peekBack();
  }

  /** Adds a ticket whose first command is going to be appended. */
  enqueue(ticket: Ticket): void {
    this.inFlight.push(ticket);
  }

  /** Announces one more command of the last ticket. */
  expect(ticket: Ticket): void {
    ticket.owed++;
    this.owed++;
    this.unwritten++;
    this.commands++;
  }

  private select(database: number): void {
    this.sendOwn(['SELECT', database]);
    this.database = database;
  }

  /** Appends a command of the proxy itself. An error reply to it closes the connection. */
  private sendOwn(words: readonly CommandArgument[]): void {
    writeCommand(this.out, words);
    this.inFlight.push(OWN);
    this.owed++;
    this.unwritten++;
    this.host.turn.join(this);
  }

  flush(): void {
    if (this.state !== 'open' || this.link?.connection == null) return;
    this.out.flush(this.link.connection);
    this.unwritten = 0;
  }

  get unsentBytes(): number {
    return this.out.length + (this.link?.connection?.unsentBytes ?? 0);
  }

  // ── replies ──────────────────────────────────────────────────────────────────────────────────────────────────

  received(buffer: Uint8Array, start: number, end: number): void {
    const { parser, inFlight, host } = this;
    this.lastHeardMs = host.beginTurn();
    // `beginTurn` checks the lease. If that has just lapsed, this connection was severed.
    if (this.link === null) return;
    parser.feed(buffer, start, end);
    let ticket = inFlight.peekFront();
    // Consecutive replies for one session, [runStart, runEnd) of `buffer`, that are not copied yet.
    let runSession: Session | null = null;
    let runStart = 0;
    let runEnd = 0;
    let isValid = true;
    let answer = parser.next();
    for (; answer === REPLY; answer = parser.next()) {
      if (parser.kind === replyTypes.PUSH) continue;
      if (ticket === undefined || (ticket === OWN && parser.kind === replyTypes.ERROR)) {
        isValid = false;
        break;
      }
      this.owed--;
      const { session } = ticket;
      if (session !== null && session.head === ticket) {
        session.owed--;
        if (session === runSession && parser.start === runEnd && parser.buffer === buffer) {
          runEnd = parser.end;
        } else {
          if (runSession !== null) runSession.out.bytes(buffer, runStart, runEnd);
          host.turn.join(session);
          if (parser.buffer === buffer) {
            runSession = session;
            runStart = parser.start;
            runEnd = parser.end;
          } else {
            runSession = null;
            session.out.bytes(parser.buffer, parser.start, parser.end);
          }
        }
        if (--ticket.owed > 0) continue;
        session.advance();
        if (session.head !== null && session.head.keptLength > 0) {
          if (runSession !== null) runSession.out.bytes(buffer, runStart, runEnd);
          runSession = null;
          session.drain();
        }
      } else {
        if (runSession !== null) runSession.out.bytes(buffer, runStart, runEnd);
        runSession = null;
        if (ticket !== OWN) {
          ticket.owed--;
          deliver(ticket, parser.buffer, parser.start, parser.end);
          if (ticket.owed > 0) continue;
          settle(ticket);
        }
      }
      inFlight.shift();
      ticket = inFlight.peekFront();
    }
    if (runSession !== null) runSession.out.bytes(buffer, runStart, runEnd);
    this.roundTrips?.answered(this.lastHeardMs, this.owed);
    if (!isValid) this.giveUp(ticket === OWN ? errorOf(parser) : 'it sent a reply without a command');
    else if (answer !== NEED_MORE) this.giveUp(`it broke the protocol: ${parser.errorText}`);
    else if (this.isRetiring && this.owed === 0) this.close();
  }

  // ── the connection ───────────────────────────────────────────────────────────────────────────────────────────

  /** Connects, unless it is connected already or the group is not serving: its epoch is not valid before that. */
  open(): void {
    if (this.link !== null || this.state === 'closed' || this.group.state !== 'serving') return;
    this.endTimer();
    this.connect(this.state === 'broken' ? 'broken' : 'connecting');
  }

  private connect(state: BackendState): void {
    const { host, group } = this;
    this.state = state;
    const link = new Link(this, greetingOf(host.settings, this.protocol, group));
    this.link = link;
    this.announcedEpoch = group.epoch;
    this.cancelTimer = host.world.timers.after(CONNECT_TIMEOUT_MS, () =>
      this.giveUp(`no answer within ${CONNECT_TIMEOUT_MS} ms`),
    );
    host.dial(this.address, link, (connection) => link.opened(connection));
  }

  /** The connection is open, and all replies to the greeting have come. */
  opened(): void {
    this.endTimer();
    if (this.failures > 0) this.host.world.log('notice', `Server ${this.id} is reachable again`);
    this.failures = 0;
    this.state = 'open';
    this.announceEpoch();
    this.updateReadiness();
  }

  private announceEpoch(): void {
    const { engine, state, epoch } = this.group;
    if (this.state !== 'open' || engine !== 'slotcache' || state !== 'serving' || this.announcedEpoch === epoch) return;
    this.announcedEpoch = epoch;
    this.sendOwn(epochOf(this.group));
  }

  /** Closes the connection for this reason and treats it as lost. */
  giveUp(reason: string): void {
    if (this.link !== null) this.lost(reason);
  }

  /** The connection was lost or could not be opened. */
  lost(reason: string): void {
    const wasOpen = this.state === 'open';
    const hadWork = this.owed > 0;
    this.drop();
    if (wasOpen) this.losses++;
    if (hadWork || !wasOpen) {
      if (this.failures === 0) this.host.world.log('warning', `Server ${this.id} is unreachable: ${reason}`);
      this.failures++;
      this.state = 'broken';
      this.retryLater();
    } else {
      this.state = 'idle';
    }
    this.fail(outcomeUnknown(this.id), unreachable(this.id));
    if (this.isRetiring) this.close();
    else this.updateReadiness();
  }

  private retryLater(): void {
    const { timers, random } = this.host.world;
    const bound = Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** Math.min(this.failures, 10));
    const delayMs = RETRY_MIN_MS + random.fraction() * (bound - RETRY_MIN_MS);
    this.cancelTimer = timers.after(delayMs, () => this.open());
  }

  /** Drops the connection and everything that was to be sent over it. */
  private drop(): void {
    this.endTimer();
    this.link?.forget();
    this.link = null;
    this.parser = new ReplyParser();
    this.database = 0;
    this.out.clear();
  }

  /** Answers all commands in flight with errors: `unknown` for those that were written, `unsent` for the others. */
  private fail(unknown: string, unsent: string): void {
    const written = this.owed - this.unwritten;
    this.owed = 0;
    this.unwritten = 0;
    if (this.inFlight.isEmpty()) return;
    this.host.beginTurn();
    failAll(this.inFlight, OWN, written, unknown, unsent);
  }

  private endTimer(): void {
    this.cancelTimer?.();
    this.cancelTimer = null;
  }

  /** Gives up a server that owes replies and was silent for too long. To be called regularly. */
  checkTimeout(nowMs: number): void {
    const timeoutMs = this.host.settings.values['server-timeout'];
    if (timeoutMs === 0 || this.state !== 'open' || this.owed === 0) return;
    if (nowMs - this.lastHeardMs > timeoutMs) this.giveUp(`no answer for ${timeoutMs} ms`);
  }

  // ── parking ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Decides whether commands are sent, parked or refused. */
  updateReadiness(): void {
    const { host, group, isParking: wasParking, state } = this;
    const isAllowed = host.mayServe && group.state === 'serving';
    this.isReady = isAllowed && state === 'open';
    if (this.isReady) this.endWaitTimeout();
    const mayRecover =
      state !== 'broken' || !isAllowed || (host.isFollower && host.settings.values['hold-when-broken']);
    this.isParking = !this.isReady && !this.hasWaitTimedOut && mayRecover && state !== 'closed';
    if (wasParking && !this.isParking) host.resumeParked();
    const isAwaited = this.cancelWaitTimeout !== null || this.hasWaitTimedOut;
    if (isAwaited && isAllowed && state === 'idle') this.open();
  }

  /** A session has parked a command for this server. */
  commandWaits(): void {
    const { host } = this;
    this.cancelWaitTimeout ??= host.world.timers.after(host.settings.values['hold-timeout'], () => {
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

  /** Cuts the connection: commands in flight fail, and no reply passes any more. */
  sever(unknown = outcomeUnknown(this.id), unsent = this.whyNotReady()): void {
    if (this.state === 'closed') return;
    this.endDrain();
    this.drop();
    this.state = 'idle';
    this.fail(unknown, unsent);
    if (this.isRetiring) this.close();
    else this.updateReadiness();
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
    this.cancelDrain ??= this.host.world.timers.after(DRAIN_MS, () => {
      if (this.isRetiring) this.close();
      else this.sever();
    });
  }

  private endDrain(): void {
    this.cancelDrain?.();
    this.cancelDrain = null;
  }

  /** Closes the backend for good. Commands in flight fail. */
  close(): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    this.endDrain();
    this.endWaitTimeout();
    this.drop();
    this.fail(outcomeUnknown(this.id), unreachable(this.id));
    this.updateReadiness();
    this.host.backendClosed(this);
  }
}
