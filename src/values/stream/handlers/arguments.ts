/**
 * Parses arguments of stream commands: ids, bounds of ranges, and the options that XADD and XTRIM share. All
 * functions write the error reply themselves, in Redis' words, and return whether they succeeded.
 */
import { Bytes, MINUS, PLUS, STAR } from '../../../base';
import type { Call } from '../../../parts/call';
import { narrowDeliveries, PLAIN_DELIVERIES_MAX } from '../deliveries';
import type { Trim } from '../stream';
import { StreamId } from '../stream-id';
import { SYNTAX_ERROR } from '../../../commands';

const BAD_STREAM_ID = 'ERR Invalid stream ID specified as stream command argument';
const INVALID_START_ID = 'ERR invalid start ID for the interval';
const INVALID_END_ID = 'ERR invalid end ID for the interval';
const MAXLEN_AND_MINID = 'ERR syntax error, MAXLEN and MINID options at the same time are not compatible';
const MAXLEN_IS_NEGATIVE = 'ERR The MAXLEN argument must be >= 0.';
const LIMIT_IS_NEGATIVE = 'ERR The LIMIT argument must be >= 0.';
const LIMIT_WITHOUT_TRIMMING = 'ERR syntax error, LIMIT cannot be used without specifying a trimming strategy';
const LIMIT_WITHOUT_ABOUT = 'ERR syntax error, LIMIT cannot be used without the special ~ option';
const TRIMMING_MISSING = 'ERR syntax error, XTRIM must be called with a trimming strategy';
const PRODUCER_TWICE = 'ERR syntax error, IDMP/IDMPAUTO specified multiple times';
const PRODUCER_WITH_ID = 'ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs';
const MESSAGE_NAME_IS_EMPTY = 'ERR syntax error, IDMP requires a non-empty idempotent ID';

const OPENING = 40;

/** The client gives the id of the XADD. */
export const ID_GIVEN = 0;
/** The server chooses the whole id: "*". */
export const ID_AUTOMATIC = 1;
/** The server chooses the sequence number: "ms-*". */
export const ID_SEQUENCE_AUTOMATIC = 2;

/** Without LIMIT, approximate trimming ("~") deletes at most the entries of this many full nodes, */
const LIMIT_NODES = 100;
/** or this many entries if the number of entries per node is unlimited, */
const LIMIT_UNLIMITED_NODES = 10_000;
/** and never more than this many entries. */
const LIMIT_MAX = 1_000_000;

const view = new Bytes();

/** Parses argument i as a number of deliveries, which may be negative; NaN after the error reply. */
export function parseDeliveries(call: Call, i: number, error?: string): number {
  const count = call.clampedInteger(i, error);
  return count > PLAIN_DELIVERIES_MAX ? narrowDeliveries(call.int64(i)!) : count;
}

/** Parses argument i as an id; without a sequence number it is the first id of its millisecond. */
export function parseId(call: Call, i: number, into: StreamId): boolean {
  if (into.parse(call.arg(i))) return true;
  return call.fail(BAD_STREAM_ID);
}

/** The same, but also accepts "-" and "+", the smallest and the largest id. */
export function parseIdOrExtreme(call: Call, i: number, into: StreamId): boolean {
  return setExtreme(call.arg(i), into) || parseId(call, i, into);
}

/** Parses argument i as the start of a range: an id, "-" or "+", or "(" before an id that is excluded. */
export function parseStart(call: Call, i: number, into: StreamId): boolean {
  if (!isExclusive(call.arg(i))) return parseIdOrExtreme(call, i, into);
  if (!parseExclusive(call, i, into, false)) return false;
  if (into.increment()) return true;
  return call.fail(INVALID_START_ID);
}

/** Parses argument i as the end of a range; without a sequence number it is the last id of its millisecond. */
export function parseEnd(call: Call, i: number, into: StreamId): boolean {
  const argument = call.arg(i);
  if (!isExclusive(argument)) {
    if (setExtreme(argument, into) || into.parse(argument, true)) return true;
    return call.fail(BAD_STREAM_ID);
  }
  if (!parseExclusive(call, i, into, true)) return false;
  if (into.decrement()) return true;
  return call.fail(INVALID_END_ID);
}

