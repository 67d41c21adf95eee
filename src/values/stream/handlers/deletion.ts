/**
 * Deletes entries of a stream together with what its groups know about them: XDELEX, XACKDEL, and the options KEEPREF,
 * DELREF and ACKED of XADD and XTRIM.
 *
 * A group refers to an entry while the entry is pending. XDEL leaves such references, so a consumer can be asked for an
 * entry that no longer exists. DELREF removes them too. ACKED deletes only entries to which no group refers, and which
 * all groups have read.
 *
 * These commands came with Redis 8.2. What they propagate is their result in the words of Redis 7.0: XACK for removed
 * references, XDEL or XTRIM for deleted entries.
 */
import { Bytes } from '../../../base';
import { EXACTLY, MAXLEN, type Call, type Handler } from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import { fixedWord, NumberList, type Address, type Numbers } from '../../../storage';
import type { stream } from '../commands';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import {
  DELETE_REFERENCES,
  KEEP_REFERENCES,
  parseId,
  referencesOption,
  UNREFERENCED,
  type StreamOptions,
} from './arguments';
import { IdList } from './id-list';
import { LARGEST_ID, SMALLEST_ID } from './replies';
import { MAXDELETEDID, XSETID, XTRIM } from '../command-streams';

const NUMIDS_NOT_POSITIVE = 'ERR Number of IDs must be a positive integer';
const TOO_FEW_IDS = 'ERR The `numids` parameter must match the number of arguments';
const IDS_MISSING = 'ERR IDS option is required';

const XACK = fixedWord('XACK');
const XDEL = fixedWord('XDEL');

/** The most IDs in one XDEL that stands for trimming. */
const NAMED_IDS_MAX = 1024;

/** Replies for each id. */
const NO_SUCH_ENTRY = -1;
const DELETED = 1;
const STILL_REFERENCED = 2;

const id = new StreamId();
const other = new StreamId();
const text = new Bytes();
const name = new Bytes();

export const streamDeletionHandlers = {
  XDELEX(call) {
    const stream = call.writable(call.stream, 1);
    if (stream === null || !options.parse(call, 2)) return;
    if (!stream.exists) return replyNoEntries(call);
    if (!options.areIdsValid(call)) return;
    const groups = stream.groupAddresses();
    const { idsAt, count, references } = options;
    const deletedAt = new NumberList();
    let removed = 0;
    call.reply.array(count);
    for (let i = idsAt; i < idsAt + count; i++) {
      id.parse(call.arg(i));
      if (references === UNREFERENCED && isReferenced(stream, groups, id)) {
        call.reply.integer(STILL_REFERENCED);
        continue;
      }
      if (references === DELETE_REFERENCES) removed += removeReferences(call, stream, groups, id);
      const isDeleted = stream.delete(id);
      if (isDeleted) deletedAt.push(i);
      call.reply.integer(isDeleted ? DELETED : NO_SUCH_ENTRY);
    }
    propagateDeleted(call, deletedAt.all);
    call.changed(deletedAt.length + removed);
    if (deletedAt.length > 0) call.notify('xdel');
  },

  XACKDEL(call) {
    const stream = call.writable(call.stream, 1);
    if (stream === null || !options.parse(call, 3)) return;
    const group = stream.findGroup(call.arg(2));
    if (group === 0) return replyNoEntries(call);
    if (!options.areIdsValid(call)) return;
    const groups = stream.groupAddresses();
    const { idsAt, count, references } = options;
    const deletedAt = new NumberList();
    let removed = 0;
    call.reply.array(count);
    for (let i = idsAt; i < idsAt + count; i++) {
      id.parse(call.arg(i));
      if (!removeReference(call, stream, group, id)) {
        call.reply.integer(NO_SUCH_ENTRY);
        continue;
      }
      removed++;
      if (references === DELETE_REFERENCES) removed += removeReferences(call, stream, groups, id);
      const isKept = references === UNREFERENCED && isReferenced(stream, groups, id);
      if (!isKept && stream.delete(id)) deletedAt.push(i);
      call.reply.integer(isKept ? STILL_REFERENCED : DELETED);
    }
    propagateDeleted(call, deletedAt.all);
    call.changed(deletedAt.length + removed);
    if (deletedAt.length > 0) call.notify('xdel');
  },
} satisfies Partial<Handlers<typeof stream, Handler>>;

/** The arguments after the key, and after the group of XACKDEL. One object serves all commands. */
class DeletionOptions {
  references = KEEP_REFERENCES;
  idsAt = 0;
  count = 0;

  /** Parses the arguments from `first` on, except the ids themselves; false after the error reply. */
  parse(call: Call, first: number): boolean {
    let references: number | null = null;
    this.idsAt = 0;
    for (let i = first; i < call.argc; i++) {
      const option: number | null = references === null ? referencesOption(call.arg(i)) : null;
      if (option !== null) {
        references = option;
      } else if (call.is(i, 'ids') && i + 1 < call.argc) {
        this.count = call.positive(i + 1, NUMIDS_NOT_POSITIVE);
        if (Number.isNaN(this.count)) return false;
        this.idsAt = i + 2;
        i = this.idsAt + this.count - 1;
        if (i >= call.argc) return call.fail(TOO_FEW_IDS);
      } else {
        return call.fail(SYNTAX_ERROR);
      }
    }
    this.references = references ?? KEEP_REFERENCES;
    if (this.idsAt > 0) return true;
    return call.fail(IDS_MISSING);
  }

