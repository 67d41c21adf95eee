/**
 * The bytes of a tenant hold across gateways, failovers and moves, and no key goes that should stay.
 */
import { expect, onTestFinished, test } from 'vitest';
import { connect, keyPrefix, startGateway } from 'slotcache';
import { startCluster } from 'slotcache/testing';
import { sleep, until } from '../../../harness/until';
import { ctlOf } from '../../mirror/stage';

const LIMIT = 2 ** 21;
const sets = (from: number, count: number) =>
  Array.from({ length: count }, (_, i) => ['SET', `k${from + i}`, 'v'.repeat(950)]);

async function open(form: string) {
  const cluster = await startCluster({ groups: 2, replicas: 1, serverSettings: { 'maxmemory-policy': 'allkeys-lru' } });
  const start = async () => {
    const gateway = await startGateway({
      configServers: [cluster.node('config 1'), cluster.node('config 2'), cluster.node('config 3')],
      use: [keyPrefix(({ user }) => form.replace('$', user), { transparent: true, limits: { bytes: LIMIT } })],
      login: ({ user }) => ({ user }),
      settings: { 'hold-timeout': 60_000 },
    });
    onTestFinished(() => gateway.stop());
    return gateway;
  };
  onTestFinished(() => cluster.stop());
  const gateways = [await start(), await start()];
  const as = (user: string, i = 0) => connect(`redis://${user}:x@127.0.0.1:${gateways[i].port}`);
  const usageOf = async (user: string) => (await gateways[0].tenants()).find(({ prefix }) => prefix.includes(user))!;
  const moveAllTo = async (group: number) => {
    await cluster.control('SLOTS', 'MOVE', gateways[0].node.router.view.slotsOf(3 - group).join(), group);
    await until('the move', () => gateways[0].node.router.view.slotsOf(group).length === 1024, 60_000);
  };
  return { as, cluster, moveAllTo, usageOf };
}

test.for(['{$}:', '$:'])('a heavy tenant stays at its limit, and a nearly full one loses nothing: %s', async (form) => {
  const { as, cluster, moveAllTo, usageOf } = await open(form);
  const [bob, ...adas] = [await as('bob'), await as('ada', 0), await as('ada', 1)];
  const fields = Array.from({ length: 5000 }, (_, i) => [`f${i}`, 'v'.repeat(80)]).flat();
  await bob.pipeline([...sets(0, 1500), ['HSET', 'large', ...fields]]);
  const { bytes } = await usageOf('bob');
  expect(bytes / LIMIT).toBeGreaterThan(0.9);
  const errors: unknown[] = [];
  let isOver = false;
  let batches = 0;
  const writing = adas.map(async (ada, i) => {
    for (let from = i * 1e6; !isOver; from += 10) {
      const replies = [...(await ada.pipeline(sets(from, 10))), ...(await bob.pipeline(sets(from % 1000, 2)))];
      errors.push(...replies.filter((reply) => reply !== 'OK'));
      batches++;
      // The pause sets the rate of the writes.
      await sleep(50);
    }
  });
  const expectLimits = async () => {
    const before = batches;
    await until('60 more batches of writes', () => batches >= before + 60);
    expect((await usageOf('ada')).bytes / LIMIT).toBeLessThan(1.25);
    expect(await adas[0].command('DBSIZE')).toBeLessThan(2048 * 1.25);
    expect(await bob.command('DBSIZE')).toBe(1501);
    expect(await usageOf('bob')).toMatchObject({ keys: 1501, evictedKeys: 0 });
    expect((await usageOf('bob')).bytes / bytes).toBeCloseTo(1, 1);
  };
  try {
    await adas[0].pipeline(sets(5e6, 2000));
    await expectLimits();
    await cluster.kill(cluster.groupOf(`${form.replace('$', 'ada')}k`));
    await cluster.settled(60_000);
    await expectLimits();
    await cluster.restart();
    for (const group of [2, 1]) {
      await moveAllTo(group);
      await expectLimits();
    }
    expect(await adas[0].command('DBSIZE')).toBeGreaterThan(2048 * 0.8);
  } finally {
    isOver = true;
    await Promise.all(writing);
  }
  expect(errors).toEqual([]);
});

test('cachectl lists the tenants at the proxies that let it in, and removes one', async () => {
  const { as, cluster } = await open('{$}:');
  await (await as('ada')).pipeline(sets(0, 3));
  const ctl = ctlOf(`127.0.0.1:${cluster.node('config leader').port}`);
  await expect.poll(() => ctl('tenants')).toMatch(/^0 the clients of 127.0.0.1:\d+ are not counted[^]*\{ada\}: +3 /);
  expect(await ctl('tenants --remove {ad --yes')).toContain("no tenant has the prefix '{ad'");
  expect(await ctl('tenants --remove {ada}: --yes')).toContain('deleted 3 keys');
});
