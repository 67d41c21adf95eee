/**
 * The codec of long values and of the nodes of lists and streams: Node's zstd, without a dictionary.
 *
 *   2 B FRAMED | 4 B the plain length | 4 B for each frame: where it ends | the frames
 *
 * Each frame has FRAME_BYTES of the value. So a long value is compressed in short steps, and a part of it can be read alone.
 */
import { constants, zstdCompress, zstdCompressSync, zstdDecompressSync, type ZstdOptions } from 'node:zlib';
import { Bytes, KIB, MIB, readInt32, sum, widen } from '../../base';
import { writeInt32 } from '../int64';

/** It stands where a value of the other codec has the number of its dictionary. */
export const FRAMED = 0xffff;
/** Compressing a frame takes about a millisecond. */
export const FRAME_BYTES = 256 * KIB;
export const FRAMED_BYTES_MAX = 1024 * MIB;
const LENGTH_AT = 2;
const ENDS_AT = 6;
const END_BYTES = 4;

/** With room for the whole result, Node needs one buffer and no copy. */
const chunkSizeFor = (length: number): number => length + constants.Z_MIN_CHUNK;
const optionsFor = ({ length }: Uint8Array): ZstdOptions => ({
  chunkSize: chunkSizeFor(length),
  // Otherwise zstd would clear tables for megabytes before each short node.
  pledgedSrcSize: length,
});

export const frameCount = (length: number): number => Math.ceil(length / FRAME_BYTES);

export function plainFrame({ buffer, start, end }: Bytes, index: number): Uint8Array {
  return buffer.subarray(start + index * FRAME_BYTES, Math.min(end, start + (index + 1) * FRAME_BYTES));
}

export function compressFrame(plain: Uint8Array): Uint8Array {
  return zstdCompressSync(plain, optionsFor(plain));
}

/** Works on a copy, in Node's pool of threads. The result is null if that has failed. */
export function compressFrameAside(plain: Uint8Array, done: (frame: Uint8Array | null) => void): void {
  // The result is copied too, because its buffer has the plain size.
  zstdCompress(Buffer.from(plain), optionsFor(plain), (error, frame) => done(error ? null : Buffer.from(frame)));
}

export function joinFrames(frames: readonly Uint8Array[], plainLength: number): Bytes {
  let end = ENDS_AT + frames.length * END_BYTES;
  const stored = Buffer.allocUnsafe(end + sum(frames, ({ length }) => length));
  stored.writeUInt16LE(FRAMED);
  writeInt32(stored, LENGTH_AT, plainLength);
  frames.forEach((frame, index) => {
    stored.set(frame, end);
    end += frame.length;
    writeInt32(stored, ENDS_AT + index * END_BYTES, end);
  });
  return new Bytes(stored);
}

export function compressAtOnce(value: Bytes): Bytes {
  const frames = Array.from({ length: frameCount(value.length) }, (_, i) => compressFrame(plainFrame(value, i)));
  return joinFrames(frames, value.length);
}

export function framedLength({ buffer, start }: Bytes): number {
  return readInt32(buffer, start + LENGTH_AT);
}

export function readFrame(stored: Bytes, index: number): Uint8Array {
  const { buffer, start } = stored;
  const length = framedLength(stored);
  const endAt = start + ENDS_AT + index * END_BYTES;
  const from = index === 0 ? ENDS_AT + frameCount(length) * END_BYTES : readInt32(buffer, endAt - END_BYTES);
  const chunkSize = chunkSizeFor(Math.min(FRAME_BYTES, length - index * FRAME_BYTES));
  return zstdDecompressSync(buffer.subarray(start + from, start + readInt32(buffer, endAt)), { chunkSize });
}

/** Returns the plain bytes of the frames from `first` to before `end`. */
export function readFrames(stored: Bytes, first: number, end: number): Uint8Array {
  if (end === first + 1) {
    const { buffer, byteOffset, length } = readFrame(stored, first);
    return widen(new Uint8Array(buffer, byteOffset, length));
  }
  const plain = new Uint8Array(Math.min(framedLength(stored), end * FRAME_BYTES) - first * FRAME_BYTES);
  for (let index = first; index < end; index++) plain.set(readFrame(stored, index), (index - first) * FRAME_BYTES);
  return widen(plain);
}
