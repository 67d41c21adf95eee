/**
 * DataNode: a Redis-compatible data node as an object: `new DataNode(world, settings)`, `await node.start()`.
 *
 * It owns the keyspace, the sessions and the timers, and is independent of the process: bin/cache-server passes it
 * settings and stops it. A test or an embedding program connects through `connectInMemory` and needs no port.
 *
 * At the end of each turn, in this order: the journal is written to the append-only file (`commit`), then sent to
 * replicas, and then the replies that ReplyGate permits leave.
 */
import { EventEmitter } from 'eventemitter3';
import { AccessControl, Users } from '../../parts/acl';
import { assert, CacheError, isFailpointOn, Output, ProcessGauge, realClock, type Clock, type World } from '../../base';
import { Blocking, KeyEvents } from '../../parts/call';
import { commands, firstClientIdOf, FLAG_RUNS_SCRIPT, type CommandArguments, type CommandSpec } from '../../commands';
import {
  Listeners,
  protocolLimitsOf,
  refusalOf,
  rejectConnection,
  Reserve,
  Turn,
  type Address,
  type Connection,
  type ConnectionHandler,
  type MemoryEnd,
} from '../../net';
import { makeBatch, type CommandBatch, type ProtocolLimits } from '../../resp';
import { Journal, LOOKAHEAD_MAX, Strings, type Keyspace } from '../../storage';
import { StandardKeyspace } from '../../values';
import { BackgroundTasks } from './background-tasks';
import { Broker } from './broker';
import { ClusterClock } from './control/cluster-clock';
import { ControlPlaneClient } from './control/control-plane-client';
import { ProxySessions } from './control/proxy-sessions';
import type { ClusterClients } from './cluster-clients/cluster-clients';
import { DirectPort } from './direct/direct-port';
import { DeletionWatch } from './deletion-watch';
import { Dispatch } from './dispatch';
import { Gate } from './gate';
import { bindCompression } from './memory/compression';
import { NodeMemory } from './memory/node-memory';
import { Throttle } from './memory/throttle';
import type { SlotGate } from './moves/slot-gate';
import { SlotMoves } from './moves/slot-moves';
import { Pauses } from './pauses';
import { PeriodicWork } from './periodic-work';
import { DiskSpace } from './persistence/disk-space';
import { Persistence } from './persistence/persistence';
import { makeFilesPrivate } from './persistence/private-files';
import { WorkerJobs } from './persistence/worker-jobs';
import { SkippedData } from './persistence/skipped-data';
import { optionsOfWords, Shutdown, type ShutdownAnswer, type ShutdownOptions } from './persistence/shutdown';
import { storedQuotas } from './quotas/quota-file';
import { Quotas } from './quotas/quotas';
import { EvictableMemory } from './quotas/reports';
import { UserQuotas } from './quotas/user-quotas';
import { Removals } from './removals';
import type { Downgrader } from './replication/downgrader';
import { Replication } from './replication/replication';
import type { WriteQuorum } from './replication/write-quorum';
import { DiskHold } from './replies/disk-hold';
import { isOverOutputLimit } from './replies/output-limits';
import { HeldMessages } from './replies/held-messages';
import { HeldTakes } from './replies/held-takes';
import { Pushes } from './replies/pushes';
import { ReplyGate } from './replies/reply-gate';
import { Scripting } from './scripts/scripting';
import { Suspension } from './scripts/suspension';
import { Session } from './session';
import type { ServerSettings } from './settings';
import { bindEviction, bindPacking } from './settings/keyspace';
import { SmallerReplicas } from './replication/smaller-replicas';
import { HitEstimator } from './sizing/hit-estimator';
import { Statistics } from './statistics';
import { KeySizes } from './tracing/key-sizes';
import { Tracing } from './tracing/tracing';
import { Watches } from './watch';

