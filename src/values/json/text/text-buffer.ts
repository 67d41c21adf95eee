/** TextBuffer: text that grows at its end. Unlike an Output it is contiguous, so it can be read again. */
import { Bytes, CacheError, copyBytes, EMPTY_BUFFER, INT64_TEXT_MAX, widen, writeInteger } from '../../../base';

/** An Output or a TextBuffer. */
export interface TextSink {
  byte(value: number): void;
  bytes(source: Uint8Array, start: number, end: number): void;
}

const FIRST_BYTES = 1024;
/** A buffer of up to this size is kept for the next text. */
const KEPT_BYTES_MAX = 256 * 1024;

export class TextBuffer implements TextSink {
  buffer = EMPTY_BUFFER;
  length = 0;
  private readonly whole = new Bytes();

  /** Empties the text, and gives up its memory if that is large. */
  clear(): this {
    this.length = 0;
    if (this.buffer.length > KEPT_BYTES_MAX) {
      this.buffer = EMPTY_BUFFER;
      this.view();
    }
    return this;
  }

  /** Ensures room for `count` more bytes. Throws OUT_OF_MEMORY. */
  reserve(count: number): void {
    if (this.length + count > this.buffer.length) this.grow(this.length + count);
  }

  byte(value: number): void {
    this.reserve(1);
    this.buffer[this.length++] = value;
  }

  bytes(source: Uint8Array, start: number, end: number): void {
    this.reserve(end - start);
    this.length = copyBytes(source, start, end, this.buffer, this.length);
  }

  add({ buffer, start, end }: Bytes): void {
    this.bytes(buffer, start, end);
  }

  ascii(text: string): void {
    this.reserve(text.length);
    for (let i = 0; i < text.length; i++) this.buffer[this.length++] = text.charCodeAt(i);
  }

  integer(value: number): void {
    this.reserve(INT64_TEXT_MAX);
    this.length = writeInteger(this.buffer, this.length, value);
  }

  /** Returns the text, which is valid until it is changed. */
  view(): Bytes {
    return this.whole.set(this.buffer, 0, this.length);
  }

  private grow(needed: number): void {
    let larger: Uint8Array;
    try {
      larger = widen(Buffer.allocUnsafeSlow(Math.max(needed + FIRST_BYTES, 2 * this.buffer.length)));
    } catch (cause) {
      throw new CacheError('OUT_OF_MEMORY', `the machine has no ${needed} bytes left for a JSON text`, { cause });
    }
    copyBytes(this.buffer, 0, this.length, larger, 0);
    this.buffer = larger;
  }
}
