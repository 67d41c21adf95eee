/**
 * Transaction: the commands that a client has queued since MULTI. They stay in the proxy, and leave with EXEC in one
 * piece. So a transaction needs no connection of its own, unless it follows a WATCH. transaction-steps.ts says which
 * commands it may have, and transaction-part.ts divides it among the groups of a split database.
 *
 * The proxy has already answered QUEUED if the server refuses a command (OOM, READONLY). Its reason is added to
 * EXECABORT, unless the whole transaction can be repeated (servers/refusals.ts).
 */
import { HEAP, noHeapRoomFor, parseIntegerAt } from '../../../base';
import type { CommandSpec } from '../../../commands';
import { BatchedCommand, encodeCommand } from '../../../resp';
import {
  DISCARD_WITHOUT_MULTI,
  EXEC_ABORTED,
  EXEC_WITHOUT_MULTI,
  execAborted,
  NESTED_MULTI,
  WATCH_INSIDE_MULTI,
} from '../../../parts/sessions';
import { kindOf, placesOf, type Place } from '../../../parts/places';
import { SLOT_COUNT } from '../../../slots';
import type { Session } from '../clients/session';
import { isWellFormed, reencode } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import { mayPublish } from '../servers/outcomes';
import type { Locator, PinnedLink } from '../servers/pinned-pool';
import { elementsOf, errorLine, errorTextOf, isError, isNull } from '../servers/replies';
import { NOT_RUN } from '../servers/retries';
import type { LocalCall, LocalCommands } from './local-call';
import { Split } from './split';
import { EXEC, MULTI, TransactionPart } from './transaction-part';
import { TransactionRest } from './transaction-rest';
import { StepChecker, type Step } from './transaction-steps';

const RUN_AT_ONCE = /^(?:DISCARD|EXEC|MULTI|QUIT|RESET|WATCH)$/;
/** What a queued command counts in addition to its bytes. */
const COMMAND_OVERHEAD_BYTES = 1024;
const KEY_OVERHEAD_BYTES = 64;
/** A transaction asks for room on the heap each time that it has grown by so much. So a small one is never refused. */
const HEAP_STEP_BYTES = 256 * 1024;
/** It replaces the SELECT of a database that a server may have, but the proxy does not offer. */
const FAILING_SELECT = encodeCommand(['SELECT', -1]);

