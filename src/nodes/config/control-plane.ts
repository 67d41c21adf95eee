/**
 * ControlPlane: a whole config server without its sockets: Raft, the replicated state, the messages between config
 * servers, and the parts that watch data nodes and act (control-parts.ts).
 *
 * Time, disk and network are passed in as ports, and no code here awaits a promise. Therefore the simulator runs many
 * instances of this same class on virtual time. `ConfigNode` adds a real disk, real connections and clients.
 *
 * How a request is carried out (`request`):
 * - Any config server accepts it and forwards it to the leader (request-forwarder.ts).
 * - The leader first does a read that a quorum confirms (promise C1). The state that it then answers from includes
 *   every change that was acknowledged before the request.
 * - A change is then proposed to Raft under its request id. If the leader is lost before it answers, the next leader
 *   can propose the change again, and it is still applied once (promise C2).
 *
 * `isLeader` is true only after this node has applied everything that its predecessors decided, because its state may
 * be old before, and only at a level that may serve (peers/level-keeper.ts). `leaderSinceMs` counts from the election nevertheless, because leases are counted from there.
 */
import { CacheError, type Timers, type World } from '../../base';
import { atEndOfTurn } from '../../net';
import {
  BootstrapLog,
  MembershipReconciler,
  type ForwardedRequest,
  type PeerMessage,
  type PeerNetwork,
  CONTENT_BYTES_MAX,
} from '../../parts/peers';
import type { SelfReport } from '../../parts/views';
import {
  membersOf,
  membershipOf,
  NO_MEMBERS,
  NOBODY,
  RaftNode,
  votersOf,
  type LogStorage,
  type Message,
  type NodeId,
  type Transport,
} from '../../raft';
import { OLDEST_LEVEL } from '../../slots';
import { PeerDirectory, announcementOf, foundingState, type ControlIdentity } from './peers/peer-directory';
import { perform, treatmentOf } from './api/commands';
import { ConfigMachine, encodeCommand, type Applied } from './state/config-machine';
import { printable } from './api/config-reply';
import type { ControlHost, ControlPart, ServerDialer } from './control-host';
import { handOver } from './peers/hand-over';
import { KNOWS_LEVEL, LevelKeeper } from './peers/level-keeper';
import { KNOWS_PROGRESS, Readiness } from './peers/readiness';
import { ProxyWatch } from './proxy-watch';
import { LEVEL, levelOf } from './state/levels';
import { NO_LOGINS, type Logins } from './dual-write/facts';
import { FormingDriver } from './forming/driver';
import { Reports } from './health/reports';
import type { InitialCluster } from './forming/records';
import { answerOf, Operations } from './api/operations';
import { RequestForwarder, type ControlAnswer, type Verdict } from './api/request-forwarder';
import type { ConfigCommand } from './state/records';
import type { Follower, ClusterStatus } from './api/cluster-status';
import { ConfigState, type Acceptance, type Refusal } from './state/state';
import type { ConfigEvent } from './state/state-parts';
import { controlParts, type ControlParts } from './control-parts';

export interface ControlPorts {
  readonly storage: LogStorage;
  readonly peers: PeerNetwork;
  readonly dial: ServerDialer;
  readonly logins?: Logins;
  readonly ownFacts?: () => Partial<SelfReport>;
}

export interface ControlOptions {
  /** Milliseconds; see RaftNodeOptions. */
  readonly electionTimeoutMs?: number;
  readonly heartbeatMs?: number;
  /** Initial state of a new cluster. All founders must pass the same one. */
  readonly initialState?: ConfigState;
  readonly initialCluster?: InitialCluster;
  readonly hasClusterClients?: boolean;
}

const REQUEST_ID = /^[!-~]{1,64}$/;

/** @publicMembers state */
export class ControlPlane implements ControlHost {
  /**
   * The state has changed. `events` has the changes in order; it is empty if the whole state was replaced by a
   * snapshot. Called at most once per turn.
   */
  onChange: (events: readonly ConfigEvent[]) => void = () => undefined;
  /**
   * This node cannot continue: its disk failed, or the log has an entry that this version does not know. It has
   * stopped, and its process must end.
   */
  onFailed: (error: Error) => void = () => undefined;
  /** The clients that follow the view on connections to this node, for STATUS. */
  followers: () => Iterable<Follower> = () => [];

