/**
 * What does the setup of the guide to production cost at the rates that most clusters see? There nearly each request wakes each
 * process on its way, which a benchmark at full speed hides.
 *
 * Our writes wait for a replica, and those of Valkey do so only with WAIT. So Valkey is measured in both ways.
 */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sum } from '../../src/base';
import { withMachines, type Machine } from '../../test/harness/machines';
import { askOf, infoOf } from '../../test/harness/node';
import { freePort } from '../../test/harness/ports';
import { sleep, until } from '../../test/harness/until';
import { REDIS_SENTINEL } from '../control';
import { newestPeers } from '../peers';
import { CpuMeter, proportionalBytesOf, scratchDirectory, ServerProcess, type Program } from '../processes';
import { CACHE_SERVER, inDirectory, newCertificate, withSettings } from '../programs';
import { circumstances, figure, judge, median, NONE, type Options, type Report, type Target } from '../table';
import { LOAD_METHOD, loadProgram, Rounds, send, type Latencies } from './fixed-rate';

const MIX = { keys: 100_000, valueBytes: 300, writePercent: 20 };
const RATES = new Map<number, Target | null>([
  [4000, { must: 1.8, aim: 1.2 }],
  [1000, null],
]);
const LATENCY: Target = { must: 1.3, aim: 1 };
const IDLE_CPU: Target = { must: 4.5, aim: 2 };
/** This is the longest period of any routine work. */
const IDLE_ROUND_MS = 5000;
/** The sides, and then the first one divided by Valkey with WAIT and without it. The targets judge the last. */
const COLUMNS = [
  'slotcache',
  'through a proxy',
  'Valkey',
  'Valkey with WAIT',
  'behind HAProxy',
  'ratio with WAIT',
  'ratio',
];
const LATENCIES = [
  ['p50', 'median latency'],
  ['writeP50', 'median of the writes'],
  ['p999', 'p99.9'],
] as const;
const KINDS = {
  proxies: 'cache-proxy',
  'data nodes': 'cache-server',
  'config servers': 'cache-config',
  supervisors: 'slotcache.js',
};

/** One way for clients into a cluster. */
interface Side {
  readonly entry: URL | number;
  /** Whether its clients send WAIT after each write. */
  readonly waits?: boolean;
  /** The processes of the cluster, by kind. */
  readonly pids: readonly (readonly number[])[];
}

/** `percents` of a core are by kind of process. */
type Sample = Latencies & { readonly percents: number[] };

