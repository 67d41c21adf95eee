/**
 * The lines that this server adds to the commands in append-only files, and the definition of a batch.
 *
 *     #SYNC:<offset>                 the bytes of this file before `offset` were durable when this was written
 *     #TS:<unix seconds>             the time (a line of Redis, written only if configured)
 *     *3 $3 SET …                    commands
 *     #REPL:<id> <offset> <database> the position in the replication stream after these commands, if there is one
 *     #CRC:<16 hex digits> <bytes>   CRC-64 and number of all bytes from the beginning of the #SYNC line
 *
 * Together these lines are one batch. A batch is written at once and contains the changes of one turn of the
 * event loop. The loader of Redis and redis-check-aof skip lines that begin with '#', so they can read these
 * files. Data outside of batches was written by Redis. Because every batch begins with #SYNC, a file shows
 * which server wrote each part of it.
 *
 * The CRC starts from the offset of the batch in its file, not from zero. So a batch at the wrong place
 * (repeated, moved, or copied from another file) is as invalid as one with a wrong byte.
 */
import { ascii, copyBytes, CR, LF, parseIntegerAt, SPACE, writeInteger } from '../../base';
import type { StreamPosition } from '../journal';

const CRC_PREFIX = ascii('#CRC:');
const SYNC_PREFIX = ascii('#SYNC:');
const TIME_PREFIX = ascii('#TS:');
const REPLICATION_PREFIX = ascii('#REPL:');
/** Matches only numbers in the form in which this server writes them. */
const REPLICATION_LINE = /^#REPL:([0-9a-f]{40}) (\d{1,16}) (\d{1,10})\r\n$/;
const HEX_DIGITS = ascii('0123456789abcdef');

const CRC_DIGITS = 16;
const LINE_END_BYTES = 2;

const STREAM_ID_DIGITS = 40;
const SAFE_INTEGER_DIGITS = 16;

/** Maximum length of each line except #REPL: prefix, hexadecimal digits, space, a safe integer, CR LF. */
export const OWN_LINE_BYTES_MAX = CRC_PREFIX.length + CRC_DIGITS + 1 + SAFE_INTEGER_DIGITS + LINE_END_BYTES;
/** Maximum length of a #REPL line. */
export const REPLICATION_LINE_BYTES_MAX =
  REPLICATION_PREFIX.length + STREAM_ID_DIGITS + 2 * (1 + SAFE_INTEGER_DIGITS) + LINE_END_BYTES;
/** The beginning of a #CRC line, for searching. */
export const CRC_LINE_START: Uint8Array = CRC_PREFIX;

/** Sets the initial CRC value of a batch at `offset` of its file. */
export function beginCrc(remainder: Uint32Array, offset: number): void {
  remainder[0] = offset >>> 0;
  remainder[1] = Math.floor(offset / 2 ** 32);
}

/** Writes "#SYNC:<offset>". Returns the position after it. */
export function writeSyncLine(target: Uint8Array, at: number, offset: number): number {
  return endLine(target, writeInteger(target, copyBytes(SYNC_PREFIX, 0, SYNC_PREFIX.length, target, at), offset));
}

/** Writes "#TS:<unix seconds>". Returns the position after it. */
export function writeTimeLine(target: Uint8Array, at: number, unixSeconds: number): number {
  return endLine(target, writeInteger(target, copyBytes(TIME_PREFIX, 0, TIME_PREFIX.length, target, at), unixSeconds));
}

/** Writes "#REPL:<id> <offset> <database>". Returns the position after it. */
export function writeReplicationLine(target: Uint8Array, at: number, { id, offset, database }: StreamPosition): number {
  at = copyBytes(REPLICATION_PREFIX, 0, REPLICATION_PREFIX.length, target, at);
  for (let i = 0; i < id.length; i++) target[at++] = id.charCodeAt(i);
  target[at++] = SPACE;
  at = writeInteger(target, at, offset);
  target[at++] = SPACE;
  return endLine(target, writeInteger(target, at, database));
}

