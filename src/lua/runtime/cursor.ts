/**
 * Cursor: goes through a table in the order of `next`: the array first, then the other keys as they were inserted.
 * Meanwhile, values may be changed and removed.
 */
import { LuaError } from './errors';
import { VM } from './machine';
import type { Table } from './table';
import type { LuaValue } from './values';

/** Greater than the length of any array. */
const AFTER_ARRAY = 2 ** 29;

export class Cursor {
  key: LuaValue = undefined;
  value: LuaValue = undefined;
  private arrayAt = 0;
  private entryAt = 0;

  constructor(readonly table: Table) {}

  /** Continues after this key. */
  seek(key: LuaValue): void {
    const isIndex = typeof key === 'number' && Number.isInteger(key) && key > 0;
    const position = isIndex && key <= this.table.array.length ? -1 : this.table.positionOf(key);
    if (position >= 0) {
      this.arrayAt = AFTER_ARRAY;
      this.entryAt = position + 2;
    } else if (isIndex) {
      // The array may have become shorter since this key was returned.
      this.arrayAt = Math.min(key, AFTER_ARRAY);
    } else {
      throw new LuaError("invalid key to 'next'");
    }
  }

  /** Moves to the next key. Returns false at the end. */
  advance(): boolean {
    const { array, entries } = this.table;
    while (this.arrayAt < array.length) {
      VM.steps--;
      this.value = array[this.arrayAt];
      this.key = ++this.arrayAt;
      if (this.value !== undefined) return true;
    }
    this.arrayAt = AFTER_ARRAY;
    while (this.entryAt < entries.length) {
      VM.steps--;
      this.key = entries[this.entryAt++];
      this.value = entries[this.entryAt++];
      if (this.value !== undefined) return true;
    }
    return false;
  }
}
