/**
 * The alert rules and the dashboard for a cluster that has no admin. Prometheus scrapes its daemons or its machines, so their
 * samples have only `job`, `instance`, and on a machine `daemon`. The findings of the config servers replace the rules that need more.
 */
import { STATUS_ADVICE } from './advice';
import { dashboardOf, PANELS } from './dashboard';
import { ruleFileOf } from './rule-file';
import { problemRules, RULES, type Rule } from './rules';

const KEPT_RULES =
  /^Slotcache(?:Server(?:Evicting|CpuHigh|SlowCommands|LatencyHigh|ConnectionsHigh)|Proxy(?:Connections|Latency)High|HotKey|ReplicaLagging|KeysDropped|FullResyncs|Config(?:NoLeader|Elections)|Failover|MovesStalled)$/;
const OF_THE_PLATFORM = /\b(?:haproxy_|node_[a-z]+_|slotcache_node_up)/;

const DAEMON_DOWN: Rule = {
  name: 'SlotcacheDaemonDown',
  group: 'failures',
  severity: 'warning',
  expr: 'up{job="slotcache"} == 0 or slotcache_node_up{job="slotcache"} == 0',
  for: '1m',
  summary: `{pod} does not answer Prometheus. ${STATUS_ADVICE}`,
  isCausedByTasks: true,
};

/**
 * Every other critical rule needs a daemon that still answers. Where targets are discovered, they vanish with their machines,
 * and then not even `up` has a sample. So this rule also compares with the last day.
 * @param matchers select the targets of one cluster, with their braces
 */
export function outageRule(matchers: string): Rule {
  const vanished = (metric: string): string =>
    `count by (cluster) (max_over_time(${metric}${matchers}[24h])) unless count by (cluster) (${metric}${matchers})`;
  return {
    name: 'SlotcacheAllDown',
    group: 'failures',
    severity: 'critical',
    expr: [`max by (cluster) (up${matchers}) == 0`, vanished('redis_up'), vanished('slotcache_config_has_leader')].join(
      ' or ',
    ),
    for: '30s',
    summary:
      'No data node or no config server of {cluster} answers Prometheus. Run `slotcache status` to see which still run.',
    isCausedByTasks: false,
  };
}

export const PLAIN_RULES: readonly Rule[] = [
  outageRule('{job="slotcache"}'),
  DAEMON_DOWN,
  ...Object.entries(problemRules([])).map(([name, rule]) => ({
    ...rule,
    name,
    group: 'failures',
    summary: `${rule.summary} ${STATUS_ADVICE}`,
  })),
  ...RULES.filter(({ name }) => KEPT_RULES.test(name)),
].map((rule) => ({
  ...rule,
  expr: relabelled(byNode(rule.expr)),
  summary: rule.summary
    .replaceAll(' --cluster {cluster}', '')
    .replaceAll('{cluster}', '{job}')
    .replaceAll('{pod}', '{instance} {daemon}'),
}));

const PLAIN_PANELS: typeof PANELS = Object.fromEntries(
  Object.entries(PANELS).flatMap(([row, panels]) => {
    const kept = panels
      .filter(([, , , expr]) => !OF_THE_PLATFORM.test(expr))
      .map(
        ([title, unit, legend, expr]) =>
          [title, unit, relabelled(byNode(legend, expr)), relabelled(byNode(expr))] as const,
      );
    return kept.length === 0 ? [] : [[row, kept] as const];
  }),
);

export function plainRuleFile(): string {
  return ruleFileOf(PLAIN_RULES);
}

export function plainDashboard(): object {
  return dashboardOf(PLAIN_PANELS, [{ name: 'cluster', query: 'label_values(slotcache_config_has_leader, job)' }]);
}

/** A data node does not tell its group, so an expression over its metrics goes by the node instead. */
function byNode(text: string, expr = text): string {
  return expr.includes('redis_') ? text.replace(/\bgroup\b/g, 'pod') : text;
}

function relabelled(text: string): string {
  return text
    .replace(/\b(?:business|host), /g, '')
    .replace(/(?<![$\w])cluster\b/g, 'job')
    .replace(/\bpod\b/g, 'instance, daemon');
}
