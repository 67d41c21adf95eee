/**
 * Restores on the platform that do not fit, that fail, and what a deleted cluster leaves. The tests share a platform, and run in their order.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { runProgram } from '../../../src/programs/ctl/program';
import { connect } from '../../../src/public';
import { until } from '../../harness/until';
import { Testbed } from './testbed';

const SMALL = '--groups 1 --maxmemory 16mb --replicas 0 --configs 1 --proxies 1 --balancers 0 --yes';
/** So many values fill 10 of 16 MiB. */
const KEYS = 1000;
let testbed: Testbed;
let backup: string;

async function open(cluster: string) {
  const client = await connect((await testbed.cachectl(`clusters url ${cluster}`)).trim());
  onTestFinished(() => client.close());
  const fill = (prefix: string, count = KEYS) =>
    client.pipeline(Array.from({ length: count }, (_, i) => ['SET', `${prefix}${i}`, randomBytes(10_000)]));
  return { client, fill };
}

async function backUp(cluster: string): Promise<string> {
  await testbed.cachectl(`clusters backups create ${cluster}`);
  return (await testbed.call('GET /backups')).at(-1)!.id;
}

async function refusalOf(line: string): Promise<string> {
  const { err, exitCode } = await testbed.attempt(line);
  expect(exitCode, err).toBe(1);
  return err;
}

/** As a person on a host does, who has no token. */
async function run(line: string): Promise<string> {
  let text = '';
  const add = (part: string): void => void (text += part);
  return `${await runProgram(line.split(' '), { out: add, err: add }, 'slotcache')} ${text}`;
}

beforeAll(async () => {
  testbed = await Testbed.start({ hostsPerZone: 1 });
  await testbed.cachectl(`clusters create shop --when-full refuse ${SMALL}`);
});
afterAll(() => testbed.stop());

test('the plan counts the keys that stay, and the backup before a load is no drop', async () => {
  const { client, fill } = await open('shop');
  await fill('first');
  backup = await backUp('shop');
  await testbed.cachectl(`clusters restore shop ${backup} --no-backup --yes`);
  await client.pipeline(Array.from({ length: KEYS }, (_, i) => ['DEL', `first${i}`]));
  await fill('few', 10);
  await testbed.cachectl(`clusters restore shop ${backup} --flush --yes`);
  expect((await testbed.call('GET /backups')).at(-1)).toMatchObject({ origin: 'before-restore' });
  expect((await testbed.call('GET /backups/status')).schedules).toMatchObject([{ beforeDrop: null }]);

  await client.pipeline(Array.from({ length: KEYS }, (_, i) => ['DEL', `first${i}`]));
  await fill('second');
  expect(await refusalOf(`clusters restore shop ${backup} --dry-run`)).toMatch(/are keys that stay.*--maxmemory/);
});

test('backups go on after a failed load is abandoned, and each printed remedy works', async () => {
  const id = /task (\w+): failed/.exec(await refusalOf(`clusters restore shop ${backup} --force --yes`))![1];
  await testbed.cachectl(`tasks abandon ${id}`);
  await backUp('shop');

  const remedyOf = async (line: string) => /'slotcache (.+?)'/.exec(await refusalOf(line))![1];
  await testbed.call('POST /clusters/{cluster}/control', { cluster: 'shop', words: ['RESTORE', 'BEGIN'] });
  await testbed.cachectl(await remedyOf('clusters backups create shop'));
  await testbed.cachectl(`${await remedyOf(`clusters restore shop ${backup} --yes`)} --yes`);
  await testbed.cachectl(`clusters restore shop ${backup} --yes`);
  expect(await (await open('shop')).client.command('DBSIZE')).toBeGreaterThanOrEqual(2 * KEYS);
});

test('a cache evicts only if that is accepted, and its own full backup fits an equal one', async () => {
  await testbed.cachectl(`clusters create pages --when-full evict ${SMALL}`);
  const { client, fill } = await open('pages');
  await fill('page', 3 * KEYS);
  // A cache evicts before a write, so its last value may lie beyond the limit until the next one.
  await client.command('SET', 'small', 1);
  const own = await backUp('pages');
  expect(await refusalOf(`clusters restore pages ${backup} --yes`)).toContain('accept evictions (--force)');
  const smaller = `clusters backups restore ${await backUp('shop')} small --when-full evict --maxmemory 16mb --dry-run`;
  expect(await refusalOf(smaller)).toContain('use maxmemory');
  await testbed.cachectl(`clusters backups restore ${own} copy --yes`);
  const keys = Number(await client.command('DBSIZE'));
  expect(await (await open('copy')).client.command('DBSIZE')).toBeGreaterThanOrEqual(keys);
  await testbed.cachectl('clusters delete copy --no-backup --yes');
  expect((await testbed.attempt(`clusters restore pages ${backup} --force --yes`)).err).toContain('will be evicted');
});

test('the printed command loads a folder that was set aside, and the deletion of its cluster deletes it', async () => {
  const folders = () =>
    readdirSync(testbed.directory, { recursive: true, encoding: 'utf8' }).filter((path) => /former-[\w-]+$/.test(path));
  for (const name of ['shop', 'pages']) {
    const { id } = (await testbed.cluster(name)).nodes.find(({ kind }) => kind === 'server')!;
    await testbed.cachectl(`clusters move ${name} ${id} --yes`);
  }
  const shown = await until('the note', async () => /set-aside.*/.exec(await testbed.cachectl('clusters show shop')));
  const url = new URL((await testbed.cachectl('clusters url shop')).trim());
  const [, command] = /'slotcache (.+?)'/.exec(shown[0])!;
  vi.stubEnv('CACHECTL_PASSWORD', url.password);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await run(command)).toMatch(/^0 .*restored/s);

  await testbed.cachectl('clusters delete shop --no-backup --yes');
  expect(folders()).toEqual([expect.stringContaining('former-pages-server-1')]);
});

test('adding a host does not change one that has joined', async () => {
  await testbed.cachectl('clusters delete pages --no-backup --yes');
  expect(await refusalOf('hosts add a1 b')).toContain("there is a host 'a1' in zone a");
  await testbed.cachectl('hosts add a1 a');
});
