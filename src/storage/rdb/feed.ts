/**
 * RdbFeed: the bytes of an RDB that arrives in pieces, for example from a connection. The total length is not
 * known.
 *
 * Bytes are copied into one buffer, the *window*, after those that the loader has not processed yet. So a
 * complete item is always contiguous, and views of it stay valid until more bytes are fed. Processed bytes
 * are overwritten. The window has the size of a chunk (source.ts), or more if the current item is larger. The
 * unprocessed bytes are moved to the beginning of the window, or into a new one, only if this frees at least
 * as many bytes as are moved. Therefore moving costs no more than feeding.
 *
 * The feed accepts any number of bytes. The caller checks `bufferedBytes` and pauses when there is too much
 * data, unless the loader is starved: then the loader needs the rest of a large item.
 *
 * The CRC is computed over processed bytes while the window is still in the processor's cache. Bytes after
 * the end of the RDB are not part of the CRC and stay unchanged; `rest` returns them.
 */
import { assert, CacheError, copyBytes, discardPart, moveBytes, widen, type Bytes } from '../../base';
import { crc64 } from './crc64';
import { CHUNK_BYTES } from './source';

/** A window above this size is replaced by one of normal size as soon as that is sufficient. */
const WINDOW_BYTES_KEPT = 4 * CHUNK_BYTES;
/** An item that outgrows a window of the first size gets one of the second, because each further move would be a long turn. */
const MOVED_BYTES_MAX = 6 * CHUNK_BYTES;
const AMPLE_BYTES = 1000 * CHUNK_BYTES;

export class RdbFeed {
  /** Whether all bytes have been fed. */
  isEnded = false;

  // For the loader.
  /** The buffer with the fed bytes. Those from `at` to `filled` are not processed yet. */
  window: Uint8Array = widen(new Uint8Array(CHUNK_BYTES));
  at = 0;
  filled = 0;
  /** Minimum length of the current item, which begins at `at`. */
  neededBytes = 0;

  private readonly checksum = new Uint32Array(2);
  /** The checksum covers the window up to this position. */
  private summedTo = 0;
  /** The offset of the window in the stream of all fed bytes. */
  private base = 0;

  /** Number of fed bytes that are not processed yet. */
  get bufferedBytes(): number {
    return this.filled - this.at;
  }

  /** Number of bytes that were processed. */
  get position(): number {
    return this.base + this.at;
  }

  /**
   * Copies `buffer[start, end)` into the window. Must not be called after `end`.
   * @throws CacheError OUT_OF_MEMORY: no contiguous memory is available for the current item.
   */
  feed(buffer: Uint8Array, start: number, end: number): void {
    assert(!this.isEnded, 'no bytes are fed after the end');
    const wanted = this.bufferedBytes + (end - start);
    if (wanted > this.window.length - this.at || this.isWasteful(wanted)) this.makeRoom(wanted);
    this.filled = copyBytes(buffer, start, end, this.window, this.filled);
  }

  /** Marks the RDB as complete: no more bytes will follow. */
  end(): void {
    this.isEnded = true;
  }

  /**
   * The bytes that are not processed. After the end of the RDB, these are the bytes that follow it. Valid
   * until more bytes are fed.
   */
  rest(into: Bytes): Bytes {
    return into.set(this.window, this.at, this.filled);
  }

  /** Marks all bytes before `position` as processed. */
  pass(position: number): void {
    this.at = position - this.base;
  }

  /** @internal Does what `pass` does, and returns the memory of these bytes if the window is large. */
  release(position: number): void {
    if (position <= this.position) return;
    this.pass(position);
    if (this.window.length <= WINDOW_BYTES_KEPT) return;
    this.sum();
    discardPart(this.window.subarray(0, this.at));
  }

  /** The CRC-64 of all processed bytes: bits 0–31, bits 32–63. */
  sum(): Uint32Array {
    crc64(this.window, this.summedTo, this.at, this.checksum);
    this.summedTo = this.at;
    return this.checksum;
  }

  /** Whether the window is still large because of an item that has been processed. */
  private isWasteful(wanted: number): boolean {
    return this.window.length > WINDOW_BYTES_KEPT && 2 * Math.max(wanted, this.neededBytes) <= WINDOW_BYTES_KEPT;
  }

  /** Makes space for `wanted` bytes from `at` on. */
  private makeRoom(wanted: number): void {
    this.sum();
    const { window, at, filled, neededBytes } = this;
    if (2 * Math.max(wanted, neededBytes) <= window.length && !this.isWasteful(wanted)) {
      window.copyWithin(0, at, filled);
    } else {
      // Memory that was never written to costs nothing. So the window is larger than the item, which avoids
      // moving the item again for its last bytes.
      const bytes = Math.max(CHUNK_BYTES, 2 * wanted, neededBytes + CHUNK_BYTES / 2);
      this.window = allocateWindow(bytes, Math.min(filled - at, neededBytes) > MOVED_BYTES_MAX ? AMPLE_BYTES : 0);
      moveBytes(window, at, filled, this.window);
    }
    this.base += at;
    this.filled = filled - at;
    this.at = this.summedTo = 0;
  }
}

function allocateWindow(bytes: number, preferredBytes = 0): Uint8Array {
  try {
    return widen(new Uint8Array(Math.max(bytes, preferredBytes)));
  } catch (cause) {
    if (preferredBytes > bytes) return allocateWindow(bytes);
    throw new CacheError('OUT_OF_MEMORY', `${bytes} bytes of memory for a part of an RDB are not available`, { cause });
  }
}
