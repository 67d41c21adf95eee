/**
 * The rules as a rule file of Prometheus.
 */
import { stringify } from 'yaml';
import { RULES, summaryOf, type Rule } from './rules';

export function ruleFile(): string {
  return ruleFileOf(RULES);
}

export function ruleFileOf(rules: readonly Rule[]): string {
  const groups = [...Map.groupBy(rules, ({ group }) => group)].map(([group, own]) => ({
    name: `slotcache-${group}`,
    rules: own.map((rule) => ({
      alert: rule.name,
      expr: rule.expr,
      for: rule.for,
      labels: { severity: rule.severity },
      annotations: { summary: summaryOf(rule, (label) => `{{ $labels.${label} }}`) },
    })),
  }));
  return stringify({ groups }, { lineWidth: 0 });
}
