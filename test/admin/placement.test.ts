/**
 * The planner, compared with a brute force that has its own text of the rules.
 */
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  place,
  risksOf,
  violationsOf,
  type PlacedNode,
  type PlacementHost,
  type PlacementRequest,
  type WantedNode,
} from '../../src/admin/placement';
import type { NodeKind } from '../../src/agent';

const MIB = 2 ** 20;
const RUNS = Number(process.env.PLACEMENT_RUNS ?? 100);

function host(name: string, zone: string, more: Partial<PlacementHost> = {}): PlacementHost {
  const load = { usedBytes: 0, chargedBytes: 0, cpuBusy: 0, networkBusy: 0 };
  return {
    name,
    zone,
    business: 'shared',
    isReady: true,
    memoryBytes: 1000 * MIB,
    ...load,
    freePorts: ports(99),
    ...more,
  };
}

function ports(count: number): PlacementHost['freePorts'] {
  return { config: count, server: count, proxy: count, balancer: count };
}

/** a1, b1, c1, a2 … */
function grid(perZone: number, more: Partial<PlacementHost> = {}): PlacementHost[] {
  return Array.from({ length: 3 * perZone }, (_, i) =>
    host(`${'abc'[i % 3]}${Math.floor(i / 3) + 1}`, 'abc'[i % 3], more),
  );
}

function nodes(kind: NodeKind, count: number, group = 0, mib = 100): WantedNode[] {
  return Array.from({ length: count }, (_, i) => ({
    id: `${kind}-${group}-${i}`,
    kind,
    group,
    isMaster: kind === 'server' && i === 0,
    chargeBytes: mib * MIB,
  }));
}

function on(kind: NodeKind, hosts: string, group = 0): PlacedNode[] {
  const names = hosts.split(' ');
  return nodes(kind, names.length, group).map((node, i) => ({ ...node, id: `old-${node.id}`, host: names[i] }));
}

function request(hosts: PlacementHost[], wanted: WantedNode[], more: Partial<PlacementRequest> = {}): PlacementRequest {
  return { hosts, business: 'shared', placed: [], leaving: [], wanted, avoid: [], ...more };
}

function hostsOf(asked: PlacementRequest): string[] {
  const result = place(asked);
  if ('refusal' in result) throw new Error(JSON.stringify(result));
  return result.placements.map((placement) => placement.host);
}

function refusalOf(asked: PlacementRequest) {
  const result = place(asked);
  if (!('refusal' in result)) throw new Error(JSON.stringify(result));
  return result.refusal;
}

/** Whether the first wanted nodes may be on these hosts. */
function isValid({ hosts, business, placed, leaving, wanted, avoid }: PlacementRequest, names: string[]): boolean {
  const added = names.map((name, i) => ({ ...wanted[i], host: name }));
  const hostOf = (node: PlacedNode) => hosts.find(({ name }) => name === node.host)!;
  const zones = new Set(hosts.filter((each) => each.business === business).map(({ zone }) => zone)).size;
  return added.every((node) => {
    const at = hostOf(node);
    const isHere = (other: PlacedNode) => other.host === node.host;
    const isPeer = (other: WantedNode) => other.kind === node.kind && other.group === node.group;
    const kindsHere = [...placed, ...leaving, ...added].filter(isHere).map(({ kind }) => kind);
    const peers = [...placed, ...added].filter(isPeer);
    const size = [...placed, ...wanted].filter(isPeer).length;
    const inZone = peers.filter((peer) => hostOf(peer).zone === at.zone).length;
    const bytes = added.filter(isHere).reduce((sum, { chargeBytes }) => sum + chargeBytes, 0);
    const isMixed = kindsHere.includes('server') && (kindsHere.includes('proxy') || kindsHere.includes('balancer'));
    return (
      at.isReady &&
      at.business === business &&
      !avoid.includes(at.name) &&
      (node.pin ?? at.name) === at.name &&
      (node.kind === 'config' || !isMixed) &&
      [...peers, ...(node.kind === 'server' ? leaving.filter(isPeer) : [])].filter(isHere).length === 1 &&
      (node.kind === 'config'
        ? inZone === 1 || size - inZone > size / 2
        : inZone <= Math.ceil(size / Math.min(zones, size))) &&
      10 * (Math.max(at.usedBytes, at.chargedBytes) + bytes) <= 9 * at.memoryBytes &&
      added.filter((other) => isHere(other) && other.kind === node.kind).length <= at.freePorts[node.kind]
    );
  });
}

function isFeasible(asked: PlacementRequest, names: string[] = []): boolean {
  if (!isValid(asked, names)) return false;
  if (names.length === asked.wanted.length) return true;
  // Of the permutations of equal nodes, only one is tried.
  const [before, next] = [-1, 0].map((i) =>
    JSON.stringify({ ...asked.wanted[names.length + i], id: '', isMaster: false }),
  );
  const after = before === next ? names.at(-1)! : '';
  return asked.hosts.some(({ name }) => name >= after && isFeasible(asked, [...names, name]));
}

