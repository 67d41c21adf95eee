/**
 * The first chunk of BF.SCANDUMP and BF.LOADCHUNK, which holds the shape of a filter. Numbers are little-endian.
 *
 *   items u64 | layers u32 | options u32 | expansion u32
 *   for each layer: bytes u64 | bits u64 | items u64 | error rate f64 | bits per item f64 | hashes u32 | capacity u64 | power u8
 */
import { asBuffer, Bytes } from '../../base';
import { isSound, LAYERS_MAX, totalOf, type FilterShape, type LayerShape } from './shape';

/** The iterator that comes with the header. That of any other chunk is larger by the offset of the chunk's end. */
export const HEADER_ITERATOR = 1;

const FIXED_BYTES = 20;
const BYTES_PER_LAYER = 53;

export function encodeHeader(shape: FilterShape): Bytes {
  const header = Buffer.alloc(FIXED_BYTES + shape.layers.length * BYTES_PER_LAYER);
  let at = header.writeBigUInt64LE(BigInt(totalOf(shape, 'items')));
  for (const word of [shape.layers.length, shape.options, shape.expansion]) at = header.writeUInt32LE(word, at);
  for (const layer of shape.layers) {
    for (const count of [layer.bytes, layer.bytes * 8, layer.items]) at = header.writeBigUInt64LE(BigInt(count), at);
    at = header.writeDoubleLE(layer.errorRate, at);
    at = header.writeDoubleLE(layer.bitsPerItem, at);
    at = header.writeUInt32LE(layer.hashes, at);
    at = header.writeBigUInt64LE(BigInt(layer.capacity), at);
    at = header.writeUInt8(layer.power, at);
  }
  return new Bytes(header);
}

/** Returns null unless the bytes are the header of a sound shape. */
export function decodeHeader({ buffer, start, end, length }: Bytes): FilterShape | null {
  const header = asBuffer(buffer).subarray(start, end);
  const count = (length - FIXED_BYTES) / BYTES_PER_LAYER;
  if (count < 0 || count > LAYERS_MAX || count !== header.readUInt32LE(8)) return null;
  const countAt = (at: number): number => Number(header.readBigUInt64LE(at));
  const layers: LayerShape[] = [];
  for (let at = FIXED_BYTES; at < length; at += BYTES_PER_LAYER) {
    if (countAt(at + 8) !== countAt(at) * 8) return null;
    layers.push({
      capacity: countAt(at + 44),
      items: countAt(at + 16),
      errorRate: header.readDoubleLE(at + 24),
      bitsPerItem: header.readDoubleLE(at + 32),
      hashes: header.readUInt32LE(at + 40),
      bytes: countAt(at),
      power: header[at + 52],
    });
  }
  const shape = { options: header.readUInt32LE(12), expansion: header.readUInt32LE(16), layers };
  const items = countAt(0);
  return isSound(shape) && Number.isSafeInteger(items) && items === totalOf(shape, 'items') ? shape : null;
}
