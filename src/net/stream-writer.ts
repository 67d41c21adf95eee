/**
 * StreamWriter: writes to a socket by its stream, and reports when memory that the stream has kept is free again.
 *
 * A stream ends its writes in their order, also those that fail because the socket is closed. Therefore one callback
 * serves all writes of a connection, and only writes that had to wait are remembered.
 */
import Denque from 'denque';
import type * as net from 'node:net';

interface WaitingWrite {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly sent: (bytes: Uint8Array) => void;
}

export class StreamWriter {
  private begun = 0;
  private ended = 0;
  private readonly waiting = new Denque<WaitingWrite>();

  /** `written` is called after each write. */
  constructor(
    private readonly socket: net.Socket,
    private readonly written: () => void = () => undefined,
  ) {}

  /**
   * Returns true if the operating system has accepted the bytes. Else the stream keeps the memory until `sent` is
   * called.
   */
  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    this.begun++;
    this.socket.write(bytes, this.writeEnded);
    if (this.socket.writableLength === 0) return true;
    if (sent !== undefined) this.waiting.push({ number: this.begun, bytes, sent });
    return false;
  }

  private readonly writeEnded = (): void => {
    this.ended++;
    const first = this.waiting.peekFront();
    if (first?.number === this.ended) {
      this.waiting.shift();
      first.sent(first.bytes);
    }
    this.written();
  };
}
