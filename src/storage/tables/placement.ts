/**
 * Placement: says in which slot of the cluster the tables of each database count.
 *
 * A key is always stored in the table of its own slot (key-slots.ts), and usually it counts in that slot. But all tables
 * of a whole database count in its home (slots/databases.ts). Whatever hides, counts, sends or deletes slots asks here.
 */
import type { Bytes } from '../../base';
import { DatabaseModes, NO_HOME, SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { KeySlots } from './key-slots';

const ALL_TABLES: readonly number[] = Array.from({ length: SLOT_COUNT }, (_, table) => table);
const NO_TABLES: readonly number[] = [];

export class Placement {
  /** The modes in the view of the node. No home changes while slots move. */
  modes = new DatabaseModes();

  constructor(private readonly slots: KeySlots) {}

  slotOfTable(database: number, table: number): number {
    return this.modes.slotOf(database, table);
  }

  slotOfKey(database: number, { buffer, start, end }: Bytes): number {
    const home = this.modes.homeOf(database);
    return home === NO_HOME ? this.slots.of(buffer, start, end) : home;
  }

  /** The tables of the database that count in these slots. */
  tablesIn(database: number, slots: readonly number[]): readonly number[] {
    const home = this.modes.homeOf(database);
    if (home === NO_HOME) return slots;
    return slots.includes(home) ? ALL_TABLES : NO_TABLES;
  }

  /** The number of keys that the database has in these slots. */
  countKeys({ index, keys, size }: Database, slots: readonly number[]): number {
    const tables = this.tablesIn(index, slots);
    if (size === 0 || tables === ALL_TABLES) return size;
    let count = 0;
    for (const table of tables) count += keys.count(table);
    return count;
  }
}
