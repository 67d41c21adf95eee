/**
 * Dumps: converts values to DUMP payloads and back, for DUMP, RESTORE and DEBUG OBJECT.
 *
 *   if (!dumps.open(payload)) …             the version or CRC is wrong
 *   try {
 *     if (!dumps.restore()) …               the content is invalid; nothing has changed
 *     dumps.moveTo(database, key);
 *   } finally {
 *     dumps.discard();
 *   }
 */
import { Bytes, Output } from '../../base';
import type { Address } from '../arena';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { ValueDecoder } from './decode';
import { ValueEncoder } from './encode';
import { RDB_VERSION, RDB_VERSION_VALKEY } from './format';
import { openPayload, payloadVersion, sealPayload, sealPayloadInto } from './payload';
import { RdbReader } from './reader';
import { typeIn } from './versions';
import { RdbWriter } from './writer';

/** Empty between calls. All instances share it, because it keeps a chunk of the pool. */
const out = new Output();

export class Dumps {
  private readonly writer = new RdbWriter(out);
  private readonly reader = new RdbReader();
  private readonly encoder: ValueEncoder;
  private readonly decoder: ValueDecoder;
  private readonly body = new Bytes();
  private bodyVersion = 0;

  constructor(keyspace: Keyspace) {
    this.encoder = new ValueEncoder(keyspace);
    this.decoder = new ValueDecoder(keyspace);
  }

  /**
   * The payload of a record of `database`, in a new buffer. O(N). It has RDB version 10, or 9 or 80 on request, unless
   * only a newer version has the value.
   */
  dump(database: Database, record: Address, compresses: boolean, version = RDB_VERSION): Uint8Array {
    const written = writtenVersion(version);
    return sealPayload(out, this.encode(database, record, compresses, written), written);
  }

  /** Like `dump`, but appends the payload to `to` as a bulk string. */
  dumpInto(to: Output, database: Database, record: Address, compresses: boolean, version: number): void {
    const written = writtenVersion(version);
    sealPayloadInto(to, out, this.encode(database, record, compresses, written), written);
  }

  /** Writes the type and the value of a record to `out`. Returns the type. */
  private encode(database: Database, record: Address, compresses: boolean, version: number): number {
    const { writer } = this;
    writer.compresses = compresses;
    writer.version = version;
    const type = this.encoder.typeOf(record, version);
    writer.byte(type);
    this.encoder.encode(database, record, writer, type);
    writer.version = RDB_VERSION;
    return type;
  }

  /** The length of a record's value in a payload or RDB file, without its type. O(N). */
  valueBytes(database: Database, record: Address, compresses: boolean): number {
    this.writer.compresses = compresses;
    this.encoder.encode(database, record, this.writer);
    const { length } = out;
    out.clear();
    return length;
  }

  /**
   * Opens a payload, which must stay unchanged until `moveTo`. Returns false if its version is too new or
   * its CRC is wrong.
   */
  open(payload: Bytes): boolean {
    this.bodyVersion = payloadVersion(payload);
    return openPayload(payload, this.body);
  }

  /**
   * Creates a draft from the payload. Returns false if the value is invalid or has strings longer than
   * `stringBytesMax`.
   */
  restore(stringBytesMax: number): boolean {
    const { reader, decoder } = this;
    reader.stringBytesMax = stringBytesMax;
    const type = typeIn(this.bodyVersion, reader.over(this.body).byte());
    return decoder.decode(type, reader) && reader.left === 0;
  }

  /** Moves the draft to `key` of a database and replaces any existing value. Returns the record of the key. */
  moveTo(database: Database, key: Bytes, expiryAtMs: number): Address {
    this.store(database, key, expiryAtMs);
    return database.peek(key);
  }

  /** The same without a lookup of the record. */
  store(database: Database, key: Bytes, expiryAtMs: number): void {
    this.decoder.moveTo(database, key, expiryAtMs);
  }

  /** Deletes the draft, if there is one that was not moved. */
  discard(): void {
    this.decoder.discard();
  }
}

/** The version of payloads if `wanted` is requested. */
function writtenVersion(wanted: number): number {
  return wanted === RDB_VERSION_VALKEY ? wanted : Math.min(wanted, RDB_VERSION);
}
