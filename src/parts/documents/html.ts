/**
 * A document as one HTML file. It has no script and loads nothing, and its own policy forbids both.
 */
import type { Cell, Column, Document, Section } from './document';
import { cellText, printable } from './units';

const POLICY = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'";
const STYLE = `
:root { color-scheme: light dark; --page: #fff; --text: #1b2330; --muted: #566072; --hair: #dde1e8 }
@media (prefers-color-scheme: dark) { :root { --page: #0f141b; --text: #e6eaf0; --muted: #9aa5b5; --hair: #2a3442 } }
body { max-width: 1200px; margin: 24px auto; padding: 0 16px; background: var(--page); color: var(--text);
  font: 13px/20px system-ui, "Liberation Sans", sans-serif; font-variant-numeric: tabular-nums }
h1 { font-size: 18px } h2 { font-size: 14px; margin: 28px 0 4px } p { margin: 0 0 4px } p, dt, th { color: var(--muted) }
dl { display: grid; grid-template-columns: max-content 1fr; gap: 2px 16px } dd { margin: 0 }
div { overflow-x: auto } table { border-collapse: collapse; min-width: 50% }
th, td { padding: 3px 28px 3px 0; vertical-align: top; border-bottom: 1px solid var(--hair); text-align: left; font-weight: 400 }
.number { text-align: right } td.number { white-space: nowrap }
td.code { font-family: ui-monospace, monospace; white-space: pre-wrap; overflow-wrap: anywhere }
i { display: inline-block; width: 80px; height: 8px; margin-left: 8px; print-color-adjust: exact;
  background: linear-gradient(90deg, var(--muted) var(--share), var(--hair) 0) }`;

export function htmlOf({ facts, sections, title }: Document): string {
  const terms = facts.map(
    (fact) => `<dt>${escape(fact.title)}</dt><dd>${escape(cellText(fact.value, fact.unit))}</dd>`,
  );
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="content-security-policy" content="${POLICY}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escape(title)}</title>
<style>${STYLE}</style>
<main>
<h1>${escape(title)}</h1>
<dl>${terms.join('\n')}</dl>
${sections.map(sectionOf).join('\n')}
</main>
</html>
`;
}

function sectionOf({ columns, empty = 'None.', note, rows, title }: Section): string {
  const head = `<h2>${escape(title)}</h2>`;
  if (rows.length === 0) return `${head}<p>${escape(empty)}</p>`;
  const headings = columns.map((column) => `<th class="${classOf(column)}">${escape(column.title)}</th>`);
  const largest = columns.map((_, i) => rows.reduce((most, row) => Math.max(most, lengthOf(row[i])), 0));
  const lines = rows.map((row) => `<tr>${row.map((cell, i) => cellOf(cell, columns[i], largest[i])).join('')}</tr>`);
  const table = `<table>\n<tr>${headings.join('')}</tr>\n${lines.join('\n')}\n</table>`;
  return `${head}${note === undefined ? '' : `<p>${escape(note)}</p>`}<div tabindex="0">${table}</div>`;
}

function cellOf(cell: Cell, column: Column, largest: number): string {
  const percent = largest > 0 ? Math.round(100 * (lengthOf(cell) / largest)) : 0;
  const bar = column.hasBar === true ? `<i style="--share: ${percent}%"></i>` : '';
  return `<td class="${classOf(column)}">${escape(cellText(cell, column.unit))}${bar}</td>`;
}

/** Of the bar of a cell. */
function lengthOf(cell: Cell): number {
  return typeof cell === 'number' && cell > 0 && cell < Infinity ? cell : 0;
}

function classOf({ unit }: Column): string {
  return unit === 'code' ? 'code' : unit === 'text' || unit === 'time' ? 'text' : 'number';
}

function escape(text: string): string {
  return printable(text).replace(/[&<>"']/g, (char) => `&#${char.charCodeAt(0)};`);
}
