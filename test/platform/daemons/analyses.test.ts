/**
 * Analyses of a real cluster by cachectl: two groups, each with two replicas.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { AnalysisDescription } from '../../../src/platform/admin/analyses/records';
import type { AnalysisRecord, ClusterDescription } from '../../../src/platform/admin';
import type { Comparison } from '../../../src/platform/analysis';
import { slotOf } from '../../../src/slots';
import { insist, until } from '../../harness/until';
import { countsOf } from '../analysis/analyse';
import { build, connectTo } from '../../harness/daemon';
import { range } from '../../storage/rdb/values';
import { Testbed } from './testbed';

type Node = ClusterDescription['nodes'][number];

const KEYS = [...range(2000).map((i) => `user:${i}:name`), 'bull:mail:wait'];

let testbed: Testbed;
let first: AnalysisDescription;

beforeAll(async () => {
  build();
  testbed = await Testbed.start({ adminArgs: ['--scrape-interval-ms', '1000'] });
  // With a stored setting, the config servers would read the masters every 5 s, and the first test would blame the analysis.
  await testbed.cachectl('clusters create shop --replicas 2 --configs 1 --proxies 1 --balancers 0 --yes');
  // On a busy machine, roles could change during a test.
  await testbed.cachectl('--cluster shop failover pause');
  await write(KEYS);
});
afterAll(() => testbed?.stop());

const json = async <Answer>(line: string): Promise<Answer> =>
  JSON.parse(await testbed.cachectl(`--json ${line}`)) as Answer;
const refusal = async (line: string): Promise<string> => (await testbed.attempt(line)).err;
const recordOf = (id: string): Promise<AnalysisDescription> => testbed.call('GET /analyses/{id}', { id });
const folder = (): string => join(testbed.directory, 'admin', 'analyses');
const nodesIn = async (role: string): Promise<Node[]> =>
  (await testbed.cluster('shop')).nodes.filter((node) => node.kind === 'server' && node.role === role);

async function write(keys: readonly string[]): Promise<void> {
  const { hostname, password, port } = new URL(
    (await testbed.call('GET /clusters/{cluster}/urls', { cluster: 'shop' }))[0],
  );
  // On a busy machine the proxy can lose its lease for a moment.
  await insist('the keys are written', async () => {
    const client = await connectTo({ host: hostname, port: Number(port) });
    await client.command('AUTH', password);
    return Promise.all(keys.map((key) => client.command('SET', key, 'value'))).finally(() => client.close());
  });
  for (const master of await nodesIn('master')) {
    const size = await ask(master, 'DBSIZE');
    for (const replica of (await nodesIn('replica')).filter(({ group }) => group === master.group))
      await until('the replica has all keys', async () => (await ask(replica, 'DBSIZE')) === size);
  }
}

async function ask({ address, port }: Node, line: string): Promise<string> {
  const [, secret] = /"secret":"(.+?)"/.exec(readFileSync(join(testbed.directory, 'admin', 'state.log'), 'utf8'))!;
  const client = await connectTo({ host: address, port });
  await client.command('AUTH', secret);
  const reply = await client.command(...line.split(' '));
  await client.close();
  return String(reply);
}

/** With a delay, an analysis waits for its snapshot. */
async function delaySnapshots(seconds: number): Promise<void> {
  for (const node of await nodesIn('replica')) await ask(node, `CONFIG SET repl-diskless-sync-delay ${seconds}`);
}

/** Begins an analysis that waits, and returns it with the replica that it has asked. */
async function beginWaiting(): Promise<[string, Node]> {
  await delaySnapshots(600);
  const replicas = await nodesIn('replica');
  const syncs = (): Promise<string[]> =>
    Promise.all(
      replicas.map(async (node) => String((await ask(node, 'INFO commandstats')).match(/_p?sync:calls=\d+/g))),
    );
  const before = await syncs();
  const { id } = await json<AnalysisRecord>('analyses run shop --no-wait');
  const asked = await until('a replica is asked', async () => {
    const now = await syncs();
    return replicas.find((_, i) => now[i] !== before[i]);
  });
  return [id, asked];
}

test('counts every key once, and sends the masters nothing', async () => {
  const masters = await nodesIn('master');
  // Monitoring, and this test, use these commands all the time.
  const isRoutine = /^cmdstat_(info|ping|auth|hello|setrange|replconf|config\||slowlog|latency|client\||node|lease)/;
  const counters = async (): Promise<string[]> =>
    (await Promise.all(masters.map((node) => ask(node, 'INFO commandstats stats'))))
      .flatMap((text) => text.match(/^(cmdstat_.*?calls=|sync_\w+:)\d+/gm)!)
      .filter((line) => !isRoutine.test(line));
  expect(await testbed.call('GET /clusters/{cluster}/slot-sizes', { cluster: 'shop' })).toBeNull();
  const before = await counters();
  first = await json('analyses run shop');
  expect(await counters()).toEqual(before);
  expect(before.join()).toMatch(/cmdstat_set.*sync_full/);

  expect(first).toMatchObject({ state: 'done', groups: [1, 2], isPartial: false, totals: { keys: KEYS.length } });
  expect(first.progress).toEqual({ groupsDone: 2, bytesRead: first.totals!.fileBytes });
  expect(countsOf(first.result!.prefixes)).toMatchObject({ 'user:*:name': 2000 });
  const slotKeys = range(1024).fill(0);
  for (const key of KEYS) slotKeys[slotOf(key.replace('wait', ''))]++;
  expect(await testbed.call('GET /clusters/{cluster}/slot-sizes', { cluster: 'shop' })).toMatchObject({
    analysis: first.id,
    keys: slotKeys,
  });
  expect(await testbed.cachectl(`analyses show ${first.id}`)).toMatch(/user:\*:name +2,000/);
  expect(await testbed.cachectl(`analyses show ${first.id} --format html`)).toContain('Analysis of shop');
});

