import { expect, test } from 'vitest';
import { dashboard } from '../../../src/platform/admin/alerts/dashboard';
import { parsePromql } from '../../../src/platform/admin/alerts/promql';
import { RULES, summaryOf, type Rule } from '../../../src/platform/admin/alerts/rules';
import { PLAIN_RULES } from '../../../src/platform/admin/alerts/without-admin';
import { HostGauge } from '../../../src/platform/agent/metrics';
import { groupBy, realWorld } from '../../../src/base';
import {
  CATALOGUE,
  EXTERNAL_METRICS,
  METRICS,
  type Metric,
  type Prefix,
} from '../../../src/parts/prometheus/catalogue';
import { DataNode, serverMetrics, serverSettings } from '../../../src/nodes/server';
import { expectCurrent } from '../../generated';
import { code, markdownTable } from './markdown-table';

const SECTIONS: Record<Prefix, [title: string, introduction: string]> = {
  slotcache_: [
    'Every metrics port',
    'Each port also has the usual `process_…` and `nodejs_…` metrics of prom-client: CPU, memory, garbage collection and\nthe lag of the event loop.',
  ],
  redis_: ['Data node', 'These have the names of redis_exporter, so that its dashboards and alerts work.'],
  slotcache_server_: ['Latency of a data node', 'The quantiles are 0.5, 0.9, 0.99, 0.999, 0.9999 and 1.'],
  slotcache_proxy_: ['Proxy', 'With `workers`, each sample also has the label `worker`.'],
  slotcache_config_: ['Config server', 'Only the leader reports the state of the cluster, so that sums are right.'],
  slotcache_proxy_dualwrite_: ['Mirror', 'cache-mirror reports these, although they are named like those of a proxy.'],
  haproxy_: ['Load balancer', 'The built-in load balancer reports these. HAProxy has the same, and many more.'],
  slotcache_agent_: ['Agent', 'cache-agent serves these at `/metrics` of its `port`.'],
  node_: ['Host', 'cache-agent serves these too. They have the names of node_exporter.'],
  slotcache_node_: [
    'Node under an agent',
    'cache-agent adds these to the metrics of a node at `/probe?node=<id>`, and `slotcache node` to those of each daemon.',
  ],
  slotcache_machine_: ['Machine', '`slotcache node` serves this at port 18389, with the metrics of its daemons.'],
  slotcache_admin_: ['Admin', 'cache-admin serves these at `/api/v1/metrics`, which needs a token.'],
};

function unknownOf(names: readonly string[]): string[] {
  expect(names).not.toEqual([]);
  return names.filter((name) => !METRICS.has(name) && !EXTERNAL_METRICS.some((each) => each === name));
}

test('the alert rules use only metrics that exist', () => {
  expect(unknownOf(RULES.flatMap(({ expr }) => parsePromql(expr).selectors.map(({ name }) => name)))).toEqual([]);
});

test('the dashboard uses only metrics that exist', () => {
  // Its queries go beyond our PromQL. Each word with an underscore is a metric, except for functions and variables.
  expect(unknownOf(JSON.stringify(dashboard()).match(/\b[a-z]+_\w+\b(?! ?\()/g) ?? [])).toEqual([]);
});

test('a data node finds the field of INFO for each metric', () => {
  const names = Array.from(serverMetrics(new DataNode(realWorld(), serverSettings())).samples(), ([name]) => name);
  expect(unknownOf(names)).toEqual([]);
  const missing = Object.entries(CATALOGUE.redis_).filter(
    ([name, { labels }]) => !labels && !names.includes(`redis_${name}`),
  );
  // This node has no append-only file.
  expect(missing.map(([name]) => name)).toEqual(['aof_current_size_bytes', 'aof_delayed_fsync']);
});

test('a host reports only metrics of the catalogue', () => {
  expect(unknownOf(Array.from(new HostGauge(realWorld(), null, '.').samples(), ([name]) => name))).toEqual([]);
});

test('exactly the names that end with _total are counters', () => {
  expect([...METRICS].filter(([name, { type }]) => name.endsWith('_total') !== (type === 'counter'))).toEqual([]);
});

test('docs/reference/metrics.md has every metric', () => {
  const sections = Object.entries(SECTIONS).map(([prefix, [title, introduction]]) => {
    const rows = Object.entries<Metric>(CATALOGUE[prefix as Prefix]).map(([name, { type, unit, labels, help }]) => [
      code(prefix + name),
      type,
      unit,
      labels.replaceAll(' ', ', '),
      help,
    ]);
    return `## ${title}\n\n${introduction}\n\n${markdownTable(['metric', 'type', 'unit', 'labels', 'meaning'], rows)}\n`;
  });
  const page = `# Metrics

Every metric that the daemons offer to Prometheus, for your own dashboards and rules. \`npm run generate\` writes this page.

A data node, proxy, config server or mirror serves \`/metrics\` if its [setting](settings.md) \`metrics-port\` is set. The
[alert rules](alerts.md) use these metrics.

- A **boolean** is 1 or 0. An **info** is always 1, and has its facts in its labels. A **Unix time** is in seconds.
- Only names that end with \`_total\` have the type counter. Some gauges only grow too, such as the buckets of histograms;
  \`rate()\` and \`histogram_quantile()\` work on them.

${sections.join('\n')}`;
  expectCurrent('docs/reference/metrics.md', page);
});

const isIn = (rules: readonly Rule[], { name }: Rule): boolean => rules.some((rule) => rule.name === name);

function ruleText(rule: Rule): string {
  const where = !isIn(RULES, rule)
    ? ' The platform does not need it.'
    : isIn(PLAIN_RULES, rule)
      ? ''
      : ' It is for the platform.';
  const delay = rule.for === '0s' ? 'at once' : `after ${rule.for}`;
  return `### ${rule.name}

${summaryOf(rule, (label) => code(`<${label}>`))}

Severity: **${rule.severity}**. It fires ${delay}.${rule.isCausedByTasks && isIn(RULES, rule) ? ' A running task mutes it.' : ''}${where}

\`\`\`promql
${rule.expr}
\`\`\`
`;
}

test('docs/reference/alerts.md has every rule', () => {
  const sections = Array.from(
    groupBy([...RULES, ...PLAIN_RULES.filter((rule) => !isIn(RULES, rule))], ({ group }) => group),
    ([group, rules]) => `## ${group[0].toUpperCase()}${group.slice(1)}\n\n${rules.map(ruleText).join('\n')}`,
  );
  const page = `# Alerts

What each built-in alert means, and the exact condition under which it fires. \`npm run generate\` writes this page.

cache-admin evaluates these rules over the [metrics](metrics.md). For machines and single daemons, \`slotcache alerts rules\` prints those that are not
marked as for the platform; there two rules cover all problems of \`slotcache status\`. An
alert fires when its condition has held for the given time. A deployment causes some alerts, so cache-admin mutes those while
a task runs on the cluster. \`<pod>\` is the id of a node. [Metrics and alerts](../guides/platform/alerts.md) explains silences and delivery.

${sections.join('\n')}`;
  expectCurrent('docs/reference/alerts.md', page);
});
