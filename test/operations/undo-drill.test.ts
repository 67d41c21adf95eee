/**
 * `backups restore --at` with real processes. Random commands run between failovers, moves, rewrites and restarts, and the model
 * records what clients could read after each second. The tests share a cluster, and run in their order.
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Random, realTimers } from '../../src/base';
import { commands, FLAG_BLOCKING } from '../../src/commands';
import { Payloads } from '../../src/nodes/mirror';
import { logIn, secondText } from '../../src/operations';
import type { CommandArgument } from '../../src/resp';
import { randomSentence } from '../fuzz/sentences';
import { Cluster, killAll, startAll } from '../harness/cluster';
import { build, endAll, ROOT } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { askOf, infoOf, type Node } from '../harness/node';
import { insist, PATIENCE_MS, sleep } from '../harness/until';
import { rounds } from '../rounds';
import { wordsOf } from './undo-stage';

type State = Map<string, { payload: Buffer; expiry: number }>;

const random = new Random(Number(process.env.SEED ?? 1));
const folder = makeFolder();
const cluster = new Cluster(join(ROOT, 'dist/bin'), folder, {
  configs: 1,
  groups: [3, 3],
  proxies: 1,
  serverFlags: ['--save', '', '--appendonly', 'yes'],
});
const payloads = new Payloads(random);
const model = new Map<number, State>();
/** Database 1 is whole, so that commands can use any of its keys together. */
const DATABASES = [0, 1];
/** The model cannot follow short expiries, and other databases are not part of it. */
const AVOIDED = /^(\w*EXPIRE\w*|\w*[ST]ETEX|H?GETEX|[EP]X(AT)?|RESTORE.*|MOVE|MIGRATE|DB|SWAPDB|FLUSH\w*|FUNCTION)$/i;
const WRITES = commands.all.filter(
  ({ flags, isWrite, name }) => isWrite && (flags & FLAG_BLOCKING) === 0 && !name.includes(' '),
);
const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random.fraction() * items.length)];

async function send(database: number, all: readonly (readonly CommandArgument[])[]) {
  const client = await logIn(
    realTimers,
    { host: '127.0.0.1', port: cluster.proxies[0].port, password: '' },
    { binary: true, protocol: 2, limitMs: PATIENCE_MS },
  );
  return (await client.pipeline([['SELECT', database], ...all]).finally(() => client.close())).slice(1);
}

async function readState(): Promise<State> {
  const state: State = new Map();
  for (const database of DATABASES) {
    const [keys] = (await send(database, [['KEYS', '*']])) as Buffer[][];
    const replies = await send(
      database,
      keys.flatMap((key) => [
        ['DUMP', key],
        ['PEXPIRETIME', key],
      ]),
    );
    for (const [i, key] of keys.entries())
      state.set(`${database} ${key.toString('latin1')}`, {
        payload: replies[2 * i] as Buffer,
        expiry: replies[2 * i + 1] as number,
      });
  }
  return state;
}

function differences(found: State, wanted: State): string[] {
  return [...new Set([...found.keys(), ...wanted.keys()])].filter((name) => {
    const [one, other] = [found.get(name), wanted.get(name)];
    return !one || !other || one.expiry !== other.expiry || payloads.areEqual(one.payload, other.payload) !== true;
  });
}

async function writeRandomly(): Promise<void> {
  const key = (): string => `k:${Math.floor(random.fraction() * 300)}`;
  const script =
    "redis.call('SET', KEYS[2], (redis.call('GET', KEYS[1]) or '') .. 'x'); return redis.call('DEL', KEYS[1])";
  for (const database of DATABASES) {
    const sentences = Array.from({ length: 200 }, () => randomSentence(random, pick(WRITES)))
      .filter((words) => !words.some((word) => AVOIDED.test(word)))
      .map((words) => words.map((word) => Buffer.from(word, 'latin1')));
    const plain = Array.from({ length: 30 }, () => [
      ['APPEND', key(), random.identifier().slice(0, 4)],
      ['MSET', key(), 'a', key(), 'b'],
      ['RENAME', key(), key()],
      ['EVAL', script, 2, key(), key()],
      ['EXPIRE', key(), 86_400],
      ['UNLINK', key(), key()],
    ]);
    await send(database, [...sentences, ...plain.flat()]);
  }
}

/** Returns a second that begins after all writes so far, and before all later ones. */
async function nextSecond(): Promise<number> {
  const second = Math.floor(Date.now() / 1000) + 1;
  await sleep(second * 1000 - Date.now() + 20);
  return second;
}

async function record(): Promise<number> {
  const state = await readState();
  const second = await nextSecond();
  model.set(second, state);
  return second;
}

