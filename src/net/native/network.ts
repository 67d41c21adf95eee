/**
 * NativeNetwork: TCP and unix sockets over the addon.
 *
 * node:net opens each socket, and the addon takes it over. So names, errors and the files of unix sockets are the same
 * on both transports, and the addon parses no address.
 */
import * as net from 'node:net';
import type { Address, Connection, ConnectionHandler, Listener } from '../connection';
import { lookupOf } from '../name-cache';
import { awaitOpening, listenerOf, pathOf, startListening, toNodeAddress, tune, type ListenOptions } from '../sockets';
import { systemError } from './addon';
import { NativeConnection } from './connection';
import { NativeListener } from './listener';
import { Poller } from './poller';
import { loadTlsAddon } from './tls-addon';
import { TlsCodec } from './tls-connection';
import { NativeTlsConnector } from './tls-connector';

export class NativeNetwork {
  readonly poller: Poller;
  readonly tlsConnector = new NativeTlsConnector(this);
  private codec: TlsCodec | null = null;

  /**
   * @param folder instead of that of the prebuilt addons
   * @throws Error if the addon does not run here
   */
  constructor(private readonly folder?: string) {
    this.poller = new Poller(folder);
  }

  /** Loaded at the first use. @throws Error if this Node does not share its OpenSSL with addons */
  get tlsCodec(): TlsCodec {
    return (this.codec ??= new TlsCodec(loadTlsAddon(this.folder)));
  }

  async listen(
    address: Address,
    options: ListenOptions,
    accept: (connection: Connection) => ConnectionHandler,
  ): Promise<Listener> {
    // Not at the top, where every program that imports slotcache would load it.
    const { default: cluster } = await import('node:cluster');
    const path = pathOf(address);
    const server = net.createServer({ pauseOnConnect: true }, (socket) => {
      if (path === null) tune(socket, options);
      const connection = this.connectionOf(socket, path);
      if (connection !== null) connection.handler = accept(connection);
    });
    const listener = listenerOf(server, await startListening(server, address, options), options);
    // The server goes on accepting if closing it would remove its file, or if the primary of a cluster owns the port.
    const fd = path === null && !cluster.isWorker ? this.poller.adopt(server) : -1;
    if (fd < 0) return listener;
    server.close();
    return new NativeListener(this.poller, fd, listener.address, options, accept);
  }

  /** @param limitMs 0 leaves the limit to the system */
  connect(
    address: Address,
    handler: ConnectionHandler,
    opened: (connection: NativeConnection) => void,
    limitMs = 0,
  ): void {
    const socket = net.connect({ ...toNodeAddress(address), lookup: lookupOf(address) });
    socket.setTimeout(limitMs, () => socket.destroy(new Error('no connection in time')));
    awaitOpening(socket, 'connect', handler, () => {
      const fd = this.takeOver(socket);
      if (fd < 0) return handler.closed(systemError('connect', fd));
      const connection = new NativeConnection(this.poller, fd, pathOf(address));
      connection.handler = handler;
      opened(connection);
    });
  }

  /** For a socket that node:net has just accepted. The caller must set the handler. Null if it had to be closed. */
  connectionOf(socket: net.Socket, path: string | null): NativeConnection | null {
    const fd = this.takeOver(socket);
    return fd < 0 ? null : new NativeConnection(this.poller, fd, path);
  }

  /** For a socket that has not read anything. Returns its new descriptor, or an errno; then the connection is closed. */
  private takeOver(socket: net.Socket): number {
    const fd = this.poller.adopt(socket);
    socket.destroy();
    return fd;
  }
}