/** Writes "#CRC:<crc> <bytes>". Returns the position after it. */
export function writeCrcLine(target: Uint8Array, at: number, remainder: Uint32Array, bytes: number): number {
  at = copyBytes(CRC_PREFIX, 0, CRC_PREFIX.length, target, at);
  at = writeHex(target, writeHex(target, at, remainder[1]), remainder[0]);
  target[at++] = SPACE;
  return endLine(target, writeInteger(target, at, bytes));
}

export function isCrcLine(line: Uint8Array, start: number, end: number): boolean {
  return startsWith(line, start, end, CRC_PREFIX);
}

export function isSyncLine(line: Uint8Array, start: number, end: number): boolean {
  return startsWith(line, start, end, SYNC_PREFIX);
}

/** The offset in the #SYNC line `line[start, end)`, which includes CR LF; NaN if it is malformed. */
export function readSyncLine(line: Uint8Array, start: number, end: number): number {
  return readNumberLine(line, start, end, SYNC_PREFIX);
}

/** The seconds in a #TS line; NaN if the line is malformed or another line. */
export function readTimeLine(line: Uint8Array, start: number, end: number): number {
  return readNumberLine(line, start, end, TIME_PREFIX);
}

/** The content of a #REPL line, which includes CR LF; null if the line is malformed or another line. */
export function readReplicationLine(line: Uint8Array, start: number, end: number): StreamPosition | null {
  if (end - start > REPLICATION_LINE_BYTES_MAX || !startsWith(line, start, end, REPLICATION_PREFIX)) return null;
  const text = Buffer.from(line.subarray(start, end)).toString('latin1');
  const match = REPLICATION_LINE.exec(text);
  return match === null ? null : { id: match[1], offset: Number(match[2]), database: Number(match[3]) };
}

/** The content of a #CRC line. The object is reused, so that reading a line allocates nothing. */
export class CrcLine {
  /** Bits 0–31 and 32–63. */
  readonly crc = new Uint32Array(2);
  bytes = 0;

  /** Reads the line `line[start, end)`, which includes CR LF. Returns false if it is malformed or another line. */
  read(line: Uint8Array, start: number, end: number): boolean {
    const digits = start + CRC_PREFIX.length;
    const blank = digits + CRC_DIGITS;
    if (blank >= end || line[blank] !== SPACE || !startsWith(line, start, end, CRC_PREFIX)) return false;
    const high = readHex(line, digits);
    const low = readHex(line, digits + CRC_DIGITS / 2);
    const bytes = readNumber(line, blank + 1, end);
    if (Number.isNaN(high + low + bytes)) return false;
    this.crc[0] = low;
    this.crc[1] = high;
    this.bytes = bytes;
    return true;
  }
}

function readNumberLine(line: Uint8Array, start: number, end: number, prefix: Uint8Array): number {
  return startsWith(line, start, end, prefix) ? readNumber(line, start + prefix.length, end) : NaN;
}

/** The number between `start` and the CR LF before `end`, or NaN. */
function readNumber(line: Uint8Array, start: number, end: number): number {
  const numberEnd = end - LINE_END_BYTES;
  if (numberEnd <= start || line[numberEnd] !== CR || line[end - 1] !== LF) return NaN;
  const value = parseIntegerAt(line, start, numberEnd);
  return value >= 0 ? value : NaN;
}

function startsWith(line: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  if (end - start < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) if (line[start + i] !== prefix[i]) return false;
  return true;
}

function endLine(target: Uint8Array, at: number): number {
  target[at] = CR;
  target[at + 1] = LF;
  return at + LINE_END_BYTES;
}

function writeHex(target: Uint8Array, at: number, word: number): number {
  for (let shift = 28; shift >= 0; shift -= 4) target[at++] = HEX_DIGITS[(word >>> shift) & 15];
  return at;
}

/**
 * Reads eight hexadecimal digits as the bits of an integer; NaN if they are invalid. Only lower case is
 * valid, as this server writes it.
 */
function readHex(line: Uint8Array, at: number): number {
  let word = 0;
  for (const end = at + CRC_DIGITS / 2; at < end; at++) {
    const digit = HEX_DIGITS.indexOf(line[at]);
    if (digit < 0) return NaN;
    word = word * 16 + digit;
  }
  return word;
}
