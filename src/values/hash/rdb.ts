/**
 * Hashes in an RDB. A hash is a listpack, or its names and values one by one. Only if one of its fields has an expiry, it
 * has a form of Redis 7.4 (version 12), whatever version is requested.
 *
 * A small one is a listpack in which names, values and expiries (0 for none) alternate, sorted by expiry. It is the
 * same in memory. A large one has a number before each name: 0 if the field has no expiry; else the milliseconds after
 * the earliest expiry of the hash, plus 1. Both begin with this earliest expiry. In the release candidates of Redis 7.4
 * they did not, and the numbers were the expiries themselves.
 *
 * Valkey 9 has one form for all sizes: name, value, and the expiry in 64 bits (−1 for none).
 */
import { Bytes, copyBytes, widen } from '../../base';
import { Int64, INT64_SPELLING_BYTES } from '../../storage/int64';
import {
  ENCODING_HASHTABLE,
  ENCODING_HASHTABLE_EX,
  ENCODING_LISTPACK,
  ENCODING_LISTPACK_EX,
  ENCODING_ZIPLIST,
  ENCODING_ZIPMAP,
} from '../../storage/memory/record-kinds';
import { NO_EXPIRY } from '../../storage/memory/records';
import { DUPLICATE_NAME, type ValueDecoder } from '../../storage/rdb/decode';
import * as rdb from '../../storage/rdb/format';
import { asListpack, asZiplist } from '../../storage/rdb/layouts';
import { listpackOfZiplist, listpackOfZipmap } from '../../storage/rdb/legacy';
import { ListpackBuilder } from '../../storage/rdb/listpack-builder';
import type { RdbReader } from '../../storage/rdb/reader';
import type { RdbWriter } from '../../storage/rdb/writer';
import { Listpack, NO_POSITION } from '../../storage/structures/listpack';
import type { RdbCodec, Steps } from '../../storage/value-type';
import type { Hash } from './hash';

/** Expiries are below this: a member of a hash has 48 bits for one. */
const EXPIRY_LIMIT = 2 ** 48;
const VALKEY_NO_EXPIRY = -1;
/** Number of elements for each field in a listpack: name, value, expiry. */
const EXPIRING_STEP = 3;

const BAD_EXPIRY = 'the expiry of a field is invalid';
const DUPLICATE_FIELD = 'a field occurs twice';

const listpack = new Listpack();
const wide = new Int64();
const name = new Bytes();
const value = new Bytes();

const EXPIRING_TABLE = { encoding: ENCODING_HASHTABLE_EX, decode: readExpiringFields };
const EXPIRING_LISTPACK = {
  encoding: ENCODING_LISTPACK_EX,
  packing: asListpack(EXPIRING_STEP),
  decode: readExpiringListpack,
};
const AS_ZIPMAP = { countAt: 0, countBytes: 1, step: 1 };

export const hashRdb: RdbCodec<Hash> = {
  module: null,
  forms: {
    [rdb.RDB_HASH]: { layout: '(SS)', encoding: ENCODING_HASHTABLE, decode: readFields },
    [rdb.RDB_HASH_ZIPMAP]: { layout: 'S', encoding: ENCODING_ZIPMAP, packing: AS_ZIPMAP, decode: readPacked },
    [rdb.RDB_HASH_ZIPLIST]: { layout: 'S', encoding: ENCODING_ZIPLIST, packing: asZiplist(2), decode: readPacked },
    [rdb.RDB_HASH_LISTPACK]: { layout: 'S', encoding: ENCODING_LISTPACK, packing: asListpack(2), decode: readPacked },
    [rdb.RDB_HASH_METADATA_EARLY]: { layout: '(LSS)', ...EXPIRING_TABLE },
    [rdb.RDB_HASH_METADATA]: { layout: '8(LSS)', ...EXPIRING_TABLE },
    [rdb.RDB_VALKEY_HASH_2]: { layout: '(SS8)', ...EXPIRING_TABLE },
    [rdb.RDB_HASH_LISTPACK_METADATA_EARLY]: { layout: 'S', ...EXPIRING_LISTPACK },
    [rdb.RDB_HASH_LISTPACK_METADATA]: { layout: '8S', ...EXPIRING_LISTPACK },
  },
  formFor(encoding, version, hasExpiringFields) {
    const isPacked = encoding === ENCODING_LISTPACK || encoding === ENCODING_LISTPACK_EX;
    if (!hasExpiringFields) return isPacked && version >= rdb.RDB_VERSION ? rdb.RDB_HASH_LISTPACK : rdb.RDB_HASH;
    if (version === rdb.RDB_VERSION_VALKEY) return rdb.RDB_VALKEY_HASH_2;
    return isPacked ? rdb.RDB_HASH_LISTPACK_METADATA : rdb.RDB_HASH_METADATA;
  },
  encode(hash, writer, form, stored) {
    // A plain listpack is written as it is stored. So this one has room for expiries, but none of them.
    if (form === rdb.RDB_HASH_LISTPACK) return writer.string(withoutExpiries(stored));
    const { soonestExpiry } = hash;
    if (form === rdb.RDB_HASH_LISTPACK_METADATA) {
      writer.int64(wide.setClamped(soonestExpiry));
      return writer.string(stored);
    }
    encodeHead(writer, hash.length, soonestExpiry);
    for (hash.start(); hash.next();)
      encodeField(writer, hash.name(name), hash.value(value), hash.expiry, soonestExpiry);
  },
};

