/**
 * The filters of CLIENT LIST and CLIENT KILL: those of Redis, and the further ones of Valkey.
 *
 * A client must pass all filters. If one is given twice, the last counts, except that ids add up. What only a node knows
 * about its clients, such as their flags, is read from their lines in CLIENT LIST, so a filter agrees with the list.
 */
import { parseInt64 } from '../base';
import type { CallSession, CommandCall } from './call';
import { SYNTAX_ERROR } from './errors';

export type ClientTest = (session: CallSession) => boolean;
/** Reads the value in argument i of the filter with that name. Returns the test, or the text of an error reply. */
type Filter = (call: CommandCall, i: number, name: string, named: NamedClients) => ClientTest | string;
/** The clients whose ids the command has named so far, by the name of the filter. */
type NamedClients = Record<string, Set<CallSession | undefined>>;

const CLIENT_ID_TOO_SMALL = 'ERR client-id should be greater than 0';

/** Client types by the words that clients use for them. */
const CLIENT_TYPES = new Map(
  Object.entries({
    normal: 'normal',
    master: 'master',
    primary: 'master',
    replica: 'replica',
    slave: 'replica',
    pubsub: 'pubsub',
  }),
);

/** Each of these has an opposite, whose name begins with NOT-. */
const NEGATABLE: Readonly<Record<string, Filter>> = {
  ADDR: byText(({ connection }) => connection.remoteAddress),
  LADDR: byText(({ connection }) => connection.localAddress),
  IP: byText(({ connection }) => hostIn(connection.remoteAddress)),
  NAME: byText(({ name }) => name),
  'LIB-NAME': byText(({ libraryName }) => libraryName),
  'LIB-VER': byText(({ libraryVersion }) => libraryVersion),
  FLAGS: byLetters('flags', 'bcdeirtuxABEIMNOPRSTU', (session) => fieldOf(session, 'flags')),
  CAPA: byLetters('capa', 'r', ({ followsRedirects }) => (followsRedirects === true ? 'r' : '')),
  DB: byDatabase,
  ID: byIds,
  TYPE: byType,
  USER: byUser,
};

const FILTERS = new Map<string, Filter>([
  ...Object.entries(NEGATABLE),
  ...Object.entries(NEGATABLE).map(([name, filter]) => [`NOT-${name}`, opposite(filter)] as const),
  ['IDLE', bySeconds((session) => Number(fieldOf(session, 'idle')))],
  ['MAXAGE', bySeconds(({ createdMs }, nowMs) => (nowMs - createdMs) / 1000)],
  ['SKIPME', (call, i) => (call.is(i, 'yes') ? isOtherThan(call) : call.is(i, 'no') ? () => true : SYNTAX_ERROR)],
]);

/**
 * Returns one test for all filters of the command, or the text of an error reply.
 * @param skipsCaller the default of SKIPME
 */
export function parseClientFilters(call: CommandCall, skipsCaller: boolean): ClientTest | string {
  const tests = new Map<string, ClientTest>(skipsCaller ? [['SKIPME', isOtherThan(call)]] : []);
  const named: NamedClients = {};
  for (let i = 2; i < call.argc;) {
    const name = call.shortText(i).toUpperCase();
    const filter = FILTERS.get(name);
    if (filter === undefined || i + 1 === call.argc) return SYNTAX_ERROR;
    const test = filter(call, i + 1, name, named);
    if (typeof test === 'string') return test;
    tests.set(name, test);
    i = name.endsWith('ID') ? endOfIds(call, i + 1) : i + 2;
  }
  const all = [...tests.values()];
  return (session) => all.every((test) => test(session));
}

/** In a cluster, CLIENT KILL takes an id to all nodes. So the ids of each begin at a random place, which its run id gives. */
export function firstClientIdOf(runId: string): number {
  return Number.parseInt(runId.slice(0, 9), 16);
}

/** The address of a client without its port. */
export function hostIn(address: string): string {
  return address.replace(/^\[|\]?:\d+$/g, '');
}

