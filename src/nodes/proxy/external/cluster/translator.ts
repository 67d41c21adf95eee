/**
 * Translator: turns the commands that the proxy sends to one server into steps for a Redis Cluster. It keeps the state of
 * that connection: the database, the transaction and the watched keys.
 *
 * No master ever gets a SELECT of another database. While one is selected, commands that use keys are refused here.
 */
import { ascii, stringOfBytes } from '../../../../base';
import { EXEC_ABORTED } from '../../../../parts/sessions';
import { isAboutDatabase } from '../../../../parts/places';
import { reencode } from '../../clients/well-formed';
import { CROSS_SLOT, notSupported } from '../../error-replies';
import { arrayOf, elementsOf, errorLine, errorTextOf, isError, isNull } from '../../servers/replies';
import { NOT_RUN, NOT_RUN_OUTSIDE } from '../../servers/retries';
import { changeState, handlerForAll, isMark, markAll } from './all-masters';
import { NO_SLOT } from './cluster-map';
import { commandFrom, partsOf, slotsOf, wordOf, type Command, type Done, type Job, type Source } from './jobs';
import type { Lanes } from './lanes';
import type { Masters } from './masters';

const RESUBSCRIBE_MS = 100;
const OK = ascii('+OK\r\n');
const QUEUED = ascii('+QUEUED\r\n');
const EXISTS = ascii('EXISTS');
const PRIMARY = 'the primary side of the dual write is a Redis Cluster';
const ACROSS_SLOTS = `${CROSS_SLOT}: ${PRIMARY}; give the keys one hash tag, or make the other side primary`;
const OTHER_DATABASE = `ERR only database 0 can be used while ${PRIMARY}`;
/** In a transaction, the answer of one master is enough for these. */
const FOR_ONE_MASTER = /^(?:PING|SCRIPT (?:EXISTS|LOAD)|WAIT|WAITAOF)$/;

export interface Step {
  /**
   * A `free` step keeps its order only within its slot. A `message` starts after all earlier steps but messages, so that
   * a subscriber finds what was written before it. A `barrier` runs alone.
   */
  readonly order: 'free' | 'message' | 'barrier';
  readonly run: (done: Done) => void;
}

function answer(reply: Uint8Array): Step {
  return { order: 'free', run: (done) => done(reply) };
}

export class Translator {
  private isInOtherDatabase = false;
  private isTracked = false;
  private queued: Command[] | null = null;
  private readonly watches: (Source & { readonly command: Command })[] = [];

  constructor(
    private readonly masters: Masters,
    private readonly lanes: Lanes,
  ) {}

  stepOf(command: Command): Step {
    const { name } = command.spec;
    if (this.queued !== null && name !== 'EXEC') {
      this.queued.push(command);
      return answer(QUEUED);
    }
    const step =
      this.isInOtherDatabase && usesDatabase(command)
        ? answer(errorLine(OTHER_DATABASE))
        : (this.connectionStepOf(command) ?? this.dataStepOf(command));
    if (name !== 'MULTI') this.isTracked = name === 'CLIENT CACHING';
    return step;
  }

  /** Returns null for a command that does not concern the state of the connection. */
  private connectionStepOf(command: Command): Step | null {
    const { masters } = this;
    const { args, spec } = command;
    switch (spec.name) {
      case 'AUTH':
      case 'HELLO':
        masters.login.push(Array.from({ length: args.argc }, (_, at) => String(wordOf(command, at))));
        return answer(OK);
      case 'SELECT':
        this.isInOtherDatabase = selectsOther(command);
        return answer(OK);
      case 'MULTI':
        this.queued = [];
        return answer(OK);
      case 'EXEC':
        return this.transactionStep();
      case 'WATCH':
        return { order: 'barrier', run: (done) => this.watch(command, done) };
      case 'UNWATCH':
        return { order: 'barrier', run: (done) => this.unwatching(done)(OK) };
      case 'CLIENT CACHING':
        return {
          order: 'free',
          run: (done) => done(masters.tracking === null ? errorLine('ERR tracking is off') : OK),
        };
      case 'CLIENT TRACKING': {
        const keep = (isOn: boolean): unknown => (masters.tracking = isOn ? args.buffer : null);
        return { order: 'barrier', run: (done) => changeState(masters, command, keep, done) };
      }
      default:
        if (spec.family === 'pubsub' && spec.name.endsWith('SUBSCRIBE')) return this.subscriptionStep(command);
        // The proxy does without the others, as it does at a service that forbids them.
        return /^(?:CLIENT|SLOTCACHE)\b/.test(spec.name) ? answer(errorLine(notSupported(spec.name, PRIMARY))) : null;
    }
  }

  private dataStepOf(command: Command): Step {
    const { isTracked, masters } = this;
    const { family, fanout, name } = command.spec;
    const handler = handlerForAll(command);
    // A lane loads the scripts that it needs, so nothing has to wait for SCRIPT LOAD.
    if (handler !== null)
      return { order: name === 'SCRIPT LOAD' ? 'free' : 'barrier', run: (done) => handler(masters, command, done) };
    if (isMark(command)) return { order: 'barrier', run: (done) => markAll(masters, [command], done) };
    const slots = slotsOf(command);
    const slot = soleSlotOf([slots]);
    if (slot === null && fanout !== 'by key') return answer(errorLine(ACROSS_SLOTS));
    const run = (done: Done): void => {
      const job: Job = { kind: 'command', slot: slot ?? NO_SLOT, commands: [command], isTracked, done };
      if (slot === null) this.divide(job, slots);
      else this.lanes.add(job);
    };
    return { order: family === 'pubsub' ? 'message' : slot === NO_SLOT ? 'barrier' : 'free', run };
  }

