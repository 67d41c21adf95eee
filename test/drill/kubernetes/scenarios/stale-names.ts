/** A scenario in which the name of a member leads to a node of another group, and then to one of another cluster. */
import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { insist } from '../../../harness/until';
import type { Pod, Scenario } from '../kubernetes';
import { Release } from './release';
import { underWrites } from '../../writer';

/** The name stays wrong for this long after it was noticed, so that the config servers have time to do harm. */
const STALE_MS = 5000;

export const staleNames: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  // With a secret of its own, the other cluster would already refuse the login.
  const auth = { existingInternalSecret: `${release.fullname}-internal` };
  const other = new Release(kubernetes, 'other');
  await other.install({ groups: 1, replicas: 0, proxies: 1, auth });
  await other.call(['SET', 'own', 'value']);
  const [stranger] = await other.pods('server');
  const neighbour = await release.masterOf(2);
  return underWrites(release, async (writer) => {
    await writer.step('a name leads to another group', () => misdirect(release, neighbour, 'has the data of group 2'));
    await writer.step('a name leads to another cluster', () =>
      misdirect(release, stranger, 'belongs to another cluster'),
    );
    assert.deepEqual(await other.call(['KEYS', '*']), ['own']);
  });
};

/** Points the name of group 1's master at another pod, and deletes the master's pod, so that all connect again. */
async function misdirect(release: Release, target: Pod, complaint: string): Promise<void> {
  const { kubernetes } = release;
  const { name } = await release.masterOf(1);
  await kubernetes.pinName(release.hostOf(name), target.address);
  await kubernetes.kubectl(['delete', 'pod', name]);
  const sentence = `${name}:6379 ${complaint}`;
  await insist(`a config server logs "${sentence}"`, async () => {
    await setTimeout(1000);
    const selector = `${release.selector},app.kubernetes.io/component=config`;
    return (await kubernetes.kubectl(['logs', '--tail=-1', '--selector', selector])).includes(sentence);
  });
  await setTimeout(STALE_MS);
  await kubernetes.pinName(release.hostOf(name), null);
  await release.settled();
  await insist(`${name} is found again`, async () => {
    const nodes = await release.ask(`${release.fullname}-config-0`, 'NODE', 'LIST');
    return !JSON.stringify(nodes).includes('wrong-node');
  });
}
