/**
 * ClusterClients: lets clients of Redis Cluster use this node without a proxy. It exists only in a cluster with
 * `cluster-clients`.
 *
 * It is no fence. The lease and the slot gate protect the data as they do for any client, and this class turns what they
 * would refuse into what such a client understands:
 *
 *   the slot is of another group    MOVED. During a hand-over the slot gate holds the command first, so ASK is never needed.
 *   this node is a replica          MOVED, except for reads after READONLY.
 *   the master is not certain       The command waits, and later gets CLUSTERDOWN. Reads do so too, because a client that
 *                                   only reads would never leave a replaced master.
 *
 * Only the members of a group wait for its master. At another node, the commands for healthy slots would wait too.
 */
import { ascii, AwakeClock } from '../../../base';
import {
  commands,
  FLAG_MAY_REPLICATE,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  type CommandArguments,
  type CommandSpec,
} from '../../../commands';
import { writeConfirmation } from '../../../parts/sessions';
import {
  clusterSlotOf,
  ClusterView,
  holdsCommands,
  isExternalPrimary,
  NO_HOME,
  slotContaining,
  type Group,
  type Member,
} from '../../../slots';
import type { DataNode } from '../data-node';
import { REACHES } from '../moves/command-slots';
import { NON_LOCAL_KEY } from '../../../parts/places';
import type { Session } from '../session';
import { endpointOf } from './endpoints';
import { ForwardedWaits } from './forwarded-waits';
import { MessageRelay } from './message-relay';
import { RedirectBackOff } from './redirect-back-off';
import { NO_KEY, SEVERAL_SLOTS, RequestSlots } from './request-slots';
import { refusalForClusterUser, shareUsers } from '../control/rights';

const WAIT_MS_MAX = 3000;
const REVIEW_GAP_MS_MAX = 500;
const MAY_WRITE = FLAG_WRITE | FLAG_MAY_REPLICATE;
const USES_KEYS = FLAG_WRITE | FLAG_READONLY | FLAG_RUNS_SCRIPT;
export const USES_DATA = USES_KEYS | FLAG_MAY_REPLICATE;
const SUNSUBSCRIBE = commands.byName('SUNSUBSCRIBE')!;
const SUBSCRIBES = commands.all.map(({ name }) => /^[PS]?SUBSCRIBE$/.test(name));
const IS_PLAIN = commands.all.map(({ flags, id }) => REACHES[id] === 'key' && (flags & USES_DATA) !== 0);

const CROSS_SLOTS = "CROSSSLOT Keys in request don't hash to the same slot";
const NOT_SERVED = 'CLUSTERDOWN Hash slot not served';
const NO_MASTER = 'CLUSTERDOWN The cluster is down: this group has no master with a lease';
const NO_GROUP = 'CLUSTERDOWN This node is in no group';
const CHANGING_SIDES = 'CLUSTERDOWN An import is changing sides';
const IMPORTING =
  "ERR the data are at the other server of an import; use a proxy until 'slotcache import' has switched";

/** The cluster client of Jedis sends a write again if it has no reply after 2 s, so the wait for replicas must end before that. */
const QUORUM_TIMEOUT_MS = 1500;

export class ClusterClients {
  view = ClusterView.empty;
  /** The group of this node, and its entry there. */
  group: Group | null = null;
  self: Member | null = null;
  /** The commands with data that were not refused or redirected here. */
  commandCount = 0;
  readonly messages: MessageRelay;
  readonly waits: ForwardedWaits;
  private readonly slots = new RequestSlots();
  private readonly backOff: RedirectBackOff;
  private readonly clock: AwakeClock;
  private importRefusal: string | null = null;
  private waitsSinceMs: number | null = null;
  private isAnyHeld = false;

  constructor(private readonly node: DataNode) {
    this.clock = new AwakeClock(node.world.clock, REVIEW_GAP_MS_MAX);
    this.backOff = new RedirectBackOff(node.world, () => node.pauses.resumeAll());
    this.messages = new MessageRelay(node, this);
    this.waits = new ForwardedWaits(node);
    if (node.settings.sourceOf('write-quorum-timeout') === 'default')
      node.settings.derive('write-quorum-timeout', QUORUM_TIMEOUT_MS);
  }

