/**
 * The type of sets. Sets in a listpack were added in RDB version 11. In version 10, which payloads use, they are written
 * member by member.
 */
import { DEFAULT_LIMITS, Bytes } from '../../base';
import { fixedWord } from '../../storage/journal';
import { memberBytes, TABLE_ENTRY_BYTES } from '../../storage/memory-usage';
import { blockBytes } from '../../storage/memory/arena';
import { ENCODING_HASHTABLE, ENCODING_INTSET, ENCODING_LISTPACK, TYPE_SET } from '../../storage/memory/record-kinds';
import { DUPLICATE_NAME, type ValueDecoder } from '../../storage/rdb/decode';
import { RDB_SET, RDB_SET_INTSET, RDB_SET_LISTPACK, RDB_VERSION_PACKED_SETS } from '../../storage/rdb/format';
import { asListpack } from '../../storage/rdb/layouts';
import type { RdbReader } from '../../storage/rdb/reader';
import { beginPart, ELEMENTS_MAX, writeText } from '../../storage/snapshot/command-words';
import { NO_TEXT } from '../../storage/snapshot/format';
import { FrozenTable } from '../../storage/snapshot/frozen-table';
import { Intset, isValidIntset } from '../../storage/structures/intset';
import { NO_POSITION } from '../../storage/structures/listpack';
import { valueType, type Steps } from '../../storage/value-type';
import { DICT_ENTRY_BYTES, dictBytes, sdsBytes } from '../redis-memory';
import { MemberSet } from './set';

const SADD = fixedWord('SADD');
const AS_INTSET = { countAt: 4, countBytes: 4, step: 1 };
const view = new Bytes();
const intset = new Intset();

export const setType = valueType({
  name: 'set',
  tag: TYPE_SET,
  events: { letter: 's', names: ['sadd', 'sdiffstore', 'sinterstore', 'spop', 'srem', 'sunionstore'] },
  mayBeEmpty: false,
  cursor: (keyspace) => new MemberSet(keyspace),
  rdb: {
    module: null,
    forms: {
      [RDB_SET]: { layout: '(S)', encoding: ENCODING_HASHTABLE, decode: readMembers },
      [RDB_SET_INTSET]: { layout: 'S', encoding: ENCODING_INTSET, packing: AS_INTSET, decode: readIntset },
      [RDB_SET_LISTPACK]: { layout: 'S', encoding: ENCODING_LISTPACK, packing: asListpack(), decode: readListpack },
    },
    formFor(encoding, version) {
      if (encoding === ENCODING_INTSET) return RDB_SET_INTSET;
      return encoding === ENCODING_LISTPACK && version >= RDB_VERSION_PACKED_SETS ? RDB_SET_LISTPACK : RDB_SET;
    },
    encode(set, writer) {
      writer.length(set.length);
      for (set.start(); set.next();) writer.string(set.name(view));
    },
  },
  writeCommands(set, out) {
    const { keyView, length } = set;
    let done = 0;
    for (set.start(); set.next(); done++) {
      if (done % ELEMENTS_MAX === 0) beginPart(out, SADD, keyView, Math.min(length - done, ELEMENTS_MAX));
      writeText(out, set.name(view));
    }
  },
  parts: {
    freeze: (set, limits, source) => (set.length > limits.elements ? new FrozenTable(source, false) : null),
    encodeHead: (writer, { length }) => writer.length(length),
    encode: (writer, _value, name) => writer.string(name),
    writeCommands(out, key, name) {
      beginPart(out, SADD, key, 1);
      writeText(out, name);
    },
    rest: null,
  },
  memoryBytes: (set, samples) => memberBytes(set, samples, () => 1 + set.name(view).length),
  digest(set, into) {
    into.mixNumber(TYPE_SET);
    for (set.start(); set.next();) into.add(set.name(view));
  },
  *elements(set, textOf) {
    for (set.start(); set.next();) yield textOf(set.name(view));
  },
  estimates: {
    slotcache: { part: ({ length }) => blockBytes(1 + length) + TABLE_ENTRY_BYTES, rest: () => 0 },
    redis: { part: ({ length }) => DICT_ENTRY_BYTES + sdsBytes(length), rest: dictBytes },
    listpack: {
      since: RDB_VERSION_PACKED_SETS,
      elementsMax: DEFAULT_LIMITS['set-max-listpack-entries'],
      strings: 1,
      entries: 1,
    },
  },
});

function* readMembers(into: ValueDecoder<MemberSet>, reader: RdbReader): Steps {
  const count = into.lengthOf(reader);
  const isLarge = count > into.limits['set-max-intset-entries'];
  const set = isLarge ? openAsTable(into) : into.open();
  if (!isLarge) set.startAs(ENCODING_INTSET, count);
  for (let left = count; left > 0; left--) {
    const name = reader.string(into.text);
    if (reader.isFailed) return;
    if (!set.add(name)) return reader.fail(DUPLICATE_NAME);
    if (into.mustPause(reader)) yield;
  }
}

function readIntset(into: ValueDecoder<MemberSet>, reader: RdbReader): void {
  const bytes = reader.string(into.text);
  if (!isValidIntset(bytes.buffer, bytes.start, bytes.end)) return reader.fail('a set of integers is corrupt');
  const { length } = intset.over(bytes);
  if (length <= into.limits['set-max-intset-entries']) return into.place(ENCODING_INTSET, bytes);
  const set = openAsTable(into);
  for (let i = 0; i < length; i++) set.add(intset.at(i, into.otherText));
}

function readListpack(into: ValueDecoder<MemberSet>, reader: RdbReader): void {
  const bytes = reader.string(into.text);
  const countMax = into.limits['set-max-listpack-entries'];
  if (into.takeQuickly(bytes, 1, countMax)) return;
  const count = into.countGroups(reader, bytes, 1);
  if (count === 0) return;
  if (count <= countMax) return into.take(reader, bytes, 1, count);
  const set = openAsTable(into);
  const listpack = into.listpack.over(bytes);
  for (let at = listpack.first(); at !== NO_POSITION; at = listpack.next(at)) {
    if (!set.add(listpack.read(at, into.otherText))) return reader.fail(DUPLICATE_NAME);
  }
}

function openAsTable(into: ValueDecoder<MemberSet>): MemberSet {
  const set = into.open();
  set.expect(NO_TEXT, Infinity);
  return set;
}
