import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { GIB, MIB } from '../../../src/base';
import { capacityAdvice, capacityOf, orLighten, whyShapeFails } from '../../../src/operations/machines/capacity';
import type { Host, Layout, PlacedMember } from '../../../src/operations/machines/layout';
import { limitOf, roomIn } from '../../../src/operations/machines/memory';
import { nextMasterOf, planOf } from '../../../src/operations/machines/placement';

/** Groups that have so many GiB each, and are full. */
const sizesOf = (...gibs: number[]): Layout['sizes'] =>
  new Map(gibs.map((gib, i) => [i + 1, { usedBytes: gib * GIB, maxBytes: gib * GIB, evicts: true }]));

const hostOf = (host: string, more: Partial<Host> = {}): Host => ({
  host,
  zone: host,
  dataBytes: 6 * GIB,
  groups: [],
  ...more,
});
const memberOf = (host: string, group: number, more: Partial<PlacedMember> = {}): PlacedMember => ({
  id: `${host}:${7000 + group}`,
  host,
  group,
  isMaster: false,
  state: 'fit',
  ...more,
});

/** @param places the machines of each group, one letter each, with the master first */
function layoutOf(hosts: string, places: readonly string[], more: Partial<Layout> = {}): Layout {
  return {
    groups: places.length,
    replicas: 2,
    configCount: 3,
    isMoving: false,
    hosts: hosts.split('').map((host) => hostOf(host)),
    lost: [],
    draining: [],
    gone: [],
    mayEvict: false,
    sizes: sizesOf(...places.map(() => 0)),
    members: places.flatMap((each, i) => each.split('').map((host, k) => memberOf(host, i + 1, { isMaster: k === 0 }))),
    configs: ['a', 'b', 'c'].map((host, i) => ({ host, id: i + 1, isUp: hosts.includes(host), votes: true })),
    proxies: [],
    ...more,
  };
}

/** Plays the config servers and the machines until the plan has nothing to do. `check` sees each state. */
function settle(first: Layout, check: (layout: Layout) => void = () => undefined): Layout {
  let layout = first;
  for (let round = 0; round < 500; round++) {
    const { changes, held, seats } = planOf(layout);
    let { members } = layout;
    for (const { group, host } of seats.filter((seat) => !held.includes(seat)).slice(members.length))
      members = [...members, memberOf(host, group, { isMaster: !members.some((each) => each.group === group) })];
    for (const [name, group, id] of changes) {
      if (name === 'GROUP REMOVE') members = members.filter((each) => each.id !== id);
      const next = members.find((each) => each.group === group && !each.isMaster);
      if (name === 'GROUP SWITCH')
        members = members.map((each) => (each.group === group ? { ...each, isMaster: each === next } : each));
    }
    if (members === layout.members) return layout;
    layout = { ...layout, members };
    check(layout);
  }
  throw new Error('the plan never comes to an end');
}

const placesOf = ({ members }: Layout, group: number): string[] =>
  members.filter((each) => each.group === group).map(({ host }) => host);
const countOn = ({ members }: Layout, name: string): number => members.filter(({ host }) => host === name).length;

test('added machines get their share, while no group lacks a copy or has two on one machine', async () => {
  const sizes = fc.record({
    groups: fc.integer({ min: 1, max: 8 }),
    replicas: fc.integer({ min: 0, max: 2 }),
    count: fc.integer({ min: 3, max: 8 }),
  });
  await fc.assert(
    fc.property(sizes, ({ count, groups, replicas }) => {
      const founded = settle(layoutOf('abc', [], { groups, replicas }));
      const hosts = 'abcdefgh'.slice(0, count).split('');
      const grown = settle({ ...founded, hosts: hosts.map((host) => hostOf(host)) }, (layout) => {
        for (let group = 1; group <= groups; group++) {
          const places = placesOf(layout, group);
          expect(new Set(places).size).toBe(places.length);
          expect(places.length).toBeGreaterThan(replicas);
        }
      });
      expect(grown.members).toHaveLength(groups * (replicas + 1));
      const counts = hosts.map((host) => countOn(grown, host));
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
    }),
  );
});

test('with any zones and sizes, the moves end, and take no zone and no memory from the tightest group', async () => {
  const machine = fc.record({ zone: fc.constantFrom('x', 'y', 'z'), gib: fc.integer({ min: 2, max: 32 }) });
  await fc.assert(
    fc.property(fc.array(machine, { minLength: 4, maxLength: 8 }), fc.integer({ min: 1, max: 6 }), (all, groups) => {
      const hosts = all.map(({ gib, zone }, i) => hostOf('abcdefgh'[i], { zone, dataBytes: gib * GIB }));
      const founded = settle(layoutOf('', [], { groups, hosts: hosts.slice(0, 3) }));
      const grown = settle({ ...founded, hosts });
      const ids = Array.from({ length: groups }, (_, i) => i + 1);
      const zonesOf = (layout: Layout, group: number): number =>
        new Set(placesOf(layout, group).map((name) => hosts.find(({ host }) => host === name)!.zone)).size;
      const leastLimitOf = (layout: Layout): number =>
        Math.min(...ids.map((id) => limitOf(layout, planOf(layout).seats, { host: '', group: id }, null, 0)));
      for (const id of ids) expect(zonesOf(grown, id)).toBeGreaterThanOrEqual(zonesOf(founded, id));
      expect(leastLimitOf(grown)).toBeGreaterThanOrEqual(leastLimitOf(founded));
    }),
  );
});