  stop(): void {
    this.messages.stop();
    this.waits.disconnect();
  }

  /** Must be called when the view, the role or the duty has changed, and several times a second. Not while a script runs. */
  review(view: ClusterView, groupId: number): void {
    const { node } = this;
    const group = view.group(groupId);
    const isNew = view !== this.view || group !== this.group;
    if (isNew) this.follow(view, group);
    this.clock.nowMs();
    this.messages.tick();
    this.waits.tick();
    if (!this.isUnsettled) this.waitsSinceMs = null;
    if (this.isAnyHeld) node.pauses.resumeAll();
    this.isAnyHeld = false;
    if (!isNew && (node.isReplica || node.states.leaseRefusal === null)) return;
    for (const session of node.sessions.values()) {
      const { isApplication, parked } = session;
      if (isApplication && parked !== null && this.obstacleOf(session, parked.spec, parked.args) !== null)
        this.sendsOn(session);
    }
  }

  /** Lets the blocked command of a cluster client pass all checks again. Returns false if there is none. */
  sendsOn(session: Session): boolean {
    if (!session.isApplication || session.parked === null || REACHES[session.parked.spec.id] === 'nothing')
      return false;
    session.restartBlocked();
    return true;
  }

  /** Whether the command of a cluster client must wait. */
  holds(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    if (this.backOff.holds(session)) return true;
    if (!this.isUnsettled || !session.authenticated) return false;
    const obstacle = this.obstacleOf(session, spec, args);
    if (obstacle !== NO_MASTER && obstacle !== CHANGING_SIDES) return false;
    this.waitsSinceMs ??= this.clock.nowMs();
    this.isAnyHeld = true;
    return this.isPatient;
  }

  /** The error reply for a command of a cluster client that does not wait; null if it may go on to the other checks. */
  reasonAgainst(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    const { node } = this;
    // The slot gate has just looked at the key, so the usual command is not hashed again.
    const isUsual =
      IS_PLAIN[spec.id] &&
      session.transaction === null &&
      node.slotGate?.hasObstacle !== true &&
      this.importRefusal === null &&
      this.isMaster;
    const reason = isUsual
      ? null
      : (refusalForClusterUser(node.users, session, spec, args) ?? this.obstacleOf(session, spec, args));
    if (reason === null && (spec.flags & USES_DATA) !== 0) this.commandCount++;
    if (reason?.startsWith('MOVED ') === true) this.backOff.redirected(session);
    return reason;
  }

  /** A script that declares no key is not redirected, so it could read old or missing data at a replica unasked. */
  reasonInScript(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    if (!this.node.isReplica || !session.isApplication || (spec.flags & FLAG_READONLY) === 0) return null;
    const isRefused = !this.mayReadCopy(session, spec, args) && this.slots.of(session, spec, args, true) !== NO_KEY;
    return isRefused ? `${NON_LOCAL_KEY}: this is a replica, so declare the key` : null;
  }

  /** A whole database has all slots of Redis Cluster in one group. */
  ownerOf(database: number, clusterSlot: number): Group | null {
    return this.view.ownerOf(this.view.databases.slotOf(database, slotContaining(clusterSlot)));
  }

  private get isMaster(): boolean {
    const { controlPlane, isReplica } = this.node;
    return !isReplica && controlPlane!.guard.wasHeld;
  }

  /** Whether this node is a replica that can name its master. If the link has just broken, a failover may be about to begin. */
  private get knowsMaster(): boolean {
    const { group, node, self } = this;
    if (!node.isReplica || group?.state !== 'serving' || group.master === self) return false;
    return !this.hasLostLink || !this.isPatient;
  }

  private get hasLostLink(): boolean {
    const { linkState, wasConnected } = this.node.replication.replicaRole;
    return wasConnected && linkState === 'connect';
  }

  private get isUnsettled(): boolean {
    return this.importRefusal === CHANGING_SIDES || (!this.isMaster && (this.hasLostLink || !this.knowsMaster));
  }

  private get isPatient(): boolean {
    return this.waitsSinceMs === null || this.clock.nowMs() - this.waitsSinceMs < WAIT_MS_MAX;
  }

