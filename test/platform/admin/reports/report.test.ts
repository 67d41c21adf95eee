/**
 * The contents of a report, from fixed facts. `vitest run -u` rewrites the golden files.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { chargeOf } from '../../../../src/platform/admin/clusters/node-spec';
import type { ClusterHealthDetail } from '../../../../src/platform/admin/health/records';
import { place } from '../../../../src/platform/admin/placement';
import { clusterReportOf, type ClusterFacts } from '../../../../src/platform/admin/reports/cluster-report';
import { comparisonDocument, comparisonOf } from '../../../../src/platform/admin/reports/comparison';
import { reportDocument } from '../../../../src/platform/admin/reports/document';
import type { ClusterReport, Report } from '../../../../src/platform/admin/reports/records';
import { reportOf, type Facts } from '../../../../src/platform/admin/reports/report';
import { roomOf } from '../../../../src/platform/admin/reports/room';
import { csvOf, htmlOf } from '../../../../src/parts/documents';
import { grid, host, request } from '../placements';
import { clusterOf, DAY_MS, historyOf, holding, MIB, START_MS, type Script } from './fixture';

const periodTo = (day: number) => ({ days: 1, fromMs: START_MS + (day - 1) * DAY_MS, toMs: START_MS + day * DAY_MS });

function clusterOn(day: number, script: Script, more: Partial<ClusterFacts> = {}): ClusterReport {
  const facts = { cluster: clusterOf('shop'), health: undefined, violations: [], alerts: 0, failovers: 0, ...more };
  return clusterReportOf({ ...facts, history: historyOf(() => script) }, periodTo(day));
}

function reportOn(day: number, more: Partial<Facts>): Report {
  const scope = { business: '', cluster: '', host: '' };
  const head = { id: `day-${day}`, title: 'Resource report', scope, businesses: [''], createdBy: 'alice' };
  const period = periodTo(day);
  return reportOf({
    head: { ...head, period, createdAtMs: period.toMs },
    hosts: [],
    room: [],
    clusters: [],
    price: 0.01,
    ...more,
  });
}

/** What is found, and with `?` what cannot be told. */
function verdictOn(day: number, script: Script): string {
  const { unchecked, waste } = clusterOn(day, script);
  const open = unchecked.filter((kind) => kind !== 'exam').map((kind) => `${kind}?`);
  return [...waste.map(({ kind }) => kind), ...open].join(' ');
}

const QUIET = { requests: 0.5, connections: 1 };
const quiet: Script = (_, group) => holding(150, group, QUIET);
const growing: Script = (day, group) =>
  holding(10 * day, group, { hitShare: 0.75, tp999Ms: 2.5, keys: 1000 * day, slowCommands: 0.5, score: 80 });

function fixture(day: number): Report {
  const lost = [{ title: 'Memory', points: 30, detail: '<b> uses 96 %', advice: 'Add a group.' }];
  const exam = [{ title: 'It has a backup', isPassed: day > 15, detail: '=none' }];
  const health = { score: 70, band: 'risk', riskySinceMs: 1, lost, exam } as unknown as ClusterHealthDetail;
  const violations = [{ rule: 'host-state', detail: 'b1 is not ready' }];
  return reportOn(day, {
    hosts: [host('a1', 'a', { chargedBytes: 600 * MIB, usedBytes: 200 * MIB }), host('b1', 'b', { isReady: false })],
    room: [{ business: 'shared', groups: 2, maxmemory: 64 * MIB }],
    clusters: [
      clusterOn(day, growing, { health, violations, alerts: 2, failovers: 1 }),
      clusterOn(day, quiet, { cluster: clusterOf('old', { business: 'ads' }), failovers: null }),
    ],
  });
}