export interface DataNodeEvents {
  /** The listeners of the settings are open. Clients get -LOADING until the data are loaded. */
  listening: () => void;
  /** All listeners are open. */
  ready: (addresses: readonly Address[]) => void;
  /** The node is prepared for its end, and the data are stored. The listener must end the process. */
  shutdown: () => void;
  /**
   * Acknowledged writes may be lost from now on, because the disk has failed under `appendfsync always`. The process
   * must end.
   */
  failed: (error: Error) => void;
  /** Everything is closed. */
  stopped: () => void;
}

/**
 * A Redis-compatible server, as cache-server runs it. `startServer` makes and starts one in a single call.
 * @publicMembers constructor start listen addresses connectInMemory shutdown prepareToStop isShuttingDown stop pause
 * unpause keyspace strings journal statistics isReplica world settings configFile runId startedMs
 */
export class DataNode extends EventEmitter<DataNodeEvents> {
  readonly keyspace: Keyspace;
  readonly strings: Strings;
  /** All changes of the keyspace as a stream of commands, for the append-only file and replicas. */
  readonly journal = new Journal();
  readonly watches: Watches;
  readonly blocking: Blocking;
  readonly statistics = new Statistics(commands);
  readonly turn: Turn;
  /** Sessions whose replies wait for the disk. */
  readonly diskHold: DiskHold;
  /** Decides when replies may leave. */
  readonly replyGate: ReplyGate;
  readonly dispatch: Dispatch;
  readonly limits: ProtocolLimits;
  readonly memory: NodeMemory;
  /** Large saves and loads get a thread, unless time is simulated. */
  readonly threads: WorkerJobs | undefined;
  readonly throttle: Throttle;
  readonly smallerReplicas: SmallerReplicas;
  /** Null until a user, a tenant or a cache has keys of its own. */
  quotas: Quotas | null = null;
  readonly userQuotas: UserQuotas = new UserQuotas(this);
  readonly evictable: EvictableMemory = new EvictableMemory(this);
  readonly periodicWork: PeriodicWork;
  readonly hitEstimator: HitEstimator;
  /** Runs internal work between two commands. */
  readonly tasks: BackgroundTasks;
  /** Files on disk. */
  readonly persistence: Persistence;
  readonly deletions: DeletionWatch = new DeletionWatch(this);
  readonly diskSpace: DiskSpace = new DiskSpace(this);
  readonly skippedData: SkippedData = new SkippedData(this);
  /** The role of this node, and its replicas. */
  readonly replication: Replication;
  /** Holds replies for `write-quorum`; null while no replica has to confirm writes. */
  quorum: WriteQuorum | null = null;
  /** Rewrites what commands propagate for older replicas; null if there are none. */
  downgrader: Downgrader | null = null;
  /** The connection to the config servers; null if the node has none. */
  readonly controlPlane: ControlPlaneClient | null;
  /** Null unless config servers tell it the time. */
  readonly clusterClock: ClusterClock | null;
  /** Null without config servers. */
  readonly moves: SlotMoves | null;
  /** Prepares the end of the node. */
  readonly gracefulShutdown: Shutdown;
  /** The states in which commands are refused. Call `statesChanged` after changing one. */
  readonly states = new Gate();
  /** `states` if commands are refused at present; else null. */
  gate: Gate | null = null;
  /** Null unless slots of this node are moving or have just left. */
  slotGate: SlotGate | null = null;
  /** Null unless its cluster has `cluster-clients`. */
  clusterClients: ClusterClients | null = null;
  /** Null unless it has `direct-port` or `direct-tls-port`. */
  readonly directPort: DirectPort | null;
  readonly processGauge = new ProcessGauge();
  readonly serverSockets: Listeners;
  readonly sessions = new Map<number, Session>();
  readonly users: Users;
  readonly access: AccessControl = new AccessControl(this);
  readonly proxySessions: ProxySessions = new ProxySessions(this);
  readonly pushes: Pushes = new Pushes(this);
  readonly broker: Broker = new Broker(this, this.pushes);
  readonly heldTakes: HeldTakes = new HeldTakes(this);
  readonly heldMessages: HeldMessages = new HeldMessages(this);
  readonly keyEvents: KeyEvents;
  readonly tracing: Tracing;
  readonly keySizes: KeySizes = new KeySizes(this);
  readonly scripting: Scripting;
  readonly suspension: Suspension = new Suspension(this);
  readonly pauses: Pauses = new Pauses(this);
  /** Sessions with a command that a pause holds back. */
  readonly paused = this.pauses.sessions;
  /** The commands that were parsed together and are running now. */
  readonly batch: CommandBatch = makeBatch(LOOKAHEAD_MAX);
  /** Receives replies that are not sent. */
  readonly discardedReplies = new Output();
  /** Forty hexadecimal digits that identify this run of the process (Redis' run_id). */
  readonly runId: string;
  readonly startedMs: number;
  /** Changes to the keyspace since the start. */
  changes = 0;
  /** DEBUG SET-ACTIVE-EXPIRE. */
  activeExpiry = true;
  /** When the first command of this turn began (monotonic ms). */
  turnStartMs = 0;
  nextSessionId = 1;

