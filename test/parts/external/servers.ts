/**
 * Real external servers of each kind: the newest installed Redis, or else the one on the PATH. `stopAll` stops them.
 */
import { CLUSTER_SLOT_COUNT } from '../../../src/parts/external';
import { connectTo } from '../../harness/daemon';
import { installedPeers } from '../../compatibility/peers/installed';
import { freePort } from '../../harness/ports';
import { RedisProcess } from '../../harness/redis';
import { until } from '../../harness/until';
import { RedisPeer, stopLater, type Peer } from '../../nodes/server/replicas';

const HOST = '127.0.0.1';

export const NEWEST_REDIS =
  installedPeers()
    .filter(({ name }) => name.startsWith('redis'))
    .sort((a, b) => b.level - a.level)[0]?.server ?? 'redis-server';

/** The settings of a server that lacks these commands. */
export const without = (...commands: string[]) => commands.flatMap((name) => ['--rename-command', name, '']);

/** What the documents of cloud services say that they refuse. */
export const CLOUDS = {
  ElastiCache: without('PSYNC', 'SYNC', 'CONFIG'),
  Memorystore: without('PSYNC', 'SYNC', 'CONFIG', 'CLIENT'),
  Tencent: without('PSYNC', 'SYNC', 'HELLO'),
  Tair: without('PSYNC', 'SYNC', 'CONFIG', 'CLIENT', 'HELLO'),
};

export interface ServerOptions {
  readonly settings?: readonly string[];
  readonly password?: string;
  readonly program?: string;
}

export async function startRedis({ password, program = NEWEST_REDIS, settings = [] }: ServerOptions = {}) {
  const secrets = password === undefined ? [] : ['--requirepass', password, '--masterauth', password];
  const all = ['--enable-debug-command', 'yes', ...secrets, ...settings];
  const peer = stopLater(await RedisPeer.start(all, undefined, undefined, program));
  if (password !== undefined) await peer.say('AUTH', password);
  return peer;
}

const says = async (peer: Peer, line: string, text: string) =>
  String(await peer.say(...line.split(' '))).includes(text);

export class RedisCluster {
  readonly masters: RedisPeer[] = [];
  /** The replica of the master with the same index, if it has one. */
  readonly replicas: (RedisPeer | undefined)[] = [];
  private readonly nodes = new Map<RedisPeer, { id: string; busPort: number }>();

  private constructor(private readonly options: ServerOptions) {}

  /** Starts three masters. The first `replicas` of them get a replica. */
  static async start({ replicas = 0, ...options }: ServerOptions & { replicas?: number } = {}) {
    const cluster = new RedisCluster(options);
    for (let i = 0; i < 3; i++) {
      const [from, end] = [i, i + 1].map((n) => Math.round((n * CLUSTER_SLOT_COUNT) / 3));
      cluster.masters.push(await cluster.addNode());
      await cluster.masters[i].say('CLUSTER', 'ADDSLOTSRANGE', `${from}`, `${end - 1}`);
    }
    for (let i = 0; i < replicas; i++) cluster.replicas.push(await cluster.addNode());
    await cluster.settled();
    for (const [i, replica] of cluster.replicas.entries())
      await replica!.say('CLUSTER', 'REPLICATE', cluster.idOf(cluster.masters[i]));
    for (const [i, replica] of cluster.replicas.entries()) {
      await until('replication', () => says(replica!, 'INFO replication', 'master_link_status:up'));
      await cluster.allSay('CLUSTER NODES', `slave ${cluster.idOf(cluster.masters[i])}`);
    }
    return cluster;
  }

  get port(): number {
    return this.masters[0].port;
  }

  idOf(node: RedisPeer): string {
    return this.nodes.get(node)!.id;
  }

  /** Sends a command with keys, and follows redirections. */
  async say(...words: (string | Buffer)[]) {
    for (let node = this.masters[0], isAsking = false; ;) {
      try {
        if (isAsking) void node.say('ASKING');
        return await node.say(...words);
      } catch (error) {
        const found = /^(MOVED|ASK) \d+ .*:(\d+)$/.exec((error as Error).message);
        const next = [...this.nodes.keys()].find(({ port }) => port === Number(found?.[2]));
        if (next === undefined) throw error;
        node = next;
        isAsking = found![1] === 'ASK';
      }
    }
  }

  /** Adds a master without slots. */
  async addMaster(): Promise<RedisPeer> {
    this.masters.push(await this.addNode());
    await this.settled();
    return this.masters.at(-1)!;
  }

