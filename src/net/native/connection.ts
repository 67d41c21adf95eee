/**
 * NativeConnection: a TCP or unix socket over the addon. It behaves as one over node:net does (tcp.ts); the contract
 * test compares them.
 *
 * Short writes of a turn leave together at its end (outbox.ts); all others go to the kernel at once. What the kernel
 * does not take waits in a WriteQueue, because the addon keeps no memory of JavaScript.
 */
import { realTimers } from '../../base';
import type { Connection, ConnectionHandler } from '../connection';
import { KernelSocket } from '../socket-buffers';
import { hostAndPort, isLoopback } from '../sockets';
import { READ, READ_BYTES_MAX, systemError, WOULD_BLOCK, WRITE, type Addon } from './addon';
import type { Sender } from './outbox';
import type { Polled, Poller } from './poller';
import { WriteQueue } from './write-queue';

/** One busy peer must not keep the others waiting, so a socket reads and writes about 2 MiB in a turn, as in libuv. */
const READS_MAX = 7;
const WRITES_MAX = 32;
/** Longer writes are not worth a copy. */
const SHORT_BYTES_MAX = 4096;

/** `ending` and `finishing` follow `end()` and `finish()`. */
type State = 'open' | 'ending' | 'finishing' | 'closed';

export class NativeConnection implements Connection, Polled, Sender {
  readonly remoteAddress: string;
  readonly isLocal: boolean;
  readonly kernel: KernelSocket;
  addedInTurn = 0;
  isInOutbox = false;
  handler!: ConnectionHandler;
  private readonly addon: Addon;
  private state: State = 'open';
  private isPaused = false;
  private hasInputEnded = false;
  /** Null unless the kernel has refused bytes. */
  private waiting: WriteQueue | null = null;
  /** Bytes that were read for this turn before a handler paused the connection. */
  private held: Uint8Array | null = null;
  private knownLocalAddress: string | null = null;

  /** @param path of a unix socket; null for TCP */
  constructor(
    private readonly poller: Poller,
    private readonly fd: number,
    path: string | null,
  ) {
    this.addon = poller.addon;
    this.kernel = new KernelSocket(fd, path === null);
    poller.add(fd, this);
    if (path === null) {
      const peer = this.addon.address(fd, true);
      this.remoteAddress = hostAndPort(peer?.[0], peer?.[1]);
      this.isLocal = isLoopback(peer?.[0] ?? '');
    } else {
      this.remoteAddress = this.knownLocalAddress = `${path}:0`;
      this.isLocal = true;
    }
  }

  get unsentBytes(): number {
    return this.waiting === null ? 0 : this.waiting.unsentBytes;
  }

  /** Read at the first use, because few connections need it. */
  get localAddress(): string {
    if (this.knownLocalAddress === null) {
      const own = this.state === 'closed' ? undefined : this.addon.address(this.fd, false);
      this.knownLocalAddress = hostAndPort(own?.[0], own?.[1]);
    }
    return this.knownLocalAddress;
  }

  announce(buffer: Uint8Array, start: number, end: number): void {
    this.handler.announced?.(buffer, start, end);
  }

  ready(events: number, buffer: Uint8Array, start: number, result: number): void {
    if ((events & READ) !== 0) {
      if (start >= 0) this.deliver(buffer, start, result);
      if (start < 0 || result === READ_BYTES_MAX) this.read();
    }
    if ((events & WRITE) !== 0 && this.waiting !== null) this.sendWaiting(this.waiting);
  }

  private read(): void {
    const { readBuffer } = this.poller;
    for (let reads = 0; reads < READS_MAX && this.isReading; reads++) {
      const result = this.addon.receive(this.fd, readBuffer);
      this.deliver(readBuffer, 0, result);
      if (result < readBuffer.length) return;
    }
  }

  private deliver(buffer: Uint8Array, start: number, result: number): void {
    if (result <= 0) {
      // The end of the stream is reported again after a pause. An error is not.
      if (result === 0 && this.isReading) this.endInput();
      else if (result < 0 && result !== WOULD_BLOCK) this.close(systemError('read', result));
    } else if (this.isReading) {
      this.handler.received(buffer, start, start + result);
    } else {
      this.held = Buffer.from(buffer.subarray(start, start + result));
    }
  }

