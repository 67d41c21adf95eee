/**
 * Retries: what happens to the commands that were in flight when a connection was lost.
 *
 * A command is sent to the group's next master if it had not been written, or if it only reads. A read is not sent
 * again if a later write of the same client may have changed its keys, because it would see that write.
 *
 * About writes, that master is asked first (outcomes.ts), and their clients wait. A write that is in its data gets the
 * reply that it had. One that is not is *resent*, unless a later write of its client may be in the data. It goes only over
 * the connection that has brought the answer: if it is refused there, it stays unknown, and if that connection is lost
 * too, the next master is asked about it. Every other command gets an error: UNKNOWNOUTCOME if it was written, else
 * CLUSTERDOWN.
 *
 * No write is sent again for a client that may have given up (clients/presence.ts).
 *
 * Retries wait like parked commands, and are sent before those. So the commands of a client keep their order.
 */
import Denque from 'denque';
import { asBuffer, assert, isFailpointOn } from '../../../base';
import { commands, FLAG_READONLY, resolve, type CommandSpec } from '../../../commands';
import type { ReceivedCommand, ReplyParser } from '../../../resp';
import { isCacheServer, type Group } from '../../../slots';
import type { Session } from '../clients/session';
import { deliver, type ReplyReceiver, type Ticket } from '../clients/ticket';
import { digestIn } from '../commands/script-cache';
import { isUnconfirmed } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { eachKeyName, isPlainRead, mayWrite } from '../routing/command-facts';
import type { Backend } from './backend';
import { admitScript } from './caller';
import { errorOf } from './link';
import { isScript, mayFunctionsPublish, mayPublish, outcomesOf, type CommandPlace, type Outcome } from './outcomes';
import type { PinnedLink } from './pinned-pool';
import type { Pipeline } from './pipeline';
import { errorLine, errorTextOf } from './replies';
import { nameIfFlushing } from './senders';

/** A command that crashes servers must not be sent to all of them. */
export const RETRIES_MAX = 2;
export const RETRY_AFTER_MS = 25;
/** How long a question waits until the other replicas follow a new master that needs a quorum. */
const REPLICAS_MS_MAX = 1000;
/** More keys count as any key, and longer ones as their beginning. That can only keep a read from being repeated. */
const COMPARED_KEYS_MAX = 16 * 1024;
const COMPARED_KEY_BYTES_MAX = 256;
/** A master that is being replaced, or a new one that is not ready. */
export const NOT_RUN = /^(?:READONLY|LOADING|CLUSTERDOWN|MASTERDOWN) /;
/** The beginning of the error for a command that an external Redis Cluster could not take. */
export const NOT_RUN_OUTSIDE = 'CLUSTERDOWN the external Redis Cluster has not run the command: ';

/** Whether a command of a pinned connection that has got this error so many times should be sent again. */
export function mayPass({ isFollower, settings }: ProxyNode, error: string, count: number): boolean {
  const isRefusal = NOT_RUN.test(error) || error.startsWith('UNBLOCKED force');
  return isFollower && isRefusal && count * RETRY_AFTER_MS < settings.values['hold-timeout'];
}

/** A command without a connection. */
export interface Orphan {
  readonly ticket: Ticket;
  readonly command: ReceivedCommand;
  /** Its number on the lost connection. */
  readonly number: number;
  readonly isWritten: boolean;
}

/** The errors for commands that were written, and for the others. */
export interface LossErrors {
  readonly unknown: string;
  readonly unsent: string;
}

/** What happens to an orphan: it gets this reply, is repeated, or is a write that is resent on the word of a master. */
type Fate = Uint8Array | 'repeat' | 'resend';

/** One orphan. Those of a ticket share a queue, so that their replies are passed on in order. */
class Retry implements ReplyReceiver {
  readonly isResent: boolean;
  /** How often the command has lost its connection. */
  readonly losses: number;
  readonly transaction: ReplyReceiver['transaction'];
  reply: Uint8Array | null;

  constructor(
    readonly orphan: Orphan,
    private readonly queue: Denque<Retry>,
    fate: Fate,
    private readonly error: Uint8Array,
  ) {
    this.isResent = fate === 'resend';
    this.losses = lossesOf(orphan.ticket) + 1;
    this.transaction = orphan.ticket.receiver?.transaction;
    this.reply = typeof fate === 'string' ? null : fate;
    queue.push(this);
  }

  get session(): Session | null {
    return this.reply === null ? this.orphan.ticket.client : null;
  }

