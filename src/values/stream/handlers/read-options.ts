/** Parses the options of XREAD and XREADGROUP. */
import type { Call } from '../../../parts/call';
import { SYNTAX_ERROR } from '../../../commands';

const GROUP_NOT_FOR_XREAD = 'ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.';
const NOACK_NOT_FOR_XREAD = 'ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.';
const GROUP_MISSING = 'ERR Missing GROUP option for XREADGROUP';
const CLAIM_NOT_FOR_XREAD = 'ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.';
const BAD_MIN_IDLE = 'ERR min-idle-time is not an integer or out of range';
const MIN_IDLE_IS_NEGATIVE = 'ERR min-idle-time must be a positive integer';
const BAD_MAXCOUNT = 'ERR MAXCOUNT must be a positive integer';
const BAD_MAXSIZE = 'ERR MAXSIZE must be a positive integer';
const MAXCOUNT_BELOW_COUNT = 'ERR MAXCOUNT must be greater than or equal to COUNT';

/** The timeout of a command without BLOCK. */
export const NO_WAIT = -1;
/** The idle time of a command without CLAIM. */
export const NO_CLAIM = -1;

/** The options of a command. One object serves all commands. */
export class ReadOptions {
  timeoutMs = NO_WAIT;
  /** The most entries to return from each stream; 0 for all. */
  limit = 0;
  /** The most entries of all streams together, and the size of the reply from which no entry is added; 0 for any. */
  entriesMax = 0;
  bytesMax = 0;
  minIdleMs = NO_CLAIM;
  /** Positions of the arguments with the names of the group and the consumer; 0 for XREAD. */
  groupAt = 0;
  consumerAt = 0;
  isUnacknowledged = false;
  /** Position of the first key, and the number of keys; the same number of ids follows. */
  keysAt = 0;
  keyCount = 0;

  /** Parses the options; false after the error reply. */
  parse(call: Call, isForGroup: boolean): boolean {
    this.timeoutMs = NO_WAIT;
    this.limit = this.groupAt = this.consumerAt = this.keysAt = this.keyCount = 0;
    this.entriesMax = this.bytesMax = 0;
    this.minIdleMs = NO_CLAIM;
    this.isUnacknowledged = false;
    for (let i = 1; i < call.argc && this.keysAt === 0; i++) {
      const more = call.argc - 1 - i;
      if (more > 0 && call.is(i, 'block')) {
        this.timeoutMs = call.timeoutMs(++i);
        if (Number.isNaN(this.timeoutMs)) return false;
      } else if (more > 0 && call.is(i, 'count')) {
        this.limit = Math.max(0, call.clampedInteger(++i));
        if (Number.isNaN(this.limit)) return false;
      } else if (more > 0 && call.is(i, 'streams')) {
        this.keysAt = i + 1;
        this.keyCount = more / 2;
        if (more % 2 !== 0) return call.fail(unbalanced(isForGroup));
      } else if (more > 1 && call.is(i, 'group')) {
        if (!isForGroup) return call.fail(GROUP_NOT_FOR_XREAD);
        this.groupAt = i + 1;
        this.consumerAt = i + 2;
        i += 2;
      } else if (call.is(i, 'noack')) {
        if (!isForGroup) return call.fail(NOACK_NOT_FOR_XREAD);
        this.isUnacknowledged = true;
      } else if (more > 0 && call.is(i, 'claim')) {
        if (!isForGroup) return call.fail(CLAIM_NOT_FOR_XREAD);
        this.minIdleMs = call.clampedInteger(++i, BAD_MIN_IDLE);
        if (Number.isNaN(this.minIdleMs)) return false;
        if (this.minIdleMs < 0) return call.fail(MIN_IDLE_IS_NEGATIVE);
      } else if (more > 0 && call.is(i, 'maxcount')) {
        this.entriesMax = call.positive(++i, BAD_MAXCOUNT);
        if (Number.isNaN(this.entriesMax)) return false;
      } else if (more > 0 && call.is(i, 'maxsize')) {
        this.bytesMax = call.positive(++i, BAD_MAXSIZE);
        if (Number.isNaN(this.bytesMax)) return false;
      } else {
        return call.fail(SYNTAX_ERROR);
      }
    }
    if (this.keysAt === 0) return call.fail(SYNTAX_ERROR);
    if (isForGroup && this.groupAt === 0) return call.fail(GROUP_MISSING);
    return this.entriesMax === 0 || this.entriesMax >= this.limit || call.fail(MAXCOUNT_BELOW_COUNT);
  }
}

function unbalanced(isForGroup: boolean): string {
  const [name, ids] = isForGroup ? ['xreadgroup', "ID or '>'"] : ['xread', "ID, '+', or '$'"];
  return `ERR Unbalanced '${name}' list of streams: for each stream key an ${ids} must be specified.`;
}
