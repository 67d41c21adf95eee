/**
 * The choice between the two transports for TCP and unix sockets: node:net (tcp.ts) and the addon (native/).
 *
 * The choice applies to the whole thread, and to sockets that are opened after it. TLS always uses node:tls.
 */
import { CacheError, realTimers, type Log, type Timers } from '../base';
import type { Address, Connection, ConnectionHandler, Listener } from './connection';
import { NativeNetwork } from './native/network';
import type { ListenOptions } from './sockets';
import { connectOverNode, listenOverNode } from './tcp';
import { connectUnderTls } from './tls';
import type { TlsContext } from './tls-context';

export type Transport = 'native' | 'node';

let loaded: NativeNetwork | null = null;
/** Null while node:net is chosen. */
let chosen: NativeNetwork | null = null;

/**
 * Chooses the transport of all later sockets of slotcache in this thread, and returns it. Without a call it is `node`.
 * `auto` is `native` if the addon can be loaded; else it is `node`, and `log` gets one line with the reason.
 * @throws CacheError BAD_SETTING if `native` cannot be loaded
 */
export function useTransport(wanted: Transport | 'auto', log?: Log): Transport {
  if (!['auto', 'native', 'node'].includes(wanted))
    throw new CacheError('BAD_SETTING', `The transport must be auto, native or node, not '${wanted}'`);
  try {
    chosen = wanted === 'node' ? null : (loaded ??= new NativeNetwork());
  } catch (cause) {
    const reason = `The native transport cannot be loaded: ${(cause as Error).message.split('\n')[0]}`;
    if (wanted === 'native') throw new CacheError('BAD_SETTING', reason, { cause });
    log?.('notice', `${reason}; using node:net`);
  }
  return currentTransport();
}

export function currentTransport(): Transport {
  return chosen === null ? 'node' : 'native';
}

/** As `timers.endOfTurn`. The native transport knows when its last socket is read, which saves a `setImmediate`. */
export function atEndOfTurn(timers: Timers, task: () => void): void {
  if (timers !== realTimers || loaded?.poller.deferToEnd(task) !== true) timers.endOfTurn(task);
}

/**
 * Listens, and calls `accept` for each connection; the handler that it returns receives the connection's events.
 * @throws CacheError LISTEN_FAILED (rejects)
 */
export function listen(
  address: Address,
  options: ListenOptions,
  accept: (connection: Connection) => ConnectionHandler,
): Promise<Listener> {
  return chosen === null ? listenOverNode(address, options, accept) : chosen.listen(address, options, accept);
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
  if (tls !== null) connectUnderTls(address, handler, opened, tls);
  else if (chosen === null) connectOverNode(address, handler, opened);
  else chosen.connect(address, handler, opened);
}
