/**
 * What does a whole cluster cost, beside a Valkey Cluster of the same shape? Every process counts: config servers, proxy,
 * masters and replicas.
 *
 * The idle cluster is that of `npx slotcache`, because a newcomer sees that one first. Under load, Valkey's clients go
 * straight to its masters, and ours go through the proxy unless a row says otherwise.
 */
import { mkdtempSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Cluster as ClusterClient } from 'ioredis';
import { sum } from '../src/base';
import { cpuSecondsOf } from '../src/platform/agent/metrics/system';
import { Child } from '../test/harness/child';
import { askOf } from '../test/harness/node';
import { freePort } from '../test/harness/ports';
import { insist, sleep, until } from '../test/harness/until';
import { newCluster } from './managed-groups';
import { newestPeers } from './peers';
import { BenchError, proportionalBytesOf, scratchDirectory, ServerProcess, type Program } from './processes';
import { CACHE_SERVER, inDirectory } from './programs';
import { CLIENTS, medianLatencyMicros, redisBenchmark } from './redis-benchmark';
import { circumstances, figure, judge, median, type Options, type Report, type Target } from './table';

const VALUE_BYTES = 300;
const KEY_COUNT = 100_000;
const VALKEY_SLOTS = 16_384;
const IDLE_CPU: Target = { must: 5, aim: 2 };
const LOADED_CPU: Target = { must: 2.1, aim: 1.5 };
const CASES = [1, 16].flatMap((pipeline) =>
  ['SET', 'GET'].map((command) => ({ command, pipeline, target: LOADED_CPU })),
);
const DIRECT_CASES = [
  { command: 'SET', pipeline: 1, target: { must: 1.1, aim: 1 } },
  { command: 'SET', pipeline: 16, target: { must: 1, aim: 0.7 } },
];
const CLIENT_CASES = CASES.map((each) => ({ ...each, target: { must: 1.2, aim: 0.9 } }));
const CLUSTER_CLIENTS = { configs: 3, configFlags: ['--cluster-clients', 'yes'] };
/** The first of two or three masters has this key. */
const FIRST_KEY = 'bar';
/** Valkey promotes no replica that the other masters have not heard of. */
const GOSSIP_MS = 3000;

/** A cluster under load. `flags` tell redis-benchmark how to use it. */
interface Side {
  readonly port: number;
  readonly flags: readonly string[];
  readonly pids: readonly number[];
}

export async function benchCluster(options: Options): Promise<Report> {
  const [, valkey] = newestPeers();
  const [settleSeconds, idleSeconds, rounds, requests] = options.quick ? [5, 5, 1, 20_000] : [60, 30, 5, 100_000];
  const parts = {
    idle: () => idleRows(valkey, settleSeconds, idleSeconds),
    proxy: () => loadedRows(valkey, 'no', rounds, requests),
    file: () => loadedRows(valkey, 'yes', rounds, requests),
    direct: () => directRows(valkey, rounds, requests),
    clients: () => clusterClientRows(valkey, 'no', rounds, requests),
    'clients-file': () => clusterClientRows(valkey, 'yes', rounds, requests),
    failover: () => failoverRows(valkey, Math.min(rounds, 3)),
  };
  if (options.only?.some((name) => !(name in parts)))
    throw new BenchError(`--only takes ${Object.keys(parts).join(', ')}`);
  const rows: string[][] = [];
  for (const [name, measure] of Object.entries(parts))
    if (options.only?.includes(name) !== false) rows.push(...(await measure()));
  return {
    name: 'cluster',
    title: 'A whole cluster, and a Valkey Cluster',
    method: [
      'Both have two masters with one replica each. Ours also has three config servers and a proxy. The figures are sums over all processes.',
      'Both have their defaults for replication: our writes wait for the replica, and those of Valkey do not.',
      `The idle cluster is that of \`npx slotcache\`, which also has a spare server. It is measured for ${idleSeconds} s, ${settleSeconds} s after its start.`,
      `Under load, ${CLIENTS} clients of redis-benchmark use ${figure(KEY_COUNT)} keys with values of ${VALUE_BYTES} bytes. Ours go through the proxy. Valkey's use \`--cluster\`, which sends a whole pipeline to one master.`,
      'The rows with one master count only its two data nodes. In those with cluster clients, ours has `cluster-clients yes` and gets `--cluster` too, and its proxy is idle.',
      'For the failover, both have three masters and their default timeouts. A cluster client of ioredis repeats a write until it succeeds, in at most three rounds.',
      `The clusters take turns. A figure is the median of ${rounds} rounds, and a ratio is the median of the ratios of the rounds.`,
      ...(await circumstances([CACHE_SERVER, valkey], options)),
    ],
    columns: ['case', 'slotcache', 'Valkey', 'ratio', 'must', 'aim', ''],
    rows,
  };
}