/** Writes what precedes the fields. `soonestMs` is ∞ if no field has an expiry. */
export function encodeHead(writer: RdbWriter, length: number, soonestMs: number): void {
  if (soonestMs !== Infinity && writer.version !== rdb.RDB_VERSION_VALKEY) writer.int64(wide.setClamped(soonestMs));
  writer.length(length);
}

export function encodeField(writer: RdbWriter, field: Bytes, text: Bytes, expiryAtMs: number, soonestMs: number): void {
  const hasExpiries = soonestMs !== Infinity;
  const isValkey = writer.version === rdb.RDB_VERSION_VALKEY;
  if (hasExpiries && !isValkey) writer.length(expiryAtMs === NO_EXPIRY ? 0 : expiryAtMs - soonestMs + 1);
  writer.string(field);
  writer.string(text);
  if (hasExpiries && isValkey) writer.int64(wide.setClamped(expiryAtMs === NO_EXPIRY ? VALKEY_NO_EXPIRY : expiryAtMs));
}

function* readFields(into: ValueDecoder<Hash>, reader: RdbReader): Steps {
  const hash = into.open();
  const count = into.lengthOf(reader);
  hash.expect(count);
  for (let left = count; left > 0; left--) {
    const field = reader.string(into.text);
    const text = reader.string(into.otherText);
    if (reader.isFailed) return;
    if (!hash.set(field, text)) return reader.fail(DUPLICATE_NAME);
    if (into.mustPause(reader)) yield;
  }
}

function readPacked(into: ValueDecoder<Hash>, reader: RdbReader, form: number): void {
  const bytes = reader.string(into.text);
  if (form === rdb.RDB_HASH_LISTPACK) takeListpack(into, reader, bytes);
  else takeListpack(into, reader, form === rdb.RDB_HASH_ZIPLIST ? listpackOfZiplist(bytes) : listpackOfZipmap(bytes));
}

function takeListpack(into: ValueDecoder<Hash>, reader: RdbReader, bytes: Bytes | null): void {
  const countMax = into.limits['hash-max-listpack-entries'];
  if (into.takeQuickly(bytes, 2, countMax)) return;
  const count = into.countGroups(reader, bytes, 2);
  if (bytes === null || count === 0) return;
  if (count <= countMax) return into.take(reader, bytes, 2, count);
  if (!addFields(into.open(), bytes, 2)) reader.fail(DUPLICATE_NAME);
}

function readExpiringListpack(into: ValueDecoder<Hash>, reader: RdbReader, form: number): void {
  if (form === rdb.RDB_HASH_LISTPACK_METADATA) reader.int64(wide);
  const bytes = reader.string(into.text);
  const count = into.countGroups(reader, bytes, EXPIRING_STEP);
  if (count === 0) return;
  const expiries = checkExpiries(bytes);
  if (expiries === 'invalid') return reader.fail(BAD_EXPIRY);
  if (expiries === 'no expiries') return takeListpack(into, reader, withoutExpiries(bytes));
  if (expiries === 'sorted' && count <= into.limits['hash-max-listpack-entries']) {
    return into.take(reader, bytes, EXPIRING_STEP, count, ENCODING_LISTPACK_EX);
  }
  if (!addFields(into.open(), bytes, EXPIRING_STEP)) reader.fail(DUPLICATE_NAME);
}

