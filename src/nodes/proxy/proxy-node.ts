/**
 * ProxyNode: the gateway as an object: `new ProxyNode(world, settings)`, `await node.start()`.
 *
 * It owns the clients, the connections to servers and the view. It does not depend on a process of its own:
 * bin/cache-proxy passes the settings and stops it, and a test or an embedding program connects through
 * `connectInMemory`. It keeps no data: if it is lost, its clients only lose their connections.
 *
 * The path of a command: clients/ reads it, dispatch.ts checks it, routing/ finds its slot, and servers/ sends it.
 * commands/ has the handlers for all that is not simply forwarded.
 */
import { EventEmitter } from 'eventemitter3';
import { AccessControl, limitsKeys, ONLY_AT_DATA_NODES, Users } from '../../parts/acl';
import { LOAD_TICK_MS, LoadSampler } from '../../parts/sessions';
import { assert, CacheError, Output, ProcessGauge, warnAuthor, type World } from '../../base';
import { commands, firstClientIdOf, type CommandSpec } from '../../commands';
import { RATE_SAMPLE_EVERY_MS } from '../../parts/metrics';
import {
  Listeners,
  protocolLimitsOf,
  rejectConnection,
  Reserve,
  TOO_MANY_CLIENTS,
  Turn,
  type Address,
  type Connection,
  type ConnectionHandler,
  type MemoryEnd,
} from '../../net';
import { makeBatch, ReplyWriter, type CommandBatch, type CommandParser, type ProtocolLimits } from '../../resp';
import { SlotRouter, type ClusterView } from '../../slots';
import { outgoingPasswordsOf, REPORT_EVERY_MS, type Connect } from '../../parts/views';
import { Absence } from './clients/absence';
import { Admission } from './clients/admission';
import { Drain } from './clients/drain';
import { ParkedSessions } from './clients/parked-sessions';
import { PartialReplies } from './clients/partial-replies';
import { Pause } from './clients/pause';
import { DOUBT_MS, LATE_MS } from './clients/presence';
import { Session } from './clients/session';
import { HANDLING_BY_NAME } from './commands/handlers';
import { ScriptCache } from './commands/script-cache';
import { commonStoreOf, type CommonStore } from './common/store';
import { ControlPlaneClient } from './control-plane-client';
import { PORT_ROLES, type PortRole } from './discovery/card';
import { Sentinel } from './discovery/sentinel';
import { SentinelPort } from './discovery/sentinel-port';
import { Dispatch } from './dispatch';
import { ExternalServer, routingViewOf } from './dual-write';
import { SLOT_NOT_SERVED, VIEW_UNKNOWN } from './error-replies';
import { followView } from './follow-view';
import { GatewayClient } from './gateway/gateway-client';
import type { Login } from './gateway/login';
import { TENANT, type Middleware } from './gateway/middleware';
import { RequiredMiddleware } from './gateway/required-middleware';
import { Tenants } from './gateway/tenants/tenants';
import { HeldSlots } from './held-slots';
import { LeaseFence } from './lease-fence';
import { ProxyMemory } from './proxy-memory';
import { Broker } from './pushes/broker';
import { Monitors } from './pushes/monitors';
import { Tracking } from './pushes/tracking';
import { CHOOSE_EVERY_MS, LocalCache, SAMPLES_PER_SECOND_MAX } from './reads/local-cache';
import { Replicas } from './reads/replicas';
import { SelfCheck } from './reports/self-check';
import { SlowLog } from './reports/slow-log';
import { ProxyStatistics } from './reports/statistics';
import { FixedModes } from './routing/fixed-modes';
import { Route } from './routing/route';
import { Siblings, SIBLINGS_EVERY_MS } from './routing/siblings';
import { AbandonedConnections } from './servers/abandoned';
import { SCRIPTS_TRUSTED } from './servers/caller';
import { Backends } from './servers/backends';
import { Delays } from './servers/delays';
import { Lanes } from './servers/lanes';
import { dialAsSet, type Dial } from './servers/link';
import { CHECK_EVERY_MS } from './servers/patience';
import { PinnedLink, PinnedPool } from './servers/pinned-pool';
import { Retries } from './servers/retries';
import { SideLinks } from './servers/side-link';
import { staticView, type ProxySettings } from './settings';
import { Workers } from './workers/workers';

