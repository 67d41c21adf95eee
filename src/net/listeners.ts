/**
 * Listeners: all ways to connect to a node. They are the addresses in its settings, the addresses that
 * a program adds, and connections in memory. They are closed together.
 *
 * `bind` has the same meaning as in Redis. It is a list of addresses: `*` is all of IPv4, `::*` is all
 * of IPv6, and an address that begins with "-" may be missing on this machine.
 */
import { lstatSync, unlinkSync } from 'node:fs';
import { CacheError, DAY_MS, type World } from '../base';
import { addressText, type Address, type Connection, type ConnectionHandler, type Listener } from './connection';
import type { ListenerSettings } from './listener-settings';
import { memoryPair, type MemoryEnd } from './memory';
import { PacedConnection } from './paced-connection';
import { socketsWithinOpenFiles } from './open-files';
import type { ListenOptions } from './sockets';
import { listenForTls, TlsGate } from './tls';
import { followTls, serverTls, withIdentity, type ServerTls } from './tls-context';
import { reloadServerTls, validityOf } from './tls-reload';
import type { TlsSettings } from './tls-settings';
import { connect, listen, networkOf } from './transport';
import { currentTransport } from './transport-choice';

/**
 * Sockets that a TLS port accepts beyond `maxclients`: a rejected client gets its error reply only
 * after the TLS handshake.
 */
const REFUSED_SOCKETS_MAX = 128;
const OWNER_ONLY = 0o700;
/** A certificate is due for renewal so long before its end. */
const RENEWAL_MS = 14 * DAY_MS;
/** One that a tool renews may be valid for only a day. It is due only in this last part of its time. */
const AUTOMATIC_RENEWAL_SHARE = 0.1;

type Ports = Pick<ListenerSettings['values'], 'port' | 'tls-port' | 'unixsocket'>;

export class Listeners {
  /** The files that the TLS port uses instead of those in the settings. */
  identity: Pick<TlsSettings, 'tls-cert-file' | 'tls-key-file'> | null = null;
  private listeners: Listener[] = [];
  /** Those that `add` has opened. */
  private readonly added = new Set<Listener>();
  private tlsGate: TlsGate | null = null;
  private stopTlsReload: (() => void) | null = null;
  private tlsSettings: ListenerSettings['values'] | null = null;
  private validity: (ReturnType<typeof validityOf> & { readonly of: string }) | null = null;
  private isClosed = false;
  private hasOpened = false;

  /** @param accept returns the handler of each new connection, whatever its transport is */
  constructor(
    private readonly world: World,
    readonly accept: (connection: Connection) => ConnectionHandler,
    /** How many connections the reserve has let in beyond `maxclients`. */
    private readonly insiders = (): number => 0,
  ) {}

  private readonly acceptSocket = (connection: Connection): ConnectionHandler => {
    if (connection.kernel === undefined) return this.accept(connection);
    const paced = new PacedConnection(connection, connection.kernel);
    paced.handler = this.accept(paced);
    return paced;
  };

  /**
   * Opens all listeners of the settings, and from then on applies changes of the TLS settings. If it
   * rejects, no listener stays open: LISTEN_FAILED if a required address cannot be opened, BAD_SETTING
   * if TLS is enabled and one of its files is unusable.
   * @param ports replace those of the settings
   */
  async open(settings: ListenerSettings, ports: Ports = settings.values): Promise<void> {
    const { values } = settings;
    const { bind } = values;
    const { port, unixsocket } = ports;
    const backlog = values['tcp-backlog'];
    const { insiders } = this;
    // These two are read for each connection, because CONFIG SET may change them.
    const options = {
      backlog,
      get keepAliveSeconds() {
        return values['tcp-keepalive'];
      },
      get socketsMax() {
        return socketsWithinOpenFiles(values.maxclients + insiders() + REFUSED_SOCKETS_MAX);
      },
    };
    const opened: Listener[] = [];
    try {
      if (port !== 0)
        await this.openEach(bind, opened, (host) =>
          networkOf(this.world).listen({ host, port }, options, this.acceptSocket),
        );
      if (unixsocket !== '' && !this.addresses.some((address) => addressText(address) === unixsocket)) {
        const mode = values.unixsocketperm || OWNER_ONLY;
        opened.push(await listenOnPath(unixsocket, { backlog, mode }, this.acceptSocket));
      }
      const tlsPort = ports['tls-port'];
      if (tlsPort !== 0) {
        const gate = (this.tlsGate ??= this.makeTlsGate(settings));
        await this.openEach(bind, opened, (host) => listenForTls({ host, port: tlsPort }, options, gate));
      }
    } catch (error) {
      await Promise.all(opened.map((listener) => listener.close()));
      throw error;
    }
    this.listeners.push(...opened);
    this.hasOpened = true;
  }

  /** From `open` to `close`. */
  get isOpen(): boolean {
    return this.hasOpened && !this.isClosed;
  }

  /** Follows a change of `port`, `tls-port` or `bind`. Open connections stay. Rejects as `open` does. */
  async reopen(settings: ListenerSettings, ports: Ports = settings.values): Promise<void> {
    const stays = (listener: Listener): boolean => listener.kind === 'unix' || this.added.has(listener);
    // The port is free at once. The promise may wait for open connections.
    for (const listener of this.listeners) if (!stays(listener)) void listener.close();
    this.listeners = this.listeners.filter(stays);
    await this.open(settings, ports);
    if (this.isClosed) await this.close();
  }

