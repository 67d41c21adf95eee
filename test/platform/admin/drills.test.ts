/**
 * The pure parts of drills: the choice of targets, refusals, the keys of the prober, verdicts.
 */
import { describe, expect, test } from 'vitest';
import { outdatedBy } from '../../../src/platform/admin/drills/drills';
import { idsOf, planDrill, type DrillRequest } from '../../../src/platform/admin/drills/kinds';
import { keysOf } from '../../../src/platform/admin/clusters/probe-keys';
import { Lateness } from '../../../src/platform/admin/drills/lateness';
import { countMissing } from '../../../src/platform/admin/drills/prober';
import type { DrillRecord, DrillReport, FailoverSummary } from '../../../src/platform/admin/drills/records';
import { whyNotWhole, type NodeState, type ClusterState } from '../../../src/platform/admin/drills/cluster-state';
import { verdictOf } from '../../../src/platform/admin/drills/run';
import { realTimers } from '../../../src/base';
import { ClusterView, slotOf } from '../../../src/slots';

const NOW_MS = 1_000_000;
const VIEW = [1, 2]
  .reduce(
    (view, id) => view.withGroup(id).withMember(id, { host: 'host', port: id, zone: '', role: 'master' }),
    ClusterView.empty,
  )
  .withSlots(0, 1022, 1)
  .withSlots(1023, 1023, 2);
const FAILOVER = { group: 1, kind: 'automatic', outcome: 'promoted', endedAtMs: NOW_MS - 20_000 } as FailoverSummary;

/** Each node has a host of its own. */
const NODES = (
  [
    ['c1', 'config', 'a', 0, ''],
    ['c2', 'config', 'b', 0, 'leader'],
    ['c3', 'config', 'c', 0, ''],
    ['s1', 'server', 'a', 1, 'master'],
    ['s2', 'server', 'b', 1, 'replica'],
    ['s3', 'server', 'b', 2, 'master'],
    ['s4', 'server', 'c', 2, 'replica'],
    ['p1', 'proxy', 'a', 0, ''],
    ['p2', 'proxy', 'c', 0, ''],
    ['b1', 'balancer', 'a', 0, ''],
  ] as const
).map(([id, kind, zone, group, role], at): NodeState => {
  const place = { host: `h-${id}`, address: `10.0.0.${at}`, port: 1, number: at };
  return { id, kind, zone, group, role, ...place, pid: 1, trouble: '', evictedKeys: 0 };
});

/** @param changes null removes a node */
function situationOf(
  changes: Record<string, Partial<NodeState> | null> = {},
  rest: Partial<ClusterState> = {},
): ClusterState {
  const nodes = NODES.filter(({ id }) => changes[id] !== null).map((node) => ({ ...node, ...changes[node.id] }));
  return {
    nodes,
    view: VIEW,
    isMoving: false,
    paused: [],
    failovers: [],
    ...rest,
  };
}

describe('the plan', () => {
  test.each<[DrillRequest, string]>([
    [{ kind: 'server-kill' }, 's1'],
    [{ kind: 'server-hang', group: 2 }, 's3'],
    [{ kind: 'disk-full' }, 's1'],
    [{ kind: 'proxy-kill' }, 'p1'],
    [{ kind: 'proxy-hang', nodes: ['p2'] }, 'p2'],
    [{ kind: 'config-leader-kill' }, 'c2'],
    [{ kind: 'balancer-kill' }, 'b1'],
    // Zone a has the only load balancer.
    [{ kind: 'zone-loss' }, 'c2 s2 s3'],
    [{ kind: 'zone-loss', zone: 'c' }, 'c3 s4 p2'],
    [{ kind: 'partition' }, 'c1 s1 p1'],
  ])('of %j hits %s', (request, ids) => {
    expect(idsOf(planDrill(situationOf(), request).targets).join(' ')).toBe(ids);
  });

  test.each<[string, DrillRequest, ClusterState]>([
    ['takes no zone', { kind: 'server-kill', zone: 'a' }, situationOf()],
    ['no such target', { kind: 'server-kill', group: 3 }, situationOf()],
    ['no such target', { kind: 'balancer-kill' }, situationOf({ b1: null })],
    ['no longer those that were shown', { kind: 'server-kill', nodes: ['s2'] }, situationOf()],
    ['slots are moving', { kind: 'proxy-kill' }, situationOf({}, { isMoving: true })],
    ['s4 is not running', { kind: 'proxy-kill' }, situationOf({ s4: { trouble: 'is not running' } })],
    ['group 1 would have no replica', { kind: 'server-kill', group: 1 }, situationOf({ s2: { role: '' } })],
    ['group 2 would have no replica', { kind: 'zone-loss', zone: 'b' }, situationOf({ s4: { zone: 'b' } })],
    ['group 2 has no slots', { kind: 'server-kill', group: 2 }, situationOf({}, { view: VIEW.withSlots(0, 1023, 1) })],
    ['lose their quorum', { kind: 'config-leader-kill' }, situationOf({ c1: null, c3: null })],
    ['lose their quorum', { kind: 'partition', group: 1 }, situationOf({ c3: { zone: 'a' } })],
    ['no proxy would be left', { kind: 'proxy-hang' }, situationOf({ p2: null })],
    ['no load balancer would be left', { kind: 'zone-loss', zone: 'a' }, situationOf()],
    ['share the address 10.0.0.3', { kind: 'partition', group: 1 }, situationOf({ s2: { address: '10.0.0.3' } })],
  ])('is refused: %s', (reason, request, state) => {
    expect(() => planDrill(state, request)).toThrow(reason);
  });

  test('avoids a group that would not fail over, or warns of it', () => {
    const state = situationOf({}, { paused: [1] });
    const warningsOf = (request: DrillRequest): string => planDrill(state, request).warnings.join();
    expect(idsOf(planDrill(state, { kind: 'server-hang' }).targets)).toEqual(['s3']);
    expect(warningsOf({ kind: 'server-hang', group: 1 })).toContain('is paused');
    expect(warningsOf({ kind: 'server-hang', group: 2 })).toBe('');
  });

  test('of a partition gives each side the addresses of the other', () => {
    const { orders } = planDrill(situationOf({ c1: { host: 'h-s1', address: '10.0.0.3' } }), { kind: 'partition' });
    const addressesOf = (...last: number[]): object => ({ addresses: last.map((each) => `10.0.0.${each}`) });
    expect(orders.map(({ nodes }) => nodes.join('+'))).toEqual(['c1+s1', 'p1', 'c2', 'c3', 's2', 's3', 's4', 'p2']);
    expect(orders[0].fault).toMatchObject(addressesOf(1, 2, 4, 5, 6, 8));
    expect(orders[2].fault).toMatchObject(addressesOf(3, 7));
  });
});

