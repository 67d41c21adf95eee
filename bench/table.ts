/**
 * Prints the results of benches.
 *
 * Each bench returns a report: what was compared and how, then the rows of a Markdown table. A figure with a
 * target is marked with the result, and a figure that misses its target is printed like any other. The pages of the
 * documentation get the report without its targets; see pages/published.ts.
 */
import { cpus, release, totalmem } from 'node:os';
import { sum } from '../src/base';
import { type Program, versionOf } from './processes';

export interface Table {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** The result of one bench. */
export interface Report extends Table {
  /** The name of the bench, also used in its markers. */
  readonly name: string;
  readonly title: string;
  /** Says what was compared and how. Each entry is a line. */
  readonly method: readonly string[];
  /** Further tables, below the first. */
  readonly details?: readonly Table[];
}

/** Options of a bench. */
export interface Options {
  /** Fewer requests and keys: for a first impression, not for publication. */
  readonly quick: boolean;
  /** Compares the peer with itself, which shows the noise. */
  readonly calibrate: boolean;
  /** A built checkout of another version, for the bench that compares two builds. */
  readonly against?: string | undefined;
  /** The basket runs only the workloads whose name contains one of these. */
  readonly only?: readonly string[] | undefined;
}

/** The limits of a figure. They are upper limits, or lower limits if `aim` is higher than `must`. */
export interface Target {
  readonly must: number;
  readonly aim: number;
}

/** Printed instead of a missing figure. */
export const NONE = '–';

/** Returns the three cells of a target: must, aim, and the result. */
export function judge(value: number | null, target: Target | null, unit = ''): string[] {
  if (target === null) return [NONE, NONE, NONE];
  const sign = isFloor(target) ? '≥' : '≤';
  return [`${sign} ${target.must}${unit}`, `${sign} ${target.aim}${unit}`, mark(value, target)];
}

function mark(value: number | null, target: Target): string {
  if (value === null) return 'not measured';
  const reaches = (limit: number): boolean => (isFloor(target) ? value >= limit : value <= limit);
  if (reaches(target.aim)) return '✔ aim';
  return reaches(target.must) ? '✔ must' : '✘ miss';
}

function isFloor({ must, aim }: Target): boolean {
  return aim > must;
}

/** Formats a number with `digits` decimal places and separators for thousands. */
export function figure(value: number | null, digits = 0, unit = ''): string {
  if (value === null) return NONE;
  return value.toLocaleString('en-US', { minimumFractionDigits: digits, maximumFractionDigits: digits }) + unit;
}

/** Formats the lowest and the highest value, or one figure if they look the same. */
export function spanOf(values: readonly number[], digits: number, unit = ''): string {
  const ends = [Math.min(...values), Math.max(...values)].map((value) => figure(value, digits));
  return [...new Set(ends)].join(' to ') + unit;
}

/** Returns the middle value, or the mean of the two middle values. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
}

/** The mean is null if a value is missing, because that of the others could look better. */
export function geometricMean(values: readonly (number | null)[]): number | null {
  return values.every((value) => value !== null) ? Math.exp(sum(values.map(Math.log)) / values.length) : null;
}

export function renderReport(report: Report): string {
  const method = report.method.map((sentence) => `- ${sentence}`);
  const tables = [report, ...(report.details ?? [])].map((table) => renderTable(table));
  return `${[`### ${report.title}`, method.join('\n'), ...tables].join('\n\n')}\n`;
}

/**
 * Aligns the first column to the left and all others to `side`. The padding makes the table readable as
 * plain text.
 */
export function renderTable({ columns, rows }: Table, side: 'left' | 'right' = 'right'): string {
  const isLeft = (column: number): boolean => column === 0 || side === 'left';
  const widths = columns.map((column, i) => Math.max(column.length, 3, ...rows.map((row) => row[i].length)));
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, i) => (isLeft(i) ? cell.padEnd(widths[i]) : cell.padStart(widths[i]))).join(' | ')} |`;
  const rule = widths.map((width, i) => (isLeft(i) ? '-'.repeat(width) : '-'.repeat(width - 1) + ':'));
  return [line(columns), line(rule), ...rows.map(line)].join('\n');
}

/** The name and version of a program, such as "Valkey 9.1.0". */
export function labelOf(program: Program): Promise<string> {
  return versionOf(program).then(
    ({ version }) => `${program.name} ${version}`,
    () => `${program.name} (missing)`,
  );
}

/** Describes the versions and the machine of the measurement. */
export async function circumstances(programs: readonly Program[], options: Options): Promise<string[]> {
  const versions = await Promise.all(
    programs.map((program) =>
      versionOf(program).then(
        ({ version, allocator }) => `${program.name} ${version}${allocator === null ? '' : ` (${allocator})`}`,
        () => `${program.name} (missing)`,
      ),
    ),
  );
  const date = new Date().toISOString().slice(0, 10);
  const sentences = [`${versions.join(', ')}; Node ${process.versions.node}.`, `${date}, ${machine()}.`];
  if (options.calibrate)
    sentences.push('Calibration (`--calibrate`): the peer against itself; the ratios show the noise.');
  if (options.quick)
    sentences.push('Quick run (`--quick`): coarse figures, measured while V8 still compiles our code.');
  return sentences;
}

export function machine(): string {
  const processors = cpus();
  const memoryGiB = Math.round(totalmem() / 2 ** 30);
  return `${processors.length} × ${processors[0].model.trim()}, ${memoryGiB} GiB, Linux ${release().split('.', 2).join('.')}`;
}

/** A row under the headings case, result, must, aim. */
export function row(title: string, value: number, target: Target | null): string[] {
  return [title, figure(value, value < 10 ? 2 : 0), ...judge(value, target)];
}