export async function benchProduction(options: Options): Promise<Report> {
  const [, valkey] = newestPeers();
  const [settleSeconds, count, seconds] = options.quick ? [15, 1, 4] : [60, 5, 4];
  const rounds = new Rounds();
  // The time of the compiler must not count for the first round.
  await loadProgram();
  const peer = await startSentinelSetup(valkey);
  const rows: string[][] = [];
  const parts: string[][] = [];
  const addCpu = (title: string, percents: number[][], target: Target | null): void => {
    rows.push(
      rowOf(
        `${title}: % of a core`,
        percents.map((side) => sum(side)),
        1,
        target,
      ),
    );
    parts.push([title, ...percents[0].map((each) => figure(each, 1))]);
    if (/^4,000 requests.s$/.test(title))
      parts.push([`${title}, through a proxy`, ...percents[1].map((each) => figure(each, 1))]);
    console.error(rows.at(-1)!.join('  '));
  };
  await withMachines(scratchDirectory(), async (machines) => {
    const proxies = await sidesOf(machines);
    const direct = { ...proxies[0], entry: await directUrlOf(machines[0]) };
    const clusters = [direct, proxies[0], ...peer.sides];
    await sleep(1000 * settleSeconds);
    addCpu('idle, soon after the start', await idlePercents(clusters, count), null);
    const megabytes = clusters.map(({ pids }) => sum(pids.flat(), proportionalBytesOf) / 1e6);
    rows.push(rowOf('empty: proportional memory (PSS), MB', megabytes, 0, null));
    for (const [perSecond, target] of RATES) {
      const turns = [direct, ...proxies, ...peer.sides].map((side) => async (): Promise<Sample> => {
        const read = startMeter(side);
        return { ...(await send(side.entry, { ...MIX, perSecond, seconds, waits: side.waits })), percents: read() };
      });
      const title = `${figure(perSecond)} requests/s`;
      const byCluster = (samples: Sample[]): Sample[] => [
        samples[0],
        combine(samples.slice(1, 1 + proxies.length), mean),
        ...samples.slice(1 + proxies.length),
      ];
      if (target !== null) {
        const first: Sample[] = [];
        for (const turn of turns) first.push(await turn());
        addCpu(
          `${title}, first round`,
          byCluster(first).map(({ percents }) => percents),
          null,
        );
      }
      const results = await rounds.run(target === null ? Math.ceil(count / 2) : count, turns);
      if (results.some((side) => side.length === 0)) {
        rows.push([`${title}: the load was paused in all rounds`, ...COLUMNS.map(() => NONE), ...judge(null, target)]);
        continue;
      }
      const samples = byCluster(results.map((side) => combine(side, median)));
      addCpu(
        title,
        samples.map(({ percents }) => percents),
        target,
      );
      for (const [field, label] of LATENCIES) {
        const times = samples.map((sample) => sample[field]);
        rows.push(rowOf(`${title}: ${label}, ms`, times, 2, field === 'p50' ? target && LATENCY : null));
      }
    }
    await sleep(2 * IDLE_ROUND_MS);
    addCpu('idle', await idlePercents(clusters, count), IDLE_CPU);
  }).finally(() => Promise.all(peer.processes.map((each) => each.kill())));
  return {
    name: 'production',
    title: 'Three machines at fixed rates, and Valkey with Sentinel',
    method: [
      'Ours is three times `slotcache node` with its defaults, so each write waits for a replica. The peer is a Valkey with two replicas, append-only files and three Sentinels. Both use TLS between their processes, and not for clients. All processes count, and share these cores.',
      `Our clients go where the direct master name leads, or through each of the proxies in turn. Those of Valkey go to its master, directly or through one HAProxy. ${MIX.writePercent} % of the requests write ${MIX.valueBytes} bytes, and the others read.`,
      'Valkey acknowledges a write before a replica has it. Only in the column with WAIT do its clients send `WAIT 1 0` together with each write, directly to the master, and wait for both replies.',
      `${LOAD_METHOD} ${rounds.summary}`,
      `The idle clusters are measured ${settleSeconds} s after the start, while V8 still compiles, and again after all rounds. Each way in gets ${seconds} s of a round. A figure is the median of up to ${count} rounds after the first, and the ratios compare the direct name with Valkey without HAProxy.`,
      ...(await circumstances([CACHE_SERVER, valkey, haproxy(0, '')], options)),
    ],
    columns: ['case', ...COLUMNS, 'must', 'aim', ''],
    rows,
    details: [{ columns: ['slotcache, % of a core', ...Object.keys(KINDS)], rows: parts }],
  };
}

function sidesOf(machines: readonly Machine[]): Promise<Side[]> {
  const all = machines.flatMap((machine) => machine.pids);
  const pids = Object.values(KINDS).map((program) =>
    all.filter((pid) => readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(program)),
  );
  if (pids.flat().length !== all.length) throw new Error('a process of a machine is not counted exactly once');
  return Promise.all(machines.map(async (machine) => ({ entry: await machine.url(), pids })));
}

