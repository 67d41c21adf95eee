/**
 * ControlPlaneClient: connects a data node to the config servers (`config-servers`), which decide its role. Such a
 * node is *managed*.
 *
 * A managed node starts *pending*: it loads its data from disk, and then accepts neither writes nor replicas until it
 * is told its duty. So a node that lost its data and starts empty cannot wipe its replicas, and a master that was
 * replaced while it was down cannot continue as master. The duty comes with each answer to a lease renewal
 * (views/lease-answer.ts).
 *
 * An answer may be late. It is ignored if it is based on an older view than the newest one known here, or if it was
 * requested before the last change of role. Otherwise a replica that has just been promoted could follow its former
 * master again.
 *
 * A node that has keys refuses a duty in another group than that of its data (identity.ts).
 *
 * What a demoted master does with writes that the new master lacks: it saves them to a file if it can (rollback.ts),
 * and then becomes a replica, which discards them. Writes of clients run, and are acknowledged, only under a lease
 * (LeaseGuard).
 */
import { everyUnlessCalm, isFailpointOn } from '../../../base';
import { addressOf, networkOf, type ReplyHandler } from '../../../net';
import type { Reply } from '../../../resp';
import { GROUP_NONE, hasMasterRestarted, mayHaveFailedOver, type ClusterView } from '../../../slots';
import {
  connectAsSet,
  expectationOf,
  readServerAnswer,
  ViewLink,
  WholeRequests,
  type Connect,
  type Duty,
  type ServerLeaseAnswer,
  type ViewFollower,
  type Words,
} from '../../../parts/views';
import { AT_CHANNELS, AT_SHARDS } from '../broker';
import type { DataNode } from '../data-node';
import type { MasterAddress } from '../replication/replication';
import { SharedSettings } from '../settings/shared-settings';
import { CleanStop } from './clean-stop';
import { Confirmers } from './confirmers';
import { LocalOverrides } from './local-overrides';
import { Grants } from './grants';
import { GroupLease, type Tenure } from './group-lease';
import { Identity } from './identity';
import { JoinRequest } from './join-request';
import { LeaseGuard } from './lease-guard';
import type { Demotion } from './lost-writes';
import type { Fork, Rollback } from './rollback';
import { Standing } from './standing';
import { WriteFreeze } from './write-freeze';

/** The lease that the node grants itself under the failpoint `pending-serves`. */
const FAILPOINT_LEASE_MS = 3_600_000;
/** The word that this replica is behind counts only for so long, because the config servers may be gone before it has caught up. */
const BEHIND_MS = 10_000;
/** How often the leases are checked if no client sends anything. */
const TICK_MS = 50;
const STORE_EVERY_MS = 500;
/** Creating a file can wait for a busy disk. So a new view is stored only after the renewal that ends a failover. */
const STORE_AFTER_VIEW_MS = 150;
/** After so long without an answer of the config servers, a node takes its role from its master. */
const OUTAGE_MS = 1000;
/** A restarted node that has no keys gives up its group after so many answers that do not know it. */
const UNASSIGNED_ANSWERS_MAX = 20;

/** A master, and where its data forked from those of its predecessor. */
type Successor = Fork & MasterAddress;

export class ControlPlaneClient implements ViewFollower {
  readonly kind = 'SERVER';
  readonly guard: LeaseGuard;
  readonly writeFreeze: WriteFreeze;
  readonly identity: Identity;
  readonly grants: Grants;
  readonly cleanStop: CleanStop;
  readonly standing: Standing;
  readonly confirmers: Confirmers;
  readonly rollback: Rollback;
  readonly localOverrides: LocalOverrides;
  readonly sharedSettings: SharedSettings;
  readonly wholeRequests = new WholeRequests((words, answered) => this.ask(words, answered));
  /** When the config servers last answered a renewal (monotonic ms); null before the first time. */
  answeredMs: number | null = null;
  /** The duty in the last answer. */
  duty: Duty | 'pending' = 'pending';
  /** The group of this node; −1 if it is in none, or not known yet. */
  group = -1;
  /** The newest epoch of the group that the config servers sent. */
  epoch = 0;
  /** Version of the newest known view; −1 for none. */
  viewVersion = -1;
  /** It is older than `viewVersion` while the answer to a renewal has overtaken a view. */
  newestView: ClusterView | null = null;
  /** How connections to config servers are opened. A simulation replaces it. */
  connect: Connect;
  onDuty: () => void = () => undefined;

