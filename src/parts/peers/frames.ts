/**
 * Frames: the format of messages between config servers in a byte stream.
 *
 *     "\x89SLPEER\n"  then frames:   length of payload (4)  kind (1)  checksum (4)  payload
 *
 * Numbers are big-endian. Each side begins with the eight bytes of the preface. No text protocol begins with them, so
 * HTTP, RESP and random data are detected at the first byte, and get no reply. The checksum is the CRC-32 of length,
 * kind and payload. TCP's own checksum misses about one bad segment in ten million, and a vote must not be misread.
 *
 * The reader checks kind and length as soon as the nine bytes of the frame header are there, before it allocates memory
 * for the payload. A peer that has not proved its identity may send only the short frames of the handshake. A payload
 * is valid only until the callback returns. A kind is encoded as its index in a list, so new kinds are only added at
 * the end.
 */
import { crc32 } from 'node:zlib';

export const PREFACE = Buffer.from('\x89SLPEER\n', 'latin1');
export const FRAME_HEAD_BYTES = 9;
/**
 * The longest payload. It is many times larger than a chunk of a snapshot, the entries of one message, or the reply of
 * a listing command.
 */
export const PAYLOAD_BYTES_MAX = 4 * 1024 * 1024;
/** What a client may put into one payload, as JSON. A longer entry could not be replicated, and would stop the log. */
export const CONTENT_BYTES_MAX = 3 * 1024 * 1024;
/** The longest payload from a peer that has not proved its identity. */
export const HANDSHAKE_BYTES_MAX = 512;

const KINDS = ['hello', 'challenge', 'proof', 'farewell', 'ping', 'raft', 'opinions', 'request', 'answer'] as const;

export type FrameKind = (typeof KINDS)[number];

const HANDSHAKE_KINDS: readonly FrameKind[] = ['hello', 'challenge', 'proof', 'farewell'];
const KIND_AT = 4;
const SUM_AT = 5;

/** Encodes one frame. The payload is copied. */
export function encodeFrame(kind: FrameKind, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEAD_BYTES + payload.length);
  frame.writeUInt32BE(payload.length, 0);
  frame[KIND_AT] = KINDS.indexOf(kind);
  frame.writeUInt32BE(checksum(frame, payload), SUM_AT);
  frame.set(payload, FRAME_HEAD_BYTES);
  return frame;
}

export class FrameReader {
  /** Whether the peer has proved its identity. Then it may send all frames except those of the handshake. */
  isProven = false;

  private prefaceBytes = 0;
  private readonly head = Buffer.alloc(FRAME_HEAD_BYTES);
  private headBytes = 0;
  /**
   * The part of an incomplete payload that has arrived; null if there is none, or if the payload is complete in the
   * current buffer.
   */
  private payload: Buffer | null = null;
  private payloadBytes = 0;

  /**
   * Reads the next bytes of the stream. `take` gets each frame, and returns whether to continue. Returns an error text
   * if the bytes are invalid, otherwise null. After an error the reader cannot be used again.
   */
  feed(buffer: Buffer, start: number, end: number, take: (kind: FrameKind, payload: Buffer) => boolean): string | null {
    let at = start;
    while (this.prefaceBytes < PREFACE.length) {
      if (at === end) return null;
      if (buffer[at++] !== PREFACE[this.prefaceBytes++]) return 'it speaks another protocol';
    }
    while (at < end) {
      at = this.fillHead(buffer, at, end);
      if (this.headBytes < FRAME_HEAD_BYTES) return null;
      const fault = this.faultOfHead();
      if (fault !== null) return fault;
      const length = this.head.readUInt32BE(0);
      let payload: Buffer;
      if (this.payload === null && end - at >= length) {
        payload = buffer.subarray(at, at + length);
        at += length;
      } else {
        this.payload ??= Buffer.allocUnsafe(length);
        const count = Math.min(end - at, length - this.payloadBytes);
        buffer.copy(this.payload, this.payloadBytes, at, at + count);
        at += count;
        this.payloadBytes += count;
        if (this.payloadBytes < length) return null;
        payload = this.payload;
      }
      this.headBytes = 0;
      this.payload = null;
      this.payloadBytes = 0;
      if (checksum(this.head, payload) !== this.head.readUInt32BE(SUM_AT)) return 'the checksum of a frame is wrong';
      if (!take(KINDS[this.head[KIND_AT]], payload)) return null;
    }
    return null;
  }

  private fillHead(buffer: Buffer, at: number, end: number): number {
    const count = Math.min(end - at, FRAME_HEAD_BYTES - this.headBytes);
    buffer.copy(this.head, this.headBytes, at, at + count);
    this.headBytes += count;
    return at + count;
  }

  private faultOfHead(): string | null {
    const kind = KINDS[this.head[KIND_AT]] as FrameKind | undefined;
    if (kind === undefined) return 'a frame has an unknown kind';
    const isAllowed = kind === 'farewell' || HANDSHAKE_KINDS.includes(kind) !== this.isProven;
    if (!isAllowed) return `a frame of the kind '${kind}' is not allowed now`;
    const bytesMax = this.isProven ? PAYLOAD_BYTES_MAX : HANDSHAKE_BYTES_MAX;
    return this.head.readUInt32BE(0) > bytesMax ? `a frame of the kind '${kind}' is too long` : null;
  }
}

function checksum(head: Buffer, payload: Uint8Array): number {
  return crc32(payload, crc32(head.subarray(0, SUM_AT)));
}
