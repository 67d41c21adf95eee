/**
 * Output: collects the bytes that a connection sends during a turn, to write them once at its end.
 *
 * It is a list of chunks, of which only the last one grows. A small first chunk is copied into a large one when it is
 * full; larger ones are never joined. Callers ask for room with `reserve(n)`, then write into `buffer` at `position` and
 * advance it. Chunks of the standard size come from a pool and return to it when the transport has taken the bytes, so
 * that continuous operation allocates nothing.
 *
 * Usually everything is sent at once (`flush`). If a part must wait, only the first bytes are sent
 * (`flushFirst`). The first chunk then begins with bytes that are already sent, and stays in the list.
 */
import { buffers } from './buffers';
import { copyBytes, EMPTY_BUFFER } from './bytes';
import { assert } from './errors';

/** Standard chunk size: four times the replies of a pipeline of 64 small GETs. */
const CHUNK_BYTES = 16 * 1024;
/** The least size after a chunk has become full. Each chunk needs a system call, and a TCP packet has so many bytes. */
const LATER_CHUNK_BYTES = 64 * 1024;
/** A later chunk has four times the bytes before it, up to this size. */
const GROWN_CHUNK_BYTES_MAX = 256 * 1024;
/** Copying so many bytes costs much less than sending them with a system call of their own. */
const COPIED_BYTES_MAX = 2 * CHUNK_BYTES;

/** A destination for bytes. */
export interface ByteSink {
  /**
   * Returns true if the bytes were taken and the memory may be reused. Returns false if the sink keeps the memory;
   * when it has finished with it, it calls `sent` with the same bytes, later and not during this call.
   */
  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean;
  /** Takes the first `length` bytes without a view of them. Returns false if `write` must be used instead. */
  writeShort?(buffer: Uint8Array, length: number): boolean;
  /** @internal Keeps bytes without a copy, and sends nothing more until `sendQueued`. */
  queueShared?(bytes: Uint8Array, sent: () => void): void;
  /** @internal */
  sendQueued?(): void;
}

/** A chunk that is complete. */
interface FullChunk {
  readonly buffer: Uint8Array;
  readonly length: number;
  /** The owner of the buffer, if that is not this output. */
  readonly shared?: SharedBytes;
}

export class Output {
  /** @internal Is told before any output of this thread takes a further chunk. It may throw, or clear the output. */
  static onGrowth: ((out: Output, bytes: number) => void) | null = null;

  buffer: Uint8Array = EMPTY_BUFFER;
  position = 0;
  /** The chunks before the current one, in order; null if there are none, which is the usual case. */
  private full: FullChunk[] | null = null;
  /** Bytes in `full` minus `sentBytes`. The unsent bytes are these and the `position` bytes of the current chunk. */
  private fullBytes = 0;
  private isSmall = false;
  /** Bytes of the first chunk that have been sent. */
  private sentBytes = 0;

  /** @internal Creates an output that begins with a few bytes instead of a chunk, for owners of which thousands exist. */
  static small(): Output {
    const out = new Output();
    out.isSmall = true;
    return out;
  }

  get length(): number {
    return this.fullBytes + this.position;
  }

  /** Ensures room for `count` more bytes in the current chunk. If that has too little, its rest stays unused. */
  reserve(count: number): void {
    if (this.position + count > this.buffer.length) this.nextChunk(count);
  }

  bytes(source: Uint8Array, start: number, end: number): void {
    const count = end - start;
    if (this.position + count <= this.buffer.length) {
      this.position = copyBytes(source, start, end, this.buffer, this.position);
      return;
    }
    // Fill the current chunk first. Otherwise a series of values would leave a part of every chunk empty.
    const head = this.buffer.length - this.position;
    this.position = copyBytes(source, start, start + head, this.buffer, this.position);
    start += head;
    this.nextChunk(end - start);
    this.position = copyBytes(source, start, end, this.buffer, this.position);
  }

  /** Appends the whole of `source`. */
  constant(source: Uint8Array): void {
    this.bytes(source, 0, source.length);
  }

  /** @internal Appends bytes without a copy. */
  share(shared: SharedBytes): void {
    this.closeChunk();
    this.buffer = EMPTY_BUFFER;
    this.position = 0;
    shared.retain();
    (this.full ??= []).push({ buffer: shared.bytes, length: shared.bytes.length, shared });
    this.fullBytes += shared.bytes.length;
  }

  byte(value: number): void {
    this.reserve(1);
    this.buffer[this.position++] = value;
  }

  private nextChunk(count: number): void {
    if (this.isSmall && this.length + count <= CHUNK_BYTES) return this.enlarge(2 * (this.position + count));
    // More shared bytes may follow, and would leave a whole chunk almost empty.
    if (this.full?.at(-1)!.shared !== undefined && this.position + count <= CHUNK_BYTES)
      return this.enlarge(2 * (this.position + count));
    if (this.position > 0 || count > CHUNK_BYTES) Output.onGrowth?.(this, Math.max(count, LATER_CHUNK_BYTES));
    const { position } = this;
    const laterBytes = Math.min(Math.max(4 * this.length, LATER_CHUNK_BYTES), GROWN_CHUNK_BYTES_MAX);
    if (this.full === null && position > 0 && position <= COPIED_BYTES_MAX && position + count <= laterBytes)
      return this.enlarge(laterBytes);
    const next = buffers.take(Math.max(count, this.full === null && position === 0 ? CHUNK_BYTES : laterBytes));
    this.closeChunk();
    this.buffer = next;
    this.position = 0;
  }

  /** Copies the current chunk into a larger one. */
  private enlarge(bytes: number): void {
    const { buffer } = this;
    this.buffer = buffers.take(bytes);
    copyBytes(buffer, 0, this.position, this.buffer, 0);
    buffers.release(buffer);
  }

