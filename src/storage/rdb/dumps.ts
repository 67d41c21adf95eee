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
import { Bytes, Output, requireScratch } from '../../base';
import { memoryUsage } from '../memory-usage';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { AREA_BYTES, DUMP_AT, RESTORE_AT, stage, workspace } from '../memory/wasm/workspace';
import { ValueDecoder } from './decode';
import { ValueEncoder } from './encode';
import { RDB_VERSION, RDB_VERSION_MAX, RDB_VERSION_VALKEY } from './format';
import { openPayload, payloadVersion, sealPayload, sealPayloadInto } from './payload';
import { RdbReader } from './reader';
import { typeIn } from './versions';
import { RdbWriter } from './writer';

/** Empty between calls. All instances share it, because it keeps a chunk of the pool. */
const out = new Output();
/** Writes into the workspace. Its buffer is never flushed or released. */
const workspaceOut = new Output();
/** A record of this size has a payload that fits into the workspace: no form of a packed value is eight times as long. */
const SMALL_RECORD_BYTES = AREA_BYTES / 8;
const SAMPLES = 16;

export class Dumps {
  private readonly writer = new RdbWriter(out);
  private readonly reader = new RdbReader();
  private readonly encoder: ValueEncoder;
  private readonly decoder: ValueDecoder;
  private readonly body = new Bytes();
  private bodyVersion = 0;

  constructor(private readonly keyspace: Keyspace) {
    this.encoder = new ValueEncoder(keyspace);
    this.decoder = new ValueDecoder(keyspace);
  }

  /**
   * The payload of a record of `database`, in a new buffer. O(N). It has RDB version 10, or 9 or 80 on request, unless
   * only a newer version has the value. What a value can do without is left out if it needs more than `versionMax`.
   */
  dump(
    database: Database,
    record: Address,
    compresses: boolean,
    version = RDB_VERSION,
    versionMax = RDB_VERSION_MAX,
  ): Uint8Array {
    const written = this.versionOf(database, record, version, versionMax);
    return sealPayload(out, this.encode(out, database, record, compresses, written), written);
  }

  /** Like `dump`, but appends the payload to `to` as a bulk string. */
  dumpInto(to: Output, database: Database, record: Address, compresses: boolean, version: number): void {
    const { records } = this.keyspace;
    const isSmall = records.root(record) === 0 && records.sizeOf(record) <= SMALL_RECORD_BYTES;
    if (!isSmall) this.requireRoom(database, record);
    const target = isSmall ? outputInWorkspace() : out;
    const start = target.position;
    const written = this.versionOf(database, record, version, RDB_VERSION_MAX);
    sealPayloadInto(to, target, start, this.encode(target, database, record, compresses, written), written);
  }

  /** @internal A long payload exists in chunks, in one piece, and in the output of its receiver. */
  requireRoom(database: Database, record: Address): void {
    requireScratch(3 * memoryUsage({ keyspace: this.keyspace }, database, record, SAMPLES));
  }

  private versionOf(database: Database, record: Address, wanted: number, max: number): number {
    const { types } = this.keyspace;
    const version = writtenVersion(wanted);
    return types.of(record).rdb.versionFor?.(types.open(database, record), version, max) ?? version;
  }

  /** Writes the type and the value of a record to `to`. Returns the type. */
  private encode(to: Output, database: Database, record: Address, compresses: boolean, version: number): number {
    const { writer } = this;
    writer.out = to;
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
    this.requireRoom(database, record);
    this.encode(out, database, record, compresses, this.versionOf(database, record, RDB_VERSION, RDB_VERSION_MAX));
    const { length } = out;
    out.clear();
    return length - 1;
  }

  /**
   * Opens a payload, which must stay unchanged until `moveTo`. Returns false if its version is foreign or
   * its CRC is wrong.
   */
  open(payload: Bytes): boolean {
    this.bodyVersion = payloadVersion(payload);
    return openPayload(payload, this.body);
  }

  /** Like `open`, but faster. Until `discard`, no other payload of this thread may be opened in this way. */
  openExclusively(payload: Bytes): boolean {
    const { buffer, start, end, length } = payload;
    if (length > AREA_BYTES) return this.open(payload);
    const at = stage(buffer, start, end, RESTORE_AT);
    return this.open(this.body.set(workspace().bytes, at, at + length));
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

function outputInWorkspace(): Output {
  workspaceOut.buffer = workspace().bytes;
  workspaceOut.position = DUMP_AT;
  return workspaceOut;
}

/** The version of payloads if `wanted` is requested. */
function writtenVersion(wanted: number): number {
  return wanted === RDB_VERSION_VALKEY ? wanted : Math.min(wanted, RDB_VERSION);
}
