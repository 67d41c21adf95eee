/**
 * WriteQueue: the bytes of a connection that the kernel has not taken yet.
 *
 * Long writes are kept as they are. Short ones are copied into chunks of the queue, because each would otherwise keep a
 * whole chunk of its writer, and the output limit of a slow subscriber would not limit its memory.
 */
import Denque from 'denque';
import { buffers, copyBytes } from '../../base';

const CHUNK_BYTES = 16 * 1024;

/** `bytes[start, end)` is not sent. */
export interface QueuedWrite {
  readonly bytes: Uint8Array;
  start: number;
  end: number;
  readonly sent: ((bytes: Uint8Array) => void) | undefined;
}

const releaseChunk = (chunk: Uint8Array): void => buffers.release(chunk);

export class WriteQueue {
  unsentBytes = 0;
  private readonly writes = new Denque<QueuedWrite>();

  get first(): QueuedWrite | undefined {
    return this.writes.peekFront();
  }

  /** Keeps the memory from `start` on, until it calls `sent`. */
  keep(bytes: Uint8Array, start: number, sent: QueuedWrite['sent']): void {
    this.writes.push({ bytes, start, end: bytes.length, sent });
    this.unsentBytes += bytes.length - start;
  }

  /** Copies at most one chunk. */
  copy(buffer: Uint8Array, start: number, end: number): void {
    let last = this.writes.peekBack();
    if (last?.sent !== releaseChunk || last.end + end - start > last.bytes.length) {
      // Between two kept writes, a whole chunk would stay almost empty.
      const wanted = last === undefined ? CHUNK_BYTES : end - start + (last.sent === releaseChunk ? 2 * last.end : 0);
      last = { bytes: buffers.take(Math.min(wanted, CHUNK_BYTES)), start: 0, end: 0, sent: releaseChunk };
      this.writes.push(last);
    }
    last.end = copyBytes(buffer, start, end, last.bytes, last.end);
    this.unsentBytes += end - start;
  }

  /** Moves the first `count` bytes to the start of `target`. */
  moveTo(target: Uint8Array, count: number): void {
    for (let at = 0; at < count;) {
      const { bytes, end, start } = this.first!;
      const part = Math.min(end - start, count - at);
      at = copyBytes(bytes, start, start + part, target, at);
      this.remove(part);
    }
  }

  /** Removes bytes of the first write. Returns whether these were all of them. */
  remove(count: number): boolean {
    const first = this.writes.peekFront()!;
    first.start += count;
    this.unsentBytes -= count;
    if (first.start < first.end) return false;
    this.writes.shift();
    first.sent?.(first.bytes);
    return true;
  }

  /** Returns all memory to its owners. */
  clear(): void {
    for (let write = this.first; write !== undefined; write = this.first) this.remove(write.end - write.start);
  }
}
