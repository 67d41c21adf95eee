/** Scenarios in which Helm only renders the chart. */
import assert from 'node:assert/strict';
import { insist } from '../../../harness/until';
import type { Scenario } from '../kubernetes';
import { PATIENCE_MS, Release } from './release';
import { expectShape } from './scaling';
import { underWrites } from '../../writer';

const PRUNED = ['apps/v1/StatefulSet', 'apps/v1/Deployment', 'core/v1/Service', 'policy/v1/PodDisruptionBudget'];

/** Makes the Secrets under the names at which `Release` reads them, and returns the values for them. */
async function makeSecrets({ fullname, kubernetes }: Release): Promise<object> {
  await kubernetes.kubectl(['create', 'secret', 'generic', fullname, '--from-literal=password=for-applications']);
  await kubernetes.kubectl([
    'create',
    'secret',
    'generic',
    `${fullname}-internal`,
    '--from-literal=internal-secret=for-the-pods-of-the-release',
  ]);
  return { existingSecret: fullname, existingInternalSecret: `${fullname}-internal` };
}

/**
 * Does what Argo CD does. An object with any hook of Helm is not applied with the others. Those for an installation or an
 * upgrade run at each sync, and the rest never. The later hooks wait until all else is healthy.
 */
async function sync(release: Release, values: object): Promise<void> {
  const { kubernetes, selector } = release;
  const text = await release.helm('template', values, '--api-versions=apps/v1/StatefulSet,batch/v1/Job');
  const objects = text.split(/^---$/m);
  const runHooks = async (phase: string): Promise<void> => {
    for (const hook of objects.filter((each) => new RegExp(`helm.sh/hook: .*${phase}-(install|upgrade)`).test(each))) {
      const job = (await kubernetes.kubectl(['create', '-f', '-', '--output=name'], hook)).trim();
      const state = () => kubernetes.kubectl(['get', job, '--output=jsonpath={.status.conditions[*].type}']);
      await insist(`${job} has ended`, async () => /Complete|Failed/.test(await state()), PATIENCE_MS);
      const failure = (await state()).includes('Failed') ? await kubernetes.kubectl(['logs', job]) : null;
      await kubernetes.kubectl(['delete', job]);
      if (failure !== null) throw new Error(failure);
    }
  };
  await runHooks('pre');
  const pruning = ['--prune', '-l', selector, ...PRUNED.map((kind) => `--prune-allowlist=${kind}`)];
  await kubernetes.kubectl(
    ['apply', '-f', '-', ...pruning],
    objects.filter((each) => !each.includes('helm.sh/hook:')).join('---'),
  );
  await release.settled();
  await runHooks('post');
}

export const argo: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await assert.rejects(sync(release, {}), /Name existing Secrets/);
  const auth = await makeSecrets(release);
  await sync(release, { auth });
  const podsOf = async (): Promise<string[]> => (await release.pods()).map(({ uid }) => uid);
  const pods = await podsOf();
  return underWrites(release, async (writer) => {
    for (const [i, groups] of [2, 3, 2].entries()) {
      await writer.step(`sync ${i + 1}, with ${groups} groups`, () => sync(release, { auth, groups }));
      await expectShape(release, groups, 1);
    }
    await writer.step('a fixed value', () =>
      assert.rejects(sync(release, { auth, standalone: true }), /standalone cannot change/),
    );
    assert.deepEqual(await podsOf(), pods);
  });
};

export const apply: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  const auth = await makeSecrets(release);
  const applyWith = async (groups: number): Promise<void> => {
    const text = await release.helm('template', { auth, groups, replicas: 0 }, '--skip-tests');
    for (const selector of ['slotcache/hook=before', '!slotcache/hook', 'slotcache/hook=after']) {
      await kubernetes.kubectl(['apply', '-f', '-', '-l', selector], text);
      if (selector.startsWith('!')) continue;
      await kubernetes.kubectl([
        'wait',
        'job',
        '-l',
        selector,
        '--for=condition=Complete',
        `--timeout=${PATIENCE_MS}ms`,
      ]);
      await kubernetes.kubectl(['delete', 'job', '-l', selector]);
    }
  };
  await applyWith(1);
  await release.settled();
  return underWrites(release, async (writer) => {
    for (const groups of [2, 1]) {
      await writer.step(`apply with ${groups} groups`, () => applyWith(groups));
      await expectShape(release, groups, 0);
    }
  });
};
