/**
 * TransactionPart: the commands of a transaction that servers run, or one group's share of them.
 *
 * It is routed anew each time that it is sent. If its commands have several servers, it is divided into further parts, each
 * with a MULTI and an EXEC of its own. Their replies are merged into what one server would have answered. So a part that
 * is refused because its slots have moved can be divided again (servers/refusals.ts).
 *
 * What always holds: the reply is EXECABORT only if no part has run. If one has, each command of a part that was refused or
 * lost has that error as its element of the reply.
 */
import { appendTo, Bytes, Output } from '../../../base';
import { encodeCommand, replyTypes, ReplyWriter } from '../../../resp';
import { EXEC_ABORTED, execAborted } from '../../../parts/sessions';
import { isAboutDatabase, kindOf, placesOf, type Place } from '../../../parts/places';
import { errorInExec } from '../clients/repeated-pipelines';
import type { Session } from '../clients/session';
import type { ReplyReceiver } from '../clients/ticket';
import { BAD_PART, isUnconfirmed } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import { admitScript, announceCaller } from '../servers/caller';
import { protocolOf, type Lane } from '../servers/lanes';
import { isScript } from '../servers/outcomes';
import type { PinnedLink } from '../servers/pinned-pool';
import { elementsOf, errorLine, errorTextOf, isError, isNull } from '../servers/replies';
import { NOT_RUN } from '../servers/retries';
import { nameIfFlushing } from '../servers/senders';
import { eachElement } from './elements';
import { failureOf, mergeReplies } from './merge';
import { withUncounted } from './pubsub';
import { ownKeysMerger, pageRequestOf } from './scan';
import { digestIn } from './script-cache';
import { forgetScriptsInAllWorkers } from './scripts';
import { Division, NO_OWNERS, type Merger } from './split';
import { StepChecker, type Step } from './transaction-steps';

export const MULTI = encodeCommand(['MULTI']);
export const EXEC = encodeCommand(['EXEC']);
/** It lacks its arguments, so the server discards the transaction. */
const ABORTING = encodeCommand(['EVAL']);

export class TransactionPart {
  /** The first error of the server before EXEC. */
  private cause = '';
  /** What the proxy must change in the replies to some steps, by their number. */
  private readonly mergers = new Map<number, Merger>();
  private readonly lane: Lane;
  private readonly createdMs: number;