/** Does what a hint says. */
function follow(asked: PlacementRequest, hint: string): PlacementRequest {
  let { hosts, wanted } = asked;
  const change = (name: string, how: (old: PlacementHost) => Partial<PlacementHost>) => {
    hosts = hosts.map((each) => (each.name === name ? { ...each, ...how(each) } : each));
  };
  if (hint.startsWith('uncordon'))
    for (const [, name] of hint.matchAll(/host (\w+)/g)) change(name, () => ({ isReady: true }));
  for (const [, mib, name] of hint.matchAll(/(\d+) MiB on host (\w+)/g)) {
    const less = (bytes: number) => Math.max(0, bytes - Number(mib) * MIB);
    change(name, (old) => ({ usedBytes: less(old.usedBytes), chargedBytes: less(old.chargedBytes) }));
  }
  for (const [, plural, from, to] of hint.matchAll(/number of (.*) from (\d+) to (\d+)/g)) {
    const dropped = wanted
      .filter(({ kind }) => kind === (plural === 'proxies' ? 'proxy' : 'balancer'))
      .slice(+to - +from);
    wanted = wanted.filter((node) => !dropped.includes(node));
  }
  for (const [, count, zone, newZone] of hint.matchAll(/(\d+) hosts? in (?:zone (\w+)|(a [\w ]*?zone))/g)) {
    const memoryBytes = Number(/with (\d+) MiB/.exec(hint)![1]) * MIB;
    for (let i = 0; i < Number(count); i++)
      hosts = [...hosts, host(`x${hosts.length}`, zone ?? newZone, { memoryBytes })];
  }
  return { ...asked, hosts, wanted };
}

const mostly = <Value>(usual: Value, rare: fc.Arbitrary<Value>) =>
  fc.oneof({ weight: 9, arbitrary: fc.constant(usual) }, { weight: 1, arbitrary: rare });
const upTo = (max: number, min = 0) => fc.noBias(fc.integer({ min, max }));
const anyHost = fc.record({
  zone: fc.constantFrom('a', 'b', 'c'),
  business: mostly('shared', fc.constant('other')),
  isReady: mostly(true, fc.constant(false)),
  usedBytes: upTo(700).map((mib) => mib * MIB),
  chargedBytes: upTo(700).map((mib) => mib * MIB),
  cpuBusy: upTo(10).map((tenths) => tenths / 10),
  freePorts: mostly(9, upTo(1)).map(ports),
});
/** What becomes of a node, and on which host. */
const anyFate = fc.tuple(mostly('wanted', fc.constantFrom('placed', 'placed', 'leaving', 'pinned')), upTo(6));
const anyRequest = fc
  .record({
    hosts: upTo(7, 3).chain((length) => fc.array(anyHost, { minLength: length, maxLength: length })),
    counts: fc.tuple(fc.constantFrom(0, 0, 1, 3, 3, 5), upTo(2), upTo(1), upTo(3, 1), upTo(2)),
    mib: upTo(350, 50),
    fates: fc.array(anyFate, { minLength: 13, maxLength: 13 }),
    avoid: mostly<string[]>([], fc.constant(['h0'])),
  })
  .map(({ hosts, counts: [configs, proxies, balancers, first, second], mib, fates, avoid }) => {
    const all = [
      ...nodes('server', first, 1, mib),
      ...nodes('proxy', proxies),
      ...nodes('server', second, 2, mib),
      ...nodes('balancer', balancers, 0, 50),
      ...nodes('config', configs, 0, 50),
    ].map((node, i) => ({ node, fate: fates[i][0], host: `h${fates[i][1] % hosts.length}` }));
    const having = (fate: string) =>
      all.filter((each) => each.fate === fate).map((each) => ({ ...each.node, host: each.host }));
    const wanted = [...having('wanted'), ...having('pinned').map((node) => ({ ...node, pin: node.host }))];
    const inventory = hosts.map((more, i) => host(`h${i}`, more.zone, more));
    return request(inventory, wanted, { placed: having('placed'), leaving: having('leaving'), avoid });
  });

test('there is a plan exactly if brute force finds one; plans, alternates and hints are valid', () => {
  const seen = { plans: 0, refusals: 0, hints: new Set<string>() };
  const check = (asked: PlacementRequest): void => {
    const result = place(asked);
    if ('refusal' in result) {
      const { filtered, evaluated, hints } = result.refusal;
      // Trying parts first only saves time.
      const parts = ['config', 'server', 'proxy balancer', 'server proxy balancer'].map((kinds) => ({
        ...asked,
        wanted: asked.wanted.filter(({ kind }) => kinds.includes(kind)),
      }));
      expect([...parts, asked].every((each) => isFeasible(each))).toBe(false);
      expect(Object.values(filtered).reduce((sum, count) => sum + count)).toBe(evaluated);
      for (const hint of hints) {
        expect(isValid(follow(asked, hint), hostsOf(follow(asked, hint))), hint).toBe(true);
        seen.hints.add(hint.split(' ')[0]);
      }
      seen.refusals++;
      return;
    }
    const names = result.placements.map((placement) => placement.host);
    expect(isValid(asked, names)).toBe(true);
    for (const [i, { alternates }] of result.placements.entries()) {
      const moved = (name: string) => names.map((each, at) => (at === i ? name : each));
      const valid = asked.hosts
        .map(({ name }) => name)
        .filter((name) => name !== names[i] && isValid(asked, moved(name)));
      expect(alternates.filter((each) => valid.includes(each.host))).toHaveLength(Math.min(3, valid.length));
      expect(alternates.length).toBeLessThanOrEqual(valid.length);
    }
    expect(place({ ...asked, hosts: [...asked.hosts].reverse() })).toEqual(result);
    seen.plans++;
  };
  fc.assert(fc.property(anyRequest, check), { numRuns: RUNS });
  expect(Math.min(seen.plans, seen.refusals)).toBeGreaterThan(RUNS / 10);
  expect([...seen.hints].sort()).toEqual(['add', 'free', 'lower', 'uncordon']);
});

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