  readonly raft: RaftNode;
  readonly parts: ControlParts;
  readonly proxyWatch: ProxyWatch;
  readonly reports: Reports;
  readonly readiness: Readiness;
  private readonly allParts: readonly ControlPart[];
  private readonly levelKeeper: LevelKeeper;
  private readonly forming: FormingDriver;
  private readonly machine: ConfigMachine;
  private readonly storage: BootstrapLog;
  private readonly transport: Transport;
  private readonly forwarder: RequestForwarder;
  private readonly operations: Operations;
  private readonly membershipReconciler: MembershipReconciler;
  private readonly peerDirectory: PeerDirectory;
  private events: ConfigEvent[] = [];
  private isChangeDue = false;
  private isRunning = false;
  private isStopped = false;
  leaderSinceMs = NaN;
  isElected = false;
  isLeader = false;
  readonly status: ClusterStatus;

  constructor(
    readonly world: World,
    readonly identity: ControlIdentity,
    private readonly ports: ControlPorts,
    private readonly options: ControlOptions = {},
  ) {
    const { id, initialConfigs, isJoining } = identity;
    const { electionTimeoutMs, heartbeatMs } = options;
    this.storage = new BootstrapLog(ports.storage);
    this.machine = new ConfigMachine(
      (event) => this.changed(event),
      (error) => this.fail(error),
    );
    this.transport = {
      send: (message: Message) => ports.peers.send(message.to, { kind: 'raft', message }),
      onMessage: () => undefined,
      onGone: () => undefined,
    };
    const { clock, log, random } = world;
    const timers: Timers = {
      every: (intervalMs, task) => world.timers.every(intervalMs, task),
      after: (delayMs, task, isAwaited) => world.timers.after(delayMs, task, isAwaited),
      // With the native transport, this saves an iteration of the event loop for each message.
      endOfTurn: (task) => atEndOfTurn(world.timers, task),
    };
    this.raft = new RaftNode(
      { clock, log, random, timers },
      { storage: this.storage, transport: this.transport, machine: this.machine },
      {
        id,
        membership: isJoining ? NO_MEMBERS : membershipOf(initialConfigs.map((config) => config.id)),
        ...(electionTimeoutMs !== undefined && { electionTimeoutMs }),
        ...(heartbeatMs !== undefined && { heartbeatMs }),
      },
    );
    this.forwarder = new RequestForwarder(this);
    this.peerDirectory = new PeerDirectory(this, identity, this.forwarder);
    this.levelKeeper = new LevelKeeper(
      this,
      this.forwarder,
      options.hasClusterClients,
      options.initialCluster?.settings,
    );
    this.forming = new FormingDriver(this, options.initialCluster);
    this.operations = new Operations(this, this.levelKeeper, this.forming);
    this.membershipReconciler = new MembershipReconciler(
      world,
      this.raft,
      () => this.state.configs,
      (id) => this.levelKeeper.mayJoin(id),
      'Config servers',
    );
    this.parts = controlParts(this);
    this.proxyWatch = new ProxyWatch(this, this.parts.leases);
    this.readiness = new Readiness(this, this.forwarder);
    this.reports = new Reports(this, ports.ownFacts);
    this.allParts = [...this.parts.all, this.levelKeeper, this.readiness, this.proxyWatch, this.forming, this.reports];
    this.status = this.makeStatus();
  }

  /**
   * Loads the log from the disk and joins the cluster.
   * @param done gets an error if a new log could not be created
   * @throws CacheError BAD_LOG, FILE_FAILED; BAD_VIEW, BAD_MESSAGE if a snapshot is damaged
   */
  start(done: (error: Error | null) => void = () => undefined): void {
    const { isJoining, initialConfigs } = this.identity;
    const { hasClusterClients, initialState = ConfigState.empty } = this.options;
    const membership = membershipOf(initialConfigs.map((config) => config.id));
    const seed = isJoining
      ? null
      : {
          membership,
          data: Buffer.from(
            JSON.stringify(foundingState(this.identity, initialState, this.world.random, hasClusterClients)),
          ),
        };
    this.storage.open(seed, (error) => {
      if (error === null) this.begin();
      done(error);
    });
  }