  /**
   * @param version of the view by which the steps were judged
   * @param isShare other parts may have run, so this one is not judged again
   */
  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    readonly steps: readonly Step[],
    private version: number,
    private readonly isShare = false,
  ) {
    this.lane = session.lane;
    this.createdMs = node.beginTurn();
  }

  get places(): Place[] {
    const all: Place[] = [];
    for (const { places } of this.steps) for (const place of places) all.push(place);
    return all;
  }

  get isForAllGroups(): boolean {
    return this.steps.some(({ spec }) => kindOf(spec) === 'everywhere');
  }

  /** Must be called before it is routed. Returns the reply to EXEC if the present view does not allow it, or null. */
  review(watched: readonly Place[] = []): string | null {
    const { node } = this;
    if (this.version === node.knownVersion) return null;
    const checker = new StepChecker(node, watched);
    for (const step of this.steps) {
      step.places = placesOf(node.route.rules, step.database, step.spec, step.args);
      const refusal = this.isShare ? null : checker.refusalOf(step);
      if (refusal !== null) return `${EXEC_ABORTED} ${refusal}`;
    }
    this.version = node.knownVersion;
    return null;
  }

  /** The servers that it needs, at least one. Null stands for one that it cannot have. */
  servers(database: number): (Backend | null)[] {
    const { backends } = this.node;
    const servers: (Backend | null)[] = [];
    for (const step of this.steps)
      for (const server of this.serversOf(step)) if (!servers.includes(server)) servers.push(server);
    return servers.length > 0 ? servers : [backends.at(database, backends.firstSlot, this.lane)];
  }

  /** A command such as MGET has a server for each place. One that any server can run has none. */
  private serversOf({ args, database, group, places, spec }: Step): readonly (Backend | null)[] {
    const { node, lane } = this;
    const { backends } = node;
    const { placement } = node.dispatch;
    const held = backends.held(lane);
    // The other groups have run their shares with the keys that they had then.
    if (group !== null) return [this.createdMs < backends.movedMs ? null : (held ?? backends.ofGroup(group, lane))];
    if (spec.fanout === 'by key') return places.map((place) => placement.serverAt(place, lane));
    if (kindOf(spec) === 'everywhere' || isAboutDatabase(spec)) {
      if (held !== null) return [held];
      if (spec.name === 'SCAN') return [pageRequestOf(node, this.session.user, database, lane, args).server];
      const owners = isAboutDatabase(spec) ? backends.ownersOf(database, lane) : backends.owners(lane);
      return owners.length > 0 ? owners : [null];
    }
    const isFree = places.length === 0 || (placement.isAnywhere(places[0]) && !backends.isChanging(database));
    return isFree ? [] : [placement.serverOf(places, database, lane)];
  }

  /** @param servers the result of `servers`, which must all be ready. @param receiver gets one reply to EXEC */
  send(servers: readonly Backend[], database: number, receiver: ReplyReceiver): void {
    if (servers.length === 1) this.sendTo(servers[0], database, receiver);
    else this.divide(servers, database, receiver);
  }

  sendTo(master: Backend, database: number, receiver: ReplyReceiver): void {
    const { node, session, steps } = this;
    const take: ReplyReceiver['take'] = (_part, buffer, start, end) => {
      if (buffer[start] === replyTypes.ERROR) this.noteCause(buffer.subarray(start, end));
    };
    const messages = this.prepare(master);
    session.writtenGroups.add(master.group.id);
    master.begin(database);
    if (session.tracker !== null) node.tracing.tracking.prepare(session, master);
    master.expectFor({ session, take, isBeforeExec: true }, 0, 0, 1 + steps.length);
    master.expectFor(receiver, 0, 0);
    if (steps.some(({ spec }) => isScript(spec))) master.lastScript = master.answered + master.owed - 1;
    master.out.constant(MULTI);
    for (const message of messages) master.out.constant(message);
    master.out.constant(EXEC);
    if (steps.some(({ spec }) => spec.name === 'SELECT')) master.select(database);
  }

  /** Returns the commands between MULTI and EXEC. Scripts are always loaded, because a NOSCRIPT could not be repaired. */
  prepare(server: Backend | PinnedLink): Uint8Array[] {
    const { mergers, node, lane, session, steps } = this;
    if (steps.some(({ spec }) => spec.family === 'scripting')) announceCaller(node, server, session);
    const bodies = new Set<Buffer | undefined>();
    this.cause = '';
    mergers.clear();
    const messages = steps.map(({ args, database, message, spec }, i) => {
      const { family, name } = spec;
      const sent = isScript(spec) ? admitScript(node, server, session, database, spec, args) : args;
      if (typeof sent === 'string') {
        this.cause = sent;
        return ABORTING;
      }
      bodies.add(node.scripts.bodyFor(spec, name.startsWith('EVALSHA') ? sent : args));
      if (sent !== args) return sent.buffer;
      const page = name === 'SCAN' ? pageRequestOf(node, session.user, database, lane, args) : null;
      let merger = page?.merge ?? null;
      if (name === 'KEYS') merger = ownKeysMerger(node.router.view, session.user, database, [server.group]);
      if (family === 'pubsub')
        merger = withUncounted(node, server.member.id, name, new Bytes(args.buffer, args.starts[1], args.ends[1]));
      if (name === 'SCRIPT FLUSH') forgetScriptsInAllWorkers(node);
      if (name === 'SCRIPT EXISTS' && 'scripts' in server)
        for (let at = 2; at < args.argc; at++) node.scripts.load(digestIn(args, at), server);
      if (merger !== null) mergers.set(i, merger);
      return page?.message ?? message;
    });
    for (const body of bodies) if (body !== undefined) server.request(['SCRIPT', 'LOAD', body]);
    for (const { args, spec } of steps) nameIfFlushing(node, server, session, spec, args);
    return messages;
  }

  noteCause(reply: Uint8Array): void {
    this.cause ||= errorTextOf(reply);
  }

  /** Whether this reply to EXEC says that nothing ran, for a reason that is likely to pass. */
  isRefusal(reply: Uint8Array): boolean {
    const error = errorTextOf(reply);
    return NOT_RUN.test(error === EXEC_ABORTED ? this.cause : error.replace(execAborted(''), ''));
  }

  /** Returns what the client gets for the last reply to EXEC. */
  resultOf(reply: Uint8Array): Uint8Array {
    const { cause, mergers } = this;
    if (cause !== '' && errorTextOf(reply) === EXEC_ABORTED) return errorLine(`${EXEC_ABORTED} ${cause}`);
    const elements = mergers.size === 0 ? [] : elementsOf(reply);
    if (elements.length === 0) return reply;
    return this.arrayOf(elements, (element, writer, i) => (mergers.get(i) ?? firstSuccess)([element], writer));
  }

  private divide(servers: readonly Backend[], database: number, receiver: ReplyReceiver): void {
    const { node, session } = this;
    const shares = new Map<Backend, Step[]>(servers.map((server) => [server, []]));
    const sources = this.steps.map((step) => this.assign(step, servers, shares));
    const results = new Map<Backend, Uint8Array>();
    let keptBytes = 0;
    this.cause = '';
    this.mergers.clear();
    for (const [server, steps] of shares) {
      const transaction = new TransactionPart(node, session, steps, this.version, true);
      const take: ReplyReceiver['take'] = (_part, buffer, start, end) => {
        results.set(server, transaction.resultOf(Buffer.from(buffer.subarray(start, end))));
        keptBytes += end - start;
        session.addBufferedBytes(end - start);
        if (results.size < shares.size) return;
        session.addBufferedBytes(-keptBytes);
        const merged = this.merge(sources, results);
        receiver.take(0, merged, 0, merged.length);
      };
      transaction.sendTo(server, database, { session, take, transaction });
    }
  }

  /** Adds a step, or its pieces, to the shares of its servers. */
  private assign(step: Step, all: readonly Backend[], shares: Map<Backend, Step[]>): Source {
    const { spec } = step;
    const own = spec.name === 'SELECT' ? all : (this.serversOf(step) as readonly Backend[]);
    if (spec.fanout === 'by key' && own.some((server) => server !== own[0])) {
      const division = Division.of(this.node, step.database, this.lane, spec, step.args);
      const { backends: servers, owners } = division;
      for (const [i, args] of division.pieces(spec, step.args).entries()) {
        const places = placesOf(this.node.route.rules, step.database, spec, args);
        appendTo(shares, servers[i], { ...step, args, message: args.buffer, places });
      }
      return { servers, merge: (parts, reply) => mergeReplies(spec.merge!, parts, owners, reply, spec.isWrite) };
    }
    if (spec.fanout === 'by key' || own.length <= 1) {
      const server = own.at(0) ?? all[0];
      appendTo(shares, server, step);
      return { servers: [server], merge: firstSuccess };
    }
    for (const server of own) appendTo(shares, server, own === all ? step : { ...step, group: server.group.id });
    if (own === all) return { servers: own, merge: firstSuccess };
    if (spec.name === 'RANDOMKEY') return { servers: own, merge: (keys, reply) => reply.raw(this.anyOf(keys)) };
    return {
      servers: own,
      merge: (parts, reply) => mergeReplies(spec.merge ?? 'all ok', parts, NO_OWNERS, reply, spec.isWrite),
    };
  }

  private anyOf(replies: readonly Uint8Array[]): Uint8Array {
    const keys = replies.filter((key) => !isNull(key));
    return keys.length === 0 ? replies[0] : keys[this.node.world.random.below(keys.length)];
  }

  private merge(sources: readonly Source[], results: ReadonlyMap<Backend, Uint8Array>): Uint8Array {
    const all = [...results.values()];
    const isLoss = (error: string): boolean => error.startsWith('UNKNOWNOUTCOME') && !isUnconfirmed(error);
    const unknown = all.find((result) => isLoss(errorTextOf(result)));
    if (all.every(isError)) return unknown ?? failureOf(all, 'data')!;
    // As the whole reply, this error closes the connection.
    if (unknown !== undefined && this.session.closesOnLoss(this.steps[0].database)) return unknown;
    const readers = new Map([...results].map(([server, result]) => [server, elementReader(result)]));
    const next = (server: Backend): Uint8Array => readers.get(server)!();
    return this.arrayOf(sources, ({ merge, servers }, writer) => merge(servers.map(next), writer));
  }

  private arrayOf<Item>(items: readonly Item[], write: (item: Item, writer: ReplyWriter, i: number) => void): Buffer {
    const writer = new ReplyWriter(new Output());
    writer.protocol = protocolOf(this.lane);
    writer.array(items.length);
    items.forEach((item, i) => write(item, writer, i));
    return writer.out.take();
  }
}

/** The reply to a step is made from the next element in the result of each of these servers. */
interface Source {
  readonly servers: readonly Backend[];
  readonly merge: Merger;
}

const firstSuccess: Merger = (parts, reply) => reply.raw(parts.find((part) => !isError(part)) ?? parts[0]);

/** Returns a function that gives the replies of a part in turn. If the part has failed, each is the reason. */
function elementReader(result: Uint8Array): () => Uint8Array {
  const elements = eachElement(result);
  const reason = errorTextOf(result).replace(EXEC_ABORTED, '').replace(execAborted(''), '').trim();
  const error = errorLine(errorInExec(reason) || BAD_PART);
  return () => elements.next().value ?? error;
}