export function isClientFilter(call: CommandCall, i: number): boolean {
  return FILTERS.has(call.shortText(i).toUpperCase());
}

/** The first argument from `first` on that is not an integer; `argc` if there is none. */
export function endOfIds(call: CommandCall, first: number): number {
  let end = first;
  while (end < call.argc && parseInt64(call.arg(end)) !== null) end++;
  return end;
}

export function clientById({ node }: CommandCall, id: number): CallSession | undefined {
  return node.masterClient?.id === id ? node.masterClient : node.sessions.get(id);
}

function opposite(filter: Filter): Filter {
  return (...given) => {
    const test = filter(...given);
    return typeof test === 'string' ? test : (session) => !test(session);
  };
}

function isOtherThan(call: CommandCall): ClientTest {
  return (session) => session !== call.session;
}

function byText(textOf: (session: CallSession) => string): Filter {
  return (call, i) => {
    const text = call.text(i);
    // An empty text, such as that of an unset variable, must not close all clients that have no name.
    return (session) => text !== '' && textOf(session) === text;
  };
}

function byLetters(noun: string, known: string, lettersOf: (session: CallSession) => string): Filter {
  return (call, i, name) => {
    const letters = [...new Set(call.shortText(i))];
    if (!letters.every((letter) => known.includes(letter)))
      return `ERR Unknown ${noun} found in the ${name.startsWith('NOT-') ? name : 'provided'} filter: ${call.shortText(i)}`;
    return (session) => letters.every((letter) => lettersOf(session).includes(letter));
  };
}

function bySeconds(secondsOf: (session: CallSession, nowMs: number) => number): Filter {
  return (call, i, name) => {
    const seconds = parseInt64(call.arg(i));
    if (seconds === null) return `ERR ${name.toLowerCase()} is not an integer or out of range`;
    if (seconds <= 0n) return `ERR ${name.toLowerCase()} should be greater than 0`;
    return (session) => secondsOf(session, call.node.world.clock.monotonicMs()) >= seconds;
  };
}

function byDatabase(call: CommandCall, i: number, name: string): ClientTest | string {
  const { databases = 1 } = call.node.settings.values;
  const index = parseInt64(call.arg(i));
  if (index === null) return `ERR ${name} is not an integer or out of range`;
  if (index < 0n || index >= databases) return `ERR ${name} number should be between 0 and ${databases - 1}`;
  return (session) => fieldOf(session, 'db') === String(index);
}

function byIds(call: CommandCall, first: number, name: string, named: NamedClients): ClientTest | string {
  const end = endOfIds(call, first);
  named[name] ??= new Set();
  for (let i = first; i < end; i++) {
    const id = Number(parseInt64(call.arg(i)));
    if (id <= 0) return CLIENT_ID_TOO_SMALL;
    named[name].add(clientById(call, id));
  }
  return end === first ? CLIENT_ID_TOO_SMALL : (session) => named[name].has(session);
}

function byType(call: CommandCall, i: number): ClientTest | string {
  const type = CLIENT_TYPES.get(call.shortText(i).toLowerCase());
  return type === undefined ? `ERR Unknown client type '${call.shortText(i)}'` : (session) => typeOf(session) === type;
}

function byUser(call: CommandCall, i: number): ClientTest | string {
  const name = call.arg(i).toLatin1();
  const { access } = call.node;
  // The login hook of a gateway makes users that exist only for their connections.
  const mayExist = name === 'default' || access?.isDelegated === true || access?.hasUser(name) === true;
  if (!mayExist) return `ERR No such user '${call.shortText(i)}'`;
  return ({ user }) => (user?.name ?? 'default') === name;
}

function typeOf({ isFromMaster = false, isReplica = false, isSubscriber = false }: CallSession): string {
  if (isFromMaster) return 'master';
  return isReplica ? 'replica' : isSubscriber ? 'pubsub' : 'normal';
}

/** The texts that a client chooses have no blanks, so they cannot imitate a field. */
function fieldOf(session: CallSession, name: string): string {
  return new RegExp(` ${name}=(\\S*)`).exec(session.describe())?.[1] ?? '';
}
