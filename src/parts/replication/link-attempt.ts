/**
 * LinkAttempt: one connection of a replica to its master, from the attempt to connect until it is closed.
 *
 *   lines of the handshake → its result ─┬─ a snapshot is announced → its bytes → the stream
 *                                        └─ the stream
 *
 * It knows which of these comes next and divides the received bytes accordingly. MasterLink decides what they mean.
 * After `close` it calls its listener no more, whatever the connection does. While it is on hold nothing is read, and
 * bytes that were already received are kept. If the connection closes meanwhile, this is reported after `release`,
 * because the bytes that came before are still useful.
 */
import { asBuffer, LF, type Output, type Timers } from '../../base';
import type { Address, Connection, ConnectionHandler } from '../../net';
import { encodeCommand } from '../../resp';
import type { Handshake, HandshakeEnd } from './handshake';
import { Transfer } from './transfer';

/**
 * A read of the full size shows that the replica is behind. It is passed on in pieces, so that the user of the stream can
 * hold it between them. Shorter reads stay whole, because each piece costs CPU.
 */
const FULL_READ_BYTES = 64 * 1024;
export const STREAM_PIECE_BYTES = 16 * 1024;

/** Opens a connection: `connect` of net, or a replacement in simulations. */
export type Connect = (address: Address, handler: ConnectionHandler, opened: (connection: Connection) => void) => void;

/** Receives the events. Each method may close the attempt. Buffers are valid until the method returns. */
export interface AttemptListener {
  opened(): void;
  /** Bytes of any kind have been received. */
  received(bytes: number): void;
  handshakeEnded(end: HandshakeEnd): void;
  /** A snapshot begins. If the line does not announce one, `transfer` is null. */
  announced(transfer: Transfer | null, line: string): void;
  piece(buffer: Uint8Array, start: number, end: number): void;
  /** The snapshot is complete, and the attempt is on hold: the stream follows. */
  whole(): void;
  stream(buffer: Uint8Array, start: number, end: number): void;
  /** The master sent something invalid. */
  protocolError(reason: string): void;
  closed(error: Error | null): void;
}

export class LinkAttempt implements ConnectionHandler {
  isHeld = false;
  private isPaused = false;
  private cancelRest: (() => void) | null = null;
  private connection: Connection | null = null;
  private readonly line = new LinkLine();
  private transfer: Transfer | null = null;
  private isStream = false;
  /** Bytes that were received while the attempt was on hold. */
  private waiting: Buffer[] = [];
  private isReleasing = false;
  private isOver = false;
  /** The connection was closed while the attempt was on hold. */
  private isGone = false;
  private goneBecause: Error | null = null;

  constructor(
    private readonly handshake: Handshake,
    private readonly listener: AttemptListener,
  ) {}

  open(connect: Connect, address: Address): void {
    connect(address, this, (connection) => {
      this.connection = connection;
      if (this.isOver) {
        connection.destroy();
        return;
      }
      this.listener.opened();
      this.ask();
    });
  }

  /** Sends and empties the output. The connection must have been opened. */
  send(out: Output): void {
    out.flush(this.connection!);
  }

  close(): void {
    this.isOver = true;
    this.waiting = [];
    this.connection?.destroy();
  }

  /** Stops reading until `release`. */
  hold(): void {
    if (this.isHeld) return;
    this.isHeld = true;
    this.connection?.pauseReading();
  }

  release(): void {
    if (!this.isHeld || this.isReleasing) return;
    this.isHeld = false;
    this.continueReading();
  }

  /** A second hold. It stops reading only after one more chunk, so that the stream advances between many pauses. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused;
    this.continueReading();
  }

  /** Leaves the next bytes in the socket for a moment. With node:tls, the length of a chunk does not show whether more wait. */
  rest(timers: Timers, durationMs: number): void {
    const { connection } = this;
    if (connection?.writeShort === undefined) return;
    connection.pauseReading();
    this.cancelRest?.();
    this.cancelRest = timers.after(durationMs, () => this.endRest());
  }

  endRest(): void {
    if (this.cancelRest === null) return;
    this.cancelRest();
    this.cancelRest = null;
    // This applies no bytes that were kept, because a command may be running.
    if (!this.isHeld && !this.isPaused) this.connection?.resumeReading();
  }

