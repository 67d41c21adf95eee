/**
 * Reads the address of an external server as people have it in their settings:
 *
 *     host[:port]
 *     redis[s]://[[user:]password@]host[:port][,host[:port]…][/0]
 *     redis[s]+sentinel://[[user:]password@]host[:port][,host[:port]…][/master name]
 *
 * `URL` is not used, because passwords are often pasted without escapes, and it would take a part of them for the host. No
 * error repeats any of the text, because in a mistyped URL each part may be the password.
 */
import { CacheError } from '../../base';
import { addressText, type TcpAddress } from '../../net';
import { NO_ACCESS, type ExternalAccess } from './access';

export interface ExternalUrl {
  readonly address: TcpAddress;
  /** It is null if the text has no user or password, and does not ask for TLS. */
  readonly access: ExternalAccess | null;
  readonly masterName: string | null;
  /** The addresses after the first. */
  readonly seeds: readonly string[];
}

const REDIS_PORT = 6379;
const SENTINEL_PORT = 26_379;
const URL_CHARS_MAX = 8192;

/** @throws CacheError BAD_SETTING */
export function parseExternalUrl(text: string): ExternalUrl {
  if (text.length > URL_CHARS_MAX) refuse('is too long');
  const [, scheme, rest] = /^(?:([\w+-]+):\/\/)?(.*)$/s.exec(text.trim())!;
  const [, tls, sentinel] =
    /^(?:redis|valkey)(s)?([+-]sentinel)?$/i.exec(scheme ?? 'redis') ?? refuse('has an unknown scheme');
  const at = rest.lastIndexOf('@');
  // A mistyped "rediss://" must not send the password without TLS.
  if (at >= 0 && scheme === undefined) refuse('has a password, but does not begin with redis:// or rediss://');
  const place = rest.slice(at + 1);
  if (/[?#]/.test(place)) refuse('has options after ? or #');
  const [hosts, ...path] = place.split('/');
  const [address, ...seeds] = hosts.split(',').map((each) => addressIn(each, sentinel ? SENTINEL_PORT : REDIS_PORT));
  const masterName = (sentinel && unescaped(path.shift() ?? '')) || null;
  if (!/^0?\/?$/.test(path.join('/')))
    refuse('has a database or a path, but all databases are copied and keep their numbers');
  const access = { ...NO_ACCESS, ...credentialsIn(rest.slice(0, Math.max(at, 0))), usesTls: tls !== undefined };
  return { address, access: at > 0 || access.usesTls ? access : null, masterName, seeds: seeds.map(addressText) };
}

function addressIn(text: string, defaultPort: number): TcpAddress {
  const found =
    /^(?:\[([\w:.%]+)\]|([\w.-]+))(?::(\d{1,5}))?$/.exec(text.trim()) ??
    /^([\da-f]*:[\da-f:.]+)():(\d{1,5})$/i.exec(text);
  const port = Number(found?.[3] ?? defaultPort);
  if (found === null || /^\d+$/.test(found[2]) || port < 1 || port > 65_535) refuse('has no valid host and port');
  return { host: found[1] ?? found[2], port };
}

/** One word alone is the password, as for redis-cli. */
function credentialsIn(text: string): { user: string; password: string } {
  const colon = text.indexOf(':');
  const user = unescaped(text.slice(0, Math.max(colon, 0)));
  // Redis 5 and the proxies of some services refuse AUTH with a user.
  return { user: user === 'default' ? '' : user, password: unescaped(text.slice(colon + 1)) };
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function refuse(reason: string): never {
  throw new CacheError(
    'BAD_SETTING',
    `the address ${reason}; write host:port, or redis://user:password@host:port, or rediss://… for TLS`,
  );
}
