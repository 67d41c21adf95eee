/**
 * Piece: a value that is stored in its record, a string or a packed collection, between its check and its storing.
 *
 * It only borrows the bytes that were read. So RESTORE copies such a value once, directly into the record of its key.
 */
import { Bytes, copyBytes, EMPTY_BUFFER } from '../../base';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { ENCODING_LISTPACK_EX, TYPE_STRING } from '../memory/records';
import { Strings } from '../strings';

const NO_TYPE = -1;

export class Piece {
  private type = NO_TYPE;
  private encoding = 0;
  private readonly bytes = new Bytes();
  private readonly value = new Bytes();
  private readonly strings: Strings;

  constructor(private readonly keyspace: Keyspace) {
    this.strings = new Strings(keyspace);
  }

  get exists(): boolean {
    return this.type !== NO_TYPE;
  }

  /** Borrows checked bytes. The encoding of a string is ignored, because it follows from the bytes. */
  set(type: number, encoding: number, { buffer, start, end }: Bytes): void {
    this.type = type;
    this.encoding = encoding;
    this.bytes.set(buffer, start, end);
  }

  clear(): void {
    this.type = NO_TYPE;
    this.bytes.set(EMPTY_BUFFER, 0, 0);
  }

  /** Stores the value under a key and replaces any existing value. */
  put(database: Database, key: Bytes, expiryAtMs: number): void {
    if (this.type === TYPE_STRING) this.strings.set(database, key, this.bytes, expiryAtMs);
    else this.putPacked(database, key, database.peek(key), expiryAtMs);
  }

  /** The same for a packed collection. `old` is the result of the last lookup, for `key`. Returns the new record. */
  putPacked(database: Database, key: Bytes, old: Address, expiryAtMs: number): Address {
    const { type, encoding, bytes, keyspace } = this;
    const record =
      old === 0
        ? database.putMissing(key, type, encoding, bytes.length, expiryAtMs)
        : database.putFound(old, type, encoding, bytes.length, expiryAtMs, false);
    const to = keyspace.records.value(record, this.value);
    copyBytes(bytes.buffer, bytes.start, bytes.end, to.buffer, to.start);
    if (encoding === ENCODING_LISTPACK_EX) database.noteFieldExpiry(Infinity, keyspace.soonestFieldExpiry(record));
    return record;
  }
}
