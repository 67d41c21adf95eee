/**
 * ProxyNode: the gateway as an object: `new ProxyNode(world, settings)`, `await node.start()`.
 *
 * It owns the clients, the connections to servers and the view. It does not depend on a process of its own:
 * bin/cache-proxy passes the settings and stops it, and a test or an embedding program connects through
 * `connectInMemory`. It keeps no data: if it is lost, its clients only lose their connections.
 *
 * The path of a command: session.ts reads it, route.ts decides where it goes, backends.ts has the connection to that
 * master, and parked-sessions.ts explains what happens while the master changes.
 */
import { Output, ProcessGauge, type World } from '../base';
import { commands, type CommandSpec } from '../commands';
import { RATE_SAMPLE_EVERY_MS, TrafficStatistics, type Histogram } from '../metrics';
import {
  connect,
  Listeners,
  protocolLimitsOf,
  refusalOf,
  Turn,
  rejectConnection,
  type Address,
  type Connection,
  type ConnectionHandler,
  type MemoryEnd,
} from '../net';
import type { CommandParser, ProtocolLimits } from '../resp';
import { SlotRouter, type ClusterView } from '../slots';
import type { Connect } from '../views';
import { ControlPlaneClient } from './control-plane-client';
import type { Backend } from './servers/backend';
import type { BackendHost } from './servers/backend-host';
import { Backends } from './servers/backends';
import { DeprecatedProxyNode } from './deprecated';
import { SLOT_NOT_SERVED, VIEW_UNKNOWN } from './error-replies';
import { ParkedSessions } from './clients/parked-sessions';
import type { Dial } from './servers/link';
import { LocalCall, type LocalCommand } from './commands/local-call';
import { askingCommands, localCommands } from './commands/local-commands';
import { Route } from './routing/route';
import { Session } from './clients/session';
import { staticView, type ProxySettings } from './settings';

export interface ProxyNodeEvents {
  /** All listeners are open. */
  ready: (addresses: readonly Address[]) => void;
  /** New commands are routed by this view. */
  view: (view: ClusterView) => void;
  /** Everything is closed. */
  stopped: () => void;
}

const CHECK_EVERY_MS = 250;
/** How long `start` waits for the first view before it opens the listeners. */
const FIRST_VIEW_TIMEOUT_MS = 2000;

/** The handlers of the commands that the proxy answers itself, by ID of the command. */
const LOCAL_BY_ID: readonly (LocalCommand | null)[] = commands.all.map((spec) => localCommands[spec.name] ?? null);
const ASKING_BY_ID = commands.all.map((spec) => askingCommands[spec.name] ?? null);
const LOCAL_NAMES: ReadonlySet<string> = new Set([...Object.keys(localCommands), ...Object.keys(askingCommands)]);

export class ProxyNode extends DeprecatedProxyNode implements BackendHost {
  readonly statistics = new TrafficStatistics(commands.all.length);
  /** How long servers took to answer; null unless metrics are collected. */
  durations: Histogram | null = null;
  readonly processGauge = new ProcessGauge();
  readonly serverSockets: Listeners;
  readonly turn: Turn;
  readonly route = new Route(commands, LOCAL_NAMES);
  readonly router = new SlotRouter();
  readonly backends = new Backends(this);
  readonly parkedSessions = new ParkedSessions();
  readonly limits: ProtocolLimits;
  readonly sessions = new Map<number, Session>();
  /** Collects replies that must wait for earlier ones. */
  readonly scratch = new Output();
  /** Identifies this run of the process, as Redis' run_id: forty hexadecimal digits. */
  readonly runId: string;
  readonly startedMs: number;
  /** Bytes of replies that may wait for one client. */
  outputBytesMax: number;
  /** The connection to the config servers; null if the proxy follows none. */
  readonly controlPlane: ControlPlaneClient | null;

