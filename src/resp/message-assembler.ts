/**
 * MessageAssembler: receives chunks of a stream and makes each whole message available as one
 * contiguous range of memory.
 *
 * Most chunks contain many whole messages, which are read in place, without a copy. Only a message that
 * continues in the next chunk is copied, into `ownBuffer`. From the next chunk, only as many bytes are appended
 * as the message still needs, or a small piece if its length is not known yet. When the message is complete,
 * reading continues in the chunk itself, and any bytes that were copied beyond the message are read again there.
 *
 * Invariants:
 * - [messageStart, limit) of `data` is the available part of the message being read; everything before
 *   it has been processed.
 * - `data` is either the borrowed chunk or `ownBuffer`; in the second case it continues with [chunkAt,
 *   chunkEnd) of `chunk`.
 * - `ownBuffer` grows with the bytes received, never with an announced length, which the peer may not keep.
 * - Each byte is moved a bounded number of times, so that a message costs linear time however it is split.
 * - If `ownBuffer` is larger than `OWN_BYTES_KEPT`, it is released as soon as its message has been processed.
 */
import { buffers, copyBytes, EMPTY_BUFFER, moveBytes, widen } from '../base';

/** How many bytes to copy at a time while a message's length is still unknown. */
const PIECE_BYTES = 1024;
const OWN_BYTES_KEPT = 16 * 1024;
const LONG_BYTES_MIN = 256 * 1024;
const LONG_GROWTH = 32;

export abstract class MessageAssembler {
  protected data: Uint8Array = EMPTY_BUFFER;
  protected messageStart = 0;
  protected limit = 0;
  /** Set by `stop`: no further bytes are accepted. */
  protected failed = false;
  protected owned = false;
  private ownBuffer: Uint8Array = EMPTY_BUFFER;
  private chunk: Uint8Array = EMPTY_BUFFER;
  private chunkStart = 0;
  private chunkAt = 0;
  private chunkEnd = 0;

  /**
   * Provides the bytes `chunk[start, end)` to read. The chunk is borrowed: it must stay unchanged until
   * `next()` has returned NEED_MORE or `retain()` was called. A caller that feeds without calling
   * `next()` must check `bufferedBytes`, because `next()` enforces the limits.
   */
  feed(chunk: Uint8Array, start: number, end: number): void {
    if (this.failed) return;
    if (this.unreadBytes > 0) {
      this.retain();
      this.chunk = chunk;
      this.chunkStart = start;
      this.chunkAt = start;
      this.chunkEnd = end;
      return;
    }
    this.returnToChunk();
    this.borrow(chunk, start, end);
  }

  /** Copies all unread bytes into our own memory, for a caller that stops before `next()` returns NEED_MORE. */
  retain(): void {
    if (!this.owned) {
      this.copyRest(0);
    } else if (this.chunkAt < this.chunkEnd) {
      this.append(this.chunkEnd - this.chunkAt, 0);
    }
    this.forgetChunk();
  }

  /** Unread bytes in our own memory. `client-query-buffer-limit` limits this number. */
  get bufferedBytes(): number {
    return this.owned ? this.limit - this.messageStart : 0;
  }

  /** @internal The bytes that follow the last message. */
  get unreadBytes(): number {
    return this.limit - this.messageStart + (this.chunkEnd - this.chunkAt);
  }

  /** @internal Whether `data` continues in a borrowed chunk. */
  protected get hasPendingChunk(): boolean {
    return this.chunkEnd > 0;
  }

  /** Bytes of memory that this object keeps allocated for messages. */
  get memoryBytes(): number {
    return this.ownBuffer.length;
  }

  /** Called when the unfinished message has moved, and now begins `distance` bytes earlier in `data`. */
  protected abstract moved(distance: number): void;

