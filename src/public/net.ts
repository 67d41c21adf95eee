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
export { Doorway, doorwaySettings, turnAway, type DoorwaySettings } from '../net/deprecated';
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
export { connect, listen, networkOf, systemNetwork, type Network } from '../net/transport';
export { makeBatchThreads } from '../net/native/addon';
export { currentTransport, useTransport, type Transport } from '../net/transport-choice';
export { listenForTls, TlsGate } from '../net/tls';
export { clientTls, serverTls, type TlsContext } from '../net/tls-context';
export { tlsSettings, type TlsSettings } from '../net/tls-settings';
export { Turn, type Flushable } from '../net/turn';
export { applyListenerSettings, changedListenerSetting, LISTENER_SETTINGS } from '../net/listener-change';
