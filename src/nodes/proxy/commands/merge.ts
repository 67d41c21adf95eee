/**
 * Merges the replies to the parts of a divided command into one reply.
 *
 * The parts are not decoded: elements of arrays are copied as ranges of bytes. If any part is an error, the whole
 * reply is an error, because a client must never get a shorter array or a smaller sum as the result. A part without
 * the expected shape is an error too.
 */
import { ZERO } from '../../../base';
import type { Merge } from '../../../commands';
import { AggregateHead, replyEnd, replyTypes, type ReplyWriter } from '../../../resp';
import { BAD_PART, ranInPart } from '../error-replies';
import { errorLine, errorTextOf, integerOf, isError } from '../servers/replies';

const MAY_HAVE_RUN = /^(?:UNKNOWNOUTCOME|NOREPLICAS Done) /;
/** The array headers of the parts that are being merged. */
const heads: AggregateHead[] = [];

/** One complete reply per part, by number of part. */
export type PartReplies = readonly Uint8Array[];

/**
 * Writes one reply from the replies to the parts of a divided command.
 * @param owners for 'in order': which part each element of the result comes from
 * @param isWrite whether the command changes data
 */
export function mergeReplies(
  merge: Merge,
  parts: PartReplies,
  owners: Int16Array,
  reply: ReplyWriter,
  isWrite = false,
): void {
  const failure = failureOf(parts, isWrite ? 'data' : merge === 'all ok' ? 'other' : 'nothing');
  if (failure !== null) return reply.raw(failure);
  const isMerged =
    merge === 'in order'
      ? mergeInOrder(parts, owners, reply)
      : merge === 'sum'
        ? mergeSum(parts, reply)
        : merge === 'all ok'
          ? mergeAllOk(parts, reply)
          : concatenate(parts, reply);
  if (!isMerged) reply.error(BAD_PART);
}

/**
 * The error for a command with these replies to its parts; null if none has failed. A command that has run in part is no
 * refusal. Clients take any usual error of a write for one. Of other changes, only the errors that say so are replaced.
 */
export function failureOf(parts: PartReplies, changes: 'data' | 'other' | 'nothing'): Uint8Array | null {
  const failure = parts.find(isError) ?? null;
  if (failure === null || changes === 'nothing') return failure;
  const unknown = parts.find((part) => MAY_HAVE_RUN.test(errorTextOf(part)));
  if (unknown !== undefined || parts.every(isError)) return unknown ?? failure;
  const text = errorTextOf(failure);
  return changes === 'data' || /^CLUSTERDOWN\b/.test(text) ? errorLine(ranInPart(text)) : failure;
}

function mergeSum(parts: PartReplies, reply: ReplyWriter): boolean {
  let sum = 0;
  for (const part of parts) {
    const value = integerOf(part);
    if (value === null) return false;
    sum += value;
  }
  reply.integer(sum);
  return true;
}

function mergeAllOk(parts: PartReplies, reply: ReplyWriter): boolean {
  for (const part of parts) if (part[0] !== replyTypes.SIMPLE) return false;
  reply.raw(parts[0]);
  return true;
}

function concatenate(parts: PartReplies, reply: ReplyWriter): boolean {
  if (!readHeads(parts)) return false;
  let count = 0;
  for (let i = 0; i < parts.length; i++) count += heads[i].count;
  reply.array(count);
  parts.forEach((part, i) => reply.out.bytes(part, heads[i].position, part.length));
  return true;
}

function mergeInOrder(parts: PartReplies, owners: Int16Array, reply: ReplyWriter): boolean {
  if (!readHeads(parts)) return false;
  for (let i = 0; i < owners.length; i++) heads[owners[i]].count--;
  for (let i = 0; i < parts.length; i++) if (heads[i].count !== 0) return false;
  reply.array(owners.length);
  for (let i = 0; i < owners.length;) {
    const owner = owners[i];
    const head = heads[owner];
    const start = head.position;
    let end = start;
    // Consecutive elements from one part are adjacent in its reply: they are copied at once.
    for (; i < owners.length && owners[i] === owner; i++) end = elementEnd(parts[owner], end);
    reply.out.bytes(parts[owner], start, end);
    head.position = end;
  }
  return true;
}

/** The part is known to be valid, so a bulk string needs only its length. */
function elementEnd(part: Uint8Array, start: number): number {
  if (part[start] !== replyTypes.BULK || part[start + 1] < ZERO) return replyEnd(part, start, part.length);
  let length = 0;
  let at = start + 1;
  while (part[at] >= ZERO) length = length * 10 + part[at++] - ZERO;
  return at + 2 + length + 2;
}

/** Fills `heads`. Returns false if a part is not an array. */
function readHeads(parts: PartReplies): boolean {
  for (let i = 0; i < parts.length; i++) {
    const head = (heads[i] ??= new AggregateHead());
    if (parts[i][0] !== replyTypes.ARRAY || !head.read(parts[i], 0, parts[i].length) || head.count < 0) return false;
  }
  return true;
}
