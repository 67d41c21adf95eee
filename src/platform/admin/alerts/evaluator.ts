/**
 * Evaluator: decides from rounds of readings which alerts are pending and which fire. It has no clock and does no I/O.
 *
 * After a restart of the admin the series are empty. So an alert that fired before keeps firing until its rule is true
 * again, or until there are enough readings to know that it is false.
 */
import { durationMs, parsePromql, type Labels } from './promql';
import { query } from './query';
import { RULES, type Rule } from './rules';
import { keyOf, lookbackMsOf, SeriesStore, type Element, type Reading } from './series';

export interface ActiveAlert extends Element {
  /** The labels include `alertname` and `severity`. */
  readonly labels: Labels;
  readonly rule: Rule;
  readonly isFiring: boolean;
  /** The monotonic time since which its rule is true. */
  readonly sinceMs: number;
  /** An alert from before a restart does not end before this time. */
  readonly heldUntilMs?: number;
}

/** After a start, the admin needs 30 s to find that a host is lost. */
const RESTART_GRACE_MS = 45_000;

export class Evaluator {
  readonly series: SeriesStore;
  /** Why each rule failed that could not be evaluated in the last round. Its alerts stay as they were. */
  readonly failures = new Map<string, string>();
  private readonly rules = RULES.map((rule) => ({
    rule,
    ...parsePromql(rule.expr),
    active: new Map<string, ActiveAlert>(),
  }));

  /** @param restored the alerts that fired when the admin ended */
  constructor(restored: readonly Element[], nowMs: number) {
    this.series = new SeriesStore(this.rules.flatMap(({ selectors }) => selectors));
    for (const { rule, selectors, active } of this.rules) {
      const heldUntilMs = nowMs + RESTART_GRACE_MS + lookbackMsOf(selectors);
      for (const { labels, value } of restored.filter((each) => each.labels['alertname'] === rule.name))
        active.set(keyOf(labels), { rule, labels, value, isFiring: true, sinceMs: -Infinity, heldUntilMs });
    }
  }

  /** `nowMs` is on the monotonic clock. */
  step(readings: Iterable<Reading>, nowMs: number, wallMs: number): ActiveAlert[] {
    this.series.addRound(readings, nowMs);
    this.failures.clear();
    for (const entry of this.rules) {
      try {
        entry.active = advance(entry.rule, entry.active, query(entry.expression, this.series, wallMs), nowMs);
      } catch (error) {
        this.failures.set(entry.rule.name, (error as Error).message);
      }
    }
    return this.rules.flatMap(({ active }) => [...active.values()]);
  }
}

function advance(
  rule: Rule,
  before: ReadonlyMap<string, ActiveAlert>,
  elements: readonly Element[],
  nowMs: number,
): Map<string, ActiveAlert> {
  const active = new Map([...before].filter(([, { heldUntilMs = -Infinity }]) => nowMs < heldUntilMs));
  for (const element of elements) {
    const labels = { ...element.labels, alertname: rule.name, severity: rule.severity };
    const key = keyOf(labels);
    const sinceMs = before.get(key)?.sinceMs ?? nowMs;
    active.set(key, { rule, labels, value: element.value, sinceMs, isFiring: nowMs - sinceMs >= durationMs(rule.for) });
  }
  return active;
}
