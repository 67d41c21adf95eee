/**
 * Adds items to a filter, and looks for them.
 *
 * If a filter cannot grow, a command adds only its first items and has errors for others. It then propagates just those
 * first items, because a replica may have room for the rest. Redis propagates the whole command even then. So an error
 * that every server would have is left out when a command is replayed: it would stop the replica.
 */
import { BRIEF_BYTES_MAX, type Call } from '../../../parts/call';
import { fixedWord } from '../../../storage';
import { bloomType } from '..';
import type { BloomFilter } from '../filter';
import { newShape, type FilterParameters } from '../shape';
import { CANNOT_GROW, create, FULL, grow } from './allocation';
import { defaultParameters } from './options';

export const NOT_FOUND = 'ERR not found';
const MADD = fixedWord('BF.MADD');

/** Says for each item of a command whether it was new. A command with more items gets an array of its own. */
const RESULTS = new Uint8Array(1024);

/** Replies for each item whether the filter may have it. A key of another type has no items. */
export function findItems(call: Call): void {
  const { buffer, starts, ends } = call.args;
  timeIfLong(call);
  const record = call.lookup(1);
  const filter = call.cursorOf(bloomType);
  const isFilter = record !== 0 && call.keyspace.records.type(record) === filter.type;
  if (isFilter) filter.open(call.database, call.arg(1), record);
  if (call.spec.arity < 0) call.reply.array(call.argc - 2);
  for (let i = 2; i < call.argc; i++) call.reply.boolean(isFilter && filter.has(buffer, starts[i], ends[i]));
}

/** Adds the arguments from `first` on. A missing filter is created with the parameters or the defaults, but not for null. */
export function addItems(call: Call, first: number, parameters?: FilterParameters | null): void {
  const { argc, reply } = call;
  const { buffer, starts, ends } = call.args;
  timeIfLong(call);
  const filter = call.writable(call.cursorOf(bloomType), 1);
  if (filter === null) return;
  const isNew = !filter.exists;
  if (isNew && parameters === null) return reply.error(NOT_FOUND);
  if (isNew && !create(call, filter, newShape(parameters ?? defaultParameters(call)))) return;
  const results = argc <= RESULTS.length ? RESULTS : new Uint8Array(argc);
  let error: string | null = null;
  let added = 0;
  let end = first;
  for (; end < argc; end++) {
    results[end] = 0;
    if (filter.has(buffer, starts[end], ends[end])) continue;
    if (filter.isFull) error = grow(call, filter);
    if (error !== null) break;
    filter.addMissing();
    results[end] = 1;
    added++;
  }
  // The reply ends with the first item for which a filter that never grows has no room.
  const replyEnd = error === FULL ? end + 1 : argc;
  if (call.spec.arity < 0) reply.array(replyEnd - first);
  for (let i = first; i < end; i++) reply.boolean(results[i] === 1);
  if (error !== null) refuseItems(call, filter, end, replyEnd, error);
  if ((isNew || error !== null) && added > 0 && call.isPropagating) propagateItems(call, first, end);
  call.changed(added, 'bf.add');
}

function refuseItems(call: Call, filter: BloomFilter, first: number, end: number, error: string): void {
  const { buffer, starts, ends } = call.args;
  const isSilent = call.isReplay && (error === FULL || error === CANNOT_GROW);
  for (let i = first; i < end; i++) {
    if (isSilent || filter.has(buffer, starts[i], ends[i])) call.reply.boolean(false);
    else call.reply.error(error);
  }
}

function propagateItems(call: Call, first: number, end: number): void {
  const journal = call.propagate(2 + end - first);
  journal.fixed(MADD).word(call.arg(1));
  for (let i = first; i < end; i++) journal.word(call.arg(i));
}

function timeIfLong(call: Call): void {
  const { argc, args } = call;
  if (args.ends[argc - 1] - args.starts[2] > BRIEF_BYTES_MAX && argc <= call.spec.briefArgcMax) call.timeAlone();
}
