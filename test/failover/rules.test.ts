/**
 * Tests the leader's table of leases, the choice of a master, and when an automatic failover may begin.
 */
import * as fc from 'fast-check';
import { afterEach, describe, expect, test } from 'vitest';
import { setFailpoint } from '../../src/base/failpoints';
import {
  chooseReplica,
  LeaseTable,
  mayReturn,
  whyNotNow,
  withHistoryEntry,
  type Candidate,
  type ChoiceRules,
  type ReplicationHistory,
  type MemberReport,
} from '../../src/public/failover';

afterEach(() => setFailpoint(null));

/** Returns a history in which each stream began at 50. */
const history = (...streams: readonly string[]): ReplicationHistory => streams.map((stream) => ({ stream, since: 50 }));

describe('LeaseTable', () => {
  test('counts from the last grant, and adds a twentieth', () => {
    const table = new LeaseTable();
    table.grant('a', 1000, 0);
    table.grant('a', 1000, 500);
    expect(table.mayHoldUntilMs('a')).toBe(1550);
    table.grant('a', 100, 600);
    expect(table.mayHoldUntilMs('a')).toBe(1550);
    expect(table.mayHoldUntilMs('b')).toBe(-Infinity);
  });

  test('a new leader assumes that every holder has a lease', () => {
    const table = new LeaseTable();
    table.acknowledge('a', 7);
    table.begin(10_000, 800);
    expect(table.mayHoldUntilMs('any')).toBe(10_840);
    expect(table.versionOf('a')).toBe(-1);
  });

  test('forgets a former member when its lease has expired', () => {
    const table = new LeaseTable();
    table.grant('gone', 1000, 0);
    table.forgetLapsed(1050, () => false);
    expect(table.known).toEqual(['gone']);
    table.forgetLapsed(1051, () => false);
    expect(table.known).toEqual([]);
  });

  test('a holder whose clock is slow by less than a twentieth always stops first', async () => {
    const lateness = fc.double({ min: 0, max: 5000, noNaN: true });
    await fc.assert(
      fc.property(lateness, lateness, fc.double({ min: 0.955, max: 1.05, noNaN: true }), (wayMs, waitMs, rate) => {
        const table = new LeaseTable();
        const sentMs = 1000;
        table.grant('a', 800, sentMs + wayMs);
        const holderStopsMs = sentMs + 800 / rate;
        expect(table.mayHoldUntilMs('a') + waitMs).toBeGreaterThanOrEqual(holderStopsMs);
      }),
    );
  });
});

describe('chooseReplica', () => {
  const rules: ChoiceRules = { stream: 's', lineage: [], masterOffset: -1, lagLimitBytes: 0, isForced: false };
  const one = (memberId: string, changes: Partial<Candidate> = {}): Candidate => ({
    memberId,
    isHealthy: true,
    priority: 100,
    stream: 's',
    offset: 50,
    runId: memberId,
    isFollower: false,
    isPromoted: false,
    ...changes,
  });
  const chosen = (candidates: Candidate[], changes: Partial<ChoiceRules> = {}): string | undefined =>
    chooseReplica(candidates, { ...rules, ...changes })?.memberId;

  test('ranks by priority, then offset, then promotion, then run ID', () => {
    expect(chosen([one('a', { offset: 90 }), one('b', { priority: 10 })])).toBe('b');
    expect(chosen([one('a'), one('b', { offset: 51 })])).toBe('b');
    expect(chosen([one('a'), one('b', { isPromoted: true })])).toBe('b');
    expect(chosen([one('b'), one('a')])).toBe('a');
  });

  test('a replica that has only its files keeps its priority unless another has more', () => {
    const restarted = one('b', { priority: 10, isRestarted: true });
    expect(chosen([one('a'), restarted])).toBe('b');
    expect(chosen([one('a', { offset: 51 }), restarted])).toBe('a');
    expect(chosen([one('a', { offset: 51, priority: 0 }), restarted])).toBe('b');
  });

  test('excludes members that are unhealthy, have priority 0, or are in another stream', () => {
    expect(
      chosen([one('a', { isHealthy: false }), one('b', { priority: 0 }), one('c', { stream: 't' })]),
    ).toBeUndefined();
  });

  test('excludes members that lack too much or everything, unless forced', () => {
    const limits = { masterOffset: 100, lagLimitBytes: 20 };
    expect(chosen([one('a', { offset: 79 })], limits)).toBeUndefined();
    expect(chosen([one('a', { offset: 80 })], limits)).toBe('a');
    expect(chosen([one('a', { offset: 1 })], { masterOffset: 100 })).toBeUndefined();
    expect(chosen([one('a', { offset: 1 })], { masterOffset: 100, isForced: true })).toBe('a');
  });

  test('takes the most common stream if that of the master is unknown', () => {
    const candidates = [one('a', { stream: 'x', offset: 900 }), one('b', { stream: 'y' }), one('c', { stream: 'y' })];
    expect(chosen(candidates, { stream: '' })).toBe('b');
    expect(chosen(candidates, { stream: '', lineage: history('y') })).toBe('a');
  });

  test('takes the stream of replicas that followed the master to its end, if its last stream was not seen', () => {
    const [stale, follower] = [one('a', { stream: 'old', offset: 900 }), one('b', { stream: 'new', isFollower: true })];
    expect(chosen([stale, follower], { lineage: history('s') })).toBe('b');
    expect(chosen([{ ...stale, isFollower: true }], { lineage: history('old', 's') })).toBeUndefined();
    expect(chosen([stale], { lineage: history('s') })).toBeUndefined();
    expect(chosen([follower, one('c', { isHealthy: false })])).toBeUndefined();
  });

  test('the failpoint lower-offset-chosen changes the result', () => {
    setFailpoint('lower-offset-chosen');
    expect(chosen([one('a'), one('b', { offset: 51 })])).toBe('a');
  });
});

