/**
 * connect: a Client for the URL of any Redis-compatible server.
 */
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { checkOptions, demand, realTimers, within } from '../../base';
import {
  addressOf,
  addressText,
  Client,
  namingOf,
  type Address,
  type ClientEvents,
  type Network,
  type TcpAddress,
} from '../../net';
import type { DecodeOptions } from '../../resp';
import { NO_ACCESS } from './access';
import { parseExternalUrl } from './url';

export interface ConnectOptions extends DecodeOptions, ClientEvents {
  /** The version of RESP. The default is 2; `push` needs 3. */
  readonly protocol?: 2 | 3;
  /** The time for connecting and logging in. The default is 10 s. */
  readonly timeoutMs?: number;
  /** Turns TLS on, as `rediss://` does, with such options as `ca`, `cert` and `key`. With `servername`, the certificate must have that name in place of the host. */
  readonly tls?: SecureContextOptions & { readonly servername?: string };
}

/**
 * Connects to `redis[s]://[user:password@]host[:port][/database]` or `host:port`, and logs in. The client does not reconnect.
 * @throws CacheError BAD_SETTING, CONNECT_FAILED, TIMEOUT; REPLY if the login is refused (rejects)
 * @example
 * const client = await connect('redis://127.0.0.1:6379');
 * await client.command('SET', 'greeting', 'hello');
 */
export async function connect(url: string, options: ConnectOptions = {}): Promise<Client> {
  checkOptions('connect()', options, ['binary', 'statusAsText', 'protocol', 'timeoutMs', 'tls', 'push', 'closed']);
  return connectTo(parseServerUrl(url), options);
}

export type Server = Omit<ServerUrl, 'address'> & { readonly address: Address };

export async function connectTo(server: Server, options: ConnectOptions, network?: Network): Promise<Client> {
  const { protocol = 2, timeoutMs = 10_000, tls } = options;
  const { address, database, password, user, usesTls } = server;
  const context =
    usesTls || tls !== undefined
      ? { secureContext: createSecureContext(tls), naming: (host: string) => namingOf([tls?.servername ?? host]) }
      : null;
  const connecting = Client.connect(address, realTimers, options, options, context, network);
  const loggedIn = connecting.then(async (client) => {
    if (user + password !== '') await client.command('AUTH', ...(user === '' ? [] : [user]), password);
    if (protocol !== 2) await client.command('HELLO', protocol);
    if (database !== 0) await client.command('SELECT', database);
    return client;
  });
  try {
    return await within(realTimers, timeoutMs, addressText(address), loggedIn);
  } catch (error) {
    connecting.then((client) => client.close()).catch(() => undefined);
    throw error;
  }
}

export interface ServerUrl {
  readonly address: TcpAddress;
  readonly database: number;
  readonly user: string;
  readonly password: string;
  readonly usesTls: boolean;
}

/** @throws CacheError BAD_SETTING */
export function parseServerUrl(url: string): ServerUrl {
  const { masterName, server } = parseUrl(url);
  demand(masterName === null, 'the address must be that of one server');
  return server;
}

/** Also takes `redis[s]+sentinel://[user:password@]host:port[,host:port…]/name[/database]`. @throws CacheError BAD_SETTING */
export function parseUrl(url: string) {
  demand(typeof url === 'string', 'an address is a text: host:port or redis://host:port');
  const [, rest, database = '0'] = /^(.*?)(?:\/(\d{1,9})\/?)?$/s.exec(url.trim())!;
  const { access, address, masterName, seeds } = parseExternalUrl(rest);
  demand(
    masterName !== null || (seeds.length === 0 && !/^\w+[+-]sentinel:/i.test(rest)),
    'the address must be that of one server, or of Sentinels with the name of their master',
  );
  const { password, user, usesTls } = access ?? NO_ACCESS;
  const server: ServerUrl = { address, database: Number(database), password, user, usesTls };
  return { server, masterName, sentinels: [address, ...seeds.map((seed) => addressOf(seed))] };
}
