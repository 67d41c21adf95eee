/**
 * ViewLink: keeps a proxy or a data node (the follower) connected to a config server.
 *
 * The config server pushes each new view of the cluster over this connection, and the follower renews its lease over
 * it, ten times a second. A renewal names the view that is *in force*: the follower acts by it, and everything that
 * it requires is done. This may be an older view than the last one received. For example, a proxy must first finish
 * the commands in flight to a master that is being replaced. The follower reports a view in force by `viewInForce`.
 * The link then acknowledges it and tells the leader at once, because a change of master may be waiting for it.
 *
 * Any config server will do, because it passes renewals on to the leader. If a server is lost, silent, behind, or knows no
 * leader, the link switches to the next one. The pause before that is so short that a lease of 800 ms does not end
 * meanwhile, and random, so that a hundred followers do not reconnect in the same millisecond. If no server answers,
 * pauses grow to a quarter of a second. Silence is counted in ticks, not in time: a process that was paused finds its
 * answers waiting, and must not blame the server.
 *
 * A silent server may only be waiting for a leader whose disk is slow, and then all servers are. So its connection is
 * kept until a newer one has answered, and its late answers count. That is safe, because a lease counts from the
 * sending of its renewal, and the leader from its answer. If it answers before the newer one, the link returns to it.
 *
 * A slow link is not a dead one, and a new TLS handshake adds to the load that has made it slow. So the limits follow what
 * connections and answers have needed lately, and grow each time that they are exceeded.
 *
 * The link is *calm* while each renewal is answered before the next is due. A follower that needs no lease and waits for
 * nothing then renews less often. It misses nothing, because views are pushed, and it renews at once for each.
 *
 * Without a connection the follower continues with its last view, because a failure of the control plane must not
 * stop the data path. What the follower may still do then depends on its lease.
 *
 * Config servers of another cluster, such as those that have lost their disks, count as absent. Their versions cannot be
 * compared with those of the follower, so it gets none of their views and answers, and reports no version to them.
 * Config servers that are too old count as absent too: their reply to HELLO ends the connection, before any view arrives.
 */
import { backOffMs, everyUnlessCalm, isFailpointOn, jitterMs, VERSION, type World } from '../../base';
import { addressText, networkOf, rememberNames, type Address, type ReplyHandler } from '../../net';
import type { PushReply, Reply } from '../../resp';
import { ClusterView, isOutdatedVersion, TOO_OLD } from '../../slots';
import { ConfigConnection, type Connect, type Words } from './config-connection';
import { clusterIn } from './lease-answer';
import { VERSION_PREFIX } from './reports';

const TICK_MS = 50;
const RENEW_EVERY_MS = 100;
/** A follower at rest leaves out so many renewals in a row. */
const SKIPPED_RENEWALS_MAX = 2;
/** A shorter lease leaves no time to rest. */
const CALM_LEASE_MS_MIN = 800;

/**
 * A server is given up after more ticks without an answer than the limit. That is at least `least`, and `first` before any
 * answer. Slow answers raise it only to `usual`, which still lets a lease of 800 ms outlast the change to another server.
 * After a partition, TCP waits longer and longer before it sends again. `most` limits what that can cost.
 */
const LIMIT_TICKS = { least: 3, usual: 8, first: 12, most: 40 };
/** What an answer has needed counts less by this factor at each further answer. */
const FADING = 0.99;

/**
 * Pauses before the next server is tried, ms. They are random, between the minimum and an upper limit, which starts
 * at `PAUSE_ROTATING_MS` and doubles after each round in which all servers failed.
 */
const PAUSE_MIN_MS = 10;
const PAUSE_ROTATING_MS = 50;
const PAUSE_MAX_MS = 250;

const VIEW_LATE_MS_MAX = 2000;
const NO_VIEW_AWAITED = { version: -Infinity, sinceMs: 0 };

/** Why a config server has failed is told in at most so many characters. */
const REASON_LENGTH_MAX = 300;

/** How long the answer to the last command is awaited, ms. */
const FAREWELL_MS_MAX = 200;