const restore = (second: number, ...more: string[]) =>
  cluster.cachectl('backups', 'restore', '--at', secondText(second), '--yes', '--json', ...more).then(JSON.parse);

async function checkRandomSeconds(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const [second, then] = pick([...model]);
    const [pattern, flushes] = [pick([null, null, 'k:1*', 'k:*']), random.fraction() < 0.7];
    const matches = (name: string): boolean => pattern === null || name.slice(2).startsWith(pattern.slice(0, -1));
    const staying = [...(await readState())].filter(([name]) => !flushes || !matches(name));
    await restore(second, ...(pattern === null ? [] : ['--match', pattern]), ...(flushes ? ['--flush'] : []));
    const wanted = new Map([...staying, ...[...then].filter(([name]) => matches(name))]);
    expect(differences(await readState(), wanted), `${secondText(second)} ${pattern} ${flushes}`).toEqual([]);
  }
}

async function replicaOf(group: number): Promise<Node> {
  const master = await cluster.masterOf(group);
  return pick(cluster.membersOf(group).filter((member) => member !== master));
}

async function rewrite(node: Node): Promise<void> {
  await insist('a rewrite begins', () => askOf(node, ['BGREWRITEAOF']));
  await insist('it ends', async () => (await infoOf(node))?.aof_rewrite_in_progress === '0');
}

const EVENTS: readonly ((group: number) => Promise<unknown>)[] = [
  (group) => Promise.all(cluster.membersOf(group).map(rewrite)),
  async (group) => {
    const first = Math.floor(random.fraction() * 700);
    await cluster.move(`${first}-${first + 300}`, group);
  },
  async (group) => {
    const master = await cluster.masterOf(group);
    await master.kill('SIGKILL');
    await insist('another is the master', async () => (await cluster.masterOf(group)) !== master);
    await master.start();
  },
  async (group) => {
    const replica = await replicaOf(group);
    await replica.kill('SIGKILL');
    await writeRandomly();
    await record();
    await replica.start();
  },
  async (group) => {
    const replica = await replicaOf(group);
    await replica.kill();
    rmSync(join(replica.dir, 'appendonlydir'), { recursive: true });
    await replica.start();
  },
  async () => {
    await killAll(cluster.all);
    await startAll(cluster.all);
  },
  () => send(pick(DATABASES), [['FLUSHDB']]),
];

beforeAll(async () => {
  build();
  await cluster.start();
  await cluster.ask('SET', 'failover-interval-ms', 0);
  await cluster.cachectl('databases', 'set', '1', 'whole');
});

afterAll(async () => {
  await cluster.stop();
  await endAll();
});

test('any second returns, across failovers, moves, rewrites and restarts', async () => {
  for (let step = 0; step < rounds(1, 2) * EVENTS.length; step++) {
    await writeRandomly();
    await record();
    // Slots and masters change while clients write.
    const isBusy = step % EVENTS.length < 3;
    await Promise.all([EVENTS[step % EVENTS.length](pick(cluster.groups)), isBusy && writeRandomly()]);
    await cluster.untilHealthy();
    await record();
  }
  expect(cluster.servers.some(({ dir }) => readdirSync(dir).includes('slotcache-history'))).toBe(true);
  await checkRandomSeconds(rounds(5, 15));
}, 600_000);

test('a restore shows what it would do, and can be undone', async () => {
  await send(0, [
    ['MSET', 'cart:same', 1, 'cart:changed', 1, 'cart:gone', 1],
    ['SET', 'cart:short', 1, 'PX', 1500],
  ]);
  const second = await nextSecond();
  await send(0, [
    ['MSET', 'cart:changed', 2, 'cart:new', 1],
    ['DEL', 'cart:gone'],
  ]);
  await sleep(1500);
  const before = await readState();
  const asked = cluster.startCachectl('backups', 'restore', '--at', secondText(second), '--match', 'cart:*', '--flush');
  expect((await asked.ended).code).toBe(2);
  for (const line of ['return, such as "cart:gone"', 'change, such as "cart:changed"', 'go, such as "cart:new"'])
    expect(asked.log).toContain(`1 keys ${line}`);
  expect(asked.log).toContain('they lose their later writes');
  expect(differences(await readState(), before)).toEqual([]);
  const { undo, ...outcome } = await restore(second, '--match', 'cart:*', '--flush');
  expect(outcome).toEqual({ keys: 3, kept: 0, evicted: 0, return: 1, change: 1, same: 1, go: 1 });
  await cluster.cachectl(...undo.replaceAll('"', '').split(' ').slice(1), '--yes');
  expect(differences(await readState(), before)).toEqual([]);
});

