/**
 * NativeTlsAcceptor: takes over the sockets of a TlsGate, and limits the time of their handshakes.
 *
 * It refuses a socket if the addon cannot be loaded or cannot use the context. Then the gate uses node:tls.
 */
import type * as net from 'node:net';
import { realTimers } from '../../base';
import type { ServerTls, TlsGateEvents } from '../tls-context';
import type { NativeConnection } from './connection';
import type { NativeNetwork } from './network';
import { contextOf, FAILED } from './tls-addon';
import { NativeTlsConnection, type TlsCodec } from './tls-connection';

export class NativeTlsAcceptor {
  /** Open sockets, during and after their handshake. */
  sockets = 0;
  /** The addon's context for `settings`, created for the first socket. FAILED if there can be none. */
  private context: number | null = null;
  private readonly handshakes = new Set<NativeTlsConnection>();

  constructor(
    private readonly network: NativeNetwork,
    private settings: ServerTls,
    private readonly events: TlsGateEvents,
    private readonly handshakeMsMax: number,
  ) {}

  renew(settings: ServerTls): void {
    this.settings = settings;
    this.freeContext();
  }

  /** Returns false, and leaves the socket as it is, if it refuses it. */
  take(socket: net.Socket): boolean {
    const context = (this.context ??= this.createContext());
    if (context === FAILED) return false;
    const codec = this.network.tlsCodec;
    const session = codec.addon.open(context);
    if (session === FAILED) return false;
    const connection = this.network.connectionOf(socket, null);
    if (connection === null) codec.addon.free(session);
    else this.beginHandshake(codec, session, connection);
    return true;
  }

  /** Aborts the handshakes in progress. Open connections stay. */
  close(): void {
    for (const connection of this.handshakes) connection.destroy();
    this.freeContext();
  }

  private beginHandshake(codec: TlsCodec, session: number, socket: NativeConnection): void {
    const cancelTimeout = realTimers.after(this.handshakeMsMax, () => connection.abort('TLS handshake timeout'));
    const endHandshake = (): void => {
      cancelTimeout();
      this.handshakes.delete(connection);
    };
    const connection: NativeTlsConnection = new NativeTlsConnection(codec, session, socket, {
      succeeded: () => {
        endHandshake();
        return this.events.accept(connection);
      },
      closed: (reason) => {
        endHandshake();
        this.sockets--;
        if (reason !== null) this.events.failed(socket.remoteAddress, reason);
      },
    });
    this.handshakes.add(connection);
    this.sockets++;
  }

  private createContext(): number {
    try {
      return contextOf(this.network.tlsCodec.addon, this.settings);
    } catch (error) {
      this.events.fellBack?.((error as Error).message.split('\n')[0]);
      return FAILED;
    }
  }

  private freeContext(): void {
    if (this.context !== null && this.context !== FAILED) this.network.tlsCodec.addon.free(this.context);
    this.context = null;
  }
}
