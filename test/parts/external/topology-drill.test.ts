/**
 * Finds and follows the masters of real servers.
 */
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { realWorld } from '../../../src/base';
import { clusterSlotOf, Endpoint, NO_ACCESS, TopologyWatcher, type ExternalAccess } from '../../../src/parts/external';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { stopAll } from '../../nodes/server/replicas';
import { RedisCluster, startRedis, startSentinels, without } from './servers';

const endpointAt = (port: number, access: Partial<ExternalAccess> = {}, found = {}) =>
  Endpoint.with(realWorld(), { host: '127.0.0.1', port, ...found }, { ...NO_ACCESS, ...access });

function watch(endpoint: Endpoint) {
  let ports: number[] = [];
  const watcher = new TopologyWatcher(
    realWorld(),
    endpoint,
    ({ masters }) => (ports = masters.map(({ port }) => port)),
  );
  watcher.start();
  onTestFinished(() => watcher.stop());
  const finds = (masters: { port: number }[]) => expect.poll(() => ports).toEqual(masters.map(({ port }) => port));
  return { finds, watcher };
}

afterEach(stopAll);

describe.skipIf(oracleVersion === null)('the topology', () => {
  test('of a cluster follows a moved slot and the loss of the first address', async () => {
    const access = { password: 'secret' };
    const cluster = await RedisCluster.start({ replicas: 1, ...access });
    for (const key of ['', 'a', 'é{', '{}a', 'a{}{b}', 'a{b}c{d}', '{{a}}', '}a{b'])
      expect(clusterSlotOf(Buffer.from(key))).toBe(await cluster.say('CLUSTER', 'KEYSLOT', key));
    await cluster.say('SET', 'b', '1');
    await cluster.say('WAIT', '1', '0');
    const endpoint = endpointAt(cluster.port, access, (await endpointAt(cluster.port, access).discover()).found);
    const { finds, watcher } = watch(endpoint);
    await finds(cluster.masters);
    await cluster.moveSlot(16_383, cluster.masters[1]);
    await watcher.refresh();
    expect(watcher.current!.masterOf(16_383)).toBe(1);
    await cluster.failOver(0, 'kill');
    await finds(cluster.masters);
    await watch(endpoint).finds(cluster.masters);
    await cluster.stop();
    await watcher.refresh();
    expect(watcher.problem).toContain('127.0.0.1:');
  });

  test('behind Sentinels follows a failover that the first of them does not see', async () => {
    const access = { password: 'secret', sentinelPassword: 'other' };
    const { failOver, master, port, replica, sentinels } = await startSentinels({ count: 2, ...access });
    await expect(endpointAt(port, { password: 'secret' }).discover()).rejects.toThrow('WRONGPASS');
    await expect(endpointAt(port, access, { masterName: 'x' }).discover()).rejects.toThrow('no master "x", but "shop"');
    const { found } = await endpointAt(port, access).discover();
    expect(found).toMatchObject({ kind: 'sentinel', masterName: 'shop' });
    const { finds } = watch(endpointAt(port, access, found));
    await finds([master]);
    await sentinels[0].stop();
    await failOver('alive');
    await finds([replica]);
  });

  test('of one server is its address, and an error that repeats the password is cut', async () => {
    const { port } = await startRedis({ settings: without('AUTH') });
    for (const password of ['abc', 'abc'.repeat(100)]) {
      const endpoint = endpointAt(port, { password });
      const { kind, masters } = await endpoint.discover();
      expect(kind).toBe('single');
      await expect(endpoint.connect(masters[0])).rejects.toThrow(/^(?!.*abc).*unknown command/);
    }
  });
});
