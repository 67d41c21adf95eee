/**
 * DirectPort: serves clients of Sentinel like one Redis, at `direct-port` and `direct-tls-port`, while this node has all keys
 * of the cluster. Read parts/views/direct-ports.ts first: it has the sequence of each change, here and in the proxies.
 *
 * Each review gives one of three verdicts:
 *
 *   serve    The group has all slots, and none is about to leave. This node is its master with a lease, or a replica with a copy
 *            that has not just been the master.
 *   wait     The node cannot tell yet, as in a change of master. Commands wait, and after WAIT_MS_MAX the node leaves.
 *   leave    The clients are dismissed, and the ports close.
 */
import type { CommandArguments, CommandSpec } from '../../../commands';
import { Listeners, type Connection, type ConnectionHandler } from '../../../net';
import { User } from '../../../parts/acl';
import { DIRECT_DELAYS, directGroupOf, type DirectPorts } from '../../../parts/views';
import { ClusterView, type Group } from '../../../slots';
import { VIEW_NOTE } from '../../../storage';
import type { DataNode } from '../data-node';
import { writeNote } from '../moves/notes';
import type { Session } from '../session';
import { USES_DATA } from '../cluster-clients/cluster-clients';
import { Dismissals } from './dismissals';
import { JointUses } from './joint-uses';
import { refusalForClusterUser, shareUsers } from '../control/rights';

const WAIT_MS_MAX = 3000;
/** The ports stay closed for this time after a move or an import, because the next attempt may follow. */
const QUIET_MS = 3000;
const LISTEN_AGAIN_MS = 5000;
const NO_PORTS = { port: 0, 'tls-port': 0, unixsocket: '' };

type Verdict = 'serve' | 'wait' | 'leave';

export class DirectPort {
  /** The number of commands with data that were not refused here. */
  commandCount = 0;
  isServing = false;
  readonly dismissals: Dismissals;
  private view = ClusterView.empty;
  /** The ports are `changing` while they open or close. */
  private portState: 'closed' | 'changing' | 'open' = 'closed';
  /** When this node, while it served, learned that slots move. It is null while none do. */
  private movesSinceMs: number | null = null;
  private waitsSinceMs: number | null = null;
  private mayOpenAtMs = -Infinity;
  /** Until this time, a proxy may have sent a client here because it takes this node for the master. */
  private passesForMasterUntilMs = -Infinity;
  /** The number of unanswered requests that the config servers confirm the view. */
  private pendingConfirmations = 0;
  /** Whether this master has written its note since its group last had all slots. */
  private hasWrittenNote = false;
  /** Whether the user `default` of the cluster has no password. */
  private isOpenToAll = false;
  private lastOpenError = '';
  private readonly sockets: Listeners;
  private readonly uses: JointUses;

  /** @param admit makes the session of a new connection, or refuses it */
  constructor(
    private readonly node: DataNode,
    admit: (connection: Connection) => ConnectionHandler,
  ) {
    this.dismissals = new Dismissals(node);
    this.uses = new JointUses(node);
    this.sockets = new Listeners(node.world, admit);
    const { 'direct-tls-cert-file': certificate, 'direct-tls-key-file': key } = node.settings.values;
    if (certificate !== '') this.sockets.identity = { 'tls-cert-file': certificate, 'tls-key-file': key };
  }

  get ports(): DirectPorts {
    const { values } = this.node.settings;
    return { plain: values['direct-port'], tls: values['direct-tls-port'], isOpen: this.portState === 'open' };
  }

  get clients(): Session[] {
    return [...this.node.sessions.values()].filter(({ closing, isAtDirectPort }) => isAtDirectPort && !closing);
  }

  stop(): void {
    this.portState = 'closed';
    void this.sockets.close();
  }

  /** Runs when the view, the role or the duty has changed, and several times a second, but never during a script. */
  review(view: ClusterView, groupId: number): void {
    const nowMs = this.node.world.clock.monotonicMs();
    if (view !== this.view) this.follow(view);
    if (view.moves.length === 0) this.movesSinceMs = null;
    if (view.moves.length > 0 || view.dualWrite !== null) this.mayOpenAtMs = nowMs + QUIET_MS;
    const hasServedOn = this.isServing && this.movesSinceMs !== null;
    if (this.mayServeOn && this.movesSinceMs === null) this.beginServingOn(nowMs);
    const servesOn = this.mayServeOn && nowMs - this.movesSinceMs! < DIRECT_DELAYS.serveOnMs;

    const group = servesOn ? view.soleOwner : directGroupOf(view);
    const hasAllSlots = group !== null && group.id === groupId;
    if (hasAllSlots || this.node.isReplica) this.hasWrittenNote = false;
    else this.writeNoteOnce();

    if (hasAllSlots && group.master!.node === this.node.controlPlane!.identity.node)
      this.passesForMasterUntilMs = nowMs + (view.settings['lease-ms'] ?? 0) + DIRECT_DELAYS.formerMasterMs;

    const verdict = hasAllSlots ? this.verdictIn(group, nowMs) : 'leave';
    if (verdict === 'wait') this.waitsSinceMs ??= nowMs;
    else this.waitsSinceMs = null;
    if (verdict === 'serve') this.serve(nowMs);
    else this.isServing = false;
    const hasWaitedTooLong = this.waitsSinceMs !== null && nowMs - this.waitsSinceMs >= WAIT_MS_MAX;
    if (verdict === 'leave' || hasWaitedTooLong) this.leave(hasServedOn ? 0 : DIRECT_DELAYS.closeMs);
    this.dismissals.dismissMisled();
  }

