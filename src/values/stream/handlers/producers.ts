/**
 * Idempotent producers: XCFGSET, XIDMPRECORD, and the options IDMP and IDMPAUTO of XADD.
 *
 * Such an XADD is propagated as a plain one and an XIDMPRECORD. So a replica adds the entry even if, by its own clock or
 * settings, it still remembers an earlier message of that name. A duplicate is propagated as a note, so that WAIT and the
 * write quorum after it also cover the first attempt. Redis propagates a duplicate as it came, with the id "*".
 */
import { IDMP_DURATION_SECONDS, IDMP_MAXSIZE, Bytes } from '../../../base';
import { NO_SUCH_KEY, type Call, type Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { fixedWord, STREAM_NOTE } from '../../../storage';
import type { stream } from '../commands';
import { contentName } from '../content-name';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import { ADDED, DUPLICATES } from '../stream-producers';
import { ID_AUTOMATIC, parseId, type StreamOptions } from './arguments';
import { replyId } from './replies';

const NO_LIMIT_GIVEN = 'ERR At least one parameter must be specified';
const PRODUCER_IS_EMPTY = 'ERR producer ID must be non-empty';
const NAME_IS_EMPTY = 'ERR idempotent ID must be non-empty';
const NO_SUCH_ENTRY = 'ERR No such message in stream';
const NAME_IS_TAKEN = 'ERR IID already exists for this producer with a different stream ID';

const XACK = fixedWord('XACK');
const DUPLICATE = fixedWord('DUPLICATE');
const XIDMPRECORD = fixedWord('XIDMPRECORD');
const NOTE_GROUP = Bytes.of(STREAM_NOTE);
const LIMITS = [
  { option: 'idmp-duration', max: IDMP_DURATION_SECONDS.max, unit: 'seconds' },
  { option: 'idmp-maxsize', max: IDMP_MAXSIZE.max, unit: 'entries' },
];
/** Redis looks for expired ids once a second, so it knows one that is recorded for an old entry up to this long. */
const RECORDED_MS_MIN = 1000;

const id = new StreamId();
const other = new StreamId();
const text = new Bytes();

export const streamProducerHandlers = {
  XCFGSET: (call) => setLimits(call, 2),
  XIDMPRECORD: (call) => record(call, 2),
} satisfies Partial<Handlers<typeof stream, Handler>>;

/** Runs the command that an XACK carries if it is a note (storage/notes.ts). Returns whether it is one. */
export function takeStreamNote(call: Call): boolean {
  if (!call.isReplay || !call.arg(2).equals(NOTE_GROUP)) return false;
  if (call.is(3, 'xcfgset')) setLimits(call, 4);
  else if (call.is(3, 'xidmprecord') && call.argc === 7) record(call, 4);
  else if (call.is(3, 'duplicate')) replayDuplicate(call);
  else return false;
  return true;
}

/** The name of the message of an XADD that has a producer. */
export function messageName(call: Call, { producerAt, isNamedByContent }: StreamOptions, fieldsAt: number): Bytes {
  return isNamedByContent ? contentName(call.args, fieldsAt, call.argc) : call.arg(producerAt + 1);
}

/** Replies the id of the entry if the message was added before. Returns whether it was. */
export function replyDuplicate(call: Call, stream: Stream, options: StreamOptions, name: Bytes): boolean {
  if (call.isReplay) {
    // The master has decided, whatever this node remembers.
    const isDuplicate = options.idKind === ID_AUTOMATIC;
    if (isDuplicate) replayDuplicate(call);
    return isDuplicate;
  }
  const { producers } = stream;
  const receipt = producers.find(stream.ledger, call.arg(options.producerAt), name);
  if (receipt === 0) return false;
  replyId(call.reply, producers.id(receipt, id));
  countDuplicate(call, stream);
  return true;
}

function replayDuplicate(call: Call): void {
  const stream = existing(call);
  if (stream === null) return;
  countDuplicate(call, stream);
  call.reply.ok();
}

function countDuplicate(call: Call, stream: Stream): void {
  stream.producers.count(stream.changeLedger(), DUPLICATES, 1);
  if (call.isPropagating) call.propagate(4).fixed(XACK).word(call.arg(1)).word(NOTE_GROUP).fixed(DUPLICATE);
  call.changed();
}

/** Remembers and propagates that XADD has added a message. */
export function recordAdded(call: Call, stream: Stream, producer: Bytes, name: Bytes, added: StreamId): void {
  stream.addReceipt(stream.openProducer(producer), name, added);
  stream.producers.count(stream.ledger, ADDED, 1);
  if (!call.isPropagating) return;
  const entry = call.keyspace.streams.propagatesNotes
    ? call.propagate(7).fixed(XACK).word(call.arg(1)).word(NOTE_GROUP).fixed(XIDMPRECORD)
    : call.propagate(5).fixed(XIDMPRECORD).word(call.arg(1));
  entry.word(producer).word(name).word(added.text(text));
}

/** The producer, the name and the id begin at argument `at`. */
function record(call: Call, at: number): void {
  const { keyspace, reply } = call;
  if (!parseId(call, at + 2, id)) return;
  const producer = call.arg(at);
  const name = call.arg(at + 1);
  if (producer.length === 0) return reply.error(PRODUCER_IS_EMPTY);
  if (name.length === 0) return reply.error(NAME_IS_EMPTY);
  const stream = existing(call);
  if (stream === null) return;
  const { producers } = stream;
  if (!call.isReplay && !stream.has(id)) return reply.error(NO_SUCH_ENTRY);
  const receipt = producers.find(stream.ledger, producer, name);
  if (receipt !== 0 && producers.id(receipt, other).compare(id) === 0) return reply.ok();
  if (receipt !== 0 && !call.isReplay) return reply.error(NAME_IS_TAKEN);
  stream.addReceipt(stream.openProducer(producer), name, id, call.isReplay ? 0 : keyspace.nowMs + RECORDED_MS_MIN);
  producers.count(stream.ledger, ADDED, 1);
  call.changed();
  reply.ok();
}

/** The options begin at argument `first`. */
function setLimits(call: Call, first: number): void {
  const { reply } = call;
  const stream = existing(call);
  if (stream === null) return;
  if (call.argc === first) return reply.error(NO_LIMIT_GIVEN);
  const given: (number | null)[] = [null, null];
  for (let i = first; i < call.argc; i += 2) {
    const which = LIMITS.findIndex(({ option }) => call.is(i, option));
    if (which < 0 || i + 1 === call.argc) return call.syntaxError();
    const { option, max, unit } = LIMITS[which];
    if (given[which] !== null) return reply.error(`ERR ${option.toUpperCase()} specified multiple times`);
    const value = call.clampedInteger(i + 1);
    if (Number.isNaN(value)) return;
    if (value < 1 || value > max)
      return reply.error(`ERR ${option.toUpperCase()} must be between 1 and ${max} ${unit}`);
    given[which] = value;
  }
  if (stream.setReceiptLimits(given[0] ?? stream.receiptSeconds, given[1] ?? stream.receiptsMax)) call.changed();
  reply.ok();
}

function existing(call: Call): Stream | null {
  const stream = call.writable(call.stream, 1);
  if (stream === null || stream.exists) return stream;
  call.reply.error(NO_SUCH_KEY);
  return null;
}
