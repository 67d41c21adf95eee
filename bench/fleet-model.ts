/**
 * The model of a simulated fleet: one real cluster, of which the admin's state and the metrics under load are recorded.
 * So the fleet has the records, the metric families and the amount of text of this version, without a stored sample.
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { runProgram } from '../src/programs/ctl/program';
import { SimulatedPlatform } from '../src/programs/local/simulated-platform';
import { realTimers } from '../src/base';
import { Client } from '../src/net';
import { BenchError } from './processes';

export const MODEL_NAME = 'model';
export const HOST_BYTES = 128 * 2 ** 30;
export const MAXMEMORY_BYTES = 4 * 2 ** 30;
const LOAD_ROUNDS = 300;
/** Two clients send 12 commands in each round. */
const MODEL_REQUESTS = 2 * 12 * LOAD_ROUNDS;

export interface Model {
  /** The contents of state.log, and a token that is valid there. */
  readonly state: string;
  readonly token: string;
  /** The metrics of each node, by its id; those of an agent under ''. */
  readonly texts: Readonly<Record<string, string>>;
}

export async function recordModel(): Promise<Model> {
  const programs = resolve('dist/bin');
  const platform = new SimulatedPlatform({
    programs,
    network: '127.23.0',
    hostsPerZone: 2,
    port: 0,
    hostMemory: String(HOST_BYTES),
  });
  try {
    await platform.start();
    let output = '';
    const print = (text: string): void => void (output += text);
    const line = `--admin ${platform.url} --token ${platform.token} clusters create ${MODEL_NAME} --maxmemory ${MAXMEMORY_BYTES} --balancers 1 --yes`;
    if ((await runProgram(line.split(' '), { out: print, err: print })) !== 0)
      throw new BenchError(`the model cluster cannot be created:\n${output}`);
    const [url] = await platform.call('GET /clusters/{cluster}/urls', { cluster: MODEL_NAME });
    // The load balancer gives one of the clients to each proxy.
    await Promise.all([load(new URL(url)), load(new URL(url))]);
    const texts = await scrape(platform);
    return {
      state: readFileSync(join(platform.directory, 'admin', 'state.log'), 'utf8'),
      token: platform.token,
      texts,
    };
  } finally {
    await platform.stop();
  }
}

/** Some metrics exist for each command that was used, so it uses several. */
async function load({ hostname: host, password, port }: URL): Promise<void> {
  const client = await Client.connect({ host, port: Number(port) }, realTimers);
  await client.command('AUTH', password);
  for (let i = 0; i < LOAD_ROUNDS; i++) {
    const writes = [`SET s${i} v`, `EXPIRE s${i} 600`, `INCR n${i}`, `HSET h${i} f v`, `ZADD z${i} 1 m`, `DEL d${i}`];
    const reads = [`GET s${i}`, `GET n${i}`, `GET s${2 * i}`, `HGETALL h${i}`, `ZRANGE z${i} 0 9`, `TTL s${i}`];
    await Promise.allSettled([...writes, ...reads].map((line) => client.command(...line.split(' '))));
  }
  await client.close();
}

async function scrape(platform: SimulatedPlatform): Promise<Record<string, string>> {
  const targets = await platform.call('GET /sd/prometheus');
  const texts = targets.map(async ({ targets: [agent], labels: { pod = '' } }) => {
    const response = await fetch(`http://${agent}/${pod === '' ? 'metrics' : `probe?node=${pod}`}`);
    return [pod, await response.text()] as const;
  });
  return Object.fromEntries(await Promise.all(texts));
}

/** What the metrics of a simulated node or host depend on. */
export interface Moment {
  readonly uptimeSeconds: number;
  /** Of its cluster, since the start. */
  readonly requests: number;
  /** The share of its memory that is used. */
  readonly fill: number;
}

type Course = (recorded: number, moment: Moment) => number;

/** The first match applies. Other samples keep their recorded values. Times are replaced: they depend on this machine. */
const COURSES: readonly (readonly [RegExp, Course])[] = [
  [/^\w+uptime_(in_)?seconds/, (_, { uptimeSeconds }) => uptimeSeconds],
  [/^node_cpu_seconds_total.*idle/, (_, { uptimeSeconds }) => 0.7 * uptimeSeconds],
  [/^\w+_cpu_\w*seconds_total/, (_, { requests }) => 5e-6 * requests],
  [/^node_memory_MemAvailable/, (_, { fill }) => Math.round((1 - fill) * HOST_BYTES)],
  [/^redis_memory_used_dataset/, (_, { fill }) => Math.round(fill * MAXMEMORY_BYTES)],
  [/^redis_db_keys/, (_, { fill }) => Math.round((fill * MAXMEMORY_BYTES) / 400)],
  [/^\w+(connections_active|current_sessions)/, (_, { fill }) => Math.round(500 * fill)],
  [/^\w+(repl_offset|slave_offset_bytes)/, (_, { requests }) => Math.round(20 * requests)],
  [/^\w+slave_lag_seconds/, () => 0],
  [/^nodejs_eventloop_lag/, () => 0.011],
  [/^\w+command_latency_seconds/, (_, { fill }) => 0.001 * fill],
  [/^nodejs_gc|"err"|failed|rejected/, (recorded) => recorded],
  [
    /^\w+(commands\w*_total|keyspace_\w+_total|duration_seconds_(bucket|count|sum)|bytes(_in)?_total)/,
    (recorded, { requests }) => Math.round((recorded * requests) / MODEL_REQUESTS),
  ],
];

/** Returns a function that gives the recorded text with the values of a moment. */
export function animated(text: string): (moment: Moment) => string {
  const parts: (string | ((moment: Moment) => number))[] = [];
  let [constant, bucket] = ['', 0];
  const withLatencies = text.replace(
    /(?<=_by_duration_total)\{seconds=.*/g,
    () => `{seconds="${(0.0002 * 1.1 ** bucket).toPrecision(3)}"} ${0.15 * MODEL_REQUESTS * 0.7 ** bucket++}`,
  );
  for (const line of withLatencies.split('\n')) {
    const course = COURSES.find(([pattern]) => pattern.test(line))?.[1];
    if (course === undefined || line.startsWith('#')) {
      constant += `${line}\n`;
      continue;
    }
    const valueAt = line.lastIndexOf(' ') + 1;
    parts.push(constant + line.slice(0, valueAt), course.bind(null, Number(line.slice(valueAt))));
    constant = '\n';
  }
  return (moment) => parts.map((part) => (typeof part === 'string' ? part : part(moment))).join('') + constant;
}
