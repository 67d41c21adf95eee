/**
 * Encodes JavaScript values as replies. It is the reverse of decode.ts.
 *
 * A decoded reply has lost some of its types: 1 may have been a double, and null a null array. So a program that changes a
 * reply passes the original as a *model*, and each value takes the type that stands at its place there.
 */
import { isUint8Array } from 'node:util/types';
import { asBuffer, CacheError, EMPTY_BUFFER, Output } from '../base';
import { DECODE_DEPTH_MAX, PushReply, type Reply } from './decode';
import { AggregateHead, replyEnd } from './reply-ranges';
import * as type from './types';
import { ReplyWriter } from './writer';

const STATUS_WORDS = /^(?:OK|PONG|QUEUED)$/;
const head = new AggregateHead();

/**
 * Encodes a value as a reply. The strings OK, PONG and QUEUED become simple strings, and all other strings and Buffers bulk
 * strings. A safe integer becomes an integer, and any other number a double.
 * @throws CacheError PROTOCOL for a value that RESP cannot express
 */
export function encodeReply(reply: Reply, protocol: 2 | 3 = 2): Buffer {
  return encodeReplyLike(EMPTY_BUFFER, reply, protocol);
}

export function encodeReplyLike(model: Uint8Array, reply: Reply, protocol: 2 | 3): Buffer {
  const writer = new ReplyWriter(new Output());
  writer.protocol = protocol;
  try {
    write(writer, reply, asBuffer(model), 0);
    return writer.out.take();
  } finally {
    writer.out.clear();
  }
}

/** The text of the error reply for anything that was thrown. */
export function errorReplyText(error: unknown): string {
  if (isReplyError(error)) return error.message;
  return `ERR ${String((error as Error | null)?.message ?? error)}`;
}

/** It does not test the class, because `import` and `require` load one each. */
export function isReplyError(value: unknown): value is CacheError {
  return value instanceof Error && (value as CacheError).code === 'REPLY';
}

function write(writer: ReplyWriter, value: unknown, model: Buffer, depth: number): void {
  const kind = model.at(0);
  if (value === null) return kind === type.ARRAY ? writer.nullArray() : writer.null();
  if (typeof value === 'string' || isUint8Array(value)) return writeString(writer, value, model);
  if (typeof value === 'boolean') return writer.boolean(value);
  if (typeof value === 'bigint')
    return BigInt.asIntN(64, value) === value && kind !== type.BIG_NUMBER
      ? writer.int64(value)
      : writer.bigNumber(String(value));
  if (value instanceof Error) return writer.error(errorReplyText(value));
  if (typeof value !== 'number') return writeAggregate(writer, value, model, depth);
  if (kind === type.DOUBLE && Number(model.toString('latin1', 1)) === value) writer.raw(model);
  else if (Number.isSafeInteger(value) && kind !== type.DOUBLE) writer.integer(value);
  else writer.double(value);
}

function writeString(writer: ReplyWriter, value: string | Uint8Array, model: Buffer): void {
  const kind = model.at(0);
  if (kind === type.VERBATIM) return writer.verbatim(typeof value === 'string' ? value : asBuffer(value).toString());
  if (typeof value !== 'string') return writer.bulkAt(value, 0, value.length);
  const isSimple = kind === undefined ? STATUS_WORDS.test(value) : kind === type.SIMPLE && !/[\r\n]/.test(value);
  if (isSimple) writer.simple(value);
  else writer.text(value);
}

function writeAggregate(writer: ReplyWriter, value: unknown, model: Buffer, depth: number): void {
  if (depth >= DECODE_DEPTH_MAX) throw new CacheError('PROTOCOL', `a reply is nested deeper than ${DECODE_DEPTH_MAX}`);
  let at = head.read(model, 0, model.length) ? head.position : model.length;
  for (const element of beginAggregate(writer, value)) {
    const end = at < model.length ? replyEnd(model, at, model.length) : at;
    write(writer, element, model.subarray(at, end), depth + 1);
    at = end;
  }
}

/** Writes the header, and returns the values that must follow. */
function beginAggregate(writer: ReplyWriter, value: unknown): Iterable<unknown> {
  if (value instanceof PushReply) {
    writer.push(value.values.length);
    return value.values;
  }
  if (value instanceof Map) {
    writer.map(value.size);
    return [...value].flat();
  }
  if (value instanceof Set) writer.set(value.size);
  else if (Array.isArray(value)) writer.array(value.length);
  else
    throw new CacheError(
      'PROTOCOL',
      `a value of the type ${typeof value} is no reply; use a string, an array or a Map`,
    );
  return value;
}
