/**
 * CLIENT subcommands that all nodes share: names, descriptions and termination of connections.
 */
import { Output, parseInt64 } from '../base';
import { HEAD_BYTES_MAX, replyTypes, writeHead } from '../resp';
import type { CallSession, CommandCall, CommonHandler } from './call';
import { BAD_CLIENT_NAME } from './errors';
import { isPrintable } from './hello';
import { containerHelp } from './help';

const NO_SUCH_CLIENT = 'ERR No such client';
const BAD_CLIENT_ID = 'ERR Invalid client ID';
const CLIENT_ID_TOO_SMALL = 'ERR client-id should be greater than 0';
const MAX_AGE_NOT_AN_INTEGER = 'ERR maxage is not an integer or out of range';
const MAX_AGE_TOO_SMALL = 'ERR maxage should be greater than 0';

/** Client types by the words that clients use for them. */
const CLIENT_TYPES = {
  normal: 'normal',
  master: 'master',
  replica: 'replica',
  slave: 'replica',
  pubsub: 'pubsub',
} as const;
type ClientType = (typeof CLIENT_TYPES)[keyof typeof CLIENT_TYPES];

export const commonClientHandlers = {
  'CLIENT GETNAME'({ reply, session }) {
    if (session.name === '') reply.null();
    else reply.text(session.name);
  },

  'CLIENT HELP': containerHelp,

  'CLIENT ID'({ reply, session }) {
    reply.integer(session.id);
  },

  'CLIENT INFO'({ reply, session }) {
    reply.verbatim(`${session.describe()}\n`);
  },

  'CLIENT KILL'(call) {
    if (call.argc === 3) {
      const filter: KillFilter = { ...ALL_CLIENTS, address: call.shortText(2), skipMe: false };
      if (kill(call, filter) === 0) call.reply.error(NO_SUCH_CLIENT);
      else call.reply.ok();
      return;
    }
    const filter = parseKillFilter(call);
    if (filter !== null) call.reply.integer(kill(call, filter));
  },

  'CLIENT LIST'(call) {
    let chosen: Iterable<CallSession> = clientsOf(call);
    if (call.argc === 4 && call.is(2, 'type')) {
      const type = clientType(call, 3);
      if (type === null) return;
      chosen = [...chosen].filter((session) => typeOf(session) === type);
    } else if (call.argc > 3 && call.is(2, 'id')) {
      for (let i = 3; i < call.argc; i++) if (call.int64(i, BAD_CLIENT_ID) === null) return;
      chosen = sessionsById(call, 3);
    } else if (call.argc !== 2) {
      return call.syntaxError();
    }
    replyLines(call, chosen);
  },

  'CLIENT SETINFO'(call) {
    const isName = call.is(2, 'lib-name');
    if (!isName && !call.is(2, 'lib-ver')) return call.reply.error(`ERR Unrecognized option '${call.shortText(2)}'`);
    const text = call.text(3);
    if (!isPrintable(text)) {
      return call.reply.error(`ERR ${call.shortText(2)} cannot contain spaces, newlines or special characters.`);
    }
    if (isName) call.session.libraryName = text;
    else call.session.libraryVersion = text;
    call.reply.ok();
  },

  'CLIENT SETNAME'(call) {
    const name = call.text(2);
    if (!isPrintable(name)) return call.reply.error(BAD_CLIENT_NAME);
    call.session.name = name;
    call.reply.ok();
  },
} satisfies Readonly<Record<string, CommonHandler>>;

/** Selects the clients to close; a condition that is null matches all. */
interface KillFilter {
  readonly id: number | null;
  readonly type: ClientType | null;
  readonly user: string | null;
  readonly address: string | null;
  readonly localAddress: string | null;
  readonly maxAgeSeconds: number | null;
  readonly skipMe: boolean;
}

const ALL_CLIENTS: KillFilter = {
  id: null,
  type: null,
  user: null,
  address: null,
  localAddress: null,
  maxAgeSeconds: null,
  skipMe: true,
};

