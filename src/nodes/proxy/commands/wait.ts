/**
 * WAIT and WAITAOF: the least result of the groups that the client has written to.
 *
 * A server waits for the last write of the connection that asks. The client's writes took the shared connection, which
 * must not block. So a pinned connection first sets a mark that is later in the stream (wait-marks.ts).
 *
 * If a master was lost since the client wrote, its writes may be lost, and no later WAIT could tell. So the client gets
 * an error, and its connection ends, as that to a Redis would have.
 */
import { isFailpointOn } from '../../../base';
import type { Group } from '../../../slots';
import type { BlockingTask, Session } from '../clients/session';
import { reencode } from '../clients/well-formed';
import { WRITES_MAY_BE_LOST } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import { UNSUPPORTED } from '../servers/link';
import type { PinnedLink } from '../servers/pinned-pool';
import { elementsOf, errorLine, errorTextOf, integerOf, isError } from '../servers/replies';
import { mayPass, RETRY_AFTER_MS } from '../servers/retries';
import type { LocalCall } from './local-call';
import { FIRST_MARK, type Mark } from './wait-marks';

const NO_REPLICAS = Buffer.from(':0\r\n');
/** The mark that the server has accepted over a connection. */
const marks = new WeakMap<PinnedLink, Mark>();

export function noteLostWrites({ sessions }: ProxyNode, { group }: Backend): void {
  for (const session of sessions.values()) session.noteLoss(group.id);
}

function mustEnd({ mayHaveLostWrites }: Session): boolean {
  return mayHaveLostWrites && !isFailpointOn('wait-confirms-lost-write');
}

export function wait(call: LocalCall): void {
  const { node, reply, session } = call;
  if (!session.passesBarrier()) return;
  const owners = node.backends.owners(reply.protocol);
  const written = owners.filter(({ group }) => session.writtenGroups.has(group.id));
  if (owners.length === 0) return session.refuse(node.noOwner);
  new Wait(node, session, call.argc - 2, written.length > 0 ? written : owners).begin(reencode(call.args));
}

class Wait implements BlockingTask {
  private readonly links = new Set<PinnedLink>();
  private readonly replies: Uint8Array[] = [];
  private isUnblocked = false;
  private refusals = 0;
  private error: Uint8Array | undefined;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    private readonly resultCount: number,
    private readonly masters: readonly Backend[],
  ) {}

  get isSent(): boolean {
    return this.links.size > 0;
  }

  begin(message: Uint8Array): void {
    this.session.beginTask(this);
    if (mustEnd(this.session)) return this.endConnection();
    for (const { group } of this.masters) this.ask(group, message);
  }

  private ask(group: Group, message: Uint8Array): void {
    this.node.pinned.acquire(this.session, group, (link) =>
      typeof link === 'string' ? this.answered(errorLine(link)) : this.send(link, message),
    );
  }

  private endConnection(): void {
    this.session.close();
    this.session.endTask(errorLine(WRITES_MAY_BE_LOST));
  }

  unblock(error: string | null): void {
    this.isUnblocked = true;
    if (error !== null) this.error = errorLine(error);
    for (const link of this.links) this.node.pinned.retire(link);
  }

  abandon(): void {
    for (const link of this.links) link.close();
  }

  private send(link: PinnedLink, message: Uint8Array): void {
    const hasWritten = !this.session.writtenGroups.isEmpty;
    if (hasWritten && !marks.has(link)) return this.findMark(link, FIRST_MARK, message);
    let error: Buffer | undefined;
    const noteError = (reply: Buffer): unknown => isError(reply) && (error ??= reply);
    if (hasWritten) for (const words of marks.get(link)!.commands) link.request(words, noteError);
    this.links.add(link);
    link.isBlocked = true;
    link.request(message, (reply) => {
      if (error !== undefined) marks.delete(link);
      // Without a client id, WAIT is interrupted by the end of its connection. No replica has confirmed anything then.
      const isCut = link.isRetired && link.clientId === null && isError(reply);
      this.finish(link, error ?? (isCut ? NO_REPLICAS : reply), message);
    });
    if (this.isUnblocked) this.node.pinned.retire(link);
  }

  private findMark(link: PinnedLink, mark: Mark, message: Uint8Array): void {
    const { commands, next } = mark;
    const use = (): void => {
      marks.set(link, mark);
      if (!link.isRetired && !this.session.isClosed) return this.send(link, message);
      this.node.pinned.release(link);
      if (!this.session.isClosed) this.ask(link.group, message);
    };
    if (next === undefined) return use();
    link.request(commands[0], (reply) => {
      const error = errorTextOf(reply);
      if (error === '') use();
      else if (UNSUPPORTED.test(error)) this.findMark(link, next(error), message);
      else this.finish(link, reply, message);
    });
  }

  private finish(link: PinnedLink, reply: Buffer, message: Uint8Array): void {
    const { node } = this;
    this.links.delete(link);
    node.pinned.release(link);
    if (!mayPass(node, errorTextOf(reply), ++this.refusals)) this.answered(reply);
    else node.world.timers.after(RETRY_AFTER_MS, () => this.ask(link.group, message));
  }

  private answered(part: Uint8Array): void {
    const { resultCount, replies, session } = this;
    if (replies.push(part) < this.masters.length) return;
    if (mustEnd(session)) return this.endConnection();
    const error = this.error ?? replies.find(isError);
    if (error !== undefined) return session.endTask(error);
    const counts = Array.from({ length: resultCount }, (_, i) =>
      Math.min(...replies.map((reply) => integerOf(elementsOf(reply)[i] ?? reply) ?? 0)),
    );
    session.endTask((reply) => {
      if (counts.length > 1) reply.array(counts.length);
      for (const count of counts) reply.integer(count);
    });
  }
}
