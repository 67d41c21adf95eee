/**
 * CommandParser: finds the commands in the bytes that a client sends, in place.
 *
 * Each connection has one. It returns a command as offsets into the received bytes: argument i is
 * `buffer[starts[i], ends[i])`, and `buffer[commandStart, commandEnd)` is the whole message, which a
 * proxy forwards and a journal stores unchanged. If a chunk ends inside a command, the arguments found
 * so far are kept and reading continues at the incomplete argument; MessageAssembler keeps the bytes.
 *
 * Inline commands (a line of words) are rewritten as the equivalent array, so callers see only one
 * form. Empty commands are skipped. Conditions and texts of errors are those of Redis 7.2
 * (networking.c), with two differences, which make the result independent of how the stream is split:
 * a line is too long by its own length, not by the number of buffered bytes; and a NUL byte does not
 * hide the end of a line. As in Redis, the two bytes after an argument are not checked.
 */
import { CR, DOLLAR, EMPTY_BUFFER, LF, readInt32, STAR, wordsOf } from '../base';
import { MessageAssembler } from './message-assembler';
import type { CommandBatch } from './command-batch';
import { InlineRewriter, isHttpLine } from './inline';
import {
  COMMAND,
  NEED_MORE,
  PROTOCOL_ERROR,
  UNAUTHENTICATED_ARGUMENTS_MAX,
  UNAUTHENTICATED_BULK_BYTES_MAX,
  type ProtocolLimits,
} from './limits';
import {
  afterMiddleLine,
  afterShortLine,
  CUT,
  Line,
  MALFORMED,
  middleLength,
  SHORT_LINE_BYTES_MAX,
  shortLength,
  shortLengthIn,
  TOO_LONG,
} from './line';

/** Memory is allocated for at least so many arguments, and kept between commands up to the second number; 8 bytes each. */
const ARGUMENTS_MIN = 64;
const ARGUMENTS_KEPT = 512;
/** Until `next()` reads a command. Many connections send only simple commands, which `nextBatch` reads. */
const NO_ARGUMENTS = new Int32Array(0);

/** Result of the internal steps of `next()`, in addition to the public ones: an empty command was skipped. */
const SKIPPED = 3;

export class CommandParser extends MessageAssembler {
  /** While false, Redis' small limits apply: 10 arguments of 16,384 bytes. */
  authenticated = true;

  // Valid after `next()` has returned COMMAND, until the next call of `next()` or `feed()`:
  buffer: Uint8Array = EMPTY_BUFFER;
  /** The number of arguments of the current command, including its name. */
  argc = 0;
  /**
   * Argument i is `buffer[starts[i], ends[i])`. The arrays are replaced when a command needs larger
   * ones, and after it.
   */
  starts = NO_ARGUMENTS;
  ends = NO_ARGUMENTS;
  /** Where the message begins in `buffer`; always an array of bulk strings. */
  commandStart = 0;
  commandEnd = 0;
  /** Whether the client sent an inline command. */
  inline = false;

  /** After PROTOCOL_ERROR: the text to send to the client after "-ERR "; if empty, close without a reply. */
  errorText = '';

  /** The next byte to read. Equal to `messageStart`, except while a command is partly read. */
  private position = 0;
  /** Number of arguments that the current command announced; 0 if no command is partly read. */
  private argumentsTotal = 0;
  /** The least number of bytes that the current command still needs. */
  private missing = 0;
  /** Bytes of an incomplete inline command that have already been searched for LF. */
  private searched = 0;
  private readonly line = new Line();
  /** Null until the first inline command. */
  private rewriter: InlineRewriter | null = null;

  constructor(private readonly limits: ProtocolLimits) {
    super();
  }

  /** Returns COMMAND, NEED_MORE or PROTOCOL_ERROR. The last is final: the caller must close the connection. */
  next(): number {
    if (this.failed) return PROTOCOL_ERROR;
    this.returnToChunk();
    if (this.starts.length > ARGUMENTS_KEPT && this.argumentsTotal === 0) this.resizeArguments(ARGUMENTS_MIN, 0);
    for (;;) {
      const answer = this.step();
      if (answer === SKIPPED) continue;
      if (answer !== NEED_MORE) return answer;
      if (this.readMore(this.missing)) continue;
      return this.bufferedBytes > this.limits.queryBytesMax ? this.fail('') : NEED_MORE;
    }
  }

