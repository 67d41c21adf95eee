/**
 * Reads and writes strings with one character per byte: those of Lua, and names that are keys of a Map.
 * ReplyWriter would encode them as UTF-8.
 */
import { CR, LF, stringOfBytes, writeString, type Output } from '../base';
import type { CommandArguments } from './keys';
import { HEAD_BYTES_MAX, replyTypes, writeHead, type ReplyWriter } from '../resp';

const { BULK, ERROR } = replyTypes;

const PIECE_BYTES = 8 * 1024;
/** Statistics and the log get only the beginning of an error. */
const ERROR_SUMMARY_BYTES = 256;

export function argumentString({ buffer, starts, ends }: CommandArguments, i: number): string {
  return stringOfBytes(buffer, starts[i], ends[i]);
}

/** Writes CR LF. Returns the position after them. */
export function endLine(buffer: Uint8Array, end: number): number {
  buffer[end] = CR;
  buffer[end + 1] = LF;
  return end + 2;
}

export function replyBulk({ out }: ReplyWriter, text: string, type: number = BULK): void {
  out.reserve(HEAD_BYTES_MAX);
  out.position = writeHead(out.buffer, out.position, type, text.length);
  for (; text.length > PIECE_BYTES; text = text.slice(PIECE_BYTES)) appendPiece(out, text.slice(0, PIECE_BYTES));
  appendLine(out, text);
}

export function replyBulks(reply: ReplyWriter, texts: readonly string[]): void {
  reply.array(texts.length);
  for (const text of texts) replyBulk(reply, text);
}

/** Writes a reply that consists of one line. CR and LF in it become blanks. */
export function replyLine({ out }: ReplyWriter, type: number, text: string): void {
  out.byte(type);
  appendAsLine(out, text);
}

export function appendAsLine(out: Output, text: string): void {
  for (; text.length > PIECE_BYTES; text = text.slice(PIECE_BYTES))
    appendPiece(out, oneLine(text.slice(0, PIECE_BYTES)));
  appendLine(out, oneLine(text));
}

export function replyError(reply: ReplyWriter, text: string): void {
  reply.errors++;
  reply.lastError = Buffer.from(oneLine(text.slice(0, ERROR_SUMMARY_BYTES)), 'latin1').toString();
  replyLine(reply, ERROR, trimLineEnds(`-${text}`).slice(1));
}

export function trimLineEnds(text: string): string {
  let end = text.length;
  while (text[end - 1] === '\r' || text[end - 1] === '\n') end--;
  return text.slice(0, end).replace(/^[\r\n]+/, '');
}

function oneLine(text: string): string {
  return text.includes('\n') || text.includes('\r') ? text.replace(/[\r\n]/g, ' ') : text;
}

function appendPiece(out: Output, text: string): void {
  out.reserve(text.length);
  out.position = writeString(text, out.buffer, out.position);
}

function appendLine(out: Output, text: string): void {
  out.reserve(text.length + 2);
  out.position = endLine(out.buffer, writeString(text, out.buffer, out.position));
}