test('the masters of new groups go to the machines that have the fewest', () => {
  const { members } = settle(layoutOf('abc', ['abc'], { groups: 3 }));
  expect(members.filter(({ isMaster }) => isMaster).map(({ host }) => host)).toEqual(['a', 'b', 'c']);
});

test('nothing moves for a small difference in memory, during a move of slots, or while a member is unfit', () => {
  const larger = layoutOf('abc', ['abc']);
  expect(
    planOf({ ...larger, hosts: [...larger.hosts, hostOf('d', { dataBytes: 6 * GIB + 50 * MIB })] }).arrival,
  ).toBeNull();
  const due = layoutOf('abcd', ['abc', 'bac']);
  expect(planOf(due).arrival).toEqual({ host: 'd', group: 1 });
  expect(planOf({ ...due, isMoving: true }).arrival).toBeNull();
  expect(
    planOf({ ...due, members: [...due.members.slice(0, -1), memberOf('c', 2, { state: 'unfit' })] }).arrival,
  ).toBeNull();
});

test('a lost machine is replaced only where its data fit, and only if the config servers miss it too', () => {
  const withC = (more: Partial<PlacedMember>): PlacedMember[] => [
    memberOf('a', 1, { isMaster: true }),
    memberOf('b', 1),
    memberOf('c', 1, more),
  ];
  const layout = layoutOf('abd', ['abc'], {
    lost: ['c'],
    sizes: sizesOf(4),
    members: withC({ state: 'down' }),
    proxies: [{ host: 'c', address: 'c:6380' }],
  });
  expect(planOf(layout).changes).toEqual([
    ['GROUP REMOVE', 1, 'c:7001'],
    ['MACHINE SET', 'c', 'STATE', 'replaced'],
    ['CONFIG REMOVE', 3],
  ]);
  expect(planOf({ ...layout, gone: ['c'], lost: [] }).changes).toContainEqual(['PROXY DEREGISTER', 'c:6380']);
  const [a, b] = layout.hosts;
  const others: Partial<Layout>[] = [
    { lost: [] },
    { hosts: [a, b] },
    { hosts: [a, b, hostOf('d', { dataBytes: 3 * GIB })] },
    { members: withC({ state: 'fit' }) },
    { members: withC({ state: 'down', isMaster: true }) },
    { configs: layout.configs.map((each) => ({ ...each, isUp: true })) },
  ];
  for (const other of others)
    expect(planOf({ ...layout, ...other }).changes.filter(([name]) => name !== 'CONFIG REMOVE')).toEqual([]);
  const after = planOf(layoutOf('abd', ['ab'], { configs: layout.configs.slice(0, 2) }));
  expect([after.seats.at(-1), after.newConfig]).toEqual([{ host: 'd', group: 1 }, 'd']);
});

test('a group for which no machine has room is reported', () => {
  const hosts = ['a', 'b', 'c'].map((host) => hostOf(host, { dataBytes: 600 * MIB }));
  expect(planOf(layoutOf('', ['abc'], { groups: 3, hosts })).short).toEqual([3]);
});

test('the memory of a group is that of its fullest machine, and follows its slots', () => {
  const limitIn = (layout: Layout, group: number, currentGib: number | null, slots = 512): number =>
    limitOf(layout, planOf(layout).seats, { host: 'a', group }, currentGib && currentGib * GIB, slots) / GIB;
  const calm = layoutOf('abcd', ['abc', 'bcd']);
  expect(limitIn(calm, 1, 6)).toBe(3);
  const growing = layoutOf('abc', ['abc', 'bca'], { isMoving: true });
  expect([1024, 768, 512].map((slots) => limitIn(growing, 1, 6, slots))).toEqual([5.625, 4.21875, 3]);
  expect(limitIn(growing, 2, null, 0)).toBe(3);
  const shrinking = { ...growing, groups: 1 };
  expect([limitIn(shrinking, 1, 3), limitIn(shrinking, 2, 3)]).toEqual([6, 3]);
  // The silent machine may be the smallest.
  expect(limitIn(layoutOf('ab', ['abc']), 1, 2)).toBe(2);
});

