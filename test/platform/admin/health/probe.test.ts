/**
 * The probe, with a data node of this process in the place of a proxy.
 */
import { expect, onTestFinished, test } from 'vitest';
import type { ClusterRecord } from '../../../../src/platform/admin/clusters/records';
import { Probe } from '../../../../src/platform/admin/health/probe';
import { realTimers, realWorld } from '../../../../src/base';
import { Client } from '../../../../src/net';
import { startServer } from '../../../../src/nodes/server/start-server';

async function start() {
  const server = await startServer({ port: 0, requirepass: 'right' });
  const { host, port } = server;
  const client = await Client.connect({ host, port }, realTimers);
  onTestFinished(() => client.close().then(() => server.stop()));
  await client.command('AUTH', 'right');
  const nodes = [{ id: 'proxy-1', kind: 'proxy', address: host, port }];
  const cluster = { spec: { name: 'shop' }, password: 'right', nodes } as unknown as ClusterRecord;
  // Its time limits never end, so that a busy machine cannot fail it.
  const probe = new Probe(realWorld({ timers: { ...realTimers, after: () => () => {} } }));
  const capsAfter = async (rounds: number): Promise<string[]> => {
    for (let i = 0; i < rounds; i++) await probe.run(cluster, cluster.nodes);
    return probe.caps().map(({ detail }) => detail);
  };
  return { client, capsAfter };
}

test('it changes nothing, and is neither a hit nor a miss', async () => {
  const { capsAfter, client } = await start();
  expect(await capsAfter(3)).toEqual([]);
  expect(await client.command('DBSIZE')).toBe(0);
  const info = await client.command('INFO', 'all');
  for (const part of ['setrange:calls=3', 'keyspace_hits:0', 'keyspace_misses:0', 'rdb_changes_since_last_save:0'])
    expect(info).toContain(part);
});

test.each([
  ['WRONGPASS', 'requirepass', 'other', 'right'],
  ['NOREPLICAS', 'min-replicas-to-write', '1', '0'],
])('it reports %s from the third failure until the next success', async (error, setting, bad, good) => {
  const { capsAfter, client } = await start();
  await client.command('CONFIG', 'SET', setting, bad);
  expect(await capsAfter(2)).toEqual([]);
  expect(await capsAfter(1)).toEqual([expect.stringContaining(`through proxy-1: ${error}`)]);
  await client.command('CONFIG', 'SET', setting, good);
  expect(await capsAfter(1)).toEqual([]);
});
