/**
 * The commands that all masters of a Redis Cluster must get, and how their replies become that of one server.
 */
import { ascii, Output, stringOfBytes, sum } from '../../../../base';
import type { Merge } from '../../../../commands';
import { CLUSTER_SLOT_COUNT, tagOfSlot } from '../../../../parts/external';
import { infoText } from '../../../../parts/metrics';
import { WAIT_KEY } from '../../../../parts/views';
import { reencode } from '../../clients/well-formed';
import { eachElement, elementCount } from '../../commands/elements';
import { failureOf } from '../../commands/merge';
import { NO_LEASE, SLOT_NOT_SERVED, unreachable } from '../../error-replies';
import { SERVER_SECTIONS, ServerTotals } from '../../reports/server-totals';
import { bulkOf, contentOf, errorLine, errorTextOf, integerOf, isError, isNull } from '../../servers/replies';
import { NOT_RUN } from '../../servers/retries';
import { collector, merged, wordOf, type Command, type Done } from './jobs';
import { withoutRedirection } from './lanes';
import type { MasterLink } from './master-link';
import type { Masters } from './masters';
import { scan } from './scan';

type Handler = (masters: Masters, command: Command, done: Done) => void;
type Combine = (replies: Uint8Array[], masters: Masters) => Uint8Array;

const least = (values: readonly number[]): number => values.reduce((a, b) => Math.min(a, b));
const leastOfAll = toAll((replies) => combineIntegers(replies, least));
const firstOfAll = toAll(([first]) => first);

const ROWS: readonly (readonly [RegExp, Handler])[] = [
  [/^(?:FLUSH(?:ALL|DB)|FUNCTION (?:DELETE|FLUSH|LOAD|RESTORE))$/, writeAtAll],
  [/^(?:BG\w+|CONFIG SET|MEMORY PURGE|SCRIPT FLUSH)$/, firstOfAll],
  [/^DEBUG (?:LOADAOF|LOG|QUICKLIST-PACKED-THRESHOLD|RELOAD|SET-.*)$/, firstOfAll],
  [/^(?:DBSIZE|LATENCY RESET)$/, toAll('sum')],
  [/^(?:KEYS|LATENCY (?:HISTORY|LATEST)|PUBSUB SHARDCHANNELS)$/, toAll('concatenate')],
  [/^(?:LASTSAVE|SCRIPT EXISTS|WAIT|WAITAOF)$/, leastOfAll],
  [/^PUBSUB SHARDNUMSUB$/, toAll((replies) => combineIntegers(replies, sum))],
  [/^RANDOMKEY$/, toAll(anyKey)],
  [/^(?:PING|SCRIPT LOAD|(?:SCRIPT|FUNCTION) KILL)$/, toReachable],
  [/^INFO$/, info],
  [/^SCAN$/, scan],
];

/** Returns null for a command that one master can answer. */
export function handlerForAll({ spec }: Command): Handler | null {
  return spec.firstKey > 0 ? null : (ROWS.find(([names]) => names.test(spec.name))?.[1] ?? null);
}

/** Nothing is sent while a master is known to be away. */
function toAll(combine: Merge | Combine): Handler {
  return (masters, command, done) => {
    const links = masters.linksToAll();
    const refusal = masters.refusalOf(links);
    if (refusal !== null) return done(refusal);
    ask(masters, links, command, (replies) =>
      done(
        failureOf(replies, command.spec.isWrite ? 'data' : 'nothing') ??
          (typeof combine === 'string' ? merged(combine, replies) : combine(replies, masters)),
      ),
    );
  };
}

/** A master that has only just got its first slots must not be left out. */
function writeAtAll(masters: Masters, command: Command, done: Done): void {
  masters.map.refresh(() => {
    if (masters.isClosed || masters.node.external.isWithheld) done(errorLine(NO_LEASE));
    else firstOfAll(masters, command, done);
  });
}

/** One success is enough. */
function toReachable(masters: Masters, command: Command, done: Done): void {
  const all = masters.linksToAll();
  const links = all.filter((link) => !masters.isAway(link));
  if (links.length === 0) return done(masters.refusalOf(all)!);
  ask(masters, links, command, (replies) => {
    const telling = replies.filter((reply) => !errorTextOf(reply).startsWith('NOTBUSY'));
    done(telling.find((reply) => !isError(reply)) ?? telling.at(0) ?? replies[0]);
  });
}

function ask(
  { map, node }: Masters,
  links: readonly MasterLink[],
  { args, spec }: Command,
  done: (replies: Uint8Array[]) => void,
): void {
  const take = collector(links.length, done);
  for (const [i, link] of links.entries()) {
    node.abandoned.closeOver(link);
    link.isBlocked = spec.name.startsWith('WAIT');
    link.hasWritten ||= spec.isWrite;
    if (spec.name === 'SCRIPT FLUSH') link.scripts.clear();
    link.request(args.buffer, (reply) => {
      if (NOT_RUN.test(errorTextOf(reply))) map.refresh();
      take(i, link.isClosed && !spec.isWrite ? errorLine(unreachable(link.id)) : reply);
    });
  }
}