/** The proxy or data node that uses the link. Its methods may call the link. */
export interface ViewFollower {
  /** The role in which it renews its lease. */
  readonly kind: 'PROXY' | 'SERVER' | 'MIRROR';
  /** Identifies this run of the process, forty hexadecimal digits. */
  readonly runId: string;
  /** The newest view that it has; −1 for none. The config server sends newer ones only. */
  knownVersion(): number;
  /** The id of the cluster to which it belongs; '' if it accepts any. */
  knownCluster?(): string;
  /** The password for the config servers; empty for none. */
  password(): string;
  /** What it has to say about a dual write or a move; null if it knows of none. */
  report?(): string | null;
  /** Whether it needs no lease, and expects no other answer before the next view. */
  isAtRest?(): boolean;
  /**
   * Returns the command that registers the follower; null if it need not register. It is sent over the first
   * connection, and again if a config server does not know the follower.
   * @param localAddress `host:port` of this end of the connection
   */
  introduction(localAddress: string): Words | null;
  /**
   * A view has arrived. It may be older than the newest one. When everything that it requires is done, the follower
   * must call `viewInForce`.
   */
  view(view: ClusterView): void;
  /**
   * A renewal was answered.
   * @param sentMs, arrivedMs monotonic
   * @param answer see lease-answer.ts
   */
  renewed(sentMs: number, arrivedMs: number, answer: readonly Reply[]): void;
}

export class ViewLink {
  /** The cluster of the config servers if it is not that of the follower; else ''. */
  foreignCluster = '';
  /** The end of an error reply that says which config servers have failed, and why; '' while one answers. */
  outageNote = '';
  /** Why the last config server has failed; '' while one answers. */
  lastFailure = '';

  /** The last failure of each address since a config server has answered. */
  private readonly reasons = new Map<string, string>();
  private connection: ConfigConnection | null = null;
  /** Connections to silent servers, which may still answer; the oldest first, at most one per config server. */
  private silent: { readonly connection: ConfigConnection; readonly sinceMs: number }[] = [];
  private isConnected = false;
  private isRegistered = false;
  private isStopped = false;
  private inForce = -1;
  /** A version that the leader has named, and when that renewal was sent. */
  private awaited = NO_VIEW_AWAITED;
  private leaseMs = 0;
  /** The numbers of the last renewal that was sent, and of the last that was answered without an error. */
  private sentRenewal = 0;
  private answeredRenewal = 0;
  private skippedRenewals = 0;
  private ticks = 0;
  private silentTicks = 0;
  /** The ticks that the last connection, and the slowest of the recent answers, have needed; null before the first. */
  private openingTicks: number | null = null;
  private answerTicks: number | null = null;
  /** How often in a row a limit was exceeded. */
  private timeouts = 0;
  /** Whether the present connection has answered a renewal. */
  private hasAnswered = false;
  /** Failed attempts in a row. */
  private failures = 0;
  /**
   * The last error reply that was not a reason to switch servers. If it is repeated, it is logged as `verbose` only.
   */
  private lastRefusal = '';
  private next: number;
  private cancelTick: (() => void) | null = null;
  private cancelRenewals: (() => void) | null = null;
  private cancelPause: (() => void) | null = null;

  /** @param connect opens connections to config servers; throws a CacheError if it cannot even try */
  constructor(
    private readonly world: World,
    private servers: readonly Address[],
    private readonly follower: ViewFollower,
    private readonly connect: Connect,
  ) {
    this.next = world.random.below(servers.length);
  }

  /** Sets the servers for the next connection. The present one stays while it works. */
  useServers(servers: readonly Address[]): void {
    this.servers = servers;
    this.reasons.clear();
    this.next %= servers.length;
  }

  /** The connected config server as `host:port`; null if there is none. */
  get connectedTo(): string | null {
    return this.isConnected ? addressText(this.connection!.address) : null;
  }

  /** `host:port` of this end of the connection; null if there is none. */
  get localAddress(): string | null {
    return this.isConnected ? this.connection!.localAddress : null;
  }

  /** The version of the view in force, as reported to the leader; −1 for none. */
  get versionInForce(): number {
    return this.inForce;
  }

  get isCalm(): boolean {
    const isAnswered = this.isConnected && this.hasAnswered && this.answeredRenewal === this.sentRenewal;
    return isAnswered && this.leaseMs >= CALM_LEASE_MS_MIN;
  }

  start(): void {
    const { timers } = this.world;
    rememberNames(networkOf(this.world), this.servers);
    this.cancelTick = everyUnlessCalm(
      timers,
      TICK_MS,
      (elapsedMs) => this.tick(elapsedMs),
      () => this.isCalm,
    );
    this.cancelRenewals = timers.every(RENEW_EVERY_MS, () => this.renewIfDue());
    this.dial();
  }