  private readonly reserve: Reserve;
  private isStopping = false;
  /** Sessions that continue at the end of the turn. */
  private resuming: Session[] = [];
  private readonly resumption = { inTurn: false, flush: (): void => this.resumeSessions() };
  private readonly endOfTurn = { inTurn: false, flush: (): void => this.measureTurn() };

  constructor(
    readonly world: World,
    readonly settings: ServerSettings,
    /** The absolute path of the settings file, which CONFIG REWRITE writes; null if there is none. */
    readonly configFile: string | null = null,
  ) {
    super();
    const { values } = settings;
    const asksCluster = values['config-servers'].length > 0 && world.trustsClock !== true;
    this.clusterClock = asksCluster ? new ClusterClock(world.clock, world.log) : null;
    this.startedMs = world.clock.monotonicMs();
    this.runId = world.random.identifier();
    if (values['config-servers'].length > 0) this.nextSessionId += firstClientIdOf(this.runId);
    this.serverSockets = new Listeners(
      world,
      (connection) => this.accept(connection),
      () => this.reserve.admitted,
    );
    this.reserve = new Reserve(world.timers, {
      count: () => this.sessions.size,
      rejected: () => this.statistics.connectionsRejected++,
    });
    this.keyspace = new StandardKeyspace({ databases: values['databases'], random: world.random });
    this.keyspace.setTime(this.clock.wallMs());
    bindPacking(settings, this.keyspace);
    this.strings = new Strings(this.keyspace);
    this.watches = new Watches(this.keyspace);
    this.blocking = new Blocking(
      this.keyspace,
      world.timers.commandTimeout ?? ((delayMs, task) => world.timers.after(delayMs, task)),
    );
    this.turn = new Turn(world.timers, () => this.commit());
    this.tasks = new BackgroundTasks(world.clock, this.turn, this.statistics);
    this.diskHold = new DiskHold(this.turn);
    this.limits = protocolLimitsOf(settings);
    this.smallerReplicas = new SmallerReplicas(this);
    this.throttle = new Throttle(this);
    this.memory = new NodeMemory(this);
    this.threads = world.clock === realClock ? new WorkerJobs(this) : undefined;
    bindEviction(settings, this.keyspace);
    this.users = new Users(this);
    this.persistence = new Persistence(this);
    this.replication = new Replication(this);
    this.controlPlane = values['config-servers'].length > 0 ? new ControlPlaneClient(this) : null;
    this.moves = this.controlPlane === null ? null : new SlotMoves(this);
    const hasDirectPort = this.controlPlane !== null && values['direct-port'] + values['direct-tls-port'] > 0;
    this.directPort = hasDirectPort ? new DirectPort(this, (connection) => this.acceptDirect(connection)) : null;
    this.replyGate = new ReplyGate(this.controlPlane?.guard ?? null);
    this.gracefulShutdown = new Shutdown(this);
    this.keyEvents = new KeyEvents(this);
    this.tracing = new Tracing(this);
    this.keyspace.removals = new Removals(this, this.keyEvents, this.tracing.tracking);
    bindCompression(this);
    this.scripting = new Scripting(this, this.suspension);
    this.dispatch = new Dispatch(this);
    this.hitEstimator = new HitEstimator(this);
    this.periodicWork = new PeriodicWork(this);
  }