export interface ProxyNodeEvents {
  /** All listeners are open. */
  ready: (addresses: readonly Address[]) => void;
  /** New commands are routed by this view. */
  view: (view: ClusterView) => void;
  /** A drain is over. The listener should stop the node. */
  shutdown: () => void;
  /** Everything is closed. */
  stopped: () => void;
}

const BATCH_MAX = 16;
/** How long `start` waits for the newest view before it opens the listeners. */
const FIRST_VIEW_TIMEOUT_MS = 2000;

/**
 * A proxy, as cache-proxy runs it. It sends each command to the group that owns the slot of its keys.
 * @publicMembers constructor start listen addresses connectInMemory viewKnown acceptView knownVersion router pause
 * unpause stop world settings configFile runId
 */
export class ProxyNode extends EventEmitter<ProxyNodeEvents> {
  readonly statistics = new ProxyStatistics(commands.all.length);
  readonly processGauge = new ProcessGauge();
  readonly serverSockets: Listeners;
  readonly turn: Turn;
  readonly route = new Route(commands, new Set(HANDLING_BY_NAME.keys()));
  readonly router = new SlotRouter();
  readonly backends = new Backends(this);
  readonly lanes: Lanes = new Lanes(this);
  readonly delays: Delays = new Delays(this);
  readonly memory: ProxyMemory;
  readonly dispatch: Dispatch = new Dispatch(this);
  readonly parkedSessions: ParkedSessions = new ParkedSessions(this);
  readonly partialReplies: PartialReplies = new PartialReplies(this);
  readonly retries: Retries = new Retries(this);
  readonly fence: LeaseFence = new LeaseFence(this);
  readonly abandoned: AbandonedConnections = new AbandonedConnections(this);
  readonly heldSlots: HeldSlots = new HeldSlots(this);
  readonly sideLinks: SideLinks = new SideLinks(this);
  readonly pinned: PinnedPool = new PinnedPool(this);
  readonly replicas: Replicas = new Replicas(this);
  readonly localCache: LocalCache = new LocalCache(this);
  readonly broker: Broker = new Broker(this);
  /** The passwords that its files or flags give it for other servers. */
  readonly passwordsAtStart: readonly string[];
  readonly siblings: Siblings = new Siblings(this);
  readonly sentinel: Sentinel = new Sentinel(this);
  readonly sentinelPort: SentinelPort = new SentinelPort(this);
  readonly fixedModes: FixedModes = new FixedModes(this);
  readonly workers: Workers = new Workers(this);
  readonly clientPause: Pause = new Pause(this);
  readonly drain: Drain = new Drain(this);
  readonly absence: Absence = new Absence(this);
  readonly access: AccessControl = new AccessControl(this);
  readonly selfCheck: SelfCheck = new SelfCheck(this);
  readonly requiredMiddleware: RequiredMiddleware = new RequiredMiddleware(this);
  readonly isProxy = true;
  readonly external: ExternalServer;
  readonly dial: Dial;
  readonly scripts = new ScriptCache();
  readonly common: CommonStore;
  readonly users: Users;
  readonly load: LoadSampler;
  readonly tracing: {
    readonly monitors: Monitors;
    readonly slowLog: SlowLog;
    readonly tracking: Tracking;
  };
  /** The absolute path of the settings file, which CONFIG REWRITE writes; null if there is none. */
  configFile: string | null = null;
  readonly limits: ProtocolLimits;
  readonly sessions = new Map<number, Session>();
  /** Collects replies that must wait for earlier ones. */
  readonly scratch = new Output();
  readonly discardedReplies = new Output();
  readonly pushWriter = new ReplyWriter(this.scratch);
  /** The commands that were parsed together and are being dispatched. */
  readonly batch: CommandBatch = makeBatch(BATCH_MAX);
  /** Identifies this run of the process, as Redis' run_id: forty hexadecimal digits. */
  readonly runId: string;
  readonly startedMs: number;
  /** Bytes of replies that may wait for one client. */
  outputBytesMax: number;
  /** The connection to the config servers; null if the proxy follows none. */
  readonly controlPlane: ControlPlaneClient | null;

  /** When the present turn began, monotonic ms. */
  turnStartMs = 0;
  middleware: readonly Middleware[] | null = null;
  login: Login | null = null;
  tenants: Tenants | null = null;

