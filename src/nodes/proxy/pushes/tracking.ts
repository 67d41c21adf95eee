/**
 * Tracking: CLIENT TRACKING through the proxy. The proxy remembers which client has read which key, and servers tell it
 * about changes in one of two ways:
 *
 *   RESP3 clients    The shared connection tracks in OPTIN mode, and their reads follow a CLIENT CACHING YES. Other keys cost nothing.
 *   RESP2, BCAST     A link to each master gets the names of all keys that change.
 *
 * If one of these connections is lost, all clients are told to drop everything. A server cannot say which client has
 * written a key, so NOLOOP has no effect.
 *
 * A server may refuse tracking, as many cloud services do. Then a client is told to drop everything after each of its
 * reads, so it works without a cache. That is no help with BCAST, which is refused, and whose clients are disconnected.
 */
import { ascii, Bytes, EMPTY_BUFFER, stringOfBytes } from '../../../base';
import { FLAG_READONLY, FLAG_RUNS_SCRIPT, type CommandArguments, type CommandSpec } from '../../../commands';
import type { ReplyParser, ReplyWriter } from '../../../resp';
import { NAME_BYTES_MAX, TrackingTable } from '../../../parts/sessions';
import type { Session } from '../clients/session';
import { eachElement } from '../commands/elements';
import type { ProxyNode } from '../proxy-node';
import { eachKeyName } from '../routing/command-facts';
import { UNSUPPORTED } from '../servers/link';
import type { Pipeline } from '../servers/pipeline';
import { PushLinks } from '../servers/push-links';
import { contentOf, elementsOf, errorLine, errorTextOf, isError, isNull } from '../servers/replies';
import type { SideLink } from '../servers/side-link';
import { OWN_PREFIX } from './server-topics';

/** An estimate is enough, because it only decides when the memory of the process is measured again. */
const USUAL_PUSH_BYTES = 256;

const READS = FLAG_READONLY | FLAG_RUNS_SCRIPT;
const REPEAT_FLUSH_MS = 10;
const NO_BROADCASTS = 'ERR a server behind the proxy refuses CLIENT TRACKING; turn tracking on without BCAST';

export class Tracking extends TrackingTable<Session> {
  readonly broadcastLinks: PushLinks;
  /** Whether the current command reads keys that its client may cache. */
  private isTrackedRead = false;
  /** Each group reports a FLUSHALL, but clients need only one invalidation. */
  private hasReadSinceFlush = false;
  /** The broadcast links whose servers have refused tracking. Some may have closed since. */
  private readonly refusedLinks = new Set<SideLink>();
  /** The clients that wait in `confirm`. */
  private readonly unconfirmed = new Set<Session>();
  /** The clients with an untracked read that will be told once more to drop everything. */
  private readonly untracked = new Set<Session>();

  constructor(private readonly node: ProxyNode) {
    super(node);
    this.broadcastLinks = new PushLinks(node, {
      prepare: (link) =>
        link.request(
          ['CLIENT', 'TRACKING', 'ON', 'BCAST'],
          (reply) => isError(reply) && this.refused(link, errorTextOf(reply)),
        ),
      pushed: (parser) => this.broadcast(invalidatedKeysOf(parser)),
      interrupted: () => this.invalidateAll(),
    });
  }

  /** Calls `done` when the servers report changes for this client, or with an error after turning its tracking off. */
  confirm(session: Session, done: (error: Buffer | null) => void): void {
    this.unconfirmed.add(session);
    this.clientsChanged();
    this.broadcastLinks.sync(() => {
      this.unconfirmed.delete(session);
      if (session.tracker?.mode !== 'bcast' || !this.lacksBroadcasts()) return done(null);
      this.stop(session);
      done(errorLine(NO_BROADCASTS));
    });
  }

  beforeRead(session: Session, spec: CommandSpec, args: CommandArguments): void {
    session.endRun();
    this.isTrackedRead = (spec.flags & READS) !== 0;
    if (this.isTrackedRead) this.noteRead(session, spec, args);
  }

  afterCommand(session: Session, { flags, name }: CommandSpec): void {
    const { tracker, transaction } = session;
    if ((flags & READS) !== 0 && needsBroadcasts(session) && this.lacksBroadcasts()) this.afterUntrackedRead(session);
    if (transaction === null && !name.startsWith('CLIENT ')) tracker!.caching = 'none';
  }

  /** Must be called directly before a command of a tracking client is appended. */
  prepare(session: Session, server: Pipeline): void {
    if (!this.isTrackedRead || needsBroadcasts(session)) return;
    const check = (reply: Buffer): void => {
      if (!isError(reply)) return;
      this.afterUntrackedRead(session);
      if (UNSUPPORTED.test(errorTextOf(reply))) return;
      server.isTracking = false;
      this.invalidateAll();
    };
    if (!server.isTracking) server.request(['CLIENT', 'TRACKING', 'ON', 'OPTIN'], check);
    server.isTracking = this.hasReadSinceFlush = true;
    server.request(['CLIENT', 'CACHING', 'YES'], check);
  }

