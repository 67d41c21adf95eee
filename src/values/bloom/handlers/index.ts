/** The handlers of the Bloom filter commands. Error texts are those of Redis, also where they lack a code. */
import { ascii, formatGeneral, MIB } from '../../../base';
import type { Call, Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { bloomType } from '..';
import type { bloom } from '../commands';
import type { BloomFilter } from '../filter';
import { decodeHeader, encodeHeader, HEADER_ITERATOR } from '../header';
import {
  newShape,
  OPTION_NONSCALING,
  OPTION_WIDE_HASH,
  placeOf,
  REDIS_FILTER_BYTES,
  REDIS_LAYER_BYTES,
  totalOf,
  type FilterShape,
} from '../shape';
import { create } from './allocation';
import { addItems, findItems, NOT_FOUND } from './items';
import { parseInsert, parseReserve } from './options';

const CHUNK_BYTES_MAX = 16 * MIB;
const BAD_DATA = 'ERR received bad data';
const RATE_DIGITS = 6;

const INFO_FIELDS: readonly [option: string, label: string, valueOf: (shape: FilterShape) => number | null][] = [
  ['capacity', 'Capacity', (shape) => totalOf(shape, 'capacity')],
  ['size', 'Size', (shape) => REDIS_FILTER_BYTES + shape.layers.length * REDIS_LAYER_BYTES + totalOf(shape, 'bytes')],
  ['filters', 'Number of filters', ({ layers }) => layers.length],
  ['items', 'Number of items inserted', (shape) => totalOf(shape, 'items')],
  ['expansion', 'Expansion rate', ({ options, expansion }) => ((options & OPTION_NONSCALING) === 0 ? expansion : null)],
];

export const bloomHandlers: Handlers<typeof bloom, Handler> = {
  'BF.ADD': (call) => addItems(call, 2),
  'BF.MADD': (call) => addItems(call, 2),
  'BF.EXISTS': findItems,
  'BF.MEXISTS': findItems,

  'BF.INSERT'(call) {
    const insertion = parseInsert(call);
    if (typeof insertion === 'string') return call.reply.error(insertion);
    addItems(call, insertion.firstItem, insertion.parameters);
  },

  'BF.RESERVE'(call) {
    const parameters = parseReserve(call);
    if (typeof parameters === 'string') return call.reply.error(parameters);
    const filter = call.writable(call.cursorOf(bloomType), 1);
    if (filter === null) return;
    if (filter.exists) return call.reply.error('ERR item exists');
    if (!create(call, filter, newShape(parameters))) return;
    call.changed(1, 'bf.reserve');
    call.reply.ok();
  },

  'BF.CARD'(call) {
    const filter = call.readable(call.cursorOf(bloomType), 1);
    if (filter !== null) call.reply.integer(filter.exists ? totalOf(filter.shape(), 'items') : 0);
  },

  'BF.INFO'(call) {
    const { argc, reply } = call;
    if (argc > 3) return call.wrongArity();
    const shape = existingFilter(call)?.shape();
    if (shape === undefined) return;
    const fields = INFO_FIELDS.filter(([option]) => argc === 2 || call.is(2, option));
    if (fields.length === 0) return reply.error('Invalid information value');
    const hasLabels = argc === 2 || reply.protocol === 3;
    if (hasLabels) reply.map(fields.length);
    else reply.array(1);
    for (const [, label, valueOf] of fields) {
      const value = valueOf(shape);
      if (hasLabels) reply.simple(label);
      if (value === null) reply.null();
      else reply.integer(value);
    }
  },

  'BF.DEBUG'(call) {
    const shape = existingFilter(call)?.shape();
    if (shape === undefined) return;
    const width = (shape.options & OPTION_WIDE_HASH) === 0 ? 32 : 64;
    call.reply.array(1 + shape.layers.length);
    call.reply.text(`size:${totalOf(shape, 'items')}`);
    for (const { bytes, hashes, capacity, items, errorRate } of shape.layers) {
      const use = `capacity:${capacity} size:${items} ratio:${formatGeneral(errorRate, RATE_DIGITS, false)}`;
      call.reply.text(`bytes:${bytes} bits:${bytes * 8} hashes:${hashes} hashwidth:${width} ${use}`);
    }
  },

  'BF.SCANDUMP'(call) {
    const { reply } = call;
    const filter = existingFilter(call);
    if (filter === null) return;
    const iterator = call.clampedInteger(2, 'Second argument must be numeric');
    if (Number.isNaN(iterator)) return;
    const shape = filter.shape();
    const place = placeOf(shape, iterator - HEADER_ITERATOR);
    reply.array(2);
    if (iterator === 0) {
      reply.integer(HEADER_ITERATOR);
      reply.bulk(encodeHeader(shape));
    } else if (place === null) {
      reply.integer(0);
      reply.text('');
    } else {
      const length = Math.min(place.restBytes, CHUNK_BYTES_MAX);
      reply.integer(iterator + length);
      reply.raw(ascii(`$${length}\r\n`));
      for (const { buffer, start, end } of filter.read(place.index, place.start, place.start + length))
        reply.out.bytes(buffer, start, end);
      reply.raw(ascii('\r\n'));
    }
  },

  'BF.LOADCHUNK'(call) {
    const { reply } = call;
    const iterator = call.clampedInteger(2, 'ERR Second argument must be numeric');
    if (Number.isNaN(iterator)) return;
    const filter = call.writable(call.cursorOf(bloomType), 1);
    if (filter === null) return;
    const chunk = call.arg(3);
    if (filter.exists) {
      if (iterator < Math.max(1, chunk.length)) return reply.error(BAD_DATA);
      const place = placeOf(filter.shape(), iterator - HEADER_ITERATOR - chunk.length);
      if (place === null) return reply.error('ERR invalid offset - no link found');
      if (chunk.length > place.restBytes) return reply.error('ERR invalid chunk - Too big for current filter');
      filter.write(place.index, place.start, chunk);
    } else {
      if (iterator !== HEADER_ITERATOR) return reply.error(NOT_FOUND);
      const shape = decodeHeader(chunk);
      if (shape === null) return reply.error(BAD_DATA);
      if (!create(call, filter, shape)) return;
    }
    call.changed(1, 'bf.loadchunk');
    reply.ok();
  },
};

/** Opens the key for reading. Returns null after the error reply if it is missing or has another type. */
function existingFilter(call: Call): BloomFilter | null {
  const filter = call.readable(call.cursorOf(bloomType), 1);
  if (filter === null || filter.exists) return filter;
  return call.failWith(null, NOT_FOUND);
}
