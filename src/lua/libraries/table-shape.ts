/**
 * Whether a table is a list, for formats that have both lists and maps.
 */
import { Cursor } from '../runtime/cursor';
import type { Table } from '../runtime/table';

export interface TableShape {
  /** The number of keys. */
  readonly size: number;
  /** The greatest key if all keys are positive integers, 0 if there are none; else −1. */
  readonly lastIndex: number;
}

export function shapeOf(table: Table): TableShape {
  let size = 0;
  let lastIndex = 0;
  for (const cursor = new Cursor(table); cursor.advance(); size++) {
    const { key } = cursor;
    const isIndex = typeof key === 'number' && (key | 0) === key && key > 0;
    lastIndex = isIndex && lastIndex >= 0 ? Math.max(lastIndex, key) : -1;
  }
  return { size, lastIndex };
}
