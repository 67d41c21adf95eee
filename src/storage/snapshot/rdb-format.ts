/**
 * RdbFormat: writes a snapshot as an RDB file (see rdb/format.ts for its parts):
 *
 *   header | auxiliary fields | function libraries
 *   for each database: its number and sizes; for each key: expiry, usage, type, key, value
 *   end marker | CRC-64 of everything before it (added by the packer: see packers.ts)
 *
 * Strings above 64 KiB are not compressed, because this would take longer than a slice of a walk may. A
 * database may be selected more than once, because keys that change are written early.
 */
import { Bytes, Output } from '../../base';
import type { Collection } from '../collection';
import type { Database } from '../database';
import { Int64 } from '../int64';
import type { JobThreads } from '../jobs/job';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { ENCODING_ROOT } from '../memory/record-kinds';
import { NO_EXPIRY } from '../memory/records';
import { ValueEncoder } from '../rdb/encode';
import {
  OPCODE_AUX,
  OPCODE_DATABASE,
  OPCODE_END,
  OPCODE_EXPIRY_MS,
  OPCODE_FREQUENCY,
  OPCODE_FUNCTION,
  OPCODE_IDLE,
  OPCODE_RESIZE,
  RDB_VERSION,
} from '../rdb/format';
import { MODULE_END, writeModuleId } from '../rdb/modules';
import { headerOf, versionWithFieldExpiries } from '../rdb/versions';
import { RdbWriter } from '../rdb/writer';
import { PartFormat, type LargeValue, type SnapshotFormat } from './format';

export interface RdbFormatOptions {
  /** Whether strings are compressed (`rdbcompression`). */
  readonly compresses: boolean;
  /** The RDB version to write. If fields of hashes have expiries, the file gets the version that has them. */
  readonly version: number;
  /** Whether the version stays as it is if streams ask for a newer one. Their idempotent producers are then left out. */
  readonly isVersionFixed?: boolean;
  /** Auxiliary fields, which describe the file: names and values. */
  readonly aux: readonly (readonly [name: string, value: string])[];
  /** The code of the function libraries. */
  readonly functions: readonly Uint8Array[];
  /** @internal */
  readonly threads?: JobThreads | undefined;
}

export class RdbFormat extends PartFormat implements SnapshotFormat {
  /** @internal The version in the header, after `begin`. */
  fileVersion = 0;
  private readonly encoder: ValueEncoder;
  private readonly writer: RdbWriter;
  private readonly expiry = new Int64();
  private readonly key = new Bytes();

  constructor(
    private readonly keyspace: Keyspace,
    private readonly options: RdbFormatOptions,
  ) {
    super();
    this.encoder = new ValueEncoder(keyspace);
    this.writer = new RdbWriter(new Output());
    this.writer.compresses = options.compresses;
    this.writer.isExact = false;
    this.writer.version = options.version;
  }

  /** @internal */
  setCompressing(compresses: boolean): void {
    this.writer.compresses = compresses;
  }

  begin(out: Output): void {
    const writer = this.over(out);
    const { aux, functions } = this.options;
    if (this.options.isVersionFixed !== true)
      writer.version = Math.max(writer.version, this.keyspace.streams.rdbVersion);
    const version = this.keyspace.hasFieldExpiries ? versionWithFieldExpiries(writer.version) : writer.version;
    this.fileVersion = version;
    writer.raw(Bytes.of(headerOf(version)));
    for (const [name, value] of aux) {
      writer.byte(OPCODE_AUX);
      writer.string(Bytes.of(name));
      writer.string(Bytes.of(value));
    }
    // Older versions refuse a file with function libraries.
    for (const library of version < RDB_VERSION ? [] : functions) {
      writer.byte(OPCODE_FUNCTION);
      writer.stringAt(library, 0, library.length);
    }
  }

  database(out: Output, index: number, sizes: { readonly keys: number; readonly expiring: number } | null): void {
    const writer = this.over(out);
    writer.byte(OPCODE_DATABASE);
    writer.length(index);
    if (sizes === null) return;
    writer.byte(OPCODE_RESIZE);
    writer.length(sizes.keys);
    writer.length(sizes.expiring);
  }

  whole(out: Output, database: Database, record: Address): void {
    const writer = this.over(out);
    const { records } = this.keyspace;
    const key = records.key(record, this.key);
    const type = this.encoder.typeOf(record, writer.version);
    this.head(type, key, records.expiry(record), records.access(record));
    this.encoder.encode(database, record, writer, type);
  }

  open(out: Output, value: LargeValue): void {
    const writer = this.over(out);
    const { parts, rdb } = this.keyspace.types.all[value.type];
    const form = rdb.formFor(ENCODING_ROOT, writer.version, (value.soonestFieldExpiry ?? Infinity) !== Infinity);
    this.head(form, value.key, value.expiryAtMs, value.access);
    if (rdb.module !== null) writeModuleId(writer, rdb.module);
    parts!.encodeHead(writer, value);
  }

  part(out: Output, value: LargeValue, name: Bytes, text: Bytes, number: number): void {
    this.keyspace.types.all[value.type].parts!.encode(this.over(out), value, name, text, number);
  }

  streamRest(out: Output, value: LargeValue, stream: Collection): void {
    this.keyspace.types.all[value.type].parts!.rest!.encode(stream, this.over(out), value);
  }

  close(out: Output, value: LargeValue): void {
    if (this.keyspace.types.all[value.type].rdb.module !== null) this.over(out).length(MODULE_END);
  }

  end(out: Output): void {
    this.over(out).byte(OPCODE_END);
  }

  private over(out: Output): RdbWriter {
    this.writer.out = out;
    return this.writer;
  }

  /** Writes everything that precedes a value. */
  private head(type: number, key: Bytes, expiryAtMs: number, access: number): void {
    const { writer, expiry } = this;
    const { eviction } = this.keyspace;
    if (expiryAtMs !== NO_EXPIRY) {
      writer.byte(OPCODE_EXPIRY_MS);
      writer.int64(expiry.setClamped(expiryAtMs));
    }
    if (eviction.countsUses) {
      writer.byte(OPCODE_FREQUENCY);
      writer.byte(eviction.frequency(access));
    } else if (eviction.timesUses) {
      writer.byte(OPCODE_IDLE);
      writer.length(this.keyspace.secondsSince(access));
    }
    writer.byte(type);
    writer.string(key);
  }
}
