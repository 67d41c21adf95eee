/**
 * Delays: finds out why a connection does not answer, and gets the clients that are not concerned out of its queue.
 *
 * The server is asked over its control link. If it says BUSY, a long script runs, and all further commands get that reply, as
 * they would at the server. If it holds writes back, for a quorum or a slow walk, readers get a lane of their own. In both
 * cases single reads that were already sent are dispatched again. Other commands keep waiting. A read of a key
 * with an unconfirmed write is held too. If that stops the lane of the readers, each of those behind it gets its own.
 *
 * A write can be called back only by closing its connection. That is done as soon as its client has given up and the connection
 * is *stuck*: the server is frozen or out of reach, or has paused its writes. The commands of other clients on that connection are
 * then sent again (retries.ts).
 */
import { isFailpointOn } from '../../../base';
import { infoField } from '../../../parts/metrics';
import { LATE_MS, STUCK_MS } from '../clients/presence';
import type { Session } from '../clients/session';
import { putBackWhenAnswered } from '../commands/put-back';
import type { ProxyNode } from '../proxy-node';
import { isPlainRead, mayWrite } from '../routing/command-facts';
import type { Backend } from './backend';
import { READERS_PAIR, type Lanes } from './lanes';
import type { Link } from './link';
import { errorTextOf } from './replies';
import { hasOnlyOneCommand } from './retries';

const DELAY_MS = 10;
const ASK_AGAIN_MS = 250;
const NOBODY = { session: null, take(): void {} };

export class Delays {
  private watched: Backend[] = [];
  /** When the server of a connection may be asked again; Infinity while a question is open. */
  private readonly askAtMs = new WeakMap<Backend, number>();
  /** When the open question about a connection was asked. */
  private readonly askedMs = new WeakMap<Backend, number>();
  /** The links with writes of clients that have given up, each with the number of replies after which it has none. */
  private readonly abandoned = new WeakMap<Link, number>();
  /** The clients of each connection. The next check forgets these lists. */
  private readonly clientLists = new Map<Backend, { clients: ReadonlySet<Session>; madeMs: number }>();
  /** The connections whose servers have last answered that they pause writes. */
  private readonly paused = new WeakSet<Backend>();
  /** How many commands each connection had sent when its clients were last told that it is stuck. */
  private readonly stuckCommands = new WeakMap<Backend, number>();
  private readonly check = (): void => this.checkAll();

  constructor(private readonly node: ProxyNode) {}

  /** Must be called when commands were sent over a connection that is not watched. */
  watch(backend: Backend): void {
    if (this.watched.length === 0) this.node.world.timers.after(DELAY_MS, this.check);
    this.watched.push(backend);
    backend.isWatched = true;
  }

  /** The reply to a PING: BUSY if all masters of the database are in a long script, else null. */
  busyReplyIn(database: number): string | null {
    if (!this.watched.some(isBusy)) return null;
    const busy = this.watched.filter(isBusy);
    const owners = this.node.backends.ownersOf(database, 2);
    return owners.every(({ id }) => busy.some((each) => each.id === id)) ? busy[0].busyReply : null;
  }

  /** For how long the server of a connection has not answered why that is delayed. */
  silentMs(backend: Backend): number {
    const isAsked = this.askAtMs.get(backend) === Infinity;
    return isAsked ? this.node.world.clock.monotonicMs() - this.askedMs.get(backend)! : 0;
  }

  /** The input of this client has ended. */
  clientLeft(session: Session, isClosed: boolean): void {
    const { lastSpec, owed, presence } = session;
    if (presence.hasWaited) this.node.pinned.executing.get(session)?.putBack();
    const isOneRead = hasOnlyOneCommand(session) && lastSpec!.firstKey > 0 && !mayWrite(lastSpec!);
    if (owed === 0 || isOneRead || isFailpointOn('abandoned-write-resent')) return;
    // A closed session forgets its commands, so they cannot be looked for later.
    if ((presence.hasWaited || isClosed) && !isFailpointOn('abandoned-write-kept')) this.noteAbandoned(session);
    else this.node.world.timers.after(LATE_MS, () => session.owed > 0 && this.noteAbandoned(session));
  }

  private noteAbandoned(session: Session): void {
    const nowMs = this.node.world.clock.monotonicMs();
    for (const backend of this.node.backends.all) {
      const { answered, link, owed } = backend;
      if (link === null || owed === 0) continue;
      if (!backend.isWatched) this.watch(backend);
      if (!this.hasCommandsOf(backend, session, nowMs)) continue;
      this.abandoned.set(link, answered + owed);
      if (session.presence.hasWaited) putBackWhenAnswered(this.node, session, backend);
      if (this.askAtMs.get(backend) !== Infinity) this.askAtMs.delete(backend);
      this.callBackIfStuck(backend, nowMs);
    }
  }

