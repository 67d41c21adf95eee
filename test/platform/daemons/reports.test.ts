/**
 * Resource reports and the export of a drill by cachectl, on real processes.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DrillRecord } from '../../../src/platform/admin';
import type { Report } from '../../../src/platform/admin/reports/records';
import { build } from '../../harness/daemon';
import { until } from '../../harness/until';
import { Testbed } from './testbed';

let testbed: Testbed;

beforeAll(async () => {
  build();
  testbed = await Testbed.start({ adminArgs: ['--scrape-interval-ms', '1000', '--report-price', '0.5'] });
  await testbed.cachectl('clusters create shop --groups 1 --drills yes --yes');
});
afterAll(() => testbed?.stop());

const create = async (words: string) => JSON.parse(await testbed.cachectl(`--json reports create ${words}`)) as Report;

test('reports are made, kept over a restart, exported, compared and deleted', async () => {
  // What the platform itself does must not count as use, or no cluster could ever be idle.
  const first = await until('a quiet cluster', async () => {
    const report = await create('--days 7');
    return (report.clusters[0].requestsMean ?? 1) < 1 && report.clusters[0].score !== null && report;
  });
  expect(first.clusters).toMatchObject([
    { name: 'shop', connectionsPeak: expect.any(Number), waste: [], unchecked: ['idle', 'oversized'] },
  ]);
  expect(first.headline.chargedBytes).toBe(first.capacity.total.chargedBytes);
  expect(first.headline.cost).toBe(0.5 * first.headline.gibHours);
  const [{ groups, maxmemory }] = first.capacity.room;
  await testbed.cachectl(`clusters create big --groups ${groups} --maxmemory ${Math.floor(0.9 * maxmemory)} --dry-run`);

  await testbed.kill('admin');
  testbed.launch('admin');
  const show = (format: string): Promise<string> => testbed.cachectl(`reports show ${first.id} --format ${format}`);
  expect(JSON.parse(await show('json'))).toEqual(first);
  expect(await show('csv')).toMatch(/^\ufeff"Resource report of the platform"\r\n.*\d\r\n$/s);
  expect(await show('html')).toMatch(/^<!doctype html>.*<\/html>\n$/s);
  expect(await show('text')).toMatch(/Is it idle\? +7 days of history +shop/);

  const second = await create('shop');
  expect(await testbed.cachectl(`reports compare ${second.id} ${first.id}`)).toMatch(/shop +both +0 B/);
  await testbed.cachectl(`reports delete ${first.id}`);
  const list = await testbed.cachectl('reports list');
  expect([list.includes(second.id), list.includes(first.id)]).toEqual([true, false]);
});

test.each([
  ['reports create --days 91', 2, 'from 1 to 90'],
  ['reports create --format pdf', 2, 'must be text, html, csv or json'],
  ['reports create --host nowhere', 1, "there is no host 'nowhere'"],
  ['reports show ../state', 1, 'there is no report'],
])('%s is refused', async (line, exitCode, reason) => {
  expect(await testbed.attempt(line)).toEqual({ exitCode, out: '', err: expect.stringContaining(reason) });
});

test('a drill is exported', async () => {
  const drill = JSON.parse((await testbed.attempt('--json drills run shop server-kill --yes')).out) as DrillRecord;
  expect(JSON.parse(await testbed.cachectl(`--json drills show ${drill.id}`))).toEqual(drill);
  expect(await testbed.cachectl(`drills show ${drill.id}`)).toMatch(/^id +\w+\n/);
  expect(await testbed.cachectl(`drills show ${drill.id} --format html`)).toContain('<h2>Failover of group 1</h2>');
  expect(await testbed.cachectl(`drills show ${drill.id} --format csv`)).toContain(
    `"Recovery time (ms)",${drill.report!.recoveryMs}\r\n`,
  );
  expect((await create('shop')).clusters[0].failovers).toBeGreaterThan(0);
});