/** Whether argument i consists of this single character. */
export function isSign(call: Call, i: number, sign: string): boolean {
  const argument = call.arg(i);
  return argument.end - argument.start === 1 && argument.at(0) === sign.charCodeAt(0);
}

function isExclusive(argument: Bytes): boolean {
  return argument.end - argument.start > 1 && argument.at(0) === OPENING;
}

function parseExclusive(call: Call, i: number, into: StreamId, isLast: boolean): boolean {
  const { buffer, start, end } = call.arg(i);
  if (into.parse(view.set(buffer, start + 1, end), isLast)) return true;
  return call.fail(BAD_STREAM_ID);
}

function setExtreme(argument: Bytes, into: StreamId): boolean {
  if (argument.end - argument.start !== 1) return false;
  const sign = argument.at(0);
  if (sign === MINUS) into.setZero();
  else if (sign === PLUS) into.setMax();
  return sign === MINUS || sign === PLUS;
}

/** What happens to references of groups when an entry is deleted: they stay. */
export const KEEP_REFERENCES = 0;
/** They are deleted too. */
export const DELETE_REFERENCES = 1;
/** Only entries without references are deleted. */
export const UNREFERENCED = 2;

/** What the word says about references, or null if it is no such option. */
export function referencesOption(word: Bytes): number | null {
  if (word.is('keepref')) return KEEP_REFERENCES;
  if (word.is('delref')) return DELETE_REFERENCES;
  return word.is('acked') ? UNREFERENCED : null;
}

/** The options of XADD and XTRIM. One object serves all commands. */
export class StreamOptions implements Trim {
  /** Whether the command trims the stream. */
  isTrimming = false;
  length = -1;
  readonly firstId = new StreamId();
  isAbout = false;
  limit = 0;
  /** What happens to references of groups to the trimmed entries. */
  references = KEEP_REFERENCES;
  /** Whether an option says that. Servers before Redis 8.2 do not know these options. */
  isReferencesGiven = false;
  /** For XADD: ID_… */
  idKind = ID_AUTOMATIC;
  readonly id = new StreamId();
  /** For XADD: NOMKSTREAM, so that a missing stream is not created. */
  mustExist = false;
  /** For XADD: the position of the idempotent producer, or 0. Unless the option is IDMPAUTO, the name follows it. */
  producerAt = 0;
  isNamedByContent = false;

  private isLimitGiven = false;

  /** Parses XADD's options up to the id. Returns the position of the id, or -1 after the error reply. */
  parseAdd(call: Call): number {
    this.reset();
    for (let i = 2; i < call.argc; i++) {
      if (isSign(call, i, '*')) return this.isConsistent(call) ? i : -1;
      const taken = this.takeOption(call, i) || this.takeProducer(call, i);
      if (taken < 0) return -1;
      if (taken > 0) {
        i += taken - 1;
      } else if (call.is(i, 'nomkstream')) {
        this.mustExist = true;
      } else {
        return this.parseAddId(call, i) && this.isConsistent(call) ? i : -1;
      }
    }
    return this.isConsistent(call) ? call.argc : -1;
  }

  /** Parses XTRIM's options; false after the error reply. */
  parseTrim(call: Call): boolean {
    this.reset();
    for (let i = 2; i < call.argc;) {
      const taken = this.takeOption(call, i);
      if (taken < 0) return false;
      if (taken === 0) return call.fail(SYNTAX_ERROR);
      i += taken;
    }
    return this.isConsistent(call, true);
  }

  private reset(): void {
    this.isTrimming = false;
    this.length = -1;
    this.isAbout = false;
    this.limit = 0;
    this.isLimitGiven = false;
    this.references = KEEP_REFERENCES;
    this.isReferencesGiven = false;
    this.idKind = ID_AUTOMATIC;
    this.mustExist = false;
    this.producerAt = 0;
  }

