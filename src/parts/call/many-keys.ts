/**
 * The loops of commands that name many keys or members, such as MGET and HMGET. They fetch several at a time, so that their
 * waits for main memory overlap (see tables/lookahead.ts).
 */
import type { Bytes } from '../../base';
import { LOOKAHEAD_MAX } from '../../storage';
import type { Hash, MemberSet, SortedSet } from '../../values';
import type { Call } from './call';

/** Fewer keys are not worth ending the lookahead of the pipeline, which has fetched the first one. */
export const FETCHED_KEYS_MIN = 3;

/**
 * Calls `visit` with the number of argument 1 and of every `step`th argument after it. Returns how often it has
 * returned true. `visit` must not open a collection.
 */
export function visitKeys(
  call: Call,
  step: number,
  visit: (call: Call, i: number) => boolean,
  readsValues = false,
): number {
  const { argc } = call;
  const { lookahead } = call.keyspace;
  let count = 0;
  if (argc <= FETCHED_KEYS_MIN * step) {
    for (let i = 1; i < argc; i += step) if (visit(call, i)) count++;
    return count;
  }
  const { out } = call.reply;
  const replyStart = out.length;
  try {
    for (let i = 1, row = 0; i < argc; i += step, row = (row + 1) % LOOKAHEAD_MAX) {
      if (row === 0) lookahead.fetchArguments(call.database, call.args, i, step);
      if (row === 0 && readsValues) lookahead.fetchValues();
      lookahead.at = row;
      if (visit(call, i)) count++;
      call.checkResultSize(out.length - replyStart);
    }
  } finally {
    lookahead.clear();
  }
  return count;
}

/**
 * Returns argument i, in a loop over the members that a command names: argument 2 and every `step`th after it. Those of a
 * large collection are fetched several at a time.
 */
export function memberAt(call: Call, collection: Hash | MemberSet | SortedSet, i: number, step = 1): Bytes {
  if (i + step < call.argc && (i - 2) % (step * LOOKAHEAD_MAX) === 0) collection.fetchMembers(call.args, i, step);
  return call.arg(i);
}
