export { refusalOf, rejectConnection, TOO_MANY_CLIENTS } from './admission';
export { Client, type ClientEvents } from './client';
export {
  addressOf,
  addressText,
  NO_CONNECTION,
  type Address,
  type Connection,
  type ConnectionHandler,
  type Listener,
  type TcpAddress,
} from './connection';
export { Listeners } from './listeners';
export { clientSettings, listenerSettings, protocolLimitsOf, REDIS_VERSION } from './listener-settings';
export { memoryPair, type MemoryEnd } from './memory';
export { firstLookupOf, lookUpAny, rememberName, useNameCache } from './name-cache';
export { reachableHost } from './reachable-host';
export { isLoopback, type ListenOptions } from './sockets';
export { fitClientsToOpenFiles, RESERVED_FILES } from './open-files';
export { connect, listen, networkOf, rememberNames, systemNetwork, type Network } from './transport';
export { makeBatchThreads } from './native/addon';
export { atEndOfTurn, currentTransport, useTransport, type Transport } from './transport-choice';
export { listenForTls, peerCheckOf, TlsGate } from './tls';
export { clientTls, externalTls, namingOf, serverTls, type TlsContext } from './tls-context';
export { readCertificates } from './tls-files';
export { tlsSettings, type TlsSettings } from './tls-settings';
export { Turn, type Flushable } from './turn';
export { applyListenerSettings, changedListenerSetting, LISTENER_SETTINGS } from './listener-change';
export { fetchText, httpRequest, httpResponse, keepAliveAgent, type HttpAnswer } from './http';
export { closedError, DecodedRequests, Requests, type ReplyHandler } from './requests';
export {
  latestClientTls,
  latestClientTlsOptions,
  reloadCertificate,
  reloadingClientTls,
  reloadServerTls,
  TLS_RELOAD_SETTINGS,
} from './tls-reload';
export { diagnose, diagnoseAny, type LoginNames } from './diagnosis';
export { certificateOf, newKey, signCertificate, type Certificate, type Party } from './x509';
export { SOCKET_BUFFERS } from './socket-buffers';
export { asInsider, INSIDER_MARK, Reserve } from './reserve';
