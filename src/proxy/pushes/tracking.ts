/**
 * Tracking: CLIENT TRACKING through the proxy. The proxy remembers which client has read which key, and servers tell it
 * about changes in one of two ways:
 *
 *   RESP3 clients    The shared connection tracks in OPTIN mode, and their reads follow a CLIENT CACHING YES. Other keys cost nothing.
 *   RESP2, BCAST     A link to each master gets the names of all keys that change.
 *
 * If one of these connections is lost, all clients are told to drop everything. A server cannot say which client has
 * written a key, so NOLOOP has no effect.
 */
import { ascii, Bytes, EMPTY_BUFFER, stringOfBytes } from '../../base';
import { FLAG_READONLY, FLAG_RUNS_SCRIPT, type CommandArguments, type CommandSpec } from '../../commands';
import type { ReplyParser, ReplyWriter } from '../../resp';
import { TrackingTable } from '../../sessions';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { keyNamesOf } from '../routing/command-facts';
import type { Pipeline } from '../servers/pipeline';
import { PushLinks } from '../servers/push-links';
import { contentOf, elementsOf, errorTextOf, isError, isNull } from '../servers/replies';
import { OWN_PREFIX } from './broker';

export class Tracking extends TrackingTable<Session> {
  readonly broadcastLinks: PushLinks;
  /** Whether the current command reads keys that its client may cache. */
  private isTrackedRead = false;
  /** Each group reports a FLUSHALL, but clients need only one invalidation. */
  private hasReadSinceFlush = false;

  constructor(private readonly node: ProxyNode) {
    super(node);
    this.broadcastLinks = new PushLinks(node, {
      prepare: (link) =>
        link.request(
          ['CLIENT', 'TRACKING', 'ON', 'BCAST'],
          (reply) => isError(reply) && link.giveUp(errorTextOf(reply)),
        ),
      pushed: (parser) => this.broadcast(invalidatedKeysOf(parser)),
      interrupted: () => this.invalidateAll(),
    });
  }

  beforeRead(session: Session, spec: CommandSpec, args: CommandArguments): void {
    session.endRun();
    this.isTrackedRead = (spec.flags & (FLAG_READONLY | FLAG_RUNS_SCRIPT)) !== 0;
    if (this.isTrackedRead) this.afterRead(session, spec, args);
  }

  afterCommand({ tracker, transaction }: Session, { name }: CommandSpec): void {
    if (transaction === null && !name.startsWith('CLIENT ')) tracker!.caching = 'none';
  }

  /** Must be called directly before a command of a tracking client is appended. */
  prepare(session: Session, server: Pipeline): void {
    if (!this.isTrackedRead || needsBroadcasts(session)) return;
    const check = (reply: Buffer): void => {
      if (!isError(reply)) return;
      server.isTracking = false;
      this.invalidateAll();
    };
    if (!server.isTracking) server.request(['CLIENT', 'TRACKING', 'ON', 'OPTIN']);
    server.isTracking = this.hasReadSinceFlush = true;
    server.request(['CLIENT', 'CACHING', 'YES'], check);
  }

  /** A pinned connection does not track, so what was read over it must not be cached. */
  afterPinned(session: Session, spec: CommandSpec, args: CommandArguments): void {
    if (session.tracker === null || spec.isWrite) return;
    for (const key of keyNamesOf(spec, args)) this.tellReaders(key);
  }

  /** Handles a push that has come over a shared connection. */
  pushed(parser: ReplyParser): void {
    const keys = invalidatedKeysOf(parser);
    if (keys === null && this.hasReadSinceFlush) this.invalidateAll();
    if (keys === null) this.hasReadSinceFlush = false;
    for (const key of keys ?? []) this.tellReaders(key);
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
    write(receiver.beginPush());
    receiver.endPush();
  }

  private broadcast(keys: readonly string[] | null): false {
    if (keys === null) this.invalidateAll();
    for (const key of keys ?? []) if (!key.startsWith(OWN_PREFIX)) this.invalidate(new Bytes(ascii(key)));
    return false;
  }
}

function needsBroadcasts({ reply, tracker }: Session): boolean {
  return reply.protocol === 2 || tracker!.mode === 'bcast';
}

/** The keys that a push invalidates; null for all. */
export function invalidatedKeysOf({ buffer, start, end }: ReplyParser): string[] | null {
  const [type, keys = EMPTY_BUFFER] = elementsOf(buffer.subarray(start, end));
  if (String(contentOf(type)) !== 'invalidate') return [];
  return isNull(keys) ? null : elementsOf(keys).map((key) => stringOfBytes(contentOf(key)));
}
