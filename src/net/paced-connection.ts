/**
 * PacedConnection: an accepted socket, of any transport, that keeps bytes back where passing them on would multiply them.
 *
 * That is so in two cases. The kernel would take megabytes from each client that reads slowly, while the node believes them
 * sent and makes more (socket-buffers.ts). And bytes that many clients share would be copied for each, by the kernel or by TLS.
 * What waits here is passed on in pieces, one when the transport has sent the one before. All other writes go straight through.
 *
 * No event tells when the kernel has sent something, so a timer asks for the connections that are at their quota.
 */
import { buffers, HEAP, KIB, realClock, realTimers } from '../base';
import type { Connection, ConnectionHandler } from './connection';
import { WriteQueue } from './native/write-queue';
import { QUOTA_BYTES_MIN, SOCKET_BUFFERS, type KernelSocket } from './socket-buffers';

const PIECE_BYTES = 64 * KIB;
/** node:tls keeps buffers of the size of a piece for each connection. */
const TLS_PIECE_BYTES = 8 * KIB;
const COPIED_BYTES_MAX = 4 * KIB;
const LONG_READ_BYTES = 16 * KIB;
const STALLED_MS = 100;
const RETRY_MS_MAX = 500;

const release = (piece: Uint8Array): void => buffers.release(piece);

export class PacedConnection implements Connection, ConnectionHandler {
  readonly remoteAddress: string;
  readonly isLocal: boolean;
  readonly isTls: boolean;
  handler!: ConnectionHandler;
  private waiting: WriteQueue | null = null;
  /** Short writes are added up, so that most of them ask nobody. */
  private uncountedBytes = 0;
  private blockedSinceMs: number | null = null;
  private isRetryPlanned = false;
  private ending: 'end' | 'finish' | 'destroy' | null = null;

  constructor(
    private readonly inner: Connection,
    readonly kernel: KernelSocket,
  ) {
    this.remoteAddress = inner.remoteAddress;
    this.isLocal = inner.isLocal;
    this.isTls = inner.isTls === true;
  }

  get localAddress(): string {
    return this.inner.localAddress;
  }

  get unsentBytes(): number {
    return this.inner.unsentBytes + (this.waiting === null ? 0 : this.waiting.unsentBytes);
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    const isSmall = this.waiting === null && this.uncountedBytes + length <= QUOTA_BYTES_MIN;
    if (!isSmall && (length > COPIED_BYTES_MAX || !this.admits(length))) return false;
    if (this.inner.writeShort?.(buffer, length) !== true) return false;
    if (isSmall) this.uncountedBytes += length;
    return true;
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    if (this.ending !== null) return true;
    if (this.admits(bytes.length)) return this.inner.write(bytes, sent);
    // `sent` must not be called within this call.
    if (this.waiting === null) realTimers.endOfTurn(() => this.drained());
    this.waiting ??= new WriteQueue();
    if (bytes.length > COPIED_BYTES_MAX) this.waiting.keep(bytes, 0, sent);
    else this.waiting.copy(bytes, 0, bytes.length);
    return bytes.length <= COPIED_BYTES_MAX;
  }

  queueShared(bytes: Uint8Array, sent: () => void): void {
    if (this.ending === null) (this.waiting ??= new WriteQueue()).keep(bytes, 0, sent);
    else sent();
  }

  private admits(bytes: number): boolean {
    if (this.waiting !== null) return false;
    SOCKET_BUFFERS.add(this.kernel, this.uncountedBytes);
    this.uncountedBytes = 0;
    if (SOCKET_BUFFERS.roomIn(this.kernel, bytes, false) < bytes) return false;
    SOCKET_BUFFERS.add(this.kernel, bytes);
    return true;
  }

  sendQueued(): void {
    const { inner, kernel, waiting } = this;
    // The handler may wait for `drained`, which the retry will call.
    if (waiting === null || this.isRetryPlanned) return;
    while (waiting.unsentBytes > 0 && inner.unsentBytes === 0 && this.ending !== 'destroy') {
      const blockedMs = this.blockedSinceMs === null ? 0 : realClock.monotonicMs() - this.blockedSinceMs;
      const wanted = Math.min(waiting.unsentBytes, inner.writeShort === undefined ? TLS_PIECE_BYTES : PIECE_BYTES);
      const length = SOCKET_BUFFERS.roomIn(kernel, wanted, blockedMs > STALLED_MS);
      if (length === 0) return this.retryLater(blockedMs);
      this.blockedSinceMs = null;
      SOCKET_BUFFERS.add(kernel, length);
      const piece = buffers.take(Math.max(length, TLS_PIECE_BYTES));
      waiting.moveTo(piece, length);
      if (inner.writeShort?.(piece, length) === true || inner.write(piece.subarray(0, length), release)) release(piece);
    }
    if (waiting.unsentBytes > 0) return;
    this.waiting = null;
    if (this.ending !== null) inner[this.ending]();
  }

  private retryLater(blockedMs: number): void {
    this.blockedSinceMs ??= realClock.monotonicMs();
    this.isRetryPlanned = true;
    realTimers.after(Math.min(RETRY_MS_MAX, Math.ceil(blockedMs / 2)), () => {
      this.isRetryPlanned = false;
      this.drained();
    });
  }

  pauseReading(): void {
    this.inner.pauseReading();
  }

  resumeReading(): void {
    this.inner.resumeReading();
  }

  end(): void {
    this.ending ??= 'end';
    if (this.waiting === null) this.inner.end();
  }

  finish(): void {
    this.ending ??= 'finish';
    if (this.waiting === null) this.inner.finish();
  }

  destroy(): void {
    if (this.ending !== 'destroy' && this.kernel.sendBytes >= QUOTA_BYTES_MIN) this.kernel.reset();
    this.ending = 'destroy';
    this.inner.destroy();
  }

  announced(buffer: Uint8Array, start: number, end: number): void {
    this.handler.announced?.(buffer, start, end);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (end - start >= LONG_READ_BYTES) SOCKET_BUFFERS.noteLongRead(this.kernel, end - start);
    this.handler.received(buffer, start, end);
  }

  drained(): void {
    // node:tls makes garbage of what it sends, also while no command makes the account measure.
    if (this.waiting !== null) HEAP.account?.hasRoom(0);
    this.sendQueued();
    if (this.ending === null && this.unsentBytes === 0) this.handler.drained?.();
  }

  inputEnded(): boolean {
    return this.handler.inputEnded?.() === true;
  }

  closed(error: Error | null): void {
    this.ending = 'destroy';
    this.waiting?.clear();
    this.waiting = null;
    this.handler.closed(error);
  }
}
