/**
 * LeaseFence: decides which servers the proxy may use without a lease, and keeps the replies of the others meanwhile.
 *
 * A cache-server with a node id fences itself: it acknowledges only under a lease of its own, and refuses what a proxy
 * with an old view must not do. All other servers, and all during a dual write, rely on the lease of the proxy. While
 * that has lapsed, another server may be the master. So their replies stay in their links, and those that were already
 * read stay in their sessions. The next lease releases both, unless a view in between has taken keys from the server.
 * That is enough, because a proxy gets no lease until it has each view for which the config servers did not wait.
 */
import { isFailpointOn } from '../../base';
import { isCacheServer, type ClusterView, type Group } from '../../slots';
import type { Session } from './clients/session';
import { lapsedBeforeAnswer, NO_LEASE } from './error-replies';
import type { ProxyNode } from './proxy-node';
import type { Backend } from './servers/backend';

export class LeaseFence {
  /** Whether a server relies on the lease, or a change is under way. */
  isNeeded = true;
  private isLapsed = false;
  private selfFencing = new Set<string>();
  /** The sessions whose output waits for a lease. */
  private readonly sessions = new Set<Session>();

  constructor(private readonly node: ProxyNode) {}

  fencesItself(server: string): boolean {
    return this.selfFencing.has(server);
  }

  /**
   * Whether replies of this server stay valid although its group may have failed over. The proxy may only have missed a
   * planned change. A failover that is still under way may rely on the proxy instead of the server's lease.
   */
  trustsAfterChange(server: string, group: Group | null): boolean {
    return this.fencesItself(server) && group?.state === 'serving';
  }

  /** Whether commands may be sent to this master. */
  allows(server: string): boolean {
    return this.node.mayServe || !this.needsLease(server);
  }

  /** Whether nothing may pass to or from this master. */
  withholds(server: string): boolean {
    return this.isLapsed && this.needsLease(server);
  }

  /** Whether the output of this session waits for a lease. */
  holds(session: Session): boolean {
    return this.sessions.size > 0 && this.sessions.has(session);
  }

  /** Must be called before the connections follow the view. */
  follow({ dualWrite, groups, moves }: ClusterView): void {
    const members = dualWrite === null ? groups.flatMap((group) => group.members) : [];
    this.selfFencing = new Set(members.filter(isCacheServer).map(({ id }) => id));
    const isChanging = dualWrite !== null || moves.length > 0 || groups.some(({ state }) => state !== 'serving');
    this.isNeeded = isChanging || this.selfFencing.size < members.length;
  }

  lapse(): void {
    const { backends, pinned, sessions, tracing } = this.node;
    this.isLapsed = true;
    const masters = [...backends.all].filter(({ isWithheld }) => isWithheld);
    for (const session of sessions.values()) {
      if (!session.hasReplies || !masters.some(({ group }) => session.writtenGroups.has(group.id))) continue;
      this.sessions.add(session);
    }
    // The same fault of the network may have stopped an attempt to connect. The next lease begins another.
    for (const master of masters) if (master.state !== 'open') master.sever();
    // Invalidations wait with the replies.
    if (masters.some(({ isTracking }) => isTracking)) tracing.tracking.invalidateAll();
    if (!isFailpointOn('lapse-destroys-replies')) return;
    for (const backend of backends.all) this.discard(backend);
    for (const link of pinned.all) link.close();
  }

  /** The replies of this server that wait for a lease are not valid any more. */
  discard(backend: Backend): void {
    for (const session of this.sessions) if (session.writtenGroups.has(backend.group.id)) session.kill();
    backend.sever(lapsedBeforeAnswer(backend.id), NO_LEASE);
  }

  /** Passes on what need not wait any more. Must be called when the lease or the view has changed. */
  release(): void {
    const { backends, mayServe, pinned, turn } = this.node;
    if (!this.isLapsed) return;
    this.isLapsed = !mayServe;
    for (const each of [...backends.all, ...pinned.all]) each.release();
    if (backends.masters.some(({ id }) => this.withholds(id))) return;
    for (const session of this.sessions) turn.join(session);
    this.sessions.clear();
  }

  private needsLease(server: string): boolean {
    return isFailpointOn('proxy-stops-without-lease') || !this.fencesItself(server);
  }
}
