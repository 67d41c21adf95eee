/**
 * The list of what needs attention.
 */
import { expect, test } from 'vitest';
import { concernsOf, type Fleet } from '../../../console/core/attention';
import { slotCount, slotsText } from '../../../console/core/slots';

const alert = (summary: string, labels: object, more = {}) => ({
  summary,
  labels: { severity: 'warning', ...labels },
  state: 'firing',
  mutedBy: '',
  firedAtMs: 5,
  ...more,
});
const healthy = (name: string) => ({
  name,
  band: 'healthy',
  score: 100,
  lost: [],
  riskySinceMs: 0,
  recovery: [],
  weaknesses: [],
  now: {},
});
const concerns = (fleet: object) =>
  concernsOf({ tasks: [], hosts: [], alerts: [], health: [healthy('orders')], ...fleet } as unknown as Fleet);

test('pending, muted and informing alerts need no attention', () => {
  const alerts = [
    alert('a', {}, { state: 'pending' }),
    alert('b', {}, { mutedBy: 'silence 1' }),
    alert('c', { severity: 'info' }),
  ];
  expect(concerns({ alerts })).toEqual([]);
});

test('the alerts of a cluster are one entry, led by the worst, with its time', () => {
  const alerts = [
    alert('memory is high', { cluster: 'orders' }, { firedAtMs: 2 }),
    alert('no master', { cluster: 'orders', severity: 'critical' }),
  ];
  expect(concerns({ alerts })).toMatchObject([
    { severity: 'critical', title: 'orders: no master', details: ['memory is high.'], sinceMs: 5 },
  ]);
});

test('a lost host stands for its alerts, and comes before warnings', () => {
  const hosts = [{ name: 'a1', state: 'lost', nodes: [{ cluster: 'orders' }] }];
  const alerts = [alert('disk of b1', { host: 'b1' }), alert('server down', { host: 'a1', cluster: 'orders' })];
  const health = [healthy('orders')];
  expect(concerns({ hosts, alerts, health }).map(({ link }) => link[1])).toEqual(['#/hosts/a1', '#/hosts/b1']);
});

test('a risky cluster names its largest loss and the advice', () => {
  const lost = [{ detail: 'group 2 has no replica', advice: 'Restart it.', sinceMs: 30 }];
  const health = [
    {
      ...healthy('orders'),
      recovery: ['a failover has succeeded'],
      band: 'risk',
      score: 60,
      lost,
      riskySinceMs: 9,
      now: { requests: 1200, errors: 0 },
    },
  ];
  expect(concerns({ health })).toMatchObject([
    {
      title: 'orders: group 2 has no replica',
      details: ['A failover has succeeded. Its proxies get 1,200 requests a second, and none fail.', 'Restart it.'],
      sinceMs: 30,
    },
  ]);
});

test('a cluster that has recovered is not blamed for a small loss', () => {
  const health = [{ ...healthy('orders'), lost: [{ detail: 'slow', advice: 'Look.' }], riskySinceMs: 9 }];
  expect(concerns({ health })).toMatchObject([{ title: 'orders was at risk, and is recovering', details: [] }]);
});

test('a healthy cluster without a backup needs attention', () => {
  const health = [{ ...healthy('orders'), weaknesses: ['it has no backup'] }];
  expect(concerns({ health })).toMatchObject([{ severity: 'warning', details: ['It has no backup.'] }]);
});

test('slots are written and counted as cachectl writes them', () => {
  expect(slotsText([0, 1, 2, 7, 9, 10])).toBe('0-2,7,9-10');
  expect(slotCount('0-2,7,9-10')).toBe(6);
});