  private readonly roleSockets: readonly (readonly [PortRole, Listeners])[];
  private nextSessionId = 1;
  private hasView = false;
  private readonly admission = new Admission(this);
  private reserve: Reserve | null = null;
  private readonly cancelBackground: (() => void)[] = [];
  private isStopping = false;
  private readonly endOfTurn = new EndOfTurn(this);

  /**
   * @param dial opens connections to servers; replaced by simulations and tests
   * @param dialConfig opens connections to config servers; null for what the settings say
   */
  constructor(
    readonly world: World,
    readonly settings: ProxySettings,
    dial?: Dial,
    dialConfig: Connect | null = null,
  ) {
    super();
    this.memory = new ProxyMemory(this);
    this.external = new ExternalServer(this, dial);
    const inside = dial ?? dialAsSet(this);
    this.dial = (address, ...rest) =>
      (this.external.isAt(address) ? this.external.route!.dial : inside)(address, ...rest);
    this.startedMs = world.clock.monotonicMs();
    this.runId = world.random.identifier();
    if (settings.values['config-servers'].length + settings.values.siblings.length > 0)
      this.nextSessionId += firstClientIdOf(this.runId);
    this.serverSockets = new Listeners(
      world,
      (connection) => this.accept(connection),
      () => this.reserve?.admitted ?? 0,
    );
    this.roleSockets = PORT_ROLES.map((role) => [role, new Listeners(world, (each) => this.accept(each, role))]);
    this.turn = new Turn(world.timers);
    this.limits = protocolLimitsOf(settings);
    this.controlPlane = settings.values['config-servers'].length > 0 ? new ControlPlaneClient(this, dialConfig) : null;
    this.outputBytesMax = settings.values['client-output-limit'];
    settings.onChange('client-output-limit', (bytes) => (this.outputBytesMax = bytes));
    this.common = commonStoreOf(this, dialConfig);
    this.users = new Users(this);
    this.passwordsAtStart = outgoingPasswordsOf(settings.values);
    settings.guard('admin-user', (isOn) => (isOn || !this.hasAdminUser ? null : 'turning it off needs a restart'));
    settings.onChange('require-middleware', () => this.requiredMiddleware.review());
    settings.onChange('admin-user', () => this.users.applyPasswords());
    this.load = new LoadSampler(world.clock, SAMPLES_PER_SECOND_MAX);
    this.tracing = { monitors: new Monitors(this), slowLog: new SlowLog(this), tracking: new Tracking(this) };
    settings.guard('workers', (count) =>
      (count === 0) === (this.workers.channel === null) ? null : 'a change from or to 0 needs a restart',
    );
    for (const name of [
      'zone',
      'read-from',
      'read-nearest-keys',
      'local-cache',
      'local-cache-bytes',
      'in-flight-max',
    ] as const)
      settings.onChange(name, () => this.configure());
    for (const name of ['zone', 'announce'] as const) settings.onChange(name, () => this.controlPlane?.registerAgain());
    this.configure();
  }

  private configure(): void {
    this.replicas.configure();
    this.localCache.clear();
    this.dispatch.review();
    for (const backend of this.backends.all) backend.updateReadiness();
  }

  /** The mode that HELLO and INFO report. */
  get mode(): 'standalone' | 'cluster' {
    return this.settings.values['cluster-protocol'] ? 'cluster' : 'standalone';
  }

  /**
   * Uses the static view or follows the config servers, and opens the listeners. Waits a short time for the newest
   * view.
   * @throws CacheError BAD_VIEW (rejects) if `group` lines contradict each other, LISTEN_FAILED
   */
  async start(): Promise<void> {
    const { values } = this.settings;
    this.memory.open();
    this.users.loadAtStart();
    if (this.users.all.some(({ limits }) => limitsKeys(limits)) && !this.hasView)
      throw new CacheError('BAD_SETTING', ONLY_AT_DATA_NODES);
    this.dispatch.review();
    if (values.middleware !== '' && this.middleware === null)
      throw new CacheError(
        'BAD_SETTING',
        "only cache-proxy reads 'middleware'; a program passes `use` to startGateway",
      );
    if (values['trust-scripts'] && this.middleware?.length) warnAuthor(this.world.log, SCRIPTS_TRUSTED);
    if (this.workers.channel !== null) await this.workers.channel.join(this);
    const view = staticView(values['group'], values['zone'], values['slot-rules']);
    if (values['database-mode'].length > 0) await this.fixedModes.start(view, values['database-mode']);
    else if (view !== null) this.acceptView(view);
    if (this.controlPlane !== null) {
      this.controlPlane.start();
      await this.viewKnownWithin(FIRST_VIEW_TIMEOUT_MS);
    }
    await this.openListeners();
    this.startBackground();
    this.selfCheck.tick();
    this.emit('ready', this.addresses);
  }