  /** Opens a listener at each address of `bind`. */
  private async openEach(
    bind: readonly string[],
    opened: Listener[],
    openAt: (host: string) => Promise<Listener>,
  ): Promise<void> {
    for (const each of bind) {
      const isOptional = each.startsWith('-');
      try {
        opened.push(await openAt(hostOf(isOptional ? each.slice(1) : each)));
      } catch (error) {
        if (!isOptional || isTaken(error)) throw error;
        this.world.log('verbose', (error as Error).message);
      }
    }
  }

  private makeTlsGate(settings: ListenerSettings): TlsGate {
    const failed = (peer: string, reason: string): void =>
      this.world.log('verbose', `Error accepting a client connection: ${reason} (addr=${peer})`);
    const fellBack = (reason: string): void =>
      this.world.log('notice', `The native transport cannot handle TLS: ${reason}; using node:tls`);
    const values = withIdentity(settings.values, this.identity);
    const first = serverTls(values);
    this.tlsSettings = values;
    const gate = new TlsGate(first, { accept: this.acceptSocket, failed, fellBack });
    this.stopTlsReload = reloadServerTls(this.world, values, gate, first);
    const renew = (context: ServerTls): void => {
      gate.renew(context);
      this.world.log('notice', 'TLS certificates and settings were reloaded; new connections use them');
    };
    followTls(settings, renew, this.identity);
    return gate;
  }

  /**
   * Listens on one more address; port 0 lets the system choose. Resolves with the real address, rejects
   * with LISTEN_FAILED.
   */
  async add(address: Address): Promise<Address> {
    const listener = await networkOf(this.world).listen(address, {}, this.acceptSocket);
    this.listeners.push(listener);
    this.added.add(listener);
    return listener.address;
  }

  /** Connects to this node in memory and returns the client's end. */
  connectInMemory(): MemoryEnd {
    const [client, server] = memoryPair(this.world.timers);
    server.attach(this.accept(server.connection));
    return client;
  }

  get addresses(): readonly Address[] {
    return this.listeners.map((listener) => listener.address);
  }

  /** When the certificate of the TLS port ends, and whether it must be renewed now; null without TLS. */
  get certificate(): { readonly endsAtMs: number; readonly isDue: boolean } | null {
    const pem = this.tlsGate?.certificate;
    if (pem === undefined) return null;
    if (this.validity?.of !== pem) this.validity = { ...validityOf(pem), of: pem };
    const { fromMs, untilMs } = this.validity;
    const isAutomatic = this.tlsSettings!['tls-auto-reload-interval'] > 0;
    const aheadMs = Math.min(RENEWAL_MS, isAutomatic ? AUTOMATIC_RENEWAL_SHARE * (untilMs - fromMs) : Infinity);
    return { endsAtMs: untilMs, isDue: this.world.clock.wallMs() > untilMs - aheadMs };
  }

  /** The listeners and their transport, as fields of the section "server" of INFO. */
  get infoFields(): Record<string, string> {
    const listeners = this.listeners.map((listener, i) => [`listener${i}`, listenerText(listener)] as const);
    return { ...Object.fromEntries(listeners), transport: currentTransport() };
  }

  /** Stops accepting connections. Open connections stay. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.stopTlsReload?.();
    await Promise.all(this.listeners.map((listener) => listener.close()));
  }
}

function listenerText({ kind, address }: Listener): string {
  return 'path' in address
    ? `name=${kind},bind=${address.path}`
    : `name=${kind},bind=${addressText(address).replace(/:\d+$/, '')},port=${address.port}`;
}

/**
 * Listens on a unix socket. If a killed server left its socket file, the file is removed; the file of
 * a running server is not.
 */
async function listenOnPath(
  path: string,
  options: ListenOptions,
  accept: (connection: Connection) => ConnectionHandler,
): Promise<Listener> {
  try {
    return await listen({ path }, options, accept);
  } catch (error) {
    if (!isTaken(error) || !lstatSync(path, { throwIfNoEntry: false })?.isSocket() || !(await isAbandoned(path)))
      throw error;
    unlinkSync(path);
    return listen({ path }, options, accept);
  }
}

function isAbandoned(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const closed = (error: NodeJS.ErrnoException | null): void => resolve(error?.code === 'ECONNREFUSED');
    connect({ path }, { received: () => undefined, closed }, (connection) => {
      resolve(false);
      connection.destroy();
    });
  });
}

/** Whether the address exists but another process uses it, or permission is missing. Such an error is never ignored. */
function isTaken(error: unknown): boolean {
  const code = error instanceof CacheError ? (error.cause as NodeJS.ErrnoException | undefined)?.code : undefined;
  return code === 'EADDRINUSE' || code === 'EACCES';
}

function hostOf(bind: string): string {
  if (bind === '*') return '0.0.0.0';
  if (bind === '::*') return '::';
  if (bind === '') throw new CacheError('BAD_SETTING', 'bind has an empty address');
  return bind;
}
