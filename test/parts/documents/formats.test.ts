/**
 * Whatever a document contains, it stays text: in HTML, in a spreadsheet and on a terminal.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { documentText } from '../../../src/programs/ctl/platform/export';
import { csvOf, csvOfTable, htmlOf, printable, tableOf, type Document, type Unit } from '../../../src/parts/documents';

const PIECES = [
  '<script>',
  '</title>',
  '<!--',
  '&lt;',
  '\r\n',
  '\x1b[2J',
  ...`<>&"'=+-@＝;,\t \0\x9b\u00a0\u2028\ufeffa1`.split(''),
];
const TEXT = fc.oneof(fc.string({ unit: fc.constantFrom(...PIECES) }), fc.string({ unit: 'binary' }));
const CELL = fc.oneof(TEXT, fc.double(), fc.constant(null));
const UNIT = fc.constantFrom<Unit>('text', 'code', 'count', 'bytes', 'share', 'ms', 'time');
const COLUMN = fc.record({ title: TEXT, unit: UNIT, hasBar: fc.boolean() });
const SECTION = fc.record({
  title: TEXT,
  note: TEXT,
  empty: TEXT,
  columns: fc.tuple(COLUMN, COLUMN),
  rows: fc.array(fc.tuple(CELL, CELL), { maxLength: 3 }),
});
const DOCUMENT: fc.Arbitrary<Document> = fc.record({
  title: TEXT,
  facts: fc.array(fc.record({ title: TEXT, value: CELL, unit: UNIT }), { maxLength: 2 }),
  sections: fc.array(SECTION, { maxLength: 2 }),
});

/** The text in every place that takes one. */
function filledWith(text: string): Document {
  const table = { title: text, note: text, empty: text, ...tableOf([text], [[text, 'code', (cell) => cell]]) };
  return {
    title: text,
    facts: [{ title: text, value: text, unit: 'text' }],
    sections: [table, { ...table, rows: [] }],
  };
}

/** Splits as a spreadsheet does: a quote counts only at the start of a cell. */
function cellsOf(csv: string, separator: string): string[] {
  const cell = new RegExp(`(?:"((?:[^"]|"")*)")?([^${separator}\\r]*)(?:${separator}|\\r\\n)`, 'g');
  return [...csv.slice(1).matchAll(cell)].map(([, quoted = '', rest]) => quoted.replaceAll('""', '"') + rest);
}

test('any text leaves the tags of the HTML as they are, and reads back as itself', async () => {
  const partsOf = (text: string): string[] => htmlOf(filledWith(text)).split(/(<[^>]*>)/);
  const plain = partsOf('TEXT');
  const decoded = (part: string): string => part.replace(/&#(\d+);/g, (_, code) => String.fromCharCode(Number(code)));
  await fc.assert(
    fc.property(TEXT, (text) => {
      const parts = partsOf(text);
      expect(parts.map(decoded)).toEqual(plain.map((part) => (part === 'TEXT' ? printable(text) : part)));
      expect(parts.filter((_, i) => plain[i] === 'TEXT').join()).not.toMatch(/[<>"']|&(?!#\d+;)/);
    }),
  );
});

test('a bar is between 0 and 100 %, whatever the cells are', async () => {
  await fc.assert(
    fc.property(DOCUMENT, (document) => {
      expect(htmlOf(document)).not.toMatch(/<i style="--share: (?!(100|\d\d?)%)/);
    }),
  );
  const table = tableOf([5, 20, '1000', Infinity], [['Keys', 'count', (cell) => cell, 'bar']]);
  const html = htmlOf({ title: '', facts: [], sections: [{ title: '', ...table }] });
  expect(html.match(/(?<=--share: )\d+/g)).toEqual(['25', '100', '0', '0']);
});

test.each([',', ';', '\t'])('no cell of CSV that is split at %j starts a formula', async (separator) => {
  await fc.assert(
    fc.property(DOCUMENT, (document) => {
      const csv = csvOf(document);
      const cells = [
        ...cellsOf(csv, separator),
        ...csv.split(new RegExp(`[${separator === ',' ? '' : separator}\\n]`)),
      ];
      expect(cells.filter((cell) => /^[\s"]*[=+\-@＝]/.test(cell) && Number.isNaN(Number(cell)))).toEqual([]);
    }),
    { numRuns: 300 },
  );
});

test('CSV has exact numbers, units in the headings, and nothing for what is not known', () => {
  const { columns, rows } = tableOf(
    [['a,"b";=1', -1234.5, 0] as const, [null, NaN, 2 ** 62] as const],
    [
      ['Key', 'code', (row) => row[0]],
      ['Size', 'bytes', (row) => row[1]],
      ['Expires', 'time', (row) => row[2]],
    ],
  );
  expect(csvOfTable(columns, rows).split('\r\n')).toEqual([
    '\ufeff"Key","Size (bytes)","Expires"',
    `"a,""b"";'=1",-1234.5,"1970-01-01T00:00:00.000Z"`,
    ',,4611686018427388000',
    '',
  ]);
});

test('the text for a terminal has no control character but its own line ends', async () => {
  const lines = documentText(filledWith('a')).split('\n').length;
  await fc.assert(
    fc.property(TEXT, (text) => {
      expect(documentText(filledWith(`a${text}`)).match(/\p{Cc}/gu)).toEqual(Array<string>(lines - 1).fill('\n'));
    }),
  );
});
