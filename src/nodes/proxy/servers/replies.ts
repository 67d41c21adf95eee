/**
 * Reads the few replies of servers that the proxy must understand. Nothing here throws, whatever a server has sent.
 */
import { asBuffer, ascii, EMPTY_BUFFER, parseIntegerAt, stringOfBytes } from '../../../base';
import { AggregateHead, replyEnd, replyTypes } from '../../../resp';

/** A script can return an error of any length. */
const ERROR_BYTES_MAX = 64 * 1024;
const head = new AggregateHead();

export function isError(reply: Uint8Array): boolean {
  return reply[0] === replyTypes.ERROR || reply[0] === replyTypes.BULK_ERROR;
}

/** Returns the text of an error reply, and '' for other replies. */
export function errorTextOf(reply: Uint8Array): string {
  return reply[0] === replyTypes.ERROR
    ? asBuffer(reply).toString('utf8', 1, Math.min(reply.length - 2, ERROR_BYTES_MAX))
    : '';
}

export function errorLine(text: string): Buffer {
  return Buffer.from(`-${text}\r\n`);
}

export function isNull(reply: Uint8Array): boolean {
  return /^(?:_|[$*]-)/.test(stringOfBytes(reply, 0, 2));
}

export function integerOf(reply: Uint8Array | undefined): number | null {
  const value = reply?.[0] === replyTypes.INTEGER ? parseIntegerAt(reply, 1, reply.length - 2) : NaN;
  return Number.isNaN(value) ? null : value;
}

/** The content of a string or a double; empty for other replies. */
export function contentOf(reply: Uint8Array | undefined): Buffer {
  const bytes = asBuffer(reply ?? EMPTY_BUFFER);
  const start = bytes.indexOf('\n') + 1;
  if (bytes[0] === replyTypes.BULK) return bytes.subarray(start, -2);
  if (bytes[0] === replyTypes.VERBATIM) return bytes.subarray(start + 'txt:'.length, -2);
  return bytes.subarray(1, bytes[0] === replyTypes.DOUBLE ? -2 : 1);
}

/** The elements of an aggregate, each a whole reply; none for other replies. */
export function elementsOf(reply: Uint8Array | undefined): Uint8Array[] {
  if (reply === undefined || !head.read(reply, 0, reply.length)) return [];
  const elements: Uint8Array[] = [];
  for (
    let at = head.position, end;
    elements.length < head.count && (end = replyEnd(reply, at, reply.length)) > 0;
    at = end
  )
    elements.push(reply.subarray(at, end));
  return elements;
}

/** @param elements whole replies */
export function arrayOf(elements: readonly Uint8Array[]): Buffer {
  return Buffer.concat([ascii(`*${elements.length}\r\n`), ...elements]);
}

export function bulkOf(text: string): Buffer {
  return Buffer.from(`$${Buffer.byteLength(text)}\r\n${text}\r\n`);
}