  private async openListeners(): Promise<void> {
    const { settings } = this;
    await this.serverSockets.open(settings);
    try {
      for (const [role, sockets] of this.roleSockets) {
        const port = settings.values[`${role}-port`];
        const tlsPort = settings.values[`${role}-tls-port`];
        if (port + tlsPort > 0) await sockets.open(settings, { port, 'tls-port': tlsPort, unixsocket: '' });
      }
    } catch (error) {
      void this.stopListening();
      throw error;
    }
  }

  async stopListening(): Promise<void> {
    await Promise.all([this.serverSockets.close(), ...this.roleSockets.map(([, sockets]) => sockets.close())]);
  }

  stopListeningAs(role: PortRole): void {
    for (const [each, sockets] of this.roleSockets) if (each === role) void sockets.close();
  }

  /** Listens on one more address and returns it. With port 0 the system chooses the port. */
  listen(address: Address): Promise<Address> {
    return this.serverSockets.add(address);
  }

  /** The addresses on which the proxy listens. */
  get addresses(): readonly Address[] {
    return this.serverSockets.addresses;
  }

  /** Opens a connection without a network. The other end is connected to this node. */
  connectInMemory(): MemoryEnd {
    this.startBackground();
    return this.serverSockets.connectInMemory();
  }

  /** Lets the commands in flight finish, and then emits `shutdown`. */
  prepareToStop(): void {
    this.drain.finish();
  }

  get isShuttingDown(): boolean {
    return this.drain.isFinishing;
  }

  /** Stops accepting clients, sends what is written, closes everything, and deregisters from the config servers. */
  async stop(): Promise<void> {
    if (this.isStopping) return;
    this.isStopping = true;
    for (const cancel of this.cancelBackground) cancel();
    this.turn.flush();
    const closed = [this.stopListening()];
    this.memory.account.close();
    this.siblings.stop();
    this.tenants?.stop();
    for (const session of this.sessions.values()) session.kill();
    this.broker.upstream.setWanted(false);
    this.tracing.tracking.broadcastLinks.setWanted(false);
    this.tracing.monitors.links.setWanted(false);
    this.fixedModes.stop();
    this.replicas.stop();
    this.external.stop();
    this.common.stop();
    this.backends.close();
    for (const link of [...this.pinned.all, ...this.sideLinks.all]) link.close();
    const { controlPlane } = this;
    if (controlPlane !== null) closed.push(new Promise((resolve) => controlPlane.stop(resolve)));
    await Promise.all(closed);
    this.emit('stopped');
  }

  // ── the view ─────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Routes new commands by `view` if it is newer than the known one; returns whether it is. Commands in flight finish
   * at their server, unless the view replaces it.
   */
  acceptView(view: ClusterView): boolean {
    const isFirst = !this.hasView;
    const before = this.router.view;
    this.hasView = true;
    if (!this.router.accept(routingViewOf(view)) && !isFirst) return false;
    this.beginTurn();
    followView(this, view, before, isFirst);
    this.resumeParked();
    this.selfCheck.viewChanged();
    this.tenants?.viewChanged();
    this.emit('view', this.router.view);
    return true;
  }

  /** The version of the newest view; -1 for none. */
  get knownVersion(): number {
    return this.hasView ? this.router.view.version : -1;
  }

  /** Resolves when there is a view; at once if there is one already. */
  viewKnown(): Promise<void> {
    if (this.hasView) return Promise.resolve();
    return new Promise((resolve) => this.once('view', () => resolve()));
  }