  /**
   * Parses the simple commands that come next, up to the size of `batch`, and returns their number. 0 only means
   * that the caller must use `next()`. The commands are valid until the next call, like the command of `next()`.
   */
  nextBatch(batch: CommandBatch): number {
    this.returnToChunk();
    if (this.hasPendingChunk || this.argumentsTotal !== 0) return 0;
    const { data, limit } = this;
    const words = wordsOf(data);
    const { argumentsMax } = this.limits;
    const argcMax = this.authenticated ? argumentsMax : Math.min(argumentsMax, UNAUTHENTICATED_ARGUMENTS_MAX);
    let commandStart = this.position;
    let count = 0;
    while (count < batch.length && commandStart + SHORT_LINE_BYTES_MAX <= limit) {
      const argc = shortLengthIn(
        words === undefined ? readInt32(data, commandStart) : words.getInt32(commandStart, true),
        STAR,
      );
      const command = batch[count];
      const { starts, ends } = command;
      if (argc <= 0 || argc > starts.length || argc > argcMax) break;
      let at = afterShortLine(commandStart, argc);
      let i = 0;
      for (; i < argc && at + SHORT_LINE_BYTES_MAX <= limit; i++) {
        let length = shortLengthIn(words === undefined ? readInt32(data, at) : words.getInt32(at, true), DOLLAR);
        let start = afterShortLine(at, length);
        if (length < 0) {
          length = middleLength(data, at, limit);
          if (length < 0 || length > this.limits.bulkBytesMax || data[at] !== DOLLAR) break;
          start = afterMiddleLine(at, length);
        }
        starts[i] = start;
        ends[i] = start + length;
        at = start + length + 2;
      }
      if (i < argc || at > limit) break;
      if (command.buffer !== data) command.buffer = data;
      command.argc = argc;
      command.commandStart = commandStart;
      command.commandEnd = at;
      commandStart = at;
      count++;
    }
    this.position = commandStart;
    this.messageStart = commandStart;
    return count;
  }

  /** Makes the commands of the last batch unread again, from the one that begins at `commandStart`. */
  rewind(commandStart: number): void {
    this.position = commandStart;
    this.messageStart = commandStart;
  }

  override get memoryBytes(): number {
    return super.memoryBytes + this.starts.byteLength + this.ends.byteLength + (this.rewriter?.memoryBytes ?? 0);
  }

  protected override moved(distance: number): void {
    this.position -= distance;
    if (distance === 0 || this.argumentsTotal === 0) return;
    for (let i = 0; i < this.argc; i++) {
      this.starts[i] -= distance;
      this.ends[i] -= distance;
    }
  }

  private step(): number {
    if (this.argumentsTotal === 0) {
      if (this.position === this.limit) return this.cut(1);
      if (this.data[this.position] !== STAR) return this.readInline();
      const answer = this.readCount();
      if (answer !== COMMAND) return answer;
    }
    return this.readArguments();
  }

  /** Reads "*<count>". Returns COMMAND if arguments follow. */
  private readCount(): number {
    const count = this.line.read(this.data, this.position, this.limit, this.limits.inlineBytesMax);
    if (count === CUT) return this.cut(1);
    if (count === TOO_LONG) return this.fail('Protocol error: too big mbulk count string');
    if (count === MALFORMED || count > this.limits.argumentsMax)
      return this.fail('Protocol error: invalid multibulk length');
    if (count > UNAUTHENTICATED_ARGUMENTS_MAX && !this.authenticated)
      return this.fail('Protocol error: unauthenticated multibulk length');
    this.position = this.line.end;
    if (count <= 0) return this.skipped();
    this.argumentsTotal = count;
    this.argc = 0;
    return COMMAND;
  }

