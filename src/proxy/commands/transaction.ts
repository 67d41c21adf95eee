/**
 * Transaction: the commands that a client has queued since MULTI. They stay in the proxy, and leave with EXEC in one
 * piece. So a transaction needs no connection of its own, unless it follows a WATCH. All its keys must be in one slot.
 *
 * The proxy has already answered QUEUED if the server refuses a command (OOM, READONLY). Its reason is added to
 * EXECABORT, unless the whole transaction can be repeated (servers/refusals.ts).
 */
import { parseIntegerAt } from '../../base';
import { FLAG_NO_MULTI, type CommandArguments, type CommandSpec } from '../../commands';
import { BatchedCommand, encodeCommand, type ReceivedCommand, type ReplyWriter } from '../../resp';
import {
  DISCARD_WITHOUT_MULTI,
  EXEC_ABORTED,
  EXEC_WITHOUT_MULTI,
  execAborted,
  NESTED_MULTI,
  NOT_IN_TRANSACTION,
  WATCH_INSIDE_MULTI,
} from '../../sessions';
import type { SlotId } from '../../slots';
import type { Session } from '../clients/session';
import type { ReplyReceiver } from '../clients/ticket';
import { isWellFormed, reencode } from '../clients/well-formed';
import { CROSS_SLOT, notSupported } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { reasonFor } from '../routing/plan-errors';
import { CROSS_SLOTS, FORWARD } from '../routing/route';
import type { Backend } from '../servers/backend';
import type { PinnedLink } from '../servers/pinned-pool';
import { errorLine, errorTextOf, isError, isNull } from '../servers/replies';
import { NOT_RUN } from '../servers/retries';
import type { LocalCall, LocalCommands } from './local-call';
import { Split } from './split';

const RUN_AT_ONCE = /^(?:DISCARD|EXEC|MULTI|QUIT|RESET|WATCH)$/;
/** What a queued command counts in addition to its bytes. */
const COMMAND_OVERHEAD_BYTES = 1024;
const MULTI = encodeCommand(['MULTI']);
const EXEC = encodeCommand(['EXEC']);
/** It replaces the SELECT of a database that a server may have, but the proxy does not offer. */
const FAILING_SELECT = encodeCommand(['SELECT', -1]);

