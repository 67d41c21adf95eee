/**
 * Handlers for connections that all nodes share: AUTH, HELLO, ECHO, PING, QUIT, RESET, TIME and CONFIG GET.
 *
 * CLIENT is in common-client.ts, COMMAND in introspection.ts.
 */
import { ascii, encodeUtf8 } from '../base';
import type { CommandCall, CommonHandler } from './call';
import { closeClient, nameClient } from './common-client';
import { WRONG_PASS } from './errors';
import { moduleRefusals } from './families/module';
import { areValidCredentials, HELLO_NEEDS_AUTH, parseAuth, parseHello, writeHello, type Credentials } from './hello';
import { containerHelp } from './help';
import { MODULES } from './modules';

const PONG = ascii('+PONG\r\n');

export const commonConnectionHandlers = {
  AUTH(call) {
    const { access, settings } = call.node;
    const credentials = parseAuth(argumentsOf(call), access?.hasDefaultPassword ?? settings.values.requirepass);
    if (typeof credentials === 'string') return call.reply.error(credentials);
    if (authenticate(call, credentials)) call.reply.ok();
  },

  ECHO(call) {
    call.reply.bulk(call.arg(1));
  },

  HELLO(call) {
    const { session, reply, node } = call;
    const hello = parseHello(argumentsOf(call));
    if (typeof hello === 'string') return reply.error(hello);
    if (hello.credentials !== null && !authenticate(call, hello.credentials)) return;
    if (!session.authenticated) return reply.error(HELLO_NEEDS_AUTH);
    if (hello.clientName !== null) nameClient(session, hello.clientName);
    if (hello.protocol !== null) reply.protocol = hello.protocol;
    const version = node.settings.values['redis-version'];
    const role = node.isReplica === true || session.role === 'replica' ? 'replica' : 'master';
    writeHello(reply, {
      server: 'redis',
      version,
      id: session.id,
      role,
      mode: session.mode ?? node.mode ?? 'standalone',
      modules: session.mode === 'sentinel' ? [] : MODULES,
      zone: node.settings.values['availability-zone'] || (node.zone ?? ''),
    });
  },

  PING(call) {
    if (call.argc > 2) return call.wrongArity();
    if (call.argc === 2) call.reply.bulk(call.arg(1));
    else call.reply.raw(PONG);
  },

  QUIT(call) {
    call.reply.ok();
    closeClient(call.session, call.session);
  },

  RESET(call) {
    call.session.reset();
    call.reply.simple('RESET');
  },
} satisfies Readonly<Record<string, CommonHandler>>;

/** Shared handlers of the family `server`. */
export const commonServerHandlers = {
  ...moduleRefusals,

  'CONFIG GET'(call) {
    const { user } = call.session;
    const isOwnPassword = (password: string): boolean =>
      user?.acceptsAnyPassword !== true && (user?.accepts?.(encodeUtf8(password)) ?? true);
    const found = new Map<string, [name: string, text: string]>();
    for (let i = 2; i < call.argc; i++) {
      for (const pair of call.node.settings.match([call.text(i)], isOwnPassword))
        if (!found.has(pair[0].toLowerCase())) found.set(pair[0].toLowerCase(), pair);
    }
    call.reply.map(found.size);
    for (const [name, text] of found.values()) {
      call.reply.text(name);
      call.reply.text(text);
    }
  },

  'CONFIG HELP': containerHelp,

  TIME({ reply, node }) {
    const nowMicroseconds = Math.floor((node.clock ?? node.world.clock).wallMs() * 1000);
    reply.array(2);
    reply.bulkInteger(Math.floor(nowMicroseconds / 1_000_000));
    reply.bulkInteger(nowMicroseconds % 1_000_000);
  },
} satisfies Readonly<Record<string, CommonHandler>>;

function argumentsOf(call: CommandCall): string[] {
  return call.node.access === undefined ? call.textsFrom(1) : call.byteStringsFrom(1);
}

/** Authenticates the client; returns false after the error reply if the credentials are wrong. */
function authenticate({ session, reply, node, spec }: CommandCall, credentials: Credentials): boolean {
  const verdict =
    node.access?.authenticate(session, credentials, spec.name) ??
    areValidCredentials(credentials, node.settings.values.requirepass);
  if (verdict === true) {
    session.setAuthenticated(true);
    return true;
  }
  if (verdict === false) node.statistics.deniedAuthentications++;
  reply.error(verdict || (node.loginError ?? WRONG_PASS));
  return false;
}
