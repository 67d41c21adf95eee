/**
 * What do clients notice of faults? These benches run `npm run drill`, and make tables of its figures.
 *
 * A drill is a process of its own, because it starts itself again in other network namespaces. A drill that fails, or
 * that lacks a figure, ends the bench without a table. A slow round is no failure here, because otherwise only
 * the fast runs would be published.
 */
import { DOWN_AFTER_MS } from '../test/drill/control/formation';
import { quantile, runDrill, type Report as DrillReport } from '../test/harness/report';
import { BenchError } from './processes';
import { CACHE_SERVER, REDIS_SERVER } from './programs';
import { circumstances, figure, type Options, type Report } from './table';

/** Runs a drill with these arguments, and resolves with the report of each variant. */
export type Drill = (...args: string[]) => Promise<Record<string, DrillReport>>;

/** The drills' own defaults are larger, because they search for rare faults. With them, a run would take an hour longer. */
const ROUNDS = { outages: 20, disturbances: 10 };
export const FAILOVER_ROUNDS = 10;
const DISTURBANCE_MINUTES = 2;

const NEXT_WRITE = 'time until writes succeed';
export const TIME_COLUMNS = ['rounds', 'median', 'longest'];

/** The label of a row, the variant of the drill `control`, and its measurement. */
const FAILOVERS = [
  ['master killed (`kill -9`): until the next write', 'kill', NEXT_WRITE],
  ['master frozen (SIGSTOP): until the next write', 'freeze', NEXT_WRITE],
  ['config leader and master killed together: until the next write', 'both', NEXT_WRITE],
  ['config leader killed: until the next change of the cluster', 'leader', 'time until the next change'],
  ['planned switch at 10,000 writes a second: longest wait', 'switch', 'longest stall'],
  ['master cut off with a client: until its last acknowledgement', 'cut', 'last acknowledgement in the isolated zone'],
] as const;

const LASTING = ['--seconds', String(60 * DISTURBANCE_MINUTES)];
const REPEATED = ['--rounds', String(ROUNDS.disturbances)];

/** The label of a row, and the arguments of the drill `availability`. */
const DISTURBANCES = [
  [`all config servers are down for ${DISTURBANCE_MINUTES} minutes`, 'configs-down', ...LASTING],
  ['one command takes over 10 s (wait in other groups)', 'long-command'],
  [`all processes are paused for 5 s, ${ROUNDS.disturbances} times (wait after a pause)`, 'paused', ...REPEATED],
  [`${DISTURBANCE_MINUTES} minutes beside 16 busy loops, with a rebalance`, 'starved', ...LASTING],
  [`SIGTERM of each master and of the config leader, ${ROUNDS.disturbances} times`, 'sigterm', ...REPEATED],
];

/** By the scenario of the drill `availability`: the labels of rows, by their measurement. */
const OUTAGES = {
  crash: { 'from kill -9 to the next write': '`kill -9` of a master' },
  'crash-attested': { 'from kill -9 to the next write': 'the same, and its end is reported as by an agent' },
  silent: {
    'one silent master: until the next write': 'a silent master',
    'two at once: until the next write': 'two silent masters at once',
    'again after 10 s: until the next write': 'the successor is silent 10 s later',
  },
};

/** By the scenario of the drill `kubernetes`: the labels of rows, by their step. */
const KUBERNETES_STEPS = {
  restart: { 'rollout restart': '`rollout restart` of everything', 'new image': 'a new image' },
  evict: { 'eviction of each pod': 'eviction of each pod, without volumes' },
  lifecycle: { '2 groups to 3': '2 groups to 3', '3 groups to 2': '3 groups to 2' },
  failover: {
    'master deleted by force, first time': 'a master is deleted by force, and still gets SIGTERM',
    'master deleted by force, second time': 'the same again, within a minute',
    'master silenced, killed and deleted, first time': 'a master is cut off, killed and deleted',
    'master silenced, killed and deleted, second time': 'the same again, within a minute',
  },
  'lost-pods': { 'all pods deleted': 'all pods are deleted' },
  standalone: { 'rollout restart': '`rollout restart` of a standalone node' },
};

export async function benchStock(options: Options): Promise<Report> {
  return {
    name: 'stock',
    title: 'redis-server as the data node',
    method: [
      `\`down-after-ms\` is ${DOWN_AFTER_MS}, the default.`,
      ...(await circumstances([CACHE_SERVER, REDIS_SERVER], options)),
    ],
    columns: ['ms', ...TIME_COLUMNS],
    rows: await failoverRows(passedDrill, '-redis', options.quick ? 1 : FAILOVER_ROUNDS),
  };
}