  private continueReading(): void {
    if (this.isHeld || this.isPaused) return;
    this.isReleasing = true;
    const { waiting } = this;
    this.waiting = [];
    // The listener may hold the attempt again after any chunk. `take` then keeps the others.
    for (const chunk of waiting) this.take(chunk, 0, chunk.length);
    this.isReleasing = false;
    if (this.isHeld || this.isOver || this.waiting.length > 0) return;
    if (this.isGone) this.listener.closed(this.goneBecause);
    else this.connection?.resumeReading();
  }

  // ── as the connection's handler ──────────────────────────────────────────────────────────────────────────────

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.isOver) return;
    this.listener.received(end - start);
    this.take(buffer, start, end);
  }

  closed(error: Error | null): void {
    if (this.isOver) return;
    this.isGone = true;
    this.goneBecause = error;
    if (!this.isHeld && !this.isPaused) this.listener.closed(error);
  }

  // ── what comes ───────────────────────────────────────────────────────────────────────────────────────────────

  private take(buffer: Uint8Array, start: number, end: number): void {
    const pieceBytes = end - start >= FULL_READ_BYTES || this.isReleasing ? STREAM_PIECE_BYTES : FULL_READ_BYTES;
    while (start < end && !this.isOver) {
      if (this.isHeld || this.isPaused) {
        if (this.isPaused) this.connection?.pauseReading();
        this.waiting.push(Buffer.from(buffer.subarray(start, end)));
        return;
      }
      if (this.isStream) {
        const pieceEnd = Math.min(end, start + pieceBytes);
        this.listener.stream(buffer, start, pieceEnd);
        start = pieceEnd;
      } else {
        start = this.transfer === null ? this.takeLine(buffer, start, end) : this.takeSnapshot(buffer, start, end);
      }
    }
  }

  /** Returns the position after the line. */
  private takeLine(buffer: Uint8Array, start: number, end: number): number {
    const { line } = this;
    const next = line.read(buffer, start, end);
    if (line.isTooLong) this.listener.protocolError('The master has sent a line that does not end.');
    if (next < 0) return end;
    // An empty line only shows that the master is alive.
    if (line.text === '') return next;
    if (this.handshake.end === null) {
      this.takeAnswer(line.text);
      return next;
    }
    this.transfer = Transfer.of(line.text);
    this.listener.announced(this.transfer, line.text);
    // The snapshot may be empty.
    return this.transfer === null || this.isOver ? next : this.takeSnapshot(buffer, next, end);
  }

  private takeAnswer(line: string): void {
    const { handshake } = this;
    handshake.answer(line);
    if (handshake.end === null) {
      this.ask();
      return;
    }
    this.isStream = handshake.end.kind === 'partial';
    this.listener.handshakeEnded(handshake.end);
  }

  private takeSnapshot(buffer: Uint8Array, start: number, end: number): number {
    const { listener } = this;
    const transfer = this.transfer!;
    const next = transfer.receive(buffer, start, end, (piece, from, to) => listener.piece(piece, from, to));
    if (transfer.isWhole && !this.isOver) {
      this.isStream = true;
      this.hold();
      listener.whole();
    }
    return next;
  }

  private ask(): void {
    this.connection?.write(encodeCommand(this.handshake.command));
  }
}

const LINE_BYTES_MAX = 1024;

/**
 * Reads the lines of the dialogue between master and replica, however their bytes are cut.
 *
 * A line ends with LF or CR LF. An empty line only shows that the other side is alive. All lines of this dialogue are
 * short, so one that does not end is invalid.
 */
export class LinkLine {
  /** The line, one character per byte. Valid after `read` has found its end. */
  text = '';
  /** The line exceeds the limit: nothing more can be read. */
  isTooLong = false;
  private begun = '';

  /** Continues reading in `buffer[start, end)`. Returns the position after the line, or -1 if it has not ended. */
  read(buffer: Uint8Array, start: number, end: number): number {
    const found = asBuffer(buffer).indexOf(LF, start);
    const at = found < 0 || found >= end ? end : found;
    if (this.begun.length + (at - start) > LINE_BYTES_MAX) {
      this.isTooLong = true;
      return -1;
    }
    this.begun += asBuffer(buffer).toString('latin1', start, at);
    if (at === end) return -1;
    this.text = this.begun.endsWith('\r') ? this.begun.slice(0, -1) : this.begun;
    this.begun = '';
    return at + 1;
  }
}
