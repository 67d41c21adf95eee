/**
 * ListpackBuilder: builds a listpack in a growing buffer outside of the arena. It is used to convert data of
 * other formats to a packed collection or to a node of one.
 */
import { Bytes, copyBytes, widen } from '../../base';
import { elementSize, Listpack, LISTPACK_EMPTY_BYTES, LISTPACK_HEADER_BYTES } from '../structures/listpack';

export class ListpackBuilder {
  /** Number of elements so far. */
  count = 0;
  private readonly bytes: Bytes;
  private readonly listpack = new Listpack();
  private at = LISTPACK_HEADER_BYTES;

  /** `bytes`: the initial capacity. */
  constructor(bytes: number) {
    this.bytes = new Bytes(widen(new Uint8Array(Math.max(bytes, LISTPACK_EMPTY_BYTES))));
    this.listpack.over(this.bytes);
  }

  append(text: Bytes): void {
    const needed = this.at + elementSize(text) + 1;
    if (needed > this.bytes.buffer.length) this.grow(Math.max(needed, this.bytes.buffer.length * 2));
    this.at = this.listpack.write(this.at, text);
    this.count++;
  }

  /** Completes the listpack and returns it. */
  finish(): Bytes {
    this.listpack.writeFrame(this.at + 1, this.count);
    this.bytes.end = this.at + 1;
    return this.bytes;
  }

  private grow(length: number): void {
    const larger = widen(new Uint8Array(length));
    copyBytes(this.bytes.buffer, 0, this.at, larger, 0);
    this.bytes.set(larger, 0, length);
    this.listpack.over(this.bytes);
  }
}