  private readArguments(): number {
    const { data, limit, line, argumentsTotal } = this;
    const { bulkBytesMax, inlineBytesMax } = this.limits;
    let { starts, ends, position, argc } = this;
    while (argc < argumentsTotal) {
      if (position + SHORT_LINE_BYTES_MAX <= limit && data[position] === DOLLAR && argc < starts.length) {
        const length = shortLength(data, position);
        const start = afterShortLine(position, length);
        const end = start + length;
        if (length >= 0 && length <= bulkBytesMax && end + 2 <= limit) {
          starts[argc] = start;
          ends[argc++] = end;
          position = end + 2;
          continue;
        }
      }
      const length = position < limit ? line.read(data, position, limit, inlineBytesMax) : CUT;
      if (length === CUT) return this.cutArgument(position, argc, 1);
      if (length === TOO_LONG) return this.fail('Protocol error: too big bulk count string');
      if (data[position] !== DOLLAR)
        return this.fail(`Protocol error: expected '$', got '${printable(data[position])}'`);
      if (length < 0 || length > bulkBytesMax) return this.fail('Protocol error: invalid bulk length');
      if (length > UNAUTHENTICATED_BULK_BYTES_MAX && !this.authenticated)
        return this.fail('Protocol error: unauthenticated bulk length');
      const start = line.end;
      const end = start + length;
      if (end + 2 > limit) return this.cutArgument(position, argc, end + 2 - limit);
      if (argc === starts.length) {
        this.resizeArguments(argc * 2, argc);
        starts = this.starts;
        ends = this.ends;
      }
      starts[argc] = start;
      ends[argc++] = end;
      position = end + 2;
    }
    this.argc = argc;
    this.buffer = data;
    this.commandStart = this.messageStart;
    this.commandEnd = position;
    this.inline = false;
    this.position = position;
    this.messageStart = position;
    this.argumentsTotal = 0;
    return COMMAND;
  }

  private readInline(): number {
    const { data, position, limit } = this;
    const bytesMax = this.limits.inlineBytesMax;
    const last = position + bytesMax < limit ? position + bytesMax : limit - 1;
    let at = position + this.searched;
    while (at <= last && data[at] !== LF) at++;
    if (at > last) {
      this.searched = at - position;
      return this.searched > bytesMax ? this.fail('Protocol error: too big inline request') : this.cut(1);
    }
    this.searched = 0;
    this.position = at + 1;
    if (isHttpLine(data, position, at)) return this.fail('Protocol error: this is no web server');
    this.rewriter ??= new InlineRewriter();
    const message = this.rewriter.rewrite(data, position, at > position && data[at - 1] === CR ? at - 1 : at);
    if (message === null) return this.fail('Protocol error: unbalanced quotes in request');
    if (message.length === 0) return this.skipped();
    this.readRewritten(message);
    return COMMAND;
  }

  /** Returns an inline command from the array into which it was rewritten. */
  private readRewritten(message: Uint8Array): void {
    const { line } = this;
    this.argc = line.read(message, 0, message.length, message.length);
    if (this.argc > this.starts.length) this.resizeArguments(this.argc, 0);
    let at = line.end;
    for (let i = 0; i < this.argc; i++) {
      const length = line.read(message, at, message.length, message.length);
      this.starts[i] = line.end;
      this.ends[i] = line.end + length;
      at = line.end + length + 2;
    }
    this.buffer = message;
    this.commandStart = 0;
    this.commandEnd = at;
    this.inline = true;
    this.messageStart = this.position;
  }

  private cutArgument(position: number, argc: number, missing: number): number {
    this.position = position;
    this.argc = argc;
    return this.cut(missing);
  }

  private cut(missing: number): number {
    this.missing = missing;
    return NEED_MORE;
  }

  private skipped(): number {
    this.messageStart = this.position;
    return SKIPPED;
  }

  private fail(text: string): number {
    this.errorText = text;
    this.argumentsTotal = 0;
    this.stop();
    return PROTOCOL_ERROR;
  }

  /** Resizes the arrays to at least `wanted` arguments and keeps the first `kept`. */
  private resizeArguments(wanted: number, kept: number): void {
    const length = Math.max(wanted, ARGUMENTS_MIN);
    const starts = new Int32Array(length);
    const ends = new Int32Array(length);
    starts.set(this.starts.subarray(0, kept));
    ends.set(this.ends.subarray(0, kept));
    this.starts = starts;
    this.ends = ends;
  }
}

/** The byte as a character for an error line, with CR and LF as blanks. */
function printable(byte: number): string {
  return byte === CR || byte === LF ? ' ' : String.fromCharCode(byte);
}
