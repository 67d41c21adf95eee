/**
 * CommandFormat: writes a snapshot as the RESP commands that recreate it. This is the base of an append-only
 * file if `aof-use-rdb-preamble` is no.
 *
 * The commands are those of Redis, except for the groups of streams. The type of a value writes them, and PEXPIREAT
 * follows for a key that has an expiry. Each part of a large value is a command of its own,
 * because the parts come in any order.
 */
import { Bytes, type Output } from '../../base';
import { writeBulk, writeCommand } from '../../resp';
import type { Collection } from '../collection';
import type { Database } from '../database';
import { fixedWord } from '../journal';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { TYPE_STRING } from '../memory/record-kinds';
import { NO_EXPIRY } from '../memory/records';
import { COMPRESSED_FIELD } from '../compression/compression';
import { CHANGES_MARK, noteOf, SWEEP_MARK } from '../notes';
import { beginCommand, beginPart, writeNumber, writeSet } from './command-words';
import { PartFormat, type LargeValue, type SnapshotFormat } from './format';

const SELECT = fixedWord('SELECT');
const PEXPIREAT = fixedWord('PEXPIREAT');
const FUNCTION = fixedWord('FUNCTION');
const LOAD = fixedWord('LOAD');

export class CommandFormat extends PartFormat implements SnapshotFormat {
  readonly writesCommands = true;
  private readonly key = new Bytes();
  private readonly text = new Bytes();

  /** `functions`: the code of the function libraries. `aux`: the fields that an RDB file would have. */
  constructor(
    private readonly keyspace: Keyspace,
    private readonly functions: readonly Uint8Array[],
    private readonly aux: readonly (readonly [string, string])[] = [],
  ) {
    super();
  }

  begin(out: Output): void {
    for (const [name, text] of this.aux)
      if ([SWEEP_MARK, CHANGES_MARK, COMPRESSED_FIELD].includes(name)) writeCommand(out, noteOf(name, text));
    for (const library of this.functions) {
      beginCommand(out, 3, FUNCTION);
      out.constant(LOAD);
      writeBulk(out, library, 0, library.length);
    }
  }

  database(out: Output, index: number): void {
    beginCommand(out, 2, SELECT);
    writeNumber(out, index);
  }

  whole(out: Output, database: Database, record: Address): void {
    const { records, types } = this.keyspace;
    const key = records.key(record, this.key);
    if (records.type(record) === TYPE_STRING) writeSet(out, key, records.value(record, this.text));
    else types.of(record).writeCommands(types.open(database, record), out, this.keyspace);
    writeExpiry(out, key, records.expiry(record));
  }

  open(_out: Output, _value: LargeValue): void {}

  part(out: Output, value: LargeValue, name: Bytes, text: Bytes, number: number): void {
    this.keyspace.types.all[value.type].parts!.writeCommands(out, value.key, name, text, number, this.keyspace);
  }

  streamHead(out: Output, value: LargeValue, stream: Collection): void {
    this.keyspace.types.all[value.type].parts!.rest!.writeHead?.(stream, out, value.key, this.keyspace, value);
  }

  streamRest(out: Output, value: LargeValue, stream: Collection): void {
    this.keyspace.types.all[value.type].parts!.rest!.writeCommands(stream, out, value.key, this.keyspace);
  }

  close(out: Output, value: LargeValue): void {
    writeExpiry(out, value.key, value.expiryAtMs);
  }

  end(_out: Output): void {}
}

function writeExpiry(out: Output, key: Bytes, expiryAtMs: number): void {
  if (expiryAtMs === NO_EXPIRY) return;
  beginPart(out, PEXPIREAT, key, 1);
  writeNumber(out, expiryAtMs);
}
