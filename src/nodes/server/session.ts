/**
 * Session: one client of a data node, from its first byte to its last.
 *
 * A command is parsed where its bytes arrived, and runs at once. Replies are collected in `out` and sent in one write
 * at the end of the turn, or at once if they are long; ReplyGate decides how many of them may leave. While a command waits
 * (CLIENT PAUSE, or blocked: see blocking.ts), the session still reads, because otherwise it would not notice that the
 * client disconnects. Later commands stay in the parser, within the limit for queries, and run after the wait.
 *
 * The commands of a socket are also *deferred*, which the client notices only as a delay:
 *
 *   turn       It has run for a slice of time, or has written many replies. The other clients come first.
 *   replies    It does not read. It is still read from, because it may write a whole pipeline before it reads.
 *   throttle   Its writes pile up; see Throttle.
 *   rate       Its user sends more commands than its limit allows; see ClientLimits.
 */
import type { Admission, User } from '../../parts/acl';
import type { ScriptLimit, Tenant } from '../../parts/tenants';
import type { FixedSlots } from './scripts/fixed-slots';
import { assert, Output, storeAsDoubles } from '../../base';
import { FETCHED_KEYS_MIN, type DataSession, type Parked } from '../../parts/call';
import { commands, type CommandArguments, replyName, type CommandSpec } from '../../commands';
import type { Connection, ConnectionHandler, Flushable } from '../../net';
import { ReplicaFeed } from '../../parts/replication';
import { BatchedCommand, COMMAND, CommandParser, NEED_MORE, ReplyWriter, type ReceivedCommand } from '../../resp';
import { UNREAD_BYTES_MAX, WAITED_MS_MIN, type Subscriptions, type Tracker } from '../../parts/sessions';
import type { Database } from '../../storage';
import { clientListLine } from './client-list';
import type { Numbering } from './replication/marks';
import { closesSlowReaders } from './replies/output-limits';
import { ALL_BYTES, ReplyHold } from './replies/reply-gate';
import type { Sender } from '../../parts/views';
import type { SessionHost } from './session-host';
import type { Transaction } from './transaction';
import type { Watcher } from './watch';

/** The properties and modes that a client has chosen with its commands. A Session has them. */
export class ClientState {
  name = '';
  admission: Admission | null = null;
  libraryName = '';
  libraryVersion = '';
  followsRedirects = false;
  /** Whether it has sent READONLY. */
  acceptsReplica = false;
  noEvict = false;
  noTouch = false;
  /** The commands queued since MULTI; null outside a transaction. */
  transaction: Transaction | null = null;
  /** The keys of WATCH; null if there was no WATCH since the last EXEC, DISCARD or UNWATCH. */
  watcher: Watcher | null = null;
  /** Null if there are none. */
  subscriptions: Subscriptions | null = null;
  tracker: Tracker | null = null;
  isMonitor = false;
  /** Whether a daemon of the cluster has opened it. */
  isOfDaemon = false;
  /** The version of the view by which a proxy routes, or −1 if it has not told. It is null for other clients. */
  routedVersion: number | null = null;
  /** Null unless a proxy has asked for numbers for its commands. */
  numbering: Numbering | null = null;
  /** Whether it carries the commands or the subscriptions of a proxy's clients. */
  isLink = false;
  /** False for the daemons of the cluster, which route by the view themselves. */
  isApplication = true;
  /** Whether it has connected to `direct-port` or `direct-tls-port`; see DirectPort. */
  isAtDirectPort = false;
  /** Such a client must go elsewhere, so no further write of it runs. */
  isDismissed = false;
  /** The user of the proxy's client, and the limits of middleware. All apply to the calls of scripts too. */
  callers: readonly User[] = [];
  /** The proxy's client that has sent the command, if that may be a flush. */
  sender: Sender | null = null;
  /** The keys that it has deleted since DeletionWatch last credited it. */
  uncreditedKeys = 0;
  /** The tenant of a gateway for which its scripts run. */
  tenant: Tenant | null = null;
  /** It is also set for a tenant whose scripts see the prefix. */
  scriptLimit: ScriptLimit | null = null;
  /** The keys that its scripts may use, if it is a proxy with fixed groups. */
  fixedSlots: FixedSlots | null = null;
  /** Gets all further bytes, because slots arrive over this connection; see Importer. */
  diverted: ConnectionHandler['received'] | null = null;

