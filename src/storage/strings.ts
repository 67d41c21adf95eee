/**
 * Strings: values that are bytes.
 *
 * OBJECT ENCODING returns the same names as in Redis: "int" if the string was stored as a whole and is the text of
 * an int64; "embstr" if it was stored as a whole and has at most 44 bytes; "raw" for all others, and for every
 * string that was changed in place. The bytes are stored in the same way for all three.
 */
import { Bytes, copyBytes, integerLength, isInt64, writeInteger, ZEROED_BYTES_MIN } from '../base';
import type { Address } from './memory/arena';
import type { Database } from './database';
import type { Keyspace } from './keyspace';
import { ENCODING_EMBSTR, ENCODING_INT, ENCODING_RAW, TYPE_STRING } from './memory/record-kinds';
import { NO_EXPIRY } from './memory/records';

/** As the expiry of a write: keeps the expiry of the key. */
export const KEEP_EXPIRY = -1;

/** Maximum length of an "embstr": in Redis, it fits into 64 bytes together with its header. */
const EMBSTR_LENGTH_MAX = 44;

/** Writes string values. To read one, pass its record to `keyspace.records.value`. */
export class Strings {
  private readonly value = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  /** Stores a string, whatever the key contained before. `expiryAtMs` may be `NO_EXPIRY` or `KEEP_EXPIRY`. */
  set(database: Database, key: Bytes, value: Bytes, expiryAtMs: number): void {
    const old = database.peek(key);
    const encoding = encodingOf(value);
    const length = value.end - value.start;
    let record: Address;
    if (old === 0) {
      record = database.putMissing(key, TYPE_STRING, encoding, length, Math.max(expiryAtMs, NO_EXPIRY));
    } else {
      const expiry = expiryAtMs === KEEP_EXPIRY ? this.keyspace.records.expiry(old) : expiryAtMs;
      record = database.putFound(old, TYPE_STRING, encoding, length, expiry, false);
    }
    const to = this.keyspace.records.stored(record, this.value);
    copyBytes(value.buffer, value.start, value.end, to.buffer, to.start);
  }

  /**
   * Creates the record of a string that is not in a database yet (see `Database.insertMade`). `expiryAtMs` may be
   * `NO_EXPIRY`.
   */
  make(key: Bytes, value: Bytes, expiryAtMs: number): Address {
    const { records } = this.keyspace;
    const length = value.end - value.start;
    const record = records.create(key, TYPE_STRING, encodingOf(value), length, expiryAtMs, this.keyspace.newStamp());
    const to = records.stored(record, this.value);
    copyBytes(value.buffer, value.start, value.end, to.buffer, to.start);
    return record;
  }

  /**
   * Stores the text of a safe integer under a key that was just looked up. `record` is the result of the lookup (0
   * if the key does not exist). The key keeps its expiry.
   */
  setInteger(database: Database, key: Bytes, record: Address, value: number): void {
    const to = this.replace(database, key, record, ENCODING_INT, integerLength(value));
    writeInteger(to.buffer, to.start, value);
  }

  /**
   * Like `setInteger`, for text that never counts as "int", even if it is an integer. For the result of INCRBYFLOAT.
   */
  setText(database: Database, key: Bytes, record: Address, text: Bytes): void {
    const encoding = text.length > EMBSTR_LENGTH_MAX ? ENCODING_RAW : ENCODING_EMBSTR;
    const to = this.replace(database, key, record, encoding, text.length);
    copyBytes(text.buffer, text.start, text.end, to.buffer, to.start);
  }

  /** Like `setInteger`, for bytes that always count as "raw", however few. For results of changes to other strings. */
  setRaw(database: Database, key: Bytes, record: Address, bytes: Bytes): void {
    const to = this.replace(database, key, record, ENCODING_RAW, bytes.length);
    copyBytes(bytes.buffer, bytes.start, bytes.end, to.buffer, to.start);
  }