  /** Whether all ids are valid; false after the error reply. */
  areIdsValid(call: Call): boolean {
    for (let i = this.idsAt; i < this.idsAt + this.count; i++) if (!parseId(call, i, id)) return false;
    return true;
  }
}

const options = new DeletionOptions();

function replyNoEntries(call: Call): void {
  call.reply.array(options.count);
  for (let i = 0; i < options.count; i++) call.reply.integer(NO_SUCH_ENTRY);
}

/** Propagates the deletion of the entries whose ids are in these arguments. */
function propagateDeleted(call: Call, deletedAt: Numbers): void {
  if (!call.isPropagating || deletedAt.length === 0) return;
  const entry = call
    .propagate(2 + deletedAt.length)
    .fixed(XDEL)
    .word(call.arg(1));
  for (const i of deletedAt) entry.word(call.arg(i));
}

// ── references of groups ─────────────────────────────────────────────────────────────────────────────────────────

/** Whether a group has not read the entry yet, or has not acknowledged it. */
function isReferenced({ groups }: Stream, all: Numbers, entry: StreamId): boolean {
  for (const group of all) {
    if (groups.lastId(group, other).compare(entry) < 0 || groups.findPending(group, entry) !== 0) return true;
  }
  return false;
}

/** Removes and propagates the references of all groups to an entry. Returns their number. */
function removeReferences(call: Call, stream: Stream, all: Numbers, entry: StreamId): number {
  let removed = 0;
  for (const group of all) if (removeReference(call, stream, group, entry)) removed++;
  return removed;
}

/** Removes and propagates the reference of a group to an entry. Returns whether there was one. */
function removeReference(call: Call, { groups }: Stream, group: Address, entry: StreamId): boolean {
  const pending = groups.findPending(group, entry);
  if (pending === 0) return false;
  groups.removePending(group, pending, entry);
  if (call.isPropagating) {
    call.propagate(4).fixed(XACK).word(call.arg(1)).word(groups.name(group, name)).word(entry.text(text));
  }
  return true;
}

// ── trimming ─────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Trims the stream in argument 1 with DELREF or ACKED, and propagates that. Returns the number of deleted entries.
 * With ACKED, entries between the deleted ones may remain.
 */
export function trimReferenced(call: Call, stream: Stream, trimming: StreamOptions): number {
  if (!stream.exists) return 0;
  const groups = stream.groupAddresses();
  const ids = idsToTrim(stream, groups, trimming);
  if (ids.length === 0) return 0;
  const deletedBefore = stream.maxDeletedId(new StreamId());
  const entry = new StreamId();
  for (let i = 0; i < ids.length; i++) {
    ids.read(i, entry);
    if (trimming.references === DELETE_REFERENCES) removeReferences(call, stream, groups, entry);
    stream.delete(entry);
  }
  // Trimmed entries do not count as deleted individually. XSETID cannot set 0-0, so 0-1 stands for "none".
  const hasGaps = stream.length > 0 && stream.firstId(other).compare(entry) < 0;
  if (hasGaps && deletedBefore.isZero) deletedBefore.increment();
  stream.setMaxDeletedId(deletedBefore);
  if (!call.isPropagating) return ids.length;
  if (!hasGaps) {
    call.propagate(5).fixed(XTRIM).word(call.arg(1)).fixed(MAXLEN).fixed(EXACTLY).integer(stream.length);
    return ids.length;
  }
  for (let i = 0; i < ids.length; i++) {
    if (i % NAMED_IDS_MAX === 0)
      call
        .propagate(2 + Math.min(NAMED_IDS_MAX, ids.length - i))
        .fixed(XDEL)
        .word(call.arg(1));
    call.node.journal.word(ids.read(i, entry).text(text));
  }
  const lastId = stream.lastId(other).text(text);
  call.propagate(5).fixed(XSETID).word(call.arg(1)).word(lastId).fixed(MAXDELETEDID).word(deletedBefore.text(text));
  return ids.length;
}

/**
 * The ids of the entries that trimming deletes. As in Redis, it ends with the first node that could not go as a whole,
 * and before a node that might exceed the limit.
 */
function idsToTrim(stream: Stream, groups: Numbers, trimming: StreamOptions): IdList {
  const ids = new IdList();
  const { length, firstId, limit, references } = trimming;
  const countMax = length >= 0 ? stream.length - length : Infinity;
  const walk = stream.range(SMALLEST_ID, LARGEST_ID, false);
  let node = 0;
  let isLastNode = false;
  while (ids.length < countMax && walk.next()) {
    if (length < 0 && walk.id.compare(firstId) >= 0) break;
    if (walk.node.node !== node) {
      const withNode = ids.length + walk.node.count;
      if (isLastNode || (limit > 0 && withNode > limit)) break;
      node = walk.node.node;
      isLastNode = withNode > countMax;
    }
    if (references === UNREFERENCED && isReferenced(stream, groups, walk.id)) continue;
    ids.push(walk.id);
  }
  return ids;
}
