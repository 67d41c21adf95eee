/**
 * Scenarios in which the members of one group stop and return in unlucky orders, or do not return. No acknowledged key may
 * be missing while a copy of it exists, and the command that STATUS names must end each outage.
 */
import { rmSync, mkdirSync } from 'node:fs';
import { askOf, infoOf, type Node } from '../../harness/node';
import { insist, sleep } from '../../harness/until';
import { shuffled } from '../load';
import { type Cluster, type Fields, killAll, startAll, upTo } from '../../harness/cluster';
import type { Scenario, Trial } from './trial';

const KEY_COUNT = 5000;
const VALUE = 'v'.repeat(1000);
const REMEDY_MS_MAX = 5000;
const BUSY_MS_MAX = 30_000;
const SYNC_DELAY = ['--repl-diskless-sync-delay', '5'];
const AOF = ['--appendonly', 'yes'];
const ALWAYS = [...AOF, '--appendfsync', 'always'];
const NO_FILES = ['--save', ''];
const DELAYS_MS = [0, 0, 100, 500, 1500, 4000];

/** A cluster of one group, and the keys that it has acknowledged. */
class Store {
  private readonly acknowledged: string[] = [];
  private sent = 0;

  private constructor(
    private readonly trial: Trial,
    readonly cluster: Cluster,
  ) {}

  static async start(trial: Trial, members: number, flags: readonly string[]): Promise<Store> {
    const shape = { groups: [members], proxies: 1, serverFlags: [...SYNC_DELAY, ...flags] };
    const store = new Store(trial, await trial.startCluster(shape));
    await store.untilWritable();
    return store;
  }

  /** Sends new keys through the proxy, and returns how many were acknowledged. */
  async offer(count: number): Promise<number> {
    const client = await this.cluster.proxies[0].connect();
    const keys = upTo(count).map(() => `key:${++this.sent}`);
    const replies = await Promise.all(keys.map((key) => client.command('SET', key, VALUE).catch(() => null)));
    await client.close();
    const stored = keys.filter((_, i) => replies[i] === 'OK');
    this.acknowledged.push(...stored);
    return stored.length;
  }

  async write(): Promise<void> {
    this.trial.expect((await this.offer(KEY_COUNT)) === KEY_COUNT, 'writes were refused');
  }

  untilWritable(): Promise<unknown> {
    return insist('a write succeeds', async () => (await this.offer(1)) === 1);
  }

  /** Starts all that is stopped, and counts the keys. Those are then deleted, so that many rounds need little memory. */
  async audit(name: string): Promise<{ written: number; lost: number }> {
    const { cluster } = this;
    await startAll(cluster.all.filter(({ isAlive }) => !isAlive));
    await cluster.untilHealthy();
    await this.untilWritable();
    const written = this.acknowledged.length;
    let lost = written;
    while (this.acknowledged.length > 0)
      lost -= Number(await askOf(cluster.proxies[0], ['DEL', ...this.acknowledged.splice(0, 1000)], BUSY_MS_MAX));
    this.trial.expect(lost === 0, `${name}: ${lost} of ${written} acknowledged keys are missing`);
    return { written, lost };
  }
}

interface Case {
  readonly members?: number;
  readonly flags?: readonly string[];
  play(store: Store, master: Node, replica: Node, seconds: number): Promise<unknown>;
}

const ORDERS: Readonly<Record<string, Case>> = {
  'the stale replica starts first': {
    async play(store, master, replica) {
      await replica.kill('SIGTERM');
      await store.write();
      await master.kill('SIGTERM');
      await replica.start();
      await sleep(4000);
    },
  },
  'the master stops before a full sync': {
    flags: [...ALWAYS, '--repl-backlog-disk-size', '0'],
    async play(store, master, replica) {
      await replica.kill('SIGTERM');
      await store.write();
      await replica.start();
      await sleep(1000);
      await master.kill('SIGTERM');
      await sleep(1000);
    },
  },
  'all crash, and the stale replica of a quorum starts first': {
    members: 3,
    flags: [...ALWAYS, '--write-quorum', '1'],
    async play(store, _master, replica) {
      const { all, configs, proxies } = store.cluster;
      await replica.kill('SIGTERM');
      await store.write();
      await killAll(all);
      await startAll([...configs, ...proxies, replica]);
      await sleep(4000);
    },
  },
  'the master freezes, and its replica has a wrong password': {
    async play(store, master, replica, seconds) {
      await askOf(replica, ['CONFIG', 'SET', 'masterauth', 'wrong']);
      await askOf(replica, ['CLIENT', 'KILL', 'TYPE', 'master']);
      await store.write();
      await sleep(1000 * seconds);
      await master.freeze();
      await sleep(6000);
      master.thaw();
      await askOf(replica, ['CONFIG', 'SET', 'masterauth', '']);
    },
  },
  'the master crashes back to an older file than its stopped replica has': {
    async play(store, master, replica) {
      await askOf(master, ['SAVE'], REMEDY_MS_MAX);
      await store.write();
      await insist('the replica has the keys', async () => Number(await askOf(replica, ['DBSIZE'])) > KEY_COUNT);
      await replica.kill('SIGTERM');
      await master.kill();
      await master.start();
      await sleep(3000);
    },
  },
};