describe('whyNotNow', () => {
  const policy = { intervalMs: 60_000, atOncePercent: 50 };
  const occasion = { sinceLastMs: Infinity, isProcessGone: false, isPaused: false, running: 0, groups: 4 };

  test.each([
    ['nothing prevents it', {}, null],
    ['paused', { isPaused: true }, /paused/],
    ['too soon', { sinceLastMs: 59_999 }, /less than 60000 ms ago/],
    ['too soon, but the process is gone', { sinceLastMs: 1, isProcessGone: true }, null],
    ['half of the groups are failing over', { running: 2 }, /2 groups/],
    ['one group always may', { groups: 1 }, null],
  ])('%s', (_, changes, expected) => {
    const why = whyNotNow(policy, { ...occasion, ...changes });
    if (expected === null) expect(why).toBeNull();
    else expect(why).toMatch(expected);
  });
});

describe('mayReturn', () => {
  const at = (stream: string, offset: number, changes: Partial<MemberReport> = {}): MemberReport => ({
    runId: 'r',
    role: 'replica',
    stream,
    offset,
    formerStream: '',
    formerOffset: -1,
    priority: 100,
    masterHost: '',
    masterPort: 0,
    isLinkUp: false,
    linkDownSeconds: -1,
    isSyncing: false,
    isLoading: false,
    isPending: false,
    hasKeys: offset > 0,
    ...changes,
  });
  const former = at('s', 100, { role: 'master', isPending: true });

  test.each<[string, MemberReport, MemberReport[], boolean, boolean]>([
    ['has as much as the others', former, [at('s', 100)], true, true],
    ['has less than another', former, [at('s', 101)], true, false],
    ['has more than a member that missed the last change of master', former, [at('before', 900)], true, true],
    ['lost data from before the last change of master', at('s', 40), [at('before', 60)], true, false],
    ['missed the last change of master', at('before', 900), [at('s', 100)], true, false],
    ['another member has data in an unrelated stream', former, [at('elsewhere', 5)], true, false],
    ['is the only one with data', former, [at('elsewhere', 0)], false, true],
    ['another member is still loading', former, [at('s', 0, { isLoading: true })], true, false],
    ['is empty, and another member is not', at('new', 0), [at('s', 50)], true, false],
    ['is empty, and another member was not reached', at('new', 0), [], false, false],
    ['is empty like all others', at('new', 0), [at('s', 0)], true, true],
  ])('%s', (_, master, others, areAll, may) => {
    expect(mayReturn(master, others, areAll, history('before', 's'))).toBe(may);
  });
});

test('a replication history has each stream once, the newest last, and a limited length', () => {
  let entries: ReplicationHistory = [];
  for (let i = 0; i < 20; i++) entries = withHistoryEntry(entries, { stream: `s${i}`, since: i });
  expect(entries).toHaveLength(16);
  expect(withHistoryEntry(entries, { stream: 's19', since: 99 })).toBe(entries);
  expect(withHistoryEntry(entries, { stream: '', since: 99 })).toBe(entries);
  const again = withHistoryEntry(entries, { stream: 's10', since: 3 });
  expect(again).toHaveLength(16);
  // A stream cannot begin before the one that it follows.
  expect(again.at(-1)).toEqual({ stream: 's10', since: 19 });
});