  constructor(public user: User) {}

  get isSubscriber(): boolean {
    return this.subscriptions !== null;
  }
}

/** Modes of CLIENT REPLY. */
export const REPLY_ON = 0;
export const REPLY_OFF = 1;
/** No reply to the next command. */
export const REPLY_SKIP_NEXT = 2;
/** No reply to the current command; then REPLY_ON again. */
export const REPLY_SKIP_THIS = 3;

/** Output limits are checked within a turn too from this size on: one read can ask for gigabytes. */
export const TURN_OUTPUT_BYTES_UNCHECKED = 1024 * 1024;

/**
 * Replies of this length leave while they are in the processor's cache, and the next client uses the same memory. At the
 * end of the turn, those of all clients would have passed through main memory.
 */
const EARLY_OUTPUT_BYTES_MIN = 8 * 1024;

const SLICE_MS = 2;
/** So much is read from a client while one of its commands waits for the rate. */
const DELAYED_INPUT_BYTES_MAX = 64 * 1024;

export class Session extends ClientState implements ConnectionHandler, DataSession, Flushable {
  inTurn = false;
  readonly out = new Output();
  readonly reply = new ReplyWriter(this.out);
  /** Pushes that must follow the current reply; see Pushes. */
  heldPushes: Output | null = null;
  /** See `pushProtocolOf`. */
  ownProtocol: 2 | 3 | null = null;
  readonly parser: CommandParser;

  database: Database;
  authenticated: boolean;
  /** Runs the stream of this node's master; see Replayer. */
  isFromMaster = false;
  /** The state of this client as a replica; null until it sends its first REPLCONF, PSYNC or SYNC. */
  feed: ReplicaFeed | null = null;
  replyMode = REPLY_ON;
  /** What the replies wait for; null before the first write whose reply may be held back. */
  replyHold: ReplyHold | null = null;
  /**
   * Stream offset after the client's last write. 0: no write; Infinity: it may be lost, as the node became a replica.
   */
  lastWriteOffset = 0;
  /** The offset of the last unconfirmed write that the running command has seen; else 0. */
  seenOffset = 0;
  /** No more commands are read: after QUIT, a protocol error, or a CLIENT KILL of the client itself. */
  closing = false;
  /** The session stays in the node's list until its socket reports that it has closed. */
  isKilled = false;
  lastSpec: CommandSpec | null = null;
  /** The blocked command. Only `Call.block` sets it. */
  parked: Parked | null = null;
  /** A script of this client waits for its next slice; see Suspension. */
  isSuspended = false;
  readonly createdMs: number;
  lastActiveMs: number;
  inputBytes = 0;
  outputBytes = 0;
  /** When the output exceeded its soft limit (monotonic ms); 0 if it is within the limit. */
  overSoftLimitSinceMs = 0;
  deferral: 'turn' | 'replies' | 'throttle' | 'rate' | null = null;

  /** A copy of the command that a pause, the throttle or the rate holds back. */
  private postponed: BatchedCommand | null = null;
  /** A client within the process expects its replies at once. */
  private mayDefer: boolean;
  private hasLeft = false;
  private isReadingPaused = false;
  private hasInputEnded = false;
  /** What the client has sent since it last had taken all replies. */
  private backedUpInputBytes = 0;

