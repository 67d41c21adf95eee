/**
 * SentLog: a copy of the commands that were written to a server and are not answered yet.
 *
 * It costs one copy per write and nothing per command. A command is parsed again only if it is needed: after a lost
 * connection, for an error reply, or for the slow log. Commands are numbered in the order in which they were written.
 */
import Denque from 'denque';
import { buffers, copyBytes, type ByteSink, type Output } from '../../../base';
import { CommandParser, NO_LIMITS, type ReceivedCommand } from '../../../resp';
import type { CommandTimer } from '../reports/durations';

/** A pooled buffer is cheapest, but a frozen server must not take one for each of many small writes. */
const POOLED_WRITES = 64;
const POOLED_BYTES_MIN = 4096;
const POOLED_BYTES = 16 * 1024;

/** The commands of one write: those from `first` up to, and not including, `end`. */
interface Write {
  readonly buffer: Uint8Array;
  readonly length: number;
  readonly first: number;
  readonly end: number;
  /** When the turn began, and when it wrote; monotonic ms. */
  readonly queuedMs: number;
  readonly sentMs: number;
}

export class SentLog implements ByteSink {
  bytes = 0;
  private readonly writes = new Denque<Write>();
  private target: ByteSink | null = null;
  private copied = 0;
  private answeredEnd = 0;
  /** The parser is at the command with that number. */
  private cursor: { readonly write: Write; readonly parser: CommandParser; number: number } | null = null;

  /** Moves commands from `out` to the connection, or only to the log. */
  send(out: Output, connection: ByteSink | null, first: number, end: number, queuedMs: number, sentMs: number): void {
    const { length } = out;
    const isPooled = length >= POOLED_BYTES_MIN || this.writes.length < POOLED_WRITES;
    const buffer = isPooled ? buffers.take(Math.max(length, POOLED_BYTES)) : Buffer.allocUnsafe(length);
    this.writes.push({ buffer, length, first, end, queuedMs, sentMs });
    this.bytes += length;
    this.target = connection;
    this.copied = 0;
    out.flush(this);
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    this.writes.peekBack()!.buffer.set(bytes, this.copied);
    this.copied += bytes.length;
    return this.target?.write(bytes, sent) ?? true;
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    const copy = this.writes.peekBack()!.buffer;
    if (this.target?.writeShort?.(buffer, length) !== true) return false;
    this.copied = copyBytes(buffer, 0, length, copy, this.copied);
    return true;
  }

  /** Forgets the commands before the one with this number, and counts how long they took. */
  answered(end: number, nowMs: number, timer: CommandTimer | null): void {
    for (let write = this.writes.peekFront(); write !== undefined; write = this.writes.peekFront()) {
      timer?.answered(Math.min(end, write.end) - this.answeredEnd, nowMs - write.queuedMs);
      this.answeredEnd = Math.min(end, write.end);
      if (write.end > end) return;
      this.writes.shift();
      this.bytes -= write.length;
      if (write.buffer.length >= POOLED_BYTES) buffers.release(write.buffer);
      if (this.cursor?.write === write) this.cursor = null;
    }
  }

  /** When the oldest command without a reply was sent; Infinity if there is none. */
  get oldestSentMs(): number {
    return this.writes.peekFront()?.sentMs ?? Infinity;
  }

  writeOf(number: number): Write {
    const known = this.cursor?.write;
    if (known !== undefined && number >= known.first && number < known.end) return known;
    for (let i = 0; ; i++) if (number < this.writes.peekAt(i)!.end) return this.writes.peekAt(i)!;
  }

  /** The result is valid until the next call. It is fast if the numbers do not decrease. */
  commandAt(number: number): ReceivedCommand {
    const write = this.writeOf(number);
    if (this.cursor?.write !== write || number < this.cursor.number) {
      this.cursor = { write, parser: new CommandParser(NO_LIMITS), number: write.first - 1 };
      this.cursor.parser.feed(write.buffer, 0, write.length);
    }
    for (; this.cursor.number < number; this.cursor.number++) this.cursor.parser.next();
    return this.cursor.parser;
  }
}
