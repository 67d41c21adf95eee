/**
 * PeerSockets: the transport of connections between config servers: TCP, or TLS over it. Tests use one in memory.
 *
 * With TLS, each side presents the certificate from its settings. If `tls-auth-clients` is yes, the other side must
 * present one too. Then only peers with a certificate of the same authority reach the handshake, and no secret is
 * needed to keep unknown clients out.
 */
import type { World } from '../../base';
import {
  listenForTls,
  networkOf,
  reloadingClientTls,
  rememberNames,
  reloadServerTls,
  serverTls,
  TlsGate,
  type Address,
  type Connection,
  type ConnectionHandler,
  type Listener,
  type Network,
  type TlsSettings,
} from '../../net';

export interface PeerSockets {
  /** Whether both sides must have a certificate of the authority. */
  readonly requireCertificates: boolean;
  /** Like `connect` of net: a failure is reported to the handler's `closed`. */
  connect(address: Address, handler: ConnectionHandler, opened: (connection: Connection) => void): void;
  /** Rejects with LISTEN_FAILED. */
  listen(address: Address, accept: (connection: Connection) => ConnectionHandler): Promise<Listener>;
}

/** Limit of open sockets of a TLS port: enough for all peers, and some during their TLS handshake. */
const TLS_SOCKETS_MAX = 512;

/**
 * Sockets of the operating system.
 * @param tls null for plain TCP; its files are read at once
 * @throws CacheError BAD_SETTING if a file is invalid
 */
export function peerSockets(world: World, tls: TlsSettings | null): PeerSockets {
  const network = networkOf(world);
  const { listen } = network;
  // A peer proves who it is, so an old address can do no harm.
  const connect: Network['connect'] = (address, ...rest) => {
    rememberNames(network, [address]);
    network.connect(address, ...rest);
  };
  if (tls === null) {
    return { requireCertificates: false, connect, listen: (address, accept) => listen(address, {}, accept) };
  }
  const ours = serverTls(tls);
  const theirs = reloadingClientTls(world, tls);
  return {
    requireCertificates: ours.clientCertificates === 'yes',
    connect: (address, handler, opened) => connect(address, handler, opened, theirs),
    async listen(address, accept) {
      const failed = (peer: string, reason: string): void =>
        world.log('verbose', `Error accepting a connection of a config server: ${reason} (addr=${peer})`);
      const gate = new TlsGate(ours, { accept, failed });
      const listener = await listenForTls(address, { socketsMax: TLS_SOCKETS_MAX }, gate);
      const stopReload = reloadServerTls(world, tls, gate, ours);
      return {
        ...listener,
        close() {
          stopReload();
          return listener.close();
        },
      };
    },
  };
}
