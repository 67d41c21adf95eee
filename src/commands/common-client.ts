/**
 * CLIENT subcommands that all nodes share: names, descriptions and termination of connections.
 */
import { Output } from '../base';
import { HEAD_BYTES_MAX, replyTypes, writeHead } from '../resp';
import type { CallSession, CommandCall, CommonHandler } from './call';
import { clientById, endOfIds, isClientFilter, parseClientFilters, type ClientTest } from './client-filter';
import { BAD_CLIENT_NAME } from './errors';
import { isPrintable } from './hello';
import { containerHelp } from './help';

const NO_SUCH_CLIENT = 'ERR No such client';
const BAD_CLIENT_ID = 'ERR Invalid client ID';

export const commonClientHandlers = {
  'CLIENT CAPA'(call) {
    for (let i = 2; i < call.argc; i++) if (call.is(i, 'redirect')) call.session.followsRedirects = true;
    call.reply.ok();
  },

  'CLIENT GETNAME'({ reply, session }) {
    if (session.name === '') reply.null();
    else reply.text(session.name);
  },

  'CLIENT HELP': containerHelp,

  'CLIENT ID'({ reply, session }) {
    reply.integer(session.id);
  },

  'CLIENT IMPORT-SOURCE'(call) {
    if (call.is(2, 'off')) call.reply.ok();
    else call.reply.error('ERR Server is not in import mode');
  },

  'CLIENT INFO'({ reply, session }) {
    reply.verbatim(`${session.describe()}\n`);
  },

  'CLIENT KILL'(call) {
    if (call.argc === 3) {
      const address = call.shortText(2);
      if (kill(call, ({ connection }) => connection.remoteAddress === address) === 0) call.reply.error(NO_SUCH_CLIENT);
      else call.reply.ok();
      return;
    }
    const test = parseClientFilters(call, true);
    if (typeof test === 'string') call.reply.error(test);
    else call.reply.integer(kill(call, test));
  },

  'CLIENT LIST'(call) {
    // With nothing but ids, Redis keeps their order and has its own error.
    if (call.argc > 3 && call.is(2, 'id')) {
      const end = endOfIds(call, 3);
      if (end === call.argc) return replyLines(call, sessionsById(call, 3));
      if (!isClientFilter(call, end)) return call.reply.error(BAD_CLIENT_ID);
    }
    const test = parseClientFilters(call, false);
    if (typeof test === 'string') call.reply.error(test);
    else replyLines(call, clientsOf(call).filter(test));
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
    nameClient(call.session, name);
    call.reply.ok();
  },
} satisfies Readonly<Record<string, CommonHandler>>;

/** Closes the clients that pass the test and returns their number. */
function kill(call: CommandCall, test: ClientTest): number {
  const chosen = clientsOf(call).filter(test);
  for (const session of chosen) closeClient(session, call.session);
  return chosen.length;
}

/** The client whose command is running still gets its reply. Any other is closed at once. */
export function closeClient(session: CallSession, caller: CallSession | null): void {
  if (session === caller) session.closing = true;
  else session.kill();
}

export function nameClient(session: CallSession, name: string): void {
  session.name = name;
}

/** The clients whose ids are in the arguments from `first` on, without unknown ids. */
function* sessionsById(call: CommandCall, first: number): Generator<CallSession> {
  for (let i = first; i < call.argc; i++) {
    const session = clientById(call, Number(call.int64(i)));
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
      text.constant(Buffer.from(`${session.describe()}${call.node.access?.passwordFieldOf(session) ?? ''}\n`));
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

function clientsOf(call: CommandCall): CallSession[] {
  const { sessions, masterClient = null } = call.node;
  return [...sessions.values(), ...(masterClient === null ? [] : [masterClient])].filter((each) => call.reaches(each));
}