  /** Thousands of clients may give up together, so they share a list that was made after their last commands were sent. */
  private hasCommandsOf(backend: Backend, session: Session, nowMs: number): boolean {
    let list = this.clientLists.get(backend);
    if (list === undefined || list.madeMs <= session.lastActiveMs) {
      list = { clients: new Set(backend.clients), madeMs: nowMs };
      this.clientLists.set(backend, list);
    }
    return list.clients.has(session);
  }

  private isAbandoned({ answered, link }: Backend): boolean {
    return link !== null && answered < (this.abandoned.get(link) ?? 0);
  }

  private callBackIfStuck(backend: Backend, nowMs: number): void {
    const isAsked = this.askAtMs.get(backend) === Infinity;
    const { lastHeardMs, log } = backend;
    const silentMs = nowMs - Math.max(log.oldestSentMs, lastHeardMs);
    // A server that has paused its writes runs them in the order of their arrival, so a short pause needs nothing.
    const isStuck = Math.min(silentMs, this.silentMs(backend)) >= STUCK_MS;
    const isLate = (isAsked || this.paused.has(backend)) && nowMs - log.oldestSentMs >= LATE_MS;
    if (backend.losesNoReply && (isStuck || isLate)) backend.sever();
  }

  private checkAll(): void {
    const { watched } = this;
    const nowMs = this.node.world.clock.monotonicMs();
    this.watched = [];
    this.clientLists.clear();
    for (const backend of watched) {
      backend.isWatched = false;
      const isShared = (backend.isShared || isOfReaders(backend)) && backend.member.role === 'master';
      const isAbandoned = this.isAbandoned(backend);
      if (backend.owed === 0 || !(isShared || backend.hasScript || isAbandoned)) continue;
      this.watch(backend);
      if (nowMs - backend.log.oldestSentMs < DELAY_MS) continue;
      backend.noteDelay(nowMs - DELAY_MS);
      if (nowMs >= (this.askAtMs.get(backend) ?? 0)) this.ask(backend, nowMs);
      if (this.silentMs(backend) >= DELAY_MS) this.noteStuck(backend);
      if (isAbandoned) this.callBackIfStuck(backend, nowMs);
    }
  }

  private noteStuck(backend: Backend): void {
    if (this.stuckCommands.get(backend) === backend.commands) return;
    this.stuckCommands.set(backend, backend.commands);
    for (const { presence } of backend.clients) presence.noteStuck();
  }

  private ask(backend: Backend, askedMs: number): void {
    const { lanes, sideLinks } = this.node;
    this.askAtMs.set(backend, Infinity);
    this.askedMs.set(backend, askedMs);
    sideLinks.controlOf(backend.member).request(['INFO', 'clients'], (reply) => {
      const error = errorTextOf(reply);
      this.askAtMs.set(backend, askedMs + (this.isAbandoned(backend) ? STUCK_MS : ASK_AGAIN_MS));
      backend.noteDelay(askedMs, error.startsWith('BUSY ') ? error : null);
      const info = reply.toString('latin1');
      if (infoField(info, 'paused_actions') === 'write') this.paused.add(backend);
      else this.paused.delete(backend);
      const delaysWrites = infoField(info, 'slotcache_delays_writes') === '1';
      if (delaysWrites) lanes.separateReaders();
      const isStuck = backend.isReady && backend.log.oldestSentMs < askedMs;
      if (isStuck && (backend.busyReply !== null || (delaysWrites && lanes.separatesReaders)))
        recallReads(backend, lanes);
    });
  }
}

function isBusy({ busyReply }: Backend): boolean {
  return busyReply !== null;
}

function isOfReaders({ lane, protocol }: Backend): boolean {
  return lane - protocol === READERS_PAIR;
}

function recallReads(backend: Backend, lanes: Lanes): void {
  const isolates = backend.busyReply === null && isOfReaders(backend);
  backend.divert(
    ({ session }) =>
      session !== null &&
      hasOnlyOneCommand(session) &&
      isPlainRead(session.lastSpec!) &&
      (backend.busyReply !== null || (isolates ? lanes.hasRoom : session.flow.mayJoinReaders)),
    ({ session }, command) => {
      session!.takeBack(command);
      if (isolates) session!.flow.stepAside();
      session!.wake();
      return NOBODY;
    },
  );
}