  /** Moves the current chunk to the complete ones. */
  private closeChunk(): void {
    if (this.position === 0) {
      buffers.release(this.buffer);
      return;
    }
    this.full ??= [];
    this.full.push({ buffer: this.buffer, length: this.position });
    this.fullBytes += this.position;
  }

  /** Writes everything to `sink` in order. The output is empty afterwards. */
  flush(sink: ByteSink): void {
    if (this.sentBytes > 0) {
      this.flushFirst(sink, this.length);
      return;
    }
    const { full, buffer, position } = this;
    this.full = null;
    this.fullBytes = 0;
    this.position = 0;
    this.buffer = EMPTY_BUFFER;
    if (full !== null) for (const chunk of full) sendFull(sink, chunk);
    if (position === 0) buffers.release(buffer);
    else send(sink, buffer, position);
    if (full !== null) sink.sendQueued?.();
  }

  /** Writes the first `count` bytes to `sink` and keeps the rest. `count` must not exceed `length`. */
  flushFirst(sink: ByteSink, count: number): void {
    assert(count <= this.length, 'cannot flush more bytes than the output has');
    while (count > 0) {
      const shared = this.full?.[0].shared;
      if (shared !== undefined) {
        this.moveFirst(shared.bytes.length);
        shared.release();
      }
      const { full, sentBytes } = this;
      const chunk = full === null ? this.buffer : full[0].buffer;
      const end = full === null ? this.position : full[0].length;
      const part = Math.min(count, end - sentBytes);
      const isTaken = sink.write(chunk.subarray(sentBytes, sentBytes + part), sent);
      count -= part;
      this.sentBytes += part;
      this.fullBytes -= part;
      if (this.sentBytes === end) this.dropFirst(isTaken);
      else if (!isTaken) this.moveFirst(end);
    }
  }

  /** Removes the first chunk after all its bytes have been sent. */
  private dropFirst(isTaken: boolean): void {
    const { full } = this;
    const chunk = full === null ? this.buffer : full.shift()!.buffer;
    if (isTaken) buffers.release(chunk);
    this.sentBytes = 0;
    if (full === null) {
      this.fullBytes = 0;
      this.buffer = EMPTY_BUFFER;
      this.position = 0;
    } else if (full.length === 0) {
      this.full = null;
    }
  }

  /** Copies the rest of the first chunk, because a sink keeps the chunk and releases it when it has sent its part. */
  private moveFirst(end: number): void {
    const { full, sentBytes } = this;
    const chunk = full === null ? this.buffer : full[0].buffer;
    const rest = buffers.take(Math.max(end - sentBytes, CHUNK_BYTES));
    const length = copyBytes(chunk, sentBytes, end, rest, 0);
    this.sentBytes = 0;
    if (full === null) {
      this.fullBytes = 0;
      this.buffer = rest;
      this.position = length;
    } else {
      full[0] = { buffer: rest, length };
    }
  }

  /** Appends the content of `other` and empties it. No byte of `other` may have been sent yet. */
  append(other: Output): void {
    assert(other.sentBytes === 0, 'cannot append an output that was partly flushed');
    if (other.full === null) {
      this.bytes(other.buffer, 0, other.position);
      other.position = 0;
      return;
    }
    // It has several chunks: take them over without a copy.
    this.closeChunk();
    this.full ??= [];
    for (const chunk of other.full) this.full.push(chunk);
    this.fullBytes += other.fullBytes;
    this.buffer = other.buffer;
    this.position = other.position;
    other.full = null;
    other.fullBytes = 0;
    other.buffer = EMPTY_BUFFER;
    other.position = 0;
  }

  /** @internal Discards all but the first `length` bytes. None of the others may be shared. */
  truncate(length: number): void {
    while (this.full !== null && this.fullBytes >= length && this.full.at(-1)!.shared === undefined) {
      const last = this.full.pop()!;
      buffers.release(this.buffer);
      this.buffer = last.buffer;
      this.fullBytes -= last.length;
      if (this.full.length === 0) this.full = null;
    }
    this.position = length - this.fullBytes;
  }

  /** Discards the content. */
  clear(): void {
    if (this.full !== null) for (const { buffer, shared } of this.full) (shared?.release ?? sent)(buffer);
    buffers.release(this.buffer);
    this.full = null;
    this.fullBytes = 0;
    this.sentBytes = 0;
    this.position = 0;
    this.buffer = EMPTY_BUFFER;
  }

  /** Returns the content as one new Buffer and empties the output. Only for tests and rarely executed code. */
  take(): Buffer {
    const parts = (this.full ?? []).map(({ buffer, length }) => buffer.subarray(0, length));
    parts.push(this.buffer.subarray(0, this.position));
    parts[0] = parts[0].subarray(this.sentBytes);
    const joined = Buffer.concat(parts);
    this.clear();
    return joined;
  }
}

function sendFull(sink: ByteSink, { buffer, length, shared }: FullChunk): void {
  if (shared === undefined) send(sink, buffer, length);
  else if (sink.queueShared !== undefined) sink.queueShared(buffer, shared.release);
  else if (sink.write(buffer, shared.release)) shared.release();
}

/** Writes the first `length` bytes of a chunk, and releases the chunk as soon as the sink has taken them. */
function send(sink: ByteSink, chunk: Uint8Array, length: number): void {
  if (
    sink.writeShort?.(chunk, length) === true ||
    sink.write(length === chunk.length ? chunk : chunk.subarray(0, length), sent)
  )
    buffers.release(chunk);
}

/** For sinks that keep a chunk until they have sent it. */
const sent = (bytes: Uint8Array): void => buffers.release(bytes);

/** Bytes that many outputs send, and that return to the pool when the last of them has done so. */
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
