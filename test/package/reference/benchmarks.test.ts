/** The pages of the benchmarks, and the way from a report to them. Nothing is measured here. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { disturbanceRows, failoverRows, kubernetesRows, outageRows } from '../../../bench/faults';
import { Pages, SUMMARY_PAGE } from '../../../bench/pages';
import { PUBLISHED, publishedPart } from '../../../bench/pages/published';
import { Measurements, TABLES_PAGE, withReport } from '../../../bench/pages/sections';
import { origin } from '../../../bench/pages/summary';
import { type Report, row } from '../../../bench/table';
import { Trial } from '../../drill/availability/trial';
import { measurementsOf } from '../../drill/control/figures';
import { expectCurrent } from '../../generated';
import { makeFolder } from '../../harness/folder';
import { skipped } from '../../harness/report';

const ROOT = resolve(import.meta.dirname, '../../..');
const committed = new Pages(ROOT);

/** A report with the figures that the page has of a bench. Its totals are a table of their own, as the bench has them. */
function reportOf(name: string, origin = '2030-01-02, 4 × Chip, 8 GiB.'): Report {
  const [first, ...details] = committed.measurements().section(name).tables;
  const head = { name, title: name, method: ['Redis 9.0.0, Valkey 9.2.0, redis-server 7.0.15; Node 30.1.0.', origin] };
  const totals = first.rows.filter((cells) => cells[1] === '');
  if (totals.length === 0) return { ...head, ...first, details };
  return {
    ...head,
    columns: ['total', 'result'],
    rows: totals.map((cells) => [cells[0], cells.at(-1)!]),
    details: [{ ...first, rows: first.rows.filter((cells) => !totals.includes(cells)) }],
  };
}

/** Replaces a column in the matching rows of the first table. */
function changed(report: Report, label: RegExp, column: string, cell: string): Report {
  const at = report.columns.indexOf(column);
  const rows = report.rows.map((cells) => cells.map((old, i) => (i === at && label.test(cells[0]) ? cell : old)));
  return { ...report, rows };
}

function copyOfPages() {
  const root = makeFolder();
  for (const path of committed.derived().keys()) cpSync(join(ROOT, path), join(root, path));
  return { root, pages: new Pages(root), read: (path: string) => readFileSync(join(root, path), 'utf8') };
}

test('the summary, the losses, the chart and README have the figures of the tables', () => {
  for (const [path, text] of committed.derived()) expectCurrent(path, text);
});

test('the pages have at most fifteen tables', () => {
  const text = [SUMMARY_PAGE, TABLES_PAGE].map((path) => readFileSync(join(ROOT, path), 'utf8')).join('\n');
  expect(text.match(/(^\|.*\n)+/gm)!.length).toBeLessThanOrEqual(15);
});

test('each table belongs to a bench that --renew measures', () => {
  const { sections } = committed.measurements();
  expect(sections.map(({ name }) => name)).toEqual([...PUBLISHED.keys()]);
  let page = readFileSync(join(ROOT, TABLES_PAGE), 'utf8');
  for (const { text } of sections) page = page.replace(text, '');
  expect(page.match(/^\|.*/gm)).toBeNull();
});

test('a page gets only the chosen tables, rows and lines of a report, without targets', () => {
  const cases = { columns: ['misses', 'ours', 'ratio'], rows: [['web07', '45 %', '0.96']] };
  const report = {
    name: 'misses',
    title: '',
    method: ['A replay', 'Estimates'],
    columns: ['', 'result', 'must', 'aim', ''],
    rows: [row('mean', 0.9, { must: 2, aim: 1 }), row('error of an estimate', 1, null)],
    details: [cases, cases],
  };
  expect(publishedPart(report)).toMatchObject({
    method: ['A replay'],
    columns: cases.columns,
    rows: [...cases.rows, ['mean', '', '0.90']],
    details: [],
  });
  expect(publishedPart({ ...report, name: 'cluster' })).toMatchObject({ columns: ['', 'result'], details: [] });
});

test('a report reaches all pages with its Node, and an incomplete one reaches none', () => {
  const { pages, read } = copyOfPages();
  const report = changed(reportOf('failover'), /slotcache node/, 'median', '4,321');
  pages.write(report, 'first');
  expect(() => pages.write({ ...report, rows: [] }, 'second')).toThrow('no figure');
  expect(() => pages.write(reportOf('failover', 'Redis (missing)'), 'second')).toThrow('was missing');
  for (const path of [SUMMARY_PAGE, 'README.md']) expect(read(path)).toMatch(/4,321 ms.*Node [^\n]*30\.1 /s);
  expect(pages.measurements().section('failover').buildId).toBe('first');
});

test.each([
  ['1.11', true],
  ['1.10', false],
])('a loss is listed only while it exceeds the noise: %s', (ratio, isListed) => {
  const { pages, read } = copyOfPages();
  pages.write(changed(reportOf('production'), /^idle: %/, 'ratio', ratio), 'first');
  expect(read(SUMMARY_PAGE).includes('[An idle cluster]')).toBe(isListed);
});

