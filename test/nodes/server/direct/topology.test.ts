/**
 * Which nodes cluster clients are told of, and under which addresses.
 */
import { expect, test } from 'vitest';
import { startCluster } from '../../../../src/public/testing';
import { connect, IN_FIRST } from './cluster';

test('a replica is listed only while it can serve', async () => {
  await using cluster = await startCluster({ clusterClients: true, configs: 1, data: { [IN_FIRST]: '1' } });
  const { ask } = await connect(cluster.node(2));
  const former = cluster.node(1);
  const shown = async () => {
    const [[, , ...listed]] = (await ask('CLUSTER SLOTS')) as unknown[][];
    const [shard] = (await ask('CLUSTER SHARDS')) as Map<string, Map<string, unknown>[]>[];
    const line = new RegExp(`:${former.port}@0 (\\S+) .* (\\w*connected)`).exec(String(await ask('CLUSTER NODES')))!;
    return [listed.length, shard.get('nodes')![1].get('health'), line[1], line[2]].join(' ');
  };
  await cluster.kill(1);
  await expect.poll(shown).toBe('1 fail slave,fail disconnected');
  // Without the right to synchronise, the node answers but has no current data.
  const master = await connect(cluster.node(1));
  await master.ask('ACL SETUSER default -psync -sync');
  await cluster.restart(former);
  await expect.poll(shown).toBe('1 loading slave,fail connected');
  await master.ask('ACL SETUSER default +@all');
  await expect.poll(shown).toBe('2 online slave connected');
  const reader = await connect(former);
  expect([await reader.ask('READONLY'), await reader.ask(`GET ${IN_FIRST}`)]).toEqual(['OK', '1']);
});

test('a replica that waits for a snapshot reads as long as it is listed', async () => {
  await using cluster = await startCluster({ clusterClients: true, configs: 1, groups: 1, data: { [IN_FIRST]: '1' } });
  const replica = cluster.node('1 replica');
  const [master, reader] = [await connect(cluster.node(1)), await connect(replica)];
  await reader.ask('READONLY');
  await master.ask('CONFIG SET repl-diskless-sync-delay 600 repl-backlog-disk-size 0 repl-backlog-size 16384');
  // The replica gets no new view, so it still lists itself.
  await cluster.partition([replica], ['configs']);
  // It cannot log in until the backlog has lost what it needs.
  await reader.ask('CONFIG SET masteruser late masterauth secret');
  await master.ask('CLIENT KILL TYPE replica');
  for (let i = 0; i < 3; i++) await master.ask(`SET large ${'x'.repeat(2 ** 20)}`);
  await master.ask('ACL SETUSER late on >secret +@all');
  await expect.poll(() => master.ask('INFO replication')).toContain('wait_bgsave');
  expect(await reader.ask(`GET ${IN_FIRST}`)).toBe('1');
  const healed = cluster.heal();
  await expect.poll(() => reader.ask(`GET ${IN_FIRST}`)).toMatch(/^-MOVED/);
  await master.ask('CONFIG SET repl-diskless-sync-delay 0');
  await healed;
});

test('all nodes tell the addresses and the zone that a node announces', async () => {
  await using cluster = await startCluster({ clusterClients: true, configs: 1, serverSettings: { zone: 'east' } });
  const [first, second] = [await connect(cluster.node(1)), await connect(cluster.node(2))];
  const id = await first.ask('CLUSTER MYID');
  expect(await first.ask('INFO server')).toContain('availability_zone:east\r');
  expect(await first.ask('CONFIG SET cluster-announce-client-ipv4 x')).toContain('Invalid IPv4 address');
  const announced = [
    'ip 192.0.2.1',
    'client-ipv4 192.0.2.2',
    'client-ipv6 ::2',
    'port 88',
    'client-port 99',
    'hostname a.test',
  ];
  await first.ask(`CONFIG SET availability-zone west ${announced.map((each) => `cluster-announce-${each}`).join(' ')}`);
  const [ip, hostname] = ['192.0.2.2', 'a.test'];
  for (const [type, host, others] of [
    ['unknown-endpoint', null, { ip, hostname }],
    ['hostname', hostname, { ip }],
    ['ip', ip, { hostname }],
  ] as const) {
    await second.ask(`CONFIG SET cluster-preferred-endpoint-type ${type}`);
    await expect.poll(() => second.ask(`GET ${IN_FIRST}`)).toBe(`-MOVED 5061 ${host ?? ''}:99`);
    const [[, , master]] = (await second.ask('CLUSTER SLOTS')) as unknown[][];
    expect(master).toEqual([host, 99, id, new Map(Object.entries({ ...others, 'availability-zone': 'west' }))]);
  }
  await cluster.control('GROUP', 'SWITCH', 1);
  await cluster.settled();
  expect(await second.ask('CLUSTER NODES')).toContain(' 192.0.2.2:99@0,a.test slave ');
  expect(await (await connect(cluster.node('proxy'))).ask(`SET ${IN_FIRST} 1`)).toBe('OK');
});

test('WAIT and WAITAOF count the replicas of the new master', async () => {
  await using cluster = await startCluster({ clusterClients: true, configs: 1, groups: 1 });
  const former = cluster.node(1);
  const [writer, greedy] = [await connect(former), await connect(former)];
  for (const { ask } of [writer, greedy]) await ask('INCR count');
  const blocked = greedy.ask('WAIT 2 3000');
  await cluster.control('GROUP', 'SWITCH', 1);
  expect([await writer.ask('WAIT 1 0'), await writer.ask('WAITAOF 1 1 0'), await blocked]).toEqual([1, [1, 1], 1]);
  expect(await (await connect(former)).ask('WAIT 1 0')).toMatch(/^-ERR WAIT cannot be used with replica/);
  await cluster.settled();
  await cluster.control('GROUP', 'SWITCH', 1);
  expect(await writer.ask('WAIT 1 0')).toBe(1);
});

test('WAIT does not confirm a write that a failover has lost', async () => {
  await using cluster = await startCluster({ clusterClients: true, configs: 1, groups: 1 });
  const [former, next] = [cluster.node(1), cluster.node('1 replica')];
  const writer = await connect(former);
  await writer.ask('ACL SETUSER default -psync -sync');
  await writer.ask('CLIENT KILL TYPE replica');
  expect(await writer.ask('INCR count')).toBe(1);
  await cluster.control('GROUP', 'FAILOVER', 1, 'TO', `${next.host}:${next.port}`, 'FORCE');
  expect(await writer.ask('WAIT 1 0')).toMatch(/^-UNKNOWNOUTCOME/);
  expect(await (await connect(next)).ask('GET count')).toBeNull();
});
