/**
 * AofReader: splits an append-only file into items. An item is a command or a line that begins with '#'.
 *
 * This class knows only the syntax; inspection.ts decides whether an item can be trusted. Commands are parsed
 * strictly: arrays of bulk strings, lengths in canonical decimal form, every CR LF in its place. The result
 * is TORN if the file ends inside an item that could have become valid. It is MALFORMED if no further bytes
 * could have made the item valid.
 *
 * The file is read through a window, which is a buffer. The buffer grows only for an item that is longer and
 * whose bytes exist: a length beyond the end of the file is a torn item and allocates nothing. When more of
 * an item has been read into the window, the item is parsed again from its start. This is cheap, because the
 * window at least doubles each time and strings are skipped by their length.
 */
import { buffers, EMPTY_BUFFER, type ReadableFile } from '../../base';
import type { ProtocolLimits, ReceivedCommand } from '../../resp';

/** Results of `next()`. */
export const END = 0;
export const COMMAND = 1;
export const ANNOTATION = 2;
export const TORN = 3;
export const MALFORMED = 4;
/** Internal result: more of the file must be read into the window. */
const MORE = 5;

const WINDOW_BYTES = 256 * 1024;
/** Offsets of longer items would not fit into 31 bits. */
const ITEM_BYTES_MAX = 2 ** 31 - 1;
/** Maximum length of a line that begins with '#', including its line break. Redis has the same limit. */
const ANNOTATION_BYTES_MAX = 1023;
/** Longer numbers are above all limits. */
const LENGTH_DIGITS_MAX = 10;
const ARGUMENTS_AT_FIRST = 64;

const LF = 10;
const CR = 13;
const HASH = 35;
const DOLLAR = 36;
const STAR = 42;
const ZERO = 48;

export class AofReader implements ReceivedCommand {
  // Valid after COMMAND, until the next call of `next()`. After ANNOTATION, `commandStart` and `commandEnd`
  // enclose the line with its line break.
  buffer: Uint8Array;
  argc = 0;
  starts = new Int32Array(ARGUMENTS_AT_FIRST);
  ends = new Int32Array(ARGUMENTS_AT_FIRST);
  commandStart = 0;
  commandEnd = 0;

  /** Offset of the window in the file. */
  private windowStart: number;
  /** Number of bytes in the window. */
  private limit = 0;
  /** Minimum length of the current item, as far as it is known. */
  private needed = 0;
  /** Position after the last number that `readLength` read. After MALFORMED: position of the invalid byte. */
  private at = 0;

  /** Reads `file[from, end)`. */
  constructor(
    private readonly file: ReadableFile,
    from: number,
    private readonly end: number,
    private readonly limits: ProtocolLimits,
  ) {
    this.windowStart = from;
    this.buffer = buffers.take(Math.min(WINDOW_BYTES, end - from));
  }

  /** Offset of the current item in the file. */
  get start(): number {
    return this.windowStart + this.commandStart;
  }

  /** Offset after the current item in the file. Valid after COMMAND and ANNOTATION. */
  get position(): number {
    return this.windowStart + this.commandEnd;
  }

  /** Valid after MALFORMED: offset of the invalid byte in the file. */
  get faultOffset(): number {
    return this.windowStart + this.at;
  }

  /** Reads the next item and returns its kind. END, TORN and MALFORMED are final. */
  next(): number {
    this.commandStart = this.commandEnd;
    this.needed = 1;
    for (;;) {
      const answer = this.readItem();
      if (answer !== MORE) return answer;
      if (this.fill()) continue;
      if (this.start !== this.end) return TORN;
      this.close();
      return END;
    }
  }

  /** Releases the window. */
  close(): void {
    buffers.release(this.buffer);
    this.buffer = EMPTY_BUFFER;
  }

  private readItem(): number {
    const { buffer, commandStart, limit } = this;
    if (commandStart === limit) return MORE;
    this.at = commandStart;
    if (buffer[commandStart] === STAR) return this.readCommand();
    return buffer[commandStart] === HASH ? this.readAnnotation() : MALFORMED;
  }

