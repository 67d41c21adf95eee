/**
 * A cluster of real processes with data of each type, on which values are set, and which then restarts and switches.
 * cachectl runs in this process, because starting it for each value would take longer than everything else.
 */
import { join } from 'node:path';
import type { CommandArgument } from '../../../src/resp';
import { TABLES } from '../../../src/programs/ctl/daemon-settings';
import { runProgram } from '../../../src/programs/ctl/program';
import { Cluster, startAll, upTo } from '../../harness/cluster';
import { ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { askOf, infoOf, type Node } from '../../harness/node';
import { insist, PATIENCE_MS, within } from '../../harness/until';
import { SERVER_FLAGS, textOf, type Trial } from './trials';

const STEP_MS_MAX = Number(process.env.SLOTCACHE_SWEEP_STEP_MS ?? PATIENCE_MS);
const LONG_VALUE = 'x'.repeat(2 ** 21);
const FIRST_WRITES: CommandArgument[][] = [
  ['SET', 'long', LONG_VALUE],
  ...upTo(3000).map((i) => ['SET', `string:${i}`, String(i).repeat(1000).slice(0, 2000)]),
  ...upTo(600).flatMap((i) => [
    ['HSET', `hash:${i % 3}`, i, i],
    ['RPUSH', `list:${i % 3}`, i],
    ['SADD', `set:${i % 3}`, i % 3 === 0 ? i : `m${i}`],
    ['ZADD', `zset:${i % 3}`, i, i],
    ['XADD', `stream:${i % 3}`, `${i}-1`, 'f', i],
  ]),
];
/** It is one command, because some values let a proxy take only one at a time. */
const LATER_WRITES = [['MSET', ...upTo(200).flatMap((i) => [`string:${2900 + i}`, `later ${i}`])]];

export class Stage {
  readonly cluster: Cluster;

  constructor(flags: Readonly<Record<string, string>> = SERVER_FLAGS) {
    const serverFlags = Object.entries({ ...flags, 'enable-debug-command': 'yes' }).flatMap(([name, value]) => [
      `--${name}`,
      value,
    ]);
    const shape = { configs: 1, groups: [2], proxies: 1, serverFlags, askMs: 5000 };
    this.cluster = new Cluster(join(ROOT, 'dist/bin'), makeFolder(), shape);
  }

  async start(): Promise<this> {
    await this.cluster.start();
    // A cluster that forms by itself has this value.
    await this.cachectl('settings', 'set', 'move-may-evict', '0');
    await this.write(FIRST_WRITES);
    return this;
  }

  async cachectl(...words: string[]): Promise<{ code: number; text: string }> {
    let text = '';
    const print = (more: string): void => void (text += more);
    const code = await runProgram(['--servers', this.cluster.configs[0].address, ...words], { out: print, err: print });
    return { code, text };
  }

  /** Resolves with false if the value was refused with a cause. Rejects if it is kept although the command has failed. */
  async set({ name, owner, value }: Trial): Promise<boolean> {
    const choice = owner === 'cluster' ? [] : [`--${owner}`];
    const { code, text } = await this.cachectl('settings', 'set', ...choice, '--timeout', '30', '--', name, value);
    if (code === 0) return true;
    if (code !== 1 || /is kept|cluster keeps/.test(text)) throw new Error(`settings set has failed: ${text}`);
    return false;
  }

  /** Resolves with the values that a daemon lacks. */
  async lacking(trials: readonly Trial[]): Promise<Trial[]> {
    const lacking = [];
    for (const trial of trials)
      if (!((await this.step(textOf(trial), () => this.countWithout(trial))) === 0)) lacking.push(trial);
    return lacking;
  }

  private async countWithout({ name, owner, value }: Trial): Promise<number> {
    const { cluster } = this;
    if (owner === 'cluster') return Number(String((await cluster.settings()).get(name)) !== value);
    const { settings } = await TABLES[owner]();
    settings.set(name, [value], 'line');
    // The first becomes a number, and the second is documented to need the flag or a machine.
    if (value === 'auto' || name === 'workers') return 0;
    let count = 0;
    for (const node of owner === 'server' ? cluster.servers : cluster.proxies) {
      const shown = (await askOf(node, ['CONFIG', 'GET', name])) as Map<string, string>;
      count += Number(shown.get(name) !== settings.getText(name));
    }
    return count;
  }

  /** Writes more, stops all daemons in order, starts them, and switches. Resolves with the digests of the members after each. */
  async restartAndSwitch(): Promise<string[]> {
    const { cluster } = this;
    await this.write(LATER_WRITES);
    for (const nodes of [cluster.proxies, cluster.servers, cluster.configs])
      await this.step('the daemons stop', () => Promise.all(nodes.map((node) => node.kill('SIGTERM'))));
    await startAll(cluster.all);
    const digests = await this.digests();
    const before = await cluster.masterOf(1);
    const limitMs = Number((await cluster.settings()).get('switch-timeout-ms'));
    // The lowest limit is meant to give a switch up.
    await cluster.ask('SET', 'switch-timeout-ms', Math.max(limitMs, 2000));
    await this.step(
      'the switch',
      async () => (await cluster.masterOf(1)) !== before || void (await cluster.ask('GROUP', 'SWITCH', 1)),
    );
    await cluster.ask('SET', 'switch-timeout-ms', limitMs);
    await this.write(LATER_WRITES);
    return [...digests, ...(await this.digests())];
  }

  private async digests(): Promise<string[]> {
    const { cluster } = this;
    const isInPlace = async (node: Node): Promise<boolean> => {
      const info = await infoOf(node);
      return info?.slotcache_duty === 'serve' || info?.master_link_status === 'up';
    };
    return this.step('the members agree', async () => {
      for (const node of cluster.servers) if (!(await isInPlace(node))) throw new Error(`${node.name} has no role`);
      const digests = await Promise.all(
        cluster.servers.map(async (node) => String(await askOf(node, ['DEBUG', 'DIGEST']))),
      );
      return digests[0] === digests[1] && [digests[0]];
    });
  }

  async write(commands: readonly CommandArgument[][]): Promise<void> {
    await this.step('the proxy takes writes', async () => {
      const client = await this.cluster.proxies[0].connect();
      try {
        const failure = (await client.pipeline(commands)).find((reply) => reply instanceof Error);
        if (failure !== undefined) throw failure;
        return true;
      } finally {
        await client.close();
      }
    });
  }

  private step<Value>(what: string, read: () => Promise<Value>) {
    return insist(what, () => within(read(), STEP_MS_MAX), STEP_MS_MAX);
  }
}