  /**
   * Leaves the cluster and closes the disk. Pending requests get an error: UNKNOWNOUTCOME if they may have been carried
   * out.
   */
  stop(): void {
    if (!this.isRunning) {
      if (!this.isStopped) this.storage.close();
      this.isStopped = true;
      return;
    }
    this.isRunning = false;
    this.isStopped = true;
    this.peerDirectory.stop();
    this.membershipReconciler.stop();
    for (const part of this.allParts) part.stop();
    this.raft.stop();
    this.forwarder.stop();
  }

  /** If this node leads, lets another one lead. `done` is called once, at the latest after `limitMs`. */
  handOver(limitMs: number, done: () => void): void {
    if (!this.isRunning) return done();
    handOver({ forwarder: this.forwarder, raft: this.raft, timers: this.world.timers }, limitMs, done);
  }

  // ── ControlHost, for the parts ──────────────────────────────────────────────────────────────────────────────────

  get id(): NodeId {
    return this.identity.id;
  }

  get state(): ConfigState {
    return this.machine.state;
  }

  get leader(): NodeId {
    return this.raft.leader;
  }

  get voters(): readonly NodeId[] {
    const { membership } = this.raft;
    // Each judgement of a member asks for them.
    return membership.votersOutgoing.length === 0 ? membership.voters : votersOf(membership);
  }

  get peers(): PeerNetwork {
    return this.ports.peers;
  }

  get logins(): Logins {
    return this.ports.logins ?? NO_LOGINS;
  }

  get dial(): ServerDialer {
    return this.ports.dial;
  }

  propose(command: ConfigCommand, by: string, done: (outcome: Acceptance | Refusal | null) => void): void {
    this.proposeNamed(command, by, this.operations.requestIdOf(command), (applied) => {
      if (applied === 'not-leader') done({ accepted: false, code: 'REFUSED', message: 'this node does not lead' });
      else done(applied === 'lost' ? null : applied.outcome);
    });
  }

  confirm(done: (isConfirmed: boolean) => void): void {
    this.raft.read((isCurrent) => done(isCurrent && this.isLeader));
  }

  tellPeers(message: PeerMessage): void {
    for (const node of membersOf(this.raft.membership)) if (node !== this.id) this.send(node, message);
  }

  // ── requests ─────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Has a request carried out by the leader. `done` is called once: within 3 s, or within 60 s for commands that wait
   * for an operation to end.
   * @param words a command that is not about the connection itself (commands.ts), or `ONCE request-id command …`
   * @param by the client, for the event log
   * @param requestId identifies the request; a change without one gets a random id
   */
  request(words: readonly string[], by: string, done: (answer: ControlAnswer) => void, requestId = ''): void {
    if (words[0]?.toUpperCase() === 'ONCE' && words.length > 2) {
      const [, name, ...rest] = words;
      if (REQUEST_ID.test(name) && requestId === '') return this.request(rest, by, done, name);
      return done({ kind: 'error', text: 'ERR a request has one request id, of at most 64 printable characters' });
    }
    const { place, isRead, patienceMs } = treatmentOf(words);
    if (place === 'here') {
      const reply = perform(this.state, words);
      const isAnswer = reply.kind === 'value' || reply.kind === 'error';
      return done(isAnswer ? reply : { kind: 'error', text: 'ERR this command works only on a client connection' });
    }
    if (Buffer.byteLength(JSON.stringify(words)) > CONTENT_BYTES_MAX)
      return done({ kind: 'error', text: `ERR a request may have ${CONTENT_BYTES_MAX} bytes as JSON` });
    const name = isRead || requestId !== '' ? requestId : this.world.random.identifier();
    this.forwarder.ask({ words, by, requestId: name }, isRead, patienceMs, done);
  }

