/**
 * The first table of docs/reference/benchmark-tables.md.
 *
 * A report has headline rows, and `--write` replaces the rows with the same first cell. All other rows stay, so
 * benches can run one at a time, and the row on failover, which comes from a drill, is kept.
 */
import { figure, readSection, renderTable, writeSection } from './table';

const SECTION = 'summary';
const COLUMNS = ['less is better', 'slotcache', '`--transport node`', 'peers', '÷ best peer'];

/** `null`: not measured. */
export interface Figures {
  readonly ours: number | null;
  readonly node?: number | null;
  readonly peers: readonly (readonly [label: string, value: number | null])[];
  /** By default, our figure divided by the lowest figure of a peer. */
  readonly ratio?: number | null;
}

/** Makes a row of the summary. */
export function headline(name: string, unit: string, digits: number, figures: Figures): string[] {
  const { ours, node = null, peers } = figures;
  const known = peers.flatMap(([, value]) => value ?? []);
  const { ratio = ours === null || known.length === 0 ? null : ours / Math.min(...known) } = figures;
  return [
    name,
    figure(ours, digits, unit),
    figure(node, digits, unit),
    peers.map(([label, value]) => `${label}: ${figure(value, digits, unit)}`).join('<br>'),
    ratio === null ? figure(null) : `**${figure(ratio, 2)}**`,
  ];
}

export function renderSummary(rows: readonly (readonly string[])[]): string {
  return `${renderTable({ columns: COLUMNS, rows })}\n`;
}

/** Puts rows into the summary of a Markdown file. A row with a new name is added at the end. */
export function writeHeadlines(file: string, headlines: readonly (readonly string[])[]): void {
  const lines = readSection(file, SECTION).trim().split('\n').slice(2);
  const old = lines.map((line) =>
    line
      .slice(1, -1)
      .split('|')
      .map((cell) => cell.trim()),
  );
  const byName = new Map([...old, ...headlines].map((cells) => [cells[0], cells]));
  writeSection(file, SECTION, renderSummary([...byName.values()]));
}
