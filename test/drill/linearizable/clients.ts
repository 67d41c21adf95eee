/**
 * RecordingClient: an ioredis that records its calls in a history, one at a time.
 *
 * The library must not send a command again, because then it could run twice whatever the servers do. So the client closes
 * its connection after each error, and opens a new one. An impatient client does that also when a reply is late.
 */
import { Cluster, Redis } from 'ioredis';
import type { Random } from '../../../src/base';
import { addressOf } from '../../../src/net';
import { ReplyError, type Reply } from '../../../src/resp';
import { sleep, within } from '../../harness/until';
import { anyOf } from '../../sim/real-nodes/cluster';
import { followUpOf, ROLES, type Call, type History, type Role } from '../../sim/real-nodes/linearizable/history';
import type { Words } from '../../sim/real-nodes/script';

export type Way = 'usual name' | 'next proxy' | 'direct name' | 'cluster client';
type Connection = Redis | Cluster;

export interface Access {
  /** The clients ask them in this order. */
  sentinels: readonly string[];
  readonly password: string;
  /** The certificate of the data nodes' authority. */
  readonly ca: Buffer;
}

export const DATA_PORT = 7001;
const PROXY_PORT = 6380;
const CONNECT_MS_MAX = 3000;
const RECONNECT_MS = 20;
const PAUSE_MS_MAX: Record<Role, number> = { writer: 20, reader: 40, consumer: 20 };

export class RecordingClient {
  readonly calls: Call[] = [];
  private isStopped = false;
  private readonly ended: Promise<void>;

  constructor(
    private readonly access: Access,
    private readonly history: History,
    private readonly random: Random,
    readonly way: Way,
    readonly role: Role,
    readonly patienceMs: number,
  ) {
    this.ended = this.run();
  }

  /** When its writes were acknowledged. */
  get writtenMs(): number[] {
    return this.calls.filter(({ isAcknowledged, isRead }) => isAcknowledged && !isRead).map(({ endedMs }) => endedMs);
  }

  stop(): Promise<void> {
    this.isStopped = true;
    return this.ended;
  }

  private async run(): Promise<void> {
    for (let attempt = 0; !this.isStopped; attempt++) {
      const connection = open(this.access, this.way, attempt);
      const isOpen = await within(connection.connect(), CONNECT_MS_MAX).then(
        () => true,
        () => false,
      );
      if (isOpen) await this.work(connection);
      connection.disconnect();
      await sleep(RECONNECT_MS);
    }
  }

  private async work(connection: Connection): Promise<void> {
    const { calls, history, patienceMs, random, role } = this;
    const name = `a ${role} (${this.way}, ${patienceMs} ms)`;
    while (!this.isStopped && connection.status === 'ready') {
      const kind = followUpOf(calls.at(-1), calls.at(-2)) ?? anyOf(random, ROLES[role]);
      const call = history.begin(kind, name, performance.now());
      calls.push(call);
      const reply = await within(send(connection, call.commands), patienceMs).catch(replyOf);
      history.end(call, reply, performance.now());
      if (!call.isAcknowledged) return;
      await sleep(random.below(PAUSE_MS_MAX[role]));
    }
  }
}

/** Records the orders that it hears under the usual name. Returns what stops it. */
export function subscribe(access: Access, history: History): () => void {
  let connection: Connection;
  let isStopped = false;
  const listen = async (): Promise<void> => {
    while (!isStopped) {
      connection = open(access, 'usual name');
      connection.on('message', (_, text: string) => history.heard.add(Number(text.slice('value-'.length))));
      const ended = new Promise((resolve) => connection.once('end', resolve));
      await connection
        .connect()
        .then(() => connection.subscribe(history.channel))
        .then(() => ended)
        .catch(() => undefined);
      connection.disconnect();
      await sleep(RECONNECT_MS);
    }
  };
  void listen();
  return () => {
    isStopped = true;
    connection.disconnect();
  };
}

/** @param attempt the way `next proxy` takes another one for each */
export function open({ ca, password, sentinels }: Access, way: Way, attempt = 0): Connection {
  const addresses = sentinels.map((address) => addressOf(address));
  const options = { password, connectTimeout: 1000, disconnectTimeout: 500, autoResendUnfulfilledCommands: false };
  const once = { lazyConnect: true, enableOfflineQueue: false };
  if (way === 'next proxy') {
    const { host } = addresses[attempt % addresses.length];
    return new Redis({ ...options, ...once, host, port: PROXY_PORT, retryStrategy: () => null }).on(
      'error',
      () => undefined,
    );
  }
  const connection =
    way === 'cluster client'
      ? new Cluster(
          addresses.map(({ host }) => ({ host, port: DATA_PORT })),
          {
            ...once,
            clusterRetryStrategy: () => null,
            retryDelayOnFailover: 0,
            redisOptions: { ...options, tls: { ca } },
          },
        )
      : new Redis({
          ...options,
          ...once,
          sentinels: addresses,
          name: way === 'direct name' ? 'mymaster-direct' : 'mymaster',
          sentinelPassword: password,
          sentinelCommandTimeout: 1000,
          retryStrategy: () => null,
          sentinelRetryStrategy: () => null,
        });
  return connection.on('error', () => undefined) as Connection;
}

/** Sends one command, or one transaction. */
export async function send(connection: Connection, commands: readonly Words[]): Promise<Reply> {
  const calls = commands.map(([name, ...words]) => [String(name).toLowerCase(), ...words] as [string, ...Words]);
  if (calls.length === 1) return (await connection.call(calls[0][0], calls[0].slice(1))) as Reply;
  const results = await connection.multi(calls.slice(1, -1)).exec();
  return results!.map(([error, reply]) => (error === null ? (reply as Reply) : replyOf(error)));
}

/** Only an error of a server can say that a command has not run. */
function replyOf({ message, name }: Error): Reply {
  return new ReplyError(name === 'ReplyError' ? message : `CLOSED ${message}`);
}
