/**
 * The benches whose figures are in the documentation, and what the page takes from the report of each.
 *
 * The pages are for a reader who chooses a cache. Together they have at most fifteen tables, and one run of at most
 * 90 minutes on two cores measures them all. So a new table takes the place of another.
 */
import type { Report, Table } from '../table';

interface Selection {
  /** Chooses among the tables of the report. By default, only the first one is published. */
  readonly tables?: (all: readonly Table[]) => readonly Table[];
  /** Matches the labels of rows, and the lines of the method, that are only printed. */
  readonly omitted?: RegExp;
}

export const PUBLISHED: ReadonlyMap<string, Selection> = new Map<string, Selection>([
  ['basket', { tables: withTotals }],
  ['production', {}],
  ['cluster', {}],
  ['memory', { omitted: /^keys loaded/ }],
  ['misses', { tables: withTotals, omitted: /estimate/i }],
  ['compression', { omitted: /used_memory|^CPU of a turn|^the same while/ }],
  ['snapshot', { omitted: /^Pause:|: (time to begin|longest pause|p99\.9, during|resident before)|op\/s/ }],
  ['failover', {}],
  ['shared', { tables: (all) => all.filter(({ columns }) => !/^(calls of the loader|hot read),/.test(columns[0])) }],
]);

/** The part of a report that its page shows. It has no targets. */
export function publishedPart(report: Report): Report {
  const { tables = (all) => all.slice(0, 1), omitted }: Selection = PUBLISHED.get(report.name) ?? {};
  const isKept = (text: string): boolean => omitted?.test(text) !== true;
  const [first, ...details] = tables([report, ...(report.details ?? [])].map(withoutTargets)).map(
    ({ columns, rows }) => ({ columns, rows: rows.filter(([label]) => isKept(label)) }),
  );
  return { ...report, ...first, method: report.method.filter(isKept), details };
}

/** Joins two tables: the totals of the first become the last rows of the second, with their figure in its last column. */
function withTotals([totals, { columns, rows }]: readonly Table[]): Table[] {
  const gap = columns.slice(2).map(() => '');
  return [{ columns, rows: [...rows, ...totals.rows.map(([label, total]) => [label, ...gap, total])] }];
}

/** Removes the three columns that `judge` fills. */
function withoutTargets({ columns, rows }: Table): Table {
  const at = columns.indexOf('must');
  const kept = (cells: readonly string[]): string[] => cells.filter((_, i) => at === -1 || i < at || i > at + 2);
  return { columns: kept(columns), rows: rows.map(kept) };
}