  private nextSessionId = 1;
  private hasView = false;
  private turnStartMs = 0;
  private readonly localCall = new LocalCall(this);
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
    readonly dial: Dial = connect,
    dialConfig: Connect | null = null,
  ) {
    super();
    this.startedMs = world.clock.monotonicMs();
    this.runId = world.random.identifier();
    this.serverSockets = new Listeners(world, (connection) => this.accept(connection));
    this.turn = new Turn(world.timers);
    this.limits = protocolLimitsOf(settings);
    this.controlPlane = settings.values['config-servers'].length > 0 ? new ControlPlaneClient(this, dialConfig) : null;
    this.outputBytesMax = settings.values['client-output-limit'];
    settings.onChange('requirepass', (password) => {
      if (password === '') for (const session of this.sessions.values()) session.setAuthenticated(true);
    });
    settings.onChange('client-output-limit', (bytes) => (this.outputBytesMax = bytes));
  }

  /**
   * Uses the static view or follows the config servers, and opens the listeners. Waits a short time for the first
   * view.
   * @throws CacheError BAD_VIEW (rejects) if `group` lines contradict each other, LISTEN_FAILED
   */
  async start(): Promise<void> {
    const { values } = this.settings;
    const view = staticView(values['group'], values['zone']);
    if (view !== null) this.acceptView(view);
    if (this.controlPlane !== null) {
      this.controlPlane.start();
      await this.viewKnownWithin(FIRST_VIEW_TIMEOUT_MS);
    }
    await this.serverSockets.open(this.settings);
    this.startBackground();
    this.emit('ready', this.addresses);
  }

  /** Listens on one more address and returns it. With port 0 the system chooses the port. */
  listen(address: Address): Promise<Address> {
    return this.serverSockets.add(address);
  }

  get addresses(): readonly Address[] {
    return this.serverSockets.addresses;
  }

  /** Opens a connection without a network. The other end is connected to this node. */
  connectInMemory(): MemoryEnd {
    this.startBackground();
    return this.serverSockets.connectInMemory();
  }

  /** Stops accepting clients, sends what is written, closes everything, and deregisters from the config servers. */
  async stop(): Promise<void> {
    if (this.isStopping) return;
    this.isStopping = true;
    for (const cancel of this.cancelBackground) cancel();
    this.turn.flush();
    const closed = [this.serverSockets.close()];
    for (const session of this.sessions.values()) session.connection.destroy();
    this.backends.close();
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
    this.hasView = true;
    if (!this.router.accept(view) && !isFirst) return false;
    this.beginTurn();
    this.backends.follow(this.router);
    this.resumeParked();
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
   * The first client should find a view. But if the config servers are down, clients must get an error, not silence.
   */
  private async viewKnownWithin(waitMs: number): Promise<void> {
    let cancel = (): void => undefined;
    const timeout = new Promise<void>((resolve) => (cancel = this.world.timers.after(waitMs, resolve, true)));
    await Promise.race([this.viewKnown(), timeout]);
    cancel();
    if (!this.hasView)
      this.world.log('warning', 'No config server has sent a view yet: clients get -CLUSTERDOWN until then');
  }

  /** The error for a command whose slot has no server. */
  get noOwner(): string {
    return this.hasView ? SLOT_NOT_SERVED : VIEW_UNKNOWN;
  }

  // ── the lease ────────────────────────────────────────────────────────────────────────────────────────────────

  get isFollower(): boolean {
    return this.controlPlane !== null;
  }

  get mayServe(): boolean {
    return this.controlPlane === null || this.controlPlane.mayServe;
  }

  /** Whether commands may be sent has changed. */
  leaseChanged(): void {
    this.backends.updateReadiness(this.mayServe);
  }

  /** No reply of a server may pass any more, not even one that waits to be sent. */
  leaseLapsed(): void {
    this.world.log('warning', 'The lease of the config servers has lapsed: no command is sent and no reply passed on');
    for (const session of this.sessions.values()) session.leaseLapsed();
    this.backends.sever();
  }

  resumeParked(): void {
    this.turn.join(this.parkedSessions);
  }

  backendClosed(backend: Backend): void {
    this.backends.forget(backend);
  }

  // ── clients ──────────────────────────────────────────────────────────────────────────────────────────────────

  private accept(connection: Connection): ConnectionHandler {
    this.statistics.connectionsReceived++;
    const refusal = refusalOf(connection, this.settings.values, 'cache-proxy', this.sessions.size);
    if (refusal !== null) {
      this.statistics.connectionsRejected++;
      return rejectConnection(connection, refusal);
    }
    const session = new Session(this.nextSessionId++, this, connection);
    this.sessions.set(session.id, session);
    return session;
  }

  sessionClosed(session: Session): void {
    this.sessions.delete(session.id);
  }

  requiresPassword(): boolean {
    return this.settings.values['requirepass'] !== '';
  }

  /** Answers a command that the proxy handles itself, into `session.reply`. */
  answer(session: Session, spec: CommandSpec, args: CommandParser): void {
    this.localCall.begin(session, spec, args);
    LOCAL_BY_ID[spec.id]!(this.localCall);
  }

  /** Answers the session's command if the proxy needs servers for that; otherwise returns false. */
  askServers(session: Session, spec: CommandSpec): boolean {
    return ASKING_BY_ID[spec.id]?.(session, this) ?? false;
  }

  private startBackground(): void {
    if (this.cancelBackground.length > 0) return;
    const { timers, clock } = this.world;
    this.cancelBackground.push(
      timers.every(CHECK_EVERY_MS, () => this.checkTimeouts(clock.monotonicMs())),
      timers.every(RATE_SAMPLE_EVERY_MS, () => this.statistics.sampleRates(clock.monotonicMs())),
    );
  }

  private checkTimeouts(nowMs: number): void {
    const timeoutMs = this.settings.values['timeout'] * 1000;
    for (const session of this.sessions.values()) {
      session.checkOutput();
      if (
        timeoutMs > 0 &&
        session.owed === 0 &&
        session.parkedCommand === null &&
        nowMs - session.lastActiveMs > timeoutMs
      )
        session.kill();
    }
    this.backends.checkTimeouts(nowMs);
    this.controlPlane?.checkLease(nowMs);
  }

  // ── turns ────────────────────────────────────────────────────────────────────────────────────────────────────

  beginTurn(): number {
    if (!this.endOfTurn.inTurn) {
      this.turnStartMs = this.world.clock.monotonicMs();
      this.turn.join(this.endOfTurn);
      this.controlPlane?.checkLease(this.turnStartMs);
    }
    return this.turnStartMs;
  }

  /**
   * Called when everything is read and nothing is sent yet. If the process was stopped during the turn, the lease may
   * have ended, and the replies that were read must not be passed on.
   */
  beforeSending(): void {
    this.controlPlane?.checkLease(this.world.clock.monotonicMs());
  }

  endTurn(): void {
    const { controlPlane, knownVersion } = this;
    if (controlPlane !== null && controlPlane.versionInForce < knownVersion)
      controlPlane.viewInForce(knownVersion, this.backends.isSettled);
    this.statistics.sawTurn(this.world.clock.monotonicMs() - this.turnStartMs);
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