  private replace(database: Database, key: Bytes, record: Address, encoding: number, length: number): Bytes {
    const { records } = this.keyspace;
    const placed =
      record === 0
        ? database.putMissing(key, TYPE_STRING, encoding, length, NO_EXPIRY)
        : database.putFound(record, TYPE_STRING, encoding, length, records.expiry(record), false);
    return records.stored(placed, this.value);
  }

  /** Appends to the string of a record that was just found. Returns the new length in bytes. */
  append(database: Database, record: Address, tail: Bytes): number {
    const length = this.keyspace.records.valueLength(record);
    this.writeRange(database, record, length, tail);
    return length + tail.length;
  }

  /**
   * Overwrites the string of a record that was just found, starting at byte `offset`. Enlarges the string if
   * necessary and fills a gap with zeros. Returns the new length in bytes.
   */
  writeRange(database: Database, record: Address, offset: number, bytes: Bytes): number {
    const { records } = this.keyspace;
    const oldLength = records.valueLength(record);
    const length = Math.max(oldLength, offset + bytes.length);
    const value = this.resize(database, record, length, offset, offset + bytes.length);
    if (offset > oldLength) value.buffer.fill(0, value.start + oldLength, value.start + offset);
    copyBytes(bytes.buffer, bytes.start, bytes.end, value.buffer, value.start + offset);
    return length;
  }

  /**
   * Stores `offset` zeros followed by these bytes, under a key that was just looked up and not found. Returns the
   * length.
   */
  putPadded(database: Database, key: Bytes, offset: number, bytes: Bytes): number {
    const value = this.replace(database, key, 0, ENCODING_RAW, offset + bytes.length);
    // A move begins a long string with its end. Touching all its pages at once would stop the clients.
    if (offset < ZEROED_BYTES_MIN) value.buffer.fill(0, value.start, value.start + offset);
    copyBytes(bytes.buffer, bytes.start, bytes.end, value.buffer, value.start + offset);
    return offset + bytes.length;
  }

  /**
   * Enlarges a string to at least `length` bytes, filled with zeros, and returns its bytes. The caller may change
   * them until the next write. The string counts as "raw" from now on. `record` is the result of the lookup of the
   * key (0 if it does not exist). The key keeps its expiry. If the string is already long enough, nothing has
   * changed yet: a caller that changes it must call `database.changing` first. The bytes before
   * `changedFrom` must stay as they are. A compressed string gets another record.
   */
  stretch(database: Database, key: Bytes, record: Address, length: number, changedFrom = 0): Bytes {
    const { records } = this.keyspace;
    if (record === 0) {
      const made = this.replace(database, key, 0, ENCODING_RAW, length);
      made.buffer.fill(0, made.start, made.end);
      return made;
    }
    record = this.keyspace.compression.editable(database, record);
    const oldLength = records.value(record, this.value).length;
    if (length <= oldLength) {
      if (!records.hasForms(record)) records.setEncoding(record, ENCODING_RAW);
      return this.value;
    }
    const value = this.resize(database, record, length, changedFrom, Infinity);
    value.buffer.fill(0, value.start + oldLength, value.end);
    return value;
  }

  /** Keeps the bytes and the expiry of a string, of which the caller will change the bytes from `start` to `end`. */
  private resize(database: Database, record: Address, length: number, start: number, end: number): Bytes {
    const { records } = this.keyspace;
    const expiryAtMs = records.expiry(record);
    const grown = database.putFound(record, TYPE_STRING, ENCODING_RAW, length, expiryAtMs, true, start, end);
    return records.stored(grown, this.value);
  }
}

function encodingOf(value: Bytes): number {
  const length = value.end - value.start;
  if (length > EMBSTR_LENGTH_MAX) return ENCODING_RAW;
  const first = value.buffer[value.start];
  // Most values are not numbers, and the first byte shows it.
  if ((first === 45 || (first >= 48 && first <= 57)) && isInt64(value.buffer, value.start, value.end)) {
    return ENCODING_INT;
  }
  return ENCODING_EMBSTR;
}
