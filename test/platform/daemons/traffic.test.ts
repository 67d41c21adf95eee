/**
 * The live facts about one cluster on real processes: keys, slots, slow commands, moves and changes of master.
 */
import { setTimeout } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { VERSION } from '../../../src/base';
import type * as Admin from '../../../src/platform/admin';
import { slotOf, slotOfBytes } from '../../../src/slots';
import { build } from '../../harness/daemon';
import { until } from '../../harness/until';
import { Testbed } from './testbed';

const KEY_COUNT = 2000;
const BINARY = Buffer.from([0xff, 0, 0x1b, 0x61]);
const MARKUP = '<img src=x onerror=alert(1)>';

let testbed: Testbed;
/** The load balancer and the supervisors spread them over all workers. */
let clients: Redis[] = [];

beforeAll(async () => {
  build();
  testbed = await Testbed.start();
  await testbed.cachectl('clusters create shop --workers 2 --proxies 1 --setting appendonly=no --yes');
  // On a busy machine, no master may be replaced by mistake.
  await testbed.cachectl('--cluster shop settings set down-after-ms 4000');
  const url = (await testbed.cachectl('clusters url shop')).trim();
  clients = [0, 1].map(() => new Redis(url).on('error', () => undefined));
  await clients[0].mset(Array.from({ length: KEY_COUNT }, (_, i) => [`key:${i}`, 'x']).flat());
});

afterAll(() => {
  for (const client of clients) client.disconnect();
  return testbed?.stop();
});

const SHOP = { cluster: 'shop' };
const sum = (numbers: readonly number[] | null): number => (numbers ?? []).reduce((total, each) => total + each, 0);

async function control<Reply>(...words: string[]): Promise<Reply> {
  return (await testbed.call('GET /clusters/{cluster}/control', { ...SHOP, words: JSON.stringify(words) }))
    .reply as Reply;
}

async function masterOf(group: number) {
  return (await testbed.cluster('shop')).nodes.find((node) => node.group === group && node.role === 'master')!;
}

function migrationWhen(what: string, isSo: (migration: Admin.Migration) => boolean): Promise<Admin.Migration> {
  return until(what, async () => {
    const migration = await testbed.call('GET /clusters/{cluster}/migration', SHOP);
    return migration !== null && isSo(migration) && migration;
  });
}

test('hot keys and busy slots are those of all workers', async () => {
  await testbed.cachectl('clusters set shop --yes --proxy-setting hot-key-rate=100');
  await testbed.cachectl('--cluster shop settings set local-cache bounded');
  const stopping = new AbortController();
  const load = (async () => {
    while (!stopping.signal.aborted) {
      const reads = Array.from({ length: 30 }, (_, i) => clients[0].get(i < 20 ? 'hot' : MARKUP));
      await Promise.all([...reads, ...Array.from({ length: 10 }, () => clients[1].set(BINARY, 'x')), setTimeout(20)]);
    }
  })();
  try {
    const { keys, missing } = await until('three keys are hot', async () => {
      const answer = await testbed.call('GET /clusters/{cluster}/hot-keys', SHOP);
      const [first] = answer.keys;
      return answer.keys.length >= 3 && first.key === 'hot' && first.isCached && answer;
    });
    const binarySlot = slotOfBytes(BINARY, 0, BINARY.length);
    expect(missing).toEqual([]);
    expect(keys[0]).toMatchObject({
      ...(await testbed.call('GET /clusters/{cluster}/slot-of', { ...SHOP, key: 'hot' })),
      writes: 0,
    });
    expect(keys.find(({ key }) => key === MARKUP)).toMatchObject({ slot: slotOf(MARKUP) });
    expect(keys.find(({ writes }) => writes > 0)).toMatchObject({ key: '\\xff\\x00\\x1ba', slot: binarySlot });
    expect(await testbed.cachectl('clusters hot-keys shop')).toContain('\\xff\\x00\\x1ba');

    expect((await testbed.cachectl('clusters slots shop')).split('\n')[1]).toMatch(new RegExp(`^${slotOf('hot')} `));
    const map = await testbed.call('GET /clusters/{cluster}/slots', SHOP);
    const busy = map.owners.map((_, slot) => slot).filter((slot) => map.requests![slot] > 0);
    const loaded = [slotOf('hot'), slotOf(MARKUP), binarySlot];
    expect(busy).toEqual(expect.arrayContaining(loaded));
    // The admin's probe may just have written to one slot of each group.
    expect(busy.length).toBeLessThanOrEqual(loaded.length + 2);
    expect([sum(map.keys), new Set(map.owners)]).toEqual([KEY_COUNT + 1, new Set([1, 2])]);
    expect(map.rules).toContain('bull:*:');
    expect(await testbed.call('GET /clusters/{cluster}/slot-of', { ...SHOP, key: 'bull:mail:wait' })).toMatchObject({
      slot: slotOf('bull:mail:'),
    });
  } finally {
    stopping.abort();
    await load;
  }
});

