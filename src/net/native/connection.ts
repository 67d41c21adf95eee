/**
 * NativeConnection: a TCP or unix socket over the addon. It behaves as one over node:net does (tcp.ts); the contract
 * test compares them.
 *
 * Short writes of a turn leave together at its end (outbox.ts); all others go to the kernel at once. What the kernel does not take waits in a queue here, because the addon keeps no
 * memory of JavaScript.
 */
import Denque from 'denque';
import { realTimers } from '../../base';
import type { Connection, ConnectionHandler } from '../connection';
import { hostAndPort, isLoopback, readBuffer } from '../sockets';
import { READ, systemError, WOULD_BLOCK, WRITE, type Addon } from './addon';
import type { Sender } from './outbox';
import type { Polled, Poller } from './poller';

/** Reads of one socket in one turn, as in libuv: a fast sender must not keep the others waiting. */
const READS_MAX = 32;
/** Longer writes are not worth a copy. */
const SHORT_BYTES_MAX = 4096;

interface WaitingWrite {
  readonly bytes: Uint8Array;
  /** The first byte that is not sent. */
  start: number;
  readonly sent: ((bytes: Uint8Array) => void) | undefined;
}

/** `ending` and `finishing` follow `end()` and `finish()`. */
type State = 'open' | 'ending' | 'finishing' | 'closed';

export class NativeConnection implements Connection, Polled, Sender {
  readonly remoteAddress: string;
  readonly isLocal: boolean;
  unsentBytes = 0;
  addedInTurn = 0;
  isInOutbox = false;
  handler!: ConnectionHandler;
  private readonly addon: Addon;
  private state: State = 'open';
  private isPaused = false;
  /** Null unless the kernel has refused bytes. */
  private waiting: Denque<WaitingWrite> | null = null;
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

  /** Read at the first use, because few connections need it. */
  get localAddress(): string {
    if (this.knownLocalAddress === null) {
      const own = this.state === 'closed' ? undefined : this.addon.address(this.fd, false);
      this.knownLocalAddress = hostAndPort(own?.[0], own?.[1]);
    }
    return this.knownLocalAddress;
  }

  ready(events: number, buffer: Uint8Array, start: number, result: number): void {
    if ((events & READ) !== 0) {
      if (start >= 0) this.deliver(buffer, start, result);
      if (start < 0 || result === readBuffer.length) this.read();
    }
    if ((events & WRITE) !== 0 && this.waiting !== null) this.sendWaiting(this.waiting);
  }

  private read(): void {
    for (let reads = 0; reads < READS_MAX && this.isReading; reads++) {
      const result = this.addon.receive(this.fd, readBuffer);
      this.deliver(readBuffer, 0, result);
      if (result < readBuffer.length) return;
    }
  }

  private deliver(buffer: Uint8Array, start: number, result: number): void {
    if (result <= 0) {
      // The end of the stream is reported again after a pause. An error is not.
      if (result === 0 ? this.isReading : result !== WOULD_BLOCK)
        this.close(result === 0 ? null : systemError('read', result));
    } else if (this.isReading) {
      this.handler.received(buffer, start, start + result);
    } else {
      this.held = Buffer.from(buffer.subarray(start, start + result));
    }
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
    return !this.isPaused && this.held === null && this.state !== 'closed';
  }

  private deliverHeld(): void {
    const { held } = this;
    if (held === null || this.isPaused || this.state === 'closed') return;
    this.held = null;
    this.watch();
    this.handler.received(held, 0, held.length);
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    this.leaveOutbox();
    if (length > SHORT_BYTES_MAX || this.waiting !== null) return false;
    if (this.state !== 'open' || length === 0) return true;
    if (this.poller.isInTurn) {
      this.poller.outbox.add(this, this.fd, buffer, length);
    } else {
      const result = this.addon.send(this.fd, buffer, 0, length);
      if (result < length) this.sentPartly(buffer, 0, length, result);
    }
    return true;
  }

  sentPartly(buffer: Uint8Array, start: number, end: number, result: number): void {
    const bytes = Buffer.from(buffer.subarray(this.advance(start, end, result), end));
    if (bytes.length > 0) this.keep({ bytes, start: 0, sent: undefined });
  }

  private leaveOutbox(): void {
    if (this.isInOutbox) this.poller.outbox.flush();
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    // Also for other connections: replicas must get a write before its client gets the reply.
    this.poller.outbox.flush();
    if (this.state !== 'open' || bytes.length === 0) return true;
    const start = this.waiting === null ? this.send(bytes, 0) : 0;
    if (start === bytes.length) return true;
    this.keep({ bytes, start, sent });
    return false;
  }

  private send(bytes: Uint8Array, start: number): number {
    return this.advance(start, bytes.length, this.addon.send(this.fd, bytes, start, bytes.length));
  }

  /** The position of the first byte that must wait after a `send`. After an error none does, and the connection is closed. */
  private advance(start: number, end: number, result: number): number {
    if (result >= 0) return start + result;
    if (result === WOULD_BLOCK) return start;
    this.close(systemError('write', result));
    return end;
  }

  private keep(write: WaitingWrite): void {
    this.unsentBytes += write.bytes.length - write.start;
    (this.waiting ??= new Denque()).push(write);
    if (this.waiting.length === 1) this.watch();
  }

  private sendWaiting(waiting: Denque<WaitingWrite>): void {
    for (let write = waiting.peekFront(); write !== undefined; write = waiting.peekFront()) {
      const { bytes, start } = write;
      write.start = this.send(bytes, start);
      if (this.waiting !== waiting) return;
      this.unsentBytes -= write.start - start;
      if (write.start < bytes.length) return;
      waiting.shift();
      write.sent?.(bytes);
      if (this.waiting !== waiting) return;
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
    this.unsentBytes = 0;
    this.poller.close(this.fd);
    realTimers.endOfTurn(() => {
      for (const { bytes, sent } of waiting?.toArray() ?? []) sent?.(bytes);
      this.handler.closed(error);
    });
  }
}
