/**
 * Data nodes and real redis-servers as masters and replicas of each other, on this machine.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { realTimers, realWorld } from '../../../src/base';
import { Client } from '../../../src/net';
import type { Reply } from '../../../src/resp';
import { DataNode } from '../../../src/nodes/server/data-node';
import { serverSettings } from '../../../src/nodes/server/settings';
import { freePort } from '../../harness/ports';
import { RedisProcess } from '../../harness/redis';
import { until } from '../../harness/until';

const HOST = '127.0.0.1';

/** A server that can be a master or a replica. */
export interface Peer {
  readonly port: number;
  say(...words: (string | Buffer)[]): Promise<Reply>;
  stop(): Promise<void>;
}

/** The value of a field of INFO. */
export async function infoOf(peer: Peer, field: string): Promise<string> {
  const text = String(await peer.say('INFO', 'all'));
  return new RegExp(`^${field}:(.*?)\r?$`, 'm').exec(text)?.[1] ?? '';
}

/** Makes `replica` a replica of `master`, and waits until they are connected. */
export async function follow(replica: Peer, master: Peer): Promise<void> {
  await replica.say('REPLICAOF', HOST, String(master.port));
  await untilLinked(replica);
}

export async function untilLinked(replica: Peer): Promise<void> {
  await until('the link', async () => (await infoOf(replica, 'master_link_status')) === 'up');
}

/** Waits until a replica has reached the offset of its master. Then both must have the same data. */
export async function untilEqual(master: Peer, replica: Peer): Promise<void> {
  await until('the same offset', async () => {
    const offset = await infoOf(master, 'master_repl_offset');
    return (
      (await infoOf(replica, 'master_repl_offset')) === offset &&
      (await infoOf(replica, 'master_link_status')) === 'up' &&
      (await infoOf(master, 'master_repl_offset')) === offset
    );
  });
}

export async function digestOf(peer: Peer): Promise<string> {
  return String(await peer.say('DEBUG', 'DIGEST'));
}

/** A data node in this process, with its own directory and port. */
export class OwnPeer implements Peer {
  readonly log: string[] = [];

  private constructor(
    readonly node: DataNode,
    readonly port: number,
    readonly directory: string,
    private readonly client: Client,
    log: string[],
  ) {
    this.log = log;
  }

  static async start(
    settings: Readonly<Record<string, string>> = {},
    directory = mkdtempSync(join(tmpdir(), 'slotcache-replica-')),
    world = realWorld(),
  ): Promise<OwnPeer> {
    const table = serverSettings();
    const port = Number(settings['port'] ?? freePort());
    const log: string[] = [];
    table.assign({
      save: '',
      port: String(port),
      bind: HOST,
      dir: directory,
      'enable-debug-command': 'yes',
      'repl-diskless-sync-delay': '0',
      ...settings,
    });
    const node = new DataNode({ ...world, log: (_level, message) => void log.push(message) }, table);
    await node.start();
    const client = await Client.connect({ host: HOST, port }, realTimers);
    return new OwnPeer(node, port, directory, client, log);
  }

  say(...words: (string | Buffer)[]): Promise<Reply> {
    return this.client.command(...words);
  }

  /** Stops the node, and removes its directory unless it is still needed. */
  async stop(keepsDirectory = false): Promise<void> {
    await this.client.close();
    await this.node.stop();
    if (!keepsDirectory) rmSync(this.directory, { recursive: true, force: true });
  }
}

/** A real redis-server with its own directory. */
export class RedisPeer implements Peer {
  private constructor(
    readonly port: number,
    readonly directory: string,
    private readonly server: RedisProcess,
    private client: Client,
  ) {}

  static async start(
    settings: readonly string[] = [],
    port = freePort(),
    directory?: string,
    program = 'redis-server',
  ): Promise<RedisPeer> {
    // The caller knows whether another version has this setting.
    const debug = program === 'redis-server' ? ['--enable-debug-command', 'yes'] : [];
    const server = await RedisProcess.start(['--repl-diskless-sync-delay', '0', ...debug, ...settings], {
      program,
      port,
      directory,
    });
    const client = await Client.connect({ host: HOST, port }, realTimers);
    return new RedisPeer(port, server.directory, server, client);
  }

  say(...words: (string | Buffer)[]): Promise<Reply> {
    return this.client.command(...words);
  }

  /** Connects again. A config server disconnects the clients of a stock server whose role it changes. */
  async reconnect(): Promise<void> {
    await this.client.close();
    this.client = await Client.connect({ host: HOST, port: this.port }, realTimers);
  }

  async stop(keepsDirectory = false, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    await this.client.close();
    await this.server.end(signal);
    if (!keepsDirectory) rmSync(this.directory, { recursive: true, force: true });
  }
}

const peersToStop: Peer[] = [];

/** Registers a peer for `stopAll`, which stops the last one first. */
export function stopLater<T extends Peer>(peer: T): T {
  peersToStop.push(peer);
  return peer;
}

/** Must be called after each test. */
export async function stopAll(): Promise<void> {
  for (const peer of peersToStop.splice(0).reverse()) await peer.stop();
}
