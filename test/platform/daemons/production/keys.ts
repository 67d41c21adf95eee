/**
 * A key is no dead end, and the console tells what clients do and what has happened to a cluster.
 */
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { slotOf } from '../../../../src/slots';
import { until } from '../../../harness/until';
import { clientOf } from '../application';
import type { Stage } from './stage';

const SHOP = { cluster: 'shop' };
const KEY = Buffer.from('cart/<b>[7]?%\xff ', 'latin1');
const SHOWN_KEY = 'cart/<b>[7]?%\\xff\\x20';
const VALUE = '<img src=x onerror=alert(1)>';
const SLOW_SCRIPT = 'local start = os.clock() while os.clock() - start < 0.03 do end';

export function keysChapter(stage: Stage): void {
  let client: Redis;
  beforeAll(async () => {
    client = clientOf(await stage.url(), { db: 3, connectionName: 'checkout' });
  });
  afterAll(() => client.disconnect());

  test('a slow key leads to its value, and is expired and deleted', () => inspectKey(stage, client));
  test('keys need a right of their own, and each use is audited', () => checkRights(stage, client));
  test('commands, errors, clients and network traffic are shown', () => showTraffic(stage, client));
  test('a node tells how it ended, and the timeline has that among the rest', () => showTimeline(stage));
}

async function inspectKey({ visitor }: Stage, client: Redis): Promise<void> {
  const { page } = visitor;
  await client.hset(KEY, { owner: VALUE, note: 'long '.repeat(5000) });
  for (let i = 0; i < 3; i++) await client.eval(SLOW_SCRIPT, 1, KEY);
  await visitor.go('clusters/shop/keys?slow-commands.filter=EVAL');
  await page.getByRole('group', { name: 'slow commands' }).getByRole('link', { name: 'cart/' }).click();
  await visitor.sees('1 key found.');
  await visitor.inspect('key-search');
  await page.getByRole('link', { name: SHOWN_KEY }).click();
  await visitor.sees(VALUE);
  await visitor.sees('Open (24.4 KiB)');
  await visitor.inspect('key');

  await visitor.press('Set expiry');
  await visitor.fill({ Seconds: '864000' });
  await visitor.press('Set expiry');
  await visitor.sees('in 10 days');
  await visitor.press('Delete key');
  await visitor.fill({ Type: 'shop' });
  await visitor.press('Delete key');
  await visitor.sees('There is no such key now');
  expect(await client.exists(KEY)).toBe(0);

  await visitor.go('clusters/shop/keys');
  await visitor.fill({ 'Name or pattern': 'key:?', Database: '0' });
  await visitor.press('Find');
  await visitor.sees(/\d keys? found/);
}

async function checkRights({ testbed }: Stage, client: Redis): Promise<void> {
  await client.set('card', 'private value', 'EX', 9000);
  await testbed.cachectl('accounts set support operator');
  const token = (await testbed.cachectl('tokens create keys --account support')).trim();
  const attempt = (line: string) => testbed.attempt(`keys ${line} --database 3`, { token });
  for (const line of ['find shop card', 'show shop card'])
    expect((await attempt(line)).err).toContain('needs the right to read keys');

  await testbed.cachectl('accounts set support viewer --keys read');
  expect((await attempt('find shop card')).out).toMatch(/^3 +string +in .* card$/m);
  expect((await attempt('show shop card')).out).toContain('private value');
  for (const line of ['delete shop card', 'expire shop card 1'])
    expect((await attempt(line)).err).toContain('needs the right to write keys');

  await testbed.cachectl('accounts set support viewer payments --keys write');
  expect((await attempt('delete shop card')).err).toContain("there is no cluster 'shop'");
  await testbed.cachectl('accounts set support viewer --keys write');
  expect((await attempt('expire shop card 0')).err).toContain('seconds: must be');
  expect((await attempt('expire shop card never')).out).toBe('OK\n');
  const card = { key: 'card', database: 3 };
  await expect
    .poll(() => testbed.call('POST /clusters/{cluster}/keys/show', { ...SHOP, ...card }))
    .toMatchObject({ ttlMs: null, slot: slotOf('card') });
  expect((await attempt('delete shop card')).out).toBe('OK\n');
  expect((await attempt('delete shop card')).err).toContain('there is no such key in database 3');

  const entries = await testbed.call('GET /audit', { by: 'support', count: 100 });
  const inputs = {
    find: { pattern: 'card', database: 3 },
    show: { ...card, count: 100 },
    expire: { ...card, seconds: 'never' },
    delete: card,
  };
  for (const [verb, input] of Object.entries(inputs))
    expect(entries).toContainEqual(expect.objectContaining({ request: `POST /clusters/shop/keys/${verb}`, input }));
  expect(JSON.stringify(entries)).not.toContain('private value');
  await testbed.cachectl('accounts delete support');
}

async function showTraffic({ testbed, visitor }: Stage, client: Redis): Promise<void> {
  await expect(client.evalsha('0'.repeat(40), 0)).rejects.toThrow('NOSCRIPT');
  await visitor.go('clusters/shop/performance');
  await visitor.sees('Network out');
  await visitor.press('Commands and errors');
  await visitor.sees('NOSCRIPT');
  await expect.poll(() => testbed.cachectl('clusters commands shop')).toMatch(/^SET +\d[^]*^NOSCRIPT /m);
  await visitor.inspect('commands');
  await visitor.go('clusters/shop/clients');
  await visitor.sees('checkout');
  await visitor.inspect('clients');
  await expect.poll(() => testbed.cachectl('clusters clients shop')).toMatch(/default +checkout .* EVALSHA/);
  await until('traffic in both directions', async () => {
    const { lines } = await testbed.call('GET /clusters/{cluster}/series', {
      ...SHOP,
      metrics: 'receivedBytes,sentBytes',
    });
    return lines.filter(({ values }) => values.some(Boolean)).length === 2;
  });
}

async function showTimeline({ testbed, visitor }: Stage): Promise<void> {
  // On a busy machine, a switch is abandoned if the replica is late.
  await until('a switch', async () => (await testbed.attempt('--cluster shop groups switch 1')).exitCode === 0);
  const { host, id, pid } = (await testbed.cluster('shop')).nodes.find(
    ({ group, role }) => group === 2 && role === 'replica',
  )!;
  expect(pid).toBeGreaterThan(0);
  process.kill(pid, 'SIGKILL');
  const ended = 'ended unexpectedly, by signal SIGKILL';
  await visitor.go(`clusters/shop/topology/${id}?show=timeline`);
  await visitor.sees(/\d\d unexpectedly, by signal SIGKILL/);
  await visitor.inspect('node-ended');
  expect(testbed.logOf(host)).toContain(`Node ${id} has ${ended}`);
  expect(await testbed.cachectl(`clusters timeline shop ${id}`)).toContain(ended);

  await visitor.go('clusters/shop/timeline');
  for (const text of ['Switch of group 1', `${id} ${ended}`, 'admin started the task create']) await visitor.sees(text);
  await visitor.inspect('timeline');
  await until('all replicas follow again', async () =>
    (await testbed.cluster('shop')).nodes.every(
      ({ health, kind, state }) => state === 'running' && (kind !== 'server' || health === 'up'),
    ),
  );
}
