import { expect, onTestFinished, test, vi } from 'vitest';
import { MIB } from '../../../src/base';
import { BUDGET_LEVEL, memberCapability, OBSERVER, STREAM_LEVEL } from '../../../src/parts/replication';
import { TestNode } from './nodes';
import { QUIET_MASTER, RawReplica } from './raw-replica';

/** What `auto` is within 4 GiB, in MiB. */
const [FORMER, PRESENT] = [2970, 3321];

function begin(maxmemory = 'auto') {
  const master = new TestNode({ ...QUIET_MASTER, maxmemory, 'memory-limit': '4gb' });
  const { node } = master;
  onTestFinished(() => node.stop());
  const link = async (...capabilities: string[]): Promise<RawReplica> => {
    const replica = new RawReplica(master);
    await replica.ask(`REPLCONF ${[STREAM_LEVEL, ...capabilities].map((each) => `capa ${each}`).join(' ')}`);
    await replica.join();
    return replica;
  };
  const unlink = async ({ connection }: RawReplica): Promise<void> => {
    connection.destroy();
    await master.settle();
    node.smallerReplicas.review();
  };
  return { link, unlink, node, mib: () => node.settings.values.maxmemory / MIB };
}

test('a master has the room of a replica of 0.6.0, also with a new limit, until that has gone', async () => {
  const { link, mib, node, unlink } = begin();
  await link(BUDGET_LEVEL);
  await link(OBSERVER);
  expect(mib()).toBe(PRESENT);
  const older = await link(memberCapability('older', 'run'));
  expect(mib()).toBe(FORMER);
  node.settings.change(['memory-limit', '1gb'], false);
  expect(mib()).toBe(645);
  node.settings.change(['memory-limit', '4gb'], false);
  await unlink(older);
  expect(mib()).toBe(PRESENT);
});

test('a member of the group counts while it is absent, until it returns upgraded', async () => {
  const { link, mib, node, unlink } = begin();
  const older = await link(memberCapability('older', 'run'));
  older.connection.destroy();
  const lastView = { groups: [{ members: [{ node: 'older' }] }] };
  const withGroup = vi.spyOn(node, 'controlPlane', 'get').mockReturnValue({ lastView } as never);
  node.smallerReplicas.review();
  expect(mib()).toBe(FORMER);
  withGroup.mockRestore();
  await unlink(await link(memberCapability('older', 'later'), BUDGET_LEVEL));
  expect(mib()).toBe(PRESENT);
});

test('data that are there stay, and so does a size that the operator has set', async () => {
  const full = begin();
  vi.spyOn(full.node.memory, 'usedBytes').mockReturnValue(3200 * MIB);
  await full.link();
  expect(full.mib()).toBe(3200);
  const fixed = begin('3100mb');
  await fixed.link();
  expect(fixed.mib()).toBe(3100);
});
