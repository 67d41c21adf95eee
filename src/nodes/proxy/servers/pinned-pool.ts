/**
 * PinnedPool: connections that one client uses alone for a while: for WATCH, blocking commands and WAIT.
 *
 * They are fenced like shared connections. If a master is lost, they are closed at once. Before a planned change, before
 * their keys move or change their mode, and before a lease that they rely on ends, they are *retired*: a command in flight may finish, and a
 * blocked one is interrupted by CLIENT UNBLOCK. Unlike closing the connection, that cannot lose an element.
 * At an external server without that command, clients block for a short time, again and again.
 */
import { mayHaveFailedOver, type Group, type Member } from '../../../slots';
import type { Session } from '../clients/session';
import { tooManyPinned, unreachable } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from './backend';
import type { Lane } from './lanes';
import { epochOf, IDENTIFY, linkingOf, loginOf, numberingOf, routedOf } from './link';
import { afterAwake, mayBeBusy } from './patience';
import { integerOf, isError } from './replies';
import { RETRY_AFTER_MS } from './retries';
import { SideLink } from './side-link';

/** So many idle connections are kept for each server. */
const IDLE_COUNT_MAX = 16;
const IDLE_MS_MAX = 60_000;
/** Connections beyond IDLE_COUNT_MAX stay this long, because busy clients will soon need them again. */
const SURPLUS_MS_MAX = 1000;
/** The limit for a command in flight, if a change of the view must wait for this proxy. */
const RETIRE_MS_MAX = 1000;
/** The same limit if a command blocks for a whole second and cannot be interrupted. */
const RETIRE_SLOW_MS_MAX = 1800;
const BLOCKED_SHARE_MAX = 0.9;

/** Returns the master for the keys of a client by the present view, or why they cannot be used together. */
export type Locator = () => Backend | string | null;

export class PinnedLink extends SideLink {
  /** Its CLIENT ID at the server; null if the server does not tell it. */
  clientId: number | null = null;
  /** The control link over which that id is known to mean this connection. A server that restarts uses it again. */
  control: SideLink | null = null;
  /** The server cannot unblock it, so a command with keys must end soon by itself. */
  blocksInSlices = false;
  /** The server has refused a timeout with a fraction, as Redis 5 does. */
  needsWholeSeconds = false;
  /** It is closed when it is released. */
  isRetired = false;
  /** The view is not in force until it is closed. */
  isOutdated = false;
  /** The server may be silent for any time, unless the link is retired. */
  isBlocked = false;
  idleSinceMs = 0;
  /** It only holds a WATCH, or is in the pool. */
  isAtRest = false;
  /** Finds the keys for which it is in use; null in the pool, and for WAIT. */
  locate: Locator | null = null;
  private announcedVersion = -1;

  constructor(
    node: ProxyNode,
    public group: Group,
    readonly protocol: 2 | 3,
    closed: () => void,
  ) {
    super(node, group.master!, {
      greeting: [
        ...loginOf(node, protocol, group.master!),
        ...epochOf(group),
        ...linkingOf(node, group.master!),
        IDENTIFY,
        ...numberingOf(group.master!),
      ],
      closed,
    });
  }

  /** Questions about its commands take the lane that all clients share. */
  get lane(): Lane {
    return this.protocol;
  }

  /** Must be called before commands of a client are sent. */
  begin(database: number): void {
    const { node } = this;
    if (this.announcedVersion !== node.knownVersion) this.require(routedOf(node, this.member));
    this.announcedVersion = node.knownVersion;
    node.abandoned.closeOver(this);
    this.select(database);
  }

  /** Whether its keys are held, or are not all in its group any more. */
  get isLeft(): boolean {
    if (this.locate === null) return false;
    const server = this.locate();
    if (server === null || typeof server === 'string') return true;
    return server === this.node.backends.held(server.protocol) || server.group.id !== this.group.id;
  }

  get isWithheld(): boolean {
    return this.node.fence.withholds(this.member.id);
  }

  override received(buffer: Uint8Array, start: number, end: number): void {
    this.node.beginTurn();
    if (this.isWithheld) this.link.withhold(buffer, start, end);
    else super.received(buffer, start, end);
  }

  override flush(): void {
    if (!this.isWithheld) super.flush();
  }

  /** Asks a cache-server to put back what it has taken for the client, as far as the replies have not left. */
  putBack(): void {
    const end = this.nextPlace?.number;
    if (end !== undefined) this.request(['SLOTCACHE', 'PUTBACK', 0, end]);
  }