  /** The node has not been told to be master or replica since it started. */
  private waitsForRole = true;
  /** Answers to renewals that were sent earlier are ignored (monotonic ms). */
  private ignoreBeforeMs = -Infinity;
  /** Why the last duty was refused; else ''. */
  private refusedDuty = '';
  /** The version in the last answer of a leader. */
  private leaderVersion = Infinity;
  /** A first view that waits for such an answer; see `isOutdated`. */
  private doubtedView: ClusterView | null = null;
  private unassignedAnswers = 0;
  private behindUntilMs = -Infinity;
  private storeInMs = STORE_EVERY_MS;
  /** How much longer a new master pauses writes for which it lacks replicas. */
  private replicasAwaitedMs = 0;
  private tenure: Tenure | null = null;
  private readonly groupLease: GroupLease;
  private cancelTick: (() => void) | null = null;
  private lastWarning = '';
  private link: ViewLink | null = null;
  private joinRequest: JoinRequest | null = null;
  /** Applies the newest answer that has come while a script was suspended. */
  private deferred: (() => void) | null = null;
  private readonly runDeferred = (): void => this.deferred?.();

  constructor(private readonly node: DataNode) {
    this.sharedSettings = new SharedSettings(node);
    this.confirmers = new Confirmers(node, this);
    this.guard = new LeaseGuard(node);
    this.writeFreeze = new WriteFreeze(node, this.guard);
    this.identity = new Identity(node);
    this.grants = new Grants(node.world, this.identity);
    this.cleanStop = new CleanStop(node, this.identity);
    this.standing = new Standing(node);
    this.rollback = node.replication.rollback;
    this.localOverrides = new LocalOverrides(node);
    this.groupLease = new GroupLease(node, this.guard);
    this.connect = connectAsSet(node.settings.values, networkOf(node.world));
  }

  /** Called before the node listens. @throws CacheError FILE_FAILED */
  readFiles(): void {
    this.identity.read();
    this.grants.read();
    this.node.moves!.expectRulesOf(this.lastView);
  }

  /** Connects to the config servers. Called after the data were loaded from disk. */
  start(): void {
    const { settings, world } = this.node;
    const servers = settings.values['config-servers'].map(addressOf);
    if (settings.values['replicaof'].length > 0) {
      world.log('notice', "'replicaof' is ignored: the config servers decide whose replica this node is");
      settings.set('replicaof', ['no', 'one'], 'client');
    }
    this.cleanStop.read();
    this.standing.read();
    world.log('notice', 'Waiting for the config servers to assign a role to this node');
    if (isFailpointOn('pending-serves')) this.guard.renewed(world.clock.monotonicMs(), FAILPOINT_LEASE_MS, 0);
    if (this.identity.directory === null && !this.node.moves!.hasKeys) this.identity.bind('', GROUP_NONE);
    this.cancelTick = everyUnlessCalm(
      world.timers,
      TICK_MS,
      (elapsedMs) => this.tick(elapsedMs),
      () => this.isCalm,
    );
    this.link = new ViewLink(world, servers, this, this.connect);
    settings.onChange('config-servers', (addresses) => this.link?.useServers(addresses.map(addressOf)));
    if (settings.values['group'] > 0) this.joinRequest = new JoinRequest(this.node, this, this.link);
    this.link.start();
    this.node.moves!.start();
  }

  stop(): void {
    this.cancelTick?.();
    if (this.link !== null) this.sharedSettings.store();
    this.groupLease.close();
    this.guard.closeUnacknowledged();
    this.writeFreeze.end();
    this.node.moves!.stop();
    this.link?.stop(null, () => undefined);
  }