test('a slow command is shown with its key, and without its values', async () => {
  await clients[0].eval("for i = 1, 100000 do redis.call('EXISTS', KEYS[1]) end", 1, 'slow:key', 'private');
  const { commands } = await testbed.call('GET /clusters/{cluster}/slow-commands', SHOP);
  const found = commands.filter(({ key }) => key === 'slow:key');
  expect(found.map(({ command, node, phases }) => `${node.split('-')[1]} ${command} ${phases?.length}`).sort()).toEqual(
    ['proxy EVAL 4', 'server EVAL undefined'],
  );
  expect(JSON.stringify(commands)).not.toMatch(/private|redis\.call/);
  expect(await testbed.cachectl('clusters slow-commands shop')).toMatch(/EVAL +slow:key/);
});

test('INFO of a node has no password', async () => {
  const text = await testbed.cachectl('clusters info shop shop-proxy-1');
  expect(text).toMatch(/^Slotcache +slotcache_role +proxy$/m);
  expect(text).not.toContain(clients[0].options.password);
  expect(
    await testbed.call('GET /clusters/{cluster}/nodes/{node}/info', { ...SHOP, node: (await masterOf(1)).id }),
  ).toContainEqual({
    section: 'Replication',
    name: 'role',
    value: 'master',
  });
  await expect(
    testbed.call('GET /clusters/{cluster}/nodes/{node}/info', { ...SHOP, node: 'shop-config-1' }),
  ).rejects.toThrow('only data nodes and proxies');
  await expect(testbed.call('GET /clusters/{cluster}/nodes/{node}/info', { ...SHOP, node: 'nobody' })).rejects.toThrow(
    'no node',
  );
});

test('a viewer sees no keys, and an account of another business sees nothing', async () => {
  const statusesOf = async (name: string, role: Admin.Role, businesses: string[]): Promise<number[]> => {
    await testbed.call('PUT /accounts/{name}', { name, role, businesses });
    const { token } = await testbed.call('POST /tokens', { label: 'test', account: name });
    const paths = [
      'hot-keys',
      'slow-commands',
      'nodes/shop-proxy-1/info',
      'slots',
      'slot-of?key=a',
      'migration',
      'failovers',
    ];
    const headers = { authorization: `Bearer ${token}` };
    const responses = paths.map((path) => fetch(`${testbed.url}/api/v1/clusters/shop/${path}`, { headers }));
    return (await Promise.all(responses)).map(({ status }) => status);
  };
  expect(await statusesOf('vera', 'viewer', [])).toEqual([403, 403, 403, 200, 200, 200, 200]);
  expect(new Set(await statusesOf('otto', 'operator', ['other']))).toEqual(new Set([404]));
});

test('nodes that hang are missing, and the others are shown', async () => {
  const { nodes } = await testbed.cluster('shop');
  const frozen = [nodes.find(({ role }) => role === 'replica')!, nodes.find(({ role }) => role === 'voter')!];
  for (const { pid } of frozen) process.kill(pid, 'SIGSTOP');
  try {
    const { commands, missing } = await until('it is missing', async () => {
      const answer = await testbed.call('GET /clusters/{cluster}/slow-commands', SHOP);
      return answer.missing.length > 0 && answer;
    });
    expect([missing, commands.length > 0]).toEqual([[frozen[0].id], true]);
    expect(sum((await testbed.call('GET /clusters/{cluster}/slots', SHOP)).keys)).toBe(KEY_COUNT + 1);
  } finally {
    for (const { pid } of frozen) process.kill(pid, 'SIGCONT');
  }
});