/** Parses the filter from pairs of option and value; null after the error reply. */
function parseKillFilter(call: CommandCall): KillFilter | null {
  const filter: { -readonly [Name in keyof KillFilter]: KillFilter[Name] } = { ...ALL_CLIENTS };
  for (let i = 2; i < call.argc; i += 2) {
    const value = i + 1;
    if (value === call.argc) {
      call.syntaxError();
      return null;
    }
    if (call.is(i, 'id')) {
      filter.id = parsePositive(call, value, CLIENT_ID_TOO_SMALL, CLIENT_ID_TOO_SMALL);
      if (filter.id === null) return null;
    } else if (call.is(i, 'type')) {
      filter.type = clientType(call, value);
      if (filter.type === null) return null;
    } else if (call.is(i, 'addr')) {
      filter.address = call.shortText(value);
    } else if (call.is(i, 'laddr')) {
      filter.localAddress = call.shortText(value);
    } else if (call.is(i, 'user')) {
      filter.user = call.arg(value).toLatin1();
      if (filter.user !== 'default' && call.node.access?.hasUser(filter.user) !== true) {
        call.reply.error(`ERR No such user '${call.shortText(value)}'`);
        return null;
      }
    } else if (call.is(i, 'maxage')) {
      filter.maxAgeSeconds = parsePositive(call, value, MAX_AGE_NOT_AN_INTEGER, MAX_AGE_TOO_SMALL);
      if (filter.maxAgeSeconds === null) return null;
    } else if (call.is(i, 'skipme') && (call.is(value, 'yes') || call.is(value, 'no'))) {
      filter.skipMe = call.is(value, 'yes');
    } else {
      call.syntaxError();
      return null;
    }
  }
  return filter;
}

/** Closes the clients that match the filter and returns their number. The calling client still gets its reply. */
function kill(call: CommandCall, filter: KillFilter): number {
  const nowMs = call.node.world.clock.monotonicMs();
  let killed = 0;
  for (const session of clientsOf(call)) {
    if (!matches(session, filter, nowMs) || (filter.skipMe && session === call.session)) continue;
    if (session === call.session) session.closing = true;
    else session.kill();
    killed++;
  }
  return killed;
}

function matches(session: CallSession, filter: KillFilter, nowMs: number): boolean {
  const { id, connection, createdMs } = session;
  return (
    (filter.id === null || filter.id === id) &&
    (filter.type === null || filter.type === typeOf(session)) &&
    (filter.user === null || filter.user === (session.user?.name ?? 'default')) &&
    (filter.address === null || filter.address === connection.remoteAddress) &&
    (filter.localAddress === null || filter.localAddress === connection.localAddress) &&
    (filter.maxAgeSeconds === null || nowMs - createdMs >= filter.maxAgeSeconds * 1000)
  );
}

/** The clients whose ids are in the arguments from `first` on, without unknown ids. */
function* sessionsById(call: CommandCall, first: number): Generator<CallSession> {
  const { masterClient, sessions } = call.node;
  for (let i = first; i < call.argc; i++) {
    const id = Number(call.int64(i));
    const session = masterClient?.id === id ? masterClient : sessions.get(id);
    if (session !== undefined) yield session;
  }
}

/** Replies a verbatim text. It is collected outside the heap, because it can be longer than any string of V8. */
function replyLines(call: CommandCall, sessions: Iterable<CallSession>): void {
  const { out, protocol } = call.reply;
  const text = new Output();
  try {
    if (protocol === 3) text.constant(Buffer.from('txt:'));
    for (const session of sessions) {
      text.constant(Buffer.from(`${session.describe()}\n`));
      call.checkResultSize(text.length);
    }
    out.reserve(HEAD_BYTES_MAX);
    out.position = writeHead(
      out.buffer,
      out.position,
      protocol === 3 ? replyTypes.VERBATIM : replyTypes.BULK,
      text.length,
    );
    out.append(text);
    out.constant(Buffer.from('\r\n'));
  } finally {
    text.clear();
  }
}

/** Argument i as an integer above 0; null after one of the error replies. */
function parsePositive(call: CommandCall, i: number, notAnInteger: string, tooSmall: string): number | null {
  const value = parseInt64(call.arg(i));
  if (value !== null && value > 0n) return Number(value);
  call.reply.error(value === null ? notAnInteger : tooSmall);
  return null;
}

function clientsOf({ node: { sessions, masterClient = null } }: CommandCall): CallSession[] {
  return [...sessions.values(), ...(masterClient === null ? [] : [masterClient])];
}

function typeOf({ isFromMaster = false, isReplica = false, isSubscriber = false }: CallSession): ClientType {
  if (isFromMaster) return 'master';
  return isReplica ? 'replica' : isSubscriber ? 'pubsub' : 'normal';
}

function clientType(call: CommandCall, i: number): ClientType | null {
  for (const [word, type] of Object.entries(CLIENT_TYPES)) if (call.is(i, word)) return type;
  call.reply.error(`ERR Unknown client type '${call.shortText(i)}'`);
  return null;
}
