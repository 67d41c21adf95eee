/**
 * Numbers for people: three significant digits, SI prefixes for counts, binary prefixes for bytes.
 */
import { isTime, timeText } from './time-text';

/** `code`: a key, a command or an address. `share`: 1 is 100 %. `time`: milliseconds since 1970. */
export type Unit = 'text' | 'code' | 'count' | 'bytes' | 'share' | 'ms' | 'time';

export function cellText(value: string | number | null | undefined, unit: Unit): string {
  if (typeof value === 'string') return printable(value);
  if (value == null || !Number.isFinite(value)) return '–';
  if (unit === 'count') return countText(value);
  if (unit === 'bytes') return bytesText(value);
  if (unit === 'share') return percentText(value);
  if (unit === 'ms') return durationText(value);
  return unit === 'time' && isTime(value) ? `${timeText(value).slice(0, 19).replace('T', ' ')} UTC` : String(value);
}

export function countText(count: number): string {
  if (Math.abs(count) >= 9999.5) return scaled(count, 1000, ['', 'k', 'M', 'G', 'T']);
  return Math.abs(count) < 100 ? rounded(count) : String(Math.round(count)).replace(/\B(?=\d{3}$)/, ',');
}

export function bytesText(bytes: number): string {
  return scaled(Math.round(bytes), 1024, ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']);
}

/** Never rounds to 0 % or 100 %, which mean none and all. */
export function percentText(share: number): string {
  if (share > 0 && share < 0.001) return '< 0.1 %';
  if (share > 0.999 && share < 1) return '> 99.9 %';
  return `${Number((100 * share).toFixed(share < 0.1 || share > 0.99 ? 1 : 0))} %`;
}

export function durationText(ms: number): string {
  const size = Math.abs(ms);
  if (size < 999.5) return `${rounded(ms)} ms`;
  if (size < 99_950) return `${rounded(ms / 1000)} s`;
  if (size < 100 * 60_000) return `${Math.round(ms / 60_000)} min`;
  return size < 48 * 3_600_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`;
}

/** Shows control characters as escapes, and also line separators and those that reverse the direction of the text after them. */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu, (char) => {
    const hex = char.charCodeAt(0).toString(16);
    return hex.length > 2 ? `\\u${hex}` : `\\x${hex.padStart(2, '0')}`;
  });
}

/** Like `printable`, for a text that has its own line ends and tabs. */
export function printableLines(text: string): string {
  return text.replace(/[^\r\n\t]+|\r(?!\n)/g, printable);
}

function scaled(value: number, base: number, names: readonly string[]): string {
  let step = 0;
  while (Math.abs(value) / base ** step >= 999.5 && step < names.length - 1) step++;
  return `${rounded(value / base ** step)} ${names[step]}`;
}

function rounded(value: number): string {
  return String(Number(Number(value.toPrecision(3)).toFixed(3)));
}
