/**
 * How fast is the control plane, and what does it cost?
 *
 * The bench runs three cache-config processes that replicate a log. It measures how long it takes until a
 * change of the view has reached every proxy; how many changes, leases and reads are possible; how long no
 * change is possible after the leader is killed; and the cost of an idle server. Everything runs on one machine
 * with one disk, together with the clients: five processes share two processors. Three machines would be faster
 * in everything except the network.
 *
 * There are two comparisons in the same run: the disk alone, because no change can be faster than one write and
 * fsync; and redis-sentinel, which monitors the same servers.
 */
import { closeSync, fdatasyncSync, mkdtempSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sum } from '../src/base';
import { CLUSTER_SETTINGS } from '../src/nodes/config/state/cluster-settings';
import type { Client } from '../src/net';
import type { CommandArgument, Reply } from '../src/resp';
import type { Cluster } from '../test/harness/cluster';
import { connectResp3, type Node } from '../test/harness/node';
import { gauged, newCluster } from './managed-groups';
import { BenchError, type Program, scratchDirectory, ServerProcess } from './processes';
import { daemon, REDIS_SERVER, startIfPossible } from './programs';
import { circumstances, figure, judge, NONE, type Options, type Report, type Target } from './table';

const COLUMNS = ['', 'p50', 'p99', 'max', 'per second', 'leader', 'follower', 'must', 'aim', ''];
/** The 99th percentile in milliseconds, from the command to the last subscriber. */
const VIEW: Target = { must: 100, aim: 50 };

const VIEW_CHANGES = 200;
const SUBSCRIBERS = 100;
const CLIENTS = 50;
const QUICK_DIVISOR = 10;
const LEADERS_KILLED = 20;
const WATCHED_GROUPS = 5;
const IDLE_MS = 10_000;
const DISK_RECORD = Buffer.alloc(200, 'x');
const PUSH_MS_MAX = 10_000;
/** The run id of the proxy that requests leases. */
const RUN_ID = 'b'.repeat(40);

export const REDIS_SENTINEL: Program = {
  name: 'redis-sentinel',
  command: 'redis-server',
  serve(port) {
    const file = join(scratchDirectory(), `sentinel-${port}.conf`);
    writeFileSync(file, `port ${port}\nbind 127.0.0.1\ndir ${scratchDirectory()}\n`);
    return [file, '--sentinel'];
  },
  versionFlag: '--version',
  remedy: 'install Redis (Debian package redis-server)',
};

export async function benchControl(options: Options): Promise<Report> {
  if (options.calibrate) throw new BenchError('control: there is no peer to compare with itself');
  const divisor = options.quick ? QUICK_DIVISOR : 1;
  const changes = VIEW_CHANGES / divisor;
  const killed = options.quick ? LEADERS_KILLED / 4 : LEADERS_KILLED;
  const idleMs = options.quick ? IDLE_MS / 4 : IDLE_MS;
  const rows: string[][] = [latencyRow('the disk alone: write and fsync, ms', diskMs(1000 / divisor))];
  const groups = Array<number>(WATCHED_GROUPS).fill(1);
  const trio = await newCluster({ configs: 3, groups, proxies: 0, engine: 'redis' }).start();
  try {
    rows.push(await views(trio, changes));
    rows.push(...(await requests(trio, divisor)));
    rows.push(latencyRow('kill -9 of the leader to the next change, ms', await losses(trio, killed)));
    rows.push(...(await idle(trio, idleMs)));
  } finally {
    await trio.stop();
  }
  return {
    name: 'control',
    title: 'cache-config: three of them on one machine',
    method: [
      'Three config servers, each with its log in a directory of the same disk, default settings; clients are one more process on the same machine. All times as the clients see them.',
      `A view: from sending a command to the last push, ${SUBSCRIBERS} RESP3 subscribers spread over the three; ${changes} changes, one at a time.`,
      'Changes, leases, reads: each client sends one request, and the next when it is answered. Times in ms; leader and follower: µs of CPU per request, all threads, from /proc, followers as their mean. Reads are linearizable.',
      `Loss of the leader: kill -9, then a change at once by one of the others, ${killed} times; the killed one is back before the next. The system tells the others that its connections are gone; of a machine that is cut off they would hear nothing, and wait for the election timeout (150–300 ms) besides.`,
      `Idle: watching ${WATCHED_GROUPS} redis-server, one group each, for ${figure(idleMs / 1000, 1)} s; one redis-sentinel watches the same. CPU in percent of a processor; memory resident.`,
      ...(await circumstances([daemon('cache-config', '--port'), REDIS_SENTINEL, REDIS_SERVER], options)),
    ],
    columns: COLUMNS,
    rows,
  };
}

/** Measures a write and fsync of a record with the size of a log entry, on the disk of the logs. */
function diskMs(times: number): number[] {
  const file = openSync(join(mkdtempSync(join(scratchDirectory(), 'disk-')), 'log'), 'a');
  const took = Array.from({ length: times }, () => {
    const startedMs = performance.now();
    writeSync(file, DISK_RECORD);
    fdatasyncSync(file);
    return performance.now() - startedMs;
  });
  closeSync(file);
  return took;
}

