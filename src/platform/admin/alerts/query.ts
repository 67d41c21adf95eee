/**
 * Computes the current value of a PromQL expression, as Prometheus does. The elements have no metric name: alerts and
 * the matching of two sides ignore it.
 */
import { groupBy, sum } from '../../../base';
import type { Aggregation, Binary, Expression, Operator, RangeFunction } from './promql';
import { keyOf, labelsOf, type Element, type Series, type SeriesStore } from './series';

const AGGREGATE: Readonly<Record<Aggregation, (values: number[]) => number>> = {
  sum,
  min: (values) => values.reduce((a, b) => (b < a || Number.isNaN(a) ? b : a)),
  max: (values) => values.reduce((a, b) => (b > a || Number.isNaN(a) ? b : a)),
  avg: (values) => sum(values) / values.length,
  count: (values) => values.length,
};

/** A comparison keeps or removes an element, and leaves its value. */
const OPERATE: Readonly<
  Record<Exclude<Operator, 'and' | 'or' | 'unless'>, (a: number, b: number) => number | boolean>
> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '<': (a, b) => a < b,
  '>': (a, b) => a > b,
  '==': (a, b) => a === b,
};

/** @throws Error if an element has several partners where one is needed */
export function query(expression: Expression, store: SeriesStore, wallMs: number): Element[] {
  const valueOf = (node: Expression): Element[] | number => {
    switch (node.kind) {
      case 'number':
        return node.value;
      case 'time':
        return wallMs / 1000;
      case 'instant':
        return store.select(node.selector).found.map(({ labels, values }) => ({ labels, value: values[0] }));
      case 'range': {
        const { found, endMs } = store.select(node.selector);
        return found.flatMap((series) => overRange(node.does, series, node.selector.rangeMs, endMs));
      }
      case 'aggregate':
        return [...groupsOf(valueOf(node.of) as Element[], node.by)].map(([key, group]) => ({
          labels: labelsOf(key),
          value: AGGREGATE[node.does](group.map(({ value }) => value)),
        }));
      case 'by-instance':
        return (valueOf(node.of) as Element[]).map(({ labels, value }) => ({
          labels: { ...labels, instance: (labels['node'] ?? '').split('/')[0] },
          value,
        }));
      case 'binary':
        return combine(node, valueOf(node.left), valueOf(node.right));
    }
  };
  return valueOf(expression) as Element[];
}

function overRange(does: RangeFunction, series: Series, rangeMs: number, endMs: number): Element[] {
  const { labels, values } = series;
  if (does === 'max_over_time') return [{ labels, value: AGGREGATE.max(values) }];
  if (does === 'changes')
    return [{ labels, value: values.slice(1).filter((value, i) => !Object.is(value, values[i])).length }];
  if (values.length < 2) return [];
  const increase = increaseOf(series, endMs - rangeMs, endMs);
  return [{ labels, value: does === 'rate' ? increase / (rangeMs / 1000) : increase }];
}

/**
 * A counter that falls has restarted at 0. The increase is extended to each end of the range if the series reaches about
 * that far, else by half a step; and never to before the time at which the counter was 0.
 */
function increaseOf({ timesMs, values }: Series, startMs: number, endMs: number): number {
  const increase = sum(values.slice(1).map((value, i) => (value < values[i] ? value : value - values[i])));
  const sampledMs = timesMs.at(-1)! - timesMs[0];
  const stepMs = sampledMs / (values.length - 1);
  const extension = (gapMs: number): number => (gapMs < 1.1 * stepMs ? gapMs : stepMs / 2);
  const sinceZeroMs = increase > 0 && values[0] >= 0 ? (sampledMs * values[0]) / increase : Infinity;
  const beforeMs = extension(Math.min(timesMs[0] - startMs, sinceZeroMs));
  return (increase * (beforeMs + sampledMs + extension(endMs - timesMs.at(-1)!))) / sampledMs;
}

function combine(
  { operator, on, isGroupLeft }: Binary,
  left: Element[] | number,
  right: Element[] | number,
): Element[] {
  const signature = ({ labels }: Element): string => keyOf(labels, on ?? undefined);
  if (operator === 'and' || operator === 'or' || operator === 'unless') {
    const [first, second] = [left, right] as Element[][];
    const known = new Set((operator === 'or' ? first : second).map(signature));
    if (operator !== 'or') return first.filter((each) => known.has(signature(each)) === (operator === 'and'));
    return [...first, ...second.filter((each) => !known.has(signature(each)))];
  }
  const apply = (element: Element, a: number, b: number): Element[] => {
    const result = OPERATE[operator](a, b);
    return result === false ? [] : [result === true ? element : { labels: element.labels, value: result }];
  };
  if (typeof left === 'number') return (right as Element[]).flatMap((each) => apply(each, left, each.value));
  if (typeof right === 'number') return left.flatMap((each) => apply(each, each.value, right));
  const partners = groupsOf(right, on);
  return [...groupsOf(left, on)].flatMap(([key, group]) => {
    const [partner, ...others] = partners.get(key) ?? [];
    if (partner === undefined) return [];
    if (others.length > 0 || (group.length > 1 && !isGroupLeft)) throw new Error(`several series match ${key}`);
    return group.flatMap(({ labels, value }) =>
      apply({ labels: isGroupLeft ? labels : labelsOf(key), value }, value, partner.value),
    );
  });
}

function groupsOf(elements: readonly Element[], names: readonly string[] | null): Map<string, Element[]> {
  return groupBy(elements, ({ labels }) => keyOf(labels, names ?? undefined));
}