export const oldCopies: Scenario = async (trial, { seconds = 39 }) => {
  for (const [name, order] of Object.entries(ORDERS)) {
    const store = await Store.start(trial, order.members ?? 2, order.flags ?? []);
    const [master, replica] = store.cluster.servers;
    await order.play(store, master, replica, seconds);
    const { lost, written } = await store.audit(name);
    trial.figures.push(`${name}: ${lost} of ${written} keys lost`);
    await store.cluster.stop();
  }
};

/** The rounds are divided among groups of 2 and 3 members, with snapshots and with append-only files. */
export const randomOrders: Scenario = async (trial, { rounds = 100 }) => {
  const kinds = [
    [2, []],
    [3, AOF],
    [2, AOF],
    [3, []],
  ] as const;
  for (const [members, flags] of kinds.slice(0, rounds)) {
    const store = await Store.start(trial, members, flags);
    const name = `${members} members, ${flags === AOF ? 'AOF' : 'RDB'}`;
    const total = { orders: Math.ceil(rounds / kinds.length), written: 0, lost: 0 };
    for (const round of upTo(total.orders)) {
      await playRandomOrder(trial, store);
      const { lost, written } = await store.audit(`${name}, round ${round}`);
      total.written += written;
      total.lost += lost;
    }
    trial.figures.push(`${name}: ${total.orders} orders, ${total.lost} of ${total.written} keys lost`);
    await store.cluster.stop();
  }
};

/** Each member stops once and starts once, while a client writes more than the backlog in a second. */
async function playRandomOrder(trial: Trial, store: Store): Promise<void> {
  const { random } = trial;
  const { servers } = store.cluster;
  const state = { isWriting: true };
  const write = async (): Promise<void> => {
    for (; state.isWriting; await sleep(50)) await store.offer(100);
  };
  const step = async (): Promise<void> => {
    for (const server of shuffled([...servers, ...servers], random)) {
      trial.note(`${server.isAlive ? 'SIGTERM' : 'start'} of ${server.name}`);
      await (server.isAlive ? server.kill('SIGTERM') : server.start());
      await sleep(DELAYS_MS[random.below(DELAYS_MS.length)]);
    }
  };
  await Promise.all([write(), step().finally(() => (state.isWriting = false))]);
}

/** Each returns the node that is left. */
const DEAD_GROUPS: Readonly<Record<string, (store: Store, master: Node, replica: Node) => Promise<Node>>> = {
  async 'only the master returns, empty'(_store, master, replica) {
    await lose(master, replica);
    await master.start();
    return master;
  },
  async 'only a new machine is left'({ cluster }, master, replica) {
    const spare = cluster.spareOf(1);
    await lose(master, replica);
    await spare.start();
    return spare;
  },
  async 'a forced failover comes before the replica returns'({ cluster }, master, replica) {
    await lose(master, replica);
    const refusal = await cluster.cachectl('groups', 'failover', '1', '--force').catch((error: Error) => error.message);
    if (!refusal?.includes('--to <host:port> --force')) throw new Error(`the reply names no remedy: ${refusal}`);
    await replica.start();
    return replica;
  },
  async 'the master freezes during the full sync of its empty replica'(store, master, replica) {
    await askOf(master, ['CONFIG', 'SET', 'repl-diskless-sync-delay', 0, 'rdbcompression', 'no']);
    for (const _ of upTo(20)) await store.write();
    await lose(replica);
    await replica.start();
    await insist('the snapshot is under way', async () => (await infoOf(replica))?.master_sync_in_progress === '1');
    await master.freeze();
    return replica;
  },
};

async function lose(...nodes: Node[]): Promise<void> {
  await killAll(nodes);
  for (const { dir } of nodes) {
    rmSync(dir, { recursive: true });
    mkdirSync(dir);
  }
  await sleep(1500);
}

/** The first round has files, and the second has none. */
export const deadGroups: Scenario = async (trial, { rounds = 2 }) => {
  for (const flags of [[], NO_FILES].slice(0, rounds)) {
    for (const [name, strike] of Object.entries(DEAD_GROUPS)) {
      const store = await Store.start(trial, 2, flags);
      const { cluster } = store;
      const left = await strike(store, cluster.servers[0], cluster.servers[1]);
      const needsOperator = flags !== NO_FILES || !name.includes('returns');
      const words = needsOperator ? await remedyOf(cluster, left) : null;
      const startMs = performance.now();
      if (words !== null) await cluster.cachectl(...words);
      await store.untilWritable();
      const how = `${flags === NO_FILES ? 'without' : 'with'} files, from ${needsOperator ? 'the command' : 'its start'}`;
      trial.time(`${name}; ${how} to the next write`, performance.now() - startMs, REMEDY_MS_MAX);
      trial.expect((await cluster.masterOf(1)) === left, `${name}: ${left.name} is not the master`);
      await cluster.stop();
    }
  }
};

async function remedyOf(cluster: Cluster, { address }: Node): Promise<string[]> {
  let command = '';
  await insist('STATUS names the command', async () => {
    const [problem] = ((await cluster.ask('STATUS')) as Fields).get('problems') as Fields[];
    command = String(problem.get('command')).replace('<host:port>', address);
    return command.includes(address);
  });
  return command.split(' ').slice(1);
}