  /** No part is sent while a master is known to be away, so that the whole command can be repeated. */
  private divide(job: Job, slots: Int16Array): void {
    const { lanes, masters } = this;
    const parts = partsOf(job, slots, (slot) => slot);
    const refusal = masters.refusalOf(parts.map(({ slot }) => masters.linkTo(masters.map.masterOf(slot))));
    if (refusal !== null) return job.done(refusal);
    for (const part of parts) lanes.add(part);
  }

  private subscriptionStep(command: Command): Step {
    const { masters } = this;
    const { args, spec } = command;
    const channel = stringOfBytes(wordOf(command, 1));
    if (spec.name === 'SSUBSCRIBE') return { order: 'free', run: (done) => this.subscribeShard(command, done) };
    const name = `${spec.name.replace('UN', '')} ${channel}`;
    const isShard = spec.name === 'SUNSUBSCRIBE';
    const keep = (isOn: boolean): void => {
      if (isShard) masters.shardChannels.delete(channel);
      else if (isOn) masters.subscriptions.set(name, args.buffer);
      else masters.subscriptions.delete(name);
    };
    // The masters that lack the slot of a shard channel answer MOVED.
    if (isShard) return { order: 'barrier', run: (done) => changeState(masters, command, keep, () => done(OK)) };
    return { order: 'free', run: (done) => changeState(masters, command, keep, done) };
  }

  /** While the master is away, this goes on in the background, because an error would end the other subscriptions too. */
  subscribeShard(command: Command, done: Done): void {
    const { lanes, masters } = this;
    const channel = stringOfBytes(wordOf(command, 1));
    const again = (): void => {
      if (!masters.isClosed && masters.shardChannels.has(channel)) this.subscribeShard(command, () => undefined);
    };
    const answered: Done = (reply) => {
      if (!NOT_RUN.test(errorTextOf(reply))) return done(reply);
      masters.node.world.timers.after(RESUBSCRIBE_MS, again);
      done(OK);
    };
    masters.shardChannels.add(channel);
    lanes.add({ kind: 'subscription', slot: slotsOf(command)[0], commands: [command], done: answered });
  }

  private watch(command: Command, done: Done): void {
    const slot = soleSlotOf([command, ...this.watches.slice(0, 1).map((each) => each.command)].map(slotsOf));
    if (slot === null) return done(errorLine(ACROSS_SLOTS));
    const watched: Done = (reply, source) => {
      if (!isError(reply)) this.watches.push({ ...source!, command });
      done(reply);
    };
    this.lanes.add({ kind: 'watch', slot, commands: [command], done: watched });
  }

  /** Returns a `done` that first ends all watches. */
  private unwatching(done: Done): Done {
    return (reply) => {
      for (const { link } of this.watches.splice(0)) link.request(['UNWATCH']);
      done(reply);
    };
  }

  private transactionStep(): Step {
    const { isTracked, masters, watches } = this;
    const commands = this.queued ?? [];
    this.queued = null;
    const slot = soleSlotOf([...commands, ...watches.map(({ command }) => command)].map(slotsOf));
    const refusal = this.refusalOf(commands) ?? (slot === null ? ACROSS_SLOTS : null);
    const run = (done: Done): void => {
      const job: Job = { kind: 'transaction', slot: slot!, commands, isTracked, done };
      if (refusal !== null) done(errorLine(`${EXEC_ABORTED} ${refusal}`));
      else if (watches.length > 0) this.executeWatched(job);
      else if (commands.some(isMark)) markAll(masters, commands, done);
      else this.lanes.add(job);
    };
    const isFree = watches.length === 0 && !commands.some((each) => each.spec.family === 'pubsub' || isMark(each));
    return { order: isFree ? 'free' : 'barrier', run: (done) => run(this.unwatching(done)) };
  }

  private refusalOf(commands: readonly Command[]): string | null {
    let isInOther = this.isInOtherDatabase;
    for (const command of commands) {
      const { name } = command.spec;
      if (name === 'SELECT') isInOther = selectsOther(command);
      if (isInOther && (name === 'SELECT' || usesDatabase(command))) return OTHER_DATABASE;
      if (handlerForAll(command) !== null && !FOR_ONE_MASTER.test(name))
        return notSupported(`${name} within MULTI`, `${PRIMARY}; send it outside of the transaction`);
    }
    return null;
  }

  /**
   * During a migration, a watched key may change at another master. An EXISTS of these keys makes the master refuse the
   * transaction unless it has all of them. The client takes a refusal for a change of a key, and begins again.
   */
  private executeWatched(job: Job): void {
    const { watches } = this;
    const [watch] = watches;
    if (watches.some(({ link }) => link !== watch.link || link.isClosed))
      return job.done(errorLine(`${NOT_RUN_OUTSIDE}its keys are not watched any more`));
    const guards = watches.map(({ command }) =>
      commandFrom(reencode(command.args, (at) => (at === 0 ? EXISTS : null))),
    );
    const done: Done = (reply) =>
      job.done(isError(reply) || isNull(reply) ? reply : arrayOf(elementsOf(reply).slice(guards.length)));
    this.lanes.add({ ...job, commands: [...guards, ...job.commands], watch, done });
  }
}

/** Returns null if the slots differ. */
function soleSlotOf(lists: readonly Int16Array[]): number | null {
  const first = lists.find(({ length }) => length > 0)?.[0] ?? NO_SLOT;
  return lists.every((slots) => slots.every((slot) => slot === first)) ? first : null;
}

function selectsOther(select: Command): boolean {
  return stringOfBytes(wordOf(select, 1)) !== '0';
}

function usesDatabase(command: Command): boolean {
  const { spec } = command;
  if (spec.family === 'pubsub' || isMark(command)) return false;
  return spec.firstKey > 0 || spec.movableKeys || isAboutDatabase(spec);
}
