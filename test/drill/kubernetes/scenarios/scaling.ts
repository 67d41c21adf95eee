/** Scenarios that change the number of groups and replicas. */
import assert from 'node:assert/strict';
import { SLOT_COUNT } from '../../../../src/slots';
import { upTo } from '../../../harness/cluster';
import { insist } from '../../../harness/until';
import type { Scenario } from '../kubernetes';
import { PATIENCE_MS, Release } from './release';
import { changeImage } from './restarts';
import { underWrites } from '../../writer';

export const lifecycle: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  return underWrites(release, async (writer) => {
    await writer.step('2 groups to 3', () => reshape(release, 3, 1));
    await writer.step('3 groups to 2', () => reshape(release, 2, 1));
    await writer.step('new image', () => changeImage(release));
  });
};

export const scale: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  // Small batches leave time to catch a Job halfway.
  await release.install({ clusterSettings: { 'move-batch-slots': 8, 'moves-at-once': 1 } });
  return underWrites(release, async (writer) => {
    for (const groups of [3, 2]) {
      const action = () => Promise.all([reshape(release, groups, 1), killJobHalfway(release)]);
      await writer.step(`to ${groups} groups, and the Job is killed`, action);
    }
    await writer.step('rollback to 3 groups, over their old volumes', () => release.rollback());
    await expectShape(release, 3, 1);
    await writer.step('rollback to 2 groups', () => release.rollback());
    await expectShape(release, 2, 1);
    if ((await release.masterOf(1)).name.endsWith('-0'))
      await release.ask(`${release.fullname}-config-0`, 'GROUP', 'SWITCH', '1');
    await writer.step('to no replicas, so that a master goes', () => reshape(release, 2, 0));
    await writer.step('to 1 replica', () => reshape(release, 2, 1));
  });
};

export const tooFull: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  // A cache that may evict is the harder case, because its target would take the slots without an error.
  await release.install({ replicas: 0, maxmemory: '32mb', settings: { 'maxmemory-policy': 'allkeys-lru' } });
  const client = await release.client();
  const keys = upTo(4000).map((number) => `filler:${number}`);
  for (const key of keys) await client.set(key, Buffer.alloc(10_000));
  const state = async (): Promise<unknown[]> => [
    (await release.view()).ranges(),
    await release.ask(`${release.fullname}-config-0`, 'SHAPE', 'GET'),
    (await release.pods()).map(({ uid }) => uid),
    await client.exists(keys),
  ];
  return underWrites(release, async (writer) => {
    const before = await state();
    await writer.step('refused scale-in', () => assert.rejects(release.upgrade({ groups: 1 }), /maxmemory/));
    assert.deepEqual(await state(), before);
    await client.del(keys);
    await writer.step('the same with room', () => reshape(release, 1, 0));
  }).finally(() => client.disconnect());
};

/** Upgrades, and checks that no pod restarts for it. A pod that left with slots would show as errors of the writer. */
export async function reshape(release: Release, groups: number, replicas: number): Promise<void> {
  const before = await release.pods();
  await release.upgrade({ groups, replicas });
  const after = await release.pods();
  const kept = after.filter(({ uid, restarts }) => restarts === 0 && before.some((pod) => pod.uid === uid));
  assert.equal(kept.length, Math.min(before.length, after.length), 'a change of the shape has restarted pods');
  await expectShape(release, groups, replicas);
}

export async function expectShape(release: Release, groups: number, replicas: number): Promise<void> {
  const view = await release.view();
  assert.deepEqual(
    view.groups.map(({ id, members }) => [id, members.length]),
    upTo(groups).map((id) => [id, replicas + 1]),
  );
  for (const { id } of view.groups) {
    const { length } = view.slotsOf(id);
    assert.ok(Math.abs(length - SLOT_COUNT / groups) <= 2, `group ${id} has ${length} slots`);
  }
}

async function killJobHalfway(release: Release): Promise<void> {
  const isHalfway = async (): Promise<boolean> => {
    const { length } = (await release.view()).slotsOf(3);
    return length > 50 && length < 290;
  };
  await insist('group 3 has a part of its slots', isHalfway, PATIENCE_MS);
  const [job] = await release.pods('job');
  release.kubernetes.kill(job);
}
