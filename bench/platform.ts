/**
 * How long does the platform take to create a cluster, what do clients notice if a master or a proxy is killed, and what
 * does an agent cost? A master of `slotcache node` is killed in the same way, for comparison.
 *
 * All hosts are simulated on this machine, so about twenty Node processes share its cores.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runProgram } from '../src/programs/ctl/program';
import { SimulatedPlatform } from '../src/programs/local/simulated-platform';
import type { ClusterDescription } from '../src/platform/admin';
import { cpuSecondsOf, residentBytesOf } from '../src/platform/agent/metrics/system';
import { realTimers } from '../src/base';
import { Client } from '../src/net';
import { ClusterView } from '../src/slots';
import { Child } from '../test/harness/child';
import { makeFolder } from '../test/harness/folder';
import { until } from '../test/harness/until';
import { BenchError } from './processes';
import { CACHE_SERVER } from './programs';
import { circumstances, median, row, type Options, type Report } from './table';

/** Four in each half of the slots, so that each group has writers. */
const KEYS = ['0:key', '1:key', '6:key', '7:key', '2:key', '3:key', '4:key', '5:key'];
const WRITE_EVERY_MS = 5;
/** Writes go on for so long after a kill. A longer gap still counts in full. */
const WATCH_MS = 600;

export async function benchPlatform(options: Options): Promise<Report> {
  const [creations, masterKills, proxyKills, idleSeconds] = options.quick ? [1, 3, 2, 10] : [3, 20, 5, 30];
  const platform = new SimulatedPlatform({
    programs: resolve('dist/bin'),
    network: '127.0.7',
    hostsPerZone: 2,
    port: 0,
    hostMemory: '8gb',
  });
  const rows: string[][] = [];
  try {
    await platform.start();
    const hosts = await platform.call('GET /hosts');
    const creationSeconds: number[] = [];
    for (const engine of ['builtin', ...(hosts[0].hasHaproxy ? ['haproxy'] : [])]) {
      for (let round = 0; round < (engine === 'builtin' ? creations : 1); round++) {
        if (creationSeconds.length > 0) await cachectl(platform, 'clusters delete c --no-backup --yes');
        const startMs = performance.now();
        await cachectl(platform, `clusters create c --balancer ${engine} --balancers 1 --yes`);
        creationSeconds.push((performance.now() - startMs) / 1000);
      }
      if (engine === 'builtin') {
        const gaps = await kills(platform, masterKills, ({ role }) => role === 'master');
        rows.push(
          row(`master killed: longest gap, median of ${masterKills}, ms`, median(gaps), null),
          row('… the longest, ms', Math.max(...gaps), { must: 300, aim: 250 }),
        );
      }
      const gaps = await kills(platform, proxyKills, ({ kind }) => kind === 'proxy');
      rows.push(
        row(`proxy killed behind ${engine}: longest gap in ${proxyKills} kills, ms`, Math.max(...gaps), {
          must: 1000,
          aim: 200,
        }),
      );
    }
    rows.unshift(
      row(`create a cluster: slowest of ${creationSeconds.length}, s`, Math.max(...creationSeconds), {
        must: 60,
        aim: 20,
      }),
    );
    await cachectl(platform, 'clusters delete c --no-backup --yes');
    rows.push(...(await idleAgent(platform, idleSeconds)));
  } finally {
    await platform.stop();
  }
  const gaps = await machineKills(masterKills);
  rows.push(
    row(`slotcache node, killed master: longest gap, median of ${masterKills}, ms`, median(gaps), null),
    row('… the longest on machines, ms', Math.max(...gaps), { must: 300, aim: 250 }),
  );
  return {
    name: 'platform',
    title: 'cache-admin and six agents on one machine',
    method: [
      'The cluster has 2 groups × 2, 2 proxies, 3 config servers and a load balancer, with default settings. Its creation is timed from the command until a write has passed the load balancer.',
      `${KEYS.length} clients write every ${WRITE_EVERY_MS} ms through the load balancer, and connect again after an error. A gap is the longest time after \`kill -9\` in which one of them has no new write acknowledged.`,
      'The cluster of `slotcache node` has three machines and 2 groups × 2, with TLS. Its clients write to a proxy.',
      `The agent is measured for ${idleSeconds} s, while the admin reads the metrics of its nodes every 10 s.`,
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['case', 'result', 'must', 'aim', ''],
    rows,
  };
}

export async function cachectl({ token, url }: SimulatedPlatform, line: string): Promise<void> {
  let output = '';
  const print = (text: string): void => void (output += text);
  if ((await runProgram(['--admin', url, '--token', token, ...line.split(' ')], { out: print, err: print })) !== 0)
    throw new BenchError(`cachectl ${line}:\n${output}`);
}

/** Returns the longest gap of each round. */
async function kills(
  platform: SimulatedPlatform,
  rounds: number,
  isVictim: (node: ClusterDescription['nodes'][number]) => boolean,
): Promise<number[]> {
  const [url] = await platform.call('GET /clusters/{cluster}/urls', { cluster: 'c' });
  const gaps: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const victims = (await platform.call('GET /clusters/{cluster}', { cluster: 'c' })).nodes.filter(isVictim);
    const { id, pid } = victims[round % victims.length];
    if (pid === 0) throw new BenchError(`${id} does not run`);
    gaps.push(await gapOfKill(url, id, pid));
    // Otherwise the agent would take five kills for a crash loop. It also waits until the node is in sync.
    await cachectl(platform, `clusters restart c ${id} --yes`);
  }
  return gaps;
}

