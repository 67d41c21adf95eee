/**
 * Bloom filters in an RDB, as the fields of Redis' module type (storage/rdb/modules.ts):
 *
 *   items | layers | options | expansion
 *   for each layer: capacity | error rate | hashes | bits per item | number of bits | power | the bits | items
 */
import { Bytes, copyBytes, widen } from '../../base';
import type { ValueDecoder } from '../../storage/rdb/decode';
import {
  beginModuleString,
  expectModuleField,
  MODULE_STRING,
  readModuleDouble,
  readModuleUnsigned,
  writeModuleDouble,
  writeModuleString,
  writeModuleUnsigned,
} from '../../storage/rdb/modules';
import type { RdbReader } from '../../storage/rdb/reader';
import type { RdbWriter } from '../../storage/rdb/writer';
import type { Steps } from '../../storage/value-type';
import type { BloomFilter } from './filter';
import { PAGE_BYTES } from './layers';
import {
  FILTER_BYTES_MAX,
  isSound,
  isSoundLayer,
  isWithinLimit,
  LAYERS_MAX,
  placeOf,
  totalOf,
  type FilterShape,
  type LayerShape,
} from './shape';

export const BLOOM_MODULE = { name: 'MBbloom--', version: 4 } as const;

/** The first versions that have these fields. */
const VERSION_WITH_POWER = 1;
const VERSION_WITH_OPTIONS = 2;
const VERSION_WITH_EXPANSION = 4;
const EARLY_EXPANSION = 2;

const INVALID = 'the numbers of a Bloom filter do not fit together';
const TOO_LARGE = `a Bloom filter has more than ${FILTER_BYTES_MAX} bytes`;

export function encodeFilter(filter: BloomFilter, writer: RdbWriter): void {
  const shape = filter.shape();
  encodeFilterHead(writer, shape);
  for (const [index, layer] of shape.layers.entries()) {
    encodeLayerHead(writer, layer);
    writeModuleString(writer, joined(filter.read(index, 0, layer.bytes), layer.bytes));
    writeModuleUnsigned(writer, layer.items);
  }
}

/** A payload is equal to that of Redis only if each layer is compressed as a whole. */
function joined(pages: Iterable<Bytes>, length: number): Bytes {
  if (length <= PAGE_BYTES) return [...pages][0];
  const all = widen(new Uint8Array(length));
  let at = 0;
  for (const { buffer, start, end } of pages) at = copyBytes(buffer, start, end, all, at);
  return new Bytes(all);
}

export function encodeFilterHead(writer: RdbWriter, shape: FilterShape): void {
  for (const field of [totalOf(shape, 'items'), shape.layers.length, shape.options, shape.expansion])
    writeModuleUnsigned(writer, field);
}

/** Writes the page at this offset of a filter. The first and the last page of a layer bring its other fields. */
export function encodePage(writer: RdbWriter, shape: FilterShape, offset: number, page: Bytes): void {
  const { index, start, restBytes } = placeOf(shape, offset)!;
  const layer = shape.layers[index];
  if (start === 0) {
    encodeLayerHead(writer, layer);
    beginModuleString(writer, layer.bytes);
  }
  writer.raw(page);
  if (page.length === restBytes) writeModuleUnsigned(writer, layer.items);
}

function encodeLayerHead(writer: RdbWriter, layer: LayerShape): void {
  writeModuleUnsigned(writer, layer.capacity);
  writeModuleDouble(writer, layer.errorRate);
  writeModuleUnsigned(writer, layer.hashes);
  writeModuleDouble(writer, layer.bitsPerItem);
  writeModuleUnsigned(writer, layer.bytes * 8);
  writeModuleUnsigned(writer, layer.power);
}

/** A layer is allocated only after its bits were read, so a short payload cannot ask for much memory. */
export function* decodeFilter(into: ValueDecoder<BloomFilter>, reader: RdbReader): Steps {
  const version = into.moduleVersion;
  if (version < VERSION_WITH_POWER) return reader.fail('the version of its module is too old');
  const items = readModuleUnsigned(reader);
  const count = readModuleUnsigned(reader);
  const options = version >= VERSION_WITH_OPTIONS ? readModuleUnsigned(reader) : 0;
  const expansion = version >= VERSION_WITH_EXPANSION ? readModuleUnsigned(reader) : EARLY_EXPANSION;
  if (count > LAYERS_MAX) return reader.fail(INVALID);
  const shape = { options, expansion, layers: [] as LayerShape[] };
  const filter = into.open();
  // The decoder's own view would keep the memory of a long string alive.
  const bits = new Bytes();
  filter.create(shape);
  while (shape.layers.length < count) {
    const layer = yield* decodeLayer(into, reader, bits);
    if (reader.isFailed || layer.bytes !== bits.length || !isSoundLayer(layer)) return reader.fail(INVALID);
    shape.layers.push(layer);
    if (!isWithinLimit(shape)) return reader.fail(TOO_LARGE);
    filter.grow(layer);
    yield* into.paced(reader.move(bits, (portion, offset) => filter.write(shape.layers.length - 1, offset, portion)));
    if (into.mustPause(reader)) yield;
  }
  if (!isSound(shape) || items !== totalOf(shape, 'items')) reader.fail(INVALID);
}

function* decodeLayer(into: ValueDecoder, reader: RdbReader, bits: Bytes): Steps<LayerShape> {
  const capacity = readModuleUnsigned(reader);
  const errorRate = readModuleDouble(reader);
  const hashes = readModuleUnsigned(reader);
  const bitsPerItem = readModuleDouble(reader);
  const bytes = readModuleUnsigned(reader) / 8;
  const power = readModuleUnsigned(reader);
  expectModuleField(reader, MODULE_STRING);
  const long = yield* into.longString(reader);
  if (long === null) reader.string(bits);
  else bits.set(long, 0, long.length);
  return { capacity, items: readModuleUnsigned(reader), errorRate, bitsPerItem, hashes, bytes, power };
}