test('a cluster is whole when all that was in sync is in sync again', () => {
  const behind = situationOf({ s2: { role: '' } });
  expect(whyNotWhole(situationOf(), behind)).toBe('s2 is not in sync');
  expect(whyNotWhole(behind, behind)).toBeNull();
  expect(whyNotWhole(behind, situationOf({}, { view: VIEW.withState(1, 'failing-over') }))).toContain('failing-over');
});

test('the prober has keys in a group with one slot, whatever the slot rules are', () => {
  const keys = keysOf(VIEW.withGroup(3).with({ rules: ['__drill:*:'] }), '__drill:x:', 5);
  expect(keys.map(({ group }) => group)).toEqual([1, 1, 1, 2, 2, 2]);
  for (const { group, key } of keys) expect(VIEW.ownerOf(slotOf(key))?.id).toBe(group);
});

test('the prober reaches every group although database 0 is whole', () => {
  const databases = [{ database: 0, mode: 'whole', home: VIEW.slotsOf(2)[0] }] as const;
  expect(keysOf(VIEW.with({ databases }), '__drill:x:', 2)).toMatchObject([
    { group: 1, database: 1 },
    { group: 2, database: 0 },
  ]);
});

test('lost writes are the acknowledged bits that are not set', () => {
  expect(countMissing([0, 1, 7, 8, 100], Uint8Array.of(0b1011_0001, 0b1000_0000))).toBe(2);
});

describe('the verdict', () => {
  const lost = (lostWrites: number | null): Partial<DrillReport> => ({
    groups: [{ group: 1, gapMs: 1, writes: 9, lostWrites }],
  });
  const good = {
    ...lost(0),
    hasTakenEffect: true,
    hasRecovered: true,
    recoveryMs: 1000,
    evictedKeys: 0,
    failovers: [],
  };

  test.each<[string, Partial<DrillReport>]>([
    ['passed', {}],
    ['failed', { ...lost(1), failovers: [FAILOVER] }],
    ['failed', lost(1)],
    ['failed', { recoveryMs: 1001 }],
    ['inconclusive', { ...lost(1), evictedKeys: 1 }],
    ['inconclusive', { recoveryMs: 55_000, adminLateMs: 54_000 }],
    ['failed', { recoveryMs: 55_000, adminLateMs: 53_000 }],
    ['failed', { ...lost(1), recoveryMs: 55_000, adminLateMs: 54_000 }],
    ['passed', { adminLateMs: 500 }],
    ['inconclusive', lost(null)],
    ['inconclusive', { hasTakenEffect: false }],
    ['inconclusive', { hasRecovered: false }],
  ])('is %s with %j', (verdict, changes) => {
    const report = { ...good, ...changes } as DrillReport;
    expect(verdictOf(report, 1000, null)[0]).toBe(verdict);
    expect(verdictOf(report, 1000, 's1 is not in sync')[0]).toBe('failed');
  });

  test('excuses lost writes only in a failover with write-quorum 0', () => {
    const verdictWith = (failovers: unknown[]) =>
      verdictOf({ ...good, ...lost(1), failovers } as DrillReport, 1000, null, true)[0];
    expect([verdictWith([FAILOVER]), verdictWith([])]).toEqual(['passed', 'failed']);
  });
});

test('a frequent drill displaces only its own old records', () => {
  const recordOf = (id: number, kind: string): DrillRecord =>
    ({ id: `${id}`, cluster: 'shop', kind, verdict: 'passed' }) as DrillRecord;
  const records = [recordOf(-1, 'partition'), ...Array.from({ length: 20 }, (_, id) => recordOf(id, 'proxy-kill'))];
  expect(outdatedBy(recordOf(20, 'proxy-kill'), records).map(({ id }) => id)).toEqual(['0']);
  expect(outdatedBy(recordOf(20, 'partition'), records)).toEqual([]);
});

test('slow turns of the admin do not count as time of the cluster', () => {
  let nowMs = 0;
  const lateness = new Lateness({ clock: { monotonicMs: () => nowMs, wallMs: () => 0 }, timers: realTimers });
  const readings = [20, 300, 5000, 30].map((turnMs) => {
    nowMs += turnMs;
    return lateness.punctualMs();
  });
  lateness.stop();
  expect(readings).toEqual([20, 20, 20, 50]);
});
