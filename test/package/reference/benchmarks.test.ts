/** The pages of the benchmarks, and the way from a report to them. Nothing is measured here. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { disturbanceRows, failoverRows, kubernetesRows, outageRows } from '../../../bench/faults';
import { Pages } from '../../../bench/pages';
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

function reportOf(name: string, rows: string[][], origin = '2030-01-02, 4 × Chip, 8 GiB.'): Report {
  return { name, title: name, method: [origin], columns: ['case', 'result', 'must', 'aim', ''], rows };
}

function copyOfPages() {
  const root = makeFolder();
  for (const path of committed.derived().keys()) cpSync(join(ROOT, path), join(root, path));
  return { root, pages: new Pages(root), read: (path: string) => readFileSync(join(root, path), 'utf8') };
}

test('the summary, the losses, the charts and README have the figures of the tables', () => {
  for (const [path, text] of committed.derived()) expectCurrent(path, text);
});

test('each table belongs to a bench', () => {
  let page = readFileSync(join(ROOT, TABLES_PAGE), 'utf8');
  for (const { text } of committed.measurements().sections) page = page.replace(text, '');
  expect(page.match(/^\|.*/gm)).toBeNull();
});

test('a report reaches all pages without its targets, and an incomplete one reaches none', () => {
  const { pages, read } = copyOfPages();
  pages.write(reportOf('platform', [row('master killed', 4321, { must: 2, aim: 1 })]), 'first');
  expect(() => pages.write(reportOf('platform', []), 'second')).toThrow('no figure');
  expect(() => pages.write(reportOf('platform', [], 'Redis (missing)'), 'second')).toThrow('was missing');
  expect(read('docs/reference/benchmarks.md')).toContain('4,321 ms on the platform');
  expect(pages.measurements().section('platform')).toMatchObject({
    buildId: 'first',
    tables: [{ columns: ['case', 'result'], rows: [['master killed', '4,321']] }],
  });
});

test('a loss is listed only while it is one', () => {
  const { pages, read } = copyOfPages();
  for (const ratio of [1.5, 0.9]) {
    pages.write({ ...reportOf('wide', [['CPU', String(ratio)]]), columns: ['', 'ratio'] }, 'first');
    expect(read('docs/reference/benchmarks.md').includes('ZUNION of a million')).toBe(ratio > 1);
  }
});

test('a run continues until the source changes', () => {
  const { root, pages } = copyOfPages();
  for (const folder of ['bin', 'console', 'native', 'src']) mkdirSync(join(root, folder));
  const buildId = pages.buildId();
  pages.write(reportOf('restore', []), buildId);
  expect(pages.buildId()).toBe(buildId);
  writeFileSync(join(root, 'src/new'), '');
  expect(pages.buildId()).not.toBe(buildId);
});

test('the pages claim one build only if there was one', () => {
  let page = readFileSync(join(ROOT, TABLES_PAGE), 'utf8');
  const after = (names: string[], buildId: string, line?: string): string => {
    for (const name of names) page = withReport(page, reportOf(name, [], line), buildId);
    return origin(new Measurements(page));
  };
  const all = committed.measurements().sections.map(({ name }) => name);
  expect(after(all, 'first')).toBe('All figures are from one build (2030-01-02; 4 cores of Chip).');
  expect(after(['modules'], 'first', '2030-02-03, 2 × Other.')).toBe(
    'All figures are from one build (2030-01-02 to 2030-02-03; 4 cores of Chip and 2 cores of Other).',
  );
  expect(after(['modules'], 'second')).toBe('The figures are from several builds (2030-01-02; 4 cores of Chip).');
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
