/**
 * Differences: compares the keys of a restore with those of its target, and makes a change for each that differs.
 */
import { asBuffer, Bytes, KIB, MIB } from '../../base';
import {
  Dumps,
  memoryUsage,
  NO_EXPIRY,
  scan,
  TYPE_HASH,
  TYPE_STRING,
  type Database,
  type ExpiringFields,
  type Keyspace,
} from '../../storage';
import { ONLY_EXPIRY, Tally, type Batch, type Change } from './changes';
import { MISSING, PresentKeys, type Present } from './present-keys';
import type { Sender } from './sender';

export interface DifferenceOptions {
  /** Whether keys that exist are left alone, and counted as the same. */
  readonly onlyMissing?: boolean | undefined;
  /** Whether keys only lose an expiry that is sooner than it was. Their values stay, and missing ones do not return. */
  readonly onlyExpiry?: boolean | undefined;
  /** Whether a present value that is too large to be compared is replaced all the same. */
  readonly isForced?: boolean | undefined;
  /** Whether the target is taken to have no keys, so that it is not asked. */
  readonly isEmpty?: boolean;
  /** Is told what each change adds to the memory, and what it frees. */
  readonly measure?: (database: number, key: Buffer, bytes: number, replacedBytes: number) => void;
}

/** With the memory that the value takes. */
export interface SizedChange extends Change {
  readonly growsBy: number;
}

export interface SizedBatch extends Batch {
  readonly changes: readonly SizedChange[];
}

const KEYS_AT_ONCE = 1000;
const BATCH_BYTES = 512 * KIB;
const MEASURED_ELEMENTS = 256;
/** A smaller value goes as one RESTORE, which is much cheaper than a command for each element. */
const LARGE = { bytes: MIB, elements: 8192 };
/** The payload of a string is the same in all versions, and Redis 5 reads this one. */
const STRING_VERSION = 9;
const NO_PAYLOAD = Buffer.alloc(0);

export class Differences {
  /** Keys that are missing now, that have another value or expiry, that the restore lacks, that are equal, and that cannot be read. */
  readonly tallies = {
    return: new Tally(),
    change: new Tally(),
    go: new Tally(),
    same: new Tally(),
    unread: new Tally(),
  };
  private readonly present: PresentKeys;
  private readonly isFilled = new Map<number, boolean>();

  constructor(
    private readonly sender: Sender,
    private readonly options: DifferenceOptions,
  ) {
    this.present = new PresentKeys(sender);
  }

  /** Keys and fields that have expired are left out, and may be removed from the keyspace. */
  async *of(keyspace: Keyspace): AsyncIterable<SizedBatch> {
    const name = new Bytes();
    const dumps = new Dumps(keyspace);
    for (const database of keyspace.usedDatabases()) {
      let cursor = 0;
      do {
        const keys: Buffer[] = [];
        keyspace.setTime(this.sender.world.clock.wallMs());
        cursor = scan(database, cursor, KEYS_AT_ONCE, (record) => {
          keys.push(asBuffer(keyspace.records.key(record, name).copy()));
        });
        const changes: SizedChange[] = [];
        await this.visit(database.index, keys, (i, present) => {
          const change = this.changeOf(keyspace, dumps, database, keys[i], present);
          if (change !== null) changes.push(change);
        });
        yield* batchesOf(database.index, changes);
      } while (cursor !== 0);
    }
  }

  /** The changes that delete these keys. */
  async *deletionsOf(database: number, keys: readonly Buffer[]): AsyncIterable<SizedBatch> {
    const changes: SizedChange[] = [];
    await this.present.visit(database, keys, (i, present) => {
      const key = keys[i];
      const found = present.bytes === 0 ? null : this.foundOf(database, key, present);
      if (found === null) return;
      this.tallies.go.add(database, key);
      this.options.measure?.(database, key, 0, present.bytes);
      changes.push({ key, payload: NO_PAYLOAD, expiryMs: 0, isLarge: false, found, growsBy: -present.bytes });
    });
    yield* batchesOf(database, changes);
  }