  take(_part: number, buffer: Uint8Array, start: number, end: number): void {
    assert(this.reply === null, 'each command gets exactly one answer');
    const reply = Buffer.from(buffer.subarray(start, end));
    const isRefused = this.isResent && (this.transaction?.isRefusal(reply) ?? NOT_RUN.test(errorTextOf(reply)));
    this.reply = isRefused ? this.error : reply;
    this.passOn();
  }

  passOn(): void {
    for (let reply; (reply = this.queue.peekFront()?.reply) != null;)
      deliver(this.queue.shift()!.orphan.ticket, reply, 0, reply.length);
  }

  /** @param backend null if there is no server */
  sendTo(node: ProxyNode, backend: Backend | null): void {
    const { command, ticket } = this.orphan;
    if (backend === null || this.session === null) return this.take(0, this.error, 0, this.error.length);
    assert(this.losses <= RETRIES_MAX, 'a command is sent again at most RETRIES_MAX times');
    const spec = resolve(commands, command)!;
    if (mayWrite(spec) && this.session.presence.verdict() === 'drop')
      return this.take(0, this.error, 0, this.error.length);
    if (this.transaction !== undefined) return this.transaction.sendTo(backend, ticket.database, this);
    const sent = isScript(spec) ? admitScript(node, backend, this.session, ticket.database, spec, command) : command;
    if (typeof sent === 'string') return this.take(0, this.error, 0, this.error.length);
    if (spec.name.startsWith('EVALSHA')) node.scripts.load(digestIn(sent, 1), backend);
    nameIfFlushing(node, backend, this.session, spec, command);
    backend.begin(ticket.database);
    backend.expectFor(this, 0, ticket.retriesLeft - 1);
    backend.out.constant(sent.buffer);
  }
}

/** Whether the ticket is that of a resent write. Another server may have that write, so it must not simply be repeated. */
export function isResent({ receiver }: Ticket): boolean {
  return receiver instanceof Retry && receiver.isResent;
}

function lossesOf({ receiver }: Ticket): number {
  return receiver instanceof Retry ? receiver.losses : 0;
}

/** Something that waits for the next master of a group. */
interface Loss {
  readonly from: Pick<Backend, 'group' | 'lane'>;
  readonly layout: number;
  /** The clients whose commands may be sent again, and those of them that have written. */
  readonly clients: readonly Session[];
  readonly writers: readonly Session[];
  /** The first command about which the master is asked; null if there is no question. */
  readonly place: CommandPlace | null;
  /** The master is null if none is ready in time, or if the group has lost keys. */
  readonly done: (master: Backend | null, answer: Uint8Array | null) => void;
  isAsking: boolean;
  refusals: number;
  lostQuestions: number;
}

export class Retries {
  /** What the answer says that is being acted on. */
  mayFunctionsPublish = true;
  /** Whether that answer is from the master that got the commands. It then also knows that they have published nothing. */
  isSameMaster = false;
  private readonly waiting = new Set<Loss>();

  constructor(private readonly node: ProxyNode) {}

  /**
   * @param mayRetry false if a read may be the cause of the loss
   * @param connection its name; null if its commands were not numbered
   */
  add(from: Backend, all: readonly Orphan[], errors: LossErrors, mayRetry: boolean, connection: string | null): void {
    if (all.length === 0) return;
    const { node } = this;
    node.beginTurn();
    const orphans = all.filter(({ ticket }) => ticket.client !== null);
    const own = all.filter(({ ticket }) => ticket.client === null);
    const writes = orphans.filter(({ command }) => mayWrite(resolve(commands, command)!));
    const [clients, writers] = [orphans, writes].map((each) => [...new Set(each.map(({ ticket }) => ticket.client!))]);
    for (const client of clients) client.presence.noteDelay();
    if (connection !== null && orphans.some(({ command }) => !isPlainRead(resolve(commands, command)!))) {
      const { number } = orphans[0];
      for (const client of clients) client.raiseBarrier();
      this.awaitMaster({ from, place: { connection, number }, clients, writers }, (master, answer) => {
        const outcomes = outcomesOf(answer, number, orphans.at(-1)!.number + 1 - number);
        const retries = this.decide(orphans, errors, mayRetry, outcomes);
        for (const retry of retries) retry.sendTo(node, master);
      });
      this.decide(own, errors, false, null);
      return;
    }
    const retries = this.decide(all, errors, mayRetry, null);
    if (retries.length > 0)
      this.awaitMaster({ from, place: null, clients, writers }, (master) =>
        retries.forEach((retry) => retry.sendTo(node, master)),
      );
  }

