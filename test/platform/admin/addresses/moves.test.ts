/**
 * Where load balancers go, how a drain makes room, and when the admin moves nodes by itself.
 */
import { describe, expect, test, vi } from 'vitest';
import type { ClusterSpec, Plan } from '../../../../src/platform/admin';
import { checked } from '../../../../src/platform/admin/api/inputs';
import {
  activeNodesOf,
  clientEndpointsOf,
  CLUSTERS,
  entrancesOf,
  nodesOf,
} from '../../../../src/platform/admin/clusters/records';
import { SPEC } from '../../../../src/platform/admin/clusters/spec';
import { Evacuator } from '../../../../src/platform/admin/hosts/evacuator';
import { HOSTS } from '../../../../src/platform/admin/hosts/records';
import { planHandlers } from '../../../../src/platform/admin/plans/handlers';
import { auditPlacement } from '../../../../src/platform/admin/plans/host-assignment';
import { PLANS, TASKS } from '../../../../src/platform/admin/tasks/engine';
import type { Task } from '../../../../src/platform/admin/tasks/machine';
import { Random } from '../../../../src/base';
import { NAMES, SixHosts } from './six-hosts';

const FLAWLESS = { violations: [], risks: [] };
const auditOf = ({ platform, shop }: SixHosts) => auditPlacement(platform, shop.spec, shop.nodes);

test.each([1, 2, 3])(
  'a default cluster has no warning, and each host can be drained in turn (load %i)',
  async (seed) => {
    const hosts = new SixHosts();
    const random = new Random(seed);
    for (const name of NAMES) hosts.reports[name] = { cpuBusy: random.fraction() };
    expect((await hosts.create()).warnings).toEqual([]);
    const hostsOf = (kind: 'proxy' | 'balancer') =>
      nodesOf(hosts.shop, kind)
        .map(({ host }) => host)
        .sort();
    expect(hostsOf('balancer')).toEqual(hostsOf('proxy'));
    for (const name of NAMES) {
      hosts.changeHost(name, { isCordoned: true });
      expect(auditOf(hosts)).toEqual(FLAWLESS);
      hosts.apply(await hosts.planDrain(name));
      expect(activeNodesOf(hosts.shop).filter(({ host }) => host !== name)).toHaveLength(11);
      hosts.changeHost(name, { isCordoned: false });
    }
  },
);

test('the data node that makes room has gone before the proxy starts on its host', async () => {
  const hosts = new SixHosts();
  await hosts.create({ groups: 3 });
  const { added, makingRoom, steps, warnings } = await hosts.planDrain(hosts.node('proxy-1').host);
  const { host, id } = hosts.shop.nodes.find((node) => node.id === makingRoom![0])!;
  expect(makingRoom).toEqual([id, 'shop-server-7']);
  expect(warnings).toContain(`${id} moves too, to make room on ${host}`);
  expect(added.find(({ node }) => node.kind === 'proxy')!.node.host).toBe(host);
  expect(steps.map(({ does }) => does).join(' ')).toMatch(/^start join await leave remove start .* retire .*check$/);
});

test('a file without a number of load balancers gets one if two do not fit', async () => {
  const { planner, platform, reports } = new SixHosts();
  reports['a1'] = { hasHaproxy: true };
  const plan = (more: object) => {
    const call = { input: { name: 'shop', balancer: 'haproxy', ...more }, sees: () => true };
    return planHandlers(platform, planner)['POST /plans/apply'](call as never);
  };
  expect(await plan({})).toMatchObject({
    spec: { balancers: 1 },
    warnings: ['the loss of host a1 leaves no load balancer'],
  });
  await expect(plan({ balancers: 2 })).rejects.toThrow('no host can take');
});

describe('a DNS name', () => {
  test('is checked', () => {
    const read = (name: string) => checked(SPEC, { name: 'a', 'dns-name': name })['dns-name'];
    expect([' Shop.Example. ', 'lb:6379', 'none'].map(read)).toEqual(['shop.example', 'lb:6379', '']);
    for (const name of ['127.0.0.1', 'a..b', '-a', 'a-.b', 'a b', 'a\nb', 'redis://a', 'a:0', 'a:65536', '*.a'])
      expect(() => read(name), name).toThrow('dns-name: must');
  });

  test('keeps its port when both load balancers move, beside another cluster', async () => {
    const hosts = new SixHosts();
    await hosts.create({ name: 'other' });
    await hosts.create({ 'dns-name': 'shop.example' });
    for (const name of ['balancer-1', 'balancer-2']) hosts.apply(await hosts.planDrain(hosts.node(name).host));
    expect(entrancesOf(hosts.shop).map(({ port }) => port)).toEqual([16_001, 16_001]);
    expect(clientEndpointsOf(hosts.shop)).toEqual([{ address: 'shop.example', port: 16_001 }]);
  });

  test('needs a port of its own if the load balancers have different ones', async () => {
    const hosts = new SixHosts();
    await hosts.create();
    const nodes = hosts.shop.nodes.map((node) =>
      node === hosts.node('balancer-2') ? { ...node, port: 16_007 } : node,
    );
    hosts.store.commit(CLUSTERS.put('shop', { ...hosts.shop, nodes }));
    const name = (text: string) => hosts.planner.change(hosts.shop, { ...hosts.shop.spec, 'dns-name': text });
    await expect(name('shop.example')).rejects.toThrow('needs port 16000 at each entrance');
    expect(hosts.apply(await name('shop.example:6379')).steps).not.toEqual([]);
    expect(clientEndpointsOf(hosts.shop)).toEqual([{ address: 'shop.example', port: 6379 }]);
  });

  test('is shared only within a business, and with different ports', async () => {
    const hosts = new SixHosts();
    await hosts.create({ 'dns-name': 'lb:1' });
    for (const spec of [{ 'dns-name': 'lb' }, { 'dns-name': 'lb:1' }, { 'dns-name': 'lb:2', business: 'other' }])
      await expect(hosts.create({ name: 'other', ...spec })).rejects.toThrow('another cluster has the name lb');
    await hosts.create({ name: 'other', 'dns-name': 'lb:2' });
  });
});

