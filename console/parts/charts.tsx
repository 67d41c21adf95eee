/**
 * Charts: a grid of charts from the stored series of a cluster or host, over the time range of the address.
 */
import { useEffect } from 'preact/hooks';
import type { Lines, Metric } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import type { Unit } from '../../src/parts/documents';
import { IS_SINGLE } from '../core/mode';
import { SELDOM_MS, useResource } from '../core/resources';
import { choiceParam, param, setParam } from '../core/router';
import { HOUR_MS } from '../core/series';
import { nowMs, shortTime } from '../core/time';
import { byName, distinct, shortNode } from '../core/words';
import { Chart, cursorMs, type Curve, type Mark } from './chart';
import { Choices } from './layout';
import { groupColor } from './meters';
import { Loaded } from './states';
import { Table } from './table';

export interface ChartSpec {
  readonly title: string;
  readonly note: string;
  readonly unit: Unit;
  /** With the name of each line. For several subjects only the first metric is drawn. */
  readonly metrics: Readonly<Partial<Record<Metric, string>>>;
  readonly isLogarithmic?: boolean;
  readonly top?: number;
}

interface Props {
  owner: { cluster: string } | { host: string };
  charts: readonly ChartSpec[];
  /** A line for each of these, instead of one for the owner. */
  by?: 'group' | 'proxy' | 'server' | undefined;
  /** Of them, only this one. */
  only?: string;
  marks?: readonly Mark[];
  isSmall?: boolean;
}

const RANGES_MS = {
  '5m': HOUR_MS / 12,
  '15m': HOUR_MS / 4,
  '1h': HOUR_MS,
  '6h': 6 * HOUR_MS,
  '24h': 24 * HOUR_MS,
  '7d': 168 * HOUR_MS,
  '90d': 2160 * HOUR_MS,
};
const RANGES = (Object.keys(RANGES_MS) as (keyof typeof RANGES_MS)[]).slice(...(IS_SINGLE ? [0, 4] : [1]));
/** More lines cannot be told apart. Those with the highest peaks are drawn. */
const CURVES_MAX = 8;
const STEPS_MIN = 30;

export function RangeChoices() {
  return (
    <Choices
      label="Time range"
      name="range"
      of={Object.fromEntries(RANGES.map((name) => [name, name.replace(/\d+/, '$& ').replace('m', 'min')]))}
    />
  );
}

export function Charts({ by, charts, isSmall = false, marks = [], only, owner }: Props) {
  const isSplit = by !== undefined && only === undefined;
  const metrics = distinct(charts.flatMap((chart) => metricsOf(chart).slice(0, isSplit ? 1 : undefined)));
  const query = {
    metrics: metrics.join(),
    rangeMs: RANGES_MS[choiceParam('range', RANGES)],
    points: 240,
  };
  const series = useResource(
    'host' in owner
      ? api('GET /hosts/{host}/series', { ...owner, ...query })
      : api('GET /clusters/{cluster}/series', { ...owner, ...query, by }),
    SELDOM_MS,
  );
  useEffect(() => () => void (cursorMs.value = null), []);
  return (
    <Loaded of={series}>
      {(all) => {
        const lines = sinceFirstValue(all);
        const drawn = charts.map((chart) => ({
          ...chart,
          curves: isSplit ? curvesOfSubjects(chart, lines) : curvesOfMetrics(chart, lines, only),
        }));
        const shownMarks = marks.filter(({ atMs }) => atMs >= lines.startMs);
        return (
          <div class="stack">
            {!isSmall && <CursorControl lines={lines} />}
            {shownMarks.length > 0 && (
              <p class="muted">
                Dashed lines:{' '}
                {shownMarks
                  .slice(-8)
                  .map(({ atMs, text }) => `${shortTime(atMs)} ${text}`)
                  .join(' · ')}
              </p>
            )}
            {param('view') === 'table' && !isSmall ? (
              <ValueTable charts={drawn} lines={lines} />
            ) : (
              <div class={isSmall ? 'charts small' : 'charts'}>
                {drawn.map((chart) => (
                  <Chart key={chart.title} {...chart} startMs={lines.startMs} stepMs={lines.stepMs} marks={marks} />
                ))}
              </div>
            )}
          </div>
        );
      }}
    </Loaded>
  );
}

