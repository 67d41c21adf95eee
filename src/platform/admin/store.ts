/**
 * Store: the durable state of cache-admin, as tables of immutable JSON values.
 *
 * All values are in memory. The file `state.log` begins with its format, and then has a record for each commit. A commit
 * is atomic, and durable when it returns. The file is rewritten when most of it is outdated.
 *
 * Format 2 has the same lines as format 1. But an admin of format 1 would overlook the certificates and users of a cluster,
 * and configure its nodes without them. So an older file is marked when it is opened, and such an admin then refuses it.
 */
import { join } from 'node:path';
import { CacheError, MIB, type Files } from '../../base';
import { RecordLog } from './record-log';

/** A value of null deletes the key. */
export type Change = readonly [table: string, key: string, value: unknown];

export const STATE_FORMAT = 2;
const REWRITE_BYTES_MIN = 4 * MIB;

/** Names a table, and gives its values a type. */
export class Table<Value> {
  constructor(readonly name: string) {}

  put(key: string, value: Value): Change {
    return [this.name, key, value];
  }

  delete(key: string): Change {
    return [this.name, key, null];
  }
}

export class Store {
  private readonly tables = new Map<string, Map<string, unknown>>();
  private readonly log: RecordLog<{ format: number } | readonly Change[]>;
  private readonly listeners: ((changes: readonly Change[]) => void)[] = [];
  private readonly extenders: ((changes: readonly Change[]) => Change[])[] = [];
  private rewriteAtBytes = REWRITE_BYTES_MIN;

  /** @param onFailure a write has failed; the process must end. @throws CacheError BAD_LOG, FILE_FAILED */
  constructor(files: Files, directory: string, onFailure: (error: Error) => void) {
    const path = join(directory, 'state.log');
    let format = 0;
    this.log = new RecordLog(
      files,
      path,
      (record) => {
        if ('format' in record) ({ format } = record);
        else this.apply(record);
        if (format > STATE_FORMAT)
          throw new CacheError('BAD_LOG', `'${path}' has format ${format}, and needs a newer cache-admin`);
      },
      onFailure,
    );
    if (format < STATE_FORMAT) this.log.append({ format: STATE_FORMAT });
  }

  get bytes(): number {
    return this.log.size;
  }

  get<Value>(table: Table<Value>, key: string): Value | undefined {
    return this.tables.get(table.name)?.get(key) as Value | undefined;
  }

  /** Returns the values in the order in which their keys were first put. */
  all<Value>(table: Table<Value>): Value[] {
    return [...(this.tables.get(table.name)?.values() ?? [])] as Value[];
  }

  /** All values of all tables. */
  rows(): Change[] {
    return [...this.tables].flatMap(([name, rows]) => [...rows].map((row): Change => [name, ...row]));
  }

  /** The function sees each commit before it is applied, and returns further changes that become part of it. */
  extendCommits(extender: (changes: readonly Change[]) => Change[]): void {
    this.extenders.push(extender);
  }

  onCommit(listener: (changes: readonly Change[]) => void): void {
    this.listeners.push(listener);
  }

  commit(...given: readonly Change[]): void {
    if (given.length === 0) return;
    const changes = [...given, ...this.extenders.flatMap((extend) => extend(given))];
    this.log.append(changes);
    this.apply(changes);
    for (const listener of this.listeners) listener(changes);
    if (this.log.size < this.rewriteAtBytes) return;
    const records = this.rows().map((row) => [row]);
    // The format is last too: a damaged last line is cut off, and must not be a value.
    this.log.rewrite([{ format: STATE_FORMAT }, ...records, { format: STATE_FORMAT }]);
    this.rewriteAtBytes = Math.max(REWRITE_BYTES_MIN, 2 * this.log.size);
  }

  close(): void {
    this.log.close();
  }

  private apply(changes: readonly Change[]): void {
    for (const [name, key, value] of changes) {
      const rows = this.tables.getOrInsertComputed(name, () => new Map());
      if (value === null) rows.delete(key);
      else rows.set(key, value);
    }
  }
}