test('README and the summary tell the ways of Valkey apart', () => {
  const { pages, read } = copyOfPages();
  const { columns, rows, ...rest } = changed(reportOf('production'), /^4,000 requests.s: %/, 'Valkey', '11');
  const wider = { columns: [...columns, 'Valkey with a pause'], rows: rows.map((cells) => [...cells, '22']) };
  pages.write({ ...rest, ...wider }, 'first');
  for (const path of [SUMMARY_PAGE, 'README.md'])
    expect(read(path)).toMatch(/ 11 % of a core \(Valkey with Sentinel\);.* 22 % of a core \(the same with a pause\)/);
});

test('a run continues until the source changes', () => {
  const { root, pages } = copyOfPages();
  for (const folder of ['bin', 'console', 'native', 'src']) mkdirSync(join(root, folder));
  const buildId = pages.buildId();
  pages.write(reportOf('memory'), buildId);
  expect(pages.buildId()).toBe(buildId);
  writeFileSync(join(root, 'src/new'), '');
  expect(pages.buildId()).not.toBe(buildId);
});

test('the pages claim one build only if there was one', () => {
  let page = readFileSync(join(ROOT, TABLES_PAGE), 'utf8');
  const after = (names: string[], buildId: string, line?: string): string => {
    for (const name of names) page = withReport(page, reportOf(name, line), buildId);
    return origin(new Measurements(page));
  };
  const all = committed.measurements().sections.map(({ name }) => name);
  expect(after(all, 'first')).toBe('All figures are from one build (2030-01-02; Node 30.1 on 4 cores of Chip).');
  expect(after(['shared'], 'first', '2030-02-03, 2 × Other.')).toBe(
    'All figures are from one build (2030-01-02 to 2030-02-03; Node 30.1 on 4 cores of Chip and 2 cores of Other).',
  );
  expect(after(['shared'], 'second')).toBe(
    'The figures are from several builds (2030-01-02; Node 30.1 on 4 cores of Chip).',
  );
});

test('the figures of the drill `control` become rows', async () => {
  const names = [
    'time until writes succeed',
    'time until the next change',
    'longest stall',
    'last acknowledgement in the isolated zone',
  ];
  const rest = {
    promotions: 1,
    acknowledged: 9,
    lost: 0,
    errors: new Map(),
    unknown: 0,
    aside: new Map(),
    problems: [],
  };
  const values = measurementsOf(
    [10, 20, 3000].map((ms) => ({ ...rest, measured: Object.fromEntries(names.map((name) => [name, ms])) })),
  );
  const [first] = await failoverRows(async () => ({ kill: { figures: '', failures: [], values } }), '', 3);
  expect(first.slice(1)).toEqual(['3', '20', '3,000']);
  await expect(failoverRows(async () => ({ kill: skipped('no root') }), '', 3)).rejects.toThrow('has not measured');
});

test.runIf(process.platform === 'linux')('the figures of the drill `availability` become rows', async () => {
  const silences = ['one silent master', 'two at once', 'again after 10 s'].map(
    (name) => `${name}: until the next write`,
  );
  const report = await Trial.run('', { seed: 1, checksTimes: false }, async (trial) => {
    trial['changes'].failovers = 12;
    for (const name of ['longest wait of a writer after a pause of 5 s', 'from kill -9 to the next write', ...silences])
      for (const ms of [10, 20, 3000]) trial.time(name, ms);
  });
  expect((await disturbanceRows(async () => ({ report })))[0].slice(1)).toEqual(['12', '0', '0', '3,000 ms']);
  expect((await outageRows(async () => ({ report })))[0].slice(1)).toEqual(['3', '20', '3,000']);
});

test('the steps of the drill `kubernetes` become rows, each from its own scenario', () => {
  const step = (name: string, seconds = 1, pauseMs = 3) =>
    Object.entries({ seconds, writes: 2, pauseMs, lost: 4, errors: 5 }).map(([what, value]) => [
      `${name}: ${what}`,
      value,
    ]);
  const scenarios = {
    lifecycle: [step('2 groups to 3'), step('3 groups to 2'), step('new image', 99)],
    standalone: [step('rollout restart', 77)],
    restart: [step('rollout restart'), step('new image')],
    evict: [step('eviction of each pod')],
    failover: ['deleted by force', 'silenced, killed and deleted'].flatMap((fault) =>
      ['first', 'second'].map((time) => step(`master ${fault}, ${time} time`, 1, 6)),
    ),
    'lost-pods': [step('all pods deleted')],
  };
  const reports = Object.entries(scenarios).map(([name, steps]) => [
    name,
    { values: Object.fromEntries(steps.flat()) },
  ]);
  const rows = kubernetesRows(Object.fromEntries(reports));
  expect(rows[1]).toEqual(['a new image', '1 s', '2', '4', '5', '3 ms']);
  expect([rows[5][5], rows[10][1]]).toEqual(['6 ms', '77 s']);
});
