/**
 * Store: the durable state of cache-admin, as tables of immutable JSON values.
 *
 * All values are in memory. The file `state.log` begins with its format, and then has a record for each commit. A commit
 * is atomic, and durable when it returns. The file is rewritten when most of it is outdated.
 */
import { join } from 'node:path';
import { CacheError, MIB, type Files } from '../base';
import { RecordLog } from './record-log';

/** A value of null deletes the key. */
export type Change = readonly [table: string, key: string, value: unknown];

const FORMAT = 1;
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
  private rewriteAtBytes = REWRITE_BYTES_MIN;

  /** @param onFailure a write has failed; the process must end. @throws CacheError BAD_LOG, FILE_FAILED */
  constructor(files: Files, directory: string, onFailure: (error: Error) => void) {
    const path = join(directory, 'state.log');
    this.log = new RecordLog(
      files,
      path,
      (record) => {
        if (!('format' in record)) this.apply(record);
        else if (record.format !== FORMAT)
          throw new CacheError('BAD_LOG', `'${path}' has format ${record.format}, and needs a newer cache-admin`);
      },
      onFailure,
    );
    if (this.log.size === 0) this.log.append({ format: FORMAT });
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

  onCommit(listener: (changes: readonly Change[]) => void): void {
    this.listeners.push(listener);
  }

  commit(...changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.log.append(changes);
    this.apply(changes);
    for (const listener of this.listeners) listener(changes);
    if (this.log.size < this.rewriteAtBytes) return;
    const records = [...this.tables].flatMap(([name, rows]) => [...rows].map((row): Change[] => [[name, ...row]]));
    // The format is last too: a damaged last line is cut off, and must not be a value.
    this.log.rewrite([{ format: FORMAT }, ...records, { format: FORMAT }]);
    this.rewriteAtBytes = Math.max(REWRITE_BYTES_MIN, 2 * this.log.size);
  }

  close(): void {
    this.log.close();
  }

  private apply(changes: readonly Change[]): void {
    for (const [name, key, value] of changes) {
      const rows = this.tables.get(name) ?? new Map<string, unknown>();
      this.tables.set(name, rows);
      if (value === null) rows.delete(key);
      else rows.set(key, value);
    }
  }
}