  /**
   * Whether the node must not serve replicas yet, because no config server has confirmed that its data are those of a
   * group.
   */
  get isPending(): boolean {
    return this.waitsForRole && !isFailpointOn('pending-serves');
  }

  /** The writes that were last discarded since the start; null if there were none. */
  get lastDemotion(): Demotion | null {
    return this.rollback.last;
  }

  /** Whether the config servers count this replica as out of sync. */
  get isBehind(): boolean {
    return this.node.world.clock.monotonicMs() < this.behindUntilMs;
  }

  /** How many replicas the group of this node has in the view. */
  get replicaCount(): number {
    return (this.newestView?.group(this.group)?.members.length ?? 1) - 1;
  }

  /** Address of the connected config server; null if none is connected. */
  get configServer(): string | null {
    return this.link?.connectedTo ?? null;
  }

  /** Why the last config server has failed; '' while one answers. */
  get configFailure(): string {
    return this.link?.lastFailure ?? '';
  }

  /** Sends a request to the config servers. Returns false if none is connected; `answered` is not called then. */
  ask(words: Words, answered: ReplyHandler): boolean {
    return this.link?.ask(words, answered) ?? false;
  }

  renewNow(): void {
    this.link?.renewNow();
  }

  private get isCalm(): boolean {
    return this.link!.isCalm && (this.isAtRest() || (this.duty === 'serve' && this.replicasAwaitedMs === 0));
  }

  private tick(elapsedMs: number): void {
    const { identity } = this;
    const nowMs = this.node.world.clock.monotonicMs();
    this.node.states.outageNote = this.link?.outageNote ?? '';
    this.guard.checkLease(nowMs);
    if (this.replicasAwaitedMs > 0) this.awaitReplicas(this.replicasAwaitedMs - elapsedMs);
    this.groupLease.tick(nowMs, identity.node);
    this.joinRequest?.tick(nowMs);
    this.standing.review(this.duty === 'serve' || this.node.replication.replicaRole.isConnected);
    if (this.duty === 'wait') this.node.replication.replicaRole.dropStalledLoad();
    this.storeInMs -= elapsedMs;
    if (this.storeInMs <= 0) this.store();
    // A node that has never been in a group has no reason to stay with its first config servers.
    if (identity.cluster === '' && identity.group === GROUP_NONE && this.link!.foreignCluster !== '') this.forget();
  }

  /** The node may get a directory at any time, so this is repeated. */
  private store(): void {
    this.storeInMs = STORE_EVERY_MS;
    this.identity.store(this.newestView);
    this.grants.storeIfDue();
    this.sharedSettings.review();
  }

  // ── identity ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** The newest view, which may be from before a restart. */
  get lastView(): ClusterView | null {
    return this.newestView ?? this.identity.formerView;
  }

  /** Why this node takes no role from its config servers; else ''. */
  get identityError(): string {
    const foreign = this.link?.foreignCluster ?? '';
    return foreign === '' ? this.refusedDuty : `its config servers belong to another cluster (${foreign})`;
  }

  /** The commands with which a replica checks the server at this address. */
  expectationOf({ host, port }: MasterAddress): string[][] {
    return this.lastView === null ? [] : expectationOf(this.lastView, `${host}:${port}`);
  }

  /** Leaves cluster and group, so that any config servers can give this node any role. The keys stay until then. */
  forget(): void {
    this.node.world.log('warning', 'This node has a new identity, and belongs to no cluster');
    this.leaveGroup('');
    this.ignoreBeforeMs = this.node.world.clock.monotonicMs();
    this.viewVersion = -1;
    this.newestView = this.doubtedView = null;
    this.link?.startOver();
  }

  /** Makes a former member, whose keys are deleted, a new node of its cluster. */
  startAfresh(): void {
    this.leaveGroup(this.identity.cluster);
    this.waitsForRole = true;
  }

  private leaveGroup(cluster: string): void {
    this.guard.resign();
    this.setTenure(null);
    this.endConfirming();
    this.identity.renew(cluster);
    this.identity.store(null);
    this.grants.forget();
    this.group = GROUP_NONE;
    this.epoch = 0;
    this.refusedDuty = '';
  }

