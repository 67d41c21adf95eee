/** The alert rules and the dashboard of the chart: those that need only what pods export, limited to one release. */
import { dashboardOf, PANELS } from '../../src/platform/admin/alerts/dashboard';
import { parsePromql } from '../../src/platform/admin/alerts/promql';
import { RULES, type Rule } from '../../src/platform/admin/alerts/rules';
import { outageRule } from '../../src/platform/admin/alerts/without-admin';

const METRIC_OF_PODS = /^(up$|redis_|process_|slotcache_(server|proxy|config)_)/;
const COMPONENT_OF_PLATFORM = /component="(agent|balancer|mirror)"|slotcache-admin|_dualwrite_|label_replace/;
/** The `instance` of a pod is not the address that findings name, so its rules are those for a cluster without findings. */
const WITH_FINDINGS = /^.* or \((.*)\) unless on \(cluster\) slotcache_config_problems\)?/;
/** An `or` that is not within the innermost parentheses. */
const ALTERNATIVES = / or (?![^(]*\))/;

/** The platform places its nodes itself, but Kubernetes only prefers to spread them. */
const ON_ONE_MACHINE: Rule = {
  name: 'SlotcacheGroupOnOneMachine',
  group: RULES.find(({ name }) => name === 'SlotcacheServerDown')!.group,
  severity: 'warning',
  expr: 'max by (cluster, group) (sum by (cluster, group, host) (redis_up) > 1) == sum by (cluster, group) (redis_up)',
  for: '15m',
  summary:
    'All pods of group {{ $labels.group }} of {{ $labels.cluster }} are on one machine; delete one, or set spread.hosts=required',
  isCausedByTasks: false,
};

const PANELS_OF_PODS = Object.entries(PANELS)
  .map(
    ([row, panels]) =>
      [row, panels.filter(([, , , expr]) => !/\b(node_|haproxy_|slotcache_node_)/.test(expr))] as const,
  )
  .filter(([, panels]) => panels.length > 0);

/** The chart replaces `$cluster`. */
export const CHART_DASHBOARD = dashboardOf(Object.fromEntries(PANELS_OF_PODS), []);

export const CHART_RULES: readonly Rule[] = [...RULES, outageRule(''), ON_ONE_MACHINE].flatMap((rule) => {
  const alternatives = rule.expr
    .replace(WITH_FINDINGS, '$1')
    .split(ALTERNATIVES)
    .filter(worksOnPods)
    .map(limitedToRelease);
  if (alternatives.length === 0) return [];
  // No admin mutes these during a rolling update, so they wait until a pod has had time to return.
  const isTooEager = rule.isCausedByTasks && /Down$|NoTolerance$/.test(rule.name);
  // No admin knows the cluster, so the commands run in one of its pods.
  const summary = rule.summary
    .replaceAll(' --cluster {cluster}', '')
    .replace('slotcache clusters log {cluster}', 'kubectl logs');
  return {
    ...rule,
    summary,
    expr: alternatives.join(' or ').replaceAll('business, ', ''),
    for: isTooEager ? '2m' : rule.for,
  };
});

function metricsOf(expression: string): string[] {
  return parsePromql(expression).selectors.map(({ name }) => name);
}

function worksOnPods(expression: string): boolean {
  return !COMPONENT_OF_PLATFORM.test(expression) && metricsOf(expression).every((name) => METRIC_OF_PODS.test(name));
}

/** The chart replaces `$CLUSTER`. */
function limitedToRelease(expression: string): string {
  const selector = new RegExp(`\\b(${metricsOf(expression).join('|')})\\b(?:\\{(.*?)\\})?`, 'g');
  return expression.replace(
    selector,
    (_, name: string, matchers?: string) => `${name}{cluster="$CLUSTER"${matchers ? `, ${matchers}` : ''}}`,
  );
}
