/**
 * SharedBytes: bytes that many outputs send, and that return to the pool when the last of them has done so.
 */
import { buffers } from './buffers';
import { copyBytes } from './bytes';

export class SharedBytes {
  /** What all of this thread take, and what their users believe they have. */
  static storedBytes = 0;
  static usedBytes = 0;

  readonly bytes: Buffer;
  private users = 0;

  /** Copies the range. The caller is the first user. */
  constructor(source: Uint8Array, start: number, end: number) {
    this.bytes = buffers.take(end - start).subarray(0, end - start);
    copyBytes(source, start, end, this.bytes, 0);
    SharedBytes.storedBytes += end - start;
    this.retain();
  }

  retain(): void {
    this.users++;
    SharedBytes.usedBytes += this.bytes.length;
  }

  readonly release = (): void => {
    this.users--;
    SharedBytes.usedBytes -= this.bytes.length;
    if (this.users > 0) return;
    SharedBytes.storedBytes -= this.bytes.length;
    buffers.release(this.bytes);
  };
}