  /** Binds the data to the cluster and group of a duty. Returns false if they belong to another group. */
  private acceptsGroup({ cluster = this.identity.cluster, epoch, group }: ServerLeaseAnswer): boolean {
    const { grants, identity } = this;
    const isOther = identity.group !== GROUP_NONE && group !== identity.group;
    // An operator has removed this process from its group, and then added it to another.
    const isMoved = this.duty === 'unassigned' && !this.waitsForRole;
    if (isOther && !isMoved && this.node.moves!.hasKeys && !isFailpointOn('identity-ignored')) {
      this.refusedDuty = `it has the data of group ${identity.group} and its address is in group ${group}`;
      this.warnOnce(`This node takes no role: ${this.refusedDuty}. After SLOTCACHE FORGET it takes any`);
      return false;
    }
    if (isOther) grants.forget();
    this.refusedDuty = '';
    if (identity.bind(cluster, group)) identity.store(this.newestView);
    grants.learn(epoch, true);
    return true;
  }

  /** The config servers may take this node for a wrong one. If it has nothing to lose, it takes any role. */
  private countUnassigned(): void {
    const { identity, node } = this;
    if (!this.waitsForRole || identity.group === GROUP_NONE || node.moves!.hasKeys) return;
    // A node that joins by itself must keep its identity until it is told to start afresh, unless it is a member.
    if (this.joinRequest?.isOutsider === true) return;
    this.unassignedAnswers++;
    if (this.unassignedAnswers >= UNASSIGNED_ANSWERS_MAX) this.leaveGroup(identity.cluster);
  }

  // ── ViewFollower ─────────────────────────────────────────────────────────────────────────────────────────────

  get runId(): string {
    return this.node.runId;
  }

  knownVersion(): number {
    return this.newestView?.version ?? -1;
  }

  knownCluster(): string {
    return this.identity.cluster || (this.newestView?.cluster ?? '');
  }

  password(): string {
    return this.node.settings.values['config-password'];
  }

  isAtRest(): boolean {
    if (this.duty === 'unassigned') return this.identity.group === GROUP_NONE && this.joinRequest === null;
    const isServing = this.newestView?.group(this.group)?.state === 'serving';
    return this.duty === 'follow' && isServing && this.node.replication.replicaRole.isConnected;
  }

  introduction(): null {
    return null;
  }

  /**
   * A new view. What it means for this node comes with the answer to the next renewal, so the node renews its lease at
   * once. The exception is a change of master in its own group that has just begun: this node has nothing to do before
   * that ends, and the leader waits for the renewals of the proxies, which should not queue behind this one.
   */
  view(view: ClusterView): void {
    this.doubtedView = this.isOutdated(view) ? view : null;
    if (this.doubtedView !== null) return;
    const { version } = view;
    const state = view.group(this.group)?.state ?? 'serving';
    this.viewVersion = Math.max(this.viewVersion, version);
    const before = this.newestView?.group(this.group) ?? null;
    const homes = this.newestView?.databases.signature ?? '';
    if (version > this.knownVersion()) this.newestView = view;
    // New homes put the next keys elsewhere. A recovery from the view before would not find them, so this cannot wait.
    if (this.newestView!.databases.signature !== homes) this.identity.store(this.newestView);
    this.sharedSettings.follow();
    this.localOverrides.review();
    this.node.replication.quorumChanged();
    if (hasMasterRestarted(before, this.newestView!.group(this.group))) this.node.replication.replicaRole.reconnect();
    if (before !== null && this.node.isReplica && mayHaveFailedOver(before, this.newestView!.group(this.group)))
      this.node.broker.closeSubscribers(AT_CHANNELS | AT_SHARDS, 'the master of this node was lost');
    this.grants.learn(view.group(this.identity.group)?.epoch ?? 0, false);
    this.groupLease.follow(this.tenure, this.newestView);
    this.storeInMs = Math.min(this.storeInMs, STORE_AFTER_VIEW_MS);
    this.node.proxySessions.follow(this.newestView!, this.group);
    this.node.moves!.review();
    this.link?.viewInForce(version, state === 'serving');
  }

