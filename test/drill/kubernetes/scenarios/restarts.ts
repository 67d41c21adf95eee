/** Scenarios in which pods end, with a warning or without one. */
import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { slotOf } from '../../../../src/slots';
import { CLUSTER_SETTINGS } from '../../../../src/nodes/config/state/cluster-settings';
import { insist } from '../../../harness/until';
import type { Pod, Scenario } from '../kubernetes';
import { PATIENCE_MS, Release } from './release';
import { secondsSince, underWrites } from '../../writer';

const PAUSE_MS_MAX = CLUSTER_SETTINGS['down-after-ms'].initial + 1000;
/** Replication is asynchronous, so a master that crashes may take its last writes with it. */
const LOSS_MS_MAX = 1000;

export const restart: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  return underWrites(release, async (writer) => {
    await writer.step('rollout restart', () => replacingAll(release, () => release.restart()));
    await writer.step('new image', () => changeImage(release));
  });
};

export const evict: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  // Without volumes, the keys survive only if the budgets really wait for each replica.
  await release.install({ persistence: { enabled: false } });
  const drain = async (): Promise<void> => {
    const pods = await release.pods();
    const granted = await Promise.all(pods.map((pod) => kubernetes.evict(pod)));
    assert.ok(granted.includes(false), 'the budgets let all pods go at once');
    const evictSoon = (pod: Pod): Promise<unknown> =>
      insist(`${pod.name} is evicted`, () => setTimeout(250).then(() => kubernetes.evict(pod)), PATIENCE_MS);
    await Promise.all(pods.filter((_, i) => !granted[i]).map(evictSoon));
    await release.settled();
  };
  return underWrites(release, (writer) => writer.step('eviction of each pod', () => replacingAll(release, drain)));
};

export const failover: Scenario = async (kubernetes, { checksTimes }) => {
  const release = new Release(kubernetes);
  await release.install();
  const view = await release.view();
  const faults = {
    'deleted by force': ({ name }: Pod) => kubernetes.kubectl(['delete', 'pod', name, '--force', '--grace-period=0']),
    'silenced, killed and deleted': (pod: Pod) => kubernetes.crash(pod),
  };
  return underWrites(release, async (writer) => {
    for (const [name, fault] of Object.entries(faults)) {
      const firstMs = performance.now();
      for (const time of ['first', 'second']) {
        const master = await release.masterOf(1);
        const struck = { fromMs: 0, toMs: 0 };
        const strike = async (): Promise<void> => {
          struck.fromMs = performance.now();
          await fault(master);
          struck.toMs = performance.now();
          assert.ok(!checksTimes || secondsSince(firstMs) <= 60, 'the two faults were not within a minute');
          await release.settled();
        };
        const loss = (atMs: number): boolean => atMs > struck.fromMs - LOSS_MS_MAX && atMs <= struck.toMs;
        await writer.step(`master ${name}, ${time} time`, strike, { errors: true, loss });
        const pauseMs = writer.longestPauseMs(struck.fromMs, (key) => view.ownerOf(slotOf(key))?.id === 1);
        writer.figures.push(`  its group took no write for ${pauseMs} ms`);
        writer.values[`master ${name}, ${time} time: pauseMs`] = pauseMs;
        if (checksTimes && pauseMs > PAUSE_MS_MAX) writer.failures.push(`master ${name}: no write for ${pauseMs} ms`);
      }
    }
  });
};

export function changeImage(release: Release): Promise<void> {
  return replacingAll(release, () => release.upgrade({ image: { tag: release.kubernetes.image.nextTag } }));
}

async function replacingAll(release: Release, action: () => Promise<void>): Promise<void> {
  const before = new Set((await release.pods()).map(({ uid }) => uid));
  await action();
  const wrong = (await release.pods()).filter(({ uid, restarts }) => before.has(uid) || restarts > 0);
  assert.deepEqual(wrong, []);
}
