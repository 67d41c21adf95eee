/**
 * ControlPlaneClient: connects a data node to the config servers (`config-servers`), which decide its role. Such a
 * node is *managed*.
 *
 * A managed node starts *pending*: it loads its data from disk, and then accepts neither writes nor replicas until it
 * is told its duty. So a node that lost its data and starts empty cannot wipe its replicas, and a master that was
 * replaced while it was down cannot continue as master. The duty comes with each answer to a lease renewal
 * (views/lease-answer.ts), ten times a second.
 *
 * An answer may be late. It is ignored if it is based on an older view than the newest one known here, or if it was
 * requested before the last change of role. Otherwise a replica that has just been promoted could follow its former
 * master again.
 *
 * What a demoted master does with writes that the new master lacks: it saves them to a file (lost-writes.ts), and only
 * then becomes a replica, which discards them. Writes of clients run, and are acknowledged, only under a lease
 * (LeaseGuard).
 */
import { CacheError, isFailpointOn } from '../../base';
import { NO_KEYS, type Call } from '../../call';
import { addressOf, networkOf, type ReplyHandler } from '../../net';
import type { Reply } from '../../resp';
import type { ClusterView } from '../../slots';
import {
  connectAsSet,
  readServerAnswer,
  ViewLink,
  type Connect,
  type Duty,
  type ServerLeaseAnswer,
  type ViewFollower,
  type Words,
} from '../../views';
import type { DataNode } from '../data-node';
import { reasonOf } from '../persistence/paths';
import { LeaseGuard } from './lease-guard';
import { writeLostWrites, type Demotion } from './lost-writes';

/** The lease that the node grants itself under the failpoint `pending-serves`. */
const FAILPOINT_LEASE_MS = 3_600_000;

export class ControlPlaneClient implements ViewFollower {
  readonly kind = 'SERVER';
  readonly guard: LeaseGuard;
  readonly writeFreeze: WriteFreeze;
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
  /** The writes that were discarded by the last demotion since the start; null if there was none. */
  lastDemotion: Demotion | null = null;
  /** How connections to config servers are opened. A simulation replaces it. */
  connect: Connect;

  /** The node has not been told to be master or replica since it started. */
  private waitsForRole = true;
  /** Answers to renewals that were sent earlier are ignored (monotonic ms). */
  private ignoreBeforeMs = -Infinity;
  private lastWarning = '';
  private link: ViewLink | null = null;
  /** Applies the newest answer that has come while a script was suspended. */
  private deferred: (() => void) | null = null;
  private readonly runDeferred = (): void => this.deferred?.();

  constructor(private readonly node: DataNode) {
    this.guard = new LeaseGuard(node);
    this.writeFreeze = new WriteFreeze(node, this.guard);
    this.connect = connectAsSet(node.settings.values, networkOf(node.world));
  }

  /** Connects to the config servers. Called after the data were loaded from disk. */
  start(): void {
    const { settings, world } = this.node;
    const servers = settings.values['config-servers'].map(addressOf);
    if (settings.values['replicaof'].length > 0) {
      world.log('notice', "'replicaof' is ignored: the config servers decide whose replica this node is");
      settings.set('replicaof', ['no', 'one'], 'client');
    }
    world.log('notice', 'Waiting for the config servers to assign a role to this node');
    if (isFailpointOn('pending-serves')) this.guard.renewed(world.clock.monotonicMs(), FAILPOINT_LEASE_MS, 0);
    this.guard.start();
    this.link = new ViewLink(world, servers, this, this.connect);
    settings.onChange('config-servers', (addresses) => this.link?.useServers(addresses.map(addressOf)));
    this.link.start();
    this.node.moves!.start();
  }