  /**
   * After a loss of power, a config server has an older view until a leader is elected. That must not replace the view and
   * the settings in the files of this node, unless the leader has no newer one either.
   */
  private isOutdated({ cluster, version }: ClusterView): boolean {
    const { formerView } = this.identity;
    if (this.newestView !== null || formerView?.cluster !== cluster) return false;
    return version < Math.min(Math.max(formerView.version, this.sharedSettings.version), this.leaderVersion);
  }

  renewed(sentMs: number, arrivedMs: number, reply: readonly Reply[]): void {
    const answer = readServerAnswer(reply);
    if (answer === null) {
      this.warnOnce('A config server sent an invalid answer to a lease renewal');
      return;
    }
    this.answeredMs = arrivedMs;
    this.leaderVersion = answer.viewVersion;
    if (this.doubtedView !== null) this.view(this.doubtedView);
    if (answer.clusterMs !== undefined) this.node.clusterClock?.agree(answer.clusterMs, sentMs, arrivedMs);
    this.behindUntilMs = answer.isBehind === true ? arrivedMs + BEHIND_MS : -Infinity;
    this.guard.answered(sentMs);
    this.consider(answer, sentMs, arrivedMs);
    this.localOverrides.review();
    if (answer.viewVersion <= this.node.moves!.view.version) this.node.moves!.viewConfirmed(sentMs);
  }

  private consider(answer: ServerLeaseAnswer, sentMs: number, arrivedMs: number): void {
    const { isReplica, suspension, tasks, world } = this.node;
    if (answer.viewVersion < this.viewVersion || sentMs < this.ignoreBeforeMs) return this.guard.checkLease(arrivedMs);
    const mayChangeRole = answer.duty === 'follow' || isReplica || this.waitsForRole;
    this.deferred = null;
    if (!suspension.isActive || !mayChangeRole) return this.applyAnswer(answer, sentMs, arrivedMs);
    // The role cannot change in the middle of a script, but the lease ends at once.
    this.viewVersion = answer.viewVersion;
    this.guard.resign();
    this.deferred = () => this.consider(answer, sentMs, world.clock.monotonicMs());
    tasks.outsideScripts(this.runDeferred);
  }

  private applyAnswer(answer: ServerLeaseAnswer, sentMs: number, arrivedMs: number): void {
    this.viewVersion = answer.viewVersion;
    if (answer.duty !== 'unassigned' && !this.acceptsGroup(answer)) return this.guard.resign();
    if (answer.group !== this.group) {
      this.guard.closeUnacknowledged();
      this.endConfirming();
      if (this.newestView !== null) this.node.proxySessions.follow(this.newestView, answer.group);
    }
    if (answer.epoch !== this.epoch || answer.group !== this.group) this.setTenure(null);
    this.group = answer.group;
    this.epoch = answer.epoch;
    this.setDuty(answer.duty);
    // Before the lease, under which waiting commands and the removal of leftovers go on.
    this.node.moves!.review();
    if (answer.duty === 'serve') {
      this.serve();
      this.setTenure(this.tenure ?? answer);
      this.confirmers.follow(answer);
      this.guard.renewed(sentMs, answer.leaseMs, arrivedMs);
    } else if (answer.duty === 'follow') {
      this.follow(answer);
    } else if (answer.duty === 'unassigned') {
      this.guard.resign();
      this.countUnassigned();
    }
    this.guard.checkLease(arrivedMs);
  }

  /** No reply that still waits for replicas may leave. */
  private endConfirming(): void {
    this.node.quorum?.giveUp();
    this.node.heldMessages.drop('this node is no longer a master');
    this.confirmers.forget();
    this.node.replication.updateStates();
  }

  private setTenure(tenure: Tenure | null): void {
    this.tenure = tenure;
    this.groupLease.follow(tenure, this.newestView);
  }

  private setDuty(duty: Duty): void {
    if (duty === this.duty) return;
    this.duty = duty;
    const what =
      duty === 'unassigned'
        ? 'none, because this node is in no group'
        : `${duty}, in group ${this.group}, epoch ${this.epoch}`;
    this.node.world.log('notice', `Duty from the config servers: ${what}`);
    this.onDuty();
  }

