import type { Client } from '../net/client';
import { connect as openConnection } from '../net/transport';
import { connect as connectClient, type ConnectOptions } from '../parts/external/connect';
export { refusalOf, rejectConnection, type AdmissionSettings } from '../net/admission';
export { Client, type ClientEvents } from '../net/client';
export {
  addressOf,
  addressText,
  type Address,
  type Connection,
  type ConnectionHandler,
  type Listener,
} from '../net/connection';
export { Listeners } from '../net/listeners';
export {
  clientSettings,
  listenerSettings,
  protocolLimitsOf,
  REDIS_VERSION,
  type ListenerSettings,
} from '../net/listener-settings';
export { memoryPair, type MemoryEnd } from '../net/memory';
export { type ListenOptions } from '../net/sockets';
export { fitClientsToOpenFiles } from '../net/open-files';
export { listen, networkOf, systemNetwork, type Network } from '../net/transport';
export { makeBatchThreads } from '../net/native/addon';
export { currentTransport, useTransport, type Transport } from '../net/transport-choice';
export { listenForTls, TlsGate } from '../net/tls';
export { clientTls, serverTls, type TlsContext } from '../net/tls-context';
export { tlsSettings, type TlsSettings } from '../net/tls-settings';
export { Turn, type Flushable } from '../net/turn';
export { applyListenerSettings, changedListenerSetting, LISTENER_SETTINGS } from '../net/listener-change';

/** With a URL, this is the `connect` of `slotcache`, which gives a Client. With an address and a handler, it opens a connection. */
export function connect(url: string, options?: ConnectOptions): Promise<Client>;
export function connect(...args: Parameters<typeof openConnection>): void;
export function connect(...args: Parameters<typeof connectClient | typeof openConnection>): Promise<Client> | void {
  if (typeof args[2] === 'function') return openConnection(...(args as Parameters<typeof openConnection>));
  return connectClient(...(args as Parameters<typeof connectClient>));
}
