/**
 * Parses HELLO and AUTH, checks credentials, and writes the reply to HELLO.
 *
 * These functions are pure and take words, so that a node with another command parser (cache-config) can use them
 * too.
 *
 * On a config server, there is one user, `default`, whose password is the setting `requirepass`. If that is empty,
 * every password is accepted, as in Redis. Passwords are compared by their digests, so the time that a comparison takes
 * reveals nothing about them.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { Bytes, parseInt64 } from '../base';
import type { ReplyWriter } from '../resp';
import { BAD_CLIENT_NAME, SYNTAX_ERROR } from './errors';
import { writeModules, type Module } from './modules';

export interface Credentials {
  readonly user: string;
  readonly password: string;
}

/** The options of HELLO; null for those that are absent. */
export interface Hello {
  readonly protocol: 2 | 3 | null;
  readonly credentials: Credentials | null;
  readonly clientName: string | null;
}

/** What HELLO replies about the server. */
export interface ServerIdentity {
  readonly server: string;
  readonly version: string;
  /** The id of the client's connection. */
  readonly id: number;
  readonly role: 'master' | 'replica';
  readonly mode?: 'standalone' | 'cluster' | 'sentinel';
  readonly modules?: readonly Module[];
  /** It is named only if it is not empty, as in Valkey. */
  readonly zone?: string;
}

const DEFAULT_USER = 'default';

const PROTOCOL_NOT_AN_INTEGER = 'ERR Protocol version is not an integer or out of range';
const PROTOCOL_UNKNOWN = 'NOPROTO unsupported protocol version';
const NO_PASSWORD_SET =
  'ERR AUTH <password> called without any password configured for the default user. ' +
  'Are you sure your configuration is correct?';

/** The error for a HELLO after which the client is still not authenticated. */
export const HELLO_NEEDS_AUTH =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option ' +
  'can be used to authenticate the client and select the RESP protocol version at the same time';

/** Parses the arguments of HELLO. Returns the text of the error reply if they are invalid. */
export function parseHello(words: readonly string[]): Hello | string {
  let protocol: 2 | 3 | null = null;
  let credentials: Credentials | null = null;
  let clientName: string | null = null;
  if (words.length > 0) {
    const version = parseInt64(Bytes.of(words[0]));
    if (version === null) return PROTOCOL_NOT_AN_INTEGER;
    if (version !== 2n && version !== 3n) return PROTOCOL_UNKNOWN;
    protocol = version === 2n ? 2 : 3;
  }
  for (let i = 1; i < words.length; i++) {
    const option = words[i].toLowerCase();
    const following = words.length - 1 - i;
    if (option === 'auth' && following >= 2) {
      credentials = { user: words[i + 1], password: words[i + 2] };
      i += 2;
    } else if (option === 'setname' && following >= 1) {
      clientName = words[++i];
      if (!isPrintable(clientName)) return BAD_CLIENT_NAME;
    } else {
      return `ERR Syntax error in HELLO option '${words[i]}'`;
    }
  }
  return { protocol, credentials, clientName };
}

/**
 * Parses the arguments of AUTH, of which there is at least one. Returns the text of the error reply if they are
 * invalid.
 */
export function parseAuth(words: readonly string[], requiredPassword: string | boolean): Credentials | string {
  if (words.length > 2) return SYNTAX_ERROR;
  if (words.length === 2) return { user: words[0], password: words[1] };
  return !requiredPassword ? NO_PASSWORD_SET : { user: DEFAULT_USER, password: words[0] };
}

/**
 * Whether the credentials are valid, in a time that does not depend on them. An empty `requiredPassword` means that
 * none is required.
 */
export function areValidCredentials({ user, password }: Credentials, requiredPassword: string): boolean {
  const fits = timingSafeEqual(digest(password), digest(requiredPassword)) || requiredPassword === '';
  return fits && user === DEFAULT_USER;
}

/** Writes the reply to HELLO, in the protocol that the client chose. */
export function writeHello(
  reply: ReplyWriter,
  { server, version, id, role, mode = 'standalone', modules = [], zone = '' }: ServerIdentity,
): void {
  reply.map(zone === '' ? 7 : 8);
  reply.text('server');
  reply.text(server);
  reply.text('version');
  reply.text(version);
  reply.text('proto');
  reply.integer(reply.protocol);
  reply.text('id');
  reply.integer(id);
  reply.text('mode');
  reply.text(mode);
  reply.text('role');
  reply.text(role);
  reply.text('modules');
  writeModules(reply, modules);
  if (zone === '') return;
  reply.text('availability_zone');
  reply.text(zone);
}

/** Whether all characters are printable ASCII other than blanks, as a field in CLIENT LIST requires. */
export function isPrintable(text: string): boolean {
  return /^[!-~]*$/.test(text);
}

function digest(password: string): Buffer {
  return createHash('sha256').update(password).digest();
}
