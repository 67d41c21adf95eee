/**
 * Retries: what happens to the commands that were in flight when a connection was lost.
 *
 * A command is sent to the group's next master if it had not been written, or if it only reads. A read is not sent
 * again if a later write of the same client may have changed its keys, because it would see that write. Every other
 * command gets an error: UNKNOWNOUTCOME if it was written, else CLUSTERDOWN.
 *
 * Retries wait like parked commands, and are sent before those. So the commands of a client keep their order.
 */
import { assert, EMPTY_BUFFER } from '../../base';
import { commands, FLAG_READONLY, resolve, type CommandSpec } from '../../commands';
import type { ReceivedCommand, ReplyParser } from '../../resp';
import type { Session } from '../clients/session';
import { deliver, type ReplyReceiver, type Ticket } from '../clients/ticket';
import { digestIn } from '../commands/script-cache';
import type { ProxyNode } from '../proxy-node';
import { isPlainRead, keyNamesOf } from '../routing/command-facts';
import type { Backend } from './backend';
import { errorOf } from './link';
import type { Pipeline } from './pipeline';
import { errorLine } from './replies';

/** A command that crashes servers must not be sent to all of them. */
export const RETRIES_MAX = 2;
export const RETRY_AFTER_MS = 25;
/** A master that is being replaced, or a new one that is not ready. */
export const NOT_RUN = /^(?:READONLY|LOADING|CLUSTERDOWN|MASTERDOWN) /;

/** Whether a command of a pinned connection that has got this error so many times should be sent again. */
export function mayPass({ isFollower, settings }: ProxyNode, error: string, count: number): boolean {
  const isRefusal = NOT_RUN.test(error) || error.startsWith('UNBLOCKED force');
  return isFollower && isRefusal && count * RETRY_AFTER_MS < settings.values['hold-timeout'];
}

/** A command without a connection. */
export interface Orphan {
  readonly ticket: Ticket;
  readonly command: ReceivedCommand;
  readonly isWritten: boolean;
}

/** The errors for commands that were written, and for the others. */
export interface LossErrors {
  readonly unknown: string;
  readonly unsent: string;
}

/** The commands of one ticket. Their replies are passed on in order. */
class Retry implements ReplyReceiver {
  readonly commands: { readonly message: Uint8Array; readonly error: Uint8Array; reply: Uint8Array | null }[] = [];
  private next = 0;

  constructor(readonly ticket: Ticket) {}

  get isOver(): boolean {
    return this.next === this.commands.length;
  }

  get session(): Session | null {
    return this.isOver ? null : this.ticket.client;
  }

  take(part: number, buffer: Uint8Array, start: number, end: number): void {
    assert(this.commands[part].reply === null, 'each command gets exactly one answer');
    this.commands[part].reply = Buffer.from(buffer.subarray(start, end));
    this.passOn();
  }

  passOn(): void {
    for (let reply; (reply = this.commands[this.next]?.reply) != null; this.commands[this.next++].reply = EMPTY_BUFFER)
      deliver(this.ticket, reply, 0, reply.length);
  }

  /** @param backend null if there is no server */
  sendTo(backend: Backend | null): void {
    const { database, retriesLeft } = this.ticket;
    for (const [part, command] of this.commands.entries()) {
      if (backend === null) command.reply ??= command.error;
      if (backend === null || command.reply !== null) continue;
      assert(retriesLeft > 0, 'a command is sent again at most RETRIES_MAX times');
      backend.begin(database);
      backend.expectFor(this, part, retriesLeft - 1);
      backend.out.constant(command.message);
    }
    this.passOn();
  }
}

export class Retries {
  private readonly waiting = new Set<{
    readonly from: Backend;
    readonly layout: number;
    readonly retries: readonly Retry[];
  }>();

  constructor(private readonly node: ProxyNode) {}