  /**
   * Sends a write over a pinned connection, and finds out its outcome if that is lost.
   * @param done gets the reply. If that is the error of the lost connection although the write has had no effect, it also
   * gets the group in the epoch whose master says so
   */
  write(
    link: PinnedLink,
    command: Parameters<PinnedLink['request']>[0],
    done: (reply: Buffer, absentIn: Group | null) => void,
  ): void {
    const { statistics } = this.node;
    const place = link.nextPlace;
    link.request(command, (reply) => {
      if (!link.isClosed || !errorTextOf(reply).startsWith('UNKNOWNOUTCOME')) return done(reply, null);
      const settle: Loss['done'] = (master, answer) => {
        const [outcome] = outcomesOf(answer, place?.number ?? 0, 1);
        statistics.interruptedWrites[
          outcome === 'unknown' ? outcome : outcome === 'no effect' ? 'resent' : 'answered'
        ]++;
        done(typeof outcome === 'string' ? reply : asBuffer(outcome), outcome === 'no effect' ? master!.group : null);
      };
      if (place === null) return settle(null, null);
      this.awaitMaster({ from: link, place, clients: [], writers: [] }, settle);
      this.review();
    });
  }

  /** Whether commands wait to be sent to this group again. */
  waitFor(group: number): boolean {
    return [...this.waiting].some(({ from }) => from.group.id === group);
  }

  /** Must be called when a server has become ready or has stopped parking commands, before clients send to it. */
  review(): void {
    if (!this.node.backends.isCurrent) return;
    for (const loss of this.waiting) {
      if (loss.isAsking) continue;
      const master = this.masterFor(loss);
      if (master?.isReady === true) this.ask(loss, master);
      else if (master?.isParking === true) master.commandWaits();
      else this.end(loss, null, null);
    }
  }

  private awaitMaster(loss: Pick<Loss, 'from' | 'place' | 'clients' | 'writers'>, done: Loss['done']): void {
    const { layout } = this.node.backends;
    this.waiting.add({ ...loss, layout, done, isAsking: false, refusals: 0, lostQuestions: 0 });
  }

  private masterFor({ from, layout }: Loss): Backend | null {
    const { backends } = this.node;
    return backends.hasKept(from.group.id, layout) ? backends.ofGroup(from.group.id, from.lane) : null;
  }

  private ask(loss: Loss, master: Backend): void {
    const { node } = this;
    if (awaitsWriters(loss)) return this.askLater(loss);
    if (loss.place === null || !isCacheServer(master.member)) return this.end(loss, master, null);
    loss.isAsking = true;
    master.request(['SLOTCACHE', 'OUTCOMES', loss.place.connection, loss.place.number], (answer) => {
      const isMaster = master.isReady && node.backends.isCurrent && this.masterFor(loss) === master;
      const error = errorTextOf(answer);
      loss.refusals++;
      const awaitsReplicas =
        (error.startsWith('NOREPLICAS') || isUnconfirmed(error)) && loss.refusals * RETRY_AFTER_MS < REPLICAS_MS_MAX;
      const isFinal = isMaster && !awaitsReplicas && !mayPass(node, error, loss.refusals);
      if (isFinal && !awaitsWriters(loss)) return this.end(loss, master, answer);
      if (!isMaster && ++loss.lostQuestions > RETRIES_MAX) return this.end(loss, null, null);
      this.askLater(loss);
    });
  }

  private askLater(loss: Loss): void {
    loss.isAsking = true;
    // The master takes new commands meanwhile. A client that has only read waits too, or its read would see its next write.
    for (const client of loss.clients) client.raiseBarrier();
    this.node.world.timers.after(RETRY_AFTER_MS, () => {
      loss.isAsking = false;
      this.review();
    });
  }

  private end(loss: Loss, master: Backend | null, answer: Uint8Array | null): void {
    this.waiting.delete(loss);
    this.node.beginTurn();
    this.mayFunctionsPublish = mayFunctionsPublish(answer);
    this.isSameMaster = loss.place !== null && master?.hasTermOf(loss.place.connection) === true;
    loss.done(master, answer);
  }

  /**
   * Passes on the replies that are certain, and returns what must be sent again.
   * @param outcomes by number, from that of the first orphan on; null if no master was asked
   */
  private decide(
    orphans: readonly Orphan[],
    errors: LossErrors,
    mayRetry: boolean,
    outcomes: Outcome[] | null,
  ): Retry[] {
    const fates = fatesOf(this.node, orphans, mayRetry, outcomes);
    const unknown = errorLine(errors.unknown);
    const unsent = errorLine(errors.unsent);
    let queue: Denque<Retry>;
    const retries = orphans.map((orphan, i) => {
      const error = orphan.isWritten ? unknown : unsent;
      if (orphans[i - 1]?.ticket !== orphan.ticket) queue = new Denque();
      return new Retry(orphan, queue, fates.get(orphan) ?? error, error);
    });
    for (const retry of retries) retry.passOn();
    const open = retries.filter(({ reply }) => reply === null);
    this.node.statistics.retries.lost += open.length;
    return open;
  }
}

