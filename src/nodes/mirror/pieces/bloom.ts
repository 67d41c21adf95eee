/**
 * Bloom filters in pieces, by BF.SCANDUMP and BF.LOADCHUNK.
 *
 * BF.ADD cannot be replayed on a part of a filter, because all its layers decide whether the item is counted. So the bits
 * are read at one moment, which costs the primary only a copy of memory, and just the writing goes in pieces. A filter
 * above the limit of one read needs several reads, and is exact only if it does not change between them.
 */
import { CacheError, MIB } from '../../../base';
import type { Reply } from '../../../resp';
import { areSame, listOf, PIECE_BYTES, type Kind } from './kind';

/** A reply of BF.SCANDUMP has at most so many bytes, of one layer. */
const CHUNK_BYTES = 16 * MIB;
const READ_BYTES_MAX = 256 * MIB;
/** The header has a fixed part, and one for each layer that begins with its size in bytes. */
const HEAD_BYTES = 20;
const LAYER_BYTES = 53;
/** The position 0 stands for the header, and the bytes of all layers are counted from here. */
const FIRST_POSITION = 1;

export const bloomKind: Kind = {
  length: 'EXISTS',
  probe: (key) => ['BF.SCANDUMP', key, 0],
  follows: ['BF.ADD', 'BF.MADD', 'BF.INSERT'],
  hasNamedElements: false,
  catchesUp: false,
  async *copy(transfer) {
    const { key, target } = transfer;
    const read = (positions: number[]) => transfer.read([0, ...positions].map((at) => ['BF.SCANDUMP', key, at]));
    let header = chunkOf((await read([])).replies[0]);
    for (let next = FIRST_POSITION; positionsFrom(next, header).length > 0;) {
      const positions = positionsFrom(next, header, Math.min(READ_BYTES_MAX, transfer.readBytesMax));
      const { changes, replies } = await read(positions);
      transfer.isSnapshot = next === FIRST_POSITION;
      if (transfer.isSnapshot) {
        header = chunkOf(replies[0]);
        transfer.add([['BF.LOADCHUNK', target, FIRST_POSITION, header]]);
      } else if (changes.length > 0) transfer.loseTrack();
      // A server with shorter chunks has left a gap, at which the next read begins.
      for (let i = 0; positions[i] === next; i++) {
        const chunk = chunkOf(replies[i + 1]);
        for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
          const piece = chunk.subarray(at, at + PIECE_BYTES);
          next += piece.length;
          transfer.add([['BF.LOADCHUNK', target, next, piece]]);
          await transfer.write([]);
          yield;
        }
      }
    }
  },
  async *areEqual(pair) {
    const chunksAt = async (at: number) => (await pair.askBoth(['BF.SCANDUMP', pair.key, at])).map(chunkOf);
    const [header, otherHeader] = await chunksAt(0);
    if (!areSame(header, otherHeader)) return false;
    for (let next = FIRST_POSITION; positionsFrom(next, header).length > 0;) {
      const [original, copy] = await chunksAt(next);
      const length = Math.min(original.length, copy.length);
      if (original.compare(copy, 0, length, 0, length) !== 0) return false;
      next += length;
      yield;
    }
    return true;
  },
};

function chunkOf(reply: Reply): Buffer {
  const [, bytes] = listOf(reply);
  if (Buffer.isBuffer(bytes) && bytes.length > 0) return bytes;
  throw new CacheError('PROTOCOL', 'a filter is shorter than its header says');
}

/** Where the chunks of one read begin. There are none at the end of the filter. */
function positionsFrom(first: number, header: Buffer, bytesMax = READ_BYTES_MAX): number[] {
  if (header.length % LAYER_BYTES !== HEAD_BYTES) throw new CacheError('PROTOCOL', 'a filter has an unknown header');
  const positions: number[] = [];
  let start = FIRST_POSITION;
  for (let layer = HEAD_BYTES; layer < header.length; layer += LAYER_BYTES) {
    const end = Math.min(first + bytesMax, start + Number(header.readBigUInt64LE(layer)));
    for (let at = Math.max(first, start); at < end; at += CHUNK_BYTES) positions.push(at);
    start = end;
  }
  return positions;
}
