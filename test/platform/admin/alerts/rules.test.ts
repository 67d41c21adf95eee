/**
 * The rules and their evaluator. test/platform/daemons/alert-rules.test.ts compares both with Prometheus.
 */
import { beforeAll, describe, expect, test } from 'vitest';
import { Evaluator, type ActiveAlert } from '../../../../src/platform/admin/alerts/evaluator';
import { readExposition } from '../../../../src/platform/admin/alerts/exposition';
import { parsePromql } from '../../../../src/platform/admin/alerts/promql';
import { RULES, summaryOf } from '../../../../src/platform/admin/alerts/rules';
import { SERIES_MAX, SeriesStore } from '../../../../src/platform/admin/alerts/series';
import { PLAIN_RULES } from '../../../../src/platform/admin/alerts/without-admin';
import { metricsText } from '../../../../src/parts/prometheus';
import { calmAndTrouble, JUDGED, readingsAt, STEP_SECONDS, STEPS, TROUBLE } from './scenarios';

describe('in its scenario', () => {
  const rounds: ActiveAlert[][] = [];
  beforeAll(() => {
    const [evaluator, series] = [new Evaluator([], 0), calmAndTrouble()];
    for (let step = 0, atMs = 0; step < STEPS; step++, atMs += STEP_SECONDS * 1000)
      rounds.push(evaluator.step(readingsAt(series, step), atMs, atMs).filter(({ isFiring }) => isFiring));
  });

  test.each(Object.keys(JUDGED))('%s raises its alert and no other', (cluster) => {
    const firing = rounds.map((alerts) => alerts.filter(({ labels }) => labels['cluster'] === cluster));
    expect(firing.map(({ length }) => length).join('')).toMatch(new RegExp(`^0{${TROUBLE.from},}1+0+$`));
    const [{ labels, rule }] = firing.flat();
    expect(`${rule.name}Judged`).toBe(`Slotcache${cluster}`);
    expect(summaryOf(rule, (label) => labels[label] ?? 'MISSING')).not.toContain('MISSING');
  });

  test.each(RULES)('$name is silent, fires once, and ends', (rule) => {
    // The end of a surge is a drop too.
    const isOwn = (alert: ActiveAlert): boolean =>
      alert.rule === rule &&
      !(alert.labels['cluster'] in JUDGED) &&
      !(rule.name === 'SlotcacheTrafficDrop' && alert.labels['cluster'] === 'TrafficSurge');
    const firing = rounds.map((alerts) => alerts.filter(isOwn));
    expect(firing.map(({ length }) => length).join('')).toMatch(new RegExp(`^0{${TROUBLE.from},}1+0+$`));
    expect(summaryOf(rule, (label) => firing.flat()[0].labels[label] ?? 'MISSING')).not.toContain('MISSING');
  });
});

test.each([
  '',
  '1',
  'a b',
  'a +',
  '-a',
  'a >= 1',
  'a > bool 1',
  'a unless 1',
  'a and 1',
  'a[5m]',
  'a offset 5m',
  'rate(a)',
  'rate(a[5d])',
  'abs(a)',
  'sum(a)',
  'sum without (b) (a)',
  'a{b!="c"}',
  'a{b=~"c.*"}',
  'a{b="\\n"}',
  'a / ignoring (b) c',
  'a / on (b) group_left (c) d',
  'a / on (b) group_right () d',
  'a > 5m',
  'a # comment',
])('the parser refuses %j', (text) => {
  expect(() => parsePromql(text)).toThrow(/unsupported PromQL|no duration/);
});

test.each(PLAIN_RULES)('$name for a cluster without an admin is valid', ({ expr }) => {
  expect(parsePromql(expr).selectors).not.toEqual([]);
});

test('a rule with ambiguous series fails, and keeps its alerts', () => {
  const evaluator = new Evaluator([], 0);
  const offset = (zone: string) => ({ name: 'redis_master_repl_offset', labels: { pod: 'a', zone }, value: 1e9 });
  const acked = { name: 'redis_connected_slave_offset_bytes', labels: { pod: 'a' }, value: 0 };
  expect(evaluator.step([offset('x'), acked], 0, 0)).toHaveLength(1);
  expect(evaluator.step([offset('x'), offset('y'), acked], 1000, 0)).toHaveLength(1);
  expect([...evaluator.failures.keys()]).toEqual(['SlotcacheReplicaLagging']);
});

test('the store keeps only selected series, for only their range, and only so many', () => {
  const store = new SeriesStore(parsePromql('rate(a{b="c"}[1m])').selectors);
  const reading = (name: string, b: string, n = 0) => ({ name, labels: { b, n: `${n}` }, value: 1 });
  store.addRound([reading('a', 'c'), reading('a', 'd'), reading('e', 'c')], 0);
  expect(store.size).toBe(1);
  store.addRound([], 60_001);
  expect(store.size).toBe(0);
  store.size = SERIES_MAX - 1;
  store.addRound([reading('a', 'c', 1), reading('a', 'c', 2)], 70_000);
  expect([store.size, store.dropped]).toEqual([SERIES_MAX, 1]);
});

describe('the text format', () => {
  const read = (text: string) => readExposition(text, { host: 'h' }, (name) => name === 'a');

  test('keeps any text in a label, and renames a label that the target has', () => {
    const key = 'x"} 1\na{y="\\n\\\r\u2028é';
    expect(read(metricsText([['a', 2, { key, host: 'own' }]]))).toEqual([
      { name: 'a', value: 2, labels: { key, exported_host: 'own', host: 'h' } },
    ]);
  });

  test('has special values and timestamps', () => {
    const values = read('# a 7\nb broken\na +Inf\na -Inf\na Nan\na{b="c",} 1e3 17\n')!.map(({ value }) => value);
    expect(values).toEqual([Infinity, -Infinity, NaN, 1000]);
  });

  test.each(['a', 'a x', 'a{b="c} 1', 'a{b} 1', `a{b="${'c'.repeat(2000)}"} 1`, 'a 1\n'.repeat(50_001)])(
    'is refused if it is malformed or too large (%#)',
    (text) => expect(read(text)).toBeNull(),
  );
});
