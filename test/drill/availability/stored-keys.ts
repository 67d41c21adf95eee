/**
 * Scenarios about data at rest: nodes return with the wrong directory or address, or all restart after a move. A fixed set
 * of keys is written first, and all of them must be there at the end.
 */
import { slotOf } from '../../../src/slots';
import { askOf, type Node } from '../../harness/node';
import { insist, PATIENCE_MS } from '../../harness/until';
import { type Cluster, killAll, startAll, upTo } from '../../harness/cluster';
import type { Scenario, Trial } from './trial';

const KEYS = 2000;
const WITH_FILES = ['--appendonly', 'yes'];

/** The replica of group 1 and the only member of group 2 get each other's directory. */
export const swappedGroups: Scenario = async (trial) => {
  const cluster = await trial.startCluster({ groups: [2, 1], serverFlags: WITH_FILES });
  const keys = await writeKeys(cluster, KEYS);
  const view = await cluster.view();
  const keysOf = (group: number): string[] => keys.filter((key) => view.ownerOf(slotOf(key))!.id === group);
  const pair = [cluster.membersOf(1)[1], cluster.membersOf(2)[0]];
  await whileSwapped(pair, 'directories', async () => {
    await expectRefusal(trial, cluster, keysOf(2)[0]);
    for (const node of pair) await expectWrongNode(trial, cluster, node);
    await expectKeys(trial, cluster, keysOf(1));
  });
  await cluster.untilHealthy();
  await expectKeys(trial, cluster, keys);
};

/** The only data nodes of two clusters swap their ports, and later their directories. */
export const swappedClusters: Scenario = async (trial) => {
  const shape = { configs: 1, groups: [1], proxies: 1, serverFlags: WITH_FILES };
  const clusters = [await trial.startCluster(shape), await trial.startCluster(shape)];
  const [keys] = await Promise.all(clusters.map((cluster) => writeKeys(cluster, KEYS)));
  const pair = clusters.map(({ servers }) => servers[0]);
  for (const what of ['ports', 'directories'] as const) {
    trial.note(`swapped ${what}`);
    await whileSwapped(pair, what, async () => {
      await Promise.all(clusters.map((cluster) => expectRefusal(trial, cluster, keys[0])));
      for (const cluster of clusters) await expectWrongNode(trial, cluster, cluster.servers[0]);
    });
    for (const cluster of clusters) {
      await cluster.untilHealthy();
      await expectKeys(trial, cluster, keys);
    }
  }
};

/** All keys are saved before the move, and nothing is written later. So a restart may lose nothing, and add nothing. */
export const moveThenCrash: Scenario = async (trial) => {
  const cluster = await trial.startCluster({ groups: [2, 2] });
  const keys = await writeKeys(cluster, KEYS);
  for (const server of cluster.servers) await askOf(server, ['SAVE'], PATIENCE_MS);
  await cluster.move('0-255', 2);
  trial.note('kill -9 of all processes');
  await killAll(cluster.all);
  await startAll(cluster.all);
  await cluster.untilHealthy();
  trial.expect((await cluster.view()).slotsOf(2).length === 512 + 256, 'the slots have not moved');
  await expectKeys(trial, cluster, keys);
  const listed = (await askOf(cluster.proxies[0], ['KEYS', '*'])) as string[];
  trial.expect(listed.length === KEYS, `KEYS lists ${listed.length} of ${KEYS} keys`);
  await insist(`DBSIZE is ${KEYS}`, async () => (await askOf(cluster.proxies[0], ['DBSIZE'])) === KEYS);
};

/** Writes keys in all slots, and waits until the replicas have them. */
export async function writeKeys(cluster: Cluster, count: number): Promise<string[]> {
  const keys = upTo(count).map((i) => `key:${i}`);
  await askOf(cluster.proxies[0], ['MSET', ...keys.flatMap((key) => [key, valueOf(cluster, key)])], PATIENCE_MS);
  for (const group of cluster.groups) {
    await insist(`the replicas of group ${group} have all keys`, async () => {
      const sizes = await Promise.all(cluster.membersOf(group).map((member) => askOf(member, ['DBSIZE'])));
      return new Set(sizes).size === 1;
    });
  }
  return keys;
}

export async function expectKeys(trial: Trial, cluster: Cluster, keys: readonly string[]): Promise<void> {
  const values = (await askOf(cluster.proxies[0], ['MGET', ...keys], PATIENCE_MS)) as (string | null)[];
  const lost = keys.filter((key, i) => values[i] !== valueOf(cluster, key));
  trial.figures.push(`${lost.length} of ${keys.length} stored keys are lost`);
  trial.expect(lost.length === 0, `${lost.length} keys are lost or have another value, such as ${lost[0]}`);
}

/** The same key has different values in two clusters. */
function valueOf({ configs }: Cluster, key: string): string {
  return `${key}@${configs[0].port}`;
}

/** A node that gets another port keeps its config servers. One that gets another directory does too. */
async function whileSwapped(
  pair: readonly Node[],
  what: 'ports' | 'directories',
  work: () => Promise<void>,
): Promise<void> {
  const commands = pair.map(({ command }) => command);
  const restart = async (commandOf: (i: number) => readonly string[]): Promise<void> => {
    await killAll(pair);
    for (const [i, node] of pair.entries()) node.command = commandOf(i);
    await startAll(pair);
  };
  await restart((i) =>
    what === 'ports'
      ? [...commands[1 - i], '--port', String(pair[i].port)]
      : [...commands[i], '--dir', pair[1 - i].dir],
  );
  await work();
  await restart((i) => commands[i]);
}

async function expectRefusal(trial: Trial, { proxies }: Cluster, key: string): Promise<void> {
  const errors = new Set<string>();
  const send = (proxy: Node, ...words: string[]): Promise<unknown> =>
    askOf(proxy, words, PATIENCE_MS).then(
      (reply) => trial.expect(false, `${words[0]} at a wrong node gave ${String(reply)}`),
      (error: Error) => errors.add(error.message),
    );
  await Promise.all(proxies.flatMap((proxy) => [send(proxy, 'GET', key), send(proxy, 'SET', key, 'overwritten')]));
  for (const error of errors) trial.figures.push(`clients get: ${error}`);
}

async function expectWrongNode(trial: Trial, cluster: Cluster, node: Node): Promise<void> {
  await insist(
    `${node.name} is shown as a wrong node`,
    async () => (await cluster.rowOf(node)).get('health') === 'wrong-node',
  );
  const problem = String((await cluster.rowOf(node)).get('problem') ?? '');
  trial.expect(problem !== '', `NODE LIST does not say what is wrong with ${node.name}`);
  trial.figures.push(`${node.name}: ${problem}`);
}
