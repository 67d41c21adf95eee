/**
 * NativeTlsConnector: opens connections under TLS over the addons. It checks the chain of the peer's certificate, but not
 * its name. So it takes only the contexts for other nodes (see tls-context.ts), and leaves all others to node:tls.
 */
import type { SecureContext } from 'node:tls';
import { realTimers } from '../../base';
import type { Address, Connection, ConnectionHandler } from '../connection';
import { NODE_CLIENT_OPTIONS, type TlsContext } from '../tls-context';
import type { NativeConnection } from './connection';
import type { NativeNetwork } from './network';
import { contextOf } from './tls-addon';
import { HANDSHAKE_MS_MAX, HUNG_UP, NativeTlsConnection } from './tls-connection';

/** The addon's context lives as long as this object, which an attempt to connect keeps. */
interface NativeContext {
  readonly id: number;
}

export class NativeTlsConnector {
  private readonly contexts = new WeakMap<SecureContext, NativeContext | null>();
  private readonly unused = new FinalizationRegistry<number>((id) => this.network.tlsCodec.addon.free(id));

  constructor(private readonly network: NativeNetwork) {}

  /** Returns false, and does nothing, if it cannot use this context. */
  connect(
    address: Address,
    handler: ConnectionHandler,
    opened: (connection: Connection) => void,
    tls: TlsContext,
  ): boolean {
    const context = tls.naming === undefined ? this.contextFor(tls.secureContext) : null;
    if (context === null) return false;
    this.network.connect(
      address,
      handler,
      (socket) => this.shakeHands(context, socket, handler, opened),
      HANDSHAKE_MS_MAX,
    );
    return true;
  }

  private shakeHands(
    context: NativeContext,
    socket: NativeConnection,
    handler: ConnectionHandler,
    opened: (connection: Connection) => void,
  ): void {
    const codec = this.network.tlsCodec;
    const cancelTimeout = realTimers.after(HANDSHAKE_MS_MAX, () => connection.abort('handshake timeout'));
    const connection: NativeTlsConnection = new NativeTlsConnection(codec, codec.addon.open(context.id), socket, {
      succeeded() {
        cancelTimeout();
        opened(connection);
        return handler;
      },
      closed(reason) {
        cancelTimeout();
        if (reason === HUNG_UP) handler.closed(new Error('the peer has hung up before secure TLS was established'));
        else if (reason !== null) handler.closed(new Error(`TLS: ${reason}`));
      },
    });
    connection.greet();
  }

  private contextFor(secureContext: SecureContext): NativeContext | null {
    if (!this.contexts.has(secureContext)) this.contexts.set(secureContext, this.createContext(secureContext));
    return this.contexts.get(secureContext)!;
  }

  private createContext(secureContext: SecureContext): NativeContext | null {
    const options = NODE_CLIENT_OPTIONS.get(secureContext);
    if (options === undefined) return null;
    try {
      const context = { id: contextOf(this.network.tlsCodec.addon, { options, clientCertificates: 'no' }) };
      this.unused.register(context, context.id);
      return context;
    } catch {
      // This Node does not share its OpenSSL, or the addon cannot use these settings.
      return null;
    }
  }
}