  /**
   * The first client should find the newest view, which has its user. But if the config servers are down, clients must get
   * an error, not silence.
   */
  private async viewKnownWithin(waitMs: number): Promise<void> {
    const { promise: timeout, resolve } = Promise.withResolvers<void>();
    const cancel = this.world.timers.after(waitMs, resolve, true);
    await Promise.race([this.controlPlane!.caughtUp, timeout]);
    cancel();
    if (!this.hasView) this.controlPlane!.useStoredView();
    if (!this.hasView)
      this.world.log('warning', 'No config server has sent a view yet: clients get -CLUSTERDOWN until then');
  }

  /** The error for a command whose slot has no server. */
  get noOwner(): string {
    return this.hasView ? SLOT_NOT_SERVED : VIEW_UNKNOWN + (this.controlPlane?.outageNote ?? '');
  }

  // ── the lease ────────────────────────────────────────────────────────────────────────────────────────────────

  get isFollower(): boolean {
    return this.controlPlane !== null;
  }

  get mayServe(): boolean {
    return this.controlPlane === null || this.controlPlane.mayServe;
  }

  /** The proxy has got a lease, or its lease is about to end. */
  leaseChanged(): void {
    if (this.mayServe) this.absence.leaseReturned();
    this.backends.leaseChanged();
    this.fence.release();
    this.pinned.review();
    this.localCache.clear();
  }

  leaseLapsed(): void {
    this.world.log('warning', 'The lease of the config servers has lapsed: groups that rely on it wait for a new one');
    this.fence.lapse();
  }

  resumeParked(): void {
    this.retries.review();
    this.turn.join(this.parkedSessions);
  }

  // ── clients ──────────────────────────────────────────────────────────────────────────────────────────────────

  private accept(connection: Connection, role: PortRole | null = null): ConnectionHandler {
    const { maxclients, 'config-servers': configServers } = this.settings.values;
    this.statistics.connectionsReceived++;
    this.beginTurn();
    if (this.sessions.size < maxclients || configServers.length === 0) return this.admit(connection, role, false);
    this.reserve ??= new Reserve(this.world.timers, {
      count: () => this.sessions.size,
      rejected: () => this.statistics.countRejection(TOO_MANY_CLIENTS),
    });
    return this.reserve.take(connection, () => this.admit(connection, role, true));
  }

  private admit(connection: Connection, role: PortRole | null, isInsider: boolean): ConnectionHandler {
    const refusal = this.admission.admit(connection, isInsider);
    if (refusal !== null) {
      this.statistics.countRejection(refusal);
      return rejectConnection(connection, refusal);
    }
    const id = this.workers.firstClientId + this.nextSessionId++;
    const isPlain = (role === 'sentinel' || !this.middleware?.length) && this.login === null;
    const session = new Session(id, this, connection, role === 'zone' ? null : role);
    if (role === 'zone') this.sentinel.zones.accepted(session);
    if (!isPlain) session.handTo(new GatewayClient(this, session));
    this.sessions.set(session.id, session);
    this.absence.accepted(session);
    const { lastWaitMs } = this.admission;
    if (lastWaitMs >= LATE_MS) session.presence.doubt(session.createdMs + lastWaitMs + DOUBT_MS);
    return session;
  }

  sessionClosed(session: Session): void {
    this.sessions.delete(session.id);
    this.lanes.share(session);
  }

  /** @throws CacheError BAD_SETTING */
  useLogin(login: unknown, what: string): void {
    if (typeof login !== 'function') throw new CacheError('BAD_SETTING', `${what} must be a function`);
    this.login = login as Login;
    this.access.isDelegated = true;
  }

  /** Whether it has `keyPrefix`, or has met a tenant. */
  get hasTenants(): boolean {
    return this.tenants !== null || this.middleware?.some((each) => TENANT in each) === true;
  }

  ensureTenants(): Tenants {
    this.tenants ??= new Tenants(this);
    if (this.isStopping) this.tenants.stop();
    return this.tenants;
  }

  requiresPassword(): boolean {
    return this.login !== null || this.users.requiresPassword;
  }

  get hasAdminUser(): boolean {
    return this.settings.values['admin-user'];
  }

  get loginError(): string | null {
    return this.hasAdminUser && !this.hasView ? this.noOwner : null;
  }

  /** Runs a command that has a handler in the proxy. */
  answer(session: Session, spec: CommandSpec, args: CommandParser): void {
    this.dispatch.answer(session, spec, args);
  }