test('the golden files', async () => {
  const report = fixture(14);
  const document = reportDocument(report);
  await expect(`${JSON.stringify(report, null, 1)}\n`).toMatchFileSnapshot('golden/report.json.txt');
  await expect(csvOf(document).replaceAll('\r\n', '\n')).toMatchFileSnapshot('golden/report.csv.txt');
  await expect(htmlOf(document).replace(/<style>.*<\/style>/s, '')).toMatchFileSnapshot('golden/report.html.txt');
  const { sections } = comparisonDocument(comparisonOf(report, report));
  expect([...document.sections, ...sections].filter(({ columns }) => columns.length > 9)).toEqual([]);
});

test('a cluster becomes idle when it has been quiet for 7 days, and not before', () => {
  expect([1 / 24, 6.9, 7].map((day) => verdictOn(day, quiet))).toEqual(['idle?', 'idle?', 'idle']);
  const leftOnDay3: Script = (day, group) => holding(150, group, day > 3 ? QUIET : {});
  expect([9.5, 10].map((day) => verdictOn(day, leftOnDay3))).toEqual(['', 'idle']);
  expect(verdictOn(8, (_, group) => holding(150, group, { ...QUIET, connections: 2 }))).toBe('');
  expect(verdictOn(8, (_, group) => holding(150, group, { ...QUIET, requests: 1 }))).toBe('');
});

test('gaps in the history prevent a verdict, unless they are short', () => {
  const without =
    (from: number, to: number): Script =>
    (day, group) =>
      day > from && day < to ? {} : quiet(day, group);
  expect([without(25, 25.5), without(25, 27), without(0, 23.3)].map((script) => verdictOn(30, script))).toEqual([
    'idle',
    'idle?',
    'idle?',
  ]);
  expect(verdictOn(30, () => ({}))).toBe('idle? oversized? unbalanced?');
});

test('oversized: after 14 days below 40 %, with a size that the data fill to 70 %', () => {
  const at =
    (mib: number): Script =>
    (_, group) =>
      holding(mib, group);
  expect([verdictOn(13, at(70)), verdictOn(14, at(102)), verdictOn(14, at(103))]).toEqual([
    'oversized?',
    'oversized',
    '',
  ]);
  const [waste] = clusterOn(14, at(70)).waste;
  expect(waste.suggestedMaxmemory).toBe(100 * MIB);
  expect(waste.savedBytes / MIB).toBeCloseTo(723, 0);
  expect(clusterOn(14, at(1)).waste[0].suggestedMaxmemory).toBe(64 * MIB);
  expect(verdictOn(14, (day, group) => holding(day > 13.95 ? 200 : 1, group))).toBe('');
  expect(verdictOn(14, (day, group) => holding(day < 2 ? 200 : 1, group))).toBe('');
  expect(verdictOn(14, (_, group) => holding(1, group, QUIET))).toBe('idle');
});

test('unbalanced: more than 20 % from the mean, in memory or requests', () => {
  const split =
    (first: number, second: number): Script =>
    (_, group) =>
      holding(group === 1 ? first : second, group);
  expect([verdictOn(1, split(120, 80)), verdictOn(1, split(121, 79))]).toEqual(['', 'unbalanced']);
  expect(verdictOn(1, split(2, 1))).toBe('oversized?');
  const { waste } = clusterOn(1, (_, group) => holding(150, group, { requests: group === 1 ? 3000 : 1000 }));
  expect(waste[0].detail).toBe('Group 1 has 3,000 requests/s; the mean is 2,000 requests/s');
});

test('a forecast needs a day of memory that follows a line', () => {
  const { daysUntilFull, growthBytesPerDay } = clusterOn(10, growing);
  expect(growthBytesPerDay! / MIB).toBeCloseTo(20);
  expect(daysUntilFull).toBeCloseTo((0.85 * 256 - 100) / 10);
  const none = { growthBytesPerDay: null, daysUntilFull: null };
  expect(clusterOn(0.5, growing)).toMatchObject(none);
  expect(clusterOn(10, (day, group) => holding(100 * (day % 1), group))).toMatchObject(none);
  expect(clusterOn(10, quiet)).toMatchObject({ growthBytesPerDay: 0, daysUntilFull: null });
  expect(clusterOn(0.5, (_, group) => holding(220, group)).daysUntilFull).toBe(0);
});

