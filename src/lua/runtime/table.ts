/**
 * Table: a Lua table, with raw access. Metamethods and the check for read-only tables are in indexing.ts.
 *
 * The values of the keys 1 to n are in `array`, which may have holes. All other keys are in `entries`, in the order of
 * their insertion; the key n + 1 never has a value there. A few entries are searched one by one, because making a `Map`
 * costs more than most scripts do with a table. A key that is set to nil stays until a new key is inserted, so that
 * `next` can continue from it.
 */
import { NameMap } from '../../base';
import { MemoryError } from './errors';
import { charge, reserve } from './machine';
import type { LuaValue } from './values';

/** A table with more entries gets an index. */
export const UNINDEXED_ENTRIES_MAX = 16;
/** Memory is checked each time that a part has grown by so many elements. */
const GROWTH_CHECKED = 0x10000;
/** V8 ends the process if an array grows to twice this length. */
const ARRAY_LENGTH_MAX = 2 ** 26;
export const VALUE_BYTES = 8;
const ENTRY_BYTES = 40;

/** Stands for each empty part, and is never changed. */
const EMPTY: LuaValue[] = [];

export class Table {
  metatable: Table | null = null;
  isReadOnly = false;
  /** The position of each key in `entries`. */
  private index: Map<LuaValue, number> | null = null;
  private removedEntries = 0;
  private hasNumberEntries = false;

  /**
   * The table takes the arrays over. Other code may read them and replace elements of `array`, but not change lengths.
   * @param entries key, value, key, value …; at first at most UNINDEXED_ENTRIES_MAX different strings as keys
   */
  constructor(
    public array: LuaValue[] = EMPTY,
    public entries: LuaValue[] = EMPTY,
  ) {}

  static of(fields: Readonly<Record<string, LuaValue>>): Table {
    const table = new Table();
    for (const [key, value] of Object.entries(fields)) table.set(key, value);
    return table;
  }

  get type(): 'table' {
    return 'table';
  }

  /** The result of `#`. With holes it is one of the borders, as in Lua. */
  get length(): number {
    const { array } = this;
    let absent = array.length;
    if (absent === 0 || array[absent - 1] !== undefined) return absent;
    let present = 0;
    while (absent - present > 1) {
      const middle = (present + absent) >>> 1;
      if (array[middle - 1] === undefined) absent = middle;
      else present = middle;
    }
    return present;
  }

  get(key: LuaValue): LuaValue {
    if (typeof key === 'number') {
      if ((key | 0) === key && key > 0 && key <= this.array.length) return this.array[key - 1];
      if (!this.hasNumberEntries) return undefined;
    }
    const position = this.positionOf(key);
    return position < 0 ? undefined : this.entries[position + 1];
  }

  /** The key must not be nil or NaN. */
  set(key: LuaValue, value: LuaValue): void {
    const { array } = this;
    if (typeof key !== 'number' || (key | 0) !== key || key < 1 || key > array.length + 1) this.setEntry(key, value);
    else if (key === array.length && value === undefined) array.pop();
    else if (key <= array.length) array[key - 1] = value;
    else if (value !== undefined) this.append(value);
  }

  /** Sets the keys after `offset` as a table constructor does: nil takes a place in the array too. */
  fill(offset: number, values: readonly LuaValue[]): void {
    for (let i = 0; i < values.length; i++) {
      while (this.array.length <= offset + i) this.extend(undefined);
      this.array[offset + i] = values[i];
    }
  }

  /** The position of a key in `entries`, or −1. Its value may be nil. */
  positionOf(key: LuaValue): number {
    if (this.index !== null) return this.index.get(key) ?? -1;
    const { entries } = this;
    for (let i = 0; i < entries.length; i += 2) if (entries[i] === key) return i;
    return -1;
  }

  /** Makes this table read-only for scripts, together with its metatable and the tables in its fields. */
  freeze(): this {
    if (this.isReadOnly) return this;
    this.isReadOnly = true;
    this.metatable?.freeze();
    for (const value of [...this.array, ...this.entries]) if (value instanceof Table) value.freeze();
    return this;
  }

  private append(value: LuaValue): void {
    const length = this.array.length + 1;
    if (length % GROWTH_CHECKED !== 0) return this.extend(value);
    if (length >= ARRAY_LENGTH_MAX) throw new MemoryError();
    reserve((length * VALUE_BYTES) / 2);
    this.extend(value);
    if (this.array[0] === undefined) this.dissolveSparseArray();
  }

  private extend(value: LuaValue): void {
    if (this.array === EMPTY) this.array = [value];
    else this.array.push(value);
    if (!this.hasNumberEntries) return;
    const { array } = this;
    this.takeEntry(array.length);
    for (let next; (next = this.takeEntry(array.length + 1)) !== undefined;) array.push(next);
  }

  /** A queue removes at its head and appends at its tail, so its array would grow for ever. */
  private dissolveSparseArray(): void {
    const { array } = this;
    const used = array.reduce((count: number, value) => (value === undefined ? count : count + 1), 0);
    if (used * ENTRY_BYTES > (array.length * VALUE_BYTES) / 2) return;
    this.array = EMPTY;
    array.forEach((value, i) => value !== undefined && this.addEntry(i + 1, value));
  }

  /** Removes an entry together with its key, and returns its value. */
  private takeEntry(key: number): LuaValue {
    const position = this.positionOf(key);
    if (position < 0) return undefined;
    const value = this.entries[position + 1];
    if (value !== undefined) this.removedEntries++;
    this.entries[position] = this.entries[position + 1] = undefined;
    this.index?.delete(key);
    return value;
  }

  private setEntry(key: LuaValue, value: LuaValue): void {
    const { entries } = this;
    const position = this.positionOf(key);
    if (position >= 0) {
      if (entries[position + 1] === undefined) this.removedEntries--;
      if (value === undefined) this.removedEntries++;
      entries[position + 1] = value;
    } else if (value !== undefined) {
      if (this.removedEntries * 4 > entries.length) this.compact();
      else if ((entries.length + 2) % GROWTH_CHECKED === 0) reserve((entries.length / 2) * ENTRY_BYTES);
      this.addEntry(key, value);
    }
  }

  private addEntry(key: LuaValue, value: LuaValue): void {
    const { entries } = this;
    if (typeof key === 'number') this.hasNumberEntries = true;
    if (entries === EMPTY) {
      this.entries = [key, value];
      return;
    }
    if (this.index === null && entries.length >= 2 * UNINDEXED_ENTRIES_MAX) {
      this.index = new NameMap();
      for (let i = 0; i < entries.length; i += 2) this.index.set(entries[i], i);
    }
    this.index?.set(key, entries.length);
    entries.push(key, value);
  }

  private compact(): void {
    const { entries } = this;
    charge(entries.length * VALUE_BYTES);
    this.entries = EMPTY;
    this.index = null;
    this.removedEntries = 0;
    this.hasNumberEntries = false;
    for (let i = 0; i < entries.length; i += 2) {
      if (entries[i + 1] !== undefined) this.addEntry(entries[i], entries[i + 1]);
    }
  }
}