// ── distribution of a view ──────────────────────────────────────────────────────────────────────────────────────────

async function views(trio: Cluster, changes: number): Promise<string[]> {
  const operator = await connectResp3(await trio.leader());
  const arrivals = new Arrivals();
  const subscribers: Client[] = [];
  const subscribed = arrivals.of(SUBSCRIBERS);
  for (let i = 0; i < SUBSCRIBERS; i++) {
    const push = ({ values }: { readonly values: readonly unknown[] }): void => arrivals.add(Number(values[1]));
    const subscriber = await connectResp3(trio.configs[i % trio.configs.length], PUSH_MS_MAX, { push });
    await subscriber.command('VIEW', 'SUBSCRIBE', -1);
    subscribers.push(subscriber);
  }
  await subscribed;
  const took: number[] = [];
  for (let i = 0; i < changes; i++) {
    const startedMs = performance.now();
    const everywhere = arrivals.of(SUBSCRIBERS);
    await operator.command('SLOTS', 'ASSIGN', '0-99', 1 + (i % WATCHED_GROUPS), 'FORCE');
    took.push((await everywhere) - startedMs);
  }
  await Promise.all([operator, ...subscribers].map((client) => client.close()));
  return latencyRow(`a view, to the last of ${SUBSCRIBERS} subscribers, ms`, took, VIEW);
}

/**
 * Counts the pushes of a change. Changes are made one at a time, so all pushes before the next change belong to
 * this one.
 */
class Arrivals {
  private missing = 0;
  private finish: (atMs: number) => void = () => {};

  /** Resolves with the time (`performance.now()`) when `count` pushes have arrived. Rejects after a timeout. */
  of(count: number): Promise<number> {
    this.missing = count;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new BenchError(`${this.missing} subscribers got no push`)), PUSH_MS_MAX);
      this.finish = (atMs) => {
        clearTimeout(timer);
        resolve(atMs);
      };
    });
  }

  add(version: number): void {
    if (Number.isInteger(version) && --this.missing === 0) this.finish(performance.now());
  }
}

// ── requests ────────────────────────────────────────────────────────────────────────────────────────────────────────

interface Load {
  readonly name: string;
  /** Whether requests go to a follower, which forwards them to the leader. */
  readonly isForwarded?: boolean;
  readonly clients: number;
  readonly requests: number;
  /** Returns the words of request number `i`. */
  readonly words: (i: number) => CommandArgument[];
  /** Checks the reply. A refused request would be too cheap to count. */
  readonly isGranted?: (reply: Reply) => boolean;
}

async function requests(trio: Cluster, divisor: number): Promise<string[][]> {
  const client = await connectResp3(await trio.leader());
  await client.command('PROXY', 'REGISTER', RUN_ID, '127.0.0.1:6380');
  // A proxy gets leases only while it uses the latest view.
  let version = 0;
  const many = { clients: CLIENTS, requests: 10_000 / divisor };
  const changes = {
    words: (i: number): CommandArgument[] => ['SET', 'failover-interval-ms', 50_000 + (i % 10_000)],
  };
  const leases = {
    words: (): CommandArgument[] => ['LEASE', 'RENEW', 'PROXY', RUN_ID, version],
    isGranted: (reply: Reply): boolean => Array.isArray(reply) && Number(reply[0]) > 0,
  };
  const reads = { words: (): CommandArgument[] => ['SETTINGS'] };
  const loads: readonly Load[] = [
    { ...changes, name: 'changes, 1 client', clients: 1, requests: 2000 / divisor },
    { ...changes, ...many, name: `changes, ${CLIENTS} clients` },
    { ...changes, ...many, name: `changes by a follower, ${CLIENTS} clients`, isForwarded: true },
    { ...leases, ...many, name: `leases, ${CLIENTS} clients`, requests: 4 * many.requests },
    {
      ...leases,
      ...many,
      name: `leases by a follower, ${CLIENTS} clients`,
      requests: 4 * many.requests,
      isForwarded: true,
    },
    { ...reads, name: 'reads, 1 client', clients: 1, requests: 4000 / divisor },
    { ...reads, ...many, name: `reads, ${CLIENTS} clients`, requests: 4 * many.requests },
  ];
  const rows: string[][] = [];
  for (const load of loads) {
    version = await versionNow(client);
    rows.push(await underLoad(trio, load));
  }
  await client.close();
  return rows;
}

