/**
 * The loop of commands that name many keys, such as MGET and DEL. It fetches several keys at a time, so that their
 * waits for main memory overlap (see tables/lookahead.ts).
 */
import { LOOKAHEAD_MAX } from '../storage';
import type { Call } from './call';

/** Fewer keys are not worth ending the lookahead of the pipeline, which has fetched the first one. */
const FETCHED_KEYS_MIN = 3;

/**
 * Calls `visit` with the number of argument 1 and of every `step`th argument after it. Returns how often it has
 * returned true. `visit` must not open a collection.
 */
export function visitKeys(call: Call, step: number, visit: (call: Call, i: number) => boolean): number {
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
      lookahead.at = row;
      if (visit(call, i)) count++;
      call.checkResultSize(out.length - replyStart);
    }
  } finally {
    lookahead.clear();
  }
  return count;
}