export class Transaction {
  /** A command was refused, so EXEC will run none. */
  isFailed = false;
  memoryBytes = 0;
  private readonly queued: {
    readonly spec: CommandSpec;
    readonly args: ReceivedCommand;
    readonly message: Uint8Array;
  }[] = [];
  slot: SlotId | null;
  /** The last database that it selects; null if it has no SELECT. */
  private database: number | null = null;
  /** The first error of the server before EXEC. */
  private cause = '';

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
  ) {
    this.slot = session.watch?.slot ?? null;
  }

  get count(): number {
    return this.queued.length;
  }

  queues(spec: CommandSpec): boolean {
    return !RUN_AT_ONCE.test(spec.name);
  }

  /** Queues the current command of the session, or refuses it. */
  queue(spec: CommandSpec): void {
    const { node, session } = this;
    const refusal = this.refusalOf(spec, session.command);
    if (refusal !== null) {
      this.isFailed = true;
      return session.refuse(refusal);
    }
    const args = BatchedCommand.copyOf(session.command);
    const isValid = spec.name !== 'SELECT' || this.select(parseIntegerAt(args.buffer, args.starts[1], args.ends[1]));
    if (!this.isFailed)
      this.queued.push({
        spec,
        args,
        message: !isValid ? FAILING_SELECT : isWellFormed(args) ? args.buffer : reencode(args),
      });
    this.memoryBytes += args.buffer.length + COMMAND_OVERHEAD_BYTES;
    if (this.memoryBytes > node.limits.queryBytesMax) return session.closeForInput();
    session.beginReply();
    session.reply.queued();
    session.endReply();
  }

  execute(): void {
    const { node, queued, session } = this;
    const { watch } = session;
    const isDenied = queued.some(({ spec, args }) => node.access.reasonAgainst(session, spec, args) !== null);
    if (this.isFailed || isDenied) {
      session.endTransaction();
      return session.refuse(this.isFailed ? EXEC_ABORTED : execAborted('NOPERM the rules of the user have changed'));
    }
    const master = node.backends.of(this.slot ?? node.backends.firstSlot, session.reply.protocol);
    const publishes = session.soleBackend !== master && queued.some(({ spec }) => spec.family === 'pubsub');
    if ((watch !== null || this.database !== null || publishes) && !session.passesBarrier()) return;
    const { tracking } = node.tracing;
    if (session.tracker !== null)
      for (const { spec, args } of queued) if (!spec.isWrite) tracking.afterRead(session, spec, args);
    session.writtenGroups |= master?.groupBit ?? 0;
    if (watch !== null && master !== null && !node.fence.allows(master.id)) session.admits(master);
    else if (watch !== null) this.sendPinned(watch.takeLink());
    else if (session.admits(master)) this.sendShared(master);
    if (session.parkedCommand === null) session.endTransaction();
  }

  private refusalOf(spec: CommandSpec, args: CommandArguments): string | null {
    const { route } = this.node;
    if ((spec.flags & FLAG_NO_MULTI) !== 0) return NOT_IN_TRANSACTION;
    if (spec.declaration.proxy === 'joins transactions') return null;
    if ((spec.firstKey === 0 && !spec.movableKeys) || spec.name.endsWith('SUBSCRIBE'))
      return notSupported(`${spec.name} within MULTI`, 'send it outside of the transaction');
    const decision = route.planKeys(spec, args);
    if (decision === FORWARD) this.slot ??= route.slot;
    return decision === CROSS_SLOTS || (decision === FORWARD && route.slot !== this.slot)
      ? reasonFor(CROSS_SLOTS, route, args)
      : null;
  }

  private select(index: number): boolean {
    const isValid = index >= 0 && index < this.node.settings.values['databases'];
    if (isValid) this.database = index;
    return isValid;
  }

  /** The scripts are always loaded, because a NOSCRIPT within a transaction cannot be repaired. */
  private loadScripts(server: Backend | PinnedLink): void {
    const bodies = new Set(this.queued.map(({ spec, args }) => this.node.scripts.bodyFor(spec, args)));
    for (const body of bodies) if (body !== undefined) server.request(['SCRIPT', 'LOAD', body]);
  }

  /** Whether this reply to EXEC says that nothing ran, for a reason that is likely to pass. */
  isRefusal(result: Uint8Array): boolean {
    const error = errorTextOf(result);
    return NOT_RUN.test(error === EXEC_ABORTED ? this.cause : error.replace(execAborted(''), ''));
  }

  private sendShared(master: Backend): void {
    const { session } = this;
    if (this.database !== null) return this.sendTo(master, session.database, this.asTask());
    const split = new Split(session.openParent(master), ([part], reply) => this.writeResult(part, reply), 1);
    split.transaction = this;
    this.sendTo(master, session.database, split);
  }

  /** @param receiver gets the reply to EXEC */
  sendTo(master: Backend, database: number, receiver: ReplyReceiver): void {
    const { node, queued, session } = this;
    const take: ReplyReceiver['take'] = (_part, buffer, start, end) => this.noteCause(buffer.subarray(start, end));
    this.cause = '';
    this.loadScripts(master);
    master.begin(database);
    if (session.tracker !== null) node.tracing.tracking.prepare(session, master);
    master.expectFor({ session, take, isBeforeExec: true }, 0, 0, 1 + queued.length);
    master.expectFor(receiver, 0, 0);
    master.out.constant(MULTI);
    for (const { message } of queued) master.out.constant(message);
    master.out.constant(EXEC);
    if (this.database !== null) master.select(database);
  }

  /** Only the reply shows in which database the next commands must run. */
  private asTask(): ReplyReceiver {
    const { session } = this;
    session.beginTask();
    return {
      session,
      transaction: this,
      take: (_part, buffer, start, end) =>
        session.endTask((reply) => this.writeResult(buffer.subarray(start, end), reply)),
    };
  }

  /** @param link null if the watch was lost. Then the client tries again, as after a change of a key */
  private sendPinned(link: PinnedLink | null): void {
    const { node, queued, session } = this;
    if (link === null) return session.reply.nullArray();
    session.beginTask();
    link.begin(session.database);
    this.loadScripts(link);
    for (const { message } of [{ message: MULTI }, ...queued]) link.request(message, (reply) => this.noteCause(reply));
    link.request(EXEC, (result) => {
      node.pinned.release(link);
      const isWatchLost = node.isFollower && this.isRefusal(result);
      session.endTask((reply) => (isWatchLost ? reply.nullArray() : this.writeResult(result, reply)));
      for (const { spec, args } of queued) node.tracing.tracking.afterPinned(session, spec, args);
    });
    link.select(session.database, this.database !== null);
  }

  private noteCause(reply: Uint8Array): void {
    this.cause ||= errorTextOf(reply);
  }

  private writeResult(result: Uint8Array, reply: ReplyWriter): void {
    if (this.database !== null && !isError(result) && !isNull(result)) this.session.database = this.database;
    if (this.cause !== '' && errorTextOf(result) === EXEC_ABORTED) reply.error(`${EXEC_ABORTED} ${this.cause}`);
    else reply.raw(result);
  }
}

