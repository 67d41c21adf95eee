/**
 * Slots move between groups of our own servers, by cachectl, while clients use them.
 */
import { describe, expect, test } from 'vitest';
import { realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { LeftoverRemoval } from '../../../src/nodes/server/moves/leftovers';
import { slotOf, SlotRules } from '../../../src/slots';
import { connectTo } from '../../harness/daemon';
import { addressOf, startWriters } from '../../nodes/mirror/stage';
import { SEED } from '../../compatibility/oracle/oracle-stage';
import { contentsOf, write } from '../../compatibility/peers/workload';
import { infoOf, untilEqual } from '../../nodes/server/replicas';
import { fill, startMoveStage } from './stage';

const LIBRARY = "#!lua name=answers\nredis.register_function('answer', function() return 42 end)";
const SLOT = slotOf('t');

async function twoGroups(ofTarget: Record<string, string> = {}, proxy: Record<string, string> = {}) {
  const stage = await startMoveStage(proxy);
  const source = await stage.addGroup(await stage.ours());
  // The values of these tests would shrink to nothing.
  const target = await stage.addGroup(await stage.ours(1, { 'value-compression': 'no', ...ofTarget }));
  return { ...stage, source, target };
}

/** The target has all keys of SLOT, but the hand-over waits for its replica, until `finish`. */
async function copying(prepare: (stage: Awaited<ReturnType<typeof twoGroups>>) => Promise<unknown>, ofTarget = {}) {
  const stage = await twoGroups(ofTarget);
  await prepare(stage);
  await stage.must('groups add 2 127.0.0.1:1 --no-check');
  await stage.must(`slots move ${SLOT} 2 --no-wait`);
  await stage.waitsBecause(/no replica of group 2 confirms/);
  async function finish(): Promise<void> {
    await stage.must('groups remove 2 127.0.0.1:1');
    await stage.must('moves wait');
    expect(stage.ownerOf('t')).toBe(2);
  }
  return { ...stage, finish };
}

test('values of all types, functions and replicas follow a rebalance and a drain', async () => {
  const { addGroup, ctl, must, ours, proxies } = await startMoveStage();
  const groups = [await ours(2), await ours(2), await ours(2)];
  await addGroup(groups[0]);
  await write(proxies[0], SEED, 7.4);
  for (const database of [0, 1, 2]) await must(`databases divide ${database}`);
  await proxies[0].say('FUNCTION', 'LOAD', LIBRARY);
  const before = await contentsOf(proxies[0], 7.4);
  for (const group of groups.slice(1)) await addGroup(group);
  await must('settings set move-batch-slots 128');
  expect(await ctl('rebalance --dry-run')).toMatch(/1024 -> 342[^]*682 slots with .* in 6 moves$/);
  expect(await ctl('rebalance')).toMatch(/^2 [^]*--yes/);
  await must('rebalance --yes');
  expect(await ctl('rebalance --yes')).toMatch(/nothing to move$/);
  expect(await ctl('groups delete 1')).toMatch(/^1 .*still owns 342 slots/);
  await must('groups drain 1');
  expect(await groups[0][0].say('INFO', 'keyspace')).not.toMatch(/db\d/);
  await must('groups delete 1');
  const after = await contentsOf(proxies[1], 7.4);
  // The random commands give some keys a short life.
  const lasting = Object.entries(before).filter(
    ([, text]) => !(Number.parseInt(text) > 0 && Number.parseInt(text) < Date.now() + 1000),
  );
  expect(lasting.length).toBeGreaterThan(20);
  expect(after).toMatchObject(Object.fromEntries(lasting));
  expect(await proxies[0].say('FCALL', 'answer', '1', 'a')).toBe(42);
  for (const [master, replica] of groups.slice(1)) await untilEqual(master, replica);
});

test('clients of proxies get no error and lose nothing, whatever they are doing', async () => {
  const { must, proxies, source, target } = await twoGroups({ 'notify-keyspace-events': 'KEA' });
  await source.say('CONFIG', 'SET', 'notify-keyspace-events', 'KEA');
  await fill(proxies[0], 500, 'cold:');
  const [blocked, watcher] = [await connectTo(proxies[0].port), await connectTo(proxies[0].port)];
  const messages: string[] = [];
  const subscriber = await Client.connect({ host: '127.0.0.1', port: proxies[1].port }, realTimers, {
    push: ({ values }) => messages.push(String(values.at(-1))),
  });
  await subscriber.command('HELLO', 3);
  subscriber.tell('PSUBSCRIBE', 'news', '__keyspace@0__:cold:*');
  await expect.poll(() => messages.length).toBe(2);
  const popped = blocked.command('BLPOP', 'jobs', 0);
  await watcher.command('WATCH', 'watched');
  const writers = startWriters(proxies);
  let published = 0;
  let isOver = false;
  const others = (async () => {
    for (; !isOver; published++) {
      await proxies[0].say('PUBLISH', 'news', String(published));
      expect(await proxies[1].say('KEYS', 'cold:*')).toHaveLength(500);
      expect(await proxies[1].say('MGET', 'cold:1', 'cold:2', 'cold:3')).toEqual(['v', 'v', 'v']);
      expect(await proxies[1].say('WAIT', '0', '0')).toBe(0);
    }
  })();
  await must('settings set move-batch-slots 64');
  for (const group of [2, 1, 2]) await Promise.race([must(`slots move 0-1023 ${group}`), others]);
  isOver = true;
  await others;
  await writers.check(proxies[0]);
  await proxies[1].say('RPUSH', 'jobs', 'one');
  expect(await popped).toEqual(['jobs', 'one']);
  await watcher.command('MULTI');
  await watcher.command('SET', 'watched', 1);
  expect(await watcher.command('EXEC')).toBeNull();
  await expect.poll(() => messages.slice(2)).toEqual(Array.from({ length: published }, (_, i) => String(i)));
  expect([await source.say('DBSIZE'), await target.say('DBSIZE')]).toEqual([0, await proxies[0].say('DBSIZE')]);
});

test('a move of other slots ends no WATCH', async () => {
  const { must, proxies } = await twoGroups();
  await proxies[0].say('WATCH', 'other');
  await must(`slots move ${SLOT} 2`);
  await proxies[0].say('MULTI');
  await proxies[0].say('SET', 'other', '1');
  expect(await proxies[0].say('EXEC')).toEqual(['OK']);
});

test('a SCAN finds each key once, although slots move to a group that it has passed', async () => {
  const { must, proxies } = await twoGroups();
  await fill(proxies[0], 2000);
  await must('settings set move-batch-slots 1024');
  await must('slots move 100-199,512-1023 2');
  const found: string[] = [];
  let cursor = '0';
  do {
    const [next, keys] = (await proxies[found.length % 2].say('SCAN', cursor, 'COUNT', '150')) as [string, string[]];
    if (found.length < 1100 && found.length + keys.length >= 1100) await must('slots move 900-1000 1');
    found.push(...keys);
    cursor = next;
  } while (cursor !== '0');
  expect([found.length, new Set(found).size]).toEqual([2000, 2000]);
});

test.each([['bull:*:'], ['mail/*/']])('keys that the rule %s keeps together move together', async (rule) => {
  const { must, proxies, source, target } = await twoGroups();
  const prefix = rule.replace('*', 'queue');
  await must(`slots set-rules ${rule} --force`);
  await fill(proxies[0], 300, prefix);
  await must(`slots move ${new SlotRules([rule]).slotOf(Buffer.from(prefix), 0, prefix.length)} 2`);
  expect([await source.say('DBSIZE'), await target.say('DBSIZE'), await proxies[1].say('GET', `${prefix}7`)]).toEqual([
    0,
    300,
    'v',
  ]);
});

test('plans by bytes and by load follow the measures of the masters, and weights', async () => {
  const { ctl, must, proxies } = await twoGroups();
  const plan = async (options: string) => JSON.parse((await ctl(`rebalance --dry-run --json ${options}`)).slice(2));
  await fill(proxies[0], 2000, 'key:', 'v'.repeat(100));
  await fill(proxies[0], 200, '{t}', 'v'.repeat(1200));
  const byBytes = await plan('--by bytes');
  expect(byBytes.groups[1]['bytes-after'] / byBytes.groups[0].bytes).toBeCloseTo(0.5, 1);
  expect(byBytes.groups[1]['slots-after']).toBeLessThan(100);
  for (let i = 0; i < 3000; i++) await proxies[0].say('GET', 'hot');
  expect(
    (await plan('--by load')).groups.map((group: { 'load-after': number }) => group['load-after'] >= 3000),
  ).toContain(true);
  await must('groups weight 2 300');
  expect((await plan('--groups 1,2')).groups[1]['slots-after']).toBe(768);
});

describe('while slots arrive', () => {
  test('the target hides them, and refuses their commands', async () => {
    const { finish, must, target } = await copying(({ proxies }) => fill(proxies[0], 100, '{t}'));
    expect(await infoOf(target, 'slotcache_hidden_keys')).toBe('100');
    const seen = [['DBSIZE'], ['KEYS', '*'], ['SCAN', '0'], ['RANDOMKEY']].map((words) => target.say(...words));
    expect(await Promise.all(seen)).toEqual([0, [], ['0', []], null]);
    for (const words of [
      ['GET', '{t}1'],
      ['SET', '{t}1', 'x'],
    ])
      await expect(target.say(...words)).rejects.toThrow(`CLUSTERDOWN Slot ${SLOT} belongs to another group`);
    const script = () => target.say('EVAL', "return redis.call('del', '{t}1')", '0').catch(String);
    await must('databases divide 0');
    expect(await script()).toContain('non local key');
    await finish();
    expect([await target.say('DBSIZE'), await infoOf(target, 'slotcache_moved_keys_in')]).toEqual([100, '100']);
  });

  test('a flush at either end loses no later write', async () => {
    const { finish, proxies, source, target } = await copying(({ proxies: [proxy] }) => fill(proxy, 100, '{t}'));
    await source.say('FLUSHALL');
    await proxies[0].say('SET', '{t}later', 'v');
    await expect.poll(() => infoOf(target, 'slotcache_hidden_keys')).toBe('1');
    await target.say('FLUSHALL');
    await finish();
    expect(await proxies[0].say('KEYS', '*')).toEqual(['{t}later']);
  });

  test('the target evicts only its own keys', async () => {
    const settings = { maxmemory: '1mb', 'maxmemory-policy': 'allkeys-lru' };
    const { finish, proxies, target } = await copying(async ({ must, proxies: [proxy] }) => {
      await must('settings set move-may-evict 1');
      await must(`slots move ${slotOf('own')} 2`);
      await fill(proxy, 500, '{t}', 'v'.repeat(1000));
    }, settings);
    await fill(target, 3000, '{own}', 'v'.repeat(1000));
    expect(Number(await infoOf(target, 'evicted_keys'))).toBeGreaterThan(1000);
    await target.say('CONFIG', 'SET', 'maxmemory', '0');
    await finish();
    expect(await proxies[0].say('KEYS', '{t}*')).toHaveLength(500);
  });

  test('cancel, and pause with --now, leave the slots where they were and the target empty', async () => {
    const { ctl, must, ownerOf, proxies, target, waitsBecause } = await copying(({ proxies: [proxy] }) =>
      fill(proxy, 100, '{t}'),
    );
    expect(await ctl('groups switch 2')).toMatch(/^1 .*moves slots \(move 1\)/);
    expect(await ctl('moves')).toMatch(/0 of 1 moves done[^]*copying +100 % .* no replica/);
    await must('moves pause --now');
    await waitsBecause(/^paused$/);
    await expect.poll(() => target.say('INFO', 'keyspace')).not.toMatch(/db0/);
    await must('moves resume');
    await waitsBecause(/no replica/);
    await must('moves cancel 1');
    expect(await ctl('moves wait')).toMatch(/^1 [^]*cancelled: by request$/);
    expect([ownerOf('t'), await proxies[0].say('DBSIZE'), await infoOf(target, 'slotcache_hidden_keys')]).toEqual([
      1,
      100,
      '0',
    ]);
  });
});

test('after a move, direct clients of the source are refused, also those that have queued or wait', async () => {
  const { ctl, must, proxies, source } = await twoGroups();
  await fill(proxies[0], 10, '{t}');
  const [queued, watching, blocked] = await Promise.all([1, 2, 3].map(() => connectTo(source.port)));
  await queued.pipeline([['MULTI'], ['SET', '{t}1', 'lost']]);
  await watching.pipeline([['WATCH', '{t}1'], ['MULTI'], ['SET', 'other', 'v']]);
  const popped = blocked.command('BLPOP', '{t}list', 0).catch((error: Error) => error.message);
  await must(`slots move ${SLOT} 2`);
  await expect(source.say('SET', '{t}1', 'lost')).rejects.toThrow(/^CLUSTERDOWN/);
  await expect(queued.command('EXEC')).rejects.toThrow(/^EXECABORT.*CLUSTERDOWN/);
  expect(await watching.command('EXEC')).toBeNull();
  expect(await popped).toMatch(/^UNBLOCKED/);
  expect(await ctl('moves cancel 1')).toMatch(`move 1 is over; to undo it, move slots ${SLOT} to group 1`);
});

describe('a target that cannot take the slots harms no client', () => {
  test('one that may evict gets more than its maxmemory, in batches that fit', async () => {
    const { must, proxies, source, target } = await twoGroups({ maxmemory: '2mb', 'maxmemory-policy': 'allkeys-lru' });
    await must('settings set move-may-evict 1');
    const keys = Array.from({ length: 2000 }, (_, i) => `k${i}`).filter((key) => slotOf(key) < 32);
    for (const key of keys) await proxies[0].say('SETRANGE', key, '100000', 'x');
    expect(await source.say('DBSIZE')).toBeGreaterThan(40);
    await must('slots move 0-31 2');
    expect(await target.say('DBSIZE')).toBeGreaterThan(10);
  });

  test('one without room keeps the move in the queue', async () => {
    const { must, proxies, target, waitsBecause } = await twoGroups({ maxmemory: '1mb' });
    await fill(proxies[0], 2000, '{t}', 'v'.repeat(1000));
    await must(`slots move ${SLOT} 2 --no-wait`);
    await waitsBecause(/^group 2 has room for 0\.\d MB and the batch has \d\.\d MB$/);
    await target.say('CONFIG', 'SET', 'maxmemory', '0');
    await must('moves wait');
    expect(await target.say('DBSIZE')).toBe(2000);
  });

  test.each([
    [{ maxmemory: '1mb', 'maxmemory-policy': 'allkeys-lru' }, /reached its maxmemory/],
    [{ databases: '2' }, /DB index is out of range/],
  ])('with %o the move fails with the reason', async (settings, reason) => {
    const { ctl, must, ownerOf, proxies, target } = await twoGroups(settings);
    await must('settings set move-may-evict 1');
    await proxies[0].say('SELECT', '5');
    await fill(proxies[0], 2000, '{t}', 'v'.repeat(1000));
    const said = await ctl(`slots move ${SLOT},${SLOT + 1} 2`);
    expect([said[0], ownerOf('t'), await proxies[0].say('DBSIZE')]).toEqual(['1', 1, 2000]);
    expect(said).toMatch(reason);
    expect(await target.say('INFO', 'keyspace')).not.toMatch(/db\d/);
  });

  test.each([
    ['min-replicas-to-write', '1', '0', /NOREPLICAS/],
    ['requirepass', 'secret', '', /NOAUTH/],
  ])('with %s the move waits, and says why', async (name, value, usual, reason) => {
    const { must, proxies, target, waitsBecause } = await twoGroups();
    await fill(proxies[0], 10, '{t}');
    await expect.poll(() => infoOf(target, 'slotcache_duty')).toBe('serve');
    await target.say('CONFIG', 'SET', name, value);
    await must(`slots move ${SLOT} 2 --no-wait`);
    await waitsBecause(reason);
    await target.say('CONFIG', 'SET', name, usual);
    await must('moves wait');
    expect(await target.say('DBSIZE')).toBe(10);
  });

  test('a slow one makes the batch smaller, and a single slot fails', async () => {
    const { ctl, list, must, ownerOf, proxies, source, target, waitsBecause } = await copying(({ must: run }) =>
      run('settings set move-pending-mb 1'),
    );
    await must('moves cancel all');
    await must(`slots move ${SLOT - 1}-${SLOT} 2 --no-wait`);
    async function overrun(): Promise<void> {
      await waitsBecause(/no replica/);
      await target.say('CLIENT', 'PAUSE', '20000', 'WRITE');
      await fill(proxies[0], 50, '{t}', 'v'.repeat(100_000));
      await expect.poll(() => infoOf(source, 'slotcache_moves_out')).toBe('0');
      await target.say('CLIENT', 'UNPAUSE');
    }
    await overrun();
    expect((await list()).moves.map(({ slots }) => slots)).toEqual([String(SLOT - 1), String(SLOT)]);
    await must(`moves cancel ${(await list()).moves[0].id}`);
    await overrun();
    expect(await ctl('moves wait')).toMatch(`failed: more is written to slots ${SLOT} than can be sent`);
    expect(ownerOf('t')).toBe(1);
  });
});

test('a value above the proto-max-bulk-len of the target arrives, and the source logs in with masterauth', async () => {
  const { must, proxies, source, target } = await twoGroups({ 'proto-max-bulk-len': '1mb' });
  await proxies[0].say('SET', 't', 'v'.repeat(3_000_000));
  await target.say('ACL', 'SETUSER', 'mover', 'on', '>secret', '+slotcache|import');
  await source.say('CONFIG', 'SET', 'masteruser', 'mover', 'masterauth', 'secret');
  await must(`slots move ${SLOT} 2`);
  expect(await target.say('STRLEN', 't')).toBe(3_000_000);
});

test('a master removes no leftovers by a view that it knows to be old, because the slots may have returned', async () => {
  const { proxies, source } = await twoGroups();
  await fill(proxies[0], 10, '{t}');
  const moves = source.node.moves!;
  const removal = new LeftoverRemoval(source.node, moves);
  moves.view = moves.view.withSlots(SLOT, SLOT, 2).with({ leftovers: [{ group: 1, slots: String(SLOT) }] });
  removal.follow();
  const keysAfterRun = (isBehind: boolean): number => {
    moves.isBehind = isBehind;
    removal.run(() => false);
    return moves.countKeys([SLOT]);
  };
  expect([keysAfterRun(true), keysAfterRun(false)]).toEqual([10, 0]);
});

test('a replica is not read from before it has the keys that have moved to its group', async () => {
  const { addGroup, must, ours, proxies } = await startMoveStage({
    'read-from': 'nearest',
    'read-lag-max': '60000',
    zone: 'near',
  });
  await addGroup(await ours());
  await addGroup(await ours(2));
  const [late] = await ours();
  await must(`groups add 2 ${addressOf(late)} --zone near`);
  await must(`slots move ${slotOf('other')} 2`);
  const readsAtReplica = async () => (
    await proxies[0].say('GET', 'other'),
    Number(await infoOf(proxies[0], 'slotcache_replica_reads'))
  );
  await expect.poll(readsAtReplica).toBeGreaterThan(0);
  await proxies[0].say('SET', 't', 'old');
  late.node.replication.replicaRole.disconnect();
  await must(`slots move ${SLOT} 2`);
  expect(await proxies[0].say('GET', 't')).toBe('old');
});

test.each([
  ['slots move 1024 2', /slots are 0 to 1023/],
  ['slots move 5-1 2', /slots are 0 to 1023/],
  ['slots move 1 9', /there is no group 9/],
  ['slots move 1 2 --via nowhere', /host:port/],
  ['rebalance --by size', /by slots, bytes or load/],
  ['rebalance --groups 1,9', /no group 9/],
  ['groups weight 1 1001', /0 to 1000/],
  ['moves cancel 7', /there is no move 7/],
  ['raw REBALANCE START 0123456789ab 1:1:2:0', /has changed since the plan was made/],
  ['raw REBALANCE START x y', /must be those of REBALANCE PLAN/],
])('cachectl %s is refused', async (line, reason) => {
  const said = await (await twoGroups()).ctl(line);
  expect(said).toMatch(/^1 /);
  expect(said).toMatch(reason);
});