test('no limit falls below the data, unless the operator accepts evictions', () => {
  const hosts = [hostOf('a'), hostOf('b'), hostOf('c', { dataBytes: GIB })];
  const layout = layoutOf('', ['abc'], { hosts, sizes: sizesOf(2) });
  const roomAt = (host: string, more: Partial<Layout> = {}): number =>
    roomIn(limitOf({ ...layout, ...more }, layout.members, { host, group: 1 }, 6 * GIB, 1024));
  for (const { host } of hosts) expect(roomAt(host)).toBeGreaterThanOrEqual(2 * GIB);
  expect([roomAt('a', { sizes: new Map() }), roomAt('a', { mayEvict: true })]).toEqual([roomIn(6 * GIB), roomIn(GIB)]);
});

test('a drained machine gives up each member after its successor has come', () => {
  const drained = settle(layoutOf('abcd', ['abc', 'bad'], { draining: ['a'] }), (layout) => {
    for (const group of [1, 2]) expect(placesOf(layout, group).length).toBeGreaterThan(2);
  });
  expect([countOn(drained, 'a'), planOf(drained).newConfig]).toEqual([0, 'd']);
});

test('idle memory is named with the shape that uses it, and a shape that does not fit is refused', () => {
  const [three, five] = ['abc', 'abcde'].map((hosts) => layoutOf(hosts, ['abc']));
  expect([capacityAdvice(three), capacityAdvice(five)]).toEqual([null, expect.stringContaining('--groups 5')]);
  expect(capacityOf(five, { groups: 5, replicas: 2 }) / capacityOf(three)).toBeGreaterThan(1.45);
  const large = three.hosts.map((host) => ({ ...host, dataBytes: 46 * GIB }));
  expect(capacityAdvice({ ...three, hosts: large })).toContain('--groups 2');
  expect(whyShapeFails(three, { groups: 1, replicas: 3 })).toContain('need 4 machines');
  expect(whyShapeFails(three, { groups: 30, replicas: 2 })).toContain('no room');
  const sizes = sizesOf(capacityOf(three) / GIB);
  expect(whyShapeFails({ ...three, sizes }, { groups: 5, replicas: 2 })).toContain('move-may-evict');
  const shrinking = new Map(
    [...sizes].map(([group, size]) => [group, { ...size, compressedBytes: size.usedBytes / 8 }]),
  );
  expect(whyShapeFails({ ...three, sizes: shrinking }, { groups: 5, replicas: 2 })).toBeNull();
  expect(whyShapeFails({ ...five, sizes }, { groups: 5, replicas: 2 })).toBeNull();
});

test('a shape that lacks room only while a member moves is not refused for good', () => {
  const hosts = 'abcde'.split('').map((host) => hostOf(host, { dataBytes: 896 * MIB }));
  const moving = layoutOf('abcde', ['abcd', 'abc', 'abc'], { hosts });
  expect(whyShapeFails(moving, { groups: 5, replicas: 2 })).toContain('Repeat this when');
  expect(whyShapeFails(settle(moving), { groups: 5, replicas: 2 })).toBeNull();
});

test('a machine that is too small even for empty nodes is to be drained', () => {
  const layout = layoutOf('abc', ['abc', 'bca'], { sizes: sizesOf(2, 2) });
  expect(orLighten(layout, hostOf('a', { dataBytes: GIB }))).toContain('move-may-evict');
  expect(orLighten(layout, hostOf('a', { dataBytes: 300 * MIB }))).toContain('machines drain a');
});

test('a copy returns to a zone of its own, if the cluster restores its placement', () => {
  const hosts = [hostOf('a', { zone: 'east' }), hostOf('b', { zone: 'east' }), hostOf('c', { zone: 'west' })];
  const settled = (restoresPlacement: boolean) =>
    settle(layoutOf('abc', ['ab'], { hosts, replicas: 1, restoresPlacement })).members.map(({ host }) => host);
  expect([settled(false), settled(true)]).toEqual([
    ['a', 'b'],
    ['a', 'c'],
  ]);
});

test.each([
  [['abc', 'abc', 'abc'], 'abc'],
  [['ab', 'ab', 'bc'], 'abc'],
  [['ab', 'ab', 'ab'], 'aab'],
])('switches spread the masters of %j to %s', (places, masters) => {
  const layout = layoutOf('abc', places);
  let { members } = layout;
  const next = () => nextMasterOf({ ...layout, members: members.map((each) => ({ ...each, mayLead: true })) });
  for (let heir = next(); heir !== null; heir = next()) {
    const { group, id } = heir;
    members = members.map((each) => (each.group === group ? { ...each, isMaster: each.id === id } : each));
  }
  expect(
    members
      .flatMap(({ host, isMaster }) => (isMaster ? host : []))
      .sort()
      .join(''),
  ).toBe(masters);
});
