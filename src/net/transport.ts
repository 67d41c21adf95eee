/**
 * Listens and connects over the transport that is chosen (transport-choice.ts).
 */
import type { World } from '../base';
import type { Address, Connection, ConnectionHandler, Listener } from './connection';
import { rememberName } from './name-cache';
import type { ListenOptions } from './sockets';
import { connectOverNode, listenOverNode } from './tcp';
import { connectUnderTls } from './tls';
import type { TlsContext } from './tls-context';
import { nativeNetwork } from './transport-choice';

/**
 * Listens, and calls `accept` for each connection; the handler that it returns receives the connection's events.
 * @throws CacheError LISTEN_FAILED (rejects)
 */
export function listen(
  address: Address,
  options: ListenOptions,
  accept: (connection: Connection) => ConnectionHandler,
): Promise<Listener> {
  return nativeNetwork()?.listen(address, options, accept) ?? listenOverNode(address, options, accept);
}

/**
 * Opens a connection. `opened` is called once it is open: with `tls`, after the handshake, if the peer's
 * certificate is valid (see {@link TlsContext}). If connecting fails, the handler's `closed` is called.
 */
export function connect(
  address: Address,
  handler: ConnectionHandler,
  opened: (connection: Connection) => void,
  tls: TlsContext | null = null,
): void {
  const native = nativeNetwork();
  if (tls !== null) connectUnderTls(address, handler, opened, tls);
  else if (native === null) connectOverNode(address, handler, opened);
  else native.connect(address, handler, opened);
}

/**
 * How a node opens connections and ports. It is that of the operating system, unless the node's World has a
 * `network` of its own, as in the test kit. Unix sockets and TLS ports of the settings always use the system.
 */
export interface Network {
  readonly connect: typeof connect;
  readonly listen: typeof listen;
  /** @internal Keeps the addresses of a host; see name-cache.ts. */
  readonly rememberName?: (host: string) => void;
}

export const systemNetwork: Network = { connect, listen, rememberName };

export function networkOf(world: Pick<World, 'log'> & { readonly network?: Network }): Network {
  return world.network ?? systemNetwork;
}

export function rememberNames(network: Network, addresses: readonly Address[]): void {
  for (const address of addresses) if ('host' in address) network.rememberName?.(address.host);
}
