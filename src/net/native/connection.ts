/**
 * NativeConnection: a TCP or unix socket over the addon. It behaves as one over node:net does (tcp.ts); the contract
 * test compares them.
 *
 * A write goes to the kernel at once. What the kernel does not take waits in a queue here, because the addon keeps no
 * memory of JavaScript.
 */
import Denque from 'denque';
import { realTimers } from '../../base';
import type { Connection, ConnectionHandler } from '../connection';
import { hostAndPort, isLoopback, readBuffer } from '../sockets';
import { READ, systemError, WOULD_BLOCK, WRITE, type Addon } from './addon';
import type { Polled, Poller } from './poller';

/** Reads of one socket in one turn, as in libuv: a fast sender must not keep the others waiting. */
const READS_MAX = 32;
/** `writeShort` takes up to one chunk of the output pool. */
const SHORT_BYTES_MAX = 16 * 1024;

interface WaitingWrite {
  readonly bytes: Uint8Array;
  /** The first byte that is not sent. */
  start: number;
  readonly sent: ((bytes: Uint8Array) => void) | undefined;
}

/** `ending` and `finishing` follow `end()` and `finish()`. */
type State = 'open' | 'ending' | 'finishing' | 'closed';

export class NativeConnection implements Connection, Polled {
  readonly remoteAddress: string;
  readonly isLocal: boolean;
  unsentBytes = 0;
  handler!: ConnectionHandler;
  private readonly addon: Addon;
  private state: State = 'open';
  private isReading = true;
  /** Null unless the kernel has refused bytes. */
  private waiting: Denque<WaitingWrite> | null = null;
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

  ready(events: number): void {
    if ((events & READ) !== 0) this.read();
    if ((events & WRITE) !== 0 && this.waiting !== null) this.sendWaiting(this.waiting);
  }

  private read(): void {
    for (let reads = 0; reads < READS_MAX && this.isReading; reads++) {
      const count = this.addon.receive(this.fd, readBuffer);
      if (count <= 0) {
        if (count !== WOULD_BLOCK) this.close(count === 0 ? null : systemError('read', count));
        return;
      }
      this.handler.received(readBuffer, 0, count);
      if (count < readBuffer.length) return;
    }
  }

  pauseReading(): void {
    this.isReading = false;
    this.watch();
  }

  resumeReading(): void {
    this.isReading = this.state !== 'closed';
    this.watch();
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    if (length > SHORT_BYTES_MAX || this.waiting !== null) return false;
    if (this.state !== 'open' || length === 0) return true;
    const taken = this.send(buffer, 0, length);
    if (taken < length) this.keep({ bytes: Buffer.from(buffer.subarray(taken, length)), start: 0, sent: undefined });
    return true;
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    if (this.state !== 'open' || bytes.length === 0) return true;
    const start = this.waiting === null ? this.send(bytes, 0, bytes.length) : 0;
    if (start === bytes.length) return true;
    this.keep({ bytes, start, sent });
    return false;
  }

  /** Returns the position of the first byte that must wait. After an error none does, and the connection is closed. */
  private send(bytes: Uint8Array, start: number, end: number): number {
    const count = this.addon.send(this.fd, bytes, start, end);
    if (count >= 0) return start + count;
    if (count === WOULD_BLOCK) return start;
    this.close(systemError('write', count));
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
      write.start = this.send(bytes, start, bytes.length);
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
    if (this.state === 'closed') return;
    const { waiting } = this;
    this.state = 'closed';
    this.isReading = false;
    this.waiting = null;
    this.unsentBytes = 0;
    this.poller.close(this.fd);
    realTimers.endOfTurn(() => {
      for (const { bytes, sent } of waiting?.toArray() ?? []) sent?.(bytes);
      this.handler.closed(error);
    });
  }
}
