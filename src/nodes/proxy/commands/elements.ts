/**
 * Reads and filters replies that may have millions of elements. Only one element at a time is on the V8 heap.
 */
import { ascii, EMPTY_BUFFER, Output } from '../../../base';
import { AggregateHead, replyEnd } from '../../../resp';
import { contentOf } from '../servers/replies';

const head = new AggregateHead();

/** The elements of an aggregate, each a whole reply; none for other replies. */
export function* eachElement(reply = EMPTY_BUFFER): Generator<Uint8Array, undefined> {
  if (!head.read(reply, 0, reply.length)) return;
  for (let { count, position } = head; count > 0; count--) {
    const end = replyEnd(reply, position, reply.length);
    if (end <= 0) return;
    yield reply.subarray(position, end);
    position = end;
  }
}

export function elementCount(reply: Uint8Array): number {
  return head.read(reply, 0, reply.length) ? Math.max(0, head.count) : 0;
}

/** Returns one array with those strings of the arrays that pass. The test also gets the number of the array. */
export function arrayWhere(arrays: readonly Uint8Array[], test: (content: Buffer, array: number) => boolean): Buffer {
  const out = new Output();
  let count = 0;
  for (const [i, array] of arrays.entries()) {
    for (const element of eachElement(array)) {
      if (!test(contentOf(element), i)) continue;
      out.constant(element);
      count++;
    }
  }
  return Buffer.concat([ascii(`*${count}\r\n`), out.take()]);
}
