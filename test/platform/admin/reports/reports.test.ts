/**
 * Routes, storage and schedule of reports, on a simulated disk and a clock that the test moves.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { notFound } from '../../../../src/operations';
import { adminSettings, type ReportRecord, type RouteName } from '../../../../src/platform/admin';
import { CLUSTERS } from '../../../../src/platform/admin/clusters/records';
import { Agents } from '../../../../src/platform/admin/hosts/agents';
import { HOSTS, type HostRecord } from '../../../../src/platform/admin/hosts/records';
import { REPORTS_OF_A_MAKER_MAX } from '../../../../src/platform/admin/reports/archive';
import { REPORTS, type Report } from '../../../../src/platform/admin/reports/records';
import { Reports } from '../../../../src/platform/admin/reports/reports';
import { Store } from '../../../../src/platform/admin/store';
import { Random, realTimers, realWorld } from '../../../../src/base';
import { SimulatedDisk } from '../../../../src/testing/disk';
import { handle } from '../handlers';
import { clusterOf, DAY_MS, historyOf, HOUR_MS, START_MS } from './fixture';

class Bed {
  readonly files = new SimulatedDisk(new Random(1), { directories: ['/admin'] });
  readonly log: string[] = [];
  nowMs = START_MS;
  store!: Store;
  private reports!: Reports;
  private nextMinute = (): void => {};
  private onPause = (): void => {};

  constructor(private readonly settings: object = {}) {
    this.restart();
  }

  restart(): void {
    this.store?.close();
    this.store = new Store(this.files, '/admin', () => {});
    this.nextMinute = () => this.onPause();
    const after = (delayMs: number, task: () => void): (() => void) => {
      if (delayMs !== 60_000) return realTimers.after(delayMs, task);
      this.nextMinute = task;
      this.onPause();
      return () => {};
    };
    const clock = { wallMs: () => this.nowMs, monotonicMs: () => 0 };
    const log = (_: string, line: string): void => void this.log.push(line);
    const world = realWorld({ clock, log, files: this.files, timers: { ...realTimers, after } });
    const settings = { ...adminSettings().values, dir: '/admin', ...this.settings };
    const platform = {
      world,
      settings,
      store: this.store,
      agents: new Agents(world),
      stopping: new AbortController().signal,
    };
    this.reports = new Reports(platform, {
      history: historyOf(() => () => ({})),
      health: { ofCluster: () => undefined },
    });
    this.reports.start();
  }

  /** Lets the schedule look at the clock. Resolves with the days of all reports, such as `1 7`. */
  async at(afterMs: number): Promise<string> {
    this.nowMs = START_MS + afterMs;
    await new Promise<void>((resolve) => {
      this.onPause = resolve;
      this.nextMinute();
    });
    return this.store
      .all(REPORTS)
      .map(({ period }) => period.days)
      .join(' ');
  }

  /** @param only the businesses of the account */
  async call<Name extends RouteName>(
    route: Name,
    { params = {}, input = {}, only = [] as string[], by = 'alice' } = {},
  ) {
    const sees = (business: string): boolean => only.length === 0 || only.includes(business);
    const cluster = (name: string) =>
      this.store.all(CLUSTERS).find(({ spec }) => spec.name === name && sees(spec.business)) ??
      notFound('cluster', name);
    return handle(this.reports.handlers(), route, input, { by, from: '', params, sees, cluster });
  }
}

/** The clusters have no config servers, so nothing is asked over the network. */
function withTwoBusinesses(): Bed {
  const bed = new Bed();
  for (const [name, business, host] of [
    ['shop', 'sales', 'a1'],
    ['banner', 'ads', 'b1'],
  ]) {
    const record = { name: host, zone: host[0], business, address: '' } as HostRecord;
    bed.store.commit(HOSTS.put(host, record), CLUSTERS.put(name, clusterOf(name, { business, configs: 0 }, host)));
  }
  return bed;
}

test('daily at 02:00 UTC and weekly on Monday, once each, also across restarts', async () => {
  const bed = new Bed();
  expect([await bed.at(0), await bed.at(2 * HOUR_MS - 1), await bed.at(2 * HOUR_MS)]).toEqual(['', '', '1']);
  bed.restart();
  expect([await bed.at(3 * HOUR_MS), await bed.at(HOUR_MS), await bed.at(4 * HOUR_MS)]).toEqual(['1', '1', '1']);
  expect(await bed.at(6 * DAY_MS + HOUR_MS)).toBe('1 1');
  bed.restart();
  expect([await bed.at(6 * DAY_MS + 9 * HOUR_MS), await bed.at(7 * DAY_MS)]).toEqual(['1 1 1 7', '1 1 1 7']);
  expect(bed.store.all(REPORTS)[3]).toMatchObject({ title: 'Weekly resource report', createdBy: '' });
});