  /**
   * Carries a request out if this node leads.
   * @param from the config server that forwarded it
   */
  carryOut(request: ForwardedRequest, from: NodeId, answered: (verdict: Verdict) => void): void {
    if (request.words.join(' ') === KNOWS_LEVEL) return answered({ kind: 'value', value: LEVEL });
    if (request.words.join(' ') === KNOWS_PROGRESS) return answered({ kind: 'value', value: this.readiness.progress });
    if (!this.isRunning || !this.raft.isLeader) return answered({ kind: 'not-leader' });
    const confirmed = (isCurrent: boolean): void => {
      if (isCurrent && !this.awaitsLevel(request.words)) this.execute(request, from, answered);
      else answered({ kind: 'not-leader' });
    };
    if (this.isRoutine(request.words)) this.raft.readWithNextRound(confirmed);
    else this.raft.read(confirmed);
  }

  /** Below OLDEST_LEVEL the state can only be read. Any other request has the level raised, and its forwarder repeats it. */
  private awaitsLevel(words: readonly string[]): boolean {
    if (this.isLeader || (!this.isElected && this.state.level >= OLDEST_LEVEL)) return false;
    const { isRead, place } = treatmentOf(words);
    if (isRead && place === 'leader' && words[0].toUpperCase() !== 'LEASE') return false;
    this.levelKeeper.request();
    return true;
  }

  /** Whether a daemon sends this request all the time, and nothing waits for its answer. */
  private isRoutine([noun, verb, , runId, version, option]: readonly string[]): boolean {
    if (noun === 'NODE') return verb === 'REPORT';
    const isPlainRenewal = noun === 'LEASE' && verb === 'RENEW' && option !== 'REPORT';
    return isPlainRenewal && this.parts.leases.isRoutine(runId, Number(version));
  }

  proposeNamed(
    command: ConfigCommand,
    by: string,
    requestId: string,
    done: (applied: Applied | 'not-leader' | 'lost') => void,
  ): void {
    const refuse = (message: string): void =>
      done({ outcome: { accepted: false, code: 'REFUSED', message }, answer: `-REFUSED ${message}` });
    if (levelOf(command) > this.state.level) {
      const reason = this.levelKeeper.obstacles.join(', ') || 'they are being asked (try again)';
      return refuse(`all config servers must know this change, but ${reason}`);
    }
    const atMs = this.parts.monitor.clocks.datingMs;
    const data = encodeCommand({ command, by, requestId, atMs });
    if (data.length > CONTENT_BYTES_MAX) return refuse(`a change may have ${CONTENT_BYTES_MAX} bytes as JSON`);
    this.raft.propose(data, (outcome) => {
      if (outcome.kind === 'applied') done(outcome.result as Applied);
      else done(outcome.kind);
    });
  }

  send(to: NodeId, message: PeerMessage): void {
    this.ports.peers.send(to, message);
  }

  private execute(
    { words, by, requestId }: ForwardedRequest,
    from: NodeId,
    answered: (verdict: Verdict) => void,
  ): void {
    const announced = announcementOf(words, from);
    if (announced !== null) {
      return this.operations.propose({ does: 'add-config', member: announced }, by, requestId, answered);
    }
    const reply = perform(this.state, words, this.status);
    const former = this.state.outcomeOf(requestId);
    switch (reply.kind) {
      case 'value':
        // A request that has added a member finds it there when it is repeated, and must get its first answer.
        return answered(former === null || treatmentOf(words).isRead ? reply : answerOf(former));
      case 'error':
        return answered(reply);
      case 'propose':
        return this.operations.propose(reply.command, by, requestId, answered);
      case 'operate':
        if (former === null) this.operations.run(reply.operation, by, requestId, answered);
        else this.operations.repeat(reply.operation, former, requestId, answered);
        return;
      default:
        answered({ kind: 'error', text: `ERR ${printable(words.join(' '))} works only on a client connection` });
    }
  }

  /** Getters, so that each read returns the live value. */
  private makeStatus(): ClusterStatus {
    const { raft, parts, id } = this;
    const followers = (): Iterable<Follower> => this.followers();
    return {
      id,
      get leader() {
        return raft.leader;
      },
      get term() {
        return raft.term;
      },
      get voters() {
        return votersOf(raft.membership);
      },
      get learners() {
        return raft.membership.learners;
      },
      get followers() {
        return followers();
      },
      forming: this.forming,
      reports: this.reports,
      observation: (memberId) => parts.monitor.observation(memberId),
      settingFault: (memberId) => parts.common.faultOf(memberId),
      settingLack: (memberId, entry) => parts.common.lackOf(memberId, entry),
      levelObstacles: () => this.levelKeeper.obstacles,
      proxyRelease: (runId) => this.proxyWatch.releaseOf(runId),
      proxyProblem: (runId) => this.proxyWatch.problemOf(runId),
      health: (memberId) => parts.monitor.describe(memberId),
      lease: (runId) => parts.leases.describe(runId),
      groupProblem: (group, spare) => parts.driver.problemOf(group, spare),
      phase: (group) => parts.driver.phase(group),
      mirror: () => parts.dualWrite.report,
      moves: () => parts.moves.progress.describe(),
    };
  }

