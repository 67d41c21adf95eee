/**
 * RdbSource: provides the bytes of an RDB file to a reader, chunk by chunk, and computes the CRC-64 of the
 * bytes that were read.
 *
 * Two chunks are used in turn. At a refill, the unread bytes are copied to the beginning of the other chunk,
 * followed by more bytes of the file. So the bytes in a chunk stay unchanged until the second next refill,
 * and views of them are valid until then. A string that is too long for a chunk gets its own memory.
 *
 * The CRC is updated once per chunk, when the reader has finished with it. At that time the chunk is still in
 * the processor's cache. Bytes after the end of the RDB, where an AOF may follow, are not included.
 */
import { copyBytes, EMPTY_BUFFER, widen, type ReadableFile } from '../../base';
import { crc64 } from './crc64';
import type { Expansion } from './expansion';

/** Number of bytes that are read at a time. */
export const CHUNK_BYTES = 1024 * 1024;

export class RdbSource {
  /** With this, a job computes the CRC. */
  expansion: Expansion | null = null;
  /** The current chunk. */
  chunk: Uint8Array = EMPTY_BUFFER;
  /** The CRC-64 of all bytes that `sum` has covered: bits 0–31, bits 32–63. */
  private readonly checksum = new Uint32Array(2);
  readonly start: number;
  private readonly chunks: Uint8Array[] = [];
  private turn = 0;
  /** The checksum covers the current chunk up to this position. */
  private summedTo = 0;
  /** The end of the file. It is less than the original size if the file has become shorter. */
  private end: number;
  private readonly chunkBytes: number;

  constructor(
    private readonly file: ReadableFile,
    /** The file offset of the next read. */
    public position: number,
  ) {
    this.start = position;
    this.end = file.size;
    this.chunkBytes = Math.min(CHUNK_BYTES, this.left);
  }

  /** Number of bytes of the file that are not in a chunk yet. */
  get left(): number {
    return Math.max(0, this.end - this.position);
  }

  /**
   * Switches to the other chunk. It begins with the unread bytes `chunk[at, end)`, followed by more bytes of
   * the file. Returns its end. Throws FILE_FAILED.
   */
  refill(at: number, end: number): number {
    this.sum(at);
    this.expansion?.pass(this.position - (end - at));
    this.turn = 1 - this.turn;
    const next = (this.chunks[this.turn] ??= widen(new Uint8Array(this.chunkBytes)));
    copyBytes(this.chunk, at, end, next, 0);
    this.chunk = next;
    this.summedTo = 0;
    return this.fill(next, end - at);
  }

  /**
   * Fills `into` with data that is too large for a chunk: first the rest of the chunk, `chunk[at, end)`, then
   * bytes of the file. Returns false if there were not enough.
   */
  readLarge(into: Uint8Array, at: number, end: number): boolean {
    this.sum(end);
    const filled = this.fill(into, copyBytes(this.chunk, at, end, into, 0));
    if (this.expansion === null) crc64(into, end - at, filled, this.checksum);
    return filled === into.length;
  }

  /** Includes the bytes of the chunk up to `at` in the checksum. */
  sum(at: number): void {
    if (this.expansion === null) crc64(this.chunk, this.summedTo, at, this.checksum);
    this.summedTo = at;
  }

  /** The CRC-64 of the bytes before this offset, up to which `sum` has been called. */
  crcBefore(end: number): Uint32Array {
    return this.expansion === null ? this.checksum : (this.expansion.crcBefore(end) ?? this.readCrcBefore(end));
  }

  private readCrcBefore(end: number): Uint32Array {
    const again = new RdbSource(this.file, this.start);
    let filled = 0;
    while (again.position < end && again.left > 0) filled = again.refill(filled, filled);
    again.sum(filled - Math.max(0, again.position - end));
    return again.checksum;
  }

  /** Reads until `into` is full or the file ends. Returns the end of the filled part. */
  private fill(into: Uint8Array, from: number): number {
    while (from < into.length && this.left > 0) {
      const count = this.file.read(into, from, Math.min(into.length, from + this.left), this.position);
      if (count === 0) this.end = this.position;
      this.position += count;
      from += count;
    }
    return from;
  }
}
