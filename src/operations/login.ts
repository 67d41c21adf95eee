/**
 * Opens a connection to any node of a cluster, and logs in.
 */
import { within, type Timers } from '../base';
import {
  addressText,
  asInsider,
  Client,
  firstLookupOf,
  rememberNames,
  systemNetwork,
  type ClientEvents,
  type Network,
  type TlsContext,
} from '../net';

export interface NodeLogin {
  readonly host: string;
  readonly port: number;
  /** A unix socket that is used instead. */
  readonly path?: string;
  /** What messages call the node. The default is its address. */
  readonly name?: string;
  /** '' for none. */
  readonly password: string;
  readonly username?: string;
  readonly tls?: TlsContext | null;
  /** The default is that of the system. */
  readonly network?: Network;
}

export interface ConnectOptions {
  /** Whether strings in replies are Buffers. */
  readonly binary?: boolean;
  /** The default is 3. */
  readonly protocol?: 2 | 3;
  /** The time for connecting and logging in. */
  readonly limitMs?: number;
  readonly events?: ClientEvents;
}

const GREETING_MS_MAX = 2000;

/** The caller closes the connection. */
export async function logIn(timers: Timers, login: NodeLogin, options: ConnectOptions = {}): Promise<Client> {
  const { binary = false, events, limitMs = GREETING_MS_MAX, protocol = 3 } = options;
  const { host, name = addressText(login), password, path, port, tls, username } = login;
  const { network = systemNetwork } = login;
  const address = path === undefined ? { host, port } : { path };
  rememberNames(network, [address]);
  const lookup = firstLookupOf(host);
  if (lookup !== null) await lookup;
  const connecting = Client.connect(address, timers, events, { binary }, tls, asInsider(network));
  const greeted = connecting.then(async (client) => {
    await client.command('HELLO', protocol, ...(password === '' ? [] : ['AUTH', username || 'default', password]));
    return client;
  });
  try {
    return await within(timers, limitMs, name, greeted);
  } catch (error) {
    connecting.then((client) => client.close()).catch(() => undefined);
    throw error;
  }
}