  /** A replica stops serving until its view is confirmed. This runs when it gets the note of its master, or may have missed it. */
  doubtView(): void {
    const moves = this.node.moves!;
    this.pendingConfirmations++;
    if (this.node.isReplica) this.isServing = false;
    moves.confirmView(() => {
      this.pendingConfirmations--;
      moves.review();
    });
  }

  /** Whether the next command of this client must wait. That of a dismissed client waits until the client is closed. */
  holds({ isDismissed, watcher }: Session): boolean {
    const { controlPlane, isReplica } = this.node;
    if (isDismissed) return watcher === null;
    // The lease may have ended since the last review.
    const lacksLease = !isReplica && !controlPlane!.guard.wasHeld;
    return !this.isServing || lacksLease;
  }

  /** The error reply for a command that does not wait; null if it may go on to the other checks. */
  reasonAgainst(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    const refusal = refusalForClusterUser(this.node.users, session, spec, args);
    if (refusal !== null) return refusal;
    if ((spec.flags & USES_DATA) !== 0) this.commandCount++;
    this.uses.note(session, spec, args);
    return null;
  }

  /** Runs just before the role changes. Some clients read the role only when they connect, so Sentinel closes them too. */
  roleChanging(): void {
    const isPromotion = this.node.isReplica;
    // A client that has run no command yet has come for the new master, so it stays there.
    const leaving = isPromotion ? this.clients.filter(({ lastSpec }) => lastSpec !== null) : this.clients;
    this.dismissals.dismiss(leaving, DIRECT_DELAYS.closeMs);
  }

  private follow(view: ClusterView): void {
    const before = this.view;
    this.view = view;
    const hasSameUsers = before.groups.length > 0 && String(view.users) === String(before.users);
    if (hasSameUsers) return;
    shareUsers(this.node, view);
    const user = view.users.map((line) => User.parse(line)).find(({ name }) => name === 'default');
    this.isOpenToAll = user !== undefined && user.acceptsAnyPassword && user.isEnabled;
  }

  /** Whether only a move ends the service, and that move has not begun to hand its slots over. */
  private get mayServeOn(): boolean {
    const { dualWrite, heldMove, moves } = this.view;
    return this.isServing && moves.length > 0 && heldMove === null && dualWrite === null;
  }

  private beginServingOn(nowMs: number): void {
    const { moves, world } = this.node;
    this.movesSinceMs = nowMs;
    // A timer may fire a millisecond early.
    world.timers.after(DIRECT_DELAYS.serveOnMs + 1, () => moves!.review());
  }

  /** @param group that of this node, which has all slots */
  private verdictIn({ master, members }: Group, nowMs: number): Verdict {
    const { controlPlane, isReplica, moves, replication, states } = this.node;
    // A proxy lets clients in without a password then, but this node would not.
    if (this.isOpenToAll && this.node.requiresPassword()) return 'leave';
    if (this.view.proxySettings.some(({ name, value }) => name === 'require-middleware' && value === 'yes'))
      return 'leave';
    const self = members.find(({ node }) => node === controlPlane!.identity.node);
    if (self === undefined || moves!.isBehind || states.isLoading) return 'wait';
    const isReplicaInView = self !== master;
    if (isReplica !== isReplicaInView) return 'wait';
    if (!isReplica) return controlPlane!.guard.wasHeld ? 'serve' : 'wait';
    if (nowMs < this.passesForMasterUntilMs) return 'leave';
    const { hasCopy, isLeftBehind } = replication.replicaRole;
    const isListedAsUnfit = self.health !== undefined;
    if (isLeftBehind && isListedAsUnfit) return 'leave';
    return hasCopy && this.pendingConfirmations === 0 ? 'serve' : 'wait';
  }

  /** Tells the replicas that the group no longer has all slots. If the stream takes no note now, a later review writes it. */
  private writeNoteOnce(): void {
    const { isKeyspaceFrozen, journal } = this.node;
    if (this.hasWrittenNote || isKeyspaceFrozen || !journal.isActive) return;
    this.hasWrittenNote = true;
    writeNote(journal, journal.selectedDatabase, VIEW_NOTE, String(this.view.version));
  }

  private serve(nowMs: number): void {
    const wasServing = this.isServing;
    this.isServing = true;
    if (!wasServing) this.node.pauses.resumeAll();
    if (this.isServing && this.portState === 'closed' && nowMs >= this.mayOpenAtMs) void this.open();
  }

  /** Another node of this machine may still have the ports, so a failure is no reason to stop. */
  private async open(): Promise<void> {
    const { node, ports } = this;
    this.portState = 'changing';
    try {
      await this.sockets.reopen(node.settings, { ...NO_PORTS, port: ports.plain, 'tls-port': ports.tls });
      // The node may have stopped meanwhile.
      if (this.portState === 'changing') this.portState = 'open';
      this.lastOpenError = '';
      node.world.log('notice', 'This node has all keys, so its direct port is open');
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.lastOpenError) node.world.log('warning', `Direct clients must use a proxy: ${message}`);
      this.lastOpenError = message;
      this.portState = 'closed';
      this.mayOpenAtMs = node.world.clock.monotonicMs() + LISTEN_AGAIN_MS;
    }
  }

  /** The ports close a moment later, so that a client that has just been told this address is not refused, but dismissed too. */
  private leave(closeClientsAfterMs: number): void {
    const { settings, world } = this.node;
    this.dismissals.dismiss(this.clients, closeClientsAfterMs);
    if (this.portState !== 'open') return;
    this.portState = 'changing';
    world.timers.after(DIRECT_DELAYS.closeMs, () => {
      void this.sockets.reopen(settings, NO_PORTS);
      this.portState = 'closed';
      this.dismissals.dismiss(this.clients, 0);
    });
  }
}
