/**
 * Hashes whose fields have expiries, in the forms of Redis 7.4 (version 12 of the RDB format).
 *
 * A small one is a listpack in which names, values and expiries (0 for none) alternate, sorted by expiry. It is the
 * same in memory. A large one has a number before each name: 0 if the field has no expiry; else the milliseconds after
 * the earliest expiry of the hash, plus 1. Both begin with this earliest expiry. In the release candidates of Redis 7.4
 * they did not, and the numbers were the expiries themselves.
 *
 * Valkey 9 has one form for all sizes: name, value, and the expiry in 64 bits (−1 for none).
 */
import { Bytes, copyBytes, widen } from '../../base';
import type { Hash } from './hash';
import { Int64, INT64_SPELLING_BYTES } from '../../storage/int64';
import { Listpack, NO_POSITION } from '../../storage/structures/listpack';
import { NO_EXPIRY } from '../../storage/memory/records';
import { RDB_HASH_METADATA, RDB_VALKEY_HASH_2, RDB_VERSION_VALKEY } from '../../storage/rdb/format';
import { ListpackBuilder } from '../../storage/rdb/listpack-builder';
import type { RdbReader } from '../../storage/rdb/reader';
import type { RdbWriter } from '../../storage/rdb/writer';

/** Expiries are below this: a member of a hash has 48 bits for one. */
const EXPIRY_LIMIT = 2 ** 48;
const VALKEY_NO_EXPIRY = -1;
/** Number of elements for each field in a listpack: name, value, expiry. */
export const EXPIRING_STEP = 3;

export const BAD_EXPIRY = 'the expiry of a field is invalid';
const DUPLICATE_FIELD = 'a field occurs twice';

const listpack = new Listpack();
const wide = new Int64();
const name = new Bytes();
const value = new Bytes();

/** The type of a hash with expiries that is written field by field. */
export function expiringHashType(version: number): number {
  return version === RDB_VERSION_VALKEY ? RDB_VALKEY_HASH_2 : RDB_HASH_METADATA;
}

/** Writes a hash field by field. It is open with all its fields visible. */
export function writeExpiringFields(hash: Hash, writer: RdbWriter): void {
  const { soonestExpiry } = hash;
  writeSoonestExpiry(writer, soonestExpiry);
  writer.length(hash.length);
  for (hash.start(); hash.next();) {
    writeExpiringField(writer, hash.name(name), hash.value(value), hash.expiry, soonestExpiry);
  }
}

/** Writes what precedes the number of fields. */
export function writeSoonestExpiry(writer: RdbWriter, soonestMs: number): void {
  if (writer.version !== RDB_VERSION_VALKEY) writer.int64(wide.setClamped(soonestMs));
}

export function writeExpiringField(
  writer: RdbWriter,
  field: Bytes,
  text: Bytes,
  expiryAtMs: number,
  soonestMs: number,
): void {
  const isValkey = writer.version === RDB_VERSION_VALKEY;
  if (!isValkey) writer.length(expiryAtMs === NO_EXPIRY ? 0 : expiryAtMs - soonestMs + 1);
  writer.string(field);
  writer.string(text);
  if (isValkey) writer.int64(wide.setClamped(expiryAtMs === NO_EXPIRY ? VALKEY_NO_EXPIRY : expiryAtMs));
}

/**
 * Reads a hash that was written field by field into `hash`, which is open and empty. Returns the number of fields; the
 * reader fails if they are invalid.
 */
export function readExpiringFields(hash: Hash, reader: RdbReader, type: number): number {
  const isValkey = type === RDB_VALKEY_HASH_2;
  const soonest = type === RDB_HASH_METADATA ? readTime(reader) : 1;
  const length = reader.length();
  for (let left = length; left > 0; left--) {
    let expiry = isValkey ? NO_EXPIRY : readRelativeExpiry(reader, soonest);
    const field = reader.string(name);
    // A long value and the expiry after it may both refill the reader, and then the name would be overwritten.
    if (isValkey) field.set(field.copy(), 0, field.length);
    const text = reader.string(value);
    if (isValkey) expiry = readValkeyExpiry(reader);
    if (reader.isFailed) return length;
    if (!isExpiry(expiry)) reader.fail(BAD_EXPIRY);
    else if (!hash.set(field, text)) reader.fail(DUPLICATE_FIELD);
    else if (expiry !== NO_EXPIRY) hash.setExpiry(field, expiry);
  }
  return length;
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
export type ExpiringListpack = 'no expiries' | 'sorted' | 'not sorted' | 'invalid';

/** Checks the expiries in a listpack whose other parts are checked. */
export function checkExpiries(bytes: Bytes): ExpiringListpack {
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
export function withoutExpiries(bytes: Bytes): Bytes {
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
export function addFields(hash: Hash, bytes: Bytes, step: number): boolean {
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
