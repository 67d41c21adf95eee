/**
 * Transfer: separates the snapshot that a master sends from the other bytes of the connection.
 *
 *   $<bytes>\r\n<snapshot>                   from a master that has it in a file; the stream follows at once
 *   $EOF:<mark>\r\n<snapshot><mark>          from a master that makes it while sending; the mark is random
 *
 * The mark has forty bytes. It may arrive in several pieces, and bytes that look like its beginning may belong to the
 * snapshot. So bytes that may belong to the mark are kept back until this is clear, 39 at most.
 */
import { asBuffer, EMPTY_BUFFER } from '../../base';

const MARK_BYTES = 40;
/** An incomplete mark has at most so many bytes. */
const HELD_BYTES_MAX = MARK_BYTES - 1;
const BY_LENGTH = /^\$(\d{1,15})$/;
const BY_MARK = /^\$EOF:([\x21-\x7e]{40})$/;

/** Takes a piece of the snapshot. The buffer is valid until the function returns. */
export type TakePiece = (buffer: Uint8Array, start: number, end: number) => void;

export class Transfer {
  /** Bytes of the snapshot received so far. */
  receivedBytes = 0;
  /** Whether the whole snapshot was received. */
  isWhole = false;
  /** Bytes that may be the beginning of the mark. */
  private held: Uint8Array = EMPTY_BUFFER;

  private constructor(
    /** Length of the snapshot in bytes; null if unknown. */
    readonly totalBytes: number | null,
    private readonly mark: Buffer | null,
  ) {}

  /** Returns the transfer that the line announces; null if it announces none. */
  static of(line: string): Transfer | null {
    const byLength = BY_LENGTH.exec(line);
    if (byLength !== null) return new Transfer(Number(byLength[1]), null);
    const byMark = BY_MARK.exec(line);
    return byMark === null ? null : new Transfer(null, Buffer.from(byMark[1], 'latin1'));
  }

  /**
   * Passes the bytes of the snapshot in `buffer[start, end)` to `take`. Returns the position after them, and after
   * the mark if that is complete.
   */
  receive(buffer: Uint8Array, start: number, end: number, take: TakePiece): number {
    const pass: TakePiece = (from, first, last) => {
      if (first === last) return;
      this.receivedBytes += last - first;
      take(from, first, last);
    };
    return this.mark === null
      ? this.receiveCounted(this.totalBytes!, buffer, start, end, pass)
      : this.receiveMarked(this.mark, buffer, start, end, pass);
  }

  private receiveCounted(total: number, buffer: Uint8Array, start: number, end: number, pass: TakePiece): number {
    const to = Math.min(end, start + total - this.receivedBytes);
    pass(buffer, start, to);
    this.isWhole = this.receivedBytes === total;
    return to;
  }

  private receiveMarked(mark: Buffer, buffer: Uint8Array, start: number, end: number, pass: TakePiece): number {
    const { held } = this;
    if (held.length > 0) {
      // The mark began in the bytes that were kept back, and ends here.
      const seam = Buffer.concat([held, buffer.subarray(start, Math.min(end, start + HELD_BYTES_MAX))]);
      const found = seam.indexOf(mark);
      if (found >= 0) {
        pass(seam, 0, found);
        return this.endAt(start + found + MARK_BYTES - held.length);
      }
      if (end - start < HELD_BYTES_MAX) {
        this.keepEnd(seam, 0, seam.length, pass);
        return end;
      }
      pass(held, 0, held.length);
    }
    const found = asBuffer(buffer).subarray(start, end).indexOf(mark);
    if (found >= 0) {
      pass(buffer, start, start + found);
      return this.endAt(start + found + MARK_BYTES);
    }
    this.keepEnd(buffer, start, end, pass);
    return end;
  }

  /** Passes everything on except the last bytes, which may be the beginning of the mark. */
  private keepEnd(buffer: Uint8Array, start: number, end: number, pass: TakePiece): void {
    const from = Math.max(start, end - HELD_BYTES_MAX);
    pass(buffer, start, from);
    this.held = Uint8Array.from(buffer.subarray(from, end));
  }

  private endAt(position: number): number {
    this.held = EMPTY_BUFFER;
    this.isWhole = true;
    return position;
  }
}
