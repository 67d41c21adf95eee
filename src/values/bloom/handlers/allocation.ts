/**
 * Creates filters and appends layers for commands, within the limits of size and memory.
 *
 * A short command can ask for gigabytes, so the check of `maxmemory` that precedes every write is not enough. No key may
 * be evicted while a command runs. A layer is therefore admitted if eviction can make room for it afterwards. Its pages
 * are blank, so they take little of the machine's memory until then.
 */
import { CacheError, sum } from '../../../base';
import { BRIEF_BYTES_MAX, type Call } from '../../../parts/call';
import { errorReplyFor } from '../../../commands/errors';
import { LOADCHUNK } from '..';
import { filterMemory, type BloomFilter } from '../filter';
import { encodeHeader, HEADER_ITERATOR } from '../header';
import { FILTER_BYTES_MAX, grownShape, isWithinLimit, type FilterShape } from '../shape';

export const FULL = 'ERR non scaling filter is full';
export const CANNOT_GROW = 'ERR problem inserting into filter';
const CANNOT_CREATE = 'ERR could not create filter';
const SIZE_LIMIT = `a filter may have at most ${FILTER_BYTES_MAX} bytes`;
const TOO_LARGE_TO_CREATE = `ERR Insufficient memory to create filter: ${SIZE_LIMIT}`;
const TOO_LARGE_TO_GROW = `${CANNOT_GROW}: ${SIZE_LIMIT}`;
const OVER_MAXMEMORY = "OOM command not allowed when used memory > 'maxmemory'. The filter does not fit.";

/** Any write may exceed the limit by a little. A script or a transaction must not fail halfway for so few bytes. */
const UNCHECKED_BYTES_MAX = 4096;

/**
 * Returns false after the error reply. The filter is propagated as its header, because the defaults of a replica, or
 * those after a restart, may be others.
 */
export function create(call: Call, filter: BloomFilter, shape: FilterShape | null): boolean {
  if (shape === null) return call.fail(CANNOT_CREATE);
  if (!isWithinLimit(shape)) return call.fail(TOO_LARGE_TO_CREATE);
  const refusal = refusalOf(call, filter, shape);
  if (refusal !== null) return call.fail(refusal);
  filter.create(shape);
  if (call.isPropagating)
    call.propagate(4).fixed(LOADCHUNK).word(call.arg(1)).integer(HEADER_ITERATOR).word(encodeHeader(shape));
  return true;
}

/** Appends a layer to a full filter. Returns the text of the error, or null if it has grown. */
export function grow(call: Call, filter: BloomFilter): string | null {
  if (!filter.isScaling) return FULL;
  const shape = grownShape(filter.shape());
  if (shape === null) return CANNOT_GROW;
  if (!isWithinLimit(shape)) return TOO_LARGE_TO_GROW;
  const refusal = refusalOf(call, filter, shape);
  if (refusal !== null) return refusal;
  try {
    filter.grow(shape.layers.at(-1)!);
    return null;
  } catch (error) {
    // The command must go on, to propagate the items that it has added.
    if (error instanceof CacheError && error.code === 'OUT_OF_MEMORY') return errorReplyFor(error);
    throw error;
  }
}

/** Why the filter may not get this shape, or null. A replayed command has passed the limit of the server that first ran it. */
function refusalOf(call: Call, filter: BloomFilter, shape: FilterShape): string | null {
  const { maxmemory } = call.node.settings.values;
  const addedBytes = filterMemory(shape) - filter.memoryBytes;
  if (addedBytes > BRIEF_BYTES_MAX && !call.isTimedAlone && call.argc <= call.spec.briefArgcMax) call.timeAlone();
  if (call.isReplay || addedBytes <= UNCHECKED_BYTES_MAX) return null;
  const otherBytes = call.keyspace.eviction.usedBytes - filter.memoryBytes;
  if (maxmemory > 0 && otherBytes * (1 - evictableShare(call)) + filterMemory(shape) > maxmemory) return OVER_MAXMEMORY;
  return call.keyspace.ledger?.refusalOf(addedBytes) ?? null;
}

/** Estimates which share of the memory the policy can free, as if all keys had the same size. */
function evictableShare({ keyspace, node }: Call): number {
  const policy = node.settings.values['maxmemory-policy'];
  if (!policy.startsWith('volatile')) return policy === 'noeviction' ? 0 : 1;
  const databases = keyspace.usedDatabases();
  return (
    sum(databases, ({ expiring }) => expiring) /
    Math.max(
      1,
      sum(databases, ({ size }) => size),
    )
  );
}
