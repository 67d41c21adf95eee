/**
 * The modes of databases in a managed cluster: in its file, in a scale-out, and in a backup.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { ClusterView } from '../../../src/slots';
import { until } from '../../harness/until';
import { Testbed } from './testbed';

const SMALL = 'name: shop\nreplicas: 0\nconfigs: 1\nproxies: 1\nbalancers: 0\nmaxmemory: 16mb\n';
const EVENTS = 'notify-keyspace-events';
let testbed: Testbed;

beforeAll(async () => {
  testbed = await Testbed.start({ hostsPerZone: 1 });
  await apply('groups: 1\ndatabases:\n  0: whole\n');
});
afterAll(() => testbed.stop());

test('a scale-out or a restore that would divide a database is refused, until the plan makes it whole', async () => {
  await ask('shop', 'SELECT 1', 'SADD a 1', 'SADD d 1', 'SINTER a d');
  await until('the use is noted', async () => (await viewOf('shop')).databases.entryOf(1)?.uses);
  for (const line of ['clusters set shop', `clusters backups restore ${await backUp()} copy`])
    await expect(testbed.cachectl(`${line} --groups 2 --dry-run`)).rejects.toThrow(/database 1.*SINTER.*--database/is);
  await apply('groups: 2\ndatabases:\n  1: whole\n');
  expect(await ask('shop', 'SELECT 1', 'SINTER a d')).toEqual(['1']);
});

test('a mode that was set directly stays, unless a request names its database', async () => {
  await apply('databases:\n  2: spread\n  3: split\n');
  await testbed.cachectl('--cluster shop databases set 2 split');
  expect(await apply('')).toBe('shop is so already\n');
  expect(await testbed.cachectl('clusters set shop --database 2=spread --dry-run')).toMatch(
    /database 2: split -> spread.*Warning: database 2 was made split/s,
  );
});

test('a backup keeps the modes, the groups of whole databases, the exact rules and the common settings', async () => {
  await testbed.cachectl('--cluster shop raw SLOTS SET-RULES old:*: EXACT FORCE');
  await testbed.cachectl('--cluster shop databases move 0 2');
  await testbed.cachectl('--cluster shop moves wait');
  await ask('shop', 'MSET a 1 d 2', `CONFIG SET ${EVENTS} xE`);
  await testbed.cachectl(`clusters backups restore ${await backUp()} copy --yes`);
  const { databases, rules } = await viewOf('copy');
  expect(databases.entries.map(({ mode }) => mode)).toEqual(['whole', 'whole', 'split', 'split']);
  expect(rules.texts).toEqual(['old:*:']);
  for (const key of ['a', 'd'])
    expect((await testbed.call('GET /clusters/{cluster}/slot-of', { cluster: 'copy', key })).group).toBe(2);
  expect(await ask('copy', 'RENAME a d', 'GET d')).toBe('1');
  expect(await ask('copy', `CONFIG GET ${EVENTS}`)).toEqual([EVENTS, 'xE']);
});

test('a use that comes after the plan stops the task, which goes on after a choice', async () => {
  await testbed.cachectl('clusters set copy --groups 1 --yes');
  const { id } = await testbed.call('POST /plans/set', { name: 'copy', groups: 2 });
  await ask('copy', 'SELECT 4', 'SINTER a d');
  await until('the use is noted', async () => (await viewOf('copy')).databases.entryOf(4)?.uses);
  await expect(testbed.cachectl(`tasks run ${id}`)).rejects.toThrow('databases set 4 whole');
  await testbed.cachectl('--cluster copy databases set 4 whole');
  expect(await testbed.cachectl(`tasks retry ${id}`)).toContain('succeeded');
  expect(await ask('copy', 'GET d')).toBe('1');
});

test('a new directive replaces a common setting', async () => {
  await apply(`settings:\n  ${EVENTS}: gE\n`);
  expect((await viewOf('shop')).common).toMatchObject([{ name: EVENTS, value: 'gE' }]);
  expect(await ask('shop', `CONFIG GET ${EVENTS}`)).toEqual([EVENTS, 'gE']);
});

test('a backup is loaded into its own cluster, which keeps its URL', async () => {
  const url = await testbed.cachectl('clusters url shop');
  const id = await backUp();
  await ask('shop', 'FLUSHALL', 'MSET a changed new 3');
  await expect(testbed.cachectl(`clusters backups restore ${id} shop --yes`)).rejects.toThrow(
    `clusters restore shop ${id}`,
  );
  await testbed.cachectl(`clusters restore shop ${id} --yes`);
  expect(await ask('shop', 'MGET a d new')).toEqual(['1', '2', '3']);

  const before = (await testbed.call('GET /backups')).at(-1)!.id;
  await testbed.cachectl(`clusters restore shop ${before} --flush --no-backup --yes`);
  writeFileSync(join(testbed.directory, 'admin/backups', id, 'group-2.rdb'), 'REDIS0011');
  await expect(testbed.cachectl(`clusters restore shop ${id} --flush --yes`)).rejects.toThrow(
    /group-2\.rdb.*ends too early/,
  );
  expect(await ask('shop', 'MGET a d new')).toEqual(['changed', null, '3']);
  expect(await testbed.cachectl('clusters url shop')).toBe(url);
});

function apply(fields: string): Promise<string> {
  const file = join(testbed.directory, 'shop.yaml');
  writeFileSync(file, SMALL + fields);
  return testbed.cachectl(['apply', file, '--yes']);
}

async function backUp(): Promise<string> {
  await testbed.cachectl('clusters backups create shop');
  return (await testbed.call('GET /backups')).at(-1)!.id;
}

async function viewOf(cluster: string): Promise<ClusterView> {
  const { reply } = await testbed.call('POST /clusters/{cluster}/control', { cluster, words: ['VIEW', 'GET'] });
  return ClusterView.parse(reply);
}

/** Resolves with the last reply. */
async function ask(cluster: string, ...lines: string[]): Promise<unknown> {
  const { hostname, password, port } = new URL(await testbed.cachectl(`clusters url ${cluster}`));
  const client = await Client.connect({ host: hostname, port: Number(port) }, realTimers);
  const replies = Promise.all([`AUTH ${password}`, ...lines].map((line) => client.command(...line.split(' '))));
  return (await replies.finally(() => client.close())).at(-1);
}

test('a cancelled task takes its settings back from the config servers', async () => {
  const settings = { [EVENTS]: 'lK', 'hash-max-listpack-entries': '7', 'tcp-backlog': '99' };
  const { id, steps } = await testbed.call('POST /plans/set', { name: 'shop', settings });
  const step = steps.findIndex(({ does }) => does === 'share');
  let task = await testbed.call('POST /tasks', { plan: id });
  while (task.steps[step + 1].state === 'pending') task = await testbed.call('GET /tasks/{id}', { id });
  expect(await testbed.cachectl(`tasks cancel ${id}`)).toContain('rolled-back');
  expect((await viewOf('shop')).common).toMatchObject([{ name: EVENTS, value: 'gE' }]);
  expect(await ask('shop', 'CONFIG GET hash-max-listpack-entries')).toEqual(['hash-max-listpack-entries', '512']);
});