test('the schedule can be off, and goes on after a clock that was far ahead', async () => {
  const [off, bed] = [new Bed({ 'report-schedule': false }), new Bed()];
  expect([await off.at(0), await off.at(9 * DAY_MS)]).toEqual(['', '']);
  expect([await bed.at(900 * DAY_MS), await bed.at(0), await bed.at(DAY_MS)]).toEqual(['', '', '1']);
});

test('the webhook gets scheduled reports, and is tried until it accepts', async () => {
  const received: string[] = [];
  const server = createServer((request, response) => {
    void json(request).then((report) => response.writeHead(received.push((report as Report).id) < 3 ? 500 : 200).end());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const bed = new Bed({ 'report-webhook': `http://127.0.0.1:${(server.address() as AddressInfo).port}/secret` });
  await bed.call('POST /reports');
  for (const hour of [0, 2, 3]) await bed.at(hour * HOUR_MS);
  bed.restart();
  for (const hour of [4, 5]) await bed.at(hour * HOUR_MS);
  expect(received).toEqual(Array<string>(3).fill(bed.store.all(REPORTS)[1].id));
  expect(bed.log).toEqual(['The daily report has failed: the webhook has not accepted it: status 500']);
});

test('an account that is limited to a business makes and sees only reports within it', async () => {
  const bed = withTwoBusinesses();
  const only = ['sales'];
  const whole = await bed.call('POST /reports');
  const ofAds = await bed.call('POST /reports', { input: { host: 'b1' } });
  const ofShop = await bed.call('POST /reports', { input: { cluster: 'shop' } });
  const own = await bed.call('POST /reports', { only });
  expect([whole, ofAds, ofShop, own].map(({ headline }) => headline.clusters)).toEqual([2, 1, 1, 1]);
  expect(await bed.call('GET /reports', { only })).toEqual([own, ofShop]);
  for (const params of [own, ofShop])
    expect(JSON.stringify(await bed.call('GET /reports/{id}', { params, only }))).not.toMatch(/ads|banner|"b1"/);
  const refused = [
    ...[{ business: 'ads' }, { cluster: 'banner' }, { host: 'b1' }].map((input) =>
      bed.call('POST /reports', { input, only }),
    ),
    ...[whole, ofAds].flatMap(({ id }) => [
      bed.call('GET /reports/{id}', { params: { id }, only }),
      bed.call('DELETE /reports/{id}', { params: { id }, only }),
      bed.call('GET /reports/{id}/compare/{older}', { params: { id: own.id, older: id }, only }),
    ]),
  ];
  await Promise.all(refused.map((each) => expect(each).rejects.toMatchObject({ code: 'not-found' })));
  await expect(bed.call('POST /reports', { input: { cluster: 'shop', host: 'b1' } })).rejects.toThrow('same business');
});

test('the oldest reports of a busy account go with their files, and so does a file without a record', async () => {
  const bed = new Bed();
  const kept = await bed.call('POST /reports', { by: 'bob' });
  bed.files.create('/admin/reports/0123456789ab.json').close();
  const made: ReportRecord[] = [];
  while (made.length < REPORTS_OF_A_MAKER_MAX + 2) made.push(await bed.call('POST /reports'));
  await bed.call('DELETE /reports/{id}', { params: made.pop()! });
  expect(bed.store.all(REPORTS)).toEqual([kept, ...made.slice(2)]);
  expect(bed.files.list('/admin/reports')).toEqual([kept, ...made.slice(2)].map(({ id }) => `${id}.json`).sort());
});

test('a damaged file gives a clear error, and its report can be deleted', async () => {
  const bed = new Bed();
  const params = await bed.call('POST /reports');
  bed.files.create(`/admin/reports/${params.id}.json`).close();
  await expect(bed.call('GET /reports/{id}', { params })).rejects.toThrow('is missing, damaged');
  expect(await bed.call('DELETE /reports/{id}', { params })).toEqual(params);
});