export const transactionCommands: LocalCommands = {
  MULTI({ node, reply, session }) {
    if (session.transaction !== null) return reply.error(NESTED_MULTI);
    session.transaction = new Transaction(node, session);
    reply.ok();
  },

  DISCARD({ reply, session }) {
    if (session.transaction === null) return reply.error(DISCARD_WITHOUT_MULTI);
    session.endTransaction();
    reply.ok();
  },

  UNWATCH({ reply, session }) {
    session.endTransaction();
    reply.ok();
  },
};

export function exec({ reply, session }: LocalCall): void {
  if (session.transaction === null) reply.error(EXEC_WITHOUT_MULTI);
  else session.transaction.execute();
}

/**
 * The pinned connection on which a client watches keys. It carries only WATCH and the transaction; all commands
 * in between take the shared connection. That is correct because both wait for earlier replies, and later commands wait
 * for them.
 */
export class Watch {
  /** Null if the keys are not watched after all. Then EXEC must fail. */
  private link: PinnedLink | null = null;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    readonly slot: SlotId,
  ) {}

  /** Ends the task of the session. */
  add(message: Uint8Array, link = this.link): void {
    const { session } = this;
    this.link = link;
    if (link === null) return session.endTask((reply) => reply.ok());
    link.isAtRest = true;
    link.begin(session.database);
    link.request(message, (reply) => {
      const isLost = link.isClosed || (this.node.isFollower && NOT_RUN.test(errorTextOf(reply)));
      session.endTask(isLost ? (writer) => writer.ok() : reply);
      if (isError(reply)) link.close();
    });
  }

  /** Hands the connection over to EXEC. Returns null if the watch was lost. */
  takeLink(): PinnedLink | null {
    const { link } = this;
    if (link === null || link.isClosed || link.protocol !== this.session.reply.protocol) return null;
    this.link = null;
    link.isAtRest = false;
    return link;
  }

  end(): void {
    const { link } = this;
    this.link = null;
    link?.request(['UNWATCH'], (reply) => (isError(reply) ? link.close() : this.node.pinned.release(link)));
  }
}

export function watchKeys(call: LocalCall): void {
  const { node, session } = call;
  if (session.transaction !== null) return call.reply.error(WATCH_INSIDE_MULTI);
  const slot = call.slotOfKeys();
  if (slot === null || !session.passesBarrier()) return;
  if (slot !== (session.watch?.slot ?? slot)) return session.refuse(CROSS_SLOT);
  const message = reencode(call.args);
  session.beginTask();
  if (session.watch !== null) return session.watch.add(message);
  const created = (session.watch = new Watch(node, session, slot));
  node.pinned.acquire(session, slot, (link) =>
    typeof link === 'string' ? session.endTask(errorLine(link)) : created.add(message, link),
  );
}
