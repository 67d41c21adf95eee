/** The alert rules of the chart: those that need only what pods export, limited to one release. */
import { parsePromql } from '../../src/platform/admin/alerts/promql';
import { RULES, type Rule } from '../../src/platform/admin/alerts/rules';

const METRIC_OF_PODS = /^(up$|redis_|process_|slotcache_(server|proxy|config)_)/;
const COMPONENT_OF_PLATFORM = /component="(agent|balancer|mirror)"|slotcache-admin|_dualwrite_/;

export const CHART_RULES: readonly Rule[] = RULES.flatMap((rule) => {
  const alternatives = rule.expr.split(' or ').filter(worksOnPods).map(limitedToRelease);
  if (alternatives.length === 0) return [];
  // No admin mutes these during a rolling update, so they wait until a pod has had time to return.
  const isTooEager = rule.isCausedByTasks && /Down$|NoTolerance$/.test(rule.name);
  return { ...rule, expr: alternatives.join(' or ').replaceAll('business, ', ''), for: isTooEager ? '2m' : rule.for };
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
