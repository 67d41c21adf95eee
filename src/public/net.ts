export { Client, type ClientEvents } from '../net/client';
export type { Address, Connection, ConnectionHandler, Listener } from '../net/connection';
export type { MemoryEnd } from '../net/memory';
export type { ListenOptions } from '../net/sockets';
export { listen } from '../net/transport';
export { useTransport, type Transport } from '../net/transport-choice';
export type { TlsContext } from '../net/tls-context';