/** Whether the proxy must first find out if a client is still there. It asks about all of them at once. */
function awaitsWriters({ writers }: Loss): boolean {
  return writers.map(({ presence }) => presence.verdict()).includes('wait');
}

/** Decides about the orphans and counts the writes among them. Those without a fate get an error. */
function fatesOf(
  node: ProxyNode,
  orphans: readonly Orphan[],
  mayRetry: boolean,
  outcomes: Outcome[] | null,
): Map<Orphan, Fate> {
  const fates = new Map<Orphan, Fate>();
  /** The keys of each client's later writes that may be in the data; null stands for any key. */
  const written = new Map<Session, Set<string | null>>();
  for (const [i, orphan] of [...orphans.entries()].reverse()) {
    const { command, isWritten, number, ticket } = orphan;
    const { client, receiver } = ticket;
    if (client === null) continue;
    const outcome = outcomes?.[number - orphans[0].number] ?? 'unknown';
    // A transaction shares the fate of its EXEC.
    if (receiver?.isBeforeExec === true) continue;
    const spec = resolve(commands, command)!;
    const keys = keysOf(spec, command);
    const later = written.get(client) ?? new Set();
    const isOvertaken = later.has(null) || keys.some((key) => (key === null ? later.size > 0 : later.has(key)));
    const hasRetry = lossesOf(ticket) < RETRIES_MAX && (ticket.retriesLeft > 0 || receiver?.transaction !== undefined);
    const isAbsent = outcome === 'no effect' || (outcomes !== null && isFailpointOn('resend-ignores-mark'));
    if (!isWritten || isPlainRead(spec)) {
      if (mayRetry && hasRetry && !(isWritten && isOvertaken)) fates.set(orphan, 'repeat');
    } else if (isAbsent && hasRetry && later.size === 0 && changesOnlyData(node, orphans, i)) {
      fates.set(orphan, 'resend');
      node.statistics.interruptedWrites.resent++;
    } else {
      if (typeof outcome !== 'string') fates.set(orphan, outcome);
      if ((spec.flags & FLAG_READONLY) !== 0) continue;
      node.statistics.interruptedWrites[fates.has(orphan) ? 'answered' : 'unknown']++;
      for (const key of keys) written.set(client, later.add(later.size < COMPARED_KEYS_MAX ? key : null));
    }
  }
  return fates;
}

/** Whether all effects of this orphan, or of the transaction that it ends, are lost together with a master, and another can run it. */
function changesOnlyData(node: ProxyNode, orphans: readonly Orphan[], index: number): boolean {
  const { command, ticket } = orphans[index];
  const spec = resolve(commands, command)!;
  const { isSameMaster } = node.retries;
  if (ticket.receiver?.transaction === undefined)
    return mayPublish(node, spec, command) ? isSameMaster : spec.isWrite || isScript(spec);
  for (let i = index - 1; i >= 0; i--) {
    const queued = resolve(commands, orphans[i].command)!;
    if (queued.name === 'MULTI') return true;
    // A cursor means something else at another master.
    if (!isSameMaster && (queued.name.endsWith('SCAN') || mayPublish(node, queued, orphans[i].command))) break;
  }
  return false;
}

function keysOf(spec: CommandSpec, command: ReceivedCommand): (string | null)[] {
  // A message changes no key. It still counts as a later write, so that no earlier one is resent after it.
  if (spec.name === 'PUBLISH') return [''];
  if (command.argc > COMPARED_KEYS_MAX && spec.firstKey !== spec.lastKey) return [null];
  const keys = spec.movableKeys ? [] : [...eachKeyName(spec, command, COMPARED_KEY_BYTES_MAX)];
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
    node.statistics.serverErrors.count(error);
    return false;
  }
  scriptRetryMs.set(session, receivedMs);
  node.statistics.retries.noscript++;
  session.takeBack(command);
  node.turn.join(session);
  node.world.timers.after(0, () => session.wake());
  return true;
}

export function hasOnlyOneCommand({ closing, isWaiting, owed, replyMode, tickets, tracker }: Session): boolean {
  return owed === 1 && tickets.length === 1 && !isWaiting && !closing && replyMode === 'on' && tracker === null;
}