  private readAnnotation(): number {
    const { buffer, commandStart, limit } = this;
    const last = Math.min(limit, commandStart + ANNOTATION_BYTES_MAX);
    const found = buffer.subarray(commandStart, last).indexOf(LF);
    if (found < 0) return last - commandStart < ANNOTATION_BYTES_MAX ? this.more(limit + 1) : MALFORMED;
    this.commandEnd = commandStart + found + 1;
    return ANNOTATION;
  }

  private readCommand(): number {
    const { buffer, limit } = this;
    const { argumentsMax, bulkBytesMax } = this.limits;
    const count = this.readLength(this.commandStart + 1);
    if (count < 0) return -count;
    if (count === 0 || count > argumentsMax) return MALFORMED;
    let at = this.at;
    for (let i = 0; i < count; i++) {
      if (at >= limit) return this.more(at + 1);
      this.at = at;
      if (buffer[at] !== DOLLAR) return MALFORMED;
      const length = this.readLength(at + 1);
      if (length < 0) return -length;
      if (length > bulkBytesMax) return MALFORMED;
      const start = this.at;
      const end = start + length;
      if (end + 2 > limit) return this.more(end + 2);
      this.at = end;
      if (buffer[end] !== CR || buffer[end + 1] !== LF) return MALFORMED;
      if (i === this.starts.length) this.growArguments();
      this.starts[i] = start;
      this.ends[i] = end;
      at = end + 2;
    }
    this.argc = count;
    this.commandEnd = at;
    return COMMAND;
  }

  /**
   * Reads the number from `at` to CR LF and sets `this.at` to the position after CR LF. Returns -MORE or
   * -MALFORMED if there is none.
   */
  private readLength(at: number): number {
    const { buffer, limit } = this;
    const first = at;
    let value = 0;
    for (; at < limit; at++) {
      const digit = buffer[at] - ZERO;
      if (digit < 0 || digit > 9) break;
      if ((at > first && value === 0) || at - first >= LENGTH_DIGITS_MAX) return this.malformedAt(at);
      value = value * 10 + digit;
    }
    if (at >= limit) return -this.more(at + 1);
    if (at === first || buffer[at] !== CR) return this.malformedAt(at);
    if (at + 1 >= limit) return -this.more(at + 2);
    if (buffer[at + 1] !== LF) return this.malformedAt(at + 1);
    this.at = at + 2;
    return value;
  }

  private malformedAt(at: number): number {
    this.at = at;
    return -MALFORMED;
  }

  /** Records that the item extends at least to position `end` of the window. */
  private more(end: number): number {
    this.needed = end - this.commandStart;
    return this.needed > ITEM_BYTES_MAX ? MALFORMED : MORE;
  }

  /**
   * Moves the current item to the start of the window and reads more of the file. Returns false if the file
   * has not enough bytes.
   */
  private fill(): boolean {
    const { commandStart, limit, needed } = this;
    if (this.start + needed > this.end) return false;
    const rest = limit - commandStart;
    const old = this.buffer;
    if (needed > old.length || rest === old.length) {
      const size = Math.min(Math.max(needed, 2 * old.length), this.end - this.start);
      this.buffer = buffers.take(Math.min(size, ITEM_BYTES_MAX));
    }
    this.buffer.set(old.subarray(commandStart, limit));
    if (this.buffer !== old) buffers.release(old);
    this.windowStart += commandStart;
    this.commandStart = 0;
    this.limit = rest;
    const windowEnd = Math.min(this.buffer.length, this.end - this.windowStart);
    while (this.limit < windowEnd) {
      const count = this.file.read(this.buffer, this.limit, windowEnd, this.windowStart + this.limit);
      if (count === 0) return false;
      this.limit += count;
    }
    return true;
  }

  private growArguments(): void {
    const { starts, ends } = this;
    this.starts = new Int32Array(starts.length * 2);
    this.ends = new Int32Array(ends.length * 2);
    this.starts.set(starts);
    this.ends.set(ends);
  }
}
