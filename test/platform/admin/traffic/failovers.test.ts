/**
 * The report on a change of master as phases on one time axis.
 */
import { expect, test } from 'vitest';
import { failoverOf } from '../../../../src/platform/admin/traffic/failovers';
import type { FailoverReportRow } from '../../../../src/nodes/config';

const NODES = { withIds: (text: string) => text.replace('10.0.0.1:7001', 'old').replace('10.0.0.2:7001', 'new') };

/** As an older release writes it: without candidates. */
const REPORT: FailoverReportRow = {
  group: 2,
  kind: 'automatic',
  epoch: 5,
  'former-master': '10.0.0.1:7001',
  target: '',
  reason: '10.0.0.1:7001 is down',
  votes: [],
  'began-at-ms': 10_000,
  'detected-after-ms': 1000,
  outcome: 'promoted',
  attested: 'no',
  'new-master': '10.0.0.2:7001',
  'ended-at-ms': 10_530,
  'bytes-lost-at-least': 7,
  'bytes-lost-at-most': -1,
  phases: [
    { phase: 'fencing', ms: 500 },
    { phase: 'asking', ms: 4 },
    { phase: 'promoting', ms: 6 },
  ],
  offsets: ['10.0.0.2:7001 200', '10.0.0.3:7001 150'],
};

function lanesOf(changes: Partial<FailoverReportRow>): string[] {
  const { phases } = failoverOf({ ...REPORT, ...changes }, NODES);
  return phases.map(({ actor, endMs, name, startMs }) => `${startMs}-${endMs} ${name}: ${actor}`);
}

test('an automatic failover begins with the last answer of the old master', () => {
  expect(failoverOf(REPORT, NODES)).toMatchObject({
    id: '2-5',
    reason: 'old is down',
    from: 'old',
    to: 'new',
    beganAtMs: 9000,
    totalMs: 1530,
    lostBytes: null,
    lostBytesMin: 7,
    candidates: [
      { node: 'new', offset: 200, priority: null, isChosen: true },
      { node: '10.0.0.3:7001', offset: 150, priority: null, isChosen: false, why: '' },
    ],
  });
  expect(lanesOf({})).toEqual([
    '0-1000 detecting: old master',
    '1000-1020 deciding: config servers',
    '1020-1520 fencing: old master',
    '1520-1524 asking: config servers',
    '1524-1530 promoting: new master',
  ]);
});

test('a planned switch is fenced by the proxies, and an unknown phase is kept', () => {
  expect(lanesOf({ kind: 'planned', phases: [REPORT.phases[0], { phase: 'newer', ms: 10 }] })).toEqual([
    '0-20 deciding: config servers',
    '20-520 fencing: proxies',
    '520-530 newer: config servers',
  ]);
});

test('an abandoned change has its whole time, and a clock that was set back gives no negative time', () => {
  expect(lanesOf({ kind: 'forced', outcome: 'abandoned', phases: [] })).toEqual(['0-530 trying: config servers']);
  expect(lanesOf({ 'ended-at-ms': 0 })[1]).toBe('1000-1000 deciding: config servers');
});

test('each verdict becomes a sentence', () => {
  const candidates = [
    { member: '10.0.0.2:7001', offset: 200, priority: 100, verdict: 'chosen' },
    { member: 'a:1', offset: -1, priority: -1, verdict: 'silent' },
    { member: 'b:1', offset: 1, priority: 0, verdict: 'of a newer release' },
  ];
  expect(failoverOf({ ...REPORT, candidates }, NODES).candidates).toEqual([
    { node: 'new', offset: 200, priority: 100, isChosen: true, why: 'It was the best candidate.' },
    { node: 'a:1', offset: null, priority: null, isChosen: false, why: 'It did not answer in time.' },
    { node: 'b:1', offset: 1, priority: 0, isChosen: false, why: '' },
  ]);
});