export class Transaction {
  /** A command was refused, so EXEC will run none. */
  isFailed = false;
  memoryBytes = 0;
  /** It is null until the servers have run their commands and others remain. */
  rest: TransactionRest | null = null;
  private heapBytes = 0;
  /** The heap had no room for its commands. */
  private isDropped = false;
  private readonly queued: Step[] = [];
  private readonly checker: StepChecker;
  /** The version of the view at MULTI. */
  private readonly version: number;
  /** The last database that it selects; null if it has no SELECT. */
  database: number | null = null;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
  ) {
    this.checker = new StepChecker(node, session.watch?.places ?? []);
    this.version = node.knownVersion;
  }

  get count(): number {
    return this.queued.length;
  }

  queues(spec: CommandSpec): boolean {
    return this.rest === null && !RUN_AT_ONCE.test(spec.name);
  }

  /** Queues the current command of the session, or refuses it. */
  queue(spec: CommandSpec): void {
    const { checker, node, session } = this;
    // V8 has learnt by now that steps live long, so further ones would fill the old generation with garbage.
    if (this.isDropped) return this.acknowledge();
    const args = BatchedCommand.copyOf(session.command);
    const database = this.database ?? session.database;
    const places = placesOf(node.route.rules, database, spec, session.command, args);
    const isValid = spec.name !== 'SELECT' || this.select(parseIntegerAt(args.buffer, args.starts[1], args.ends[1]));
    const message = !isValid ? FAILING_SELECT : isWellFormed(args) ? args.buffer : reencode(args);
    const step = { spec, args, message, database, places, group: null };
    const heapBytes = COMMAND_OVERHEAD_BYTES + Math.max(0, places.length - 1) * KEY_OVERHEAD_BYTES;
    const refusal = checker.refusalOf(step) ?? this.growBy(heapBytes);
    if (refusal !== null) {
      this.isFailed = true;
      return session.refuse(refusal);
    }
    if (!this.isFailed) this.queued.push(step);
    this.memoryBytes += args.buffer.length + (this.isFailed ? 0 : heapBytes);
    if (this.memoryBytes > node.limits.queryBytesMax) return session.closeForInput();
    this.acknowledge();
  }

  execute(): void {
    const { node, queued, session } = this;
    const { database, watch } = session;
    let part = this.partWith(({ spec }) => kindOf(spec) !== 'deferred');
    const refusal = this.refusal() ?? part.review(watch?.places);
    if (refusal !== null) {
      session.endTransaction();
      return session.refuse(refusal);
    }
    let servers = part.servers(database);
    // A subscriber that gets a message must find what the client has written before it, in any group.
    const publishes = queued.some(({ spec }) => spec.family === 'pubsub');
    if (publishes && servers.length > 1 && watch === null) {
      part = this.partWith(({ spec }) => kindOf(spec) !== 'deferred' && spec.family !== 'pubsub');
      servers = part.servers(database);
    }
    const hasRest = part.steps.length < queued.length;
    // Only the reply shows in which database the next commands must run.
    const isTask = watch !== null || this.database !== null || hasRest;
    if ((isTask || (publishes && session.soleBackend !== servers[0])) && !session.passesBarrier()) return;
    const { tracking } = node.tracing;
    if (session.tracker !== null)
      for (const { spec, args } of queued) if (!spec.isWrite) tracking.noteRead(session, spec, args);
    if (watch !== null) this.sendPinned(part, watch);
    else if (servers.every((server) => session.admits(server))) this.sendShared(part, servers, isTask);
    if (session.parkedCommand === null && !(hasRest && session.hasTask)) session.endTransaction();
  }

  private acknowledge(): void {
    const { session } = this;
    session.beginReply();
    session.reply.queued();
    session.endReply();
  }

  /** Returns an error if the heap has no room. To divide or repeat the commands takes as much again as they have. */
  private growBy(bytes: number): string | null {
    const isDue = (this.heapBytes % HEAP_STEP_BYTES) + bytes >= HEAP_STEP_BYTES;
    this.heapBytes += bytes;
    if (this.isFailed || !isDue || HEAP.hasRoom(this.heapBytes)) return null;
    this.queued.length = 0;
    this.isDropped = true;
    this.checker.lesson = noHeapRoomFor('this transaction');
    return this.checker.lesson;
  }

  private refusal(): string | null {
    const { checker, node, queued, session } = this;
    const lesson = node.dispatch.hooks === null ? checker.lesson : null;
    if (this.isFailed) return lesson === null ? EXEC_ABORTED : `${EXEC_ABORTED} ${lesson}`;
    const isDenied = queued.some(({ spec, args }) => node.access.reasonAgainst(session, spec, args) !== null);
    return isDenied ? execAborted('NOPERM the rules of the user have changed') : null;
  }

  private partWith(isSent: (step: Step) => boolean): TransactionPart {
    return new TransactionPart(this.node, this.session, this.queued.filter(isSent), this.version);
  }

  private select(index: number): boolean {
    const isValid = index >= 0 && index < this.node.settings.values['databases'];
    if (isValid) this.database = index;
    return isValid;
  }

  private sendShared(part: TransactionPart, servers: readonly Backend[], isTask: boolean): void {
    const { node, session } = this;
    if (isTask) {
      session.beginTask();
      return part.send(servers, session.database, {
        session,
        transaction: part,
        take: (_part, buffer, start, end) => this.endTask(part, buffer.subarray(start, end)),
      });
    }
    const parent = session.openParent(servers.length === 1 ? servers[0] : null);
    const split = new Split(parent, ([result], reply) => reply.raw(part.resultOf(result)), 1);
    split.transaction = part;
    part.send(servers, session.database, split);
    // If it is refused for one slot, it can be repeated only as long as no later write to its other slots has run.
    if (this.checker.hasSeveralSlots && (node.router.view.moves.length > 0 || !node.mayServe)) session.raiseBarrier();
  }

  /** If the watch was lost, the client tries again, as after a change of a key. */
  private sendPinned(part: TransactionPart, watch: Watch): void {
    const { node, session } = this;
    const { database, reply } = session;
    const places = [...watch.places, ...part.places];
    const locate = (): Backend | null => node.dispatch.placement.serverOf(places, database, reply.protocol);
    const master = locate();
    if (master !== null && !node.fence.allows(master.id)) return void session.admits(master);
    if (!session.presence.admitsWrite()) return;
    const link = watch.takeLink(locate);
    if (link === null) return reply.nullArray();
    session.writtenGroups.add(master!.group.id);
    session.beginTask();
    link.begin(database);
    for (const message of [MULTI, ...part.prepare(link)]) link.request(message, (answer) => part.noteCause(answer));
    node.pinned.executing.set(session, link);
    node.retries.write(link, EXEC, (result, absentIn) => {
      node.pinned.executing.delete(session);
      node.pinned.release(link);
      const isAbsent = absentIn !== null && !part.steps.some(({ spec, args }) => mayPublish(node, spec, args));
      this.endTask(part, isAbsent || (node.isFollower && part.isRefusal(result)) ? null : result);
      for (const { spec, args } of part.steps) node.tracing.tracking.afterPinned(session, spec, args);
    });
    link.select(database, this.database !== null);
  }

  /** @param answer the reply of the servers to EXEC; null if the watch was lost */
  private endTask(part: TransactionPart, answer: Uint8Array | null): void {
    const { node, queued, session } = this;
    const result = answer === null ? null : part.resultOf(answer);
    const hasRun = result !== null && !isError(result) && !isNull(result);
    if (hasRun) session.select(this.database ?? session.database);
    session.endTask((reply) => {
      if (hasRun && part.steps.length < queued.length) {
        this.rest = new TransactionRest(node, session, queued, part.steps, elementsOf(Buffer.from(result)));
        return;
      }
      session.endTransaction();
      if (result === null) reply.nullArray();
      else reply.raw(result);
    });
  }
}