  /** Passes on what has waited for a lease, if it may. */
  release(): void {
    this.link.release();
    this.node.turn.join(this);
  }

  override checkTimeout(nowMs: number): void {
    if (!this.isWithheld && (this.isRetired || !this.isBlocked)) super.checkTimeout(nowMs);
  }

  /** Asks over a new control link whether the server still has this connection. If not, its id is forgotten. */
  checkClientId(control: SideLink, done: () => void): void {
    const { identity } = this.link;
    control.request(['CLIENT', 'LIST', 'ID', this.clientId!], (reply) => {
      if (identity !== null && !isError(reply) && !reply.includes(` addr=${identity.address} `)) this.clientId = null;
      this.control = control;
      done();
    });
  }

  closeSoon(): void {
    const { id } = this.member;
    const mayWait = (waitedMs: number): boolean =>
      !this.isClosed && (this.isWithheld || mayBeBusy(this.node, id, waitedMs));
    const limitMs = this.blocksInSlices && this.needsWholeSeconds ? RETIRE_SLOW_MS_MAX : RETIRE_MS_MAX;
    afterAwake(this.node.world.timers, limitMs, () => this.close(), mayWait);
  }

  override close(): void {
    if (!this.isClosed && !this.isAtRest && this.owed > 0) {
      this.node.abandoned.add(this.member.id, this.link.identity);
      this.link.discardUnsent();
    }
    super.close();
  }
}

interface ServerPool {
  readonly all: Set<PinnedLink>;
  idle: PinnedLink[];
}

export class PinnedPool {
  private readonly servers = new Map<string, ServerPool>();

  /** The links on which the transactions of clients with a WATCH are running. */
  readonly executing = new Map<Session, PinnedLink>();

  constructor(private readonly node: ProxyNode) {}

  get all(): PinnedLink[] {
    return [...this.servers.values()].flatMap(({ all }) => [...all]);
  }

  /** Whether no command is in flight to a server that the view is going to replace. */
  get isSettled(): boolean {
    return !this.all.some(({ isOutdated }) => isOutdated);
  }

  /**
   * Finds an open connection to the owner of some keys or to a group, in the client's protocol and database. Waits for `hold-timeout`
   * at most; then the result is an error. `done` is not called if the client has disconnected.
   */
  acquire(session: Session, where: Locator | Group, done: (link: PinnedLink | string) => void): void {
    const { backends, settings, world } = this.node;
    const locate = typeof where === 'function' ? where : null;
    const { protocol } = session.reply;
    let refusal: string | null = null;
    const serverNow = (): Backend | null => {
      const server =
        typeof where === 'function' ? where() : (backends.ofGroup(where.id, protocol) ?? backends.any(protocol));
      refusal = typeof server === 'string' ? server : null;
      return typeof server === 'string' ? null : server;
    };
    // Pauses between attempts are counted, and not the time, in which this process may not have run.
    let waitedMs = 0;
    let state = serverNow()?.group.state;
    const found = (link: PinnedLink | string): void => {
      const backend = serverNow();
      if (typeof link === 'string') {
        waitedMs = backend?.group.state === state ? waitedMs + RETRY_AFTER_MS : 0;
        state = backend?.group.state;
        const mayWait = waitedMs <= settings.values['hold-timeout'] || backend?.mayBeBusy(waitedMs) === true;
        if (mayWait) world.timers.after(RETRY_AFTER_MS, attempt);
        else done(link);
      } else if (session.isClosed) {
        this.release(link);
      } else if (backend?.id !== link.member.id || !backend.isAllowed) {
        // The view or the lease has changed while the link was being opened.
        this.release(link);
        attempt();
      } else {
        link.isAtRest = false;
        link.locate = locate;
        link.begin(session.database);
        done(link);
      }
    };
    const attempt = (): void => {
      if (session.isClosed) return;
      this.node.beginTurn();
      const backend = serverNow();
      if (backend === null) done(refusal ?? this.node.noOwner);
      else if (backend.isAllowed && backend.state !== 'broken')
        this.take(backend, session.blocked !== null && locate !== null, found);
      else (backend.isParking ? found : done)(backend.refusal());
    };
    attempt();
  }

  /** The caller must have undone what it changed on the connection. */
  release(link: PinnedLink): void {
    if (link.isRetired || link.isClosed) return link.close();
    link.isBlocked = false;
    link.locate = null;
    link.isAtRest = true;
    link.idleSinceMs = this.node.world.clock.monotonicMs();
    this.servers.get(link.member.id)!.idle.push(link);
  }