  // ── events ──────────────────────────────────────────────────────────────────────────────────────────────────────

  private begin(): void {
    const { peers } = this.ports;
    this.isRunning = true;
    this.raft.onLeader = () => this.leadershipChanged();
    this.raft.onFailed = (error) => this.fail(error);
    this.raft.start();
    peers.onMessage = (from, message) => this.received(from, message);
    peers.onGone = (node) => this.transport.onGone(node);
    this.peerDirectory.start();
    this.forwarder.start();
    this.membershipReconciler.start();
    for (const part of this.allParts) part.start?.();
  }

  private received(from: NodeId, message: PeerMessage): void {
    if (!this.isRunning) return;
    switch (message.kind) {
      case 'raft':
        return this.transport.onMessage(message.message);
      case 'opinions':
        return this.parts.monitor.opinionsCame(from, message.opinions);
      case 'request':
        return this.forwarder.requested(from, message.number, message.request);
      case 'answer':
        try {
          this.forwarder.answered(from, message.number, message.answer);
        } catch (error) {
          if (!(error instanceof CacheError)) throw error;
          this.world.log('warning', `Config server ${from} sent an invalid answer: ${error.message}`);
        }
    }
  }

  /**
   * A command was applied. The parts are notified at the end of the turn, because they may propose commands in return,
   * and because several changes then cause one notification.
   */
  private changed(event: ConfigEvent | null): void {
    if (event !== null) this.events.push(event);
    if (this.isChangeDue) return;
    this.isChangeDue = true;
    this.world.timers.endOfTurn(() => {
      this.isChangeDue = false;
      if (!this.isRunning) return;
      const events = this.events;
      this.events = [];
      this.peerDirectory.follow();
      this.onChange(events);
      for (const part of this.allParts) part.stateChanged?.(this.state.view);
      this.reviewServing();
    });
  }

  private leadershipChanged(): void {
    const { raft } = this;
    if (raft.isLeader && Number.isNaN(this.leaderSinceMs)) {
      const { term } = raft;
      this.leaderSinceMs = this.world.clock.monotonicMs();
      this.world.log('notice', `This config server leads, in term ${term}`);
      raft.read((isCurrent) => {
        if (isCurrent && raft.isLeader && raft.term === term) this.setConfirmedLeader(true);
      });
    } else if (!raft.isLeader && !Number.isNaN(this.leaderSinceMs)) {
      this.leaderSinceMs = NaN;
      this.world.log('notice', `This config server no longer leads; ${leaderText(raft.leader)}`);
      if (this.isElected) this.setConfirmedLeader(false);
    }
    this.forwarder.leaderChanged();
    // Not now: Raft calls this in the middle of its own work.
    this.world.timers.endOfTurn(() => {
      if (!this.isRunning) return;
      this.peerDirectory.follow();
      this.reports.leaderKnown();
    });
  }

  private setConfirmedLeader(isConfirmed: boolean): void {
    this.isElected = isConfirmed;
    this.reviewServing();
    this.levelKeeper.electionChanged();
  }

  private reviewServing(): void {
    const isServing = this.isElected && this.state.level >= OLDEST_LEVEL;
    if (isServing === this.isLeader) return;
    this.isLeader = isServing;
    for (const part of this.allParts) part.leadershipChanged?.();
  }

  fail(error: Error): void {
    this.world.log('warning', `This config server ends: ${error.message}`);
    this.stop();
    this.onFailed(error);
  }
}

function leaderText(leader: NodeId): string {
  return leader === NOBODY ? 'no leader is known' : `config server ${leader} does`;
}