  private warnOnce(warning: string): void {
    if (warning !== this.lastWarning) this.node.world.log('warning', warning);
    this.lastWarning = warning;
  }

  // ── roles ────────────────────────────────────────────────────────────────────────────────────────────────────

  private serve(): void {
    const { replication } = this.node;
    if (replication.isReplica) replication.promote();
    else if (this.waitsForRole) replication.resumeAsMaster();
    this.waitsForRole = false;
  }

  private follow({ epoch, forkOffset, forkStream, host, port }: Successor): void {
    const { replication } = this.node;
    const { master } = replication;
    this.rollback.fork = { epoch, forkOffset, forkStream };
    if (master !== null && master.host === host && master.port === port) return;
    if (master !== null) {
      replication.follow({ host, port });
      return;
    }
    const frozen = this.writeFreeze.last;
    if (frozen?.epoch === epoch && forkStream === replication.history.id && forkOffset >= frozen.offset) {
      if (replication.fixedQuorum === 0) this.node.quorum?.confirm(frozen.offset);
      this.guard.releaseReplies(this.node.sessions.values(), this.node.clusterClients !== null);
    }
    this.guard.resign();
    const { discardedBytes, file, successorPosition } = this.rollback.saveWrites();
    if (discardedBytes > 0 && file === '' && isFailpointOn('lost-writes-block-demotion')) return;
    replication.follow({ host, port }, false, successorPosition);
  }

  /**
   * This node has granted a lease to the master with this node id. If no config server can tell it to follow that master,
   * after a restart or a failover that it has missed, it does so by itself.
   */
  grantedTo(masterNode: string, fork: Omit<Successor, 'host' | 'port'>): void {
    const { identity, node } = this;
    const isOutage = node.world.clock.monotonicMs() - (this.answeredMs ?? node.startedMs) >= OUTAGE_MS;
    const lacksRole = this.waitsForRole || fork.epoch > this.epoch || this.duty === 'wait';
    const master = this.lastView?.group(identity.group)?.members.find((member) => member.node === masterNode);
    if (this.link === null || !isOutage || !lacksRole || master === undefined || fork.epoch < this.epoch) return;
    this.group = identity.group;
    this.epoch = fork.epoch;
    this.setDuty('follow');
    this.follow({ ...fork, host: master.host, port: master.port });
  }

  /** Called after every change of role, also by REPLICAOF or FAILOVER. */
  roleChanged(): void {
    this.ignoreBeforeMs = this.node.world.clock.monotonicMs();
    this.waitsForRole = false;
    this.node.tasks.betweenCommands(() => this.node.moves!.review());
    if (!this.node.replication.isReplica) {
      this.guard.awaitFirstLease();
      this.awaitReplicas(this.node.settings.values['write-quorum-timeout']);
      return;
    }
    this.guard.resign();
    this.setTenure(null);
    this.endConfirming();
    this.writeFreeze.end();
  }

  /** The replicas of a new master are about to connect, so writes that need them wait instead of being refused. */
  private awaitReplicas(leftMs: number): void {
    const { lacksReplicas, quorumRefusal } = this.node.states;
    this.replicasAwaitedMs = lacksReplicas || quorumRefusal !== null ? leftMs : 0;
    this.node.setWritePause(this, this.replicasAwaitedMs > 0);
  }

  /**
   * Compares the epoch that a client sent with that of this node. Returns why the client must not be served; null if
   * it may be.
   */
  checkEpoch(group: number, epoch: number): string | null {
    // Its data may be older than those of its replicas, or include slots that have left the group.
    if (this.isPending) return 'this server has no role yet';
    if (this.group >= 0 && group !== this.group) return `this server is in group ${this.group}, not ${group}`;
    if (epoch < this.epoch) return `the epoch of group ${this.group} is ${this.epoch}, not ${epoch}`;
    if (epoch > this.epoch) {
      this.guard.suspend();
      this.renewNow();
    }
    return null;
  }
}
