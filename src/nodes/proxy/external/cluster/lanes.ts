/**
 * Lanes: sends commands to the masters of their slots, follows MOVED and ASK, and waits out short refusals.
 *
 * In a plain pipeline a master may redirect one command and run the next. So each slot has a queue, its *lane*, with one
 * request in flight. Lest a busy slot be limited to one command per round trip, the commands that have gathered leave as one
 * MULTI, which a master runs or refuses as a whole. If the reason may concern only some of them, they go one by one.
 *
 * While a command waits here, so do the replies to all clients behind it. So trouble that lasts is answered with
 * CLUSTERDOWN, and servers/refusals.ts goes on repeating the commands of only the clients that it concerns.
 *
 * What always holds: the commands of a slot run in their order, a write runs at most once, and a command that gets
 * CLUSTERDOWN has not run.
 */
import Denque from 'denque';
import { redirectionIn } from '../../../../parts/external';
import { addressOf, addressText } from '../../../../net';
import { EXEC_ABORTED, execAborted } from '../../../../parts/sessions';
import { BAD_PART, unreachable } from '../../error-replies';
import { NOT_RUN_OUTSIDE } from '../../servers/retries';
import { digestIn } from '../../commands/script-cache';
import { isPlainRead } from '../../routing/command-facts';
import { UNSUPPORTED } from '../../servers/link';
import { arrayOf, elementsOf, errorLine, errorTextOf, isError, isNull } from '../../servers/replies';
import { NO_SLOT } from './cluster-map';
import { halvesOf, keysOf, mayBlock, type Job } from './jobs';
import type { MasterLink, Message } from './master-link';
import type { Masters } from './masters';

const RETRY_MS = 10;
const BATCH_JOBS_MAX = 128;
const LOADED_SCRIPTS_MAX = 10_000;
/** Masters that disagree about a slot send a command back and forth. */
const REDIRECTIONS_MAX = 4;
/** How long commands wait for a master or a cluster that is down. */
const OUTAGE_MS_MAX = 250;
/** How long a command such as MGET waits for a migration to unite its keys, before it is divided. */
const UNDIVIDED_MS_MAX = 250;
/** How long other commands wait for that, and how long a part of a write waits for anything. */
const PATIENCE_MS_MAX = 2000;
const REFUSAL = /^(?:MOVED|ASK|TRYAGAIN|CLUSTERDOWN|LOADING|MASTERDOWN|READONLY) /;
/** A script can return any error after its writes, so only the words of Redis itself count. */
const SCRIPT_REFUSAL =
  /^(?:(?:MOVED|ASK) \d+ \S*:\d+$|TRYAGAIN Multiple keys|CLUSTERDOWN (?:The cluster is|Hash slot not)|LOADING \w+ is)/;

class Lane {
  readonly jobs = new Denque<Job>();
  /** The number of jobs at the front that must go one by one. */
  singles = 0;
  redirections = 0;
  /** The master to which ASK has sent the first job. */
  asked: string | null = null;

  constructor(readonly slot: number) {}
}

export class Lanes {
  /** Whether the connection is ending, so that nothing more is sent. */
  isFinishing = false;
  private readonly bySlot = new Map<number, Lane>();
  private readonly ready = new Denque<Lane>();
  private readonly paused: Lane[] = [];
  private isTimerSet = false;
  /** It is false if the user of the proxy may not send MULTI. */
  private mayBatch = true;

  /** @param wake asks for a call of `flush` */
  constructor(
    private readonly masters: Masters,
    private readonly wake: () => void,
  ) {}

  add(job: Job): void {
    let lane = this.bySlot.get(job.slot);
    if (lane === undefined) {
      lane = new Lane(job.slot);
      this.bySlot.set(job.slot, lane);
      this.proceed(lane);
    }
    lane.jobs.push(job);
  }

  flush(): void {
    while (!this.ready.isEmpty()) this.advance(this.ready.shift()!);
  }

  resume(): void {
    for (const lane of this.paused.splice(0)) this.proceed(lane);
  }

  private proceed(lane: Lane): void {
    this.ready.push(lane);
    this.wake();
  }

  private pause(lane: Lane): void {
    this.paused.push(lane);
    if (this.isTimerSet) return;
    this.isTimerSet = true;
    this.masters.node.world.timers.after(RETRY_MS, () => {
      this.isTimerSet = false;
      this.resume();
    });
  }

  private advance(lane: Lane): void {
    const { masters } = this;
    const { map, node } = masters;
    if (lane.jobs.isEmpty()) return void this.bySlot.delete(lane.slot);
    if (this.isFinishing) return this.refuse(lane, 'its connection is closing', Infinity);
    const { kind, watch } = lane.jobs.peekFront()!;
    if (node.external.isWithheld && kind !== 'subscription') return this.pause(lane);
    const link = watch?.link ?? masters.linkTo(lane.asked ?? map.masterOf(lane.slot));
    if (masters.isAway(link)) {
      const nowMs = node.beginTurn();
      const sinceMs = map.awaySinceMs.get(link.id);
      this.refuse(lane, unreachable(link.id), sinceMs === undefined ? map.refused(NO_SLOT, nowMs) : nowMs - sinceMs);
    } else if (link.hasOpened) this.send(lane, link, this.batchOf(lane, link), watch?.isAsked ?? lane.asked !== null);
    else this.pause(lane);
  }

