/**
 * Stream commands that add, read and delete entries of one stream. Commands that read several streams or block are
 * in read.ts, consumer groups in groups.ts, claims.ts and release.ts, idempotent producers in producers.ts, XINFO in
 * info.ts.
 */
import { Bytes } from '../../../base';
import { EXACTLY, MAXLEN, NO_SUCH_KEY, type Call, type Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import type { stream } from '../commands';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import {
  ID_AUTOMATIC,
  ID_GIVEN,
  ID_SEQUENCE_AUTOMATIC,
  KEEP_REFERENCES,
  parseEnd,
  parseId,
  parseStart,
  StreamOptions,
} from './arguments';
import { streamClaimHandlers } from './claims';
import { streamDeletionHandlers, trimReferenced } from './deletion';
import { streamGroupHandlers } from './groups';
import { streamInfoHandlers } from './info';
import { messageName, recordAdded, replyDuplicate, streamProducerHandlers } from './producers';
import { streamReadHandlers } from './read';
import { streamReleaseHandlers } from './release';
import { replyId, replyRange } from './replies';
import { XADD, XTRIM } from '../command-streams';

const ID_IS_ZERO = 'ERR The ID specified in XADD must be greater than 0-0';
const ID_NOT_ABOVE_TOP = 'ERR The ID specified in XADD is equal or smaller than the target stream top item';
const IDS_EXHAUSTED = 'ERR The stream has exhausted the last possible ID, unable to add more items';
const ENTRY_IS_TOO_LARGE = 'ERR Elements are too large to be stored';
const ENTRIES_ADDED_IS_NEGATIVE = 'ERR entries_added must be positive';
const ENTRIES_ADDED_BELOW_LENGTH = 'ERR The entries_added specified in XSETID is smaller than the target stream length';
const ID_BELOW_GIVEN_DELETED = 'ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id';
const ID_BELOW_DELETED = 'ERR The ID specified in XSETID is smaller than current max_deleted_entry_id';
const ID_BELOW_TOP = 'ERR The ID specified in XSETID is smaller than the target stream top item';

const options = new StreamOptions();
const first = new StreamId();
const last = new StreamId();

export const streamHandlers: Handlers<typeof stream, Handler> = {
  XADD(call) {
    const idAt = options.parseAdd(call);
    if (idAt < 0) return;
    const fieldsAt = idAt + 1;
    const fields = call.argc - fieldsAt;
    if (fields < 2 || fields % 2 !== 0) return call.wrongArity();
    if (options.idKind === ID_GIVEN && options.id.isZero) return call.reply.error(ID_IS_ZERO);
    const stream = call.writable(call.stream, 1);
    if (stream === null) return;
    if (!stream.exists && options.mustExist) return call.reply.null();
    const name = options.producerAt === 0 ? null : messageName(call, options, fieldsAt);
    if (name !== null && replyDuplicate(call, stream, options, name)) return;
    if (stream.exists) stream.lastId(last);
    else last.setZero();
    if (last.isMax) return call.reply.error(IDS_EXHAUSTED);
    const { id } = options;
    if (!chooseId(call, id)) return call.reply.error(ID_NOT_ABOVE_TOP);
    if (!stream.append(id, call.args, fieldsAt, fields / 2)) return call.reply.error(ENTRY_IS_TOO_LARGE);
    const untrimmedLength = stream.length;
    const isTrimmedFirst = options.references === KEEP_REFERENCES;
    if (options.isTrimming && isTrimmedFirst) stream.trim(options);
    if (call.isPropagating && (dropsOptions() || options.idKind !== ID_GIVEN)) propagateAdded(call, stream, idAt);
    if (name !== null) recordAdded(call, stream, call.arg(options.producerAt), name, id);
    if (options.isTrimming && !isTrimmedFirst) trimReferenced(call, stream, options);
    call.changed(1, 'xadd');
    if (stream.length < untrimmedLength) call.notify('xtrim');
    replyId(call.reply, id);
  },

  XDEL(call) {
    const stream = call.writable(call.stream, 1);
    if (stream === null) return;
    if (!stream.exists) return call.reply.integer(0);
    for (let i = 2; i < call.argc; i++) if (!parseId(call, i, first)) return;
    let deleted = 0;
    for (let i = 2; i < call.argc; i++) {
      first.parse(call.arg(i));
      if (stream.delete(first)) deleted++;
    }
    call.changed(deleted, 'xdel');
    call.reply.integer(deleted);
  },

  XLEN(call) {
    const stream = call.readable(call.stream, 1);
    if (stream !== null) call.reply.integer(stream.length);
  },

  XRANGE(call) {
    if (parseStart(call, 2, first) && parseEnd(call, 3, last)) replyBetween(call, false);
  },

  XREVRANGE(call) {
    if (parseStart(call, 3, first) && parseEnd(call, 2, last)) replyBetween(call, true);
  },

  XSETID(call) {
    setId(call);
  },

  XTRIM(call) {
    if (!options.parseTrim(call)) return;
    const stream = call.writable(call.stream, 1);
    if (stream === null) return;
    const isPlain = options.references === KEEP_REFERENCES;
    const trimmed = isPlain ? stream.trim(options) : trimReferenced(call, stream, options);
    if (call.isPropagating && isPlain && trimmed > 0 && (options.isAbout || options.isReferencesGiven)) {
      call.propagate(5).fixed(XTRIM).word(call.arg(1)).fixed(MAXLEN).fixed(EXACTLY).integer(stream.length);
    }
    call.changed(trimmed, 'xtrim');
    call.reply.integer(trimmed);
  },

  ...streamReadHandlers,
  ...streamGroupHandlers,
  ...streamClaimHandlers,
  ...streamDeletionHandlers,
  ...streamInfoHandlers,
  ...streamProducerHandlers,
  ...streamReleaseHandlers,
};

/** Whether an XADD has options that are not propagated as they came. */
function dropsOptions(): boolean {
  return options.isAbout || options.isReferencesGiven || options.producerAt !== 0;
}

/**
 * Propagates an XADD with the chosen id in place of argument `idAt`. If the stream was trimmed approximately, the
 * entry has the resulting exact length, because the result depends on a setting. Options about references of groups
 * and about producers are left out: older replicas do not know them.
 */
function propagateAdded(call: Call, stream: Stream, idAt: number): void {
  const id = options.id.text(text);
  if (dropsOptions()) {
    const hasTrimmed = options.isTrimming && options.references === KEEP_REFERENCES;
    const entry = call
      .propagate((hasTrimmed ? 5 : 2) + call.argc - idAt)
      .fixed(XADD)
      .word(call.arg(1));
    if (hasTrimmed) entry.fixed(MAXLEN).fixed(EXACTLY).integer(stream.length);
    entry.word(id);
    for (let i = idAt + 1; i < call.argc; i++) entry.word(call.arg(i));
    return;
  }
  const entry = call.propagate(call.argc);
  for (let i = 0; i < call.argc; i++) entry.word(i === idAt ? id : call.arg(i));
}

const text = new Bytes();

/**
 * Determines the id of an XADD if the stream's last id is `last`, which is not the largest id. False if the result
 * is not greater than `last`.
 */
function chooseId(call: Call, id: StreamId): boolean {
  if (options.idKind === ID_AUTOMATIC) {
    if (id.setMs(call.keyspace.nowMs).compare(last) <= 0) id.set(last).increment();
    return true;
  }
  if (options.idKind === ID_SEQUENCE_AUTOMATIC && id.hasSameMs(last)) {
    // The result is not greater if all sequence numbers of that millisecond are used.
    id.set(last).increment();
    return id.hasSameMs(last);
  }
  return id.compare(last) > 0;
}

/** Replies the entries between `first` and `last`. The options begin at argument 4. */
function replyBetween(call: Call, isBackwards: boolean): void {
  let limit = -1;
  for (let i = 4; i < call.argc; i += 2) {
    if (!call.is(i, 'count') || i + 1 === call.argc) return call.syntaxError();
    const count = call.clampedInteger(i + 1);
    if (Number.isNaN(count)) return;
    limit = Math.max(0, count);
  }
  const stream = call.readable(call.stream, 1);
  if (stream === null) return;
  if (!stream.exists) call.reply.emptyArray();
  else if (limit === 0) call.reply.nullArray();
  else replyRange(call.reply, stream, first, last, Math.max(0, limit), isBackwards);
}

function setId(call: Call): void {
  if (!parseId(call, 2, first)) return;
  let entriesAdded = -1;
  const deleted = last.setZero();
  for (let i = 3; i < call.argc; i += 2) {
    const hasValue = i + 1 < call.argc;
    if (hasValue && call.is(i, 'entriesadded')) {
      entriesAdded = call.clampedInteger(i + 1);
      if (Number.isNaN(entriesAdded)) return;
      if (entriesAdded < 0) return call.reply.error(ENTRIES_ADDED_IS_NEGATIVE);
    } else if (hasValue && call.is(i, 'maxdeletedid')) {
      if (!parseId(call, i + 1, deleted)) return;
      if (first.compare(deleted) < 0) return call.reply.error(ID_BELOW_GIVEN_DELETED);
    } else {
      return call.syntaxError();
    }
  }
  const stream = call.writable(call.stream, 1);
  if (stream === null) return;
  if (!stream.exists) return call.reply.error(NO_SUCH_KEY);
  if (first.compare(stream.maxDeletedId(other)) < 0) return call.reply.error(ID_BELOW_DELETED);
  if (stream.length > 0) {
    stream.lastEntryId(other);
    if (first.compare(other) < 0) return call.reply.error(ID_BELOW_TOP);
    if (entriesAdded >= 0 && stream.length > entriesAdded) return call.reply.error(ENTRIES_ADDED_BELOW_LENGTH);
  }
  stream.setLastId(first);
  if (entriesAdded >= 0) stream.entriesAdded = entriesAdded;
  if (!deleted.isZero) stream.setMaxDeletedId(deleted);
  call.changed(1, 'xsetid');
  call.reply.ok();
}

const other = new StreamId();
