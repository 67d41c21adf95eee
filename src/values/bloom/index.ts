/** Bloom filters as a value type. Commands, digests and comparisons all see a filter as its chunks: a header and pages. */
import type { Bytes, Output } from '../../base';
import { fixedWord } from '../../storage/journal';
import { ENCODING_RAW, TYPE_FIRST_MODULE } from '../../storage/memory/record-kinds';
import { RDB_MODULE } from '../../storage/rdb/format';
import { beginPart, writeNumber, writeText } from '../../storage/snapshot/command-words';
import { valueType } from '../../storage/value-type';
import { allocated } from '../redis-memory';
import { BloomFilter, FILTER_ROOT_BYTES } from './filter';
import { FrozenFilter } from './frozen-filter';
import { encodeHeader, HEADER_ITERATOR } from './header';
import { layerMemory, ZEROS } from './layers';
import { BLOOM_MODULE, decodeFilter, encodeFilter, encodeFilterHead, encodePage } from './rdb';
import { REDIS_FILTER_BYTES, REDIS_LAYER_BYTES } from './shape';

export const LOADCHUNK = fixedWord('BF.LOADCHUNK');
/** The number that Redis has for the types of all modules. */
const REDIS_MODULE_TYPE = 5;
/** Redis keeps the type of such a value and its address in a block of this size. */
const REDIS_MODULE_VALUE_BYTES = 16;

export const bloomType = valueType({
  name: BLOOM_MODULE.name,
  tag: TYPE_FIRST_MODULE,
  events: { letter: 'd', names: ['bf.add', 'bf.reserve', 'bf.loadchunk'] },
  mayBeEmpty: true,
  cursor: (keyspace) => new BloomFilter(keyspace, TYPE_FIRST_MODULE),
  rdb: {
    module: BLOOM_MODULE,
    forms: { [RDB_MODULE]: { layout: 'LM', encoding: ENCODING_RAW, decode: decodeFilter } },
    formFor: () => RDB_MODULE,
    encode: encodeFilter,
  },
  writeCommands(filter, out) {
    for (const [iterator, chunk] of chunksOf(filter)) writeChunk(out, filter.keyView, iterator, chunk);
  },
  parts: {
    freeze: (filter, limits, source) => (filter.length > limits.elements ? new FrozenFilter(source, filter) : null),
    encodeHead: (writer, value) => encodeFilterHead(writer, (value as FrozenFilter).shape),
    encode(writer, value, _name, chunk, iterator) {
      if (iterator === HEADER_ITERATOR) return;
      encodePage(writer, (value as FrozenFilter).shape, iterator - HEADER_ITERATOR - chunk.length, chunk);
    },
    writeCommands: (out, key, _name, chunk, iterator) => writeChunk(out, key, iterator, chunk),
    rest: null,
  },
  memoryBytes: (filter) => filter.memoryBytes,
  digest(filter, into) {
    into.mixNumber(REDIS_MODULE_TYPE);
    for (const [, chunk] of chunksOf(filter)) into.mix(chunk);
  },
  *elements(filter, textOf) {
    for (const [iterator, chunk] of chunksOf(filter)) yield `${iterator} ${textOf(chunk)}`;
  },
  estimates: {
    slotcache: { part: ({ length }) => layerMemory(length), rest: () => FILTER_ROOT_BYTES },
    redis: {
      part: ({ length }) => allocated(length),
      rest: ({ parts }) => REDIS_MODULE_VALUE_BYTES + REDIS_FILTER_BYTES + allocated(parts * REDIS_LAYER_BYTES),
    },
    listpack: null,
  },
});

function* chunksOf(filter: BloomFilter): Generator<[iterator: number, chunk: Bytes]> {
  let iterator = HEADER_ITERATOR;
  yield [iterator, encodeHeader(filter.shape())];
  for (const page of filter.pages()) {
    iterator += page.length;
    yield [iterator, page];
  }
}

/** A blank page needs no command, because the header creates a filter without bits. */
function writeChunk(out: Output, key: Bytes, iterator: number, chunk: Bytes): void {
  if (chunk.buffer === ZEROS) return;
  beginPart(out, LOADCHUNK, key, 2);
  writeNumber(out, iterator);
  writeText(out, chunk);
}