  stop(): void {
    this.guard.stop();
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

  /** Address of the connected config server; null if none is connected. */
  get configServer(): string | null {
    return this.link?.connectedTo ?? null;
  }

  /** Sends a request to the config servers. `answered` is not called if none is connected. */
  ask(words: Words, answered: ReplyHandler): void {
    this.link?.ask(words, answered);
  }

  renewNow(): void {
    this.link?.renewNow();
  }

  // ── ViewFollower ─────────────────────────────────────────────────────────────────────────────────────────────

  get runId(): string {
    return this.node.runId;
  }

  knownVersion(): number {
    return this.newestView?.version ?? -1;
  }

  password(): string {
    return this.node.settings.values['config-password'];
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
    const { version } = view;
    const state = view.group(this.group)?.state ?? 'serving';
    this.viewVersion = Math.max(this.viewVersion, version);
    if (version > this.knownVersion()) this.newestView = view;
    this.node.moves!.review();
    this.link?.viewInForce(version, state === 'serving');
  }

  renewed(sentMs: number, arrivedMs: number, reply: readonly Reply[]): void {
    const answer = readServerAnswer(reply);
    if (answer === null) {
      this.warnOnce('A config server sent an invalid answer to a lease renewal');
      return;
    }
    this.guard.answered(sentMs);
    this.consider(answer, sentMs, arrivedMs);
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
    if (answer.epoch !== this.epoch || answer.group !== this.group) {
      this.guard.closeUnacknowledged();
      this.group = answer.group;
      this.epoch = answer.epoch;
    }
    this.setDuty(answer.duty);
    // Before the lease, under which waiting commands and the removal of leftovers go on.
    this.node.moves!.review();
    if (answer.duty === 'serve') {
      this.serve();
      this.guard.renewed(sentMs, answer.leaseMs, arrivedMs);
    } else if (answer.duty === 'follow') {
      this.follow(answer);
    } else if (answer.duty === 'unassigned') {
      this.guard.resign();
    }
    this.guard.checkLease(arrivedMs);
  }

  private setDuty(duty: Duty): void {
    if (duty === this.duty) return;
    this.duty = duty;
    const what =
      duty === 'unassigned'
        ? 'none, because this node is in no group'
        : `${duty}, in group ${this.group}, epoch ${this.epoch}`;
    this.node.world.log('notice', `Duty from the config servers: ${what}`);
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

  private follow(answer: ServerLeaseAnswer): void {
    const { host, port } = answer;
    const { replication } = this.node;
    const { master } = replication;
    if (master !== null && master.host === host && master.port === port) return;
    if (master !== null) {
      replication.follow({ host, port });
      return;
    }
    this.guard.resign();
    // If saving fails, the next answer (a tenth of a second later) repeats the duty. Data are replaced only after the
    // writes were saved.
    if (this.saveLostWrites(answer))
      replication.follow({ host, port }, false, this.lastDemotion?.successorPosition ?? null);
  }

  /** Saves the writes that the new master lacks. Returns whether the node may become a replica now. */
  private saveLostWrites({ epoch, forkOffset, forkStream }: ServerLeaseAnswer): boolean {
    // A node that is new in a group has never been its master.
    if (forkStream === '' && this.waitsForRole) return true;
    try {
      this.lastDemotion = writeLostWrites(this.node, forkStream, forkOffset, epoch);
      return true;
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.warnOnce(`The writes that this node would lose as a replica cannot be saved: ${reasonOf(error)}`);
      return false;
    }
  }

  /** Called after every change of role, also by REPLICAOF or FAILOVER. */
  roleChanged(): void {
    this.ignoreBeforeMs = this.node.world.clock.monotonicMs();
    this.waitsForRole = false;
    this.node.tasks.betweenCommands(() => this.node.moves!.review());
    if (!this.node.replication.isReplica) {
      this.guard.awaitFirstLease();
      return;
    }
    this.guard.resign();
    this.writeFreeze.end();
  }

  /**
   * Compares the epoch that a client sent with that of this node. Returns why the client must not be served; null if
   * it may be.
   */
  checkEpoch(group: number, epoch: number): string | null {
    const { leftovers, moves } = this.newestView ?? {};
    // Without its group, a restarted node cannot hide the keys that it has of moving slots.
    if (this.group < 0 && this.node.moves!.hasKeys && (moves?.length !== 0 || leftovers?.length !== 0))
      return 'this server does not know its group yet';
    if (this.group >= 0 && group !== this.group) return `this server is in group ${this.group}, not ${group}`;
    if (epoch < this.epoch) return `the epoch of group ${this.group} is ${this.epoch}, not ${epoch}`;
    if (epoch > this.epoch) {
      this.guard.suspend();
      this.renewNow();
    }
    return null;
  }
}

/**
 * A master pauses all writes so that a replica can catch up and replace it (SLOTCACHE HOLD).
 *
 * While it lasts, nothing is added to the stream: no key expires and none is evicted. So the offset in the reply stays
 * the end of the stream. The master gives up its lease at once, and gets no other one while a change of master is
 * under way. So no write runs when the freeze ends by its timeout; a control plane that forgets to end it only costs
 * the clients that time. Afterwards paused commands run under a new lease, or are refused because this node is a
 * replica.
 */
export class WriteFreeze {
  private cancelEnd: (() => void) | null = null;

  constructor(
    private readonly node: DataNode,
    private readonly guard: LeaseGuard,
  ) {}

  /** Begins or extends the freeze for `durationMs`. Replies to `call` with the end of the stream: its id and offset. */
  begin(call: Call, durationMs: number): void {
    const { node } = this;
    const { replication } = node;
    const { session } = call;
    this.cancelEnd?.();
    this.cancelEnd = node.world.timers.after(durationMs, () => this.end());
    node.setWritePause(this, true);
    this.guard.lapse();
    call.block({
      ...NO_KEYS,
      timeoutMs: 0,
      replyTimeout: (reply) => {
        reply.array(2);
        reply.text(replication.history.id);
        reply.integer(replication.offset);
      },
    });
    node.tasks.betweenCommands(() => {
      // The request is itself a part of the stream. It comes now, so that held replies need not wait for the next one.
      replication.feeds.requestAcknowledgements();
      session.unblock(null);
    });
  }

  /** Ends the freeze, if there is one. */
  end(): void {
    this.cancelEnd?.();
    this.cancelEnd = null;
    this.node.setWritePause(this, false);
  }
}
