export { csvOf, csvOfTable } from '../parts/documents/csv';
export type { Cell, Column, Document, Fact, Section } from '../parts/documents/document';
export { htmlOf } from '../parts/documents/html';
export { tableOf, type ColumnOf } from '../parts/documents/table';
export { timeText } from '../parts/documents/time-text';
export {
  bytesText,
  cellText,
  countText,
  durationText,
  percentText,
  printable,
  type Unit,
} from '../parts/documents/units';