  add(from: Backend, orphans: readonly Orphan[], errors: LossErrors, mayRetry: boolean): void {
    if (orphans.length === 0) return;
    this.node.beginTurn();
    const repeatable = mayRetry ? repeatableOf(orphans) : new Set();
    const [unknown, unsent] = [errorLine(errors.unknown), errorLine(errors.unsent)];
    const retries: Retry[] = [];
    for (const orphan of orphans) {
      const { command, isWritten, ticket } = orphan;
      const error = isWritten ? unknown : unsent;
      if (retries.at(-1)?.ticket !== ticket) retries.push(new Retry(ticket));
      retries.at(-1)!.commands.push({ message: command.buffer, error, reply: repeatable.has(orphan) ? null : error });
    }
    for (const retry of retries) retry.passOn();
    this.node.statistics.retries.lost += repeatable.size;
    if (repeatable.size > 0)
      this.waiting.add({ from, layout: this.node.backends.layout, retries: retries.filter(({ isOver }) => !isOver) });
  }

  /** Whether commands wait to be sent to this group again. */
  waitFor(group: number): boolean {
    return [...this.waiting].some(({ from }) => from.group.id === group);
  }

  /** Must be called when a server has become ready or has stopped parking commands, before clients send to it. */
  review(): void {
    const { backends } = this.node;
    if (!backends.isCurrent) return;
    for (const loss of this.waiting) {
      const { from, layout, retries } = loss;
      const master = backends.hasKept(from.group.id, layout) ? backends.ofGroup(from.group.id, from.protocol) : null;
      if (master !== null && !master.isReady && master.isParking) {
        master.commandWaits();
        continue;
      }
      this.waiting.delete(loss);
      this.node.beginTurn();
      for (const retry of retries) retry.sendTo(master?.isReady === true ? master : null);
    }
  }
}

function repeatableOf(orphans: readonly Orphan[]): Set<Orphan> {
  const repeatable = new Set<Orphan>();
  /** The keys of each client's later writes; null stands for any key. */
  const written = new Map<Session, Set<string | null>>();
  for (const orphan of [...orphans].reverse()) {
    const { command, isWritten, ticket } = orphan;
    const { client } = ticket;
    if (client === null) continue;
    const spec = resolve(commands, command)!;
    const keys = keysOf(spec, command);
    const later = written.get(client) ?? new Set();
    const isOvertaken = later.has(null) || keys.some((key) => (key === null ? later.size > 0 : later.has(key)));
    if (ticket.retriesLeft > 0 && (!isWritten || (isPlainRead(spec) && !isOvertaken))) repeatable.add(orphan);
    if (isWritten && (spec.flags & FLAG_READONLY) === 0) for (const key of keys) written.set(client, later.add(key));
  }
  return repeatable;
}

function keysOf(spec: CommandSpec, command: ReceivedCommand): (string | null)[] {
  const keys = spec.movableKeys ? [] : keyNamesOf(spec, command);
  return keys.length === 0 ? [null] : keys;
}

/** When the command arrived that was last repeated for a missing script. A script could return that error itself. */
const scriptRetryMs = new WeakMap<Session, number>();

/**
 * Is called for each error reply that is no refusal. If it returns true, the ticket is released.
 *
 * A script that the server has lost is loaded again, if the client waits for nothing else. Otherwise the error is passed
 * on, because later commands of the client may have run.
 */
export function retryAfterError(node: ProxyNode, server: Pipeline, ticket: Ticket, reply: ReplyParser): boolean {
  if (ticket.client === null) return false;
  const command = server.log.commandAt(server.answered);
  const spec = resolve(commands, command)!;
  const error = errorOf(reply);
  const lacksScript = error.startsWith('NOSCRIPT No matching') && server.scripts.delete(digestIn(command, 1));
  const { receivedMs, session } = ticket;
  if (session === null || !hasOnlyOneCommand(session) || !lacksScript || scriptRetryMs.get(session) === receivedMs) {
    node.statistics.failedCalls[spec.id]++;
    return false;
  }
  scriptRetryMs.set(session, receivedMs);
  node.statistics.retries.noscript++;
  session.owed--;
  session.advance();
  session.park(command);
  node.turn.join(session);
  node.world.timers.after(0, () => session.wake());
  return true;
}

function hasOnlyOneCommand({ closing, isWaiting, owed, replyMode, tickets, tracker }: Session): boolean {
  return owed === 1 && tickets.length === 1 && !isWaiting && !closing && replyMode === 'on' && tracker === null;
}