  private batchOf({ asked, jobs, singles }: Lane, link: MasterLink): Job[] {
    const batch = [jobs.peekFront()!];
    const isMixed = link.mixesPushes && this.masters.tracking !== null;
    if (!this.mayBatch || isMixed || singles > 0 || asked !== null || !joinsBatch(batch[0])) return batch;
    while (batch.length < Math.min(jobs.length, BATCH_JOBS_MAX) && joinsBatch(jobs.peekAt(batch.length)!))
      batch.push(jobs.peekAt(batch.length)!);
    return batch;
  }

  private send(lane: Lane, link: MasterLink, batch: readonly Job[], isAsked: boolean): void {
    const commands = batch.flatMap((job) => job.commands);
    const messages: Message[] = commands.map(({ args }) => args.buffer);
    const isTracked = batch.some((job) => job.isTracked);
    const isWrapped =
      batch.length > 1 || batch[0].kind === 'transaction' || (batch[0].isDoubted === true && this.mayBatch);
    const answered = (replies: Buffer[]): void => {
      // ASKING and CLIENT CACHING each hold only for the next command, so this read was not tracked.
      if (isTracked && isAsked) for (const command of commands) this.masters.invalidate(keysOf(command));
      if (isWrapped) this.executed(lane, link, batch, replies);
      else this.answered(lane, link, batch[0], replies[0]);
    };
    this.masters.node.abandoned.closeOver(link);
    for (const job of batch) this.loadScripts(link, job);
    if (isAsked) link.request(['ASKING']);
    else if (isTracked) link.request(['CLIENT', 'CACHING', 'YES']);
    link.hasWritten ||= batch.some(mayWrite);
    if (batch[0].kind === 'subscription') link.changeSubscription(messages[0], (reply) => answered([reply]));
    else link.send(isWrapped ? [['MULTI'], ...messages, ['EXEC']] : messages, answered);
  }

  private loadScripts(link: MasterLink, { commands }: Job): void {
    for (const { args, spec } of commands) {
      const body = spec.name.startsWith('EVALSHA') ? this.masters.node.scripts.bodyFor(spec, args) : undefined;
      if (body === undefined || link.scripts.has(digestIn(args, 1))) continue;
      if (link.scripts.size >= LOADED_SCRIPTS_MAX) link.scripts.clear();
      link.scripts.add(digestIn(args, 1));
      link.request(['SCRIPT', 'LOAD', body], (reply) => isError(reply) && link.scripts.clear());
    }
  }

  /** Takes the reply to a command that was sent by itself. */
  private answered(lane: Lane, link: MasterLink, job: Job, reply: Buffer): void {
    const error = errorTextOf(reply);
    const isScript = job.commands[0].spec.family === 'scripting';
    if (link.isClosed) return this.lost(lane, link, [job], reply);
    if (!(isScript ? SCRIPT_REFUSAL : REFUSAL).test(error)) this.complete(lane, reply, link);
    else if (isScript && this.mayBatch) job.isDoubted = true;
    else return this.refused(lane, link, 1, error);
    this.proceed(lane);
  }

  /** Takes the replies from MULTI to EXEC. */
  private executed(lane: Lane, link: MasterLink, batch: readonly Job[], replies: readonly Buffer[]): void {
    const result = replies.at(-1)!;
    if (link.isClosed) return this.lost(lane, link, batch, result);
    const errors = replies.filter(isError).map((reply) => errorTextOf(reply).replace(execAborted(''), ''));
    if (UNSUPPORTED.test(errorTextOf(replies[0]))) this.mayBatch = false;
    // Without MULTI, each command has run or failed by itself.
    const isLoose = isError(replies[0]) && replies.slice(1, -1).some((reply) => !REFUSAL.test(errorTextOf(reply)));
    if (isLoose || !isError(result)) {
      const results = isLoose ? replies.slice(1, -1).map(withoutRedirection) : elementsOf(result);
      for (const { commands, kind } of batch) {
        const own = results.splice(0, commands.length);
        if (kind === 'transaction') this.complete(lane, isLoose || isNull(result) ? result : arrayOf(own), link);
        else this.complete(lane, own.at(0) ?? errorLine(BAD_PART), link);
      }
    } else if (errors.some((error) => REFUSAL.test(error))) {
      // The commands of a transaction are judged one by one, so ASK may be true of only some. The target finds that out.
      return this.refused(
        lane,
        link,
        batch.length,
        errors.find((error) => REFUSAL.test(error))!,
      );
    } else if (batch.length > 1) lane.singles = batch.length;
    else if (batch[0].kind === 'command') this.complete(lane, errorLine(errors[0]), link);
    else this.complete(lane, errors.length > 1 ? errorLine(`${EXEC_ABORTED} ${errors[0]}`) : result, link);
    this.proceed(lane);
  }

