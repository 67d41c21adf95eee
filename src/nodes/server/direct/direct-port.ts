/**
 * DirectPort: serves clients of Sentinel like one Redis, at `direct-port` and `direct-tls-port`, while this node has all
 * keys of the cluster. The proxies name these ports only while they are open (proxy/discovery/direct-name.ts).
 *
 * Such a client understands no redirection. The only way to send it elsewhere is to close it, and to refuse its next
 * connection. So the node has one of three verdicts:
 *
 *   serve    Its group has all slots, and none is about to leave. It is the master with a lease, or a replica with a copy.
 *   wait     It cannot tell yet, as in a change of master. Commands wait, and after a while the verdict is `leave`.
 *   leave    The clients are *dismissed*, and the ports close.
 *
 * No further write of a dismissed client runs. It gets the replies to the earlier ones, and is closed a moment later. So
 * it may send all unanswered commands again. A node whose role changes dismisses its clients too, as Sentinel would.
 *
 * A master dismisses before it confirms the view of an import, and before it exports a slot, so neither needs a further
 * fence. A replica may be cut off from the config servers. Therefore the master also puts a note into its stream, ahead of
 * any change of keys, after which a replica serves only if the config servers confirm its view.
 */
import { FLAG_READONLY, type CommandArguments, type CommandSpec } from '../../../commands';
import { Listeners, type Connection, type ConnectionHandler } from '../../../net';
import { User } from '../../../parts/acl';
import { DIRECT_NOTICE_MS, directGroupOf, type DirectPorts } from '../../../parts/views';
import { ClusterView, type Group } from '../../../slots';
import { VIEW_NOTE } from '../../../storage';
import type { DataNode } from '../data-node';
import { REACHES } from '../moves/command-slots';
import { writeNote } from '../moves/notes';
import type { Session } from '../session';
import { USES_DATA } from '../cluster-clients/cluster-clients';
import { EventsSetting } from './events-setting';
import { JointUses } from './joint-uses';
import { refusalForClusterUser, shareUsers } from '../control/rights';

const WAIT_MS_MAX = 3000;
/** A dismissed client has so long to take its last replies, and to read the keys that it watches. */
const LINGER_MS = 5000;
/** The ports stay closed for so long after a move or an import, because the next attempt may follow. */
const QUIET_MS = 3000;
const LISTEN_AGAIN_MS = 5000;
const WATCH_LOST = 'TRYAGAIN this server no longer has this role; send UNWATCH, and begin again';
const NO_PORTS = { port: 0, 'tls-port': 0, unixsocket: '' };

export class DirectPort {
  /** The commands with data that were not refused here. */
  commandCount = 0;
  isServing = false;
  private view = ClusterView.empty;
  private listening: 'no' | 'soon' | 'yes' = 'no';
  /** When the first move began; null while there is none. */
  private movesSinceMs: number | null = null;
  private waitsSinceMs: number | null = null;
  private opensFromMs = -Infinity;
  /** How many questions to the config servers about the view are unanswered. */
  private doubts = 0;
  private hasWarnedReplicas = false;
  /** Whether the user `default` of the cluster has no password. */
  private isOpenToAll = false;
  private lastFailure = '';
  /** The dismissed clients that have kept their WATCH for longer than LINGER_MS. */
  private readonly overdue = new WeakSet<Session>();
  private readonly sockets: Listeners;
  private readonly uses: JointUses;
  private readonly events: EventsSetting;

  /** @param admit makes the session of a new connection, or refuses it */
  constructor(
    private readonly node: DataNode,
    admit: (connection: Connection) => ConnectionHandler,
  ) {
    this.uses = new JointUses(node);
    this.events = new EventsSetting(node);
    this.sockets = new Listeners(node.world, admit);
    const { 'direct-tls-cert-file': certificate, 'direct-tls-key-file': key } = node.settings.values;
    if (certificate !== '') this.sockets.identity = { 'tls-cert-file': certificate, 'tls-key-file': key };
  }

  get ports(): DirectPorts {
    const { values } = this.node.settings;
    return { plain: values['direct-port'], tls: values['direct-tls-port'], isOpen: this.listening === 'yes' };
  }

  get clients(): Session[] {
    return [...this.node.sessions.values()].filter(({ closing, isAtDirectPort }) => isAtDirectPort && !closing);
  }

  stop(): void {
    this.listening = 'no';
    void this.sockets.close();
  }