export async function benchAvailability(options: Options): Promise<Report> {
  const sizes = options.quick ? ['--rounds', '2', '--seconds', '10', '--loops', '1'] : [];
  return {
    name: 'availability',
    title: 'Faults that need no failover',
    method: await circumstances([CACHE_SERVER], options),
    columns: ['fault', 'failovers', 'errors', 'lost writes or jobs', 'longest wait of a writer'],
    rows: await disturbanceRows((...args) => passedDrill(...args, ...sizes)),
  };
}

export async function benchOutages(options: Options): Promise<Report> {
  return {
    name: 'outages',
    title: 'Lost masters',
    method: await circumstances([CACHE_SERVER], options),
    columns: ['until all writers of the group succeed again, ms', ...TIME_COLUMNS],
    rows: await outageRows((...args) => passedDrill(...args, ...(options.quick ? ['--rounds', '2'] : []))),
  };
}

export async function benchKubernetes(options: Options): Promise<Report> {
  const reports = await passedDrill('kubernetes', 'install', ...Object.keys(KUBERNETES_STEPS));
  const [seconds] = valuesOf(reports['install'], 'seconds');
  const tools = [
    { ...REDIS_SERVER, name: 'Kubernetes', command: 'kubelet' },
    { ...REDIS_SERVER, name: 'Helm', command: 'helm', versionFlag: 'version' },
  ];
  return {
    name: 'kubernetes',
    title: 'The Helm chart under writes',
    method: [
      `From \`helm install --wait\` to the first write it took ${seconds} s.`,
      ...(await circumstances([CACHE_SERVER, ...tools], options)),
    ],
    columns: ['step', 'until all is ready', 'writes', 'lost', 'errors', 'longest time without a write'],
    rows: kubernetesRows(reports),
  };
}

export async function failoverRows(drill: Drill, suffix: string, rounds: number): Promise<string[][]> {
  const rows = [];
  for (const [label, variant, measurement] of FAILOVERS) {
    const [report] = Object.values(await drill('control', '--policy', variant + suffix, '--rounds', String(rounds)));
    rows.push(timeRow(label, valuesOf(report, measurement)));
  }
  return rows;
}

export async function disturbanceRows(drill: Drill): Promise<string[][]> {
  const rows = [];
  for (const [label, ...args] of DISTURBANCES) {
    const [report] = Object.values(await drill('availability', ...args));
    const names = ['failovers', 'errors', 'lost writes', 'lost jobs', 'longest wait of a writer'];
    const [failovers, errors, writes, jobs, waitMs] = names.map((name) => Math.max(...valuesOf(report, name)));
    rows.push([label, figure(failovers), figure(errors), figure(writes + jobs), figure(waitMs, 0, ' ms')]);
  }
  return rows;
}

export async function outageRows(drill: Drill): Promise<string[][]> {
  const rows = [];
  for (const [scenario, labels] of Object.entries(OUTAGES)) {
    // A round of `silent` has three faults and long waits, so it keeps its few rounds.
    const rounds = scenario === 'silent' ? [] : ['--rounds', String(ROUNDS.outages)];
    const [report] = Object.values(await drill('availability', scenario, ...rounds));
    for (const [measurement, label] of Object.entries(labels)) rows.push(timeRow(label, valuesOf(report, measurement)));
  }
  return rows;
}

export function kubernetesRows(reports: Record<string, DrillReport>): string[][] {
  return Object.entries(KUBERNETES_STEPS).flatMap(([scenario, labels]) =>
    Object.entries(labels).map(([step, label]) => {
      const cell = (what: string, unit = '') => figure(valuesOf(reports[scenario], `${step}: ${what}`)[0], 0, unit);
      return [label, cell('seconds', ' s'), cell('writes'), cell('lost'), cell('errors'), cell('pauseMs', ' ms')];
    }),
  );
}

export function timeRow(label: string, timesMs: readonly number[]): string[] {
  return [label, figure(timesMs.length), figure(quantile(timesMs, 0.5)), figure(quantile(timesMs, 1))];
}

/** The name of a figure may go on with the size of its fault. */
function valuesOf({ values = {} }: DrillReport, name: string): number[] {
  const found = values[name] ?? Object.entries(values).find(([each]) => each.startsWith(name))?.[1];
  if (found === undefined) throw new BenchError(`the drill has not measured "${name}"`);
  return [found].flat();
}

export async function passedDrill(...args: string[]): ReturnType<Drill> {
  const reports = await runDrill(...args);
  for (const { failures, figures } of Object.values(reports)) {
    console.error(figures);
    if (failures.length > 0) throw new BenchError(`npm run drill -- ${args.join(' ')} has failed: ${failures[0]}`);
  }
  return reports;
}
