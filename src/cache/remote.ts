/**
 * Remote: a server that somebody else runs, at a URL or behind Sentinels, and how to connect to it.
 *
 * The Sentinels are asked before each connection, one at a time. Each attempt begins with another one, so a Sentinel that is cut off
 * and names a former master cannot keep a client for itself.
 */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { CacheError, demand, ignore, pause, realClock, realTimers, within } from '../base';
import { addressText, NO_CONNECTION, peerCheckOf, systemNetwork } from '../net';
import type { Client, Network, TcpAddress } from '../net';
import { connectTo, parseUrl, type ConnectOptions, type ServerUrl } from '../parts/external/connect';

const READ_BYTES = 65_536;
/** For so long, a connection waits for the Sentinels to name a master that answers. */
const FAILOVER_MS_MAX = 10_000;
const ASK_AGAIN_MS = 100;

/** Takes SLOTCACHE_URL, or else the variables that `slotcache url --sentinel` prints. @throws CacheError BAD_SETTING */
export function urlOfEnvironment(): string | undefined {
  const {
    CACHE_MASTER_NAME,
    CACHE_PASSWORD = '',
    CACHE_SENTINELS,
    CACHE_TLS,
    CACHE_USER = '',
    SLOTCACHE_URL,
  } = process.env;
  if (SLOTCACHE_URL) return SLOTCACHE_URL;
  if (!CACHE_SENTINELS && !CACHE_MASTER_NAME) return undefined;
  demand(
    /^[\w.:[\]-]+:\d+( *, *[\w.:[\]-]+:\d+)*$/.test(CACHE_SENTINELS?.trim() ?? '') && !!CACHE_MASTER_NAME,
    "set both CACHE_SENTINELS, such as a:6385,b:6385,c:6385, and CACHE_MASTER_NAME, as 'slotcache url --sentinel' prints them",
  );
  demand(!CACHE_TLS || ['yes', 'no'].includes(CACHE_TLS), 'CACHE_TLS must be yes or no');
  const scheme = CACHE_TLS === 'yes' ? 'rediss' : 'redis';
  // The database at the end keeps a name of digits from being taken for one.
  return `${scheme}+sentinel://${encodeURIComponent(CACHE_USER)}:${encodeURIComponent(CACHE_PASSWORD)}@${CACHE_SENTINELS}/${encodeURIComponent(CACHE_MASTER_NAME!)}/0`;
}

export class Remote {
  /** With Sentinels, its address is that of the last master that they have named. */
  server: ServerUrl;
  /** Null for a URL without Sentinels. */
  readonly masterName: string | null;
  readonly sentinels: readonly TcpAddress[];
  private questions = 0;

  /** @throws CacheError BAD_SETTING */
  constructor(
    url: string,
    private readonly options: { readonly tls?: ConnectOptions['tls'] | undefined; readonly timeoutMs: number },
  ) {
    const { masterName, sentinels, server } = parseUrl(url);
    this.server = server;
    this.masterName = masterName;
    this.sentinels = sentinels;
  }

  /** Calls `connect` until it reaches the master. It gives up at once if no Sentinel answers, or if the login is refused. */
  async reach<Result>(connect: () => Promise<Result>): Promise<Result> {
    if (this.masterName === null) return connect();
    for (const endMs = realClock.monotonicMs() + FAILOVER_MS_MAX; ;) {
      const address = await this.findMaster();
      try {
        if (address === null) throw new CacheError('CONNECT_FAILED', `no Sentinel names a master ${this.masterName}`);
        this.server = { ...this.server, address };
        return await connect();
      } catch (error) {
        if (!isOutage(error as CacheError) || realClock.monotonicMs() > endMs) throw error;
      }
      await pause(realTimers, ASK_AGAIN_MS);
    }
  }

  /** Resolves with the server if it takes the login and answers. */
  async ping(server: ServerUrl): Promise<ServerUrl> {
    const [reply] = await this.visit(server, (client) => client.pipeline([['PING']]));
    if (reply instanceof CacheError && reply.message.startsWith('NOAUTH')) throw reply;
    return server;
  }

  private async findMaster(): Promise<TcpAddress | null> {
    const { sentinels } = this;
    const errors: CacheError[] = [];
    for (let left = sentinels.length; left > 0; left--) {
      const sentinel = sentinels[this.questions++ % sentinels.length];
      const master = await this.ask(sentinel).catch((error: CacheError) => void errors.push(error));
      if (master) return master;
    }
    if (errors.length < sentinels.length) return null;
    throw errors.find((error) => !isOutage(error)) ?? errors[0];
  }

  private async ask(address: TcpAddress): Promise<TcpAddress | null> {
    const { password, user } = this.server;
    const login = user + password === '' ? [] : [['AUTH', ...(user === '' ? [] : [user]), password]];
    const question = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', this.masterName!];
    const sentinel = { ...this.server, address, database: 0, user: '', password: '' };
    const replies = await this.visit(sentinel, (client) => client.pipeline([...login, question]));
    const answer = replies.at(-1);
    // A Sentinel of Redis may have no password although its master has one, so a refused login only counts with its effect.
    if (answer instanceof CacheError) throw replies.find((reply) => reply instanceof CacheError)!;
    return Array.isArray(answer) ? { host: String(answer[0]), port: Number(answer[1]) } : null;
  }

  /** Does some work over a connection of its own, within `timeoutMs`. */
  private async visit<Result>(server: ServerUrl, work: (client: Client) => Promise<Result>): Promise<Result> {
    const { timeoutMs, tls } = this.options;
    let socket: Socket | undefined;
    const network = quietNetwork((opened) => (socket = opened));
    const done = connectTo(server, { timeoutMs, ...(tls && { tls }) }, network).then(work);
    return within(realTimers, timeoutMs, addressText(server.address), done).finally(() => socket?.destroy());
  }
}

/** A certificate or a login that is refused is a mistake, not an outage. */
export function isOutage({ cause, code }: CacheError): boolean {
  const isRefused = /CERT|^ERR_(SSL|TLS)|^UNABLE_TO/.test((cause as NodeJS.ErrnoException | null)?.code ?? '');
  return code === 'TIMEOUT' || code === 'CLOSED' || (code === 'CONNECT_FAILED' && !isRefused);
}

export function keepingAlive<Result>(work: Promise<Result>): Promise<Result> {
  return work.finally(realTimers.after(2 ** 30, ignore, true));
}

/** Its sockets do not keep the process alive. The transports of the daemons can neither do that nor give up an attempt to connect. */
export function quietNetwork(created: (socket: Socket) => void): Network {
  const open: Network['connect'] = (address, handler, opened, tls) => {
    const callback = (length: number, buffer: Uint8Array): boolean => {
      handler.received(buffer, 0, length);
      return true;
    };
    const options = { ...address, onread: { buffer: Buffer.allocUnsafeSlow(READ_BYTES), callback } };
    const socket = tls ? connectTls({ ...options, ...peerCheckOf(tls, address) }) : connect(options);
    let cause: Error | null = null;
    const write = (bytes: Uint8Array): boolean => {
      socket.write(Buffer.from(bytes));
      return true;
    };
    socket
      .unref()
      .setNoDelay()
      .once(tls ? 'secureConnect' : 'connect', () =>
        opened({ ...NO_CONNECTION, write, destroy: () => socket.destroy() }),
      )
      .on('error', (error) => (cause = error))
      .on('close', () => handler.closed(cause));
    created(socket);
  };
  return { ...systemNetwork, connect: open };
}