test('compares analyses of the same keys, and takes slot sizes only from complete ones', async () => {
  await write(['cart:1', 'cart:2']);
  const second = await json<AnalysisRecord>('analyses run shop');
  const { prefixes } = await json<Comparison>(`analyses compare ${second.id} ${first.id}`);
  expect(prefixes[0]).toMatchObject({ prefix: 'cart:', change: 'new', growth: { keys: 2 } });
  const part = await json<AnalysisRecord>('analyses run shop --groups 2 --prefix user:');
  expect(part).toMatchObject({
    isPartial: true,
    totals: { keys: range(2000).filter((i) => slotOf(KEYS[i]) >= 512).length },
  });
  expect(await refusal(`analyses compare ${part.id} ${first.id}`)).toContain('is of shop, group 2');
  expect((await testbed.call('GET /clusters/{cluster}/slot-sizes', { cluster: 'shop' }))?.analysis).toBe(second.id);
  expect(await refusal('analyses run shop --groups 7')).toContain("there is no group '7'");
  expect(await refusal('analyses run shop --delimiters x')).toContain('delimiters: must be');
});

test('a viewer sees no keys, and an operator of another business nothing', async () => {
  const as = async (account: string): Promise<(line: string) => Promise<string>> => {
    await testbed.cachectl(`accounts set ${account}`);
    const token = (await testbed.cachectl(`tokens create test --account ${account.split(' ')[0]}`)).trim();
    return (line) => testbed.attempt(line, { token }).then(({ err, out }) => out + err);
  };
  const [viewer, stranger] = [await as('vera viewer'), await as('otto operator payments')];
  expect(await viewer('--json analyses list')).toContain(first.id);
  expect(await viewer('--json analyses list')).not.toContain('user:');
  expect(await stranger('--json analyses list')).toBe('[]\n');
  for (const line of [
    'run shop',
    ...['show', 'cancel', 'delete', `compare ${first.id}`].map((verb) => `${verb} ${first.id}`),
  ]) {
    expect(await viewer(`analyses ${line}`)).toContain('needs the role operator');
    expect(await stranger(`analyses ${line}`)).toContain('there is no');
  }
});

test('can be cancelled, and fails if the admin is killed', async () => {
  const [cancelled] = await beginWaiting();
  expect(await refusal('analyses run shop')).toContain(`${cancelled} of shop is running`);
  expect(await refusal(`analyses delete ${cancelled}`)).toContain('cancel it first');
  await testbed.cachectl(`analyses cancel ${cancelled}`);
  expect(await refusal(`analyses show ${cancelled}`)).toContain('its state is cancelled');

  const [killed] = await beginWaiting();
  await testbed.kill('admin');
  writeFileSync(join(folder(), `${killed}.json.part`), '{');
  testbed.launch('admin');
  expect(await recordOf(killed)).toMatchObject({ state: 'failed', error: 'cache-admin stopped before the end' });
  expect(readdirSync(folder())).toHaveLength(3);
  expect(await recordOf(first.id)).toEqual(first);
  await delaySnapshots(0);
});

test('keeps 20 of a cluster, and failures go first', async () => {
  for (let i = 0; i < 18; i++) {
    const { id } = await testbed.call('POST /clusters/{cluster}/analyses', { cluster: 'shop', groups: [1] });
    await until('it ends', async () => (await recordOf(id)).endedAtMs > 0);
  }
  const records = await json<AnalysisRecord[]>('analyses list');
  expect(records.map(({ state }) => state)).toEqual(range(20).map(() => 'done'));
  expect(records.map(({ id }) => id)).not.toContain(first.id);
  writeFileSync(join(folder(), `${records[0].id}.json`), '{');
  expect(await refusal(`analyses show ${records[0].id}`)).toContain('damaged');
  await testbed.cachectl(`analyses delete ${records[0].id}`);
  expect(readdirSync(folder())).toHaveLength(19);
});

test('takes the next replica if one is lost, and the master only if that is allowed', async () => {
  const [id, asked] = await beginWaiting();
  const others = (await nodesIn('replica')).filter((node) => node.id !== asked.id);
  for (const node of others) await ask(node, 'CONFIG SET repl-diskless-sync-delay 0');
  process.kill(asked.pid, 'SIGKILL');
  await until('it ends', async () => (await recordOf(id)).endedAtMs > 0);
  expect(await recordOf(id)).toMatchObject({ state: 'done', totals: { keys: KEYS.length + 2 } });

  await testbed.cachectl('clusters set shop --replicas 0 --yes');
  expect(await refusal('analyses run shop')).toMatch(/groups 1, 2 have no replica that is in sync[^]*--allow-master/);
  expect(await json('analyses run shop --allow-master')).toMatchObject({ totals: { keys: KEYS.length + 2 } });
});
