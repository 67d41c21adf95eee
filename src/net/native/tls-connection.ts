/**
 * NativeTlsConnection: either side of TLS over a NativeConnection. It is the handler of that socket, and a
 * connection for the node, which gets it only after the handshake.
 *
 * Each read is decrypted as a whole and each write is encrypted at once. So bytes wait in the socket, not
 * here, and pauses and limits of output work as without TLS.
 */
import { buffers, copyBytes, realTimers, widen } from '../../base';
import type { Connection, ConnectionHandler } from '../connection';
import type { NativeConnection } from './connection';
import { READ_BYTES_MAX } from './addon';
import { ENDED, FAILED, OPEN, type TlsAddon } from './tls-addon';

/** Longest duration of a handshake; a peer that needs longer is disconnected. */
export const HANDSHAKE_MS_MAX = 30_000;
/** The reason if the peer has closed the connection during the handshake. */
export const HUNG_UP = 'socket hang up';
const RECORD_BYTES_MAX = 16 * 1024;
/** Longer writes are encrypted in pieces. With their headers they fit into four blocks of the pool of buffers. */
const PIECE_BYTES = 3 * RECORD_BYTES_MAX;
/** The server's part of a handshake must fit: its certificates, and the names of the authorities. */
const OUTPUT_BYTES = 256 * 1024;

/** What the connections of a thread share. The contents of the buffers are valid only during a call. */
export class TlsCodec {
  readonly plain = widen(Buffer.allocUnsafeSlow(READ_BYTES_MAX + RECORD_BYTES_MAX));
  readonly records = widen(Buffer.allocUnsafeSlow(OUTPUT_BYTES));
  readonly counts = new Int32Array(2);

  constructor(readonly addon: TlsAddon) {}
}

export interface HandshakeEvents {
  succeeded(): ConnectionHandler;
  /** The socket is closed, with or without a handshake. `reason` is null if that had succeeded. */
  closed(reason: string | null): void;
}

const release = (bytes: Uint8Array): void => buffers.release(bytes);

export class NativeTlsConnection implements Connection, ConnectionHandler {
  readonly isTls = true;
  readonly remoteAddress: string;
  readonly isLocal: boolean;
  /** Null during the handshake. */
  private handler: ConnectionHandler | null = null;
  private failure: string | null = null;
  private isReadable = true;
  private isWritable = true;
  private isPaused = false;
  private hasPeerEnded = false;
  /** The handler's answer to the end of the input, which TLS and the socket both report. */
  private staysOpen: boolean | null = null;
  /** Text that came with the end of the handshake, if the node has paused the connection at once. */
  private held: Uint8Array | null = null;

  /** @param session of the addon; it is freed when the socket is closed */
  constructor(
    private readonly codec: TlsCodec,
    private readonly session: number,
    private readonly socket: NativeConnection,
    private readonly events: HandshakeEvents,
  ) {
    this.remoteAddress = socket.remoteAddress;
    this.isLocal = socket.isLocal;
    socket.handler = this;
  }

  get localAddress(): string {
    return this.socket.localAddress;
  }

  get kernel(): NativeConnection['kernel'] {
    return this.socket.kernel;
  }

  get unsentBytes(): number {
    return this.socket.unsentBytes;
  }

  /** Begins the handshake as the client. */
  greet(): void {
    const { addon, records } = this.codec;
    const count = addon.greet(this.session, records);
    if (count === FAILED) this.abort(addon.failure(this.session));
    else this.sendRecords(count, true);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.hasPeerEnded) return;
    const { addon, plain, records, counts } = this.codec;
    const state = addon.decrypt(this.session, buffer, start, end, plain, records, counts);
    const plainBytes = counts[0];
    if (counts[1] > 0) this.sendRecords(counts[1], true);
    if (state === FAILED) return this.abort(addon.failure(this.session));
    // A client can send its last message of the handshake, a command and `close_notify` together.
    if (this.handler === null && (state === OPEN || plainBytes > 0)) this.handler = this.events.succeeded();
    if (plainBytes > 0 && this.isPaused) this.held = Buffer.from(plain.subarray(0, plainBytes));
    else if (plainBytes > 0 && this.isReadable) this.handler!.received(plain, 0, plainBytes);
    if (state !== ENDED) return;
    this.hasPeerEnded = true;
    this.catchUpLater();
  }

  /** Later than the replies of this turn, so that a peer which has ended its direction still gets them. */
  private catchUpLater(): void {
    realTimers.after(0, () => this.catchUp(), true);
  }

  /** Delivers the held text, or else the end of the stream. Neither is delivered during a pause. */
  private catchUp(): void {
    const { held } = this;
    if (this.isPaused || !this.isReadable) return;
    if (held !== null) {
      this.held = null;
      this.resumeReading();
      this.handler!.received(held, 0, held.length);
    } else if (this.hasPeerEnded && !this.inputEnded()) {
      this.notifyClose();
      this.destroy();
    }
  }

  inputEnded(): boolean {
    return (this.staysOpen ??= this.isWritable && this.handler?.inputEnded?.() === true);
  }

  drained(): void {
    this.handler?.drained?.();
  }

  closed(error: Error | null): void {
    const { failure, handler } = this;
    this.isReadable = this.isWritable = false;
    this.codec.addon.free(this.session);
    this.events.closed(handler === null ? (failure ?? error?.message ?? HUNG_UP) : null);
    handler?.closed(failure === null ? error : new Error(`TLS: ${failure}`));
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    this.encrypt(buffer, length, true);
    return true;
  }

  write(bytes: Uint8Array): boolean {
    this.encrypt(bytes, bytes.length, false);
    return true;
  }

  private encrypt(bytes: Uint8Array, length: number, mayWait: boolean): void {
    const { addon, records } = this.codec;
    for (let start = 0; start < length && this.isWritable; start += PIECE_BYTES) {
      const count = addon.encrypt(this.session, bytes, start, Math.min(length, start + PIECE_BYTES), records);
      if (count === FAILED) this.abort(addon.failure(this.session));
      else this.sendRecords(count, mayWait);
    }
  }

  /** @param mayWait whether they may wait for the end of the turn */
  private sendRecords(count: number, mayWait: boolean): void {
    const { socket } = this;
    const { records } = this.codec;
    if (socket.writeShort(records, count)) {
      if (!mayWait) socket.leaveOutbox();
      return;
    }
    const copy = buffers.take(Math.max(count, RECORD_BYTES_MAX));
    copyBytes(records, 0, count, copy, 0);
    if (socket.write(copy.subarray(0, count), release)) release(copy);
  }

  pauseReading(): void {
    this.isPaused = true;
    this.socket.pauseReading();
  }

  resumeReading(): void {
    this.isPaused = false;
    if (this.held === null) this.socket.resumeReading();
    if (this.held !== null || this.hasPeerEnded) this.catchUpLater();
  }

  end(): void {
    this.notifyClose();
    this.socket.end();
  }

  finish(): void {
    this.notifyClose();
    this.socket.finish();
  }

  private notifyClose(): void {
    const count = this.isWritable ? this.codec.addon.notifyClose(this.session, this.codec.records) : 0;
    this.isWritable = false;
    if (count > 0) this.sendRecords(count, true);
  }

  destroy(): void {
    this.isReadable = this.isWritable = false;
    this.socket.destroy();
  }

  /** Closes the connection, and reports this reason. */
  abort(reason: string): void {
    this.failure ??= reason;
    this.destroy();
  }
}
