export { csvOf, csvOfTable } from '../documents/csv';
export type { Cell, Column, Document, Fact, Section } from '../documents/document';
export { htmlOf } from '../documents/html';
export { tableOf, type ColumnOf } from '../documents/table';
export { timeText } from '../documents/time-text';
export { bytesText, cellText, countText, durationText, percentText, printable, type Unit } from '../documents/units';