  /**
   * Call this before searching the next message. It ends the validity of the previous message and, if
   * possible, returns from `ownBuffer` to the chunk.
   */
  protected returnToChunk(): void {
    if (!this.owned) return;
    const rest = this.limit - this.messageStart;
    if (rest > this.chunkAt - this.chunkStart) return;
    const { chunk, chunkAt, chunkEnd } = this;
    this.forgetChunk();
    if (this.ownBuffer.length > OWN_BYTES_KEPT) this.replaceOwnBuffer(EMPTY_BUFFER);
    this.borrow(chunk, chunkAt - rest, chunkEnd);
  }

  /**
   * Appends more of the unfinished message to `data`. Returns false if nothing more has arrived; no borrowed
   * memory is referenced then. `missing` is the least number of bytes that the message still needs.
   */
  protected readMore(missing: number): boolean {
    const pending = this.chunkEnd - this.chunkAt;
    if (pending > 0) {
      this.append(Math.min(pending, Math.max(missing, PIECE_BYTES)), missing);
      return true;
    }
    if (!this.owned) this.copyRest(missing);
    this.forgetChunk();
    return false;
  }

  /** Drops all bytes and accepts no more: after an error, or because the connection is closed. */
  stop(): void {
    this.failed = true;
    this.forgetChunk();
    this.replaceOwnBuffer(EMPTY_BUFFER);
    this.borrow(EMPTY_BUFFER, 0, 0);
  }

  private replaceOwnBuffer(buffer: Uint8Array): void {
    if (this.ownBuffer.length > OWN_BYTES_KEPT) buffers.release(this.ownBuffer);
    this.ownBuffer = buffer;
  }

  private borrow(chunk: Uint8Array, start: number, end: number): void {
    this.owned = false;
    this.data = chunk;
    this.moved(this.messageStart - start);
    this.messageStart = start;
    this.limit = end;
  }

  private forgetChunk(): void {
    this.chunk = EMPTY_BUFFER;
    this.chunkStart = 0;
    this.chunkAt = 0;
    this.chunkEnd = 0;
  }

  /**
   * Copies the unfinished message at the end of the borrowed chunk into our own memory, because the
   * chunk is about to be reused.
   */
  private copyRest(missing: number): void {
    const rest = this.limit - this.messageStart;
    if (rest === 0) {
      this.borrow(EMPTY_BUFFER, 0, 0);
      return;
    }
    if (rest > this.ownBuffer.length) this.replaceOwnBuffer(allocate(capacityFor(rest, rest, missing)));
    this.moveTo(this.ownBuffer);
    this.owned = true;
  }

  private append(count: number, missing: number): void {
    const used = this.limit - this.messageStart;
    if (this.limit + count > this.ownBuffer.length) {
      const larger = allocate(capacityFor(used + count, used, missing));
      this.moveTo(larger);
      this.replaceOwnBuffer(larger);
    }
    this.limit = copyBytes(this.chunk, this.chunkAt, this.chunkAt + count, this.ownBuffer, this.limit);
    this.chunkAt += count;
  }

  private moveTo(target: Uint8Array): void {
    const { messageStart } = this;
    if (this.owned) moveBytes(this.data, messageStart, this.limit, target);
    else copyBytes(this.data, messageStart, this.limit, target, 0);
    this.limit -= messageStart;
    this.data = target;
    this.messageStart = 0;
    this.moved(messageStart);
  }
}

/** Small buffers stay with their connection for long, and would keep the memory of large ones. */
function allocate(bytes: number): Uint8Array {
  return bytes > OWN_BYTES_KEPT ? buffers.take(bytes) : widen(Buffer.allocUnsafeSlow(bytes));
}

/**
 * The capacity to allocate if `required` bytes are needed now. It is twice that number, so that growth
 * costs linear time. If the end of a long argument is known, and is far enough away to count as
 * growth, the capacity does not go far beyond that end. A long argument gets all its room early, because moving
 * it would stall the other clients, and pages take no memory before they are written.
 */
function capacityFor(required: number, used: number, missing: number): number {
  const doubled = Math.max(PIECE_BYTES, required * 2);
  const known = used + missing + PIECE_BYTES;
  if (missing <= required / 2 || known < required) return doubled;
  return required >= LONG_BYTES_MIN && known <= required * LONG_GROWTH ? known : Math.min(doubled, known);
}
