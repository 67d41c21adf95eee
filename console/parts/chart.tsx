/**
 * Chart: lines over time, drawn by uPlot. All charts of a screen share one cursor, and show their values at its time.
 */
import { signal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import { cellText, type Unit } from '../../src/parts/documents';
import { isDark, timeZone } from '../core/preferences';
import { fullTime } from '../core/time';
import { percent } from './meters';

export interface Curve {
  readonly name: string;
  /** CSS. */
  readonly color: string;
  readonly values: readonly (number | null)[];
}

/** Something that happened, drawn as a dashed line in each chart. */
export interface Mark {
  readonly atMs: number;
  readonly text: string;
}

export interface Steps {
  readonly startMs: number;
  readonly stepMs: number;
}

interface Props extends Steps {
  title: string;
  /** What the figure means. */
  note: string;
  unit: Unit;
  curves: readonly Curve[];
  marks?: readonly Mark[];
  isLogarithmic?: boolean;
  /** The axis reaches at least this far. */
  top?: number;
}

/** Null: charts show their newest values. */
export const cursorMs = signal<number | null>(null);

const HEIGHT = 150;
const [AXIS_WIDTH, AXIS_HEIGHT, PADDING] = [64, 24, 8];
const BYTE_STEPS = Array.from({ length: 50 }, (_, i) => 2 ** i);

export function Chart(props: Props) {
  const { curves, marks = [], note, startMs, stepMs, title } = props;
  const count = curves[0]?.values.length ?? 0;
  const spanMs = Math.max(1, count - 1) * stepMs;
  const holder = usePlot(props);
  const hasData = curves.some(({ values }) => values.some((value) => value !== null));
  const point = (event: PointerEvent): void => {
    const { left, width } = (event.currentTarget as HTMLElement).getBoundingClientRect();
    cursorMs.value = startMs + Math.round(((count - 1) * (event.clientX - left)) / width) * stepMs;
  };
  return (
    <figure class="chart">
      <figcaption>
        <b>{title}</b> <span class="muted">{note}</span>
      </figcaption>
      <div class="plot" ref={holder} aria-hidden="true">
        <div
          class="plot-area"
          style={{ inset: `${PADDING}px ${PADDING}px ${AXIS_HEIGHT}px ${AXIS_WIDTH}px` }}
          onPointerMove={point}
          onPointerLeave={(event) => event.pointerType === 'mouse' && (cursorMs.value = null)}
        >
          {marks
            .filter(({ atMs }) => atMs >= startMs && atMs <= startMs + spanMs)
            .map(({ atMs, text }) => (
              <i class="mark" title={text} style={{ left: percent((atMs - startMs) / spanMs) }} />
            ))}
          <Cursor startMs={startMs} spanMs={spanMs} />
          {!hasData && <span class="muted">Nothing measured in this time</span>}
        </div>
      </div>
      <Legend {...props} />
    </figure>
  );
}

function Cursor({ spanMs, startMs }: { startMs: number; spanMs: number }) {
  const atMs = cursorMs.value;
  return atMs === null ? null : <i class="cursor" style={{ left: percent((atMs - startMs) / spanMs) }} />;
}

function Legend({ curves, startMs, stepMs, unit }: Props) {
  const index = cursorMs.value === null ? null : Math.max(0, Math.round((cursorMs.value - startMs) / stepMs));
  return (
    <ul class="legend">
      {curves.map(({ color, name, values }) => (
        <li>
          <i style={{ background: color }} />
          {name} <b>{cellText(values.at(index ?? -1), unit)}</b>
        </li>
      ))}
    </ul>
  );
}

function usePlot(props: Props) {
  const { curves, isLogarithmic, startMs, stepMs, top } = props;
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  const times = (curves[0]?.values ?? []).map((_, i) => startMs + i * stepMs);
  // A logarithmic axis has no 0.
  const columns = curves.map(({ values }) => values.map((value) => (isLogarithmic && value === 0 ? null : value)));
  const data: UPlot.AlignedData = [times, ...columns];
  const shape = JSON.stringify([curves.map(({ color }) => color), top, isLogarithmic, isDark.value, timeZone.value]);
  useLayoutEffect(() => {
    const element = holder.current!;
    const made = (plot.current = new UPlot(optionsOf(props, element), data, element));
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [shape]);
  useLayoutEffect(() => plot.current!.setData(data));
  return holder;
}

function optionsOf({ curves, isLogarithmic, top = 0, unit }: Props, element: HTMLElement): UPlot.Options {
  // A canvas does not understand CSS variables.
  const resolved = (color: string): string => {
    element.style.color = color;
    return getComputedStyle(element).color;
  };
  const axis = {
    stroke: resolved('var(--muted)'),
    font: `12px ${getComputedStyle(element).fontFamily}`,
    ticks: { show: false },
    gap: 4,
  };
  const linear: UPlot.Scale = {
    range: (_, __, max) => [0, top >= max && top > 0 ? top : Math.max(1.1 * max, unit === 'share' ? 0.01 : 3)],
  };
  const powerOf = (value: number, round: (x: number) => number): number => 10 ** round(Math.log10(value));
  const logarithmic: UPlot.Scale = {
    distr: 3,
    range: (_, min, max) => [powerOf(min || 0.1, Math.floor), powerOf(1.01 * max || 10, Math.ceil)],
  };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    ms: 1,
    padding: [PADDING, PADDING, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    ...(timeZone.peek() === 'UTC' && { tzDate: (atMs: number) => UPlot.tzDate(new Date(atMs), 'Etc/UTC') }),
    scales: { y: isLogarithmic ? logarithmic : linear },
    axes: [
      {
        ...axis,
        size: AXIS_HEIGHT,
        space: 80,
        grid: { show: false },
        values: (_, ticks, __, ___, stepMs) => ticks.map((atMs) => tickText(atMs, stepMs)),
      },
      {
        ...axis,
        size: AXIS_WIDTH,
        space: 28,
        grid: { stroke: resolved('var(--hair)'), width: 1 },
        ...(unit === 'bytes' && { incrs: BYTE_STEPS }),
        ...(isLogarithmic && { splits: (_, __, min, max) => powersOfTen(min, max), filter: (_, ticks) => ticks }),
        values: (_, ticks) => ticks.map((value) => cellText(value, unit)),
      },
    ],
    series: [
      {},
      ...curves.map(({ color }) => ({
        stroke: resolved(color),
        width: 1.5,
        ...(curves.length === 1 &&
          !isLogarithmic && { fill: resolved(`color-mix(in srgb, ${color} 12%, transparent)`) }),
        // A value between two gaps has no line.
        points: { show: false, size: 3, filter: (plot: UPlot, curve: number) => lonePoints(plot.data[curve]) },
      })),
    ],
  };
}

function tickText(atMs: number, stepMs: number): string {
  const text = fullTime(atMs);
  return stepMs >= 86_400_000
    ? text.slice(5, 10)
    : stepMs >= 12 * 3_600_000
      ? text.slice(5, 16)
      : text.slice(11, stepMs < 60_000 ? 19 : 16);
}

function powersOfTen(min: number, max: number): number[] {
  const first = Math.round(Math.log10(min));
  return Array.from({ length: Math.round(Math.log10(max)) - first + 1 }, (_, i) => 10 ** (first + i));
}

function lonePoints(values: ArrayLike<number | null | undefined>): number[] {
  return Array.from(values).flatMap((value, i) =>
    value != null && (values[i - 1] ?? values[i + 1]) == null ? [i] : [],
  );
}
