/**
 * The common part of connections over sockets, both plain and under TLS: addresses, reading, closing, listening,
 * and waiting until a connection is open. They differ only in how they write bytes: see tcp.ts and tls.ts.
 *
 * All sockets of the process read into one buffer. Its content is valid only until the handler returns.
 */
import { chmodSync } from 'node:fs';
import type * as net from 'node:net';
import { CacheError, widen } from '../base';
import { addressText, type Address, type Connection, type ConnectionHandler, type Listener } from './connection';
import { KernelSocket } from './socket-buffers';

const READ_BUFFER_BYTES = 64 * 1024;
export const readBuffer = widen(Buffer.allocUnsafeSlow(READ_BUFFER_BYTES));

/** Default length of the queue of connections not yet accepted, as in Redis. */
const BACKLOG = 511;

/**
 * The operating system probes a connection that we have opened after so many idle seconds. A blocked command or a
 * subscriber sends nothing, so it would else wait for ever if the peer closed its end while the network was cut.
 */
const OUTGOING_KEEP_ALIVE_SECONDS = 15;

export interface ListenOptions {
  /** Length of the queue of connections not yet accepted. */
  backlog?: number;
  /** Permissions of a unix socket, e.g. 0o700. */
  mode?: number;
  /** Seconds without traffic after which the operating system probes the peer; 0 for never. */
  keepAliveSeconds?: number;
  /** @internal A worker of node:cluster does not share this port with the other workers. */
  isExclusive?: boolean;
  /** @internal The listener does not keep the process alive. Only node:net can do that. */
  isQuiet?: boolean;
}

export abstract class SocketConnection implements Connection {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly isLocal: boolean;
  readonly kernel: KernelSocket;
  handler!: ConnectionHandler;
  protected isClosed = false;
  /** The socket's own getters for this are too slow for each write. */
  protected isWritable = true;

  /** @param path of a unix socket; null for TCP */
  constructor(
    protected readonly socket: net.Socket,
    path: string | null,
  ) {
    this.remoteAddress = path === null ? hostAndPort(socket.remoteAddress, socket.remotePort) : `${path}:0`;
    this.localAddress = path === null ? hostAndPort(socket.localAddress, socket.localPort) : `${path}:0`;
    this.isLocal = path !== null || isLoopback(socket.remoteAddress ?? '');
    // A socket of node:tls can be reset only through the one below it.
    const { _handle: handle, _parent: below } = socket as { _handle?: { fd?: number }; _parent?: net.Socket };
    const reset = (): unknown =>
      path === null && !socket.destroyed && !socket.writableEnded && (below ?? socket).resetAndDestroy();
    this.kernel = new KernelSocket(handle?.fd ?? -1, path === null, reset);
    socket.once('close', () => this.kernel.close());
  }

  abstract get unsentBytes(): number;
  abstract write(bytes: Uint8Array): boolean;

  /** Passes the socket's events to the handler. */
  attach(handler: ConnectionHandler): void {
    this.handler = handler;
    const { socket } = this;
    let failure: Error | null = null;
    socket.on('error', (error) => {
      failure = withPlainMessage(error);
      // node:tls leaves an accepted socket open after a bad record.
      this.destroy();
    });
    socket.allowHalfOpen = true;
    socket.on('end', () => (this.isWritable && handler.inputEnded?.() === true) || this.destroy());
    socket.on('close', () => {
      this.isClosed = true;
      this.isWritable = false;
      handler.closed(failure);
    });
  }

  pauseReading(): void {
    this.socket.pause();
  }

  resumeReading(): void {
    this.socket.resume();
  }

  end(): void {
    this.isWritable = false;
    if (this.isClosed || this.socket.writableEnded) return;
    // Do not wait for the peer, which may never close its side: at 'finish' all written bytes have been sent.
    this.socket.end(() => this.socket.destroy());
  }

  finish(): void {
    this.isWritable = false;
    if (!this.isClosed) this.socket.end();
  }

  destroy(): void {
    this.isWritable = false;
    this.kernel.close();
    this.socket.destroy();
  }
}

/**
 * Starts listening. Resolves with the address, including the port if the system chose it; rejects with LISTEN_FAILED.
 */
export function startListening(
  server: net.Server,
  address: Address,
  { backlog = BACKLOG, isExclusive = false, isQuiet = false }: ListenOptions,
): Promise<Address> {
  return new Promise((resolve, reject) => {
    const fail = (cause: Error): void =>
      reject(new CacheError('LISTEN_FAILED', `cannot listen on ${addressText(address)}: ${cause.message}`, { cause }));
    server.once('error', fail);
    if (isQuiet) server.unref();
    // "::" must not occupy the IPv4 port too, because `bind` has a separate address for IPv4.
    server.listen({ ...toNodeAddress(address), ipv6Only: true, backlog, exclusive: isExclusive }, () => {
      server.off('error', fail);
      server.on('error', () => undefined); // a failed accept (EMFILE) must not end the process
      const bound = server.address();
      resolve(bound !== null && typeof bound === 'object' ? { host: bound.address, port: bound.port } : address);
    });
  });
}

/** The listener of a server that has begun to listen. Sets the permissions of a unix socket. */
export function listenerOf(server: net.Server, address: Address, { mode }: ListenOptions): Listener {
  const path = pathOf(address);
  if (path !== null && mode !== undefined) chmodSync(path, mode);
  return {
    kind: path === null ? 'tcp' : 'unix',
    address,
    close: () => new Promise((closed) => server.close(() => closed())),
  };
}

/**
 * Calls `opened` at the event by which a socket reports that it is connected. If it fails earlier, the
 * handler's `closed` is called.
 */
export function awaitOpening(
  socket: net.Socket,
  event: 'connect' | 'secureConnect',
  handler: ConnectionHandler,
  opened: () => void,
): void {
  let failure: Error | null = null;
  const failed = (error: Error): void => {
    failure = withPlainMessage(error);
  };
  const gone = (): void => handler.closed(failure);
  socket.once('error', failed);
  socket.once('close', gone);
  socket.once(event, () => {
    socket.off('error', failed);
    socket.off('close', gone);
    tune(socket, { keepAliveSeconds: handler.dialing === undefined ? OUTGOING_KEEP_ALIVE_SECONDS : 0 });
    opened();
  });
  handler.dialing?.(socket);
}

/** OpenSSL's messages have an address, a source file and a line break around their reason. */
function withPlainMessage(error: Error & { library?: string; reason?: string }): Error {
  if (error.library !== undefined && error.reason !== undefined) error.message = `TLS: ${error.reason}`;
  return error;
}

/** Sets the options of a TCP socket. */
export function tune(socket: net.Socket, { keepAliveSeconds = 0 }: ListenOptions): void {
  socket.setNoDelay(true);
  if (keepAliveSeconds > 0) socket.setKeepAlive(true, keepAliveSeconds * 1000);
}

/** The path of a unix socket; null for TCP. */
export function pathOf(address: Address): string | null {
  return 'path' in address ? address.path : null;
}

/** An address in the form that node:net expects. */
export function toNodeAddress(address: Address): { path: string } | { host: string; port: number } {
  return 'path' in address ? { path: address.path } : { host: address.host, port: address.port };
}

/** "127.0.0.1:6379", "[::1]:6379"; "?:0" if the socket is already closed. */
export function hostAndPort(host: string | undefined, port: number | undefined): string {
  return host === undefined || port === undefined ? '?:0' : addressText({ host, port });
}

export function isLoopback(host: string): boolean {
  return host === '::1' || host.startsWith('127.') || host.startsWith('::ffff:127.');
}