/** Combines integers, or the integers at the same positions of arrays. Other elements are those of the first reply. */
function combineIntegers(replies: readonly Uint8Array[], combine: (values: number[]) => number): Uint8Array {
  const one = (all: readonly Uint8Array[]): Uint8Array =>
    integerOf(all[0]) === null ? all[0] : ascii(`:${combine(all.map((each) => integerOf(each) ?? 0))}\r\n`);
  const count = elementCount(replies[0]);
  if (count === 0) return one(replies);
  const lists = replies.map((reply) => eachElement(reply));
  const out = new Output();
  out.constant(ascii(`*${count}\r\n`));
  for (let i = 0; i < count; i++) out.constant(one(lists.map((list) => list.next().value!)));
  return out.take();
}

function anyKey(replies: readonly Uint8Array[], { node }: Masters): Uint8Array {
  const keys = replies.filter((key) => !isNull(key));
  return keys.length === 0 ? replies[0] : keys[node.world.random.below(keys.length)];
}

/** INFO must not wait for a master, so its error is not one after which the proxy repeats a command. */
function info(masters: Masters, command: Command, done: Done): void {
  toAll(totalInfo)(masters, command, (reply) => done(isError(reply) ? errorLine(`ERR ${errorTextOf(reply)}`) : reply));
}

function totalInfo(replies: readonly Uint8Array[]): Uint8Array {
  const texts = replies.map((reply) => String(contentOf(reply)));
  const names = Object.keys(SERVER_SECTIONS).filter((name) => texts[0].toLowerCase().includes(`# ${name}\r\n`));
  if (names.length === 0) return replies[0];
  const totals = new ServerTotals();
  texts.forEach((text, i) => totals.take(i, text));
  const sections = names.map(
    (title) => [title, { title, fields: () => totals.fieldsOf(title, [...texts.keys()]) }] as const,
  );
  return bulkOf(infoText(Object.fromEntries(sections), null, []));
}

/**
 * Turns tracking on, or changes a subscription. A master that is away is not waited for: it gets the state with its next link.
 * @param keep notes for those links whether the state is on
 */
export function changeState(
  masters: Masters,
  { args, spec }: Command,
  keep: (isOn: boolean) => void,
  done: Done,
): void {
  const links = masters.linksToAll();
  const success = ascii('+OK\r\n');
  const take = collector(links.length, (replies) => {
    const failure = replies.find(isError);
    if (failure !== undefined) keep(false);
    done(failure ?? success);
  });
  keep(!spec.name.endsWith('UNSUBSCRIBE'));
  for (const [i, link] of links.entries()) {
    const isAway = masters.isAway(link);
    const answered = (reply: Buffer): void => {
      if (!isAway) take(i, link.isClosed ? success : reply);
      else if (isError(reply)) link.giveUp(errorTextOf(reply));
      else masters.invalidateAll();
    };
    if (spec.family === 'pubsub') link.changeSubscription(args.buffer, answered);
    else link.request(args.buffer, answered);
    if (isAway) take(i, success);
  }
}

function isWaitKey(word: Uint8Array): boolean {
  return word.length === WAIT_KEY.length && stringOfBytes(word) === WAIT_KEY;
}

/** Whether this is the write that comes before WAIT (commands/wait-marks.ts). A Redis Cluster replicates no messages. */
export function isMark(command: Command): boolean {
  const at = command.spec.name === 'EVAL' ? 3 : command.spec.name === 'SET' ? 1 : Infinity;
  return at < command.args.argc && isWaitKey(wordOf(command, at));
}

/** Writes the mark at each master. Its slot is random, so that the next attempt avoids one that is being migrated. */
export function markAll(masters: Masters, commands: readonly Command[], done: Done): void {
  const links = masters.linksToAll();
  const refusal = masters.refusalOf(links);
  if (refusal !== null) return done(refusal);
  const take = collector(links.length, (replies) => done(replies.find(isError) ?? replies[0]));
  for (const [i, link] of links.entries()) {
    const slot = masters.map.slotAt(link.id, masters.node.world.random.below(CLUSTER_SLOT_COUNT));
    if (slot === null) {
      take(i, errorLine(SLOT_NOT_SERVED));
      continue;
    }
    const key = ascii(`${WAIT_KEY}{${tagOfSlot(slot)}}`);
    const messages = commands.map((each) => reencode(each.args, (at) => (isWaitKey(wordOf(each, at)) ? key : null)));
    link.request(['ASKING']);
    link.send(messages.length > 1 ? [['MULTI'], ...messages, ['EXEC']] : messages, (replies) =>
      take(i, withoutRedirection(replies.find(isError) ?? replies.at(-1)!)),
    );
  }
}
