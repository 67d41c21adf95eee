/**
 * Small pictures of numbers. The number itself always stands beside them, so screen readers skip them.
 */
import type { ComponentChildren } from 'preact';
import type { ClusterSpec, Figures } from '../../src/platform/admin';
import { percentText } from '../../src/parts/documents';

interface BarProps {
  share: number;
  /** A longer bar behind the first, such as reserved memory behind used memory. */
  behind?: number | undefined;
  limit?: number | undefined;
  kind?: 'progress' | 'added';
}

export function percent(share: number): string {
  return `${(100 * Math.min(1, Math.max(0, share || 0))).toFixed(1)}%`;
}

export function Bar({ behind, kind, limit, share }: BarProps) {
  const isOver = limit !== undefined && share > limit;
  return (
    <span class={`bar ${kind ?? ''} ${isOver ? 'over' : ''}`} aria-hidden="true">
      {behind !== undefined && <i class="behind" style={{ width: percent(behind) }} />}
      <i style={{ width: percent(share) }} />
      {limit !== undefined && <i class="limit" style={{ left: percent(limit) }} />}
    </span>
  );
}

export function Meter({ children, ...bar }: BarProps & { children?: ComponentChildren }) {
  return (
    <span class="meter">
      <Bar {...bar} />
      <span>{children ?? (Number.isFinite(bar.share) ? percentText(bar.share) : '–')}</span>
    </span>
  );
}

/** The axis starts at 0, so that noise does not look like a trend. */
export function Sparkline({ top, values = [] }: { values: readonly (number | null)[] | undefined; top?: number }) {
  const highest = top ?? (Math.max(...values.map(Number)) || 1);
  const steps = values.map((value, i) => {
    if (value === null) return '';
    const point = `${((80 * i) / Math.max(1, values.length - 1)).toFixed(1)} ${(18 - (16 * value) / highest).toFixed(1)}`;
    return values[i - 1] == null ? `M${point}h0` : `L${point}`;
  });
  return (
    <svg class="sparkline" viewBox="0 0 80 20" aria-hidden="true">
      <path class="base" d="M0 19h80" />
      <path d={steps.join('')} />
    </svg>
  );
}

const GROUP_COLORS = 12;

export function groupColor(group: number): string {
  return `var(--group-${((group + GROUP_COLORS - 1) % GROUP_COLORS) + 1})`;
}

/** The share of `maxmemory` at which an alert fires. There is none for a cache that evicts, which is meant to be full. */
export function memoryAlertOf({ settings }: ClusterSpec): number | undefined {
  return /^(allkeys|volatile)-/i.test(settings['maxmemory-policy'] ?? '') ? undefined : 0.9;
}

/** NaN if it is not known. */
export function memoryShare(figures: Figures | undefined): number {
  return (figures?.usedBytes ?? NaN) / (figures?.limitBytes || NaN);
}
