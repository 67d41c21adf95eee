/**
 * The codec of long values and of the nodes of lists and streams: Node's zstd, without a dictionary.
 *
 *   2 B FRAMED | 4 B the plain length | 4 B for each frame: where it ends | the frames
 *
 * Each frame has FRAME_BYTES of the value. So a long value is compressed in short steps, and a part of it can be read alone.
 */
import { zstdCompress } from 'node:zlib';
import { Bytes, KIB, MIB, readInt32, sum } from '../../base';
import { writeInt32 } from '../int64';
import { compressInto, decompressInto, frameBytesMax, LONG_PARAMETERS } from './zstd';

/** It stands where a value of the other codec has the number of its dictionary. */
export const FRAMED = 0xffff;
/** Compressing a frame takes about a millisecond. */
export const FRAME_BYTES = 256 * KIB;
export const FRAMED_BYTES_MAX = 1024 * MIB;
const LENGTH_AT = 2;
const ENDS_AT = 6;
const END_BYTES = 4;
const FIRST_FRAME_AT = ENDS_AT + END_BYTES;

let output: Buffer | undefined;
const result = new Bytes();

export const frameCount = (length: number): number => Math.ceil(length / FRAME_BYTES);

export function plainFrame({ buffer, start, end }: Bytes, index: number): Bytes {
  return new Bytes(buffer, start + index * FRAME_BYTES, Math.min(end, start + (index + 1) * FRAME_BYTES));
}

/** For a value of at most one frame. The result is valid until the next call. */
export function compressAtOnce(value: Bytes): Bytes {
  output ??= Buffer.allocUnsafeSlow(FIRST_FRAME_AT + frameBytesMax(FRAME_BYTES));
  const end = compressInto(value, output, FIRST_FRAME_AT);
  writeHead(output, value.length);
  writeInt32(output, ENDS_AT, end);
  return result.set(output, 0, end);
}

export function compressFrame(plain: Bytes): Uint8Array {
  const { buffer, end } = compressAtOnce(plain);
  return Buffer.from(buffer.subarray(FIRST_FRAME_AT, end));
}

/** Works on a copy, in Node's pool of threads. The result is null if that has failed. */
export function compressFrameAside(plain: Bytes, done: (frame: Uint8Array | null) => void): void {
  // With room for the whole result, Node needs only one visit to the thread. The copy frees that room.
  const options = { chunkSize: frameBytesMax(plain.length), pledgedSrcSize: plain.length, params: LONG_PARAMETERS };
  zstdCompress(plain.copy(), options, (error, frame) => done(error ? null : Buffer.from(frame)));
}

export function joinFrames(frames: readonly Uint8Array[], plainLength: number): Bytes {
  let end = ENDS_AT + frames.length * END_BYTES;
  const stored = Buffer.allocUnsafe(end + sum(frames, ({ length }) => length));
  writeHead(stored, plainLength);
  frames.forEach((frame, index) => {
    stored.set(frame, end);
    end += frame.length;
    writeInt32(stored, ENDS_AT + index * END_BYTES, end);
  });
  return new Bytes(stored);
}

function writeHead(stored: Buffer, plainLength: number): void {
  stored.writeUInt16LE(FRAMED);
  writeInt32(stored, LENGTH_AT, plainLength);
}

export function framedLength({ buffer, start }: Bytes): number {
  return readInt32(buffer, start + LENGTH_AT);
}

/** Writes the plain bytes of the frames from `first` to before `end`. */
export function readFrames(stored: Bytes, first: number, end: number, target: Uint8Array, at: number): void {
  const { buffer, start } = stored;
  const length = framedLength(stored);
  for (let index = first; index < end; index++, at += FRAME_BYTES) {
    const endAt = start + ENDS_AT + index * END_BYTES;
    const from = index === 0 ? ENDS_AT + frameCount(length) * END_BYTES : readInt32(buffer, endAt - END_BYTES);
    const plainLength = Math.min(FRAME_BYTES, length - index * FRAME_BYTES);
    decompressInto(buffer, start + from, start + readInt32(buffer, endAt), target, at, plainLength);
  }
}