test('the rebalance of a task is one migration, which can be paused and resumed', async () => {
  expect(await testbed.call('GET /clusters/{cluster}/migration', SHOP)).toBeNull();
  await testbed.cachectl('--cluster shop moves pause');
  await testbed.cachectl('clusters set shop --groups 3 --yes --no-wait');
  const paused = await migrationWhen('all is queued', ({ moves }) => sum(moves.map(({ slots }) => slots.length)) > 300);
  expect(paused).toMatchObject({ state: 'paused', share: 0, slotsDone: 0, slotsTotal: 341, leftMs: null });
  expect(paused.limits).toMatchObject({ 'moves-at-once': 4, 'move-latency-percent': 150 });
  expect(new Set(paused.moves.map(({ from, to }) => `${from}>${to}`))).toEqual(new Set(['1>3', '2>3']));
  await testbed.cachectl('--cluster shop moves resume');
  await testbed.cachectl(`tasks wait ${(await testbed.cluster('shop')).task}`);
  await until('it is over', async () => (await testbed.call('GET /clusters/{cluster}/migration', SHOP)) === null);
  const { keys, owners } = await testbed.call('GET /clusters/{cluster}/slots', SHOP);
  expect([owners.filter((group) => group === 3).length, sum(keys)]).toEqual([341, KEY_COUNT + 1]);
});

test('a rebalance by cachectl is one too, and says why it waits', async () => {
  await testbed.cachectl('--cluster shop groups weight 3 50');
  const plan = await control<Admin.RebalancePlanReply>('REBALANCE', 'PLAN');
  const third = plan.groups.find(({ id }) => id === 3)!;
  // No replica of group 2 confirms its batches, so only those for group 1 end.
  const replica = (await testbed.cluster('shop')).nodes.find(({ group, role }) => group === 2 && role === 'replica')!;
  process.kill(replica.pid, 'SIGSTOP');
  try {
    await testbed.cachectl('--cluster shop rebalance --yes --no-wait');
    const waiting = await migrationWhen('it waits', ({ slotsDone, state }) => state === 'waiting' && slotsDone > 0);
    expect(waiting.slotsTotal).toBe(third.slots - third['slots-after']);
    expect(waiting.reason).toMatch(/^Move \d+ waits: .+\.$/);
    expect([waiting.share > 0, waiting.share < 1, waiting.keysMoved > 0]).toEqual([true, true, true]);
  } finally {
    process.kill(replica.pid, 'SIGCONT');
  }
  await testbed.cachectl('--cluster shop moves wait');
});

test('a planned switch and the death of a master have their phases', async () => {
  const [switched, killed] = [await masterOf(1), await masterOf(3)];
  await testbed.cachectl('--cluster shop groups switch 1');
  process.kill(killed.pid, 'SIGKILL');
  const [automatic, planned] = await until('both are reported', async () => {
    const failovers = await testbed.call('GET /clusters/{cluster}/failovers', SHOP);
    return failovers.length === 2 && failovers;
  });
  const successor = (await masterOf(3)).id;
  expect(automatic).toMatchObject({ group: 3, kind: 'automatic', outcome: 'promoted', from: killed.id, to: successor });
  expect(automatic.candidates).toMatchObject([{ node: successor, priority: 100, isChosen: true }]);
  expect(planned).toMatchObject({ kind: 'planned', from: switched.id, to: (await masterOf(1)).id, lostBytes: 0 });
  expect([automatic, planned].map(({ phases }) => phases.map(({ name }) => name).join(' '))).toEqual([
    'detecting deciding fencing asking promoting',
    'deciding fencing holding catching-up promoting',
  ]);
});

test('PROXY LIST has the fields of its type; the compiler checks the other replies', async () => {
  const row: Admin.ProxyListRow = {
    id: expect.stringMatching(/:\d+\/\d+$/) as string,
    zone: expect.any(String) as string,
    'run-id': expect.any(String) as string,
    'lease-left-ms': expect.any(Number) as number,
    version: expect.any(Number) as number,
    'renewed-ms-ago': expect.any(Number) as number,
    release: VERSION,
    problem: '',
  };
  expect(await control('PROXY', 'LIST')).toEqual([row, row]);
});