  /**
   * Opens the listeners and loads the data from disk. Until that is done, clients get -LOADING.
   * @throws CacheError (rejects; then everything is closed) LISTEN_FAILED: a required listener cannot be opened.
   * FILE_FAILED: the directory belongs to another process, or cannot be written. BAD_RDB, BAD_AOF: the files are
   * damaged. BAD_SETTING: the ACL file is invalid
   */
  async start(): Promise<void> {
    try {
      for (const name of ['group', 'cluster-clients', 'direct-port', 'direct-tls-port'] as const)
        if (this.settings.values[name] && this.controlPlane === null)
          throw new CacheError('BAD_SETTING', `'${name}' needs the setting 'config-servers'`);
      this.memory.startupBytes = this.processGauge.memory().heapUsedBytes;
      this.memory.account.open(this.settings.values['memory-limit']);
      this.settings.onChange('memory-limit', (bytes) => {
        this.memory.account.open(bytes);
        this.memory.noteInherited();
      });
      this.users.loadAtStart();
      this.persistence.beginLoading();
      this.controlPlane?.sharedSettings.restore();
      this.persistence.lockDirectoryAtStart();
      if (this.persistence.usesDirectory || this.controlPlane !== null)
        makeFilesPrivate(this.world.files, this.settings.values);
      this.controlPlane?.readFiles();
      await this.serverSockets.open(this.settings);
      this.emit('listening');
      this.keyspace.compression.measure();
      await this.persistence.start();
      const { caches, tenants } = storedQuotas(this);
      for (const prefix of tenants) this.ensureQuotas().tenants.count(prefix);
      for (const declaration of caches) this.ensureQuotas().caches.take(declaration);
      this.userQuotas.start();
      this.controlPlane?.start();
      this.replication.start();
      this.hitEstimator.restart();
    } catch (error) {
      await this.stop();
      throw error;
    }
    this.periodicWork.start();
    this.emit('ready', this.addresses);
  }

  ensureQuotas(): Quotas {
    if (this.quotas !== null) return this.quotas;
    this.quotas = new Quotas(this);
    this.quotas.usage.follow();
    return this.quotas;
  }

  /** The clock by which keys expire. */
  get clock(): Clock {
    return this.clusterClock ?? this.world.clock;
  }

  get isReplica(): boolean {
    return this.replication.isReplica;
  }

  get zone(): string {
    return this.settings.values.zone || (this.clusterClients?.self?.zone ?? '');
  }

  get mode(): 'standalone' | 'cluster' {
    return this.clusterClients === null ? 'standalone' : 'cluster';
  }

  get masterClient(): Session | null {
    return this.replication.replicaRole.client;
  }

  /** M for a master, S for a replica: for the log, as in Redis. */
  get roleMark(): 'M' | 'S' {
    return this.replication.isReplica ? 'S' : 'M';
  }

  /** The addresses on which the node listens. */
  get addresses(): readonly Address[] {
    return this.serverSockets.addresses;
  }

  /** Opens one more listener. Port 0 lets the system choose. Returns the actual address. */
  listen(address: Address): Promise<Address> {
    return this.serverSockets.add(address);
  }

  /** Connects to this node without a network. */
  connectInMemory(): MemoryEnd {
    if (!this.persistence.isLoading) this.periodicWork.start();
    return this.serverSockets.connectInMemory();
  }

  /**
   * Prepares the end of the node as SHUTDOWN does: waits for replicas that lag (`shutdown-timeout`), and saves if
   * there are save points. Emits `shutdown` when that is done, now or later. If it fails, the log says why and the
   * node continues.
   */
  shutdown(options: ShutdownOptions = {}): ShutdownAnswer {
    return this.gracefulShutdown.begin(options);
  }

