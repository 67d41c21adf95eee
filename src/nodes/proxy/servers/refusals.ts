/**
 * Refusals: repeats the commands that a server has not run, because it is no master, has no lease or lacks the slot.
 *
 * At the first refusal, a Repetition takes over the replies to all commands that this client has in flight on that
 * connection, and further commands of the client wait. When all have come, the refused commands are sent to the present
 * owners of their keys, in order, and so are the reads that should have seen them. This goes on until `hold-timeout`.
 *
 * What always holds: a command is not repeated if a later write of its client in the same slot may have run. Then the
 * client gets the refusal. Nor is a write repeated for a client that may have given up (clients/presence.ts).
 */
import { Output } from '../../../base';
import { commands, needsAllSlots, resolve, type CommandSpec } from '../../../commands';
import { isAboutDatabase, placesOf, type Place } from '../../../parts/places';
import { BatchedCommand, ReplyWriter, type ReceivedCommand, type ReplyParser } from '../../../resp';
import { isCacheServer } from '../../../slots';
import type { Session } from '../clients/session';
import { deliver, type ReplyReceiver, type Ticket } from '../clients/ticket';
import { mergeReplies } from '../commands/merge';
import { digestIn } from '../commands/script-cache';
import { Division } from '../commands/split';
import { masterChanging } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { isPlainRead, mayWrite } from '../routing/command-facts';
import type { Backend } from './backend';
import { admitScript } from './caller';
import { isScript } from './outcomes';
import { afterAwake } from './patience';
import { errorLine, errorTextOf, isError } from './replies';
import { NOT_RUN, NOT_RUN_OUTSIDE, RETRIES_MAX, RETRY_AFTER_MS } from './retries';
import { nameIfFlushing } from './senders';

