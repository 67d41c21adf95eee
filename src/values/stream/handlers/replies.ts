/**
 * Replies of stream commands: ids, entries, and lists whose length is known only after they are written.
 *
 * Such a list is written *aside*, to a separate output, and appended after its header when it is complete. Short
 * outputs are copied; long ones are handed over without a copy. Counting the entries first would mean to iterate
 * twice, because deleted entries lie between the others.
 */
import { Bytes, Output } from '../../../base';
import type { ReplyWriter } from '../../../resp';
import { PLAIN_DELIVERIES_MAX, widenDeliveries } from '../deliveries';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import type { StreamWalk } from '../stream-walk';

/** The bounds of unlimited ranges. Do not modify them. */
export const SMALLEST_ID = new StreamId();
export const LARGEST_ID = StreamId.max();

const text = new Bytes();
/** Unused outputs. */
const idle: Output[] = [];

export function replyId(reply: ReplyWriter, id: StreamId): void {
  reply.bulk(id.text(text));
}

export function replyDeliveries(reply: ReplyWriter, deliveries: number): void {
  if (deliveries <= PLAIN_DELIVERIES_MAX) reply.integer(deliveries);
  else reply.int64(widenDeliveries(deliveries));
}

/**
 * Replies the current entry of an iteration: its id, and its fields with their values. The caller writes `more` further
 * elements of it.
 */
export function replyEntry(reply: ReplyWriter, walk: StreamWalk, more = 0): void {
  reply.array(2 + more);
  replyId(reply, walk.id);
  reply.array(walk.fieldCount * 2);
  walk.node.writeFields(reply.out);
}

/** Replies the entries from `first` to `last`, at most `limit` of them; 0 for all. */
export function replyRange(
  reply: ReplyWriter,
  stream: Stream,
  first: StreamId,
  last: StreamId,
  limit: number,
  isBackwards: boolean,
): void {
  const walk = stream.range(first, last, isBackwards);
  if (walk.next()) replyRest(reply, walk, limit);
  else reply.emptyArray();
}

/** Replies the current entry of an iteration and those after it, at most `limit` of them; 0 for all. */
function replyRest(reply: ReplyWriter, walk: StreamWalk, limit: number): void {
  const out = beginAside(reply);
  let count = 0;
  do replyEntry(reply, walk);
  while (++count !== limit && walk.next());
  const aside = endAside(reply, out);
  reply.array(count);
  appendAside(reply, aside);
}

/** Replies the entry with this id, which must exist. */
export function replyEntryOf(reply: ReplyWriter, stream: Stream, id: StreamId, more = 0): void {
  const walk = stream.range(id, id, false);
  walk.next();
  replyEntry(reply, walk, more);
}

/** Makes `reply` write to a separate output. Returns the original one, for `endAside`. */
export function beginAside(reply: ReplyWriter): Output {
  const { out } = reply;
  reply.out = idle.pop() ?? new Output();
  return out;
}

/** Makes `reply` write to `out` again. Returns the separate output, for `appendAside`. */
export function endAside(reply: ReplyWriter, out: Output): Output {
  const aside = reply.out;
  reply.out = out;
  return aside;
}

/** Appends the separate output to the reply. */
export function appendAside(reply: ReplyWriter, aside: Output): void {
  reply.out.append(aside);
  idle.push(aside);
}