async function underLoad(trio: Cluster, load: Load): Promise<string[]> {
  const { name, clients, words, isGranted = () => true, isForwarded = false } = load;
  const leader = await trio.leader();
  const followers = trio.configs.filter((config) => config !== leader);
  const asked = isForwarded ? followers[0] : leader;
  const all = await Promise.all(Array.from({ length: clients }, () => connectResp3(asked)));
  const took: number[] = [];
  let next = 0;
  const cpu = cpuOf(leader, followers);
  const startedMs = performance.now();
  await Promise.all(
    all.map(async (client) => {
      while (next < load.requests) {
        const sentMs = performance.now();
        const reply = await client.command(...words(next++));
        took.push(performance.now() - sentMs);
        if (!isGranted(reply)) throw new BenchError(`${name}: refused by ${String(reply)}`);
      }
    }),
  );
  const seconds = (performance.now() - startedMs) / 1000;
  const spent = cpu();
  await Promise.all(all.map((client) => client.close()));
  const micros = (value: number): string => figure(value / load.requests, 0, ' µs');
  const row = latencyRow(name, took);
  return [
    ...row.slice(0, 4),
    figure(load.requests / seconds),
    micros(spent.leader),
    micros(spent.follower),
    ...row.slice(7),
  ];
}

/** Returns the version of the latest view. */
async function versionNow(client: Client): Promise<number> {
  const status = (await client.command('STATUS')) as Map<Reply, Reply>;
  return Number(status.get('version'));
}

/** Starts a measurement. The returned function returns the CPU time since then, in microseconds. */
function cpuOf(leader: Node, followers: readonly Node[]): () => { leader: number; follower: number } {
  const sides = [[gauged(leader)], followers.map(gauged)];
  const read = () => sides.map((side) => sum(side, (each) => each.cpuMicros()) / side.length);
  const before = read();
  return () => {
    const now = read();
    return { leader: now[0] - before[0], follower: now[1] - before[1] };
  };
}

// ── loss of the leader ──────────────────────────────────────────────────────────────────────────────────────────────

async function losses(trio: Cluster, times: number): Promise<number[]> {
  const took: number[] = [];
  for (let i = 0; i < times; i++) {
    const leader = await trio.leader();
    const [other] = trio.configs.filter((config) => config !== leader);
    const client = await connectResp3(other);
    const startedMs = performance.now();
    const gone = leader.kill();
    await changeAtLast(client, i);
    took.push(performance.now() - startedMs);
    await gone;
    await client.close();
    await leader.start();
    await trio.untilLed();
  }
  return took;
}

/** Sends a change with one request id until it succeeds. */
async function changeAtLast(client: Client, i: number): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    try {
      await client.command('ONCE', `loss-${i}`, 'SET', 'failover-interval-ms', 40_000 + i);
      return;
    } catch (error) {
      if (attempt === 9)
        throw new BenchError(`no change after the loss of a leader: ${String(error)}`, { cause: error });
    }
  }
}

// ── idle ────────────────────────────────────────────────────────────────────────────────────────────────────────────

async function idle(trio: Cluster, forMs: number): Promise<string[][]> {
  const leader = await trio.leader();
  const followers = trio.configs.filter((config) => config !== leader);
  const sentinel = await startIfPossible(REDIS_SENTINEL);
  try {
    if (sentinel !== null) await monitor(sentinel, trio.servers);
    await sleep(forMs / 2);
    const cpu = cpuOf(leader, followers);
    const sentinelMicros = sentinel?.cpuMicros() ?? 0;
    await sleep(forMs);
    const spent = cpu();
    const percent = (micros: number): string => figure(micros / 10 / forMs, 1, ' %');
    const mib = (process: ServerProcess): string => figure(process.residentBytes() / 2 ** 20, 0, ' MiB');
    const rows = [
      costRow('idle: CPU', percent(spent.leader), percent(spent.follower)),
      costRow('idle: memory', mib(gauged(leader)), mib(gauged(followers[0]))),
    ];
    if (sentinel === null) return rows;
    return [
      ...rows,
      costRow('redis-sentinel, idle: CPU', percent(sentinel.cpuMicros() - sentinelMicros), NONE),
      costRow('redis-sentinel, idle: memory', mib(sentinel), NONE),
    ];
  } finally {
    await sentinel?.stop();
  }
}

async function monitor(sentinel: ServerProcess, masters: readonly Node[]): Promise<void> {
  const client = await connectResp3(sentinel);
  for (const [i, { port }] of masters.entries()) {
    await client.command('SENTINEL', 'MONITOR', `group${i + 1}`, '127.0.0.1', port, 1);
    await client.command(
      'SENTINEL',
      'SET',
      `group${i + 1}`,
      'down-after-milliseconds',
      CLUSTER_SETTINGS['down-after-ms'].initial,
    );
  }
  await client.close();
}

// ── rows ────────────────────────────────────────────────────────────────────────────────────────────────────────────

function latencyRow(name: string, tookMs: readonly number[], target: Target | null = null): string[] {
  const sorted = [...tookMs].sort((a, b) => a - b);
  const at = (share: number): number => sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))];
  const p99 = at(0.99);
  return [name, ...[at(0.5), p99, at(1)].map((ms) => figure(ms, 2)), NONE, NONE, NONE, ...judge(p99, target, ' ms')];
}

function costRow(name: string, leader: string, follower: string): string[] {
  return [name, NONE, NONE, NONE, NONE, leader, follower, ...judge(null, null)];
}