  /** Must be called when the view, the role or the duty has changed, and several times a second. Not while a script runs. */
  review(view: ClusterView, groupId: number): void {
    const { node } = this;
    const nowMs = node.world.clock.monotonicMs();
    if (view !== this.view) this.follow(view);
    if (view.moves.length === 0) this.movesSinceMs = null;
    if (view.moves.length > 0 || view.dualWrite !== null) this.opensFromMs = nowMs + QUIET_MS;
    const hadNotice = this.isServing && this.movesSinceMs !== null;
    const group = directGroupOf(view) ?? (this.givesNotice(nowMs) ? view.soleOwner : null);
    const hasAllSlots = group !== null && group.id === groupId;
    this.warnReplicas(hasAllSlots);
    // A proxy lets clients in without a password then, but this node would not.
    const asksForMore = this.isOpenToAll && node.requiresPassword();
    const verdict = hasAllSlots && !asksForMore ? this.verdictIn(group) : 'leave';
    const wasServing = this.isServing;
    this.isServing = verdict === 'serve';
    this.waitsSinceMs = verdict === 'wait' ? (this.waitsSinceMs ?? nowMs) : null;
    if (this.isServing && !wasServing) node.pauses.resumeAll();
    if (this.isServing && this.listening === 'no' && nowMs >= this.opensFromMs) void this.open();
    if (verdict === 'leave' || nowMs - (this.waitsSinceMs ?? nowMs) >= WAIT_MS_MAX) this.close(hadNotice);
    this.events.repeat();
  }

  /** Must be called when a replica may have missed the note of its master, and when it gets that note. */
  doubtView(): void {
    const moves = this.node.moves!;
    this.doubts++;
    if (this.node.isReplica) this.isServing = false;
    moves.confirmView(() => {
      this.doubts--;
      moves.review();
    });
  }

  /** Whether the next command of this client must wait. */
  holds({ isDismissed, watcher }: Session): boolean {
    const { controlPlane, isReplica } = this.node;
    if (isDismissed) return watcher === null;
    return !this.isServing || !(isReplica || controlPlane!.guard.wasHeld);
  }

  /** The error reply for a command that does not wait; null if it may go on to the other checks. */
  reasonAgainst(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    const refusal = refusalForClusterUser(this.node.users, session, spec, args);
    if (refusal !== null && !this.events.accepts(session, spec, args)) return refusal;
    if ((spec.flags & USES_DATA) !== 0) this.commandCount++;
    this.uses.note(session, spec, args);
    return null;
  }

  /**
   * Some clients read the role of a server only when they connect. One that has run no command yet has come for the new
   * master, so it stays there.
   */
  roleChanging(): void {
    const { clients, node } = this;
    this.dismiss(node.isReplica ? clients.filter(({ lastSpec }) => lastSpec !== null) : clients, DIRECT_NOTICE_MS);
  }

  /**
   * Answers the command of a dismissed client that has sent WATCH, unless it reads one key. Its EXEC fails, so that it
   * begins again with WATCH. If it were closed before, ioredis would send the rest on a connection that watches nothing.
   * So one that is overdue stays too, until its EXEC or its first error.
   */
  answersWatcher(session: Session, spec: CommandSpec): boolean {
    const { reply, transaction } = session;
    const { flags, id, name } = spec;
    const isOverdue = this.overdue.has(session);
    if (transaction?.queues(spec) === true) reply.queued();
    else if (name === 'EXEC') reply.nullArray();
    else if (/^(?:DISCARD|UNWATCH|WATCH)$/.test(name)) reply.ok();
    else if (name === 'MULTI' || name === 'QUIT') return false;
    else if (!isOverdue && (flags & FLAG_READONLY) !== 0 && REACHES[id] === 'key') return false;
    else {
      reply.error(WATCH_LOST);
      if (isOverdue) {
        this.closeLater(session, DIRECT_NOTICE_MS);
        this.killLater(session);
      }
    }
    if (name === 'EXEC' || name === 'DISCARD' || (name === 'UNWATCH' && transaction === null)) {
      session.endTransaction();
      session.closeWhenAnswered();
      this.killLater(session);
    }
    return true;
  }

