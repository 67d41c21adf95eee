/**
 * JSON and Bloom filters on their way to and from other servers: by replication, by a slot move, and by the mirror.
 */
import { afterEach, describe, expect, test, vi } from 'vitest';
import { Transfer } from '../../../src/nodes/mirror/pieces/transfer';
import { slotOf } from '../../../src/slots';
import { startRedis } from '../../parts/external/servers';
import { SOON, startBareMirror } from '../../nodes/mirror/bare-mirror';
import { addressOf } from '../../nodes/mirror/stage';
import { startMoveStage } from '../../cluster/moves/stage';
import { oracleVersion } from '../oracle/oracle-stage';
import { follow, infoOf, OwnPeer, stopAll, stopLater, untilEqual, type Peer } from '../../nodes/server/replicas';
import { changesOf, contentsOf, DOCUMENTS, FILTERS, KEYS, OWN_MODULES, REAL_MODULES, say, sayAll } from './modules';

const SMALL_VALUES = [DOCUMENTS.create[0], 'BF.ADD {t}filter a'];

afterEach(stopAll);
afterEach(() => void vi.restoreAllMocks());

describe.each(REAL_MODULES)('$name', ({ isMissing, start, workload }) => {
  test.skipIf(isMissing)('is our master, and then our replica', async () => {
    const [master, own, replica] = [await start(), stopLater(await OwnPeer.start()), await start()];
    const followsChanges = async (from: Peer, to: Peer, more: readonly string[]) => {
      await follow(to, from);
      await sayAll(from, [...[0, 1, 2, 3].flatMap((i) => changesOf(workload, i + more.length)), ...more]);
      await untilEqual(from, to);
      expect(await contentsOf(workload, to)).toEqual(await contentsOf(workload, from));
      expect(await infoOf(from, 'sync_full')).toBe('1');
    };
    await sayAll(master, workload.create);
    await followsChanges(master, own, []);
    await say(own, 'REPLICAOF NO ONE');
    await followsChanges(own, replica, workload.ownChanges);
  });

  test.skipIf(isMissing)('takes a slot, and gives it back', async () => {
    const { addGroup, must, ours, proxies } = await startMoveStage();
    await addGroup(await ours());
    await addGroup([await start()]);
    await sayAll(proxies[0], [...workload.create, ...changesOf(workload, 1)]);
    const before = await contentsOf(workload, proxies[0]);
    for (const target of ['2', `1 --via ${addressOf((await ours())[0])}`]) {
      await must(`slots move ${slotOf('t')} ${target}`);
      expect(await contentsOf(workload, proxies[0])).toEqual(before);
    }
  });
});

describe.each([...OWN_MODULES, ...REAL_MODULES])('the mirror and $name', ({ isMissing, start, workload }) => {
  const feeds = ['replication', 'tracking', 'notifications'] as const;

  test.skipIf(isMissing).each(feeds)('copies, verifies and goes back, with %s', async (feed) => {
    const external = await start();
    await sayAll(external, ['CONFIG SET notify-keyspace-events AEn', ...workload.create]);
    const write = Reflect.get(Transfer.prototype, 'write');
    let changes = 0;
    vi.spyOn(Transfer.prototype, 'write').mockImplementation(async function (this: Transfer, commands) {
      if (changes < 5) await sayAll(external, changesOf(workload, changes++));
      return write.call(this, commands);
    });
    const { change, follows, own, reports, switchTo } = await startBareMirror({ port: external.port, feed });
    await follows();
    await sayAll(external, ['CONFIG SET proto-max-bulk-len 1mb', ...changesOf(workload, 7)]);
    changes = Infinity;
    await switchTo('target-first');
    expect(await contentsOf(workload, own)).toEqual(await contentsOf(workload, external));
    change({ verification: 1 });
    await reports({ verification: { number: 1, isComplete: true, differing: 0 } });
    await sayAll(own, workload.ownChanges);
    const wanted = await contentsOf(workload, own);
    await expect.poll(() => contentsOf(workload, external), SOON).toEqual(wanted);
    await follows();
    await sayAll(external, changesOf(workload, 8));
    change({ verification: 2 });
    await reports({ verification: { number: 2, isComplete: true } });
    await expect.poll(() => contentsOf(workload, external), SOON).toEqual(wanted);
  });
});

test.each([
  { workload: DOCUMENTS, events: 'Eg$lshztxe', problem: /classes d/ },
  { workload: FILTERS, events: 'EA', problem: /add n to/ },
])('notifications that would miss $workload.type are refused', async ({ events, problem, workload }) => {
  const external = stopLater(await OwnPeer.start({ 'notify-keyspace-events': events }));
  await say(external, workload.create[0]);
  const { log } = await startBareMirror({ port: external.port, feed: 'notifications' });
  await expect.poll(() => say(external, workload.change(KEYS[0], 0)).then(() => log.join()), SOON).toMatch(problem);
});

test('keys that an earlier version has skipped stay at the source', async () => {
  const external = stopLater(await OwnPeer.start());
  await sayAll(external, SMALL_VALUES);
  const { follows } = await startBareMirror({ port: external.port, mode: 'target-first', skipsUnknownKeys: true });
  await follows({ skipped: { 'ReJSON-RL': 1, 'MBbloom--': 1 } });
  expect(await external.say('DBSIZE')).toBe(2);
});

describe.skipIf(oracleVersion === null)('a Redis without the modules', () => {
  test('gets no slot with such values', async () => {
    const { addGroup, ctl, ours, ownerOf, proxies } = await startMoveStage();
    await addGroup(await ours());
    await addGroup([await startRedis()]);
    await sayAll(proxies[0], SMALL_VALUES);
    expect(await ctl(`slots move ${slotOf('t')} 2`)).toMatch(/^1 [^]*it needs the modules for/);
    expect(ownerOf('t')).toBe(1);
  });

  test('is a problem for the mirror, unless such keys are skipped', async () => {
    const external = await startRedis();
    const { change, follows, own, reports, switchTo } = await startBareMirror({
      port: external.port,
      external: 'target',
    });
    await sayAll(own, SMALL_VALUES);
    await reports({ problem: expect.stringContaining('the other side lacks the type') });
    change({ skipsUnknownKeys: true });
    await follows({ skipped: { 'ReJSON-RL': 1, 'MBbloom--': 1 } });
    await switchTo('target-first');
    change({ verification: 1 });
    await reports({ verification: { isComplete: true, differing: 0 } });
    expect(await own.say('DBSIZE')).toBe(2);
  });
});
