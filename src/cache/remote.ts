/**
 * Remote: a server that somebody else runs, at a URL or behind Sentinels, and how to connect to it.
 *
 * The Sentinels are asked before each connection. Each attempt begins with another one, so a Sentinel that is cut off
 * and names a former master cannot keep a client for itself.
 */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { CacheError, ignore, pause, realClock, realTimers } from '../base';
import { addressText, NO_CONNECTION, peerCheckOf, systemNetwork } from '../net';
import type { Client, Network, TcpAddress } from '../net';
import { connectTo, parseUrl, type ConnectOptions, type ServerUrl } from '../parts/external/connect';

const READ_BYTES = 65_536;
/** For so long, a connection waits for the Sentinels to name a master that answers. */
const FAILOVER_MS_MAX = 10_000;
const ASK_AGAIN_MS = 100;
/** If a Sentinel has not answered after this time, the next one is asked too. */
const ASK_NEXT_MS = 200;
const TICK_MS = 100;
export const NO_LIMIT_MS = 2 ** 30;

export class Remote {
  /** With Sentinels, its address is that of the last master that they have named. */
  server: ServerUrl;
  /** Null for a URL without Sentinels. */
  readonly masterName: string | null;
  readonly sentinels: readonly TcpAddress[];
  private questions = 0;
  private asking: Promise<TcpAddress | null> | null = null;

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

  /** Resolves with null if no Sentinel names one. Connections that are opened together share the question. */
  findMaster(): Promise<TcpAddress | null> {
    return (this.asking ??= this.askAll().finally(() => realTimers.after(ASK_AGAIN_MS, () => (this.asking = null))));
  }

  /** The next connection asks the Sentinels anew. */
  forgetMaster(): void {
    this.asking = null;
  }

  /** It has no login, because a Sentinel may refuse one that it does not need. `sentinelLogin` is sent instead. */
  sentinelAt(address: TcpAddress): ServerUrl {
    return { ...this.server, address, database: 0, user: '', password: '' };
  }

  get sentinelLogin(): string[][] {
    const { password, user } = this.server;
    return user + password === '' ? [] : [['AUTH', ...(user === '' ? [] : [user]), password]];
  }

  /** Does some work over a connection of its own, within a time. */
  async visit<Result>(
    server: ServerUrl,
    work: (client: Client) => Promise<Result>,
    timeoutMs = this.options.timeoutMs,
  ): Promise<Result> {
    let socket: Socket | undefined;
    const done = this.logIn(
      server,
      quietNetwork((opened) => (socket = opened)),
    ).then(work);
    return withinAwake(timeoutMs, addressText(server.address), done).finally(() => socket?.destroy());
  }

  /** It has no time limit. */
  logIn(server: ServerUrl, network: Network, more: ConnectOptions = {}): Promise<Client> {
    const { tls } = this.options;
    return connectTo(server, { ...more, timeoutMs: NO_LIMIT_MS, ...(tls && { tls }) }, network);
  }

  private async askAll(): Promise<TcpAddress | null> {
    const { sentinels } = this;
    const errors: CacheError[] = [];
    const { promise: named, resolve } = Promise.withResolvers<TcpAddress>();
    const answers: Promise<unknown>[] = [];
    for (let left = sentinels.length; left > 0; left--) {
      const answer = this.ask(sentinels[this.questions++ % sentinels.length]).then(
        (master) => void (master && resolve(master)),
        (error: CacheError) => void errors.push(error),
      );
      answers.push(answer);
      const waits = left > 1 ? [answer, pause(realTimers, ASK_NEXT_MS)] : [Promise.all(answers).then(ignore)];
      const master = await Promise.race([named, ...waits]);
      if (master) return master;
    }
    if (errors.length < sentinels.length) return null;
    throw errors.find((error) => !isOutage(error)) ?? errors[0];
  }

  private async ask(address: TcpAddress): Promise<TcpAddress | null> {
    const question = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', this.masterName!];
    const replies = await this.visit(this.sentinelAt(address), (client) =>
      client.pipeline([...this.sentinelLogin, question]),
    );
    const answer = replies.at(-1);
    // A Sentinel of Redis may have no password although its master has one, so a refused login only counts with its effect.
    if (answer instanceof CacheError) throw replies.find((reply) => reply instanceof CacheError)!;
    return Array.isArray(answer) ? { host: String(answer[0]), port: Number(answer[1]) } : null;
  }
}

/** As `within`, but a time in which the application has held the event loop counts as only one tick. */
export function withinAwake<Value>(limitMs: number, what: string, work: Promise<Value>): Promise<Value> {
  return new Promise((resolve, reject) => {
    let leftMs = limitMs;
    const cancel = realTimers.every(TICK_MS, () => {
      leftMs -= TICK_MS;
      if (leftMs > 0) return;
      cancel();
      reject(new CacheError('TIMEOUT', `${what} did not answer in time`));
    });
    work.then(resolve, reject).finally(cancel);
  });
}

/** A certificate or a login that is refused is a mistake, not an outage. */
export function isOutage({ cause, code }: CacheError): boolean {
  const isRefused = /CERT|^ERR_(SSL|TLS)|^UNABLE_TO/.test((cause as NodeJS.ErrnoException | null)?.code ?? '');
  return code === 'TIMEOUT' || code === 'CLOSED' || (code === 'CONNECT_FAILED' && !isRefused);
}

export function keepingAlive<Result>(work: Promise<Result>): Promise<Result> {
  return work.finally(realTimers.after(NO_LIMIT_MS, ignore, true));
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
