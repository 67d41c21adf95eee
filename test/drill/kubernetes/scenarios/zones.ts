/** A scenario in which the real scheduler places the pods on nodes of three zones. No pod starts there. */
import { groupBy } from '../../../../src/base';
import { insist } from '../../../harness/until';
import { FAKE_NODE, type Pod, type Scenario } from '../kubernetes';
import { Release } from './release';

/** Most nodes are in one zone, so pods that only avoided each other's hosts would meet there. */
const NODES = ['a', 'a', 'a', 'a', 'b', 'c'].map((zone, i) => ({ name: `node-${i}`, zone }));
const SHAPE = { groups: 3, replicas: 1, proxies: 2 };
const PODS = 3 + SHAPE.groups * (1 + SHAPE.replicas) + SHAPE.proxies;
const ON_FAKE_NODES = { nodeSelector: { [FAKE_NODE]: 'true' }, tolerations: [{ key: FAKE_NODE, operator: 'Exists' }] };

export const zones: Scenario = async (kubernetes) => {
  await kubernetes.addNodes(NODES);
  const figures: string[] = [];
  const failures: string[] = [];
  for (const wish of ['preferred', 'required']) {
    const release = new Release(kubernetes, wish);
    await release.helm('install', { ...SHAPE, pods: ON_FAKE_NODES, spread: { hosts: wish, zones: wish } });
    await insist(
      'all pods have nodes',
      async () => (await release.pods()).filter(({ node }) => node !== null).length === PODS,
    );
    const places: string[] = [];
    for (const [workload, pods] of groupBy(await release.pods(), workloadOf)) {
      const used = pods.map(({ node }) => NODES.find(({ name }) => name === node)!.zone);
      places.push(`${workload} in ${used.join(' ')}`);
      if (new Set(used).size < pods.length) failures.push(`${wish}: pods of ${workload} share a zone`);
    }
    figures.push(`${wish}: ${places.join(', ')}`);
  }
  return { figures: figures.join('\n  '), failures };
};

function workloadOf({ labels }: Pod): string {
  return 'slotcache/group' in labels ? `group ${labels['slotcache/group']}` : labels['app.kubernetes.io/component'];
}
