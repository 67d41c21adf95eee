/**
 * Report: the result of a drill: figures for people, the same as data, and failures. Each failure is a broken promise.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';

/** Counts, and lists with a time in milliseconds for each round, by their names. */
export type Values = Readonly<Record<string, number | readonly number[]>>;

export interface Report {
  readonly figures: string;
  readonly values?: Values;
  readonly failures: readonly string[];
  /** Why the drill cannot run on this machine. */
  readonly skipped?: string;
}

/** Runs `npm run drill` without limits on times, and returns the report of each variant. It needs a build of the tools. */
export async function runDrill(...args: string[]): Promise<Record<string, Report>> {
  const child = spawn(process.execPath, ['build/drill.js', ...args, '--no-limits', '--json'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  // After the SIGKILL that a Child gets, the drill would leave its servers and namespaces behind.
  const stop = (): void => void child.kill('SIGTERM');
  process.once('exit', stop);
  const [output] = await Promise.all([text(child.stdout), once(child, 'close')]);
  process.off('exit', stop);
  const reports = (output.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line) as Report & { variant: string });
  if (child.exitCode !== 0 && reports.every(({ failures }) => failures.length === 0))
    throw new Error(`npm run drill -- ${args.join(' ')} has ended with ${child.signalCode ?? child.exitCode}`);
  return Object.fromEntries(reports.map((report) => [report.variant, report]));
}

/** The report of a drill that cannot run on this machine. */
export function skipped(reason: string): Report {
  return { figures: `skipped: ${reason}`, failures: [], skipped: reason };
}

/** Returns the value below which `share` of the values are, or 0 if there are none. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted.length === 0 ? 0 : sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))];
}

export function milliseconds(value: number): string {
  return `${value.toFixed(0)} ms`;
}

/** Returns the last line of a text. */
export function lastLine(text: string): string {
  return text.trimEnd().split('\n').at(-1) ?? '';
}
