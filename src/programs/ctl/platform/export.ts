/**
 * Prints a report in the form that `--format` names. HTML and CSV are printed unchanged, to be redirected to a file.
 */
import { inFormat, type ApiRequest } from '../../../platform/api';
import { cellText, csvOf, htmlOf, printable, type Document, type Section } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';
import { aligned } from '../present';
import type { VerbOptions } from '../verb';
import type { AdminContext } from './verb';

const FORMATS = ['text', 'html', 'csv', 'json'] as const;
type Format = (typeof FORMATS)[number];

export const FORMAT_OPTION = ['--format <text|html|csv|json>', 'what is printed (text)'] as const;

/** Call it before long work, to refuse a wrong format early. @throws Failure */
export function formatOf({ isJson }: AdminContext, { format }: VerbOptions): Format {
  const chosen = FORMATS.find((each) => each === (format ?? (isJson ? 'json' : 'text')));
  if (chosen === undefined) throw new Failure(EXIT.usage, '--format must be text, html, csv or json');
  if (isJson && chosen !== 'json') throw new Failure(EXIT.usage, `--json does not go with --format ${chosen}`);
  return chosen;
}

/** The route of the request must take `format`. */
export async function printRoute(context: AdminContext, request: ApiRequest, options: VerbOptions): Promise<void> {
  const format = formatOf(context, options);
  if (format === 'text') context.print(documentText(await context.send(inFormat(request, 'document'))));
  else if (format === 'json') context.print(jsonText(await context.send(inFormat(request, format))));
  else context.print(await context.send(inFormat(request, format)));
}

/** Prints what `printRoute` would print if the admin had these data. */
export function printData<Data>(
  context: AdminContext,
  data: Data,
  documentOf: (data: Data) => Document,
  options: VerbOptions,
): void {
  const format = formatOf(context, options);
  const write = { text: documentText, html: htmlOf, csv: csvOf };
  context.print(format === 'json' ? jsonText(data) : write[format](documentOf(data)));
}

export function documentText({ facts, sections, title }: Document): string {
  const head = aligned(facts.map((fact) => [printable(fact.title), cellText(fact.value, fact.unit)]));
  return `${[printable(title), head, ...sections.map(sectionText)].filter((part) => part !== '').join('\n\n')}\n`;
}

function sectionText({ columns, empty = 'None.', note, rows, title }: Section): string {
  if (rows.length === 0) return `${printable(title)}\n  ${printable(empty)}`;
  const headings = columns.map((column) => printable(column.title).toUpperCase());
  const table = aligned([headings, ...rows.map((row) => row.map((cell, i) => cellText(cell, columns[i].unit)))]);
  return [printable(title), ...(note === undefined ? [] : [printable(note)]), ...table.split('\n')].join('\n  ');
}

/** JSON.stringify leaves the control characters from 0x7f to 0x9f as they are, and some terminals obey them. */
function jsonText(data: unknown): string {
  return `${JSON.stringify(data).replace(/\p{Cc}/gu, (char) => `\\u00${char.charCodeAt(0).toString(16)}`)}\n`;
}
