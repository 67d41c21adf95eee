/**
 * Reads one page of a value: some rows of a collection, or a piece of a string, of a JSON document or of a cell that was cut.
 *
 * A cursor is `position,skip,fingerprint,offset` in the terms of value-scripts.ts, so the admin keeps nothing between two requests.
 */
import * as v from 'valibot';
import { escapedText } from '../../analysis';
import { CacheError, type Clock } from '../../../base';
import { printable } from '../../../parts/documents';
import type { Client } from '../../../net';
import type { CommandArgument } from '../../../resp';
import type { KeyFacts, ValueView } from './answers';
import { nameOf } from './names';
import { SEARCH_MS_MAX } from './search';
import { CELL_BYTES_MAX, READERS } from './value-scripts';

const FIRST_TEXT_BYTES = 16 * 1024;
const FURTHER_TEXT_BYTES = 256 * 1024;

export const VALUE_CURSOR = v.pipe(
  v.string(),
  v.regex(/^[\d(+-]{0,48},\d{1,9},[\da-f]{0,12},\d{1,10}$/, 'must be from an earlier answer'),
);

export interface WantedPage {
  /** The number of rows. */
  readonly count: number;
  /** Only the rows in which a cell has this text. */
  readonly filter?: string | undefined;
  readonly cursor?: string | undefined;
}

type CutCell = [start: Buffer, size: number, position: Buffer, skip: number, fingerprint: Buffer];
type Row = (Buffer | number | CutCell)[];
type Part = [length: number | null, rows: Row[], position?: Buffer | null, skip?: number];

/** A value that cannot be read is no error, because its key can still be shown and deleted. */
export async function readValue(client: Client, clock: Clock, key: KeyFacts, page: WantedPage): Promise<ValueView> {
  const reader = READERS[key.type];
  if (reader === undefined) return unread(`there is no view of the type ${key.type}`);
  const [start, skipped, fingerprint, offset] = (page.cursor ?? ',0,,0').split(',');
  const textBytes = page.cursor === undefined ? FIRST_TEXT_BYTES : FURTHER_TEXT_BYTES;
  // The scripts avoid a read that may delay other clients, unless a cursor shows that the user wants it.
  const memory = page.cursor === undefined ? (key.bytes ?? 0) : 0;
  const untilMs = clock.monotonicMs() + SEARCH_MS_MAX;
  const rows: Row[] = [];
  let place = { position: start, skip: Number(skipped) };
  for (;;) {
    const numbers = JSON.stringify([place.skip, Number(offset), page.count - rows.length, textBytes, memory]);
    const args = [nameOf(key.key), nameOf(page.filter ?? ''), place.position, fingerprint, numbers];
    const reply = await evaluate(client, [reader.script, 1, ...args]);
    if (reply instanceof CacheError) return unread(printable(reply.message));
    const [length, found, position = null, skip = 0] = reply;
    if (reader.columns === null || fingerprint !== '') {
      if (found.length === 0) return unread('this element has changed or moved; read the key again');
      const { bytes, isCut } = startOf(found[0][0] as Buffer, textBytes);
      const cursor = isCut || position !== null ? [start, skipped, fingerprint, Number(offset) + bytes.length] : null;
      return textView(key.type, length, bytes, cursor?.join() ?? null);
    }
    rows.push(...found);
    const cursor = position === null ? null : `${String(position)},${skip},,0`;
    const hasMoved = place.position !== '' || skip > 0 || !/^[0+]$/.test(String(position));
    if (cursor !== null && !hasMoved && rows.length === 0)
      return { ...unread('its elements are so large that reading one would delay other clients'), length, cursor };
    if (cursor === null || rows.length >= page.count || clock.monotonicMs() >= untilMs)
      return tableView(reader.columns, length, rows, cursor);
    place = { position: String(position), skip };
  }
}

async function evaluate(client: Client, words: readonly CommandArgument[]): Promise<Part | CacheError> {
  let [reply] = await client.pipeline([['EVAL_RO', ...words]]);
  // The source of an import may be older than Redis 7.
  if (reply instanceof CacheError && reply.message.includes('unknown command'))
    [reply] = await client.pipeline([['EVAL', ...words]]);
  return reply as Part | CacheError;
}

/** Does not cut within a character of UTF-8. */
function startOf(all: Buffer, bytesMax: number): { bytes: Buffer; isCut: boolean } {
  let end = bytesMax;
  while (end > bytesMax - 3 && (all[end] & 0xc0) === 0x80) end--;
  return { bytes: all.subarray(0, end), isCut: all.length > end };
}

const binaryText = (bytes: Buffer): string => escapedText(bytes.toString('latin1'), false);

function textView(type: string, length: number | null, bytes: Buffer, cursor: string | null): ValueView {
  // JSON has escapes of its own, whose backslashes must not be doubled.
  const text = (type === 'ReJSON-RL' ? printable(bytes.toString()) : binaryText(bytes)) + (cursor === null ? '' : '…');
  return { length, columns: ['text'], rows: [[text]], cuts: [], isCut: cursor !== null, cursor, problem: null };
}

function tableView(columns: readonly string[], length: number | null, found: Row[], cursor: string | null): ValueView {
  const cuts: ValueView['cuts'][number][] = [];
  const rows = found.map((cells, row) =>
    cells.map((cell, column) => {
      if (!Array.isArray(cell)) return typeof cell === 'number' ? String(cell) : binaryText(cell);
      const [start, bytes, ...place] = cell;
      cuts.push({ row, column, bytes, cursor: `${place.join()},0` });
      return `${binaryText(startOf(start, CELL_BYTES_MAX).bytes)}…`;
    }),
  );
  return { length, columns, rows, cuts, isCut: cursor !== null || cuts.length > 0, cursor, problem: null };
}

function unread(problem: string): ValueView {
  return { length: null, columns: [], rows: [], cuts: [], isCut: true, cursor: null, problem };
}
