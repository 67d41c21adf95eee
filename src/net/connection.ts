/**
 * Connection: a byte stream to a peer, whatever the transport is (TCP, TLS, a unix socket, memory).
 *
 * The interface lets a transport combine many reads into one call and many writes into one. `received`
 * lends a range of a buffer that all connections of the process share and that the next read
 * overwrites. `write` returns whether the transport has taken the bytes, so that buffers can return to
 * their pool.
 */
import type { ByteSink } from '../base';
import type { KernelSocket } from './socket-buffers';

export interface Connection extends ByteSink {
  /** "127.0.0.1:6379", "/tmp/redis.sock:0" or "memory:0", as CLIENT LIST shows it. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** Whether the peer is on this machine: connected by the loopback interface, a unix socket, or memory. */
  readonly isLocal: boolean;
  /** Whether the connection is under TLS; absent on transports without it. */
  readonly isTls?: boolean;
  /** @internal Only sockets have it. */
  readonly kernel?: KernelSocket;
  /** Bytes written here that the operating system has not accepted yet. */
  readonly unsentBytes: number;
  /**
   * Sends bytes. True: the caller may reuse the memory. False: the transport keeps the memory until the
   * bytes are sent or the connection is closed, and then calls `sent`.
   */
  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean;
  /** Stops calls of `received` until `resumeReading`. */
  pauseReading(): void;
  resumeReading(): void;
  /** Closes the connection after all written bytes have been sent. */
  end(): void;
  /**
   * Sends all written bytes and closes only our direction; the connection closes when the peer closes
   * too. Unlike after `end`, the peer loses no byte if it is still sending. The caller must destroy the
   * connection if the peer never closes.
   */
  finish(): void;
  /** Closes the connection immediately. `closed` is called later. */
  destroy(): void;
}

/** Receives the events of a connection. */
export interface ConnectionHandler {
  /** @internal Gets the socket of a connection that we open, so that it can give the attempt up. It must set the probes of TCP. */
  dialing?(socket: import('node:net').Socket): void;
  /** `buffer[start, end)` has arrived. The range is valid only until this function returns. */
  received(buffer: Uint8Array, start: number, end: number): void;
  /** A hint: these bytes will probably be `received` in this turn, and so will bytes of other connections. */
  announced?(buffer: Uint8Array, start: number, end: number): void;
  /** All bytes that could not be sent immediately have now been sent. */
  drained?(): void;
  /**
   * @internal The peer sends no more, but may still read. Unless this returns true, the connection is closed. Otherwise the
   * handler must end it, because nothing tells whether the peer is still there. Only sockets call it, and only once.
   */
  inputEnded?(): boolean;
  /** The connection is closed. Called once; no other event follows. */
  closed(error: Error | null): void;
}

/** Where to listen or connect. */
export type Address = { readonly host: string; readonly port: number } | { readonly path: string };

export type TcpAddress = Extract<Address, { readonly host: string }>;

export interface Listener {
  /** The transport, as INFO names it. */
  readonly kind: 'tcp' | 'unix' | 'tls';
  /** The address it listens on. If port 0 was requested, this has the port that the system chose. */
  readonly address: Address;
  /** Stops accepting connections. Open connections stay. */
  close(): Promise<void>;
}

export function addressText(address: Address): string {
  if ('path' in address) return address.path;
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`;
}

/** Host and port of a text that {@link addressText} produced: "10.0.0.1:6379" or "[::1]:6379". */
export function addressOf(text: string): { host: string; port: number } {
  const colon = text.lastIndexOf(':');
  return { host: text.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(text.slice(colon + 1)) };
}

/** For a session whose client is a part of the node. It discards what is written. */
export const NO_CONNECTION: Connection = {
  remoteAddress: '',
  localAddress: '',
  isLocal: false,
  unsentBytes: 0,
  write: () => true,
  pauseReading() {},
  resumeReading() {},
  end() {},
  finish() {},
  destroy() {},
};