  private async visit(database: number, keys: readonly Buffer[], visit: (i: number, present: Present) => void) {
    const { isFilled, options, present, sender } = this;
    if (keys.length === 0) return;
    // This also finds a database that the target lacks.
    if (!isFilled.has(database)) isFilled.set(database, (await sender.command(database, 'DBSIZE')) !== 0);
    if (options.isEmpty === true || !isFilled.get(database)) return keys.forEach((_, i) => visit(i, MISSING));
    if (options.onlyMissing !== true) return present.visit(database, keys, visit);
    for (const [i, bytes] of (await present.sizesOf(database, keys)).entries()) visit(i, { ...MISSING, bytes });
  }

  private changeOf(keyspace: Keyspace, dumps: Dumps, database: Database, key: Buffer, present: Present) {
    const { options, tallies } = this;
    const { index } = database;
    const record = unexpiredRecord(keyspace, database, new Bytes(key));
    if (record === 0) return null;
    const same = (): null => (tallies.same.add(index, key), null);
    if (present.bytes > 0 && options.onlyMissing === true) return same();
    const { records, types } = keyspace;
    const expiryMs = records.expiry(record) === NO_EXPIRY ? 0 : records.expiry(record);
    if (options.onlyExpiry === true) {
      if (present.expiry <= 0 || present.expiry >= (expiryMs || Infinity)) return same();
      tallies.change.add(index, key);
      return { key, payload: ONLY_EXPIRY, expiryMs, isLarge: false, found: 'any' as const, growsBy: 0 };
    }
    const isString = records.type(record) === TYPE_STRING;
    const bytes = memoryUsage({ keyspace }, database, record, MEASURED_ELEMENTS);
    const isLarge = bytes > LARGE.bytes || (!isString && types.open(database, record).length > LARGE.elements);
    // A server compresses its payloads, and those with the same bytes need not be decoded.
    const compresses = present.payload !== null && !isLarge;
    const payload = asBuffer(dumps.dump(database, record, compresses, isString ? STRING_VERSION : undefined));
    if (this.present.isDone(present, { payload, expiryMs })) return same();
    const found = present.bytes === 0 ? null : this.foundOf(index, key, present);
    if (found === null && present.bytes > 0) return null;
    tallies[found === null ? 'return' : 'change'].add(index, key);
    options.measure?.(index, key, bytes, present.bytes);
    return { key, payload, expiryMs, isLarge, found, growsBy: bytes - present.bytes };
  }

  /** Returns null if the key must stay, because a later write to it could not be noticed. */
  private foundOf(database: number, key: Buffer, { expiry, payload }: Present): Change['found'] {
    if (payload !== null) return this.present.fingerprintOf(payload, expiry);
    if (this.options.isForced === true) return 'any';
    this.tallies.unread.add(database, key);
    return null;
  }
}

/** Returns 0 for a hash whose fields have all expired. Its RESTORE would only delete the present key. */
export function unexpiredRecord(keyspace: Keyspace, database: Database, key: Bytes): number {
  const record = database.peek(key);
  if (record === 0 || keyspace.records.type(record) !== TYPE_HASH) return record;
  if (keyspace.soonestFieldExpiry(record) >= keyspace.nowMs) return record;
  const fields = keyspace.types.all[TYPE_HASH].cursor(keyspace, 'live') as ExpiringFields;
  fields.open(database, key, record);
  fields.removeExpired(() => false);
  return database.peek(key);
}

function* batchesOf(database: number, all: readonly SizedChange[]): Iterable<SizedBatch> {
  let [first, bytes] = [0, 0];
  for (const [i, { payload }] of all.entries()) {
    bytes += payload.length;
    if (bytes < BATCH_BYTES && i < all.length - 1) continue;
    yield { database, changes: all.slice(first, i + 1) };
    [first, bytes] = [i + 1, 0];
  }
}
