/**
 * How cachectl connects to the config servers.
 */
import { realTimers, Settings } from '../../base';
import { addressText, clientTls, listenerSettings, type Address, type TlsContext } from '../../net';
import type { CallerOptions, DestinationSettings } from '../../operations';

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
  /** The proxy that takes a restore, without TLS, if the login is that of a machine of `slotcache node`. */
  readonly proxy?: TcpAddress & { readonly password: string; readonly path?: string };
  /** The directory of that machine. */
  readonly directory?: string;
  /** Where that machine keeps its scheduled backups. */
  readonly backups?: DestinationSettings;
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