/** The question also makes the proxies watch each other, as they do for any client of Sentinel. */
export async function directUrlOf(machine: Machine): Promise<URL> {
  const { name } = JSON.parse(await machine.cachectl('url', '--sentinel', '--direct', '--json')) as { name: string };
  const client = await machine.connect();
  const asking = client.command('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name) as Promise<string[]>;
  const [hostname, port] = await asking.finally(() => client.close());
  const url = await machine.url();
  if (port === url.port) throw new Error(`${name} leads to a proxy`);
  return Object.assign(url, { hostname, port });
}

/** The returned function tells the percent of a core that each kind of process has used since this call. */
function startMeter({ pids }: Side): () => number[] {
  const meters = pids.map((kind) => kind.map((pid) => new CpuMeter(pid)));
  const read = (): number[] => meters.map((kind) => sum(kind, (meter) => meter.micros()));
  const before = read();
  const startMs = performance.now();
  return () => read().map((micros, i) => (micros - before[i]) / (performance.now() - startMs) / 10);
}

async function idlePercents(clusters: readonly Side[], rounds: number): Promise<number[][]> {
  const meters = clusters.map(startMeter);
  await sleep(rounds * IDLE_ROUND_MS);
  return meters.map((read) => read());
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

function combine(samples: readonly Sample[], middle: typeof mean): Sample {
  const of = (field: (sample: Sample) => number): number => middle(samples.map(field));
  const percents = samples[0].percents.map((_, kind) => of((each) => each.percents[kind]));
  const latencies = Object.fromEntries(LATENCIES.map(([field]) => [field, of((each) => each[field])]));
  return { ...samples[0], ...latencies, percents };
}

function rowOf(title: string, sides: readonly number[], digits: number, target: Target | null): string[] {
  const [ours, , valkey, waiting] = sides;
  const ratios = [ours / waiting, ours / valkey].map((ratio) => figure(ratio, 2));
  return [title, ...sides.map((side) => figure(side, digits)), ...ratios, ...judge(ours / valkey, target)];
}

/** The processes are the master, two replicas and three Sentinels. `masterPort` is the master's port for TLS. */
export async function startValkeyWithSentinels(
  valkey: Program,
): Promise<{ processes: ServerProcess[]; masterPort: number; cert: string }> {
  const { cert, settings } = await newCertificate();
  const tls = [...settings, '--tls-ca-cert-file', cert, '--tls-replication', 'yes'];
  const start = (program: Program, tlsPort = freePort()): Promise<ServerProcess> =>
    ServerProcess.start(withSettings(program, ...tls, '--tls-port', String(tlsPort)));
  const server = (...flags: string[]): Program =>
    inDirectory(valkey, mkdtempSync(join(scratchDirectory(), 'valkey-')), '--appendonly', 'yes', ...flags);
  const masterPort = freePort();
  const processes = [await start(server('--repl-diskless-sync-delay', '0'), masterPort)];
  while (processes.length < 3) {
    const replica = await start(server('--replicaof', '127.0.0.1', String(masterPort)));
    await until(async () => (await infoOf(replica))?.master_link_status === 'up');
    processes.push(replica);
  }
  while (processes.length < 6) {
    const sentinel = await start({ ...REDIS_SENTINEL, command: valkey.command });
    await askOf(sentinel, ['SENTINEL', 'MONITOR', 'group', '127.0.0.1', masterPort, 2]);
    processes.push(sentinel);
  }
  for (const sentinel of processes.slice(3))
    await until(async () => (await infoOf(sentinel))?.master0.includes('slaves=2,sentinels=3'));
  return { processes, masterPort, cert };
}

async function startSentinelSetup(valkey: Program): Promise<{ processes: ServerProcess[]; sides: Side[] }> {
  const { cert, masterPort, processes } = await startValkeyWithSentinels(valkey);
  const balancer = await ServerProcess.start(haproxy(masterPort, cert));
  const pids = processes.map(({ pid }) => pid);
  const sides = [
    { entry: processes[0].port, pids: [pids] },
    { entry: processes[0].port, pids: [pids], waits: true },
    { entry: balancer.port, pids: [pids, [balancer.pid]] },
  ];
  return { processes: [...processes, balancer], sides };
}

export function haproxy(masterPort: number, authorityFile?: string): Program {
  return {
    name: 'HAProxy',
    command: 'haproxy',
    serve(port) {
      const file = join(scratchDirectory(), 'haproxy.cfg');
      const timeouts = ['connect', 'client', 'server'].map((name) => `timeout ${name} 1m`);
      const server = `server master 127.0.0.1:${masterPort}${authorityFile === undefined ? '' : ` ssl ca-file ${authorityFile}`}`;
      writeFileSync(
        file,
        ['global', 'maxconn 1000', 'listen valkey', `bind 127.0.0.1:${port}`, ...timeouts, server, ''].join('\n'),
      );
      return ['-f', file];
    },
    versionFlag: '-v',
    remedy: 'install it (Debian package haproxy)',
  };
}
