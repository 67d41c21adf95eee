/** Which clients the console and the admin find and close while no config server answers in time. */
import { expect, test } from 'vitest';
import { realTimers } from '../../../../src/base';
import { nodeAt } from '../../../../src/platform/admin/single/survey';
import { closeMatching, readClients } from '../../../../src/platform/admin/traffic/clients';
import { Nodes } from '../../../../src/platform/admin/traffic/nodes';
import { ClusterView } from '../../../../src/slots';

const [PROXY, SERVER, CONFIG] = ['10.0.0.1:6380', '10.0.0.1:6381', '10.0.0.1:6382'];
const members = [{ host: '10.0.0.1', port: 6381, zone: '', role: 'master', announcement: 'direct=6383' }] as const;
const lastView = new ClusterView({
  version: 1,
  groups: [{ id: 1, engine: 'slotcache', epoch: 1, members }],
  slots: [[0, 1023, 1]],
});

test.each([
  ['the direct name, at the console', {}, { lastView }, ['proxy', 'direct']],
  ['clients of Redis Cluster, at the admin', { 'cluster-clients': true }, {}, ['proxy', 'cluster']],
  ['a cluster that has only proxies', {}, {}, ['proxy']],
])('%s', async (_, spec, reach, ways) => {
  const cluster = { spec, nodes: [nodeAt('proxy', PROXY), nodeAt('server', SERVER), nodeAt('config', CONFIG)] };
  const nodes = new Nodes(realTimers, cluster as any, reach as any);
  const closedAt: string[] = [];
  nodes.ask = async ({ id }, words) =>
    words[1] === 'KILL' ? closedAt.push(id) : 'id=7 addr=10.0.0.9:1 name=poller user=default cmd=get';

  expect((await readClients(nodes)).clients.map(({ way }) => way)).toEqual(ways);
  expect(await closeMatching(nodes, { name: 'poller' })).toEqual({ count: ways.length });
  expect(closedAt).toEqual([PROXY, SERVER].slice(0, ways.length));
});
