/**
 * How cachectl connects to the config servers, and to the other nodes.
 */
import { readSecretFile, realTimers, Settings, shownWord } from '../../base';
import { addressOf, addressText, clientTls, listenerSettings, type Address, type TlsContext } from '../../net';
import type { DualWriteFactsReply } from '../../nodes/config';
import type { CallerOptions, DestinationSettings, NodeLogin } from '../../operations';
import { isAddress } from '../../parts/views';
import { EXIT, Failure } from './failure';
import type { VerbOptions } from './verb';

export type TcpAddress = Extract<Address, { port: number }>;

export interface TlsFlags {
  readonly tls?: boolean;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** The options by which cachectl reaches the config servers. */
export interface ConfigLogin extends TlsFlags {
  readonly servers: readonly TcpAddress[];
  readonly password: string;
  readonly passwordFile?: string;
  /** The proxy that takes a restore, without TLS, if the login is that of a machine of `slotcache node`. */
  readonly proxy?: TcpAddress & { readonly password: string; readonly path?: string };
  /** The socket of a local server, which stands for all nodes. */
  readonly socket?: string;
  /** The directory of that machine. */
  readonly directory?: string;
  /** Where that machine keeps its scheduled backups. */
  readonly backups?: DestinationSettings;
  /** Its flags for their schedule. A machine of 0.4.0 does not tell them. */
  readonly schedule?: Readonly<Record<'backup-every' | 'backup-keep', string>>;
}

export function callerOptions(login: ConfigLogin, timeoutMs: number): CallerOptions {
  const access = { password: login.password, tls: tlsOf(login) };
  const servers = login.servers.map((address) => ({ ...address, ...access, name: addressText(address) }));
  return { timers: realTimers, servers, timeoutMs, loginNames: { password: '--password', tls: '--tls' } };
}

/** @throws CacheError BAD_SETTING: a file is missing or invalid */
export function tlsOf({ tls, cacert = '', cert = '', key = '' }: TlsFlags): TlsContext | null {
  if (tls !== true) return null;
  const settings = new Settings(listenerSettings(0));
  settings.assign({ 'tls-ca-cert-file': cacert, 'tls-client-cert-file': cert, 'tls-client-key-file': key });
  return clientTls(settings.values);
}

type Access = Omit<NodeLogin, 'host' | 'port'>;

/** Without facts, the data nodes are taken to be set up like the config servers. */
export function serverAccessOf(login: ConfigLogin, options: VerbOptions, facts: DualWriteFactsReply | null): Access {
  if (login.socket !== undefined) return atSocket(login.socket);
  const password = passwordOf(login, options.serverPasswordFile, 'CACHECTL_SERVER_PASSWORD_FILE');
  if (facts === null) return { password, tls: tlsOf(login) };
  return {
    username: facts['server-username'],
    password: facts['server-password'] === 'none' ? '' : password,
    tls: tlsOf({ ...login, tls: facts['tls-servers'] === 'yes' }),
  };
}

export function proxyAccessOf(login: ConfigLogin, options: VerbOptions): Access {
  if (login.socket !== undefined) return atSocket(login.socket);
  const password = passwordOf(login.proxy ?? login, options.proxyPasswordFile, 'CACHECTL_PROXY_PASSWORD_FILE');
  return { password, tls: login.proxy === undefined ? tlsOf(login) : null };
}

function atSocket(path: string): Access {
  return { path, name: path, password: '' };
}

function passwordOf(login: Pick<ConfigLogin, 'password'>, file: VerbOptions[string], variable: string): string {
  const path = file ?? process.env[variable];
  return path ? readSecretFile(String(path)) : login.password;
}

export function checkedAddress(text: string): TcpAddress {
  if (!isAddress(text)) throw new Failure(EXIT.usage, `${shownWord(text)} is not host:port`);
  return addressOf(text);
}