  private dismiss(candidates: readonly Session[], noticeMs: number): void {
    const { pauses, world } = this.node;
    const clients = candidates.filter(({ isDismissed }) => !isDismissed);
    if (clients.length === 0) return;
    world.log('notice', `Sending ${clients.length} direct clients back to their Sentinels`);
    for (const session of clients) {
      session.isDismissed = true;
      if (session.parked !== null && REACHES[session.parked.spec.id] !== 'nothing') session.restartBlocked();
      if (session.watcher === null) this.closeLater(session, noticeMs);
      this.killLater(session);
    }
    pauses.resumeAll();
  }

  private killLater({ id }: Session): void {
    const { sessions, world } = this.node;
    world.timers.after(LINGER_MS, () => {
      const session = sessions.get(id);
      if (session?.watcher != null && !session.closing && !session.isSubscriber) this.overdue.add(session);
      else session?.kill();
    });
  }

  private closeLater(session: Session, delayMs: number): void {
    const { sessions, world } = this.node;
    const { id } = session;
    if (delayMs === 0) session.closeWhenAnswered();
    else world.timers.after(delayMs, () => sessions.get(id)?.closeWhenAnswered());
  }

  private follow(view: ClusterView): void {
    const { node, view: before } = this;
    this.view = view;
    if (before.groups.length > 0 && String(view.users) === String(before.users)) return;
    shareUsers(node, view);
    const user = view.users.map((line) => User.parse(line)).find(({ name }) => name === 'default');
    this.isOpenToAll = user !== undefined && user.acceptsAnyPassword && user.isEnabled;
  }

  /**
   * A move can wait, so the clients are served during the notice. Most are then closed between two commands, which a pool of
   * connections mends without an error.
   */
  private givesNotice(nowMs: number): boolean {
    const { moves, world } = this.node;
    const { dualWrite, heldMove } = this.view;
    if (!this.isServing || dualWrite !== null || heldMove !== null || this.view.moves.length === 0) return false;
    if (this.movesSinceMs === null) world.timers.after(DIRECT_NOTICE_MS + 1, () => moves!.review());
    this.movesSinceMs ??= nowMs;
    return nowMs - this.movesSinceMs < DIRECT_NOTICE_MS;
  }

  private verdictIn({ master, members }: Group): 'serve' | 'wait' | 'leave' {
    const { controlPlane, isReplica, moves, replication, states } = this.node;
    const self = members.find(({ node }) => node === controlPlane!.identity.node);
    if (self === undefined || moves!.isBehind || states.isLoading || isReplica === (self === master)) return 'wait';
    if (!isReplica) return controlPlane!.guard.wasHeld ? 'serve' : 'wait';
    const { hasCopy, isLeftBehind } = replication.replicaRole;
    if (isLeftBehind && self.health !== undefined) return 'leave';
    return hasCopy && this.doubts === 0 ? 'serve' : 'wait';
  }

  private warnReplicas(hasAllSlots: boolean): void {
    const { isKeyspaceFrozen, isReplica, journal } = this.node;
    if (hasAllSlots || isReplica) this.hasWarnedReplicas = false;
    if (hasAllSlots || isReplica || this.hasWarnedReplicas || isKeyspaceFrozen || !journal.isActive) return;
    this.hasWarnedReplicas = true;
    writeNote(journal, journal.selectedDatabase, VIEW_NOTE, String(this.view.version));
  }

  /** Another node of this machine may still have the ports, so a failure is no reason to stop. */
  private async open(): Promise<void> {
    const { node, ports } = this;
    this.listening = 'soon';
    try {
      await this.sockets.reopen(node.settings, { ...NO_PORTS, port: ports.plain, 'tls-port': ports.tls });
      if (this.listening === 'soon') this.listening = 'yes';
      this.lastFailure = '';
      node.world.log('notice', 'This node has all keys, so its direct port is open');
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.lastFailure) node.world.log('warning', `Direct clients must use a proxy: ${message}`);
      this.lastFailure = message;
      this.listening = 'no';
      this.opensFromMs = node.world.clock.monotonicMs() + LISTEN_AGAIN_MS;
    }
  }

  /** A client that has just been told this address still gets a connection, and is dismissed too. */
  private close(hadNotice: boolean): void {
    const { settings, world } = this.node;
    this.dismiss(this.clients, hadNotice ? 0 : DIRECT_NOTICE_MS);
    if (this.listening !== 'yes') return;
    this.listening = 'soon';
    world.timers.after(DIRECT_NOTICE_MS, () => {
      void this.sockets.reopen(settings, NO_PORTS);
      this.listening = 'no';
      this.dismiss(this.clients, 0);
    });
  }
}
