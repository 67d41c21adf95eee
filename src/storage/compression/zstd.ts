/**
 * Node's zstd for whole frames, from one buffer into another.
 *
 * `zstdDecompressSync` creates a stream, a context and a buffer at each call. That takes three times as long as the work itself
 * (measured, Node 26), and its garbage enlarges the process. So three streams are kept, and their handles are called as those
 * functions call them. Node does not document that, and so each result is checked.
 */
import { constants, createZstdCompress, createZstdDecompress, type ZstdCompress } from 'node:zlib';
import { assert, KIB, type Bytes } from '../../base';

interface Context {
  readonly _handle: {
    writeSync(
      flush: number,
      from: Uint8Array,
      start: number,
      length: number,
      to: Uint8Array,
      at: number,
      room: number,
    ): void;
  };
  /** What the last call has left of the room, and of the input. */
  readonly _writeState: Uint32Array;
}

/** Up to this length, the level 1 is nearly twice as fast as the usual one, and loses a twentieth (measured). */
const QUICK_BYTES_MAX = 32 * KIB;

/** With fewer and longer matches, a page is read a sixth faster, and takes 3 % more (measured). */
export const LONG_PARAMETERS = { [constants.ZSTD_c_minMatch]: 7 };

const contextOf = (stream: ZstdCompress): Context => stream as unknown as Context;
let quick: Context | undefined;
let thorough: Context | undefined;
let reading: Context | undefined;

/** The room that a frame needs at worst. */
export const frameBytesMax = (length: number): number => length + (length >> 7) + 128;

/** Returns the end of the frame in `target`, which must have `frameBytesMax`. */
export function compressInto({ buffer, start, length }: Bytes, target: Uint8Array, at: number): number {
  const context =
    length <= QUICK_BYTES_MAX
      ? (quick ??= contextOf(createZstdCompress({ params: { [constants.ZSTD_c_compressionLevel]: 1 } })))
      : (thorough ??= contextOf(createZstdCompress({ params: LONG_PARAMETERS })));
  context._handle.writeSync(constants.ZSTD_e_end, buffer, start, length, target, at, target.length - at);
  const [roomLeft, inputLeft] = context._writeState;
  assert(roomLeft > 0 && inputLeft === 0, 'zstd writes a whole frame');
  return target.length - roomLeft;
}

export function decompressInto(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
  length: number,
): void {
  reading ??= contextOf(createZstdDecompress());
  reading._handle.writeSync(constants.ZSTD_e_continue, source, start, end - start, target, at, length);
  assert(reading._writeState[0] === 0 && reading._writeState[1] === 0, 'zstd reads a whole frame');
}
