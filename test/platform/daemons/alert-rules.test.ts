/**
 * The built-in evaluator and Prometheus agree. What the evaluator finds at each step becomes the expectation of a test
 * that promtool runs on the same series.
 */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { PANELS } from '../../../src/platform/admin/alerts/dashboard';
import { Evaluator } from '../../../src/platform/admin/alerts/evaluator';
import type { Labels } from '../../../src/platform/admin/alerts/promql';
import { ruleFile } from '../../../src/platform/admin/alerts/rule-file';
import { RULES, summaryOf } from '../../../src/platform/admin/alerts/rules';
import { keyOf, labelsOf } from '../../../src/platform/admin/alerts/series';
import { plainRuleFile } from '../../../src/platform/admin/alerts/without-admin';
import { makeFolder } from '../../harness/folder';
import { calmAndTrouble, disturbed, readingsAt, STEP_SECONDS, STEPS, type TestSeries } from '../admin/alerts/scenarios';
import { hasProgram } from '../../harness/daemon';

const directory = makeFolder();

/** JSON is YAML too. */
function promtool(verb: 'check' | 'test', contents: string | object) {
  writeFileSync(join(directory, 'rules.yml'), ruleFile());
  writeFileSync(join(directory, 'input.yml'), typeof contents === 'string' ? contents : JSON.stringify(contents));
  const options = { cwd: directory, encoding: 'utf8', maxBuffer: 2 ** 28 } as const;
  const { status, stdout, stderr } = spawnSync('promtool', [verb, 'rules', 'input.yml'], options);
  return { status, text: (stdout + stderr).slice(0, 3000) };
}

function selector(name: string, labels: Labels): string {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}=${JSON.stringify(value)}`);
  return `${name}{${pairs.join()}}`;
}

function testOf(series: readonly TestSeries[]) {
  const evaluator = new Evaluator([], 0);
  const [expressions, alertTests]: object[][] = [[], []];
  for (let step = 0; step < STEPS; step++) {
    const [atMs, time] = [step * STEP_SECONDS * 1000, `${step * STEP_SECONDS}s`];
    const alerts = evaluator.step(readingsAt(series, step), atMs, atMs);
    expect([...evaluator.failures]).toEqual([]);
    const states = alerts.map(({ labels, isFiring }) => ({ ...labels, alertstate: isFiring ? 'firing' : 'pending' }));
    const samples = states.map((labels) => ({ labels: selector('ALERTS', labels), value: 1 }));
    expressions.push({ expr: 'ALERTS', eval_time: time, exp_samples: samples });
    if (step % 5 !== 0) continue;
    for (const rule of RULES) {
      const own = alerts.filter((alert) => alert.rule === rule);
      // promtool compares values exactly, so they are rounded.
      const values = own.map(({ labels, value }) => ({
        labels: selector('', labelsOf(keyOf({ ...labels, alertname: '', severity: '' }))),
        value: Math.round(value * 9973),
      }));
      expressions.push({ expr: `round((${rule.expr}) * 9973)`, eval_time: time, exp_samples: values });
      const firing = own.filter(({ isFiring }) => isFiring).map(({ labels }) => labels);
      alertTests.push({
        eval_time: time,
        alertname: rule.name,
        exp_alerts: firing.map((labels) => ({
          exp_labels: labels,
          exp_annotations: { summary: summaryOf(rule, (label) => labels[label]) },
        })),
      });
    }
  }
  const interval = `${STEP_SECONDS}s`;
  const input = series.map(({ name, labels, values }) => ({
    series: selector(name, labels),
    // Prometheus marks a series as stale at the first scrape that lacks it.
    values: values.map((value, step) => value ?? (step > 0 && values[step - 1] !== null ? 'stale' : '_')).join(' '),
  }));
  const tests = [{ interval, input_series: input, promql_expr_test: expressions, alert_rule_test: alertTests }];
  return { rule_files: ['rules.yml'], evaluation_interval: interval, tests };
}

describe.skipIf(!hasProgram('promtool'))('promtool', () => {
  test('accepts the rule file', () => {
    expect(promtool('check', ruleFile())).toEqual({
      status: 0,
      text: expect.stringContaining(`${RULES.length} rules found`),
    });
  });

  test('accepts the queries of the dashboard', () => {
    const panels = Object.values(PANELS).flat();
    const rules = panels.map(([, , , expr], i) => ({
      record: `p${i}`,
      expr: expr.replaceAll('$__rate_interval', '1m'),
    }));
    expect(promtool('check', { groups: [{ name: 'panels', rules }] })).toMatchObject({ status: 0 });
  });

  test.each([
    ['the scenarios', calmAndTrouble()],
    ['the scenarios with resets and gaps', disturbed(1)],
    ['the scenarios with other resets and gaps', disturbed(2)],
  ])('finds the same labels, states, times, values and summaries in %s', (_, series) => {
    const { status, text } = promtool('test', testOf(series));
    expect(status, text).toBe(0);
  });

  test.each([
    ['stop answering', '1x9 0x20', 1],
    ['vanish from the discovery', '1x9 stale', 1],
    ['stay', '1x30', 0],
  ])('pages for a cluster without an admin if all its machines %s', (_, up, count) => {
    const daemons = count === 0 ? '1x30' : '1x9 stale';
    const series = ['a', 'b', 'c'].flatMap((instance) =>
      Object.entries({ up, redis_up: daemons, slotcache_config_has_leader: daemons }).map(([name, values]) => ({
        series: selector(name, { job: 'slotcache', instance }),
        // The first machine is lost early, which alone pages nobody.
        values: instance === 'a' ? (name === 'up' ? '1 0x29' : '1 stale') : values,
      })),
    );
    const pages = (time: string, value: number) => ({
      expr: 'count(ALERTS{severity="critical",alertstate="firing"}) or vector(0)',
      eval_time: time,
      exp_samples: [{ labels: '{}', value }],
    });
    writeFileSync(join(directory, 'plain.yml'), plainRuleFile());
    const tests = [{ interval: '15s', input_series: series, promql_expr_test: [pages('2m', 0), pages('4m', count)] }];
    expect(promtool('test', { rule_files: ['plain.yml'], evaluation_interval: '15s', tests })).toMatchObject({
      status: 0,
    });
  });

  test('notices a difference', () => {
    const file = testOf(calmAndTrouble());
    const input = file.tests[0].input_series.find(({ series }) => series.startsWith('redis_master_link_up'))!;
    input.values = input.values.replace('1 0', '1 1');
    expect(promtool('test', file)).toMatchObject({ status: 1 });
  });
});
