/**
 * documents: reports as values, and as one HTML file or CSV. It uses nothing of Node, so it also runs in a browser.
 */
export { csvOf, csvOfTable } from './csv';
export type { Cell, Column, Document, Fact, Section } from './document';
export { eventSentence, withSender } from './event-sentences';
export { htmlOf } from './html';
export { shellWord } from './shell-word';
export { tableOf, type ColumnOf } from './table';
export { parseTime, timeText } from './time-text';
export {
  bytesText,
  cellText,
  countText,
  durationText,
  percentText,
  printable,
  printableLines,
  type Unit,
} from './units';