async function watched(spec: Partial<ClusterSpec> = { 'auto-replace': true }) {
  const hosts = new SixHosts();
  await hosts.create(spec);
  const accept = vi.fn((plan: Plan, _by: string) => void hosts.apply(plan));
  const parts = {
    audit: hosts.audit,
    planner: hosts.planner,
    engine: { accept, taskOf: () => null },
    drillOf: () => null,
  };
  const start = () => new Evacuator(hosts.platform, parts, async () => true);
  return { hosts, accept, start, evacuator: start(), replica: hosts.node('server-2') };
}

describe('the nodes of a lost host', () => {
  test('are replaced when one run of the admin has missed it for five minutes', async () => {
    const { accept, evacuator, hosts, replica, start } = await watched();
    hosts.lose(replica.host);
    await hosts.pass(299, evacuator);
    const restarted = start();
    await hosts.pass(299, restarted);
    expect(restarted.noteOn('shop', replica)).toBe('it is replaced in 1 s');
    expect(accept).not.toHaveBeenCalled();
    await hosts.pass(1, restarted);
    expect(auditOf(hosts)).toEqual(FLAWLESS);
    expect(hosts.audit.record.mock.calls).toMatchObject([
      [{ request: 'auto-replace', input: { hosts: [replica.host] } }],
    ]);
  });

  test.each<[string, (hosts: SixHosts, host: string) => unknown]>([
    ['only the agent is missing', (hosts) => hosts.unreachable.clear()],
    ['shop-server-2 still works', (hosts) => hosts.down.clear()],
    [
      'half of the hosts or more are silent',
      (hosts, host) => hosts.lose(...NAMES.filter((name) => name !== host).slice(0, 2)),
    ],
    ['the only copy of its data', (hosts) => hosts.down.add(hosts.node('server-1').host)],
    ['failover of group 1 is paused', (hosts) => (hosts.failover = 'off')],
    [
      'has no auto-replace',
      ({ shop, store }) =>
        store.commit(CLUSTERS.put('shop', { ...shop, spec: { ...shop.spec, 'auto-replace': false } })),
    ],
    [
      'was rolled-back',
      ({ store, time }) =>
        store.commit(
          PLANS.put('t', { kind: 'move' } as Plan),
          TASKS.put('t', { id: 't', cluster: 'shop', state: 'rolled-back', endedAtMs: time.nowMs } as Task),
        ),
    ],
  ])('stay: %s', async (reason, arrange) => {
    const { evacuator, hosts, replica } = await watched();
    hosts.lose(replica.host);
    arrange(hosts, replica.host);
    await hosts.pass(300, evacuator);
    await evacuator.round();
    expect(hosts.shop.nodes).toContain(replica);
    expect(evacuator.noteOn('shop', replica)).toContain(reason);
  });

  test('are replaced even if the config server of their zone fits nowhere', async () => {
    const { evacuator, hosts, replica } = await watched({ 'auto-replace': true, groups: 1 });
    hosts.lose(...NAMES.filter((name) => name.startsWith(replica.zone)));
    for (let i = 0; i < 3; i++) await hosts.pass(300, evacuator);
    const left = activeNodesOf(hosts.shop).filter(({ zone }) => zone === replica.zone);
    expect(left.map(({ kind }) => kind)).toEqual(['config']);
    expect(evacuator.noteOn('shop', left[0])).toContain('config-three-zones');
  });
});

test('a drain in the background runs for its account, and ends although a load balancer still retires', async () => {
  const { accept, evacuator, hosts } = await watched({});
  const { host } = hosts.node('balancer-1');
  hosts.changeHost(host, { isCordoned: true, drainedBy: 'alice' });
  await hosts.pass(1, evacuator);
  expect(accept.mock.calls).toMatchObject([[{ kind: 'move' }, 'alice']]);
  expect(hosts.store.get(HOSTS, host)).not.toHaveProperty('drainedBy');
});
