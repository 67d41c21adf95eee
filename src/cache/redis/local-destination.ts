/**
 * LocalDestination: the local server of a project. The clients only reconnect, so this keeps one idle connection, and starts the
 * server again when that closes.
 */
import type { Socket } from 'node:net';
import { CacheError, realTimers, sleep } from '../../base';
import type { Client, Network } from '../../net';
import { connectTo } from '../../parts/external/connect';
import { LocalServer } from '../local-server';
import { warningsOf } from '../options';
import type { Place } from '../place';
import { quietNetwork, withinAwake } from '../remote';
import type { Destination } from './destination';
import type { Passage } from './passage';
import { Watch } from './watch';

const GREETING_MS_MAX = 10_000;
const LOADING_POLL_MS = 50;
const RESTART_MS = 1000;

export class LocalDestination implements Destination {
  readonly database = 0;
  readonly login = null;
  readonly local: LocalServer;
  private readonly report = warningsOf('Redis cannot be reached');
  private socket: Socket | null = null;
  private readonly watch: Watch;
  private isClosed = false;

  constructor(place: Place) {
    this.local = new LocalServer({ ...place, name: null });
    const { server } = this.local;
    this.watch = new Watch({ address: server.address, logIn: (network) => connectTo(server, {}, network) });
  }

  open(): Promise<void> {
    return this.local.reach(async () => {
      if (this.isClosed) return;
      await this.greet(quietNetwork((socket) => (this.socket = socket)));
      this.socket!.once('close', this.restart);
    });
  }

  connect(passage: Passage): Promise<void> {
    return this.local.reach(() => passage.dial((network) => this.greet(network), this.watch));
  }

  close(): void {
    this.isClosed = true;
    this.socket?.destroy();
  }

  private readonly restart = (): void => {
    if (this.isClosed) return;
    this.open().catch((error: Error) => {
      this.report(error);
      realTimers.after(RESTART_MS, this.restart);
    });
  };

  /** The server accepts connections while it loads its files, but not all clients wait for the end of that. */
  private async greet(network: Network): Promise<Client> {
    const client = await connectTo(this.local.server, {}, network);
    const ping = () =>
      withinAwake(GREETING_MS_MAX, 'the local server', client.pipeline([['PING']])).catch((cause: CacheError) => {
        if (cause.code === 'TIMEOUT') throw cause;
        throw new CacheError('CONNECT_FAILED', `the local server does not answer: ${cause.message}`, { cause });
      });
    while (/LOADING/.test(String(await ping()))) await sleep(realTimers, LOADING_POLL_MS);
    return client;
  }
}
