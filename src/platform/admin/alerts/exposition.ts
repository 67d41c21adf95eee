/**
 * Reads the text format of Prometheus.
 */
import type { Labels } from './promql';
import type { Reading } from './series';

const LINE_CHARS_MAX = 2000;
/** A proxy has some hundreds for each worker. */
const READINGS_MAX = 50_000;
const SAMPLE = /^\w+(?:\{((?:\w+="(?:[^"\\]|\\.)*",?)*)\})? (\S+)(?: -?\d+)?$/s;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/gs;

/**
 * Returns the samples whose names are wanted, each with the labels of the target. A label of a sample that the target
 * has too gets the prefix `exported_`. Returns null if one of these samples is malformed, or if they are too many.
 */
export function readExposition(text: string, target: Labels, wants: (name: string) => boolean): Reading[] | null {
  const readings: Reading[] = [];
  for (const [line, name] of text.matchAll(/(?<![^\n])(\w+)[^\n]*/g)) {
    if (!wants(name)) continue;
    const match = line.length > LINE_CHARS_MAX ? null : SAMPLE.exec(line);
    if (match === null || readings.length === READINGS_MAX) return null;
    const value = Number(match[2].replace(/Inf$/, 'Infinity'));
    if (Number.isNaN(value) && !/^nan$/i.test(match[2])) return null;
    const own = Array.from((match[1] ?? '').matchAll(LABEL), ([, label, quoted]) => [
      Object.hasOwn(target, label) ? `exported_${label}` : label,
      quoted.replace(/\\(["\\n])/g, (_, char: string) => (char === 'n' ? '\n' : char)),
    ]);
    readings.push({ name, value, labels: { ...(Object.fromEntries(own) as Labels), ...target } });
  }
  return readings;
}
