/**
 * The generated sections of a Markdown page, and the figures in them.
 *
 * A section lies between two markers with its name. The page of tables has one for each published bench, and is the only record
 * of the measurements. All other pages take their figures from it, so they cannot disagree with it.
 */
import { BenchError } from '../processes';
import { renderReport, type Report, type Table } from '../table';
import { publishedPart } from './published';

export const TABLES_PAGE = 'docs/reference/benchmark-tables.md';

const SECTION = /<!-- bench:(\w+) -->(.*?)<!-- \/bench:\1 -->/gs;

/** Replaces the text of a section. @throws BenchError if the page does not have it */
export function withSection(page: string, name: string, text: string): string {
  const [open, close] = [`<!-- bench:${name} -->`, `<!-- /bench:${name} -->`];
  const start = page.indexOf(open);
  const end = page.indexOf(close, start);
  if (start === -1 || end === -1) throw new BenchError(`the page lacks the markers ${open} and ${close}`);
  return `${page.slice(0, start)}${open}\n\n${text.trim()}\n\n${page.slice(end)}`;
}

/** Puts the published part of a report into the page of tables. @throws BenchError if a program was missing */
export function withReport(page: string, report: Report, buildId: string): string {
  if (report.method.some((line) => line.includes('(missing)')))
    throw new BenchError(`${report.name}: a program was missing, so the old table stays`);
  return withSection(page, report.name, `${renderReport(publishedPart(report))}\n<!-- build ${buildId} -->`);
}

/** What the page of tables says about one bench. */
export interface Section {
  readonly name: string;
  /** The second-level heading above it. */
  readonly heading: string;
  readonly date: string;
  readonly processors: string;
  /** The major and minor version of Node. */
  readonly node: string;
  /** Identifies the source and the version of Node; null if they were not recorded. */
  readonly buildId: string | null;
  readonly text: string;
  readonly tables: readonly Table[];
}

export class Measurements {
  readonly sections: readonly Section[];

  constructor(page: string) {
    this.sections = [...page.matchAll(SECTION)].flatMap(({ 1: name, 2: text, index }) => {
      const origin = /^- (\d{4}-\d\d-\d\d), (\d+ × .*?)(?:,|\.$)/m.exec(text);
      if (origin === null) return [];
      return {
        name,
        heading: [...page.slice(0, index).matchAll(/^## (.*)$/gm)].at(-1)![1],
        date: origin[1],
        processors: origin[2].replace(/\((R|TM)\)| Processor| @.*/g, ''),
        node: versionIn(name, text, 'Node'),
        buildId: /<!-- build (\w+) -->/.exec(text)?.[1] ?? null,
        text,
        tables: (text.match(/(^\|.*\n)+/gm) ?? []).map(parseTable),
      };
    });
  }

  section(name: string): Section {
    const section = this.sections.find((each) => each.name === name);
    if (section === undefined) throw new BenchError(`${TABLES_PAGE} has no tables of ${name}`);
    return section;
  }

  /**
   * The figures of a bench in all matching rows and columns. Of a cell with several figures, the last one counts.
   * @throws BenchError if there are none, or if one was not measured
   */
  figures(name: string, row: RegExp, column: RegExp): number[] {
    const figures = this.section(name)
      .tables.flatMap(({ columns, rows }) =>
        rows
          .filter(([label]) => row.test(label))
          .flatMap((cells) => cells.filter((_, i) => i > 0 && column.test(columns[i]))),
      )
      .map((cell) => Number.parseFloat(cell.split('·').at(-1)!.replaceAll(',', '')));
    if (figures.length === 0 || figures.some(Number.isNaN))
      throw new BenchError(`the tables of ${name} have no figure in the row ${row} and the column ${column}`);
    return figures;
  }

  /** The titles of the matching columns in the first table of a bench. */
  columns(name: string, column: RegExp): string[] {
    return this.section(name).tables[0].columns.filter((title) => column.test(title));
  }

  /** The major and minor version of a program that a bench has measured. */
  version(name: string, program: string): string {
    return versionIn(name, this.section(name).text, program);
  }

  /** The rows of the bench `basket`, without its totals, which have no pipeline. */
  workloads(): Table['rows'] {
    return this.section('basket').tables[0].rows.filter(([, pipeline]) => pipeline !== '');
  }
}

function versionIn(name: string, text: string, program: string): string {
  const match = new RegExp(`${program} (\\d+\\.\\d+)\\.\\d`).exec(text);
  if (match === null) throw new BenchError(`the tables of ${name} have no version of ${program}`);
  return match[1];
}

function parseTable(text: string): Table {
  const lines = text.trim().split('\n');
  const [columns, , ...rows] = lines.map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
  return { columns, rows };
}
