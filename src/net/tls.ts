/**
 * TLS over node:tls: outgoing connections, and a gate that performs the handshakes of accepted sockets.
 *
 * The gate has a node:tls server that does not listen; accepted sockets are passed to it. New
 * certificates get a new server. Thus one context applies to a handshake from beginning to end, and
 * session tickets of the former context are not accepted. A socket becomes a connection only after its
 * handshake. Until then it is limited in time and number, and closing the gate closes it.
 *
 * With the native transport, the gate passes its sockets on to native/tls-acceptor.ts, and native/tls-connector.ts opens
 * the connections to other nodes.
 */
import * as net from 'node:net';
import tls, { type ConnectionOptions } from 'node:tls';
import { asBuffer } from '../base';
import type { Address, Connection, ConnectionHandler, Listener } from './connection';
import { NativeTlsAcceptor } from './native/tls-acceptor';
import { HANDSHAKE_MS_MAX } from './native/tls-connection';
import { StreamWriter } from './stream-writer';
import { lookupOf } from './name-cache';
import {
  awaitOpening,
  hostAndPort,
  readBuffer,
  SocketConnection,
  startListening,
  tune,
  toNodeAddress,
  type ListenOptions,
} from './sockets';
import type { ServerTls, TlsContext, TlsGateEvents } from './tls-context';
import { reasonOf } from './tls-files';
import { nativeNetwork } from './transport-choice';

/**
 * Writes below this length are copied, so that the caller can reuse its chunk at once.
 */
const COPIED_BYTES_MAX = 8 * 1024;

class TlsConnection extends SocketConnection {
  readonly isTls = true;
  private readonly stream = new StreamWriter(this.socket, () => {
    if (!this.socket.destroyed && this.socket.writableLength === 0) this.handler.drained?.();
  });

  constructor(socket: tls.TLSSocket) {
    super(socket, null);
  }

  get unsentBytes(): number {
    return this.socket.writableLength;
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    const { socket } = this;
    if (this.isClosed || socket.destroyed || socket.writableEnded) return true;
    // node:tls reports only later that it has taken the bytes. Small writes are copied, because with many clients
    // that is cheaper than to do without a chunk until then.
    if (bytes.length >= COPIED_BYTES_MAX) return this.stream.write(bytes, sent);
    this.stream.write(Buffer.from(asBuffer(bytes)));
    return true;
  }
}

export class TlsGate {
  /** The certificate for new handshakes, as PEM. */
  certificate: string;
  private server: tls.Server;
  private readonly native: NativeTlsAcceptor | null;
  /**
   * Sockets in their handshake, by the addresses of both ends, because a TLSSocket does not tell which
   * socket it uses.
   */
  private readonly handshakes = new Map<string, net.Socket>();

  /** @param handshakeMsMax longest duration of a handshake */
  constructor(
    context: ServerTls,
    private readonly events: TlsGateEvents,
    private readonly handshakeMsMax = HANDSHAKE_MS_MAX,
  ) {
    const network = nativeNetwork();
    this.certificate = context.options.cert;
    this.server = this.serverFor(context);
    this.native = network === null ? null : new NativeTlsAcceptor(network, context, events, handshakeMsMax);
  }

  /** Open sockets that node:net no longer counts, because the native transport has taken them over. */
  get nativeSockets(): number {
    return this.native?.sockets ?? 0;
  }

  /** Uses this context for handshakes that begin from now on. */
  renew(context: ServerTls): void {
    this.certificate = context.options.cert;
    this.server = this.serverFor(context);
    this.native?.renew(context);
  }

  /** Starts the handshake of a socket that was just accepted. */
  take(socket: net.Socket): void {
    if (this.native?.take(socket) === true) return;
    const ends = endsOf(socket);
    this.handshakes.set(ends, socket);
    socket.once('close', () => {
      if (this.handshakes.get(ends) === socket) this.handshakes.delete(ends);
    });
    this.server.emit('connection', socket);
  }

  /** Aborts the handshakes in progress. Open connections stay. */
  close(): void {
    for (const socket of this.handshakes.values()) socket.destroy();
    this.native?.close();
  }

  private serverFor({ options, clientCertificates }: ServerTls): tls.Server {
    const server = tls.createServer({ ...options, handshakeTimeout: this.handshakeMsMax });
    server.on('tlsClientError', (error, socket) => {
      this.events.failed(hostAndPort(socket.remoteAddress, socket.remotePort), reasonOf(error));
      socket.destroy();
    });
    server.on('secureConnection', (socket) => {
      this.handshakes.delete(endsOf(socket));
      const connection = new TlsConnection(socket);
      // With "yes", node:tls has already refused such a client.
      if (clientCertificates === 'optional' && !socket.authorized && hasCertificate(socket)) {
        this.events.failed(connection.remoteAddress, String(socket.authorizationError));
        socket.destroy();
        return;
      }
      connection.attach(this.events.accept(connection));
      socket.on('data', (chunk: Buffer) => connection.handler.received(chunk, 0, chunk.length));
    });
    return server;
  }
}

/**
 * Listens, and passes accepted sockets to the gate. At most `socketsMax` sockets are open at a time,
 * including those in their handshake; further ones are closed.
 */
export async function listenForTls(
  address: Address,
  options: ListenOptions & { readonly socketsMax: number },
  gate: TlsGate,
): Promise<Listener> {
  const server = net.createServer((socket) => {
    tune(socket, options);
    server.maxConnections = options.socketsMax;
    if (gate.nativeSockets >= options.socketsMax) socket.destroy();
    else gate.take(socket);
  });
  const bound = await startListening(server, address, options);
  return {
    kind: 'tls',
    address: bound,
    close: () => {
      // `server.close` would wait until all connections are closed. This function must not wait for that.
      server.close();
      gate.close();
      return Promise.resolve();
    },
  };
}

/** The options of `tls.connect` that check the certificate of the peer. */
export function peerCheckOf(context: TlsContext, address: Address): ConnectionOptions {
  return {
    secureContext: context.secureContext,
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
    ...('host' in address && context.naming?.(address.host)),
  };
}

/** {@link connect} under TLS. The peer's certificate is checked as described in tls-context.ts. */
export function connectUnderTls(
  address: Address,
  handler: ConnectionHandler,
  opened: (connection: Connection) => void,
  context: TlsContext,
): void {
  if (nativeNetwork()?.tlsConnector.connect(address, handler, opened, context) === true) return;
  // `onread` is in Node's documentation of tls.connect, but not in its types.
  const options: ConnectionOptions & Pick<net.SocketConstructorOpts, 'onread'> = {
    ...toNodeAddress(address),
    lookup: lookupOf(address),
    ...peerCheckOf(context, address),
    onread: {
      buffer: readBuffer,
      callback: (count, buffer) => {
        handler.received(asBuffer(buffer), 0, count);
        return true;
      },
    },
  };
  const socket = tls.connect(options);
  const giveUp = (): void => void socket.destroy(new Error('the TLS handshake takes too long'));
  socket.setTimeout(HANDSHAKE_MS_MAX, giveUp);
  awaitOpening(socket, 'secureConnect', handler, () => {
    socket.setTimeout(0);
    socket.off('timeout', giveUp);
    const connection = new TlsConnection(socket);
    connection.attach(handler);
    opened(connection);
  });
}

function endsOf({ remoteAddress, remotePort, localAddress, localPort }: net.Socket): string {
  return `${hostAndPort(remoteAddress, remotePort)} ${hostAndPort(localAddress, localPort)}`;
}

function hasCertificate(socket: tls.TLSSocket): boolean {
  return socket.getPeerX509Certificate() !== undefined;
}