test('the command in the event of a flush brings back even the last write', async () => {
  await nextSecond();
  const before = await readState();
  await send(0, [['SET', 'last', 1], ['FLUSHALL']]);
  const at = await insist(
    'the flush is an event',
    async () => /FLUSHALL.*--at (\S+)/.exec(await cluster.cachectl('events'))?.[1],
  );
  await cluster.cachectl('backups', 'restore', '--at', at, '--yes');
  expect(differences(await readState(), before)).toEqual(['0 last']);
});

test('a printed undo goes on after a failover, and loses no write of a client', async () => {
  const names = Array.from({ length: 40_000 }, (_, i) => `counter:${i}`);
  await send(2, [...names.map((name) => ['SET', name, 1000]), ['RPUSH', 'queue', ...names]]);
  await send(2, [['FLUSHDB']]);
  const command = await insist(
    'the flush is an event',
    async () => /run: (.*--database 2.*)/.exec(await cluster.cachectl('events'))?.[1],
  );
  const run = cluster.startCachectl(...wordsOf(command), '--yes');
  await insist('some keys are back', async () => Number((await send(2, [['DBSIZE']]))[0]) > 1000);
  void run.kill('SIGSTOP');
  const [back] = (await send(2, [['KEYS', 'counter:*']])) as Buffer[][];
  expect(back.length).toBeLessThan(names.length);
  await send(2, [...back.slice(1).map((name) => ['INCR', name]), ['DEL', back[0]]]);
  const master = await cluster.masterOf(1);
  await master.kill('SIGKILL');
  void run.kill('SIGCONT');
  expect((await run.ended).code, run.log).toBe(0);
  const [length, ...values] = await send(2, [['LLEN', 'queue'], ...names.map((name) => ['GET', name])]);
  const countOf = (value: string): number => values.filter((each) => String(each) === value).length;
  expect([length, ...['null', '1001', '1000'].map(countOf)]).toEqual([
    40_000,
    1,
    back.length - 1,
    40_000 - back.length,
  ]);
  await send(2, [['FLUSHDB']]);
  await master.start();
  await cluster.untilHealthy();
}, 120_000);

test('a dump of a past second restores it, also in part', async () => {
  const [second, then] = [...model][3];
  const dump = join(folder, 'past.dump');
  await cluster.cachectl('backups', 'create', '--at', secondText(second), dump);
  await send(0, [['FLUSHALL']]);
  await cluster.cachectl('backups', 'restore', dump, '--match', 'k:2*', '--yes');
  expect(differences(await readState(), new Map([...then].filter(([name]) => name.startsWith('k:2', 2))))).toEqual([]);
  await cluster.cachectl('backups', 'restore', dump, '--flush');
  expect(differences(await readState(), then)).toEqual([]);
});

test('a time outside the history is refused with the times that it has', async () => {
  for (const second of [1e9, Math.floor(Date.now() / 1000) + 100])
    await expect(restore(second)).rejects.toThrow(/does not cover .*; group 1 has 20\S+ to 20\S+/);
});

test('a write that a failover has dropped never returns', async () => {
  await cluster.cachectl('settings', 'set', 'write-quorum', '0');
  await cluster.move('0-1023', 1);
  const master = await cluster.masterOf(1);
  const replicas = cluster.membersOf(1).filter((member) => member !== master);
  const before = await readState();
  await nextSecond();
  await killAll(replicas);
  await insist(
    'the master takes a write alone',
    async () => String((await send(0, [['SET', 'dropped', 1]]))[0]) === 'OK',
  );
  const second = await nextSecond();
  await send(0, [['SET', 'dropped', 2]]);
  await rewrite(master);
  await master.kill('SIGKILL');
  await startAll(replicas);
  await insist('a replica is the master', async () => {
    await cluster.cachectl('groups', 'failover', '1', '--force').catch(() => undefined);
    return (await cluster.masterOf(1)) !== master;
  });
  await master.start();
  await cluster.untilHealthy();
  await send(0, [['SET', 'later', 1]]);
  await insist('the former master returns', () => cluster.cachectl('groups', 'failover', '1', '--to', master.address));
  await restore(second, '--flush');
  expect(differences(await readState(), before)).toEqual([]);
}, 300_000);

test('the history outlasts the loss of a master in each group', async () => {
  await cluster.untilHealthy();
  for (const group of cluster.groups) {
    const master = await cluster.masterOf(group);
    await master.kill('SIGKILL');
    await insist('another is the master', async () => (await cluster.masterOf(group)) !== master);
  }
  await insist('the proxy serves', async () => typeof (await askOf(cluster.proxies[0], ['DBSIZE'])) === 'number');
  await checkRandomSeconds(rounds(3, 8));
}, 300_000);