  private obstacleOf(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    const { importRefusal, view } = this;
    if (importRefusal !== null && ((spec.flags & USES_DATA) !== 0 || SUBSCRIBES[spec.id])) return importRefusal;
    if (spec.name === 'SWAPDB') return 'ERR SWAPDB is not allowed in cluster mode; send it to a proxy';
    const queued = spec.name === 'EXEC' ? session.transaction : null;
    const isChannel = queued === null ? spec.family === 'pubsub' : (queued.flags & USES_KEYS) === 0;
    const database = isChannel ? 0 : session.database.index;
    const slot = this.slots.of(session, spec, args, view.databases.homeOf(database) !== NO_HOME);
    if (slot === NO_KEY) return this.group === null && SUBSCRIBES[spec.id] ? NO_GROUP : null;
    if (slot === SEVERAL_SLOTS) return CROSS_SLOTS;
    const owner = this.ownerOf(database, slot);
    if (owner === null) return NOT_SERVED;
    if (owner === this.group) {
      if (isChannel || this.isMaster || this.mayReadCopy(session, spec, args)) return null;
      if (!this.knowsMaster) return NO_MASTER;
    }
    const { host, port } = endpointOf(this.node, session, owner.master!);
    return `MOVED ${slot} ${host}:${port}`;
  }

  private mayReadCopy(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    const { replication, scripting } = this.node;
    const { isReplica, replicaRole } = replication;
    // A replica that waits for its data would answer with misses.
    if (!session.acceptsReplica || !isReplica || !replicaRole.hasCopy) return false;
    // After MOVED, ioredis chooses among the listed replicas again. So an old copy serves until the view leaves it out.
    if (replicaRole.isLeftBehind && this.self?.health !== undefined) return false;
    // As in Redis, a script without flags runs here and fails at its first write. But a client may still take this node for
    // the master, and a planned switch must cause no error.
    const refused = this.waits.serves(session) ? MAY_WRITE : FLAG_WRITE;
    if (spec.name === 'EXEC') return (session.transaction!.flags & refused) === 0;
    return (((spec.flags & FLAG_RUNS_SCRIPT) === 0 ? spec.flags : scripting.flagsOf(spec, args)) & refused) === 0;
  }

  private follow(view: ClusterView, group: Group | null): void {
    const { group: groupBefore, node, view: before } = this;
    const { dualWrite } = view;
    const wasImporting = this.importRefusal === IMPORTING;
    this.view = view;
    this.group = group;
    this.self = group?.members.find((member) => member.node === node.controlPlane!.identity.node) ?? null;
    this.slots.follow(view);
    this.messages.follow();
    if (holdsCommands(dualWrite)) this.importRefusal = CHANGING_SIDES;
    else this.importRefusal = dualWrite !== null && isExternalPrimary(dualWrite) ? IMPORTING : null;
    if (group?.epoch !== groupBefore?.epoch) this.waitsSinceMs = null;
    if (before === ClusterView.empty && !node.settings.values['cluster-clients'])
      node.world.log(
        'warning',
        "Set 'cluster-clients yes': else this node answers with misses when it starts without files",
      );
    if (before === ClusterView.empty || String(view.users) !== String(before.users)) shareUsers(node, view);
    const hasLostKeys =
      (this.importRefusal === IMPORTING && !wasImporting) ||
      view.databases.signature !== before.databases.signature ||
      (groupBefore !== null && before.slotsOf(groupBefore.id).some((slot) => view.ownerOf(slot) !== group));
    // This node will not see the changes of those keys.
    if (hasLostKeys) node.tracing.tracking.invalidateAll();
    for (const session of node.sessions.values())
      if (session.isApplication && session.isSubscriber) this.reviewSubscriber(session);
  }

  /** As in Redis, a client learns from a SUNSUBSCRIBE that it has not sent that it must subscribe at another node. */
  private reviewSubscriber(session: Session): void {
    const { broker, pushes } = this.node;
    if (this.group === null || this.importRefusal === IMPORTING) return session.kill();
    for (const name of session.subscriptions!.shard) {
      if (this.ownerOf(0, clusterSlotOf(ascii(name), 0, name.length)) === this.group) continue;
      broker.unsubscribe(session, 'shard', name);
      const push = pushes.to(session);
      if (push !== null) writeConfirmation(push, SUNSUBSCRIBE, name, session.subscriptions?.countFor('shard') ?? 0);
    }
  }
}
