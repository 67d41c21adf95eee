/**
 * The type of sorted sets. RDB version 9 has no listpacks, so there small ones too are written member by member.
 */
import { DEFAULT_LIMITS, ascii, Bytes, readDouble, type Output } from '../../base';
import { doubleText, shortestText, writeBulk } from '../../resp';
import { Digest } from '../../storage/digest';
import { fixedWord } from '../../storage/journal';
import { memberBytes, TABLE_ENTRY_BYTES, TREE_ENTRY_BYTES } from '../../storage/memory-usage';
import { blockBytes } from '../../storage/memory/arena';
import {
  ENCODING_LISTPACK,
  ENCODING_SKIPLIST,
  ENCODING_ZIPLIST,
  TYPE_SORTED_SET,
} from '../../storage/memory/record-kinds';
import { areSortedByScore } from '../../storage/rdb/checks';
import { DUPLICATE_NAME, type ValueDecoder } from '../../storage/rdb/decode';
import {
  RDB_SORTED_SET,
  RDB_SORTED_SET_2,
  RDB_SORTED_SET_LISTPACK,
  RDB_SORTED_SET_ZIPLIST,
  RDB_VERSION,
  SCORE_INFINITE,
  SCORE_MINUS_INFINITE,
  SCORE_NAN,
} from '../../storage/rdb/format';
import { asListpack, asZiplist } from '../../storage/rdb/layouts';
import { listpackOfZiplist } from '../../storage/rdb/legacy';
import type { RdbReader } from '../../storage/rdb/reader';
import { beginPart, ELEMENTS_MAX, writeNumber, writeText } from '../../storage/snapshot/command-words';
import { NO_POSITION } from '../../storage/structures/listpack';
import { valueType, type Steps } from '../../storage/value-type';
import { DICT_ENTRY_BYTES, dictBytes, sdsBytes } from '../redis-memory';
import { FrozenTree } from './frozen-tree';
import { preciseScoreText } from './score-text';
import { ADDED, SortedSet } from './sorted-set';

const ZADD = fixedWord('ZADD');
/** A member has its score and the length of its name before the name. */
const MEMBER_HEAD_BYTES = 9;
/** The size of a node of Redis is the average over its levels. */
const SKIPLIST_NODE_BYTES = 53;
const SKIPLIST_BYTES = 688;
const view = new Bytes();