async function idleRows(valkey: Program, settleSeconds: number, seconds: number): Promise<string[][]> {
  const peers = await startValkeyCluster(valkey, 'no');
  const launcher = new Child([process.execPath, resolve('dist/bin/slotcache.js')]);
  try {
    await launcher.says(/Ctrl-C/);
    await sleep(1000 * settleSeconds);
    const children = readFileSync(`/proc/${launcher.pid}/task/${launcher.pid}/children`, 'latin1');
    const sides = [[launcher.pid, ...children.trim().split(' ').map(Number)], peers.map(({ pid }) => pid)];
    const before = sides.map(cpuSecondsOfAll);
    await sleep(1000 * seconds);
    const percents = sides.map((pids, i) => (100 * (cpuSecondsOfAll(pids) - before[i])) / seconds);
    const megabytes = sides.map((pids) => sum(pids.map(proportionalBytesOf)) / 1e6);
    return [
      rowOf('idle: % of a core', [percents[0]], [percents[1]], IDLE_CPU),
      rowOf('idle: proportional memory (PSS), MB', [megabytes[0]], [megabytes[1]], null),
    ];
  } finally {
    await Promise.all([launcher.kill('SIGTERM'), ...peers.map((peer) => peer.kill())]);
  }
}

async function loadedRows(valkey: Program, appendonly: string, rounds: number, requests: number): Promise<string[][]> {
  const peers = await startValkeyCluster(valkey, appendonly);
  const cluster = newCluster({ configs: 3, groups: [2, 2], serverFlags: ['--save', '', '--appendonly', appendonly] });
  try {
    await cluster.start();
    const sides: Side[] = [
      { port: cluster.proxies[0].port, flags: [], pids: cluster.all.map((node) => node.process.pid) },
      { port: peers[0].port, flags: ['--cluster'], pids: peers.map(({ pid }) => pid) },
    ];
    const files = appendonly === 'yes' ? ', append-only file' : '';
    return await compare(sides, CASES, files, rounds, requests);
  } finally {
    await Promise.all([cluster.stop(), ...peers.map((peer) => peer.kill())]);
  }
}

/** Only the two data nodes count here. Ours has its lease and its slots from a config server. */
async function directRows(valkey: Program, rounds: number, requests: number): Promise<string[][]> {
  const peers = await startValkeyCluster(valkey, 'no', 1);
  const cluster = newCluster({ groups: [2] });
  try {
    await cluster.start();
    const members = cluster.servers;
    const sides: Side[] = [
      { port: members[0].port, flags: [], pids: members.map((node) => node.process.pid) },
      { port: peers[0].port, flags: [], pids: peers.map(({ pid }) => pid) },
    ];
    return await compare(sides, DIRECT_CASES, ', one master and its replica, direct', rounds, requests);
  } finally {
    await Promise.all([cluster.stop(), ...peers.map((peer) => peer.kill())]);
  }
}

async function clusterClientRows(
  valkey: Program,
  appendonly: string,
  rounds: number,
  requests: number,
): Promise<string[][]> {
  const peers = await startValkeyCluster(valkey, appendonly);
  const cluster = newCluster({
    ...CLUSTER_CLIENTS,
    groups: [2, 2],
    serverFlags: ['--save', '', '--appendonly', appendonly],
  });
  try {
    await cluster.start();
    const sides: Side[] = [
      { port: cluster.servers[0].port, flags: ['--cluster'], pids: cluster.all.map((node) => node.process.pid) },
      { port: peers[0].port, flags: ['--cluster'], pids: peers.map(({ pid }) => pid) },
    ];
    const files = appendonly === 'yes' ? ', append-only file' : '';
    const rows = await compare(sides, CLIENT_CASES, `, direct cluster clients${files}`, rounds, requests);
    if (appendonly === 'yes') return rows;
    for (const words of [
      ['SET', FIRST_KEY, 'x'.repeat(VALUE_BYTES)],
      ['GET', FIRST_KEY],
    ]) {
      const load = { words, requests: requests / 20, pipeline: 1, range: 1, clients: 1 };
      const micros: number[][] = [[], []];
      for (let round = 0; round < 2 * rounds; round++)
        micros[round % 2].push(await medianLatencyMicros(sides[round % 2].port, load));
      rows.push(
        rowOf(`${words[0]} of one cluster client: median latency, µs`, micros[0], micros[1], { must: 1.2, aim: 1 }),
      );
    }
    return rows;
  } finally {
    await Promise.all([cluster.stop(), ...peers.map((peer) => peer.kill())]);
  }
}

