/**
 * CSV (RFC 4180) that is safe to open in a spreadsheet. Numbers are exact, and their unit is in the heading.
 */
import type { Cell, Column, Document } from './document';
import { isTime, timeText } from './time-text';
import { printable, type Unit } from './units';

/** Without it, Excel reads UTF-8 as a local code page. */
const BYTE_ORDER_MARK = '\ufeff';
const UNIT_NAMES: Partial<Record<Unit, string>> = { bytes: ' (bytes)', share: ' (share of 1)', ms: ' (ms)' };
/**
 * Where a formula could begin: at the start of a cell, also after blanks or quotes. A spreadsheet that is set to another
 * separator also begins a cell after each `;`. The last four are the full-width forms.
 */
const FORMULA_START = /(^|;)(?=[\s"]*[=+\-@＝＋－＠])/g;

/** The facts and then each table under its title, separated by empty lines. */
export function csvOf({ facts, sections, title }: Document): string {
  const head = [[title], ...facts.map((fact) => [headingOf(fact), valueOf(fact.value, fact.unit)])];
  const tables = sections.map(({ columns, rows, title }) => [[], [title], ...linesOf(columns, rows)]);
  return textOf([...head, ...tables.flat()]);
}

export function csvOfTable(columns: readonly Column[], rows: readonly (readonly Cell[])[]): string {
  return textOf(linesOf(columns, rows));
}

function linesOf(columns: readonly Column[], rows: readonly (readonly Cell[])[]): Cell[][] {
  return [columns.map(headingOf), ...rows.map((row) => row.map((cell, i) => valueOf(cell, columns[i].unit)))];
}

function headingOf({ title, unit }: Column): string {
  return title + (UNIT_NAMES[unit] ?? '');
}

function valueOf(cell: Cell, unit: Unit): Cell {
  return unit === 'time' && isTime(cell) ? timeText(cell) : cell;
}

function textOf(lines: readonly (readonly Cell[])[]): string {
  return BYTE_ORDER_MARK + lines.map((line) => `${line.map(fieldOf).join()}\r\n`).join('');
}

function fieldOf(cell: Cell, column: number): string {
  if (typeof cell !== 'string' && !Number.isFinite(cell)) return '';
  // With another separator, a minus at the start of a line would make the whole line a formula.
  if (typeof cell === 'number' && (cell >= 0 || column > 0)) return String(cell);
  return `"${printable(String(cell)).replace(FORMULA_START, "$1'").replaceAll('"', '""')}"`;
}