  /** Ends the link and then calls `done`. Sends `farewell` first, if it is not null and a server is connected. */
  stop(farewell: Words | null, done: () => void): void {
    const { connection } = this;
    this.isStopped = true;
    this.cancelTick?.();
    this.cancelRenewals?.();
    this.cancelPause?.();
    let isOver = false;
    let cancelWait = (): void => undefined;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      cancelWait();
      this.isConnected = false;
      connection?.close();
      this.closeSilentBefore(Infinity);
      done();
    };
    if (farewell === null || !this.isConnected) return end();
    cancelWait = this.world.timers.after(FAREWELL_MS_MAX, end, true);
    connection!.send(farewell, end);
  }

  /**
   * Reports that the follower acts by this view and that everything it requires is done. Older versions are ignored.
   * @param isPressing false if nothing waits for this report: then the next regular renewal carries it
   */
  viewInForce(version: number, isPressing = true): void {
    if (version <= this.inForce) return;
    this.inForce = version;
    if (!this.isConnected) return;
    this.connection!.send(['VIEW', 'ACK', version]);
    if (isPressing) this.renew();
  }

  /** Sends a request, unless no config server of this cluster is connected. Returns whether it has. */
  ask(words: Words, answered: ReplyHandler): boolean {
    if (this.foreignCluster === '') this.askAnyCluster(words, answered);
    return this.foreignCluster === '' && this.isConnected;
  }

  askAnyCluster(words: Words, answered: ReplyHandler): void {
    if (this.isConnected) this.connection!.send(words, answered);
  }

  /** Sends the introduction with the next renewal. */
  registerAgain(): void {
    this.isRegistered = false;
  }

  /** Asks for the current view, whatever its version, for a follower that has forgotten its cluster and its view. */
  startOver(): void {
    this.inForce = -1;
    this.foreignCluster = '';
    this.subscribeAgain();
  }

  /** Renews now, for a follower that may have missed a change. */
  renewNow(): void {
    this.renew();
  }

  // ── connecting ───────────────────────────────────────────────────────────────────────────────────────────────

  private dial(): void {
    const connection = new ConfigConnection(this.servers[this.next], {
      opened: () => this.greet(connection),
      pushed: (message) => this.pushed(message),
      lost: (error) => this.switchServer(connection, error.message),
    });
    this.connection = connection;
    this.silentTicks = 0;
    this.hasAnswered = false;
    this.awaited = NO_VIEW_AWAITED;
    try {
      connection.begin(this.connect);
    } catch (error) {
      this.switchServer(connection, (error as Error).message);
    }
  }

  /** Sends all commands at once, without waiting for replies. The first error ends the attempt. */
  private greet(connection: ConfigConnection): void {
    const { follower } = this;
    const password = follower.password();
    const mustSucceed: ReplyHandler = (answer) => {
      if (answer instanceof Error) this.switchServer(connection, answer.message);
    };
    this.isConnected = true;
    this.openingTicks = this.silentTicks;
    this.silentTicks = 0;
    connection.send(['HELLO', 3, ...(password === '' ? [] : ['AUTH', 'default', password])], (answer) => {
      mustSucceed(answer);
      const version = answer instanceof Map ? String(answer.get('version')) : '';
      if (isOutdatedVersion(version)) this.switchServer(connection, `it ${TOO_OLD}`);
    });
    connection.send(['VIEW', 'SUBSCRIBE', follower.knownVersion()], (answer) => {
      mustSucceed(answer);
      if (!(answer instanceof Error))
        this.world.log('notice', `Following config server ${addressText(connection.address)}`);
    });
    if (this.inForce >= 0) connection.send(['VIEW', 'ACK', this.inForce]);
    this.renew();
  }

  private register(connection: ConfigConnection): void {
    const words = this.follower.introduction(connection.localAddress);
    this.isRegistered = true;
    if (words === null) return;
    connection.send(words, (answer) => {
      if (connection === this.connection) this.silentTicks = 0;
      if (!(answer instanceof Error)) return this.renew();
      this.isRegistered = false;
      this.refused(connection, answer.message);
    });
  }

  /**
   * Gives up this config server and connects to the next one after a pause.
   * @param mayAnswer whether the server was only silent, so that its connection is kept for late answers
   */
  private switchServer(connection: ConfigConnection, reason: string, mayAnswer = false): void {
    if (connection !== this.connection || this.isStopped) return;
    this.noteFailure(addressText(connection.address), reason);
    this.connection = null;
    this.isConnected = false;
    this.leave(connection, mayAnswer);
    this.next = (this.next + 1) % this.servers.length;
    this.cancelPause = this.world.timers.after(this.pauseMs(), () => this.dial());
    this.failures++;
  }

  /** An outage gets one warning, and a notice for each further address. */
  private noteFailure(address: string, error: string): void {
    // The reply to an unknown command repeats its arguments, which may include the password.
    const reason = error.startsWith('ERR unknown command')
      ? 'it is not a config server'
      : error.slice(0, REASON_LENGTH_MAX);
    const level = this.failures === 0 ? 'warning' : this.reasons.has(address) ? 'verbose' : 'notice';
    this.world.log(level, `Config server ${address}: ${reason}`);
    this.reasons.set(address, reason);
    this.lastFailure = reason;
    const all = Array.from(this.reasons, ([server, why]) => `config server ${server}: ${why}`);
    this.outageNote = ` (${all.join('; ').replace(/[^ -~]/g, ' ')})`;
  }

  private forgetFailures(): void {
    if (this.failures === 0) return;
    this.failures = 0;
    this.timeouts = 0;
    this.reasons.clear();
    this.outageNote = '';
    this.lastFailure = '';
  }

  private leave(connection: ConfigConnection, mayAnswer: boolean): void {
    if (mayAnswer) this.silent.push({ connection, sinceMs: this.world.clock.monotonicMs() });
    else connection.close();
    if (this.silent.length > this.servers.length) this.silent.shift()!.connection.close();
  }

  /** Uses a silent server again that has answered before the next one, because it was only slow. */
  private returnTo(connection: ConfigConnection): void {
    const { connection: next, isConnected: isNextOpen } = this;
    const isSilent = this.silent.some((each) => each.connection === connection);
    if (!isSilent || (next !== null && this.hasAnswered)) return;
    this.cancelPause?.();
    this.silent = this.silent.filter((each) => each.connection !== connection);
    this.connection = connection;
    this.isConnected = true;
    this.next = Math.max(0, this.servers.indexOf(connection.address));
    if (next !== null) this.leave(next, isNextOpen);
    if (this.inForce >= 0) connection.send(['VIEW', 'ACK', this.inForce]);
  }

  /** A renewal that was sent at this time has been answered. Connections that were left before it have nothing newer. */
  private closeSilentBefore(sentMs: number): void {
    while (this.silent.length > 0 && this.silent[0].sinceMs < sentMs) this.silent.shift()!.connection.close();
  }

  private pauseMs(): number {
    const rounds = Math.floor(this.failures / this.servers.length);
    return jitterMs(this.world.random, PAUSE_MIN_MS, backOffMs(PAUSE_ROTATING_MS, PAUSE_MAX_MS, rounds));
  }

  // ── renewals and views ───────────────────────────────────────────────────────────────────────────────────────

  private tick(elapsedMs: number): void {
    const { connection } = this;
    this.ticks += elapsedMs / TICK_MS;
    if (connection === null || this.isCalm) return;
    this.silentTicks++;
    if (this.silentTicks > this.limitTicks) {
      this.timeouts++;
      this.switchServer(
        connection,
        this.isConnected ? 'it does not answer' : 'no connection in time',
        this.isConnected,
      );
    }
  }

  /** The limit doubles only after a round, so that one dead server does not delay the search for a living one. */
  private get limitTicks(): number {
    const { first, least, most, usual } = LIMIT_TICKS;
    const needed = this.isConnected ? this.answerTicks : this.openingTicks;
    const learnt = needed === null ? first : Math.min(Math.max(least, 2 * needed), this.hasAnswered ? usual : first);
    return backOffMs(learnt, most, Math.floor(this.timeouts / this.servers.length));
  }

  private renewIfDue(): void {
    // Followers at rest renew at the same times of day, so that the config servers wake once for them.
    const isTheirTime = Math.round(this.world.clock.wallMs() / RENEW_EVERY_MS) % (SKIPPED_RENEWALS_MAX + 1) === 0;
    const maySkip = this.isRegistered && !isTheirTime && this.skippedRenewals < SKIPPED_RENEWALS_MAX;
    if (this.isCalm && maySkip && this.follower.isAtRest?.() === true) {
      this.skippedRenewals++;
      return;
    }
    // The limit counts from the last answer, and so includes the interval before this renewal.
    if (this.isCalm) this.silentTicks = RENEW_EVERY_MS / TICK_MS;
    this.skippedRenewals = 0;
    this.renew();
  }

  private renew(): void {
    const { connection, follower } = this;
    if (connection === null || !this.isConnected || this.isStopped) return;
    if (!this.isRegistered) this.register(connection);
    const { clock } = this.world;
    const sentMs = clock.monotonicMs();
    const report = follower.report?.() ?? null;
    const words = ['LEASE', 'RENEW', follower.kind, follower.runId, this.foreignCluster === '' ? this.inForce : -1];
    if (report !== null) words.push('REPORT', report);
    if (follower.kind !== 'SERVER') words.push('CAPA', VERSION_PREFIX + VERSION);
    const sentTicks = this.ticks;
    const number = ++this.sentRenewal;
    connection.send(words, (answer) => {
      if (!(answer instanceof Error) && !this.isStopped) this.returnTo(connection);
      if (connection === this.connection) this.silentTicks = 0;
      if (answer instanceof Error) return this.refused(connection, answer.message);
      this.answeredRenewal = Math.max(this.answeredRenewal, number);
      this.hasAnswered ||= connection === this.connection;
      this.answerTicks = Math.max(this.ticks - sentTicks, FADING * (this.answerTicks ?? 0));
      this.closeSilentBefore(sentMs);
      this.forgetFailures();
      this.lastRefusal = '';
      if (!Array.isArray(answer)) return;
      this.compareClusters(clusterIn(answer, follower.kind) ?? '');
      if (this.foreignCluster !== '') return;
      follower.renewed(sentMs, clock.monotonicMs(), answer);
      this.compareVersions(connection, Number(answer[1]), sentMs);
    });
  }

  /** A config server that lacks entries of the log still passes renewals on, but has no new views. */
  private compareVersions(connection: ConfigConnection, leaderVersion: number, sentMs: number): void {
    const known = this.follower.knownVersion();
    if (connection !== this.connection || known < 0) return;
    if (known >= this.awaited.version) this.awaited = { version: leaderVersion, sinceMs: sentMs };
    else if (sentMs - this.awaited.sinceMs > VIEW_LATE_MS_MAX && this.servers.length > 1)
      this.switchServer(connection, `it has not sent the view ${this.awaited.version}, which the leader has`);
  }

  /** @param cluster that of the config servers; '' if it is not known */
  private compareClusters(cluster: string): void {
    const own = this.follower.knownCluster?.() ?? '';
    const foreign = own === '' || cluster === own || isFailpointOn('identity-ignored') ? '' : cluster;
    if (foreign === this.foreignCluster) return;
    this.foreignCluster = foreign;
    if (foreign === '') return this.subscribeAgain();
    this.world.log(
      'warning',
      `The config servers are ignored: their cluster is ${foreign}, and that of this node is ${own}. ` +
        "If they have lost their state, run 'slotcache configs recover'",
    );
  }

  private subscribeAgain(): void {
    this.ask(['VIEW', 'SUBSCRIBE', this.follower.knownVersion()], () => undefined);
  }

  /** Handles an error reply. A config server without a leader is of no use. After other errors it still sends views. */
  private refused(connection: ConfigConnection, reason: string): void {
    if (connection !== this.connection) return;
    if (reason.startsWith('NOQUORUM')) return this.switchServer(connection, reason);
    this.forgetFailures();
    if (reason.startsWith('UNREGISTERED')) this.isRegistered = false;
    else this.log(connection, reason, reason === this.lastRefusal);
    this.lastRefusal = reason;
  }

  private log({ address }: ConfigConnection, reason: string, isRepeated: boolean): void {
    this.world.log(isRepeated ? 'verbose' : 'warning', `Config server ${addressText(address)}: ${reason}`);
  }

  private pushed({ values }: PushReply): void {
    if (values[0] !== 'view') return;
    try {
      const view = ClusterView.parse(values[2]);
      const identified = view.groups.flatMap(({ members }) => members.filter(({ node }) => node !== undefined));
      rememberNames(networkOf(this.world), [...this.servers, ...identified]);
      const own = this.follower.knownCluster?.() ?? '';
      this.leaseMs = view.settings['lease-ms'] ?? 0;
      if (view.cluster !== '') this.compareClusters(view.cluster);
      if (own === '' || view.cluster === own || isFailpointOn('identity-ignored')) this.follower.view(view);
    } catch (error) {
      this.world.log('warning', `A config server sent an invalid view: ${(error as Error).message}`);
    }
  }
}