async function failoverRows(valkey: Program, rounds: number): Promise<string[][]> {
  const times: number[][] = [[], []];
  for (let round = 0; round < rounds; round++) {
    const peers = await startValkeyCluster(valkey, 'no', 3);
    const cluster = newCluster({ ...CLUSTER_CLIENTS, groups: [2, 2, 2] });
    try {
      await cluster.start();
      await sleep(GOSSIP_MS);
      times[0].push(await msToNextWrite(cluster.servers[0].port, cluster.servers[0].process.pid));
      times[1].push(await msToNextWrite(peers[0].port, peers[0].pid));
    } finally {
      await Promise.all([cluster.stop(), ...peers.map((peer) => peer.kill())]);
    }
  }
  return [
    rowOf('from `kill -9` of a master to the next write of a cluster client, ms', times[0], times[1], {
      must: 0.2,
      aim: 0.2,
    }),
  ];
}

async function msToNextWrite(port: number, pid: number): Promise<number> {
  const client = new ClusterClient([{ host: '127.0.0.1', port }]).on('error', () => undefined);
  await client.set(FIRST_KEY, 0);
  process.kill(pid, 'SIGKILL');
  const startMs = performance.now();
  await insist('a write succeeds', () => client.set(FIRST_KEY, 1)).finally(() => client.disconnect());
  return performance.now() - startMs;
}

async function compare(sides: Side[], cases: typeof CASES, suffix: string, rounds: number, requests: number) {
  const costs = cases.map(() => sides.map((): number[] => []));
  // In the first round V8 compiles the code, and the keys are created.
  for (let round = 0; round <= rounds; round++) {
    for (const [i, { command, pipeline }] of cases.entries()) {
      for (const j of round % 2 === 0 ? [0, 1] : [1, 0]) {
        const micros = await cpuMicrosPerOperation(sides[j], command, pipeline, requests * Math.sqrt(pipeline));
        if (round > 0) costs[i][j].push(micros);
      }
    }
  }
  return cases.map(({ command, pipeline, target }, i) =>
    rowOf(`${command}, pipeline ${pipeline}${suffix}: µs of CPU`, costs[i][0], costs[i][1], target),
  );
}

async function cpuMicrosPerOperation(side: Side, command: string, pipeline: number, requests: number): Promise<number> {
  const words = [...side.flags, '-t', command, '-d', String(VALUE_BYTES)];
  const before = cpuSecondsOfAll(side.pids);
  await redisBenchmark(side.port, { words, requests, pipeline, range: KEY_COUNT });
  return (1e6 * (cpuSecondsOfAll(side.pids) - before)) / requests;
}

/** Resolves with the masters, followed by their replicas, when those are in sync. */
export async function startValkeyCluster(valkey: Program, appendonly: string, masters = 2): Promise<ServerProcess[]> {
  const busPorts = Array.from({ length: 2 * masters }, () => freePort());
  const nodes: ServerProcess[] = [];
  for (const busPort of busPorts) {
    const flags = ['--cluster-enabled', 'yes', '--cluster-port', String(busPort), '--appendonly', appendonly];
    nodes.push(
      await ServerProcess.start(inDirectory(valkey, mkdtempSync(join(scratchDirectory(), 'valkey-')), ...flags)),
    );
  }
  for (const node of nodes.slice(1)) await askOf(node, ['CLUSTER', 'MEET', '127.0.0.1', nodes[0].port, busPorts[0]]);
  for (const [i, master] of nodes.slice(0, masters).entries()) {
    const [from, end] = [i, i + 1].map((each) => Math.floor((each * VALKEY_SLOTS) / masters));
    await askOf(master, ['CLUSTER', 'ADDSLOTSRANGE', from, end - 1]);
    const id = String(await askOf(master, ['CLUSTER', 'MYID']));
    await insist('the replica knows its master', () => askOf(nodes[i + masters], ['CLUSTER', 'REPLICATE', id]));
  }
  const says = async (node: ServerProcess, words: string[], text: string): Promise<boolean> =>
    String(await askOf(node, words)).includes(text);
  for (const node of nodes) await until(() => says(node, ['CLUSTER', 'INFO'], 'cluster_state:ok'));
  for (const node of nodes.slice(masters))
    await until(() => says(node, ['INFO', 'replication'], 'master_link_status:up'));
  return nodes;
}

function cpuSecondsOfAll(pids: readonly number[]): number {
  return sum(pids.map((pid) => cpuSecondsOf(pid)));
}

function rowOf(title: string, ours: readonly number[], peer: readonly number[], target: Target | null): string[] {
  const ratio = median(ours.map((each, i) => each / peer[i]));
  return [title, figure(median(ours), 1), figure(median(peer), 1), figure(ratio, 2), ...judge(ratio, target)];
}