test('the sums by business and by zone equal the total', async () => {
  const label = fc.constantFrom('a', 'b', 'constructor');
  const shop = clusterOn(1, quiet);
  await fc.assert(
    fc.property(fc.array(fc.tuple(label, label, fc.nat(2000 * MIB))), (rows) => {
      const { capacity, costs, headline } = reportOn(1, {
        hosts: rows.map(([business, zone, chargedBytes], i) => host(`h${i}`, zone, { business, chargedBytes })),
        clusters: rows.map(([business, , bytes], i) => ({
          ...shop,
          name: `c${i}`,
          business,
          chargedBytes: bytes,
          gibHours: bytes / MIB,
        })),
      });
      for (const key of ['clusters', 'chargedBytes', 'gibHours', 'cost'] as const)
        expect(costs.reduce((sum, row) => sum + row[key]!, 0)).toBeCloseTo(headline[key]!);
      for (const parts of [capacity.businesses, capacity.zones, capacity.hosts])
        for (const key of ['hosts', 'memoryBytes', 'chargedBytes', 'freeBytes', 'availableBytes'] as const)
          expect(parts.reduce((sum, row) => sum + row[key], 0)).toBe(capacity.total[key]);
    }),
  );
});

test('a cluster costs only from its creation on', () => {
  const { chargedBytes, gibHours } = clusterOn(0.25, quiet);
  expect(gibHours).toBe((6 * chargedBytes) / 2 ** 30);
});

test('the planner places the largest cluster, and not one with more memory', async () => {
  const hosts = grid(2, { memoryBytes: 4096 * MIB });
  const room = await roomOf('shared', hosts, async () => {});
  const isPlaced = (maxmemory: number): boolean => {
    const { nodes, spec } = clusterOf('new', { ...room, maxmemory });
    const wanted = nodes.map((node) => ({ ...node, isMaster: false, chargeBytes: chargeOf(spec, node.kind) }));
    return 'placements' in place(request(hosts, wanted));
  };
  expect([isPlaced(room.maxmemory), isPlaced(1.1 * room.maxmemory)]).toEqual([true, false]);
  const inTwoZones = hosts.filter(({ zone }) => zone !== 'c');
  expect(await roomOf('shared', inTwoZones, async () => {})).toEqual({ business: 'shared', groups: 0, maxmemory: 0 });
});

test('a comparison has the changes, and the problems that are new or gone', () => {
  const { clusters, findings } = comparisonOf(fixture(16), fixture(6));
  expect(clusters[1]).toMatchObject({ name: 'shop', isIn: 'both', usedBytes: 200 * MIB, keys: 10_000, score: 0 });
  expect(findings.map(({ cluster, isIn, title }) => `${cluster}, ${isIn}: ${title}`)).toEqual([
    'old, newer: It is not idle',
    'shop, older: It has a backup',
  ]);
  expect(comparisonOf(reportOn(7, {}), fixture(6)).clusters[0]).toMatchObject({ isIn: 'older', usedBytes: null });
});

test('the estimates of the hit ratio are those of the present size', () => {
  const before = { limitBytes: 100 * MIB, hitShareAtHalf: 0.1, hitShareAt1x: 0.5, hitShareAt4x: 0.9 };
  const after = { limitBytes: 200 * MIB, hitShareAtHalf: 0.5, hitShareAt1x: 0.75, hitShareAt2x: 0.875 };
  const cluster = clusterOn(2, (day, group) => holding(50, group, day < 1.5 ? before : after));
  expect(cluster.hitEstimates?.map(({ hitShare }) => hitShare)).toEqual([0.5, 0.75, 0.875, null]);
  expect(htmlOf(reportDocument(reportOn(2, { clusters: [cluster] })))).toContain('Hit ratio with less or more memory');
});