  /** Moves a slot key by key, as redis-cli does. `between` runs after each batch of keys. */
  async moveSlot(slot: number, to: RedisPeer, { batch = 10, between = async () => {} } = {}): Promise<void> {
    const ranges = (await to.say('CLUSTER', 'SLOTS')) as [number, number, [string, number]][];
    const [, , [, port]] = ranges.find(([first, last]) => first <= slot && slot <= last)!;
    const from = this.masters.find((master) => master.port === port)!;
    if (from === to) return;
    const login = this.options.password === undefined ? [] : ['AUTH', this.options.password];
    await to.say('CLUSTER', 'SETSLOT', `${slot}`, 'IMPORTING', this.idOf(from));
    await from.say('CLUSTER', 'SETSLOT', `${slot}`, 'MIGRATING', this.idOf(to));
    for (;;) {
      const keys = (await from.say('CLUSTER', 'GETKEYSINSLOT', `${slot}`, `${batch}`)) as string[];
      if (keys.length === 0) break;
      await from.say('MIGRATE', HOST, `${to.port}`, '', '0', '10000', ...login, 'KEYS', ...keys);
      await between();
    }
    for (const master of new Set([to, from, ...this.masters]))
      await master.say('CLUSTER', 'SETSLOT', `${slot}`, 'NODE', this.idOf(to));
  }

  /** Promotes the replica of a master. `planned` loses no write, and the master becomes the replica. */
  async failOver(index: number, how: 'planned' | 'kill'): Promise<void> {
    const master = this.masters[index];
    const replica = this.replicas[index]!;
    if (how === 'kill') {
      this.nodes.delete(master);
      await master.stop();
    }
    // TAKEOVER spares the wait for the node timeout, which must be long on a loaded machine.
    await replica.say('CLUSTER', 'FAILOVER', ...(how === 'kill' ? ['TAKEOVER'] : []));
    this.masters[index] = replica;
    this.replicas[index] = how === 'kill' ? undefined : master;
    const owns = async (node: Peer) =>
      ((await node.say('CLUSTER', 'SLOTS')) as number[][][]).some((range) => range[2][1] === replica.port);
    for (const node of this.nodes.keys()) await until('the failover', () => owns(node));
  }

  async stop(): Promise<void> {
    for (const node of this.nodes.keys()) await node.stop();
  }

  private async addNode(): Promise<RedisPeer> {
    const busPort = freePort();
    const own = `--cluster-enabled yes --cluster-port ${busPort} --cluster-node-timeout 4000`.split(' ');
    const node = await startRedis({ ...this.options, settings: [...own, ...(this.options.settings ?? [])] });
    await node.say('CLUSTER', 'SET-CONFIG-EPOCH', `${this.nodes.size + 1}`);
    for (const [other, known] of this.nodes)
      await node.say('CLUSTER', 'MEET', HOST, `${other.port}`, `${known.busPort}`);
    this.nodes.set(node, { id: String(await node.say('CLUSTER', 'MYID')), busPort });
    return node;
  }

  private async settled(): Promise<void> {
    for (const { id } of this.nodes.values()) await this.allSay('CLUSTER NODES', id);
    await this.allSay('CLUSTER INFO', 'cluster_state:ok');
  }

  private async allSay(line: string, text: string): Promise<void> {
    for (const node of this.nodes.keys()) await until(text, () => says(node, line, text));
  }
}

/** A master, its replica, and Sentinels that know the master as `shop`. */
export async function startSentinels(given: ServerOptions & { count?: number; sentinelPassword?: string } = {}) {
  const { count = 1, password, program = NEWEST_REDIS, sentinelPassword, settings = [] } = given;
  const master = await startRedis(given);
  const replica = await startRedis({ ...given, settings: [...settings, '--replicaof', HOST, `${master.port}`] });
  await until('replication', () => says(replica, 'INFO replication', 'master_link_status:up'));
  const lines = [`sentinel monitor shop ${HOST} ${master.port} 1`, 'sentinel down-after-milliseconds shop 5000'];
  if (password !== undefined) lines.push(`sentinel auth-pass shop ${password}`);
  const sentinels: Peer[] = [];
  while (sentinels.length < count) sentinels.push(await startSentinel(program, lines, sentinelPassword));
  for (const sentinel of sentinels) {
    await until('the replica', () => says(sentinel, 'SENTINEL REPLICAS shop', 'master-link-status,ok'));
    await until('the Sentinels', () => says(sentinel, 'SENTINEL MASTER shop', `num-other-sentinels,${count - 1}`));
  }

  /** Lets the last Sentinel promote the replica. Unless the master is killed, it goes on accepting writes for a while. */
  async function failOver(how: 'kill' | 'alive'): Promise<void> {
    const sentinel = sentinels.at(-1)!;
    if (how === 'kill') await master.stop();
    await sentinel.say('SENTINEL', 'FAILOVER', 'shop');
    await until('the failover', () => says(sentinel, 'SENTINEL GET-MASTER-ADDR-BY-NAME shop', `${replica.port}`));
    await replica.reconnect();
    if (password !== undefined) await replica.say('AUTH', password);
  }
  return { failOver, master, port: sentinels[0].port, replica, sentinels };
}

async function startSentinel(program: string, lines: readonly string[], password?: string): Promise<Peer> {
  const sentinel = await RedisProcess.sentinel([`requirepass "${password ?? ''}"`, ...lines], { program });
  const { port } = sentinel;
  const peer = stopLater<Peer>({ port, say: (...words) => client.command(...words), stop: () => sentinel.stop() });
  const client = await connectTo(port);
  if (password !== undefined) await client.command('AUTH', password);
  return peer;
}