  /** Like `takeOption`, for IDMP and IDMPAUTO. */
  private takeProducer(call: Call, i: number): number {
    const isByContent = call.is(i, 'idmpauto');
    const taken = isByContent ? 2 : 3;
    if (!(isByContent || call.is(i, 'idmp')) || i + taken > call.argc) return 0;
    if (this.producerAt !== 0) call.reply.error(PRODUCER_TWICE);
    else if (call.arg(i + 1).length === 0)
      call.reply.error(`ERR syntax error, ${isByContent ? 'IDMPAUTO' : 'IDMP'} requires a non-empty producer ID`);
    else if (!isByContent && call.arg(i + 2).length === 0) call.reply.error(MESSAGE_NAME_IS_EMPTY);
    else {
      this.producerAt = i + 1;
      this.isNamedByContent = isByContent;
      return taken;
    }
    return -1;
  }

  private parseAddId(call: Call, i: number): boolean {
    const { buffer, start, end } = call.arg(i);
    const isOpen = end - start > 2 && buffer[end - 1] === STAR && buffer[end - 2] === MINUS;
    this.idKind = isOpen ? ID_SEQUENCE_AUTOMATIC : ID_GIVEN;
    if (isOpen ? this.id.parseMs(view.set(buffer, start, end - 2)) : this.id.parse(view.set(buffer, start, end))) {
      // Redis propagates the producer together with the id that it chose.
      return this.producerAt === 0 || call.isReplay || call.fail(PRODUCER_WITH_ID);
    }
    return call.fail(BAD_STREAM_ID);
  }

  /**
   * Parses the option in argument i. Returns the number of its arguments, 0 if it is not an option, or -1 after the
   * error reply.
   */
  private takeOption(call: Call, i: number): number {
    const references = this.isReferencesGiven ? null : referencesOption(call.arg(i));
    if (references !== null) {
      this.references = references;
      this.isReferencesGiven = true;
      return 1;
    }
    const more = call.argc - 1 - i;
    if (more === 0) return 0;
    if (call.is(i, 'limit')) return this.takeLimit(call, i + 1) ? 2 : -1;
    const isByLength = call.is(i, 'maxlen');
    if (!isByLength && !call.is(i, 'minid')) return 0;
    if (this.isTrimming) return call.failWith(-1, MAXLEN_AND_MINID);
    this.isAbout = more >= 2 && isSign(call, i + 1, '~');
    const hasSign = this.isAbout || (more >= 2 && isSign(call, i + 1, '='));
    const at = hasSign ? i + 2 : i + 1;
    if (!(isByLength ? this.takeLength(call, at) : parseId(call, at, this.firstId))) return -1;
    this.isTrimming = true;
    return at + 1 - i;
  }

  private takeLength(call: Call, i: number): boolean {
    this.length = call.clampedInteger(i);
    if (Number.isNaN(this.length)) return false;
    if (this.length >= 0) return true;
    return call.fail(MAXLEN_IS_NEGATIVE);
  }

  private takeLimit(call: Call, i: number): boolean {
    this.limit = call.clampedInteger(i);
    if (Number.isNaN(this.limit)) return false;
    this.isLimitGiven = true;
    if (this.limit >= 0) return true;
    return call.fail(LIMIT_IS_NEGATIVE);
  }

  /** Checks that the options are compatible, and sets the default limit; false after the error reply. */
  private isConsistent(call: Call, mustTrim = false): boolean {
    if (this.limit > 0 && !this.isTrimming) call.reply.error(LIMIT_WITHOUT_TRIMMING);
    else if (mustTrim && !this.isTrimming) call.reply.error(TRIMMING_MISSING);
    // Redis' own journal has trims that it made exact but in which it kept the LIMIT, so a replay must accept that.
    else if (this.isLimitGiven && !this.isAbout && !call.isReplay) call.reply.error(LIMIT_WITHOUT_ABOUT);
    else {
      if (call.isReplay) this.limit = 0;
      else if (this.isAbout && !this.isLimitGiven) this.limit = defaultLimit(call);
      return true;
    }
    return false;
  }
}

function defaultLimit(call: Call): number {
  const entries = call.keyspace.limits['stream-node-max-entries'] * LIMIT_NODES;
  return entries <= 0 ? LIMIT_UNLIMITED_NODES : Math.min(entries, LIMIT_MAX);
}
