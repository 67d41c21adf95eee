/**
 * ValueType: all that the engine must know to free, copy, save, load and inspect the values of one type. The types
 * themselves are in src/values. Commands do not use this table: their handlers call the cursor of their type directly.
 *
 * Every member is required, so the compiler names what a new type lacks. No code outside of a type's folder asks which
 * type a value has, except for the fast path of strings and for commands that Redis defines for certain types.
 */
import { assert, Bytes, type Output } from '../base';
import type { Collection } from './collection';
import type { Database } from './database';
import type { Digest } from './digest';
import type { Keyspace } from './keyspace';
import type { MemoryEstimates } from './memory-usage';
import type { Address } from './memory/arena';
import { TYPES_MAX } from './memory/record-kinds';
import type { ValueDecoder } from './rdb/decode';
import type { ModuleId } from './rdb/modules';
import type { RdbReader } from './rdb/reader';
import type { RdbWriter } from './rdb/writer';
import type { LargeValue } from './snapshot/format';
import type { Frozen, FrozenSource, LargeLimits } from './snapshot/frozen';

export interface ValueType<Cursor extends Collection = Collection, Name extends string = string, Event = string> {
  /** The name in the reply of TYPE, in the option of SCAN and in analyses. */
  readonly name: Name;
  /** The number in a record, which is the position in the list of types. No file contains it. */
  readonly tag: number;
  /** The keyspace events of the type's commands, and their letter in `notify-keyspace-events`. */
  readonly events: { readonly letter: string; readonly names: readonly Event[] };
  /** Whether a key can exist without elements. */
  readonly mayBeEmpty: boolean;
  /** With `visible` 'all', the cursor also finds elements that have expired but are still stored. */
  cursor(keyspace: Keyspace, visible: 'live' | 'all'): Cursor;
  readonly rdb: RdbCodec<Cursor>;
  /** Writes the commands that create the value under `value.keyView`, for append-only files. */
  writeCommands(value: Cursor, out: Output, keyspace: Keyspace): void;
  /** Writes notes (notes.ts) with what a DUMP payload lacks. */
  writeNotes?(value: Cursor, out: Output, keyspace: Keyspace): void;
  /** How snapshots write a large value in parts. It is null if values are always written in one piece. */
  readonly parts: PartCodec<Cursor> | null;
  /** Estimates the memory of a value with a root, without its record, from at most `samples` elements or nodes. */
  memoryBytes(value: Cursor, samples: number, encoding: number): number;
  /** Mixes in the number that Redis has for the type, and then the contents. */
  digest(value: Cursor, into: Digest): void;
  /** Describes the value as distinct strings that do not depend on its encoding. The mirror compares these. */
  elements(value: Cursor, textOf: (bytes: Bytes) => string): Iterable<string>;
  readonly estimates: MemoryEstimates;
}

export interface RdbCodec<Cursor extends Collection> {
  /** It is set for a type that Redis has as a module. The only form is then RDB_MODULE (rdb/modules.ts). */
  readonly module: ModuleId | null;
  /** The forms that can be read, by their RDB type. */
  readonly forms: Readonly<Record<number, RdbForm<Cursor>>>;
  /** Chooses the RDB type to write. For a value that is written in parts, `encoding` is ENCODING_ROOT. */
  formFor(encoding: number, version: number, hasExpiringFields: boolean): number;
  /** Chooses the version of a payload, if a value may need a newer one than `wanted`. It exceeds `max` only if it must. */
  versionFor?(value: Cursor, wanted: number, max: number): number;
  /** Writes a value in that form. `stored` is the value in its record. */
  encode(value: Cursor, writer: RdbWriter, form: number, stored: Bytes): void;
}

export interface RdbForm<Cursor extends Collection = Collection> {
  /** The parts that follow the name of the key (rdb/layouts.ts). */
  readonly layout: string;
  /** The encoding that the value had in its server. A record with this encoding is written as it is if the layout is 'S'. */
  readonly encoding: number;
  /** It is set if each string of the value is a packed collection. */
  readonly packing?: Packing;
  /** Reads untrusted bytes, and lets the reader fail if they are invalid. A form of any length yields when `into.mustPause`. */
  decode(into: ValueDecoder<Cursor>, reader: RdbReader, form: number): Steps | void;
}

/** Work that can be interrupted at each `yield`. */
export type Steps<Result = void> = Generator<void, Result>;

/** Where a packed string has the number of its entries, in how many bytes, and how many entries make one element. */
export interface Packing {
  readonly countAt: number;
  readonly countBytes: number;
  readonly step: number;
}

/** A part is an element or a node. The type decides what its name, its text and its number mean. */
export interface PartCodec<Cursor extends Collection> {
  /** Returns null if the value is small enough to be written in one piece. */
  freeze(value: Cursor, limits: LargeLimits, source: FrozenSource): Frozen | null;
  /** Writes what precedes the parts in an RDB, such as their number. */
  encodeHead(writer: RdbWriter, value: LargeValue): void;
  encode(writer: RdbWriter, value: LargeValue, name: Bytes, text: Bytes, number: number): void;
  writeCommands(out: Output, key: Bytes, name: Bytes, text: Bytes, number: number, keyspace: Keyspace): void;
  /** Writes what follows the parts. It is null if a value has nothing but its parts. */
  readonly rest: {
    encode(value: Cursor, writer: RdbWriter, frozen?: LargeValue): void;
    writeCommands(value: Cursor, out: Output, key: Bytes, keyspace: Keyspace): void;
    /** Writes the commands that must come before those of the parts. */
    writeHead?(value: Cursor, out: Output, key: Bytes, keyspace: Keyspace, frozen?: LargeValue): void;
  } | null;
}

/** Declares a type, so that its name and events are known to the compiler. */
export function valueType<Cursor extends Collection, Name extends string, Event extends string>(
  type: ValueType<Cursor, Name, Event>,
): ValueType<Cursor, Name, Event> {
  return type;
}

/** The types of a keyspace, with one cursor each for work that only reads. */
export class ValueTypes {
  private readonly cursors: readonly Collection[];
  private readonly key = new Bytes();

  constructor(
    private readonly keyspace: Keyspace,
    readonly all: readonly ValueType[],
  ) {
    this.cursors = all.map((type, tag) => {
      const cursor = type.cursor(keyspace, 'all');
      assert(type.tag === tag && cursor.type === tag, `the type ${type.name} must have the tag ${tag}`);
      assert(tag < TYPES_MAX, 'a record has no room for so many types');
      return cursor;
    });
  }

  of(record: Address): ValueType {
    const type = this.all[this.keyspace.records.type(record)];
    assert(type !== undefined, 'a record has an unknown type');
    return type;
  }

  cursor(tag: number): Collection {
    return this.cursors[tag];
  }

  /** Points the cursor of its type at a record. The next call may point it elsewhere. */
  open(database: Database, record: Address): Collection {
    const { records } = this.keyspace;
    const cursor = this.cursors[records.type(record)];
    cursor.open(database, records.key(record, this.key), record);
    return cursor;
  }
}

/** What the engine needs of the cursor of hashes, because it tracks the expiries of fields along with those of keys. */
export interface ExpiringFields extends Collection {
  soonestExpiryIn(record: Address): number;
  removeExpired(isTimeUp: () => boolean): boolean;
}
