/**
 * The planner, by examples. placement-fuzz.test.ts compares it with brute force.
 */
import { describe, expect, test } from 'vitest';
import { risksOf, violationsOf } from '../../../src/platform/admin/placement';
import { grid, host, hostsOf, isValid, MIB, nodes, on, ports, refusalOf, request } from './placements';

test('a packing that greedy passes miss is found', () => {
  // The nodes fill the three hosts to the last byte.
  const wanted = [450, 270, 180, 410, 290, 200, 370, 310, 220].flatMap((mib, i) => nodes('server', 1, i + 1, mib));
  const asked = request(grid(1), wanted);
  expect(isValid(asked, hostsOf(asked))).toBe(true);
});

test.each([
  ['chargedBytes', 'mem-alloc-90'],
  ['usedBytes', 'mem-used-90'],
])('%s may reach 90 percent, and not one byte more', (field, rule) => {
  const filled = (bytes: number) => request([host('h', 'a', { [field]: bytes })], nodes('server', 1, 1));
  expect(hostsOf(filled(800 * MIB))).toEqual(['h']);
  expect(refusalOf(filled(800 * MIB + 1))).toEqual({
    node: 'server-1-0',
    evaluated: 1,
    filtered: { [rule]: 1 },
    hints: ['free 1 MiB on host h', 'add 1 host in zone a, with 112 MiB of memory'],
  });
});

test('three config servers need three zones, and a single one does not', () => {
  const hosts = [host('a1', 'a'), host('a2', 'a'), host('b1', 'b'), host('c1', 'c', { business: 'other' })];
  expect(hostsOf(request(hosts, nodes('config', 1)))).toHaveLength(1);
  expect(refusalOf(request(hosts, nodes('config', 3)))).toMatchObject({
    filtered: { 'config-three-zones': 3, isolation: 1 },
    hints: ['add 1 host in a new zone, with 112 MiB of memory'],
  });
});

test('an empty inventory is refused with the hosts to add', () => {
  expect(refusalOf(request([], [...nodes('server', 2, 1), ...nodes('proxy', 1)])).hints).toEqual([
    'add 1 host in a new zone and 1 host in a second new zone and 1 host in a third new zone, with 112 MiB of memory each',
  ]);
});

test('a node that leaves keeps its host from its group, but frees its zone', () => {
  const more = { placed: on('server', 'b1 c1', 1), leaving: on('server', 'a1', 1) };
  expect(hostsOf(request(grid(2), nodes('server', 1, 1), more))).toEqual(['a2']);
});

test('violations that exist do not block another group', () => {
  const placed = [...on('server', 'a1 a1', 1), ...on('proxy', 'a1'), ...on('config', 'a1 a2 b1')];
  expect(hostsOf(request(grid(2), nodes('server', 2, 2), { placed }))).not.toContain('a1');
});

test('masters are spread over the zones, and a busy host is passed over', () => {
  const hosts = grid(3).map((each) => (each.name === 'a1' ? { ...each, cpuBusy: 0.9 } : each));
  const names = hostsOf(
    request(
      hosts,
      [1, 2, 3].flatMap((group) => nodes('server', 2, group)),
    ),
  );
  expect(new Set([0, 2, 4].map((i) => names[i][0])).size).toBe(3);
  expect(new Set(names).size).toBe(6);
  expect(names).not.toContain('a1');
});

test('load balancers share the hosts of proxies if the data nodes need all others', () => {
  const groups = Array.from({ length: 18 }, (_, i) => nodes('server', 3, i + 1, 400)).flat();
  const asked = request(grid(10), [...groups, ...nodes('proxy', 3), ...nodes('balancer', 2), ...nodes('config', 3)]);
  expect(isValid(asked, hostsOf(asked))).toBe(true);
});

test('216 nodes on 300 hosts', () => {
  const groups = Array.from({ length: 64 }, (_, i) => nodes('server', 3, i + 1, 400)).flat();
  const asked = request(grid(100), [...groups, ...nodes('proxy', 17), ...nodes('config', 5), ...nodes('balancer', 2)]);
  expect(isValid(asked, hostsOf(asked))).toBe(true);
});

describe('of what runs', () => {
  const sound = [...on('server', 'a1 b1', 1), ...on('proxy', 'a2 b2'), ...on('config', 'a1 b1 c1')];

  test('a sound cluster has no violation and no risk', () => {
    expect(violationsOf(grid(2, { chargedBytes: 900 * MIB, freePorts: ports(0) }), 'shared', sound)).toEqual([]);
    expect(risksOf(grid(2), sound)).toEqual([]);
  });

  test('each violation is named once', () => {
    const hosts = [
      ...grid(2),
      host('d1', 'a', { business: 'other', isReady: false, usedBytes: 901 * MIB, chargedBytes: 901 * MIB }),
    ];
    const running = [...on('server', 'a1 a1 a1', 1), ...on('proxy', 'a1 d1'), ...on('config', 'b1 b2 gone')];
    expect(violationsOf(hosts, 'shared', running).map(({ rule, detail }) => `${rule}: ${detail}`)).toEqual([
      'group-host-spread: host a1 has several members of group 1',
      'group-zone-spread: zone a has more than 1 of the 3 members of group 1',
      'no-colocate: host a1 has a data node beside a proxy or load balancer',
      'isolation: old-proxy-0-1 is on host d1, which belongs to the business other',
      'host-state: old-proxy-0-1 is on host d1, which is not ready',
      'proxy-spread: zone a has more than 1 of the 2 proxies',
      'mem-alloc-90: more than 90 % of the memory of host d1 is reserved',
      'mem-used-90: more than 90 % of the memory of host d1 is in use',
      'config-three-zones: zone b has more than 1 of the 3 config servers',
      'host-state: old-config-0-2 is on host gone, which is unknown',
    ]);
  });

  test('risks name the zone or host, and what is lost with it', () => {
    const running = [
      ...on('server', 'a1 a2', 2),
      ...on('config', 'a1 a2 b1'),
      ...on('proxy', 'c1'),
      ...on('balancer', 'c1'),
    ];
    expect(risksOf(grid(2), running)).toEqual([
      'the loss of zone a leaves group 2 without a member and the config servers without a majority',
      'the loss of host c1 leaves no proxy and no load balancer',
    ]);
  });
});