  /** Ends a blocked command as a timeout does, and closes the link after its last reply. */
  retire(link: PinnedLink): void {
    const { sideLinks, world } = this.node;
    if (link.isAtRest) link.close();
    if (link.isRetired || link.isClosed) return;
    link.isRetired = true;
    // It is repeated, because it may arrive before the command.
    const unblock = (): void => {
      if (link.isClosed || !link.isBlocked || (link.blocksInSlices && link.locate !== null)) return;
      if (link.clientId === null) return link.finish();
      const control = sideLinks.controlOf(link.member);
      const again = (): unknown => world.timers.after(RETRY_AFTER_MS, unblock);
      if (control === link.control) control.request(['CLIENT', 'UNBLOCK', link.clientId], again);
      else link.checkClientId(control, again);
    };
    unblock();
  }

  /** Must be called when the view or the lease has changed. */
  review(hasNewRules = false): void {
    const { fence, router } = this.node;
    const isLeaving = (link: PinnedLink): boolean => link.locate !== null && (hasNewRules || link.isLeft);
    for (const link of this.all) {
      const now = router.view.group(link.group.id);
      const { id } = link.member;
      const isMaster = now?.master?.id === id;
      const mayBeDead = mayHaveFailedOver(link.group, now);
      const isMisrouted = hasNewRules && fence.withholds(id);
      if (
        now === null ||
        isMisrouted ||
        (mayBeDead ? !fence.trustsAfterChange(id, now) : !isMaster && !fence.fencesItself(id))
      ) {
        link.close();
      } else if (mayBeDead || now.state !== 'serving' || !isMaster || isLeaving(link)) {
        if (mayBeDead || !fence.fencesItself(id)) link.closeSoon();
        if (!mayBeDead) link.group = now;
        link.isOutdated = true;
        this.retire(link);
      } else if (link.isOutdated) {
        // The change was abandoned. A reply that waits for a lease must not prevent that lease.
        link.isOutdated = false;
      } else if (link.isBlocked && link.locate !== null && !fence.allows(id)) {
        // Consumers of other proxies can take the next element at once.
        this.retire(link);
      }
    }
  }

  retireAllTo({ id }: Member): void {
    for (const link of this.servers.get(id)?.all ?? []) this.retire(link);
  }

  closeIdle(nowMs: number): void {
    for (const { idle } of this.servers.values()) {
      for (const [i, link] of idle.entries())
        if (nowMs - link.idleSinceMs > (i < idle.length - IDLE_COUNT_MAX ? SURPLUS_MS_MAX : IDLE_MS_MAX)) link.close();
    }
  }

  /** @param mayBlock whether it waits for keys. These waits may have no end, so they leave some room for WATCH and WAIT */
  private take(backend: Backend, mayBlock: boolean, found: (link: PinnedLink | string) => void): void {
    const pool: ServerPool = this.servers.get(backend.id) ?? { all: new Set(), idle: [] };
    const countMax = this.node.settings.values['pinned-max'] || Infinity;
    this.servers.set(backend.id, pool);
    if (mayBlock && pool.all.size - pool.idle.length >= countMax * BLOCKED_SHARE_MAX)
      return found(tooManyPinned(backend.id));
    for (let i = pool.idle.length - 1; i >= 0; i--)
      if (pool.idle[i].protocol === backend.protocol) return found(pool.idle.splice(i, 1)[0]);
    if (pool.all.size >= countMax) pool.idle[0]?.close();
    if (pool.all.size >= countMax) found(tooManyPinned(backend.id));
    else this.open(pool, backend, found);
  }

  private open(pool: ServerPool, backend: Backend, found: (link: PinnedLink | string) => void): void {
    const link = new PinnedLink(this.node, backend.group, backend.protocol, () => {
      pool.all.delete(link);
      pool.idle = pool.idle.filter((other) => other !== link);
    });
    pool.all.add(link);
    link.isAtRest = true;
    // The shared connection finds out whether the server is down.
    backend.open();
    const isExternal = this.node.external.isAt(link.member);
    let mayUnblock = true;
    // No client has the id 0.
    if (isExternal) link.request(['CLIENT', 'UNBLOCK', 0], (reply) => (mayUnblock = !isError(reply)));
    link.request(['CLIENT', 'ID'], (reply) => {
      if (link.isClosed) return found(unreachable(backend.id));
      link.clientId = mayUnblock ? integerOf(reply) : null;
      link.blocksInSlices = isExternal && link.clientId === null;
      link.control = this.node.sideLinks.controlOf(link.member);
      found(link);
    });
  }
}
