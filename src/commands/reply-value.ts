/**
 * Replies that are rare and nested are built as plain values first.
 */
import type { ReplyWriter } from '../resp';
import { replyBulk } from './byte-strings';

export type ReplyValue = string | number | null | readonly ReplyValue[] | { readonly [name: string]: ReplyValue };

/**
 * Writes plain values as replies: an object as a map, a number as an integer, a string with one character per byte.
 */
export function replyValue(reply: ReplyWriter, value: ReplyValue): void {
  if (value === null) return reply.null();
  if (typeof value === 'string') return replyBulk(reply, value);
  if (typeof value === 'number') return reply.integer(value);
  const items: readonly ReplyValue[] = Array.isArray(value) ? value : Object.entries(value).flat();
  if (Array.isArray(value)) reply.array(items.length);
  else reply.map(items.length / 2);
  for (const item of items) replyValue(reply, item);
}
