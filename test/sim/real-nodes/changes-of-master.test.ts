/** Single changes of master on virtual time, for rules that a random search would seldom reach. */
import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { DIRECT_DELAYS } from '../../../src/parts/views';
import { Cluster } from './cluster';
import { valueAt } from './process';
import { send, type Words } from './script';

const DIRECT_PORT_OFFSET = 50;

/** Plays a scenario on one group of three, whose key `k` has the value `v`. */
async function play(scenario: (cluster: Cluster) => Promise<void>): Promise<void> {
  const groups = [{ priorities: [100, 100, 100], files: 'everysec', hasQuorum: false }] as const;
  const layout = { latencyMs: 1, clockSpread: 0, groups, owners: [1], settings: {}, hasMirror: false };
  const cluster = new Cluster(new Random(1), layout, process.env.TRACE ? console.log : null);
  cluster.groups = [1];
  for (const { port, settings } of cluster.servers)
    Object.assign(settings, { 'direct-port': port + DIRECT_PORT_OFFSET });
  const { fault } = await cluster.simulate(1, async () => {
    await repeatUntil(cluster, cluster.proxies[0].port, ['SET', 'k', 'v'], 'OK');
    // The config servers learn from their next probes that the replicas are in sync.
    await cluster.runFor(3000);
    await scenario(cluster);
  });
  expect(fault?.message).toBeUndefined();
}

/** Sends a command over ever new connections, until one gets this reply. */
async function repeatUntil(cluster: Cluster, port: number, words: Words, wanted: string): Promise<void> {
  let isAnswered = false;
  await cluster.waitOut(() => {
    if (isAnswered) return null;
    send(cluster.outside, port, [words], ([reply]) => (isAnswered ||= String(reply) === wanted));
    return `${words.join(' ')} does not get ${wanted}`;
  }, 20_000);
}

test('a former master serves no direct client while a proxy may have named it', () =>
  play(async (cluster) => {
    const port = cluster.masterOf(1).port + DIRECT_PORT_OFFSET;
    await repeatUntil(cluster, port, ['GET', 'k'], 'v');
    const askedMs = cluster.time.nowMs;
    await cluster.ask('GROUP', 'SWITCH', 1);
    await repeatUntil(cluster, port, ['GET', 'k'], 'v');
    const closedMs = cluster.view.settings['lease-ms']! + DIRECT_DELAYS.formerMasterMs;
    expect(cluster.time.nowMs - askedMs).toBeGreaterThan(closedMs);
  }));

test('the failover after a recovery does not wait for a replica that the recovery has not found', () =>
  play(async (cluster) => {
    const [found, lost] = cluster.membersOf(1, 'replica');
    for (const each of [...cluster.configs, cluster.masterOf(1), lost]) each.kill('disk');
    for (const each of cluster.configs) each.start();
    await cluster.runFor(10_000);
    await cluster.ask('CLUSTER', 'RECOVER', found.address, 'FORCE');
    await cluster.waitOut(() => (cluster.masterOf(1) === found ? null : 'the replica is not promoted'), 30_000);
    expect(valueAt(found.node, 0, 'k')).toBe('v');
  }));