/** Kills masters of three times `slotcache node`, and returns the longest gap of each round. */
export async function machineKills(rounds: number): Promise<number[]> {
  const folder = makeFolder();
  const hosts = ['127.0.8.1', '127.0.8.2', '127.0.8.3'];
  writeFileSync(join(folder, 'secret'), randomUUID());
  const line = `node --peers ${String(hosts)} --secret-file secret --groups 2 --replicas 1`.split(' ');
  const start = (host: string): Child =>
    new Child([process.execPath, resolve('dist/bin/slotcache.js'), ...line, '--host', host, '--dir', host], {
      cwd: folder,
    });
  const ask = async (verb: string): Promise<string | null> => {
    let output = '';
    const terminal = { out: (text: string) => void (output += text), err: () => undefined };
    return (await runProgram(['--node-dir', join(folder, hosts[0]), verb], terminal)) === 0 ? output : null;
  };
  const machines = hosts.map(start);
  const gaps: number[] = [];
  try {
    const url = await until(() => ask('url'));
    for (let round = 0; round < rounds; round++) {
      await until(() => ask('check'));
      const { id: group, master } = ClusterView.parse((await ask('view'))!).groups[round % 2];
      const record = readFileSync(join(folder, master!.host, 'nodes', `group-${group}`, 'node.json'), 'utf8');
      const { pid } = (JSON.parse(record) as { state: { run: { pid: number } } }).state.run;
      gaps.push(await gapOfKill(url, master!.id, pid));
    }
  } finally {
    await Promise.all(machines.map((machine) => machine.kill('SIGTERM')));
  }
  return gaps;
}

async function gapOfKill(url: string, name: string, pid: number): Promise<number> {
  const kill = { atMs: Infinity };
  const writing = Promise.all(KEYS.map((key) => write(new URL(url), key, kill)));
  await sleep(500);
  kill.atMs = performance.now();
  process.kill(pid, 'SIGKILL');
  const gapMs = Math.max(...(await writing));
  console.error(`${name}: ${gapMs.toFixed(0)} ms`);
  return gapMs;
}

/** Returns the longest time without an acknowledged write after the kill. */
async function write({ hostname: host, password, port }: URL, key: string, kill: { atMs: number }): Promise<number> {
  let client: Client | null = null;
  let [lastMs, gapMs] = [0, 0];
  while (lastMs < kill.atMs + WATCH_MS) {
    if (performance.now() > kill.atMs + 30_000) throw new BenchError('the cluster has not recovered');
    try {
      if (client === null) {
        client = await Client.connect({ host, port: Number(port) }, realTimers);
        await client.command('AUTH', password);
      }
      const sentMs = performance.now();
      await client.command('SET', key, 'value');
      if (sentMs > kill.atMs) {
        gapMs = Math.max(gapMs, performance.now() - Math.max(lastMs, kill.atMs));
        lastMs = performance.now();
      }
    } catch {
      void client?.close();
      client = null;
    }
    await sleep(WRITE_EVERY_MS);
  }
  await client?.close();
  return gapMs;
}

async function idleAgent(platform: SimulatedPlatform, seconds: number): Promise<string[][]> {
  // Two hosts of a business of their own: one gets the proxy, and the other the data nodes.
  for (const [i, name] of ['x', 'y'].entries()) await platform.addHost(name, 'a', 101 + i, 'idle');
  const size = '--groups 10 --replicas 0 --configs 1 --proxies 1 --balancers 0 --maxmemory 64mb';
  await cachectl(platform, `clusters create idle --business idle ${size} --yes`);
  const hosts = await platform.call('GET /hosts');
  const { name, nodes } = hosts.reduce((a, b) => (b.nodes.length > a.nodes.length ? b : a));
  const pid = platform.children.get(name)!.pid!;
  await sleep(10_000);
  const before = cpuSecondsOf(pid);
  await sleep(1000 * seconds);
  return [
    row(`idle agent with ${nodes.length} nodes: % of a core`, (100 * (cpuSecondsOf(pid) - before)) / seconds, {
      must: 2,
      aim: 0.5,
    }),
    row('… resident memory, MB', residentBytesOf(pid) / 1e6, { must: 80, aim: 50 }),
  ];
}