export const sortedSetType = valueType({
  name: 'zset',
  tag: TYPE_SORTED_SET,
  events: {
    letter: 'z',
    names: [
      'georadiusstore',
      'geosearchstore',
      'zadd',
      'zdiffstore',
      'zincr',
      'zinterstore',
      'zpopmax',
      'zpopmin',
      'zrangestore',
      'zrem',
      'zremrangebylex',
      'zremrangebyrank',
      'zremrangebyscore',
      'zunionstore',
    ],
  },
  mayBeEmpty: false,
  cursor: (keyspace) => new SortedSet(keyspace),
  rdb: {
    module: null,
    forms: {
      [RDB_SORTED_SET]: { layout: '(ST)', encoding: ENCODING_SKIPLIST, decode: readMembers },
      [RDB_SORTED_SET_2]: { layout: '(S8)', encoding: ENCODING_SKIPLIST, decode: readMembers },
      [RDB_SORTED_SET_ZIPLIST]: { layout: 'S', encoding: ENCODING_ZIPLIST, packing: asZiplist(2), decode: readPacked },
      [RDB_SORTED_SET_LISTPACK]: {
        layout: 'S',
        encoding: ENCODING_LISTPACK,
        packing: asListpack(2),
        decode: readPacked,
      },
    },
    formFor: (encoding, version) =>
      encoding === ENCODING_LISTPACK && version >= RDB_VERSION ? RDB_SORTED_SET_LISTPACK : RDB_SORTED_SET_2,
    // The order is descending, as in Redis, so that a reader always inserts at the beginning.
    encode(set, writer) {
      writer.length(set.length);
      set.seek(set.length - 1);
      do {
        writer.string(set.name(view));
        writer.double(set.score);
      } while (set.previous());
    },
  },
  writeCommands(set, out) {
    const { keyView, length } = set;
    let done = 0;
    for (set.start(); set.next(); done++) {
      if (done % ELEMENTS_MAX === 0) beginPart(out, ZADD, keyView, 2 * Math.min(length - done, ELEMENTS_MAX));
      writeScore(out, set.score);
      writeText(out, set.name(view));
    }
  },
  parts: {
    freeze: (set, limits, source) => (set.length > limits.elements ? new FrozenTree(source) : null),
    encodeHead: (writer, { length }) => writer.length(length),
    encode(writer, _value, name, _text, score) {
      writer.string(name);
      writer.double(score);
    },
    writeCommands(out, key, name, _text, score) {
      beginPart(out, ZADD, key, 2);
      writeScore(out, score);
      writeText(out, name);
    },
    rest: null,
  },
  memoryBytes: (set, samples) =>
    memberBytes(set, samples, () => MEMBER_HEAD_BYTES + set.name(view).length) + set.length * TREE_ENTRY_BYTES,
  digest(set, into) {
    into.mixNumber(TYPE_SORTED_SET);
    for (set.start(); set.next();) {
      const member = new Digest();
      member.mix(set.name(view));
      member.mix(ascii(into.hasShortScores === true ? shortestText(set.score) : preciseScoreText(set.score)));
      into.add(member.bytes);
    }
  },
  *elements(set, textOf) {
    for (set.start(); set.next();) yield `${textOf(set.name(view))}${set.score}`;
  },
  estimates: {
    slotcache: {
      part: ({ length }) => blockBytes(MEMBER_HEAD_BYTES + length) + TABLE_ENTRY_BYTES + TREE_ENTRY_BYTES,
      rest: () => 0,
    },
    redis: {
      part: ({ length }) => DICT_ENTRY_BYTES + sdsBytes(length) + SKIPLIST_NODE_BYTES,
      rest: (sizes) => dictBytes(sizes) + SKIPLIST_BYTES,
    },
    listpack: { since: RDB_VERSION, elementsMax: DEFAULT_LIMITS['zset-max-listpack-entries'], strings: 1, entries: 2 },
  },
});

function writeScore(out: Output, score: number): void {
  if (Number.isSafeInteger(score) && !Object.is(score, -0)) return writeNumber(out, score);
  const text = Buffer.from(doubleText(score));
  writeBulk(out, text, 0, text.length);
}

function* readMembers(into: ValueDecoder<SortedSet>, reader: RdbReader, form: number): Steps {
  const count = into.lengthOf(reader);
  const set = into.open();
  if (count > 0) set.expect(count);
  for (let left = count; left > 0; left--) {
    const name = reader.string(into.text);
    const score = form === RDB_SORTED_SET_2 ? reader.double() : readScoreText(reader, into.otherText);
    if (reader.isFailed) return;
    if (Number.isNaN(score)) return reader.fail('a score is not a number');
    if (set.add(score, name) !== ADDED) return reader.fail(DUPLICATE_NAME);
    if (into.mustPause(reader)) yield;
  }
}

function readScoreText(reader: RdbReader, text: Bytes): number {
  const length = reader.byte();
  if (length === SCORE_INFINITE) return Infinity;
  if (length === SCORE_MINUS_INFINITE) return -Infinity;
  if (length === SCORE_NAN) return NaN;
  const { buffer, start, end } = reader.raw(length, text);
  return readDouble(buffer, start, end);
}

function readPacked(into: ValueDecoder<SortedSet>, reader: RdbReader, form: number): void {
  const packed = reader.string(into.text);
  const bytes = form === RDB_SORTED_SET_ZIPLIST ? listpackOfZiplist(packed) : packed;
  const count = into.countGroups(reader, bytes, 2);
  if (bytes === null || count === 0) return;
  if (!areSortedByScore(bytes)) return reader.fail('members are not sorted by score');
  if (count <= into.limits['zset-max-listpack-entries']) return into.take(reader, bytes, 2, count);
  const set = into.open();
  set.expect(count);
  const listpack = into.listpack.over(bytes);
  for (let at = listpack.first(); at !== NO_POSITION; at = listpack.next(at)) {
    const name = listpack.read(at, into.otherText);
    at = listpack.next(at);
    const { buffer, start, end } = listpack.read(at, into.text);
    if (set.add(readDouble(buffer, start, end), name) !== ADDED) return reader.fail(DUPLICATE_NAME);
  }
}
