/**
 * The time of the admin, and times as text.
 */
import { signal } from '@preact/signals';
import { timeZone } from './preferences';

/** The header has whole seconds, and may be late. */
const SKEW_MS_MIN = 5000;
const TICK_MS = 5000;
const DAY_MS = 86_400_000;

let skewMs = 0;

/** Changes while the page is visible; seldom, because each change costs a repaint. Read it only in small components. */
export const tickMs = signal(Date.now());
setInterval(() => document.hidden || (tickMs.value = nowMs()), TICK_MS);

export function nowMs(): number {
  return Date.now() + skewMs;
}

/** Ages stay right if the clock of the browser is wrong. */
export function adjustClock(dateHeader: string | null): void {
  const differenceMs = Date.parse(dateHeader ?? '') - Date.now();
  skewMs = Math.abs(differenceMs) > SKEW_MS_MIN ? differenceMs : 0;
}

/** Such as `2026-12-26 07:05:09`, in the chosen zone. */
export function fullTime(atMs: number): string {
  const shiftMs = timeZone.value === 'UTC' ? 0 : new Date(atMs).getTimezoneOffset() * 60_000;
  return new Date(atMs - shiftMs).toISOString().slice(0, 19).replace('T', ' ');
}

/** An undo names its time in UTC, and perhaps in the zone of its machine. This gives it in the zone of the form instead. */
export function withChosenZone(line: string): string {
  return line.replace(
    /(?<=^back to |^bring .* back to )(\d{4}-[\d:.T-]+Z)(?: \([^()]*\))?(?=:?$)/,
    (_, time: string) => {
      return `${fullTime(Date.parse(time))} ${timeZone.value === 'UTC' ? 'UTC' : 'in your time zone'}`;
    },
  );
}

/** Without the date if that is today. */
export function shortTime(atMs: number): string {
  const text = fullTime(atMs);
  return text.startsWith(fullTime(nowMs()).slice(0, 10)) ? text.slice(11) : text.slice(0, 16);
}

export function ageText(ageMs: number): string {
  if (ageMs < 90_000) return `${Math.max(0, Math.round(ageMs / 1000))} s`;
  if (ageMs < 90 * 60_000) return `${Math.round(ageMs / 60_000)} min`;
  return ageMs < 2 * DAY_MS ? `${Math.round(ageMs / 3_600_000)} h` : `${Math.round(ageMs / DAY_MS)} days`;
}
