/**
 * The arithmetic of scores, with worked examples.
 */
import { describe, expect, test } from 'vitest';
import type { Score } from '../../../../src/platform/admin';
import { CAPS, HOST_PARTS, OTHER_PARTS, PROXY_PARTS, SERVER_PARTS } from '../../../../src/platform/admin/health/parts';
import { bandOf, clusterScoreOf, RiskTracker, scoreOf, shown } from '../../../../src/platform/admin/health/scoring';

const serverScoreOf = (id: string, values: object, caps: Parameters<typeof scoreOf>[3] = []) =>
  scoreOf(id, SERVER_PARTS, values, caps);
const IDLE = {
  cpu: 0.02,
  memory: 0.1,
  latencyMs: 0.1,
  load: 0,
  hostMemory: 0.3,
  lagMs: 0,
  connections: 0,
  hits: 0.99,
  evictions: 0,
  slowCommands: 0,
  network: 0,
  restarts: 0,
};
const WHOLE = { groupCount: 2, exposedGroups: [], proxyHostCount: 2 };

const node = (values: Partial<Record<keyof typeof IDLE, number | undefined>>): Score =>
  serverScoreOf('n', { ...IDLE, ...values });
const lostOf = (score: Score): [string, number][] => shown(score).lost.map(({ points, title }) => [title, points]);
const busy = node({ cpu: 0.92, latencyMs: 12, load: 0.9, slowCommands: 20 });
const full = serverScoreOf('n', { ...IDLE, memory: 0.96, evictions: 60, hostMemory: 0.88 }, [CAPS.memoryFull('')]);
const six = (one: Score): Score[] => [one, ...Array.from({ length: 5 }, () => node({}))];

test('the weights of each table add up to 100', () => {
  for (const parts of [SERVER_PARTS, PROXY_PARTS, OTHER_PARTS, HOST_PARTS])
    expect(Object.values(parts).reduce((sum, { weight }) => sum + weight, 0)).toBe(100);
});

describe('a data node', () => {
  test('that is idle has 100', () => {
    expect(node({})).toEqual({ score: 100, band: 'healthy', coverage: 1, lost: [] });
  });

  test('that is busy has 65', () => {
    expect(busy.score).toBe(65);
    expect(lostOf(busy)).toEqual([
      ['CPU', 16.5],
      ['Latency', 10],
      ['Requests', 7.5],
      ['Slow commands', 1],
    ]);
    expect(busy.lost[0].detail).toBe('n uses 92 % of a core; good is 60 %');
  });

  test('that is full has 75 by its parts, and is capped to 55', () => {
    expect(full.score).toBe(55);
    expect(lostOf(full)).toEqual([
      ['Memory almost full', 20.4],
      ['Memory', 18.6],
      ['Host memory', 4.3],
      ['Evictions', 1.8],
    ]);
  });

  test('with a lag of 25 s and a restart has 93', () => {
    expect(node({ lagMs: 25_000, restarts: 1 }).score).toBe(93);
  });

  test('without latency and requests has 100, and a coverage of 0.72', () => {
    expect(node({ latencyMs: undefined, load: undefined })).toMatchObject({ score: 100, coverage: 0.72 });
  });

  test('with a coverage below 0.6 is unknown, unless a cap applies', () => {
    expect(serverScoreOf('n', { cpu: 0, memory: 0, latencyMs: 0, hits: 1 })).toEqual({
      score: null,
      band: 'unknown',
      coverage: 0.59,
      lost: [],
    });
    expect(serverScoreOf('n', {}, [CAPS.nodeDown('')])).toMatchObject({ score: 0, band: 'critical' });
  });

  test('loses for a low hit ratio, and no more than the weight of a part', () => {
    expect(lostOf(node({ hits: 0.55, cpu: 3 }))).toEqual([
      ['CPU', 18],
      ['Hit ratio', 1.5],
    ]);
  });

  test.each([
    ['linkDown', 50],
    ['persistenceFailing', 60],
    ['crashloop', 20],
    ['nodeDown', 0],
  ] as const)('with the cap %s has %i', (cap, score) => {
    expect(serverScoreOf('n', IDLE, [CAPS[cap]('')]).score).toBe(score);
  });
});

describe('a cluster of six nodes', () => {
  test('has 81 if one has 65, and 75 if one has 55', () => {
    expect([busy, full].map((one) => clusterScoreOf(six(one), WHOLE, []).score)).toEqual([81, 75]);
  });

  test('has 60 if a group has no replica in sync', () => {
    const score = clusterScoreOf(six(node({})), { ...WHOLE, exposedGroups: [2] }, [CAPS.noReplica('')]);
    expect(score.score).toBe(60);
    expect(lostOf(score)).toEqual([
      ['No replica in sync', 33],
      ['Redundancy of the data', 7],
    ]);
  });

  test('has 20 if a group has no master; higher caps take no points', () => {
    const score = clusterScoreOf(six(node({})), WHOLE, [CAPS.criticalAlert(''), CAPS.noMaster('')]);
    expect(score.score).toBe(20);
    expect(lostOf(score)).toEqual([
      ['No master', 80],
      ['Critical alert', 0],
    ]);
  });

  test('lists a cause once for all its nodes', () => {
    const score = clusterScoreOf([...six(node({ cpu: 0.95 })).slice(0, 5), node({ cpu: 0.775 })], WHOLE, []);
    expect(shown(score).lost).toMatchObject([
      { points: 10.4, detail: 'n uses 95 % of a core; good is 60 % (and 1 more)' },
    ]);
  });
});

test('bands', () => {
  expect([100, 90, 89, 75, 74, 60, 59, 0].map(bandOf).join()).toBe(
    'healthy,healthy,watch,watch,risk,risk,critical,critical',
  );
});

test('a cluster is risky after two scores below 75, until it has been above 80 for five minutes', () => {
  const risk = new RiskTracker();
  const scores = [74, 75, 74, null, 74, 74, 81, 81, 80, 81, 81, 81, 81, 81, 81];
  const since = scores.map((score, minute) => {
    risk.step(score, 60_000 * minute, minute);
    return risk.sinceMs;
  });
  expect(since).toEqual([0, 0, 0, 0, 0, 5, 5, 5, 5, 5, 5, 5, 5, 5, 0]);
});
