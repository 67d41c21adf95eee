/**
 * The planner on random small inventories, compared with brute force.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { place, type PlacementHost, type PlacementRequest } from '../../../src/platform/admin/placement';
import { IS_FULL_RUN, rounds } from '../../rounds';
import { host, hostsOf, isValid, MIB, nodes, ports, request } from './placements';

const RUNS = rounds(50, 500);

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

test('there is a plan exactly if brute force finds one; plans, alternates and hints are valid', async () => {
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
  await fc.assert(fc.property(anyRequest, check), { numRuns: RUNS });
  expect(Math.min(seen.plans, seen.refusals)).toBeGreaterThan(RUNS / 10);
  // The rarest kind of hint needs all rounds to appear.
  if (IS_FULL_RUN) expect([...seen.hints].sort()).toEqual(['add', 'free', 'lower', 'uncordon']);
});