/** So that a young cluster does not have all its lines at the right edge. */
function sinceFirstValue({ lines, startMs, stepMs }: Lines): Lines {
  const firsts = lines.map(({ values }) =>
    Math.min(values.length - STEPS_MIN, values.findIndex((value) => value !== null) >>> 0),
  );
  const cut = lines.length === 0 ? 0 : Math.max(0, Math.min(...firsts));
  return {
    startMs: startMs + cut * stepMs,
    stepMs,
    lines: lines.map((line) => ({ ...line, values: line.values.slice(cut) })),
  };
}

function metricsOf({ metrics }: ChartSpec): Metric[] {
  return Object.keys(metrics) as Metric[];
}

function curvesOfMetrics(chart: ChartSpec, { lines }: Lines, only: string | undefined): Curve[] {
  return metricsOf(chart).flatMap((metric, i) => {
    const line = lines.find((each) => each.metric === metric && (only ?? each.subject) === each.subject);
    const color = chart.isLogarithmic ? `var(--${metric})` : i === 0 ? 'var(--accent)' : 'var(--line)';
    return line === undefined ? [] : [{ name: chart.metrics[metric]!, color, values: line.values }];
  });
}

function curvesOfSubjects(chart: ChartSpec, { lines }: Lines): Curve[] {
  const peakOf = (values: Curve['values']): number => Math.max(...values.map(Number));
  return lines
    .filter(({ metric }) => metric === metricsOf(chart)[0])
    .sort((a, b) => peakOf(b.values) - peakOf(a.values))
    .slice(0, CURVES_MAX)
    .sort((a, b) => byName(a.subject, b.subject))
    .map(({ subject, values }, i) => {
      const number = Number(/\d+$/.exec(subject));
      return {
        name: subject.includes('/') ? `group ${number}` : shortNode(subject),
        // The id of a node without an admin ends in a port, which several machines have.
        color: groupColor(subject.includes(':') ? i + 1 : number),
        values,
      };
    });
}

/** Moves the cursor by keyboard or touch. */
function CursorControl({ lines: { lines, startMs, stepMs } }: { lines: Lines }) {
  const endMs = startMs + ((lines[0]?.values.length ?? 1) - 1) * stepMs;
  const atMs = cursorMs.value ?? endMs;
  // The last step may not have ended yet.
  const time = shortTime(Math.min(atMs, nowMs()));
  const isTable = param('view') === 'table';
  const move = (toMs: number): void => void (cursorMs.value = toMs === endMs ? null : toMs);
  return (
    <div class="cursor-control">
      {!isTable && (
        <label>
          <span>
            Values at <b>{time}</b>
          </span>
          <input
            type="range"
            min={startMs}
            max={endMs}
            step={stepMs}
            value={atMs}
            aria-valuetext={time}
            onInput={(event) => move(Number(event.currentTarget.value))}
          />
        </label>
      )}
      <button type="button" class="link" onClick={() => setParam('view', isTable ? '' : 'table')}>
        Show as {isTable ? 'charts' : 'table'}
      </button>
    </div>
  );
}

function ValueTable({ charts, lines }: { charts: readonly (ChartSpec & { curves: Curve[] })[]; lines: Lines }) {
  const columns = charts.flatMap(({ curves, title, unit }) =>
    curves.map(({ name, values }) => ({ title: `${title}, ${name}`, unit, value: (i: number) => values[i] })),
  );
  const steps = (lines.lines[0]?.values ?? [])
    .map((_, i) => i)
    .filter((i) => columns.some(({ value }) => value(i) !== null));
  const time = { title: 'Time', unit: 'time' as const, value: (i: number) => lines.startMs + i * lines.stepMs };
  return (
    <Table
      name="values"
      rows={steps.reverse()}
      columns={[time, ...columns]}
      empty="Nothing was measured in this time."
    />
  );
}
