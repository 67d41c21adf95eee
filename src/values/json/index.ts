/** The value type of JSON documents, which Redis has as the module RedisJSON. */
import { Bytes } from '../../base';
import { ENCODING_RAW, TYPE_JSON } from '../../storage/memory/record-kinds';
import { ROOT_BYTES } from '../../storage/memory/records';
import { RDB_MODULE } from '../../storage/rdb/format';
import { beginModuleString } from '../../storage/rdb/modules';
import { valueType } from '../../storage/value-type';
import { JsonDocument } from './document/document';
import { FrozenDocument, SET, writeCommand } from './document/frozen';
import { SHAPE } from './document/nodes';
import { ROOT } from './document/reader';
import { decodeDocument, encodeDocument } from './rdb';

const NAME = 'ReJSON-RL';
const ROOT_PATH = Bytes.of('$');
/** The number that Redis has for the types of all modules. */
const REDIS_TYPE = 5;
/** The mirror compares the text in parts of this length. */
const COMPARED_BYTES = 16 * 1024;
/** The usual memory for a byte of text: in a tree of pieces, and in the tree of values that a module keeps. */
const TREE_FACTOR = 1.3;
const MODULE_FACTOR = 2;

export const jsonType = valueType({
  name: NAME,
  tag: TYPE_JSON,
  events: {
    letter: 'd',
    names: [
      'json.set',
      'json.mset',
      'json.merge',
      'json.del',
      'json.clear',
      'json.toggle',
      'json.numincrby',
      'json.nummultby',
      'json.numpowby',
      'json.strappend',
      'json.arrappend',
      'json.arrinsert',
      'json.arrpop',
      'json.arrtrim',
    ],
  },
  mayBeEmpty: false,
  cursor: (keyspace) => new JsonDocument(keyspace),
  rdb: {
    module: { name: NAME, version: 3, versionMax: 4 },
    forms: { [RDB_MODULE]: { layout: 'LM', encoding: ENCODING_RAW, decode: decodeDocument } },
    formFor: () => RDB_MODULE,
    encode: encodeDocument,
  },
  writeCommands: ({ keyView, values }, out) => writeCommand(out, keyView, ROOT_PATH, values.text(ROOT), SET),
  parts: {
    freeze: ({ length, shape }, limits, source) =>
      length > limits.elements ? new FrozenDocument(source, shape.commandBytes) : null,
    encodeHead: (writer, { length }) => beginModuleString(writer, length),
    encode: (writer, _value, _path, text) => writer.raw(text),
    writeCommands: writeCommand,
    rest: null,
  },
  memoryBytes: ({ values }, samples) => values.memoryBytes(ROOT, samples),
  digest({ values }, into) {
    into.mixNumber(REDIS_TYPE);
    into.mix(values.text(ROOT));
    values.release();
  },
  *elements({ values }, textOf) {
    const { buffer, start, end } = values.text(ROOT);
    for (let at = start; at < end; at += COMPARED_BYTES) {
      yield `${at - start} ${textOf(new Bytes(buffer, at, Math.min(end, at + COMPARED_BYTES)))}`;
    }
    values.release();
  },
  estimates: {
    slotcache: {
      part: ({ length }) => (length > SHAPE.pieceBytes ? Math.round(length * TREE_FACTOR) : length),
      // A small document has its text in the place of the root's address.
      rest: () => -ROOT_BYTES,
    },
    redis: { part: ({ length }) => length * MODULE_FACTOR, rest: () => 0 },
    listpack: null,
  },
});
