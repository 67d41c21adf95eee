/**
 * How replies are shown: as JSON, or as text that is aligned for people.
 *
 * The text depends on the shape of the reply, not on its command. A list of maps is a table with a heading. A
 * map has a line for each name, and nested values follow below under their names. A newer config server that
 * replies with more fields is therefore shown completely.
 */
import type { Plain } from '../../operations';

/** Names of fields that hold a time, in milliseconds since the Unix epoch. */
const MOMENT = /(^|[a-z-])at-?ms$/i;
const GAP = '  ';

/** Formats a value as text for people, without a final newline. */
export function textOf(value: Plain): string {
  if (isList(value)) return value.length === 0 ? '(none)' : listText(value);
  return isMap(value) ? mapText(value) : cellText('', value);
}

/** An error reply has one line. If it ends with numbered choices, this gives each of them a line of its own. */
export function withChoicesListed(message: string): string {
  return message.replaceAll(
    / (Choose[a-z, ]*:)( \(1\) .*)/g,
    (_, head: string, choices: string) => `\n${head}${choices.replaceAll(/;? (?=\(\d\) )/g, `\n${GAP}`)}`,
  );
}

function listText(list: readonly Plain[]): string {
  if (list.every(isMap)) {
    const names = [...new Set(list.flatMap((each) => Object.keys(each)))];
    const rows = list.map((each) => names.map((name) => cellText(name, each[name] ?? null)));
    return aligned([names.map((name) => name.toUpperCase()), ...rows]);
  }
  if (list.every(isList)) return aligned(list.map((each) => each.map((cell) => cellText('', cell))));
  return list.map((each) => cellText('', each)).join('\n');
}

function mapText(map: { readonly [name: string]: Plain }): string {
  const entries = Object.entries(map);
  const isSection = (value: Plain): boolean =>
    (isMap(value) && Object.keys(value).length > 0) ||
    (isList(value) && value.some((each) => isMap(each) || isList(each)));
  const lines = entries.filter(([, value]) => !isSection(value)).map(([name, value]) => [name, cellText(name, value)]);
  const sections = entries.filter(([, value]) => isSection(value));
  const parts = sections.map(([name, value]) => `${name}\n${indented(textOf(value))}`);
  return [...(lines.length === 0 ? [] : [aligned(lines)]), ...parts].join('\n\n');
}

function cellText(name: string, value: Plain): string {
  if (value === null || value === '') return '-';
  if (isList(value)) return value.length === 0 ? '-' : value.map((each) => cellText('', each)).join(', ');
  if (isMap(value)) {
    const filled = Object.entries(value).filter(([, each]) => each !== '' && each !== null);
    return filled.map(([key, each]) => cellText(key, each)).join(' ');
  }
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (typeof value === 'number' && MOMENT.test(name) && value > 0) return new Date(value).toISOString();
  return String(value);
}

/** Joins rows to lines. Each column is as wide as its widest cell. */
export function aligned(rows: readonly (readonly string[])[]): string {
  const widths: number[] = [];
  for (const row of rows) row.forEach((cell, i) => (widths[i] = Math.max(widths[i] ?? 0, cell.length)));
  return rows
    .map((row) =>
      row
        .map((cell, i) => cell.padEnd(widths[i]))
        .join(GAP)
        .trimEnd(),
    )
    .join('\n');
}

function indented(text: string): string {
  return text
    .split('\n')
    .map((line) => GAP + line)
    .join('\n');
}

function isList(value: Plain): value is readonly Plain[] {
  return Array.isArray(value);
}

function isMap(value: Plain): value is { readonly [name: string]: Plain } {
  return typeof value === 'object' && value !== null && !isList(value);
}