  pause(mode: 'writes' | 'all', durationMs: number): void {
    this.clientPause.begin(mode, durationMs);
  }

  unpause(): void {
    this.clientPause.end();
  }

  private startBackground(): void {
    if (this.cancelBackground.length > 0) return;
    const { timers, clock } = this.world;
    this.absence.start(clock.monotonicMs());
    this.cancelBackground.push(
      timers.every(CHECK_EVERY_MS, () => this.checkTimeouts(clock.monotonicMs())),
      timers.every(SIBLINGS_EVERY_MS, () => this.siblings.refresh()),
      timers.every(REPORT_EVERY_MS, () => this.selfCheck.tick()),
      timers.every(LOAD_TICK_MS, () => this.load.tick()),
      timers.every(CHOOSE_EVERY_MS, () => this.localCache.choose()),
      timers.every(RATE_SAMPLE_EVERY_MS, () => this.statistics.sampleRates(clock.monotonicMs())),
    );
  }

  private checkTimeouts(nowMs: number): void {
    this.absence.turnBegins(nowMs);
    this.controlPlane?.checkLease(nowMs);
    this.absence.check();
    const timeoutMs = this.settings.values['timeout'] * 1000;
    for (const session of this.sessions.values()) {
      session.checkReading(nowMs);
      session.flow.review(nowMs);
      const isIdle = session.owed === 0 && !session.isWaiting && !session.isSubscriber && !session.isMonitor;
      if (timeoutMs > 0 && isIdle && nowMs - session.lastActiveMs > timeoutMs) session.kill();
    }
    for (const link of this.sideLinks.all) link.checkTimeout(nowMs);
    this.pinned.closeIdle(nowMs);
    this.lanes.closeUnused(nowMs);
    this.memory.account.check(nowMs);
    this.backends.checkTimeouts(nowMs);
  }

  /** Throws unless all parts are in a legal state. Only tests call this, between two events. */
  checkInvariants(): void {
    assert(this.scratch.length === 0, 'no reply stays in the scratch');
    assert(this.outputBytesMax === this.settings.values['client-output-limit'], 'the output limit is up to date');
    for (const part of [this.dispatch, this.parkedSessions, ...this.sessions.values(), ...this.backends.all])
      part.checkInvariants();
    for (const each of this.sideLinks.all) each.link.checkInvariants(each instanceof PinnedLink && each.isWithheld);
    this.memory.account.checkInvariants();
  }

  // ── turns ────────────────────────────────────────────────────────────────────────────────────────────────────

  beginTurn(): number {
    if (!this.endOfTurn.inTurn) {
      this.turnStartMs = this.world.clock.monotonicMs();
      this.turn.join(this.endOfTurn);
      this.absence.turnBegins(this.turnStartMs);
      this.controlPlane?.checkLease(this.turnStartMs);
      this.memory.account.check(this.turnStartMs);
    }
    return this.turnStartMs;
  }

  /**
   * Called when everything is read and nothing is sent yet. If the process was stopped during the turn, the lease may
   * have ended, and the replies that were read may have to wait.
   */
  beforeSending(): void {
    const nowMs = this.world.clock.monotonicMs();
    this.controlPlane?.checkLease(nowMs);
    this.absence.beforeSending(nowMs);
  }

  endTurn(): void {
    const { controlPlane, knownVersion } = this;
    if (controlPlane !== null && controlPlane.versionInForce < knownVersion)
      controlPlane.viewInForce(
        knownVersion,
        this.backends.isSettled && this.pinned.isSettled && this.heldSlots.isSettled,
      );
    const nowMs = this.world.clock.monotonicMs();
    this.absence.noteAwake(nowMs);
    this.statistics.sawTurn(nowMs - this.turnStartMs);
    this.tracing.slowLog.endTurn(this.turnStartMs, nowMs);
    if (this.discardedReplies.length > 0) this.discardedReplies.clear();
  }
}

/**
 * Runs first when a turn is flushed, and again last: at the first call it joins the turn again, behind all other
 * writes.
 */
class EndOfTurn {
  inTurn = false;
  private isLast = false;

  constructor(private readonly node: ProxyNode) {}

  flush(): void {
    this.isLast = !this.isLast;
    if (this.isLast) {
      this.node.beforeSending();
      this.node.turn.join(this);
    } else {
      this.node.endTurn();
    }
  }
}