/** Servers give these errors only before the first write of a script. Any other may be the script's own. */
const SCRIPT_NOT_RUN = /^(?:READONLY (?:You can't write|Can not run)|CLUSTERDOWN The (?:lease|view) of this )/;
/** Within a script, this error has the place in the script behind it. */
const SLOT_REFUSED = /^CLUSTERDOWN Slot (\d+) (?:belongs|is moving) to another group$/;
/** A server runs these while it refuses keys. They must not keep earlier commands from being repeated. */
const CHANGES_NO_KEY = /^(?:INFO|S?PUBLISH|PUBSUB .*|SCRIPT (?:EXISTS|LOAD))$/;

/** Is called for each error reply, before it is passed to its ticket. Returns whether a Repetition gets it. */
export function repeatIfRefused(node: ProxyNode, server: Backend, ticket: Ticket, reply: ReplyParser): boolean {
  const { client, receiver } = ticket;
  if (receiver instanceof Attempt) return true;
  if (!node.isFollower || client === null || receiver?.isBeforeExec === true) return false;
  const command = server.log.commandAt(server.answered);
  if (!isRefusal(node, server, ticket, command, reply.buffer.subarray(reply.start, reply.end))) return false;
  if (node.external.isAt(server.member)) node.external.route!.refresh();
  const repetition = new Repetition(node, client, server);
  client.raiseBarrier();
  client.presence.noteDelay();
  server.divert(
    (each) => each.client === client && each.receiver?.isBeforeExec !== true,
    (each, sent) => repetition.add(each, BatchedCommand.copyOf(sent)),
  );
  return true;
}

function isRefusal(
  node: ProxyNode,
  server: Backend,
  { database, receiver }: Ticket,
  command: ReceivedCommand,
  reply: Uint8Array,
): boolean {
  if (receiver?.transaction !== undefined) return receiver.transaction.isRefusal(reply);
  const error = errorTextOf(reply);
  if (!NOT_RUN.test(error)) return false;
  const spec = resolve(commands, command)!;
  if (spec.family !== 'scripting' || !spec.movableKeys || error.startsWith(NOT_RUN_OUTSIDE)) return true;
  if (!SLOT_REFUSED.test(error)) return SCRIPT_NOT_RUN.test(error);
  const refused = Number(SLOT_REFUSED.exec(error)![1]);
  // A server that knows modes may have another one for the database than the proxy, and so names another slot.
  if (isCacheServer(server.member)) return true;
  return placesOf(node.route.rules, database, spec, command).some(
    (place) => node.dispatch.placement.slotOf(place) === refused,
  );
}

/** One command, or one transaction, and the reply to its last sending. */
class Attempt implements ReplyReceiver {
  readonly spec: CommandSpec;
  /** It is null until the first reply has come. */
  reply: Uint8Array | null = null;
  /** The reply is the one that the client gets. */
  isFinal = false;
  isDivided = false;

  constructor(
    private readonly repetition: Repetition,
    readonly ticket: Ticket,
    readonly command: ReceivedCommand,
  ) {
    this.spec = resolve(commands, command)!;
  }

  get session(): Session | null {
    return this.ticket.client;
  }

  get transaction(): ReplyReceiver['transaction'] {
    return this.ticket.receiver?.transaction;
  }

  take(_part: number, buffer: Uint8Array, start: number, end: number): void {
    this.reply = Buffer.from(buffer.subarray(start, end));
    this.repetition.answered();
  }
}

class Repetition {
  /** The commands whose replies the client has not got, in its order. */
  private readonly attempts: Attempt[] = [];
  private owed = 0;
  private isOverdue = false;
  private readonly cancelTimeout: () => void;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    private readonly origin: Backend,
  ) {
    const { settings, world } = node;
    this.cancelTimeout = afterAwake(world.timers, settings.values['hold-timeout'], () => (this.isOverdue = true));
  }

  add(ticket: Ticket, command: ReceivedCommand): Attempt {
    this.owed++;
    this.attempts.push(new Attempt(this, ticket, command));
    return this.attempts.at(-1)!;
  }

  answered(): void {
    if (--this.owed > 0) return;
    this.judge();
    this.passOn();
  }

  private get open(): Attempt[] {
    return this.attempts.filter(({ isFinal }) => !isFinal);
  }

  /** Decides which replies are final. */
  private judge(): void {
    const { node, open } = this;
    const refused = new Set(
      open.filter(
        ({ command, isDivided, reply, ticket }) => !isDivided && isRefusal(node, this.origin, ticket, command, reply!),
      ),
    );
    const written = new SlotSet();
    for (const attempt of [...open].reverse()) {
      const slots = this.slotsOf(attempt);
      const mayHaveWritten = !refused.has(attempt) && !isPlainRead(attempt.spec);
      attempt.isFinal = this.isOverdue || mayHaveWritten || written.meets(slots);
      if (mayHaveWritten && !CHANGES_NO_KEY.test(attempt.spec.name)) written.add(slots);
    }
    const repeated = new SlotSet();
    for (const attempt of this.open) {
      if (refused.has(attempt)) repeated.add(this.slotsOf(attempt));
      else attempt.isFinal = !repeated.meets(this.slotsOf(attempt));
    }
  }

  private passOn(): void {
    const { attempts, node, session } = this;
    const count = attempts.findIndex(({ isFinal }) => !isFinal);
    for (const { command, reply, spec, ticket } of attempts.splice(0, count < 0 ? attempts.length : count)) {
      if (isError(reply!)) node.statistics.failedCalls[spec.id]++;
      deliver(ticket, reply!, 0, reply!.length);
      node.tracing.tracking.afterPinned(session, spec, command);
    }
    if (attempts.length === 0) this.cancelTimeout();
    else node.world.timers.after(RETRY_AFTER_MS, () => this.repeat());
  }

  /** Sends all open commands at once, so that none overtakes another. */
  private repeat(): void {
    this.node.beginTurn();
    const plans = this.open.map((attempt) => ({ attempt, servers: this.serversOf(attempt) }));
    const awaited = plans.flatMap(({ servers }) => servers).find((each) => each?.isParking === true && !each.isReady);
    awaited?.commandWaits();
    const writes = plans.some(({ attempt }) => mayWrite(attempt.spec));
    const verdict = awaited !== undefined ? 'wait' : writes ? this.session.presence.verdict() : 'run';
    for (const { attempt, servers } of verdict === 'wait' ? [] : plans) {
      // The end of the connection takes the place of this error, but not of READONLY (clients/reply-queue.ts).
      if (verdict === 'drop') attempt.reply = errorLine(masterChanging(this.origin.group.id));
      if (verdict === 'run' && servers.every((each): each is Backend => each?.isReady === true))
        this.send(attempt, servers);
      else attempt.isFinal = true;
    }
    if (this.owed === 0) this.passOn();
  }

  private placesOf({ command, spec, ticket, transaction }: Attempt): Place[] {
    return transaction?.places ?? placesOf(this.node.route.rules, ticket.database, spec, command);
  }

  /** Returns none for a command that may touch any slot. */
  private slotsOf(attempt: Attempt): number[] {
    const slots = this.placesOf(attempt).map((place) => this.node.dispatch.placement.slotOf(place));
    return slots.some((slot) => slot < 0) || attempt.transaction?.isForAllGroups === true ? [] : slots;
  }

  /** The servers of a transaction or of a command such as MGET, or else one. Null means that it cannot be repeated. */
  private serversOf(attempt: Attempt): (Backend | null)[] {
    const { backends } = this.node;
    const { placement } = this.node.dispatch;
    const { group, lane } = this.origin;
    const { spec, ticket, transaction } = attempt;
    const places = this.placesOf(attempt);
    if (this.session.isClosed) return [null];
    if (spec.fanout === 'by key') return [...new Set(places.map((place) => placement.serverAt(place, lane)))];
    const refusal = transaction === undefined ? placement.refusalOf(spec, places) : transaction.review();
    if (refusal !== null) {
      attempt.reply = errorLine(refusal);
      return [null];
    }
    if (transaction !== undefined) return transaction.servers(ticket.database);
    // A command with a receiver may be the share of one group, or have a cursor of that group.
    const isPlaced = isAboutDatabase(spec)
      ? placement.isWhole(ticket.database) && ticket.receiver === null
      : places.length > 0;
    if (isPlaced) return [placement.serverOf(places, ticket.database, lane)];
    const master = backends.ofGroup(group.id, lane);
    if (!needsAllSlots(attempt.spec)) return [master ?? backends.any(lane)];
    // The other groups have run their parts with the keys that they had then.
    return [attempt.ticket.receivedMs < backends.movedMs ? null : (backends.held(lane) ?? master)];
  }

  private send(attempt: Attempt, servers: readonly Backend[]): void {
    const { command, spec, ticket, transaction } = attempt;
    const [server] = servers;
    const sent = isScript(spec)
      ? admitScript(this.node, server, this.session, ticket.database, spec, command)
      : command;
    attempt.isFinal = typeof sent === 'string';
    if (typeof sent === 'string') return;
    this.owed++;
    this.node.statistics.retries.refused++;
    if (!isPlainRead(spec)) for (const { group } of servers) this.session.writtenGroups.add(group.id);
    if (transaction !== undefined) {
      attempt.isDivided = servers.length > 1;
      return transaction.send(servers, ticket.database, attempt);
    }
    if (spec.fanout === 'by key' && servers.some((other) => other !== server)) return this.divide(attempt);
    if (spec.name.startsWith('EVALSHA')) this.node.scripts.load(digestIn(sent, 1), server);
    nameIfFlushing(this.node, server, this.session, spec, command);
    server.begin(ticket.database);
    server.expectFor(attempt, 0, RETRIES_MAX);
    server.out.constant(sent.buffer);
  }

  /** Sends a command such as MGET whose keys have different owners by now. */
  private divide(attempt: Attempt): void {
    const { command, session, spec, ticket } = attempt;
    const division = Division.of(this.node, ticket.database, this.origin.lane, spec, command);
    const { backends, owners } = division;
    const replies: Uint8Array[] = [];
    let missing = backends.length;
    const take: ReplyReceiver['take'] = (part, buffer, start, end) => {
      replies[part] = Buffer.from(buffer.subarray(start, end));
      if (--missing > 0) return;
      const writer = new ReplyWriter(new Output());
      mergeReplies(spec.merge!, replies, owners, writer, spec.isWrite);
      attempt.reply = writer.out.take();
      // A refused part has had a Repetition of its own, and the other parts must not run twice.
      attempt.isDivided = true;
      this.answered();
    };
    for (const [part, piece] of division.pieces(spec, command).entries()) {
      const server = backends[part];
      server.begin(ticket.database);
      server.expectFor({ session, take }, part, RETRIES_MAX);
      server.out.constant(piece.buffer);
    }
  }
}

/** The slots of some commands. A command without keys counts for all slots. */
class SlotSet {
  private readonly slots = new Set<number>();
  private hasAll = false;

  add(slots: readonly number[]): void {
    this.hasAll ||= slots.length === 0;
    for (const slot of slots) this.slots.add(slot);
  }

  meets(slots: readonly number[]): boolean {
    return this.hasAll || (slots.length === 0 ? this.slots.size > 0 : slots.some((slot) => this.slots.has(slot)));
  }
}