  /** The same after a signal, with the options of `shutdown-on-sigterm` or `shutdown-on-sigint`. */
  prepareToStop(signal: 'SIGTERM' | 'SIGINT'): void {
    const { values } = this.settings;
    const words = values[signal === 'SIGTERM' ? 'shutdown-on-sigterm' : 'shutdown-on-sigint'];
    // Data that are not completely loaded must not replace the files.
    if (this.persistence.hasStarted) this.gracefulShutdown.begin(optionsOfWords(words));
    else this.emit('shutdown');
  }

  /** Whether a shutdown waits for replicas. */
  get isShuttingDown(): boolean {
    return this.gracefulShutdown.isWaiting;
  }

  /**
   * Closes all listeners and connections after sending the finished replies. Replicas have a second to receive the
   * rest of the stream. The append-only file is written and synced. Unless `shutdown` has finished, the data are saved as at SIGTERM.
   * @throws CacheError FILE_FAILED (rejects) if that save fails; the node has stopped anyway
   */
  async stop(): Promise<void> {
    if (this.isStopping) return;
    this.isStopping = true;
    const failure = this.gracefulShutdown.saveAtStop();
    this.suspension.abandon();
    this.controlPlane?.stop();
    this.quotas?.stop();
    this.keySizes.stop();
    this.periodicWork.stop();
    this.memory.account.close();
    this.unpause();
    this.turn.flush();
    const haveReplicasLeft = this.replication.stop();
    this.persistence.stop();
    const closed = this.serverSockets.close();
    for (const session of this.sessions.values()) if (!session.isReplica) session.kill();
    await haveReplicasLeft;
    await closed;
    this.emit('stopped');
    if (failure !== null) throw new CacheError('FILE_FAILED', `the data are not saved: ${failure}`);
  }

  // ── sessions ─────────────────────────────────────────────────────────────────────────────────────────────────

  private accept(connection: Connection): ConnectionHandler {
    this.statistics.connectionsReceived++;
    const { clientCount } = this.proxySessions;
    const isFull = this.controlPlane !== null && clientCount >= this.settings.values.maxclients;
    return isFull
      ? this.reserve.take(connection, () => this.admit(connection, 0))
      : this.admit(connection, clientCount);
  }

  private acceptDirect(connection: Connection): ConnectionHandler {
    this.statistics.connectionsReceived++;
    const handler = this.admit(connection, this.proxySessions.clientCount);
    if (handler instanceof Session) handler.isAtDirectPort = true;
    return handler;
  }

  private admit(connection: Connection, clientCount: number): ConnectionHandler {
    const refusal = refusalOf(connection, this.settings.values, 'cache-server', clientCount, this.requiresPassword());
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
    if (session.isLink && !isFailpointOn('closed-link-counted')) this.proxySessions.linkCount--;
    this.endPushes(session);
  }

  /** Ends the subscriptions, the tracking and the MONITOR of a client. */
  endPushes(session: Session): void {
    this.broker.forget(session);
    this.tracing.forget(session);
  }

  requiresPassword(): boolean {
    return this.users.requiresPassword;
  }

  /** Closes a session if its client reads too slowly, by the limits of client-output-buffer-limit. */
  checkOutputLimit(session: Session): void {
    if (session.isKilled || !isOverOutputLimit(session, this.settings, this.world.clock.monotonicMs())) return;
    this.statistics.outputLimitDisconnects++;
    this.world.log('warning', `Client ${session.describe()} closed for overcoming of output buffer limits.`);
    session.kill();
  }

  /** Must be called after a change of `states`. */
  statesChanged(): void {
    this.gate = this.states.isOpen ? null : this.states;
  }

  /** Throws unless all parts are in a legal state. Only tests call this, between two events. */
  checkInvariants(): void {
    const sessions = [...this.sessions.values()];
    assert((this.gate === null) === this.states.isOpen, 'each change of `states` calls `statesChanged`');
    assert(this.proxySessions.linkCount === sessions.filter(({ isLink }) => isLink).length, 'links are counted');
    for (const part of [this.replication, this.memory, ...sessions]) part.checkInvariants();
  }