  private endInput(): void {
    this.hasInputEnded = true;
    if (this.state === 'open' && this.handler.inputEnded?.() === true) this.watch();
    else this.close(null);
  }

  pauseReading(): void {
    this.isPaused = true;
    this.watch();
  }

  resumeReading(): void {
    this.isPaused = false;
    if (this.held === null) this.watch();
    else realTimers.endOfTurn(() => this.deliverHeld());
  }

  private get isReading(): boolean {
    return !this.isPaused && this.held === null && this.state !== 'closed' && !this.hasInputEnded;
  }

  private deliverHeld(): void {
    const { held } = this;
    if (held === null || this.isPaused || this.state === 'closed') return;
    this.held = null;
    this.watch();
    this.handler.received(held, 0, held.length);
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    if (length > SHORT_BYTES_MAX) return false;
    this.leaveOutbox();
    if (this.state !== 'open' || length === 0) return true;
    if (this.waiting !== null) this.waiting.copy(buffer, 0, length);
    else if (this.poller.isInTurn) this.poller.outbox.add(this, this.fd, buffer, length);
    else this.afterSend(buffer, 0, length, this.addon.send(this.fd, buffer, 0, length));
    return true;
  }

  afterSend(buffer: Uint8Array, start: number, end: number, result: number): void {
    const rest = start + this.takenBytes(result);
    if (rest < end && this.state !== 'closed') this.queue().copy(buffer, rest, end);
  }

  /** Sends its short write now, and not at the end of the turn. */
  leaveOutbox(): void {
    if (this.isInOutbox) this.poller.outbox.flush();
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    // Also for other connections: replicas must get a write before its client gets the reply.
    this.poller.outbox.flush();
    if (this.state !== 'open' || bytes.length === 0) return true;
    const taken = this.waiting === null ? this.takenBytes(this.addon.send(this.fd, bytes, 0, bytes.length)) : 0;
    if (taken === bytes.length || this.state !== 'open') return true;
    this.queue().keep(bytes, taken, sent);
    return false;
  }

  /** By the result of a `send`. Closes the connection if that is an error. */
  private takenBytes(result: number): number {
    if (result < 0 && result !== WOULD_BLOCK) this.close(systemError('write', result));
    return Math.max(result, 0);
  }

  private queue(): WriteQueue {
    if (this.waiting !== null) return this.waiting;
    const waiting = (this.waiting = new WriteQueue());
    this.watch();
    return waiting;
  }

  private sendWaiting(waiting: WriteQueue): void {
    for (let calls = 0, write = waiting.first; write !== undefined; write = waiting.first) {
      if (calls++ === WRITES_MAX) return;
      const taken = this.takenBytes(this.addon.send(this.fd, write.bytes, write.start, write.end));
      // The callback of a write may close the connection.
      if (!waiting.remove(taken) || this.state === 'closed') return;
    }
    this.waiting = null;
    this.watch();
    if (this.state === 'open') this.handler.drained?.();
    else this.shutDown();
  }

  private watch(): void {
    if (this.state === 'closed') return;
    const status = this.addon.watch(this.fd, (this.isReading ? READ : 0) | (this.waiting === null ? 0 : WRITE));
    if (status < 0) this.close(systemError('epoll_ctl', status));
  }

  end(): void {
    this.stopWriting('ending');
  }

  finish(): void {
    this.stopWriting('finishing');
  }

  private stopWriting(state: State): void {
    this.leaveOutbox();
    if (this.state !== 'open') return;
    this.state = state;
    if (this.waiting === null) this.shutDown();
  }

  private shutDown(): void {
    if (this.state === 'closed') return;
    this.addon.shutDown(this.fd);
    if (this.state === 'ending') this.close(null);
  }

  destroy(): void {
    this.close(null);
  }

  private close(error: Error | null): void {
    this.leaveOutbox();
    if (this.state === 'closed') return;
    const { waiting } = this;
    this.state = 'closed';
    this.waiting = null;
    this.kernel.close();
    this.poller.close(this.fd);
    realTimers.endOfTurn(() => {
      waiting?.clear();
      this.handler.closed(error);
    });
  }
}