  /** Reads are sent once more, unless they could see a write that came after them. */
  private lost(lane: Lane, link: MasterLink, batch: readonly Job[], unknown: Buffer): void {
    let count = batch.length;
    while (count > 0 && !mayWrite(batch[count - 1]) && batch[count - 1].wasLost !== true) count--;
    for (const job of batch) job.wasLost = true;
    for (const job of batch.slice(0, count))
      this.complete(lane, mayWrite(job) ? unknown : errorLine(unreachable(link.id)));
    lane.asked = null;
    this.proceed(lane);
  }

  /** The master has run none of the first `count` jobs. */
  private refused(lane: Lane, link: MasterLink, count: number, error: string): void {
    const { map, node } = this.masters;
    const named = redirectionIn(error, addressOf(link.id));
    // Without MULTI the error may be that of a script, which must not make the proxy log in at an address of its choice.
    const redirection =
      named !== null && (this.mayBatch || map.masters.includes(addressText(named.address))) ? named : null;
    if (redirection === null) map.refresh();
    else map.redirected(redirection.kind, lane.slot, addressText(redirection.address));
    lane.asked = null;
    if (lane.jobs.peekFront()!.watch !== undefined) {
      this.complete(lane, notRun(error));
    } else if (count > 1 && /^(?:ASK|TRYAGAIN) /.test(error)) {
      lane.singles = count;
    } else if (redirection !== null && lane.redirections < REDIRECTIONS_MAX) {
      lane.redirections++;
      if (redirection.kind === 'ASK') lane.asked = addressText(redirection.address);
    } else if (error.startsWith('TRYAGAIN')) {
      return this.awaitMigration(lane);
    } else {
      return this.refuse(lane, error, map.refused(redirection === null ? NO_SLOT : lane.slot, node.beginTurn()));
    }
    this.proceed(lane);
  }

  /** The keys of the first job are at two masters. */
  private awaitMigration(lane: Lane): void {
    const { map, node } = this.masters;
    const waitedMs = node.external.isHolding ? Infinity : map.refused(lane.slot, node.beginTurn());
    const halves = waitedMs > UNDIVIDED_MS_MAX ? halvesOf(lane.jobs.peekFront()!) : null;
    lane.redirections = 0;
    if (halves === null && waitedMs <= PATIENCE_MS_MAX) return this.pause(lane);
    if (halves === null) {
      this.complete(lane, notRun('TRYAGAIN'));
    } else {
      lane.jobs.shift();
      for (const half of halves.reverse()) lane.jobs.unshift(half);
    }
    this.proceed(lane);
  }

  /** Answers the jobs that should wait no longer, and tries the others again soon. */
  private refuse(lane: Lane, reason: string, lastedMs: number): void {
    const { node } = this.masters;
    // A switch cannot end before all commands are answered. They are then repeated at the other side.
    const isOverdue = ({ isPartOfWrite }: Job): boolean =>
      isPartOfWrite === true ? lastedMs > PATIENCE_MS_MAX : lastedMs > OUTAGE_MS_MAX || node.external.isHolding;
    while (!lane.jobs.isEmpty() && isOverdue(lane.jobs.peekFront()!)) this.complete(lane, notRun(reason));
    lane.asked = null;
    lane.redirections = 0;
    if (lane.jobs.isEmpty()) this.proceed(lane);
    else this.pause(lane);
  }

  /** Gives the first job its reply. */
  private complete(lane: Lane, reply: Uint8Array, link?: MasterLink): void {
    const source = link && { link, isAsked: lane.asked !== null };
    lane.asked = null;
    lane.redirections = 0;
    lane.singles = Math.max(0, lane.singles - 1);
    lane.jobs.shift()!.done(reply, source);
  }
}

/** Within MULTI a command does not block, and not all commands without keys are allowed there. */
function joinsBatch({ commands, kind, slot, watch }: Job): boolean {
  if (kind !== 'command') return kind === 'transaction' && watch === undefined && slot !== NO_SLOT;
  const [command] = commands;
  return slot === NO_SLOT ? command.spec.name === 'PUBLISH' : !mayBlock(command);
}

function mayWrite({ commands, kind }: Job): boolean {
  return kind === 'transaction' || (kind === 'command' && !isPlainRead(commands[0].spec));
}

function notRun(reason: string): Buffer {
  const isMoving = /^(?:MOVED|ASK|TRYAGAIN)/.test(reason);
  return errorLine(NOT_RUN_OUTSIDE + (isMoving ? 'its slot is being migrated' : reason.replace(/^CLUSTERDOWN /, '')));
}

/** Turns a refusal that only clients of a Redis Cluster know into one that the proxy repeats. */
export function withoutRedirection(reply: Buffer): Buffer {
  return REFUSAL.test(errorTextOf(reply)) ? notRun(errorTextOf(reply)) : reply;
}