  // ── pausing ──────────────────────────────────────────────────────────────────────────────────────────────────

  isPausedFor(session: Session, spec: CommandSpec, args?: CommandArguments): boolean {
    if (session.isAtDirectPort && this.directPort!.holds(session)) return true;
    if (this.suspension.isActive) return this.suspension.holds(session, spec);
    const { slotGate } = this;
    const isChecked = slotGate !== null && (session.routedVersion ?? -1) < slotGate.trustedVersion;
    if (isChecked && args !== undefined && slotGate.holds(session, spec, args)) return true;
    if (
      this.clusterClients !== null &&
      session.isApplication &&
      args !== undefined &&
      this.clusterClients.holds(session, spec, args)
    )
      return true;
    if (this.quorum !== null && this.memory.clients.areLarge && this.quorum.delays(session, spec, args)) return true;
    if (this.pauses.mode === 'none') return false;
    const runsScript = (spec.flags & FLAG_RUNS_SCRIPT) !== 0 && args !== undefined;
    return this.pauses.holds(session, spec, runsScript ? this.scripting.flagsOf(spec, args) : spec.flags);
  }

  /**
   * Pauses commands for `durationMs`. Clients' later commands wait too. A pause never shortens or weakens an earlier
   * one.
   */
  pause(mode: 'writes' | 'all', durationMs: number): void {
    this.pauses.begin(mode, durationMs);
  }

  unpause(): void {
    this.pauses.end();
  }

  /** Begins or ends a pause of writes for an internal operation, independent of CLIENT PAUSE. */
  setWritePause(owner: object, isPaused: boolean): void {
    this.pauses.setInternal(owner, isPaused);
  }

  /** Whether an internal operation pauses writes. Then the node itself adds nothing to the stream either. */
  get areWritesPaused(): boolean {
    return this.pauses.owners.size > 0;
  }

  /**
   * Whether no key may expire or be evicted: during a pause, because stream offsets are compared; without a lease;
   * and between the slices of a script.
   */
  get isKeyspaceFrozen(): boolean {
    return this.pauses.mode !== 'none' || this.states.leaseRefusal !== null || this.suspension.isActive;
  }

  /** Continues a session after its wait, at the end of the turn, because a command may be running now. */
  resumeLater(session: Session): void {
    this.resuming.push(session);
    this.turn.join(this.resumption);
  }

  private resumeSessions(): void {
    const sessions = this.resuming;
    this.resuming = [];
    for (const session of sessions) session.resume();
  }

  // ── time and memory ──────────────────────────────────────────────────────────────────────────────────────────

  /** Called before the commands of one read run. Returns the monotonic time. */
  beginBatch(): number {
    const nowMs = this.world.clock.monotonicMs();
    this.keyspace.setTime(this.clock.wallMs());
    this.statistics.beginBatch(nowMs);
    this.memory.account.check(nowMs);
    if (this.controlPlane !== null) this.controlPlane.guard.checkLease(nowMs);
    if (!this.endOfTurn.inTurn) {
      this.turnStartMs = nowMs;
      this.turn.join(this.endOfTurn);
    }
    return nowMs;
  }

  endBatch(): void {
    this.statistics.endBatch(this.world.clock.monotonicMs());
    if (this.throttle.isActive) this.throttle.count(null);
  }

  /** Called before replies leave: writes changes to the disk first, and then sends them to replicas. */
  private commit(): void {
    this.persistence.commit();
    this.replication.commit();
  }

  /** The time that turns have taken, with the present one. A program that embeds the node may never end that. */
  busyMsAt(nowMs: number): number {
    return this.statistics.busyMs + (this.endOfTurn.inTurn ? nowMs - this.turnStartMs : 0);
  }

  private measureTurn(): void {
    const durationMs = this.world.clock.monotonicMs() - this.turnStartMs;
    this.statistics.sawTurn(durationMs);
    this.moves?.meter.sawTurn(durationMs, this.statistics.commands, this.dispatch.lastSession);
  }
}
