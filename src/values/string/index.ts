/**
 * The type of strings. Commands, saves and loads take a fast path (storage/strings.ts), so this cursor only reads.
 */
import type { Bytes } from '../../base';
import { Collection } from '../../storage/collection';
import { fixedWord } from '../../storage/journal';
import type { ValueSizes } from '../../storage/memory-usage';
import { ENCODING_EMBSTR, ENCODING_INT, ENCODING_RAW, TYPE_STRING } from '../../storage/memory/record-kinds';
import { RDB_STRING } from '../../storage/rdb/format';
import { beginPart, writeNumber, writeSet, writeText } from '../../storage/snapshot/command-words';
import { valueType } from '../../storage/value-type';
import { allocated, OBJECT_BYTES, sdsBytes } from '../redis-memory';
import { FrozenString } from './frozen-string';

const SETRANGE = fixedWord('SETRANGE');

export class StringValue extends Collection {
  readonly length = 1;

  get text(): Bytes {
    return this.bytes();
  }

  reclaimJob(): never {
    throw new Error('a string has no root');
  }

  duplicate(): never {
    throw new Error('a string has no root');
  }
}

export const stringType = valueType({
  name: 'string',
  tag: TYPE_STRING,
  events: { letter: '$', names: ['append', 'incrby', 'incrbyfloat', 'pfadd', 'set', 'setbit', 'setrange'] },
  mayBeEmpty: false,
  cursor: (keyspace) => new StringValue(keyspace, TYPE_STRING),
  rdb: {
    module: null,
    forms: {
      [RDB_STRING]: {
        layout: 'S',
        encoding: ENCODING_RAW,
        decode: (into, reader) => into.place(ENCODING_RAW, reader.string(into.text)),
      },
    },
    formFor: () => RDB_STRING,
    encode: ({ text }, writer) => writer.string(text),
  },
  writeCommands: ({ keyView, text }, out) => writeSet(out, keyView, text),
  parts: {
    freeze: (_value, _limits, source) => new FrozenString(source),
    encodeHead: (writer, value) => writer.length((value as FrozenString).textLength),
    encode: (writer, _value, _name, page) => writer.raw(page),
    writeCommands(out, key, _name, page, offset) {
      beginPart(out, SETRANGE, key, 2);
      writeNumber(out, offset);
      writeText(out, page);
    },
    rest: null,
  },
  memoryBytes: () => 0,
  digest({ text }, into) {
    into.mixNumber(TYPE_STRING);
    into.mix(text);
  },
  elements: ({ text }, textOf) => [textOf(text)],
  estimates: {
    slotcache: { part: () => 0, rest: () => 0 },
    redis: { part: () => 0, rest: redisBytes },
    listpack: null,
  },
});

function redisBytes({ encoding, length }: ValueSizes): number {
  if (encoding === ENCODING_INT) return 0;
  return encoding === ENCODING_EMBSTR ? allocated(OBJECT_BYTES + 4 + length) - OBJECT_BYTES : sdsBytes(length);
}
