/**
 * Delays: finds out why a connection does not answer, and gets the clients that are not concerned out of its queue.
 *
 * The server is asked over its control link. If it says BUSY, a long script runs, and all further commands get that reply, as
 * they would at the server. If it holds writes back, for a quorum or a slow walk, readers get a lane of their own. In both
 * cases single reads that were already sent are dispatched again. Other commands cannot be called back, and keep waiting.
 */
import { infoField } from '../../../parts/metrics';
import type { ProxyNode } from '../proxy-node';
import { isPlainRead } from '../routing/command-facts';
import type { Backend } from './backend';
import { errorTextOf } from './replies';
import { hasOnlyOneCommand } from './retries';

const DELAY_MS = 10;
const ASK_AGAIN_MS = 250;
const NOBODY = { session: null, take(): void {} };

export class Delays {
  private watched: Backend[] = [];
  /** When the server of a connection may be asked again; Infinity while a question is open. */
  private readonly askAtMs = new WeakMap<Backend, number>();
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

  private checkAll(): void {
    const { watched } = this;
    const nowMs = this.node.world.clock.monotonicMs();
    this.watched = [];
    for (const backend of watched) {
      backend.isWatched = false;
      const isShared = backend.isShared && backend.member.role === 'master';
      if (backend.owed === 0 || !(isShared || backend.hasScript)) continue;
      this.watch(backend);
      if (nowMs - backend.log.oldestSentMs < DELAY_MS) continue;
      backend.noteDelay(nowMs - DELAY_MS);
      if (nowMs >= (this.askAtMs.get(backend) ?? 0)) this.ask(backend, nowMs);
    }
  }

  private ask(backend: Backend, askedMs: number): void {
    const { lanes, sideLinks } = this.node;
    this.askAtMs.set(backend, Infinity);
    sideLinks.controlOf(backend.member).request(['INFO', 'clients'], (reply) => {
      const error = errorTextOf(reply);
      this.askAtMs.set(backend, askedMs + ASK_AGAIN_MS);
      backend.noteDelay(askedMs, error.startsWith('BUSY ') ? error : null);
      const delaysWrites = infoField(reply.toString('latin1'), 'slotcache_delays_writes') === '1';
      if (delaysWrites) lanes.separateReaders();
      const isStuck = backend.isReady && backend.log.oldestSentMs < askedMs;
      if (isStuck && (backend.busyReply !== null || (delaysWrites && lanes.separatesReaders))) recallReads(backend);
    });
  }
}

function isBusy({ busyReply }: Backend): boolean {
  return busyReply !== null;
}

function recallReads(backend: Backend): void {
  backend.divert(
    ({ session }) =>
      session !== null &&
      hasOnlyOneCommand(session) &&
      isPlainRead(session.lastSpec!) &&
      (backend.busyReply !== null || session.flow.mayJoinReaders),
    ({ session }, command) => {
      session!.takeBack(command);
      session!.wake();
      return NOBODY;
    },
  );
}
