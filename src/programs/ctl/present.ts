/**
 * How replies are shown: as JSON, or as text that is aligned for people.
 *
 * The text depends on the shape of the reply, not on its command. A list of maps is a table with a heading. A
 * map has a line for each name, and nested values follow below under their names. A newer config server that
 * replies with more fields is therefore shown completely. Only on a terminal is a table made to fit.
 */
import type { Plain } from '../../operations';
import { printableLines } from '../../parts/documents';

/** Names of fields that hold a time, in milliseconds since the Unix epoch. */
const MOMENT = /(^|[a-z-])at-?ms$/i;
const GAP = '  ';
/** A command in a sentence. A word in it may have single quotes of its own. */
const QUOTED_COMMAND = /'(?:slotcache|systemctl|rm|chown|chgrp)(?: '[^']*'|[^'])*'/g;
const WIDTH = 120;
/** A table may be a section of a map, and is indented then. */
const TABLE_WIDTH = WIDTH - GAP.length;
/** A cell is cut to fit, but not below this length. */
const CUT_CHARS_MIN = 40;
/** A table that is too wide loses these columns first, in this order. */
const DETAILS =
  `run-id stream votes engine reported-role duty priority version lease-left-ms renewed-ms-ago last-answer-ms
  offsets phases candidates`.split(/\s+/);

/** It is set once, before a verb runs, because every verb formats text. */
let isFitting = false;

/** From now on, tables and paragraphs are made to fit 120 columns, or are not. */
export function fitTables(isOn: boolean): void {
  isFitting = isOn;
}

/** Indents a paragraph. On a terminal it is also divided into lines. */
export function wrapped(text: string, indent: string): string {
  const line = new RegExp(`(?=\\S).{1,${WIDTH - indent.length}}(?!\\S)|\\S+`, 'g');
  // A shell would run the first line of a broken command by itself, so the blanks of a command are hidden meanwhile.
  const glued = text.replace(QUOTED_COMMAND, (command) => command.replaceAll(' ', '\0'));
  const lines = isFitting ? (glued.match(line) ?? []) : [text];
  return lines.map((each) => indent + each.replaceAll('\0', ' ')).join('\n');
}

/** Formats a value as text for people, without a final newline. */
export function textOf(value: Plain): string {
  if (isList(value)) return value.length === 0 ? '(none)' : listText(value);
  // A whole text is the work of a verb, and may be a document that a program reads.
  if (typeof value === 'string' && value !== '') return value;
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
    const columns = names.map((name) => ({
      name,
      cells: [headingOf(name), ...list.map((each) => cellText(name, each[name] ?? null))],
    }));
    const shown = isFitting ? fitted(columns) : columns;
    const table = aligned([[], ...list].map((_, row) => shown.map(({ cells }) => cells[row])));
    return widthOf(shown) < widthOf(columns) ? `${table}\n(--wide shows more)` : table;
  }
  if (list.every(isList)) return aligned(list.map((each) => each.map((cell) => cellText('', cell))));
  return list.map((each) => cellText('', each)).join('\n');
}

interface Column {
  readonly name: string;
  /** The first is the heading. */
  readonly cells: readonly string[];
}

/** On a terminal, the heading of a time has no unit, because the cell is a date. */
function headingOf(name: string): string {
  const words = name.replace(/(?<=[a-z\d])[A-Z]/g, '-$&').toUpperCase();
  return isFitting && MOMENT.test(name) ? words.replace(/-MS$/, '') : words;
}

/** Leaves out empty columns, then details, and then cuts long cells. At last the columns on the right go. */
function fitted(all: readonly Column[]): readonly Column[] {
  let columns = all;
  const excess = (): number => widthOf(columns) - TABLE_WIDTH;
  const empty = all.filter(({ cells }) => cells.slice(1).every((cell) => cell === '-')).map(({ name }) => name);
  for (const name of [...empty, ...DETAILS]) if (excess() > 0) columns = columns.filter((each) => each.name !== name);
  for (const long of [...columns].sort((a, b) => widthOf([b]) - widthOf([a]))) {
    const charsMax = Math.max(CUT_CHARS_MIN, widthOf([long]) - Math.max(0, excess()));
    const cells = long.cells.map((cell) => (cell.length > charsMax ? `${cell.slice(0, charsMax - 1)}…` : cell));
    columns = columns.map((each) => (each === long ? { ...long, cells } : each));
  }
  while (excess() > 0) columns = columns.slice(0, -1);
  return columns;
}

function widthOf(columns: readonly Column[]): number {
  const widths = columns.map(({ cells }) => cells.reduce((most, { length }) => Math.max(most, length), 0));
  return widths.reduce((total, width) => total + GAP.length + width, -GAP.length);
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
  return printableLines(String(value));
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