function* readExpiringFields(into: ValueDecoder<Hash>, reader: RdbReader, form: number): Steps {
  const hash = into.open();
  const isValkey = form === rdb.RDB_VALKEY_HASH_2;
  const soonest = form === rdb.RDB_HASH_METADATA ? readTime(reader) : 1;
  const count = into.lengthOf(reader);
  hash.expect(count);
  for (let left = count; left > 0; left--) {
    let expiry = isValkey ? NO_EXPIRY : readRelativeExpiry(reader, soonest);
    const field = reader.string(name);
    // A long value and the expiry after it may both refill the reader, and then the name would be overwritten.
    if (isValkey) field.set(field.copy(), 0, field.length);
    const text = reader.string(value);
    if (isValkey) expiry = readValkeyExpiry(reader);
    if (reader.isFailed) return;
    if (!isExpiry(expiry)) reader.fail(BAD_EXPIRY);
    else if (!hash.set(field, text)) reader.fail(DUPLICATE_FIELD);
    else if (expiry !== NO_EXPIRY) hash.setExpiry(field, expiry);
    if (into.mustPause(reader)) yield;
  }
}

function readRelativeExpiry(reader: RdbReader, soonestMs: number): number {
  const number = reader.length();
  return number === 0 ? NO_EXPIRY : number + soonestMs - 1;
}

function readValkeyExpiry(reader: RdbReader): number {
  const timeMs = readTime(reader);
  // The time 0 would mean NO_EXPIRY here.
  return timeMs === VALKEY_NO_EXPIRY ? NO_EXPIRY : timeMs === 0 ? 1 : timeMs;
}

function readTime(reader: RdbReader): number {
  reader.int64(wide);
  return wide.number;
}

/** What a listpack with expiries contains. */
type ExpiringListpack = 'no expiries' | 'sorted' | 'not sorted' | 'invalid';

/** Checks the expiries in a listpack whose other parts are checked. */
function checkExpiries(bytes: Bytes): ExpiringListpack {
  listpack.over(bytes);
  let latest = NO_EXPIRY;
  let hasExpiries = false;
  let isSorted = true;
  for (let at = listpack.seek(EXPIRING_STEP - 1); at !== NO_POSITION; at = skipTuple(at)) {
    const expiry = listpack.integerAt(at);
    if (!isExpiry(expiry)) return 'invalid';
    // No expiry counts as the latest one.
    if ((expiry || Infinity) < latest) isSorted = false;
    latest = expiry || Infinity;
    if (expiry !== NO_EXPIRY) hasExpiries = true;
  }
  if (!hasExpiries) return 'no expiries';
  return isSorted ? 'sorted' : 'not sorted';
}

/** A checked listpack with expiries as one of names and values. */
function withoutExpiries(bytes: Bytes): Bytes {
  const triples = new Listpack().over(bytes);
  const builder = new ListpackBuilder(bytes.length);
  const element = new Bytes();
  for (let at = triples.first(), i = 0; at !== NO_POSITION; at = triples.next(at), i++) {
    if (i % EXPIRING_STEP < EXPIRING_STEP - 1) builder.append(triples.read(at, element));
  }
  return builder.finish();
}

/**
 * Adds the fields of a checked listpack to `hash`, which is open and empty. `step`: 2, or 3 with expiries. Returns false
 * if a field occurs twice.
 */
function addFields(hash: Hash, bytes: Bytes, step: number): boolean {
  const tuples = new Listpack().over(bytes);
  for (let at = tuples.first(); at !== NO_POSITION; at = tuples.next(at)) {
    // If the hash outgrows its listpack, it reads its elements during `set`. This overwrites the buffer for spelled
    // integers, so the name and the value must be copied first.
    const field = copyIfShort(tuples.read(at, name), nameBuffer);
    at = tuples.next(at);
    if (!hash.set(field, copyIfShort(tuples.read(at, value), valueBuffer))) return false;
    if (step < EXPIRING_STEP) continue;
    at = tuples.next(at);
    const expiry = tuples.integerAt(at);
    if (expiry !== NO_EXPIRY) hash.setExpiry(field, expiry);
  }
  return true;
}

const nameBuffer = widen(new Uint8Array(INT64_SPELLING_BYTES));
const valueBuffer = widen(new Uint8Array(INT64_SPELLING_BYTES));

/** Copies a short text to `target`. A longer one is never a spelled integer and stays where it is. */
function copyIfShort(text: Bytes, target: Uint8Array): Bytes {
  const { buffer, start, end } = text;
  return end - start > target.length ? text : text.set(target, 0, copyBytes(buffer, start, end, target, 0));
}

function isExpiry(expiryAtMs: number): boolean {
  return expiryAtMs >= 0 && expiryAtMs < EXPIRY_LIMIT;
}

/** The position three elements after `at`. */
function skipTuple(at: number): number {
  const next = listpack.next(at);
  return next === NO_POSITION ? next : listpack.next(listpack.next(next));
}
