/**
 * Listens and connects over the transport that is chosen (transport-choice.ts). Outgoing TLS always uses node:tls.
 */
import type { Address, Connection, ConnectionHandler, Listener } from './connection';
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