  constructor(
    readonly id: number,
    private readonly node: SessionHost,
    readonly connection: Connection,
  ) {
    super(node.users.defaultUser);
    this.parser = new CommandParser(node.limits);
    this.authenticated = !node.requiresPassword();
    this.parser.authenticated = this.authenticated;
    this.database = node.keyspace.database(0);
    this.createdMs = node.world.clock.monotonicMs();
    this.lastActiveMs = this.createdMs;
    storeAsDoubles(this, 'inputBytes', 'outputBytes', 'lastWriteOffset', 'seenOffset');
    this.mayDefer = connection.writeShort !== undefined || connection.isTls === true;
  }

  announced(buffer: Uint8Array, start: number, end: number): void {
    this.node.keyspace.turnLookahead.add(this.database, buffer, start, end);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.closing) return this.diverted?.(buffer, start, end);
    const { node } = this;
    const startMs = node.beginBatch();
    this.lastActiveMs = startMs;
    this.inputBytes += end - start;
    node.statistics.inputBytes += end - start;
    node.statistics.reads++;
    node.keyspace.turnLookahead.fetch();
    this.parser.feed(buffer, start, end);
    const { changes } = node;
    if (this.connection.unsentBytes + this.out.length > 0) this.receivedWhileBehind(end - start);
    else this.backedUpInputBytes = 0;
    this.runCommands();
    this.endBatch(this.out.length >= EARLY_OUTPUT_BYTES_MIN && node.changes === changes && this.mayReplyEarly);
  }

  private receivedWhileBehind(bytes: number): void {
    this.backedUpInputBytes += bytes;
    if (!this.isWaiting && this.deferral !== 'turn' && this.deferral !== 'rate')
      this.deferral = this.isBackedUp ? 'replies' : null;
  }

  /** Whether the end of the turn has no work that must precede this client's replies: a shared commit, or pushes. */
  private get mayReplyEarly(): boolean {
    // Only sockets have this method. A client within the process may take its replies from `out`.
    if (this.connection.writeShort === undefined) return false;
    if (this.inTurn || this.closing || this.isWaiting) return false;
    return !this.node.journal.isPending && this.tracker === null && this.subscriptions === null;
  }

  /** Whether a command is blocked, paused or suspended. All later commands of this client wait too. */
  get isWaiting(): boolean {
    return this.parked !== null || this.postponed !== null || this.isSuspended;
  }

  /** Continues after a wait: runs the paused command, then the commands that arrived since. */
  resume(): void {
    if (this.parked !== null || this.deferral !== null || this.closing) return;
    const { postponed } = this;
    this.postponed = null;
    this.node.beginBatch();
    if (postponed !== null) this.runCommand(postponed, true);
    this.runCommands();
    this.endBatch();
  }

  /** Continues after a deferral. */
  proceed(): void {
    if (this.deferral === null) return;
    this.deferral = this.postponed === null && this.isBackedUp ? 'replies' : null;
    this.resume();
    this.regulateReading();
  }

  /** Whether the client has so many unread replies that its commands must wait. A proxy reads whenever it can. */
  private get isBackedUp(): boolean {
    const bytes = this.out.length + this.connection.unsentBytes;
    if (bytes <= UNREAD_BYTES_MAX || !this.mayDefer || this.feed !== null || this.subscriptions !== null) return false;
    // A proxy must still be heard while replies are held, because it says whose takes must be put back.
    if (this.isLink) return bytes - this.heldBytes > UNREAD_BYTES_MAX;
    if (this.heldBytes > UNREAD_BYTES_MAX) return true;
    return bytes > UNREAD_BYTES_MAX + this.backedUpInputBytes && !closesSlowReaders(this.node.settings);
  }

  /** Is called after a command if the slice is over or the output is long. */
  private yieldTurn(sliceEndMs: number, isInBatch = false): void {
    const { node, out } = this;
    if (out.length > TURN_OUTPUT_BYTES_UNCHECKED) node.checkOutputLimit(this);
    if (!this.mayDefer || this.isWaiting || this.closing || (!isInBatch && this.parser.unreadBytes === 0)) return;
    if (node.statistics.measuredMs > sliceEndMs || this.isBackedUp) this.proceedLater();
  }

  private waitsForThrottle(spec: CommandSpec, args: ReceivedCommand): boolean {
    if (!this.mayDefer || !this.node.throttle.holds(this, spec, args.commandEnd - args.commandStart)) return false;
    this.postponed = BatchedCommand.copyOf(args);
    this.reply.out = this.out;
    this.deferral = 'throttle';
    return true;
  }

  /** Whether the command must wait for a limit of its user, or was refused for one. */
  private isHeldByLimits(spec: CommandSpec, args: ReceivedCommand): boolean {
    const { dispatch, statistics, users, world } = this.node;
    if (!this.isApplication || this.feed !== null) return false;
    const verdict = users.clientLimits.verdictOn(this, spec, statistics.measuredMs);
    if (typeof verdict === 'string') {
      dispatch.reject(this, spec, verdict);
      if (this.reply.out !== this.out) this.unmute();
      return true;
    }
    if (verdict === 0 || this.hasLeft) return false;
    this.postponed = BatchedCommand.copyOf(args);
    this.reply.out = this.out;
    this.deferral = 'rate';
    world.timers.after(verdict, () => this.deferral === 'rate' && this.proceed());
    return true;
  }

  private proceedLater(): void {
    this.deferral = 'turn';
    // The end of this turn must be planned first, so that the replies leave before the next commands run.
    this.node.turn.join(this);
    this.node.world.timers.endOfTurn(() => this.deferral === 'turn' && this.proceed());
  }

  regulateReading(): void {
    // The end of a client that waits for its rate must be noticed, or its BLPOP would take an element for nobody.
    const listens =
      this.deferral === 'rate'
        ? this.parser.unreadBytes < DELAYED_INPUT_BYTES_MAX
        : this.deferral === 'replies' && !this.isLink;
    const isHeld = this.deferral !== null && !listens;
    const mustPause = !this.closing && (isHeld || !this.node.memory.clients.mayRead(this));
    if (mustPause === this.isReadingPaused) return;
    this.isReadingPaused = mustPause;
    if (mustPause) this.connection.pauseReading();
    else this.connection.resumeReading();
  }

  /** Runs the complete commands in the parser, until one of them must wait. */
  private runCommands(): void {
    const { parser } = this;
    const { statistics } = this.node;
    const sliceEndMs = statistics.measuredMs + SLICE_MS;
    while (!this.closing) {
      if (this.isWaiting || this.deferral !== null) {
        parser.retain();
        if (parser.bufferedBytes > this.node.limits.queryBytesMax) this.refuse('');
        return;
      }
      const count = parser.nextBatch(this.node.batch);
      if (count > 0) {
        this.runBatch(count, sliceEndMs);
        continue;
      }
      const answer = parser.next();
      if (answer !== COMMAND) {
        if (answer !== NEED_MORE) this.refuse(parser.errorText);
        return;
      }
      this.runCommand(parser);
      if (this.out.length > UNREAD_BYTES_MAX || statistics.measuredMs > sliceEndMs) this.yieldTurn(sliceEndMs);
    }
  }

  /** Runs the first `count` commands of the node's batch. */
  private runBatch(count: number, sliceEndMs: number): void {
    const { batch, keyspace, statistics } = this.node;
    const { lookahead } = keyspace;
    if (count > 1) lookahead.fetch(this.database, batch, count, likelyKeyOf);
    try {
      for (let i = 0; i < count; i++) {
        this.runCommand(batch[i]);
        lookahead.at = i + 1;
        if (this.out.length > UNREAD_BYTES_MAX || statistics.measuredMs > sliceEndMs)
          this.yieldTurn(sliceEndMs, i + 1 < count);
        // After RESET, the next command must be parsed with the limits before authentication.
        if (this.closing || this.isWaiting || this.deferral !== null || !this.authenticated)
          return this.parser.rewind(batch[i].commandEnd);
      }
    } finally {
      // An embedding program may survive an error, and the next read has other keys at the same positions.
      lookahead.clear();
    }
  }

  /** Runs a parsed command, keeps it if a pause is in force, or replies why it is invalid. */
  private runCommand(args: ReceivedCommand, hasWaited = false): void {
    const { node } = this;
    if (this.subscriptions !== null) node.pushes.flush();
    if (this.heldPushes !== null) this.releasePushes(this.heldPushes);
    if (this.replyMode !== REPLY_ON) this.mute();
    const spec = node.dispatch.resolve(this, args);
    if (spec !== null) {
      if (this.user.limitsClients && !hasWaited && this.isHeldByLimits(spec, args)) return;
      if (node.isPausedFor(this, spec, args)) {
        this.postpone(BatchedCommand.copyOf(args));
        return;
      }
      if (node.throttle.isActive && this.waitsForThrottle(spec, args)) return;
      this.lastSpec = spec;
      this.numbering?.begin(spec);
      node.dispatch.execute(this, spec, args);
    } else if (this.numbering !== null) {
      this.numbering.next++;
    }
    if (this.reply.out !== this.out) this.unmute();
  }

  private releasePushes(held: Output): void {
    if (!this.closing) this.out.append(held);
    held.clear();
    this.heldPushes = null;
  }

  /** Discards the replies of one command. A command that waits is muted again when it continues. */
  private mute(): void {
    if (this.replyMode === REPLY_SKIP_NEXT) this.replyMode = REPLY_SKIP_THIS;
    this.reply.out = this.node.discardedReplies;
  }

  private unmute(): void {
    this.reply.out = this.out;
    this.node.discardedReplies.clear();
    if (this.replyMode === REPLY_SKIP_THIS && !this.isWaiting) this.replyMode = REPLY_ON;
  }

  // ── replicas ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether this client has sent PSYNC or SYNC. */
  get isReplica(): boolean {
    return this.feed !== null && (this.feed.state !== 'greeting' || this.feed.isBeingProbed);
  }

  /** The state of this client as a replica, created at the first call. */
  ensureFeed(): ReplicaFeed {
    return (this.feed ??= new ReplicaFeed(this.connection));
  }

  drained(): void {
    if (this.feed !== null) this.node.replication.feeds.drained(this.feed);
    if (this.deferral === 'replies') this.proceed();
  }

  /** A replica would read a reply as a part of the stream, so the connection is closed instead. */
  private refuseReply(): void {
    const name = this.lastSpec === null ? '' : replyName(this.lastSpec);
    this.node.world.log(
      'warning',
      `Replica generated a reply to command '${name}', disconnecting it: ${this.describe()}`,
    );
    this.kill();
  }

  // ── what commands change ─────────────────────────────────────────────────────────────────────────────────────

  setAuthenticated(authenticated: boolean): void {
    this.authenticated = authenticated;
    this.parser.authenticated = authenticated;
  }

  /** Sends replies again, beginning with the command that is running. */
  turnRepliesOn(): void {
    this.replyMode = REPLY_ON;
    this.reply.out = this.out;
  }

  /** RESET: restores the state of a new connection, except the name and version of the client's library. */
  reset(): void {
    this.endTransaction();
    this.node.endPushes(this);
    this.user = this.node.users.defaultUser;
    this.turnRepliesOn();
    this.setAuthenticated(!this.node.requiresPassword());
    this.database = this.node.keyspace.database(0);
    this.reply.protocol = 2;
    this.name = '';
    this.acceptsReplica = false;
    this.noEvict = false;
    this.noTouch = false;
  }

  /** Whether a setting that limits a feature to some clients permits it to this one. */
  isPermitted(permission: 'no' | 'yes' | 'local'): boolean {
    return permission === 'yes' || (permission === 'local' && this.connection.isLocal);
  }

  // ── transactions ─────────────────────────────────────────────────────────────────────────────────────────────

  /** Queues a command for EXEC. If it is already certain that EXEC will fail, the command is not kept. */
  queue(transaction: Transaction, spec: CommandSpec, args: ReceivedCommand, flags: number): void {
    if (!transaction.isFailed && this.watcher?.isTouched !== true) {
      transaction.add(spec, args, flags);
      if (transaction.memoryBytes + this.parser.bufferedBytes > this.node.limits.queryBytesMax) {
        this.refuse('');
        return;
      }
    }
    this.reply.queued();
  }

  /** Drops the queue and the watches. */
  endTransaction(): void {
    this.transaction = null;
    this.unwatch();
  }

  unwatch(): void {
    if (this.watcher !== null) this.node.watches.forget(this.watcher);
    this.watcher = null;
  }

  // ── waiting and leaving ───────────────────────────────────────────────────────────────────────────────────────

  /** Keeps a copied command until the pause ends. */
  private postpone(command: BatchedCommand): void {
    this.postponed = command;
    this.reply.out = this.out;
    this.node.paused.add(this);
  }

  /** Runs the next slice of the suspended command, which may suspend it again. */
  continueSuspended(slice: () => void): void {
    this.isSuspended = false;
    if (this.replyMode !== REPLY_ON) this.mute();
    slice();
    if (this.reply.out !== this.out) this.unmute();
  }

  /** Runs the blocked command again, because one of its keys was changed. Returns whether its wait is over. */
  retry(parked: Parked): boolean {
    const { node, numbering } = this;
    this.parked = null;
    // The command keeps its number.
    if (numbering !== null) numbering.next--;
    if (node.isPausedFor(this, parked.spec, parked.args)) {
      node.blocking.remove(parked);
      this.postpone(parked.args);
      return true;
    }
    if (this.replyMode !== REPLY_ON) this.mute();
    numbering?.begin(parked.spec);
    node.dispatch.retry(this, parked);
    numbering?.endRun();
    if (this.reply.out !== this.out) this.unmute();
    if (this.isWaiting) return false;
    node.blocking.remove(parked);
    this.resumeLater();
    return true;
  }

  /**
   * Ends the wait of a blocked command, with its reply for a timeout if `error` is null. Returns whether one was
   * blocked.
   */
  unblock(error: string | null): boolean {
    const { node, parked } = this;
    if (parked === null) return false;
    this.stopWaiting();
    node.statistics.ran(parked.spec.id);
    if (this.replyMode !== REPLY_ON) this.mute();
    if (error === null) {
      const replyStart = this.repliedBytes;
      parked.replyTimeout(this.reply);
      node.dispatch.timedOut(this, parked, replyStart);
    } else {
      this.reply.error(error);
      node.statistics.failedCalls[parked.spec.id]++;
      node.statistics.errors.count(error);
    }
    if (this.reply.out !== this.out) this.unmute();
    this.resumeLater();
    return true;
  }

  /** Treats the blocked command as if it arrived at the end of this turn. */
  restartBlocked(): void {
    const { args } = this.parked!;
    this.stopWaiting();
    this.postponed = args;
    this.resumeLater();
  }

  /** At the end of the turn, sends the reply and runs the commands that arrived during the wait. */
  private resumeLater(): void {
    this.node.resumeLater(this);
    if (this.out.length > 0) this.node.turn.join(this);
  }

  private stopWaiting(): void {
    if (this.parked !== null) this.node.blocking.remove(this.parked);
    this.parked = null;
    this.postponed = this.deferral = null;
    this.node.paused.delete(this);
  }

  private refuse(errorText: string): void {
    if (errorText === '') {
      this.node.statistics.queryLimitDisconnects++;
      this.node.world.log('warning', `Closing client that reached max query buffer length: ${this.describe()}`);
    } else {
      this.reply.error(`ERR ${errorText}`);
      this.node.statistics.errors.count(this.reply.lastError);
      this.node.world.log('verbose', `Protocol error (${errorText}) from client: ${this.describe()}`);
    }
    this.stopWaiting();
    this.closing = true;
  }

  private endBatch(repliesEarly = false): void {
    this.numbering?.endRun();
    this.node.endBatch();
    if (this.hasInputEnded) this.inputEnded();
    if (this.deferral !== null || this.isReadingPaused || this.parser.bufferedBytes > 0) this.regulateReading();
    if (repliesEarly) this.node.turn.flushEarly(this);
    else if (this.out.length > 0 || this.closing) this.node.turn.join(this);
  }

  flush(): void {
    const { connection, node, out, replyHold } = this;
    // The output may end with the first replies of a transaction whose writes are not in the journal yet.
    if (this.isSuspended) return;
    if (this.heldPushes !== null) this.releasePushes(this.heldPushes);
    if (this.isReplica && out.length > 0) {
      this.refuseReply();
      return;
    }
    const sendable = replyHold === null ? ALL_BYTES : node.replyGate.sendableBytes(this, replyHold);
    if (sendable !== ALL_BYTES) {
      this.flushFirst(sendable);
      return;
    }
    this.outputBytes += out.length;
    node.statistics.outputBytes += out.length;
    node.statistics.writes++;
    out.flush(connection);
    if (this.closing && this.diverted === null) {
      // A dismissed client may still be sending. A reset of its connection would destroy the replies on their way.
      if (this.isDismissed && !this.hasInputEnded) connection.finish();
      else connection.end();
    } else if (connection.unsentBytes > 0) {
      node.checkOutputLimit(this);
    }
    if (this.deferral === 'replies' && !this.isBackedUp) this.proceedLater();
  }

  /** Sends the first bytes of the output. The rest is held back. */
  private flushFirst(bytes: number): void {
    const { connection, node, out } = this;
    if (bytes > 0) {
      this.outputBytes += bytes;
      node.statistics.outputBytes += bytes;
      node.statistics.writes++;
      out.flushFirst(connection, bytes);
    }
    if (out.length > 0) node.checkOutputLimit(this);
    if (bytes > 0 && this.deferral === 'replies' && !this.isBackedUp) this.proceedLater();
  }

  /** What the replies wait for, created at the first call; set by the parts of the node that hold replies back. */
  holdReplies(): ReplyHold {
    return (this.replyHold ??= new ReplyHold());
  }

  /** Total bytes of replies that were written for this client, both sent and unsent. */
  get repliedBytes(): number {
    return this.outputBytes + this.out.length;
  }

  /** The part of `unsentBytes` that waits for replicas. The client is slowed down for it instead of closed, if that is possible. */
  get heldBytes(): number {
    const held = this.replyHold?.byReplicas;
    return held === undefined || held.isEmpty || !this.mayDefer ? 0 : this.repliedBytes - held.start;
  }

  /** Unsent bytes of replies; for a replica, the bytes of the stream that it has not received. */
  get unsentBytes(): number {
    if (this.isReplica) return this.feed!.bytesBehind(this.node.replication.feeds.backlog);
    return this.out.length + (this.heldPushes?.length ?? 0) + this.connection.unsentBytes;
  }

  /** Closes the connection at once, and drops unsent replies. */
  kill(): void {
    this.stopWaiting();
    this.closing = true;
    this.isKilled = true;
    this.node.heldTakes.connectionEnds(this);
    this.dropReplies();
    this.connection.destroy();
  }

  /** Drops the commands that have not run, and closes after the replies to the others. */
  closeWhenAnswered(): void {
    if (this.isSuspended) return;
    // On another connection, a repeated WAIT would not know the writes of this one.
    if (this.parked?.spec.name.startsWith('WAIT') === true) this.unblock(null);
    this.stopWaiting();
    this.closing = true;
    this.regulateReading();
    this.node.turn.join(this);
  }

  /** ioredis leaves a former master in this way, and sends each command again whose reply it does not get. */
  inputEnded(): boolean {
    if (!this.isAtDirectPort) return false;
    if (!this.hasInputEnded) this.node.heldTakes.clientLeft(this);
    this.hasInputEnded = true;
    if (this.deferral === null || this.hasGivenUp) this.closeWhenAnswered();
    return true;
  }

  /** Whether a client that leaves now has waited for held replies or for its rate. It may then have sent newer writes elsewhere. */
  private get hasGivenUp(): boolean {
    const waitedMs = this.node.world.clock.monotonicMs() - this.lastActiveMs;
    const isHeld = this.deferral === 'rate' || (this.deferral === 'replies' && this.heldBytes > 0);
    return isHeld && waitedMs >= WAITED_MS_MIN;
  }

  /** The commands that a client has sent before it left would have run without a deferral. A proxy asks about its own. */
  private runDeferred(): void {
    if (this.deferral === null || this.isLink || this.routedVersion !== null) return;
    if (this.hasGivenUp) return;
    this.hasLeft = true;
    this.mayDefer = false;
    this.replyMode = REPLY_OFF;
    this.proceed();
  }

  closed(): void {
    this.runDeferred();
    this.node.clusterClients?.messages.sessionEnding(this);
    this.stopWaiting();
    this.closing = true;
    this.parser.stop();
    this.node.heldTakes.clientLeft(this);
    this.dropReplies();
    this.endTransaction();
    if (this.isReplica) this.node.replication.syncs.disconnected(this.feed!);
    this.node.sessionClosed(this);
  }

  private dropReplies(): void {
    this.out.clear();
    this.heldPushes?.clear();
    this.replyHold?.byReplicas.clear();
    this.replyHold?.takes.clear();
  }

  /** The line of CLIENT LIST. */
  describe(): string {
    return clientListLine(this, this.node.world.clock.monotonicMs());
  }

  /** What holds between two events. */
  checkInvariants(): void {
    const { deferral, postponed } = this;
    const waits = Number(this.parked !== null) + Number(postponed !== null) + Number(this.isSuspended);
    assert(waits <= 1, 'a command waits for one reason');
    assert(deferral !== 'throttle' || postponed !== null, 'the throttle holds a command back');
    assert(deferral !== 'rate' || postponed !== null, 'the rate holds a command back');
    assert(this.isAtDirectPort || !(this.isDismissed || this.hasInputEnded), 'only a direct client takes its leave');
    assert(!this.isKilled || this.closing, 'a killed session runs no command');
    assert(this.parser.authenticated === this.authenticated, 'the parser has the limits of the login');
    assert(this.reply.out === this.out, 'replies are muted only during a command');
    assert(!this.node.paused.has(this) || postponed !== null, 'a paused session has a command');
    const isHeld = this.isSuspended || this.replyHold !== null;
    assert(this.out.length === 0 || this.inTurn || isHeld, 'replies leave at the end of their turn');
    const mayBePaused = this.closing || deferral !== null || this.node.memory.clients.holds(this);
    assert(!this.isReadingPaused || mayBePaused, 'a client is read from');
  }
}

/** The first key of a script follows the script and the number of keys. */
const LIKELY_KEYS = Uint8Array.from(commands.all, ({ family, firstKey, movableKeys }) =>
  family === 'scripting' && movableKeys ? 3 : firstKey,
);

/** The argument that the lookahead should fetch, or 0. Names of three letters, such as GET, are not worth a search. */
function likelyKeyOf({ argc, buffer, starts, ends }: CommandArguments): number {
  if (ends[0] - starts[0] === 3) return 1;
  const spec = commands.find(buffer, starts[0], ends[0]);
  // A command with many keys fetches them itself.
  return spec === null || (spec.lastKey === -1 && argc > FETCHED_KEYS_MIN * spec.keyStep) ? 0 : LIKELY_KEYS[spec.id];
}
