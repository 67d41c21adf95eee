/**
 * ValueEncoder: writes the values of records as RDB bytes, for DUMP, RDB files, full synchronization and
 * migration. The type of a value chooses its form. Strings and most packed collections have the same form in
 * memory as in an RDB, so they are written without a cursor.
 */
import { Bytes } from '../../base';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { TYPE_STRING } from '../memory/record-kinds';
import { RDB_STRING } from './format';
import { MODULE_END, writeModuleId } from './modules';
import type { RdbWriter } from './writer';

export class ValueEncoder {
  private readonly view = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  /** The RDB type (RDB_…) of a record's value in the given version of the format. */
  typeOf(record: Address, version: number): number {
    const { records, types } = this.keyspace;
    if (records.type(record) === TYPE_STRING) return RDB_STRING;
    const hasExpiringFields = records.hasFieldExpiries(record) && this.keyspace.soonestFieldExpiry(record) !== Infinity;
    return types.of(record).rdb.formFor(records.encoding(record), version, hasExpiringFields);
  }

  /** Writes the value of a record of `database`, without its type. The keyspace must not change during the call. */
  encode(database: Database, record: Address, writer: RdbWriter, form = this.typeOf(record, writer.version)): void {
    const { records, types } = this.keyspace;
    const stored = records.value(record, this.view);
    if (form === RDB_STRING) return writer.string(stored);
    const { rdb } = types.of(record);
    const { encoding, layout } = rdb.forms[form];
    if (layout === 'S' && encoding === records.encoding(record)) return writer.string(stored);
    if (rdb.module !== null) writeModuleId(writer, rdb.module);
    rdb.encode(types.open(database, record), writer, form, stored);
    if (rdb.module !== null) writer.length(MODULE_END);
  }
}
