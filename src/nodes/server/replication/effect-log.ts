/**
 * EffectLog: which commands of the connections of proxies have had an effect at one master, and what they replied.
 *
 * A *record* stands for consecutive commands of one connection, of which at least one may have had an effect:
 *
 *     connection (4 bytes)   number of the first command (8)   count (4)   length of the replies (2)   replies
 *
 * The log gets all records of its master from some moment on. So a command that follows the first known record of its
 * connection, and is in no record, has had no effect. Nothing is known about a connection without a record.
 *
 * Records are only copied when they arrive, and are searched when a proxy asks. Of older records, the log keeps only
 * where the last one of each connection ends.
 */
import { copyBytes, widen, wordsOf } from '../../../base';

const HEAD_BYTES = 18;
const FIRST_BYTES = 8192;
export const RECORD_REPLY_BYTES_MAX = 0xffff;
/** At least so many bytes of the newest records are kept. */
const KEPT_BYTES = 128 * 1024;
const CONNECTIONS_MAX = 64 * 1024;

/** The commands from `first` up to, and not including, `end`. The replies are empty if they are not known. */
export interface Effect {
  readonly first: number;
  readonly end: number;
  readonly replies: Uint8Array;
}

export class Records {
  /** It is a Buffer like those of connections, so that the code that copies between them sees one kind of array. */
  bytes: Uint8Array = widen(Buffer.alloc(FIRST_BYTES));
  length = 0;
  private words = wordsOf(this.bytes)!;

  /** The replies are `source[start, end)`. */
  add(connection: number, first: number, count: number, source: Uint8Array, start: number, end: number): void {
    this.reserve(HEAD_BYTES + end - start);
    const { length, words } = this;
    words.setInt32(length, connection);
    words.setFloat64(length + 4, first);
    words.setInt32(length + 12, count);
    words.setUint16(length + 16, end - start);
    this.length = copyBytes(source, start, end, this.bytes, length + HEAD_BYTES);
  }

  /** Appends records, and returns whether the bytes are whole ones. */
  append(source: Uint8Array, start: number, end: number): boolean {
    let at = this.length;
    this.reserve(end - start);
    this.length = copyBytes(source, start, end, this.bytes, at);
    while (at + HEAD_BYTES <= this.length) at = this.after(at);
    return at === this.length;
  }

  effectsOf(connection: number): Effect[] {
    const { bytes, words } = this;
    const effects: Effect[] = [];
    for (let at = 0; at < this.length; at = this.after(at)) {
      if (words.getInt32(at) !== connection) continue;
      const replies = bytes.subarray(at + HEAD_BYTES, this.after(at));
      effects.push({ first: words.getFloat64(at + 4), end: this.endOf(at), replies });
    }
    return effects;
  }

  /** Drops all records, and notes where the last one of each connection ends. */
  foldInto(ends: Map<number, number>): void {
    const { length, words } = this;
    for (let at = 0, next; at < length; at = next) {
      const connection = words.getInt32(at);
      next = this.after(at);
      if (next === length || words.getInt32(next) !== connection) ends.set(connection, this.endOf(at));
    }
    this.length = 0;
  }

  private endOf(at: number): number {
    return this.words.getFloat64(at + 4) + this.words.getInt32(at + 12);
  }

  private after(at: number): number {
    return at + HEAD_BYTES + this.words.getUint16(at + 16);
  }

  private reserve(count: number): void {
    const { bytes, length } = this;
    if (length + count <= bytes.length) return;
    this.bytes = widen(Buffer.alloc(2 * (length + count)));
    this.words = wordsOf(this.bytes)!;
    this.bytes.set(bytes);
  }
}

export class EffectLog {
  private newer = new Records();
  private older = new Records();
  private readonly ends = new Map<number, number>();

  /** Returns false if the bytes are not whole records. Then the log must not be used any more. */
  append(source: Uint8Array, start: number, end: number): boolean {
    if (this.newer.length >= KEPT_BYTES) this.dropOlder();
    return this.newer.append(source, start, end);
  }

  /** What is known of a connection, in order. Any command before the first effect may have had one too. */
  effectsOf(connection: number): Effect[] {
    const end = this.ends.get(connection);
    const folded = end === undefined ? [] : [{ first: end, end, replies: new Uint8Array() }];
    return [...folded, ...this.older.effectsOf(connection), ...this.newer.effectsOf(connection)];
  }

  private dropOlder(): void {
    const { ends, older } = this;
    older.foldInto(ends);
    this.older = this.newer;
    this.newer = older;
    for (const connection of ends.keys()) {
      if (ends.size <= CONNECTIONS_MAX) break;
      ends.delete(connection);
    }
  }
}
