/**
 * Writes measurements into the documentation, and derives everything that repeats one of them.
 *
 * Each report is written as soon as its bench has ended, with the id of its build. So the page of tables is also the
 * state from which an interrupted run continues.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { realFiles, replaceFile } from '../../src/base';
import type { Report } from '../table';
import { workloadsChart } from './charts';
import { losses } from './losses';
import { Measurements, TABLES_PAGE, withReport, withSection } from './sections';
import { headlines, highlights, origin } from './summary';

export const SUMMARY_PAGE = 'docs/reference/benchmarks.md';
const README_LINK = `[The benchmarks](${SUMMARY_PAGE}) have all figures, the method and the cases in which slotcache loses.`;
/** The folders that make the product. A change of a bench, a test or a page does not make a new build. */
const PRODUCT = ['bin', 'console', 'native', 'src'];

/** The documentation of the checkout in `root`. */
export class Pages {
  constructor(private readonly root: string) {}

  /** A digest of the product's source and the version of Node. */
  buildId(): string {
    const hash = createHash('sha256').update(process.version);
    for (const folder of PRODUCT) {
      for (const name of readdirSync(join(this.root, folder), { recursive: true, encoding: 'utf8' }).sort()) {
        const path = join(this.root, folder, name);
        if (statSync(path).isFile()) hash.update(name).update(readFileSync(path));
      }
    }
    return hash.digest('hex').slice(0, 12);
  }

  measurements(): Measurements {
    return new Measurements(this.read(TABLES_PAGE));
  }

  /** The text that each file should have, by its path. */
  derived(tables = this.read(TABLES_PAGE)): Map<string, string> {
    const measured = new Measurements(tables);
    const summary = withSection(this.read(SUMMARY_PAGE), 'headlines', headlines(measured));
    return new Map([
      [SUMMARY_PAGE, withSection(summary, 'losses', losses(measured))],
      ['docs/reference/benchmark-workloads.svg', workloadsChart(measured)],
      ['README.md', withSection(this.read('README.md'), 'headlines', `${highlights(measured)}\n${README_LINK}`)],
      // This is written last, so that a bench counts as done only when all files have its figures.
      [TABLES_PAGE, withSection(tables, 'origin', origin(measured))],
    ]);
  }

  /** @throws BenchError, and changes nothing, if the report lacks a figure that another page needs */
  write(report: Report, buildId: string): void {
    for (const [path, text] of this.derived(withReport(this.read(TABLES_PAGE), report, buildId)))
      replaceFile(realFiles, join(this.root, path), text);
  }

  private read(path: string): string {
    return readFileSync(join(this.root, path), 'utf8');
  }
}
