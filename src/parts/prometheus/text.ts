/**
 * Writes metrics in the text format of Prometheus.
 */
import { describeMetric, type MetricName } from './catalogue';

/** A name that ends with `_total` is a counter, and any other a gauge. */
export type AnySample = readonly [
  name: string,
  value: number | boolean,
  labels?: Readonly<Record<string, string | number>>,
];

/** A sample of our own programs. Its name must be in the catalogue. */
export type Sample<Name = MetricName> = readonly [name: Name, value: AnySample[1], labels?: NonNullable<AnySample[2]>];

/**
 * The samples of one metric, in the JSON form of prom-client. Workers send it to each other, and may have different
 * versions during an upgrade, so this form must stay.
 */
export interface Family {
  readonly name: string;
  readonly help: string;
  /** prom-client declares a numeric enum here, but gives the name of the type. */
  readonly type: string | number;
  readonly aggregator: string;
  readonly values: { readonly value: number; readonly labels?: object; readonly metricName?: string }[];
}

export function metricsText(samples: Iterable<AnySample>): string {
  return familiesText(familiesOf(samples));
}

export function familiesOf(samples: Iterable<AnySample>, moreLabels: object = {}): Family[] {
  const families = new Map<string, Family>();
  for (const [name, value, labels] of samples) {
    if (!families.has(name)) families.set(name, { name, ...describeMetric(name), aggregator: 'sum', values: [] });
    families.get(name)!.values.push({ value: Number(value), labels: { ...labels, ...moreLabels } });
  }
  return [...families.values()];
}

/** Joins families of one name. Samples with equal labels add up, because a series may appear only once. */
export function familiesText(families: readonly Family[]): string {
  const texts = new Map<string, string>();
  for (const { name, help, type, values } of families) {
    const sums = new Map<string, number>();
    for (const { metricName = name, labels = {}, value } of values) {
      const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(String(text))}"`);
      const series = pairs.length > 0 ? `${metricName}{${pairs.join(',')}}` : metricName;
      sums.set(series, (sums.get(series) ?? 0) + value);
    }
    const before = texts.get(name) ?? `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    texts.set(name, before + Array.from(sums, ([series, sum]) => `${series} ${sum}\n`).join(''));
  }
  return [...texts.values()].join('');
}

function escaped(text: string): string {
  return text.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
}
