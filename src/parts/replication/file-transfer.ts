/**
 * FileTransfer: sends a snapshot file to one replica: first its length, as Redis' `$<bytes>`, then its bytes.
 *
 * Pieces are read as fast as the connection takes them. Each has memory of its own, which the connection may keep
 * until it is sent. The file was written a moment ago, so reading it only copies from the memory of the operating
 * system.
 */
import { ascii, type ReadableFile } from '../../base';
import { FEED_UNSENT_BYTES_MAX, type ReplicaConnection } from './replica-feed';

const PIECE_BYTES = 128 * 1024;
/** Read without a pause: this takes about a millisecond. */
const BURST_BYTES_MAX = 2 * 1024 * 1024;

export class FileTransfer {
  private readAt = 0;
  private isOver = false;

  /** @param ended called once: when everything was passed to the connection, or with the error; not after `abandon` */
  constructor(
    private readonly file: ReadableFile,
    private readonly connection: ReplicaConnection,
    private readonly ended: (error: Error | null) => void,
  ) {
    connection.write(ascii(`$${file.size}\r\n`));
  }

  /**
   * Sends as much as the connection takes. Returns whether it would take more. @throws nothing: errors go to `ended`
   */
  advance(): boolean {
    const { connection, file } = this;
    const burstEnd = Math.min(file.size, this.readAt + BURST_BYTES_MAX);
    try {
      while (!this.isOver && this.readAt < burstEnd && connection.unsentBytes <= FEED_UNSENT_BYTES_MAX)
        this.sendPiece();
    } catch (error) {
      this.end(error as Error);
    }
    if (!this.isOver && this.readAt === file.size) this.end(null);
    return !this.isOver && connection.unsentBytes <= FEED_UNSENT_BYTES_MAX;
  }

  private sendPiece(): void {
    const { connection, file } = this;
    const piece = Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, file.size - this.readAt));
    let length = 0;
    while (length < piece.length) {
      const count = file.read(piece, length, piece.length, this.readAt + length);
      if (count === 0) throw new Error('the file of a snapshot has become shorter');
      length += count;
    }
    this.readAt += length;
    connection.write(piece);
  }

  /** Stops the transfer. `ended` is not called. */
  abandon(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.file.close();
  }

  private end(error: Error | null): void {
    if (this.isOver) return;
    this.abandon();
    this.ended(error);
  }
}