export const transactionCommands: LocalCommands = {
  MULTI({ node, reply, session }) {
    if (session.transaction !== null) return reply.error(NESTED_MULTI);
    session.beginTransaction(new Transaction(node, session));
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
  /** One place for each slot of each database. */
  private readonly bySlot = new Map<number, Place>();

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    private readonly spec: CommandSpec,
  ) {}

  get places(): Place[] {
    return [...this.bySlot.values()];
  }

  readonly locate: Locator = () => {
    const { node, places, session, spec } = this;
    const { placement } = node.dispatch;
    return placement.refusalOf(spec, places) ?? placement.serverOf(places, session.database, session.reply.protocol);
  };

  /** Returns why the places cannot be watched with the earlier ones, or null. */
  include(places: readonly Place[]): string | null {
    const [first = places[0]] = this.bySlot.values();
    const refusal = this.node.dispatch.placement.refusalOf(this.spec, [first, ...places]);
    if (refusal !== null) return refusal;
    for (const place of places) this.bySlot.set(place.database * SLOT_COUNT + place.slot, place);
    return null;
  }

  /** Ends the task of the session. */
  add(message: Uint8Array, link = this.link): void {
    const { session } = this;
    this.link = link;
    if (link?.isLeft === true) link.close();
    if (link === null || link.isClosed) return session.endTask((reply) => reply.ok());
    link.isAtRest = true;
    link.begin(session.database);
    link.request(message, (reply) => {
      const isLost = link.isClosed || (this.node.isFollower && NOT_RUN.test(errorTextOf(reply)));
      session.endTask(isLost ? (writer) => writer.ok() : reply);
      if (isError(reply)) link.close();
    });
  }

  /** Hands the connection over to EXEC. Returns null if the watch was lost. */
  takeLink(locate: Locator): PinnedLink | null {
    const { link } = this;
    if (link === null || link.isClosed || link.protocol !== this.session.reply.protocol) return null;
    link.locate = locate;
    if (link.isLeft) return null;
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

export function watchKeys({ args, node, reply, session, spec }: LocalCall): void {
  if (session.transaction !== null) return reply.error(WATCH_INSIDE_MULTI);
  if (!session.passesBarrier()) return;
  const watch = session.watch ?? new Watch(node, session, spec);
  const refusal = watch.include(placesOf(node.route.rules, session.database, spec, args, BatchedCommand.copyOf(args)));
  if (refusal !== null) return session.refuse(refusal);
  const message = reencode(args);
  session.beginTask();
  if (session.watch !== null) return watch.add(message);
  session.beginWatch(watch);
  node.pinned.acquire(session, watch.locate, (link) =>
    typeof link === 'string' ? session.endTask(errorLine(link)) : watch.add(message, link),
  );
}
