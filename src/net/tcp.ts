/**
 * TCP and unix sockets over node:net.
 *
 * All sockets of a process read into one buffer of 64 KiB (Node's option `onread`). This allocates nothing per read,
 * bypasses the stream machinery, and takes a fifth less CPU per command than 'data' events (measured, Node 20).
 *
 * node:net has no public option for this on accepted sockets. Therefore the server's internal
 * `onconnection` is replaced by a function that creates the socket with the shared buffer. If the
 * internals differ from what this code expects, 'data' events are used instead.
 */
import * as net from 'node:net';
import { asBuffer } from '../base';
import type { Address, Connection, ConnectionHandler, Listener } from './connection';
import { lookupOf } from './name-cache';
import {
  awaitOpening,
  listenerOf,
  pathOf,
  readBuffer,
  SocketConnection,
  startListening,
  tune,
  toNodeAddress,
  type ListenOptions,
} from './sockets';
import { StreamWriter } from './stream-writer';

/** Bun and Deno have internals with the names of Node's, which behave differently. */
const HAS_NODE_INTERNALS = !('Bun' in globalThis || 'Deno' in globalThis);
/** While bytes wait, writes up to this length are copied. Else each would keep a whole chunk of its writer. */
const COPIED_BYTES_MAX = 4096;

class TcpConnection extends SocketConnection {
  /** Whether the last write had to wait. */
  private isBehind = false;
  /** The event 'drain' would come only after many bytes have waited. */
  private readonly stream = new StreamWriter(this.socket, () => {
    if (this.isBehind && this.isWritable && this.socket.writableLength === 0) this.handler.drained?.();
  });

  get unsentBytes(): number {
    return this.socket.writableLength;
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    if (!this.isBehind || length > COPIED_BYTES_MAX) return false;
    this.write(Buffer.from(buffer.subarray(0, length)));
    return true;
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    this.isBehind = this.isWritable && !this.stream.write(bytes, sent);
    return !this.isBehind;
  }
}

export async function listenOverNode(
  address: Address,
  options: ListenOptions,
  accept: (connection: Connection) => ConnectionHandler,
): Promise<Listener> {
  const path = pathOf(address);
  const handleSocket = (socket: net.Socket, onRead: { to: TcpConnection | null } | null): void => {
    if (path === null) tune(socket, options);
    const connection = new TcpConnection(socket, path);
    if (onRead !== null) onRead.to = connection;
    connection.attach(accept(connection));
    if (onRead === null) socket.on('data', (chunk: Buffer) => connection.handler.received(chunk, 0, chunk.length));
  };
  const server = net.createServer((socket) => handleSocket(socket, null));
  const listener = listenerOf(server, await startListening(server, address, options), options);
  if (HAS_NODE_INTERNALS) acceptWithSharedBuffer(server, handleSocket);
  return listener;
}

export function connectOverNode(
  address: Address,
  handler: ConnectionHandler,
  opened: (connection: Connection) => void,
): void {
  const socket = net.connect({
    ...toNodeAddress(address),
    lookup: lookupOf(address),
    onread: {
      buffer: readBuffer,
      callback: (count, buffer) => {
        handler.received(asBuffer(buffer), 0, count);
        return true;
      },
    },
  });
  awaitOpening(socket, 'connect', handler, () => {
    const connection = new TcpConnection(socket, pathOf(address));
    connection.attach(handler);
    opened(connection);
  });
}

/** The part of node:net's server that its types do not declare. */
interface ServerInternals {
  _handle?: { onconnection?: (this: unknown, status: number, handle: unknown) => void } | null;
}

/**
 * Makes accepted sockets read into the shared buffer. Leaves the server unchanged if its internals are
 * not as expected.
 */
function acceptWithSharedBuffer(
  server: net.Server,
  welcome: (socket: net.Socket, onRead: { to: TcpConnection | null }) => void,
): void {
  const handle = (server as unknown as ServerInternals)._handle;
  const standard = handle?.onconnection;
  if (handle === null || handle === undefined || typeof standard !== 'function') return;
  handle.onconnection = function (status, client) {
    if (status !== 0 || client === undefined) {
      standard.call(this, status, client);
      return;
    }
    const onRead: { to: TcpConnection | null } = { to: null };
    const options = {
      handle: client,
      onread: {
        buffer: readBuffer,
        callback: (count: number): boolean => {
          onRead.to?.handler.received(readBuffer, 0, count);
          return true;
        },
      },
    };
    welcome(new net.Socket(options as unknown as net.SocketConstructorOpts), onRead);
  };
}