  /** A pinned connection does not track, so what was read over it must not be cached. */
  afterPinned(session: Session, spec: CommandSpec, args: CommandArguments): void {
    if (session.tracker === null || spec.isWrite) return;
    for (const key of eachKeyName(spec, args)) this.tellReaders(key);
  }

  /** Handles a push that has come over a shared connection. */
  pushed(parser: ReplyParser): void {
    const keys = invalidatedKeysOf(parser);
    if (keys === null && this.hasReadSinceFlush) this.invalidateAll();
    if (keys === null) this.hasReadSinceFlush = false;
    for (const key of keys ?? []) this.tellReaders(key);
  }

  /** A resharding causes many flushes, and node-redis keeps a value whose reply comes together with one. */
  override invalidateAll(): void {
    super.invalidateAll();
    if (!this.node.external.isCluster) return;
    for (const session of this.clients) this.afterUntrackedRead(session);
  }

  override hasClient(id: number): boolean {
    return super.hasClient(id) || this.node.workers.isElsewhere(id);
  }

  override deliver(id: number, keys: readonly string[] | null): boolean {
    if (!this.node.workers.isElsewhere(id)) return super.deliver(id, keys);
    this.node.workers.ask('invalidate', { id, keys });
    return true;
  }

  /** Must also be called when a client has changed its protocol. */
  override clientsChanged(): void {
    this.broadcastLinks.setWanted([...this.clients].some(needsBroadcasts));
  }

  protected override push(receiver: Session, write: (push: ReplyWriter) => void): void {
    if (!this.node.memory.clients.admitPush(receiver, USUAL_PUSH_BYTES)) return;
    write(receiver.beginPush());
    receiver.endPush();
  }

  private refused(link: SideLink, error: string): void {
    if (!UNSUPPORTED.test(error)) return link.giveUp(error);
    if (!this.lacksBroadcasts())
      this.node.world.log('notice', `Server ${link.member.id} does not track keys: ${error}`);
    this.refusedLinks.add(link);
    for (const session of this.clients) {
      const { mode, redirect } = session.tracker!;
      if (mode !== 'bcast') this.afterUntrackedRead(session);
      if (mode !== 'bcast' || this.unconfirmed.has(session)) continue;
      // The receiver may be a client of another worker.
      this.deliver(redirect, null);
      this.node.sessions.get(redirect)?.kill();
      session.kill();
    }
  }

  private lacksBroadcasts(): boolean {
    const { refusedLinks } = this;
    if (refusedLinks.size === 0) return false;
    for (const link of refusedLinks) if (link.isClosed) refusedLinks.delete(link);
    return refusedLinks.size > 0;
  }

  /** A flush overtakes the reply if it is redirected, or if the command is a task. So it is repeated after the reply. */
  private afterUntrackedRead(session: Session): void {
    const { node, untracked } = this;
    const flush = (): unknown => session.tracker !== null && this.deliver(session.tracker.redirect || session.id, null);
    const repeat = (): void => {
      node.beginTurn();
      const isAnswered = session.head === null && !session.hasTask && session.transaction?.rest == null;
      flush();
      // A blocked command is followed by `afterPinned`.
      if (isAnswered || session.isClosed || session.blocked !== null) untracked.delete(session);
      else node.world.timers.after(REPEAT_FLUSH_MS, repeat);
    };
    flush();
    if (!untracked.has(session)) node.world.timers.after(REPEAT_FLUSH_MS, repeat);
    untracked.add(session);
  }

  private broadcast(keys: Iterable<string> | null): false {
    if (keys === null) this.invalidateAll();
    for (const key of keys ?? []) if (!key.startsWith(OWN_PREFIX)) this.invalidate(new Bytes(ascii(key)));
    return false;
  }
}

function needsBroadcasts({ reply, tracker }: Session): boolean {
  return reply.protocol === 2 || tracker!.mode === 'bcast';
}

/** The keys that a push invalidates; null for all. */
export function invalidatedKeysOf({ buffer, start, end }: ReplyParser): Iterable<string> | null {
  const [type, keys = EMPTY_BUFFER] = elementsOf(buffer.subarray(start, end));
  if (String(contentOf(type)) !== 'invalidate') return [];
  return isNull(keys) ? null : namesIn(keys);
}

/** A name that is cut is still too long for the table, so it invalidates everything. */
function* namesIn(keys: Uint8Array): Generator<string> {
  for (const key of eachElement(keys)) yield stringOfBytes(contentOf(key).subarray(0, NAME_BYTES_MAX + 1));
}
