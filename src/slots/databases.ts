/**
 * DatabaseModes: how the keys of each database are placed. docs/guides/applications.md describes the modes for users.
 *
 *     spread   Each key has its own slot, and a transaction stays in one slot.
 *     split    Each key has its own slot, and a proxy divides a transaction among the groups.
 *     whole    All keys count as keys of one ordinary slot, the *home* of the database.
 *
 * So a whole database fails over, is held and moves exactly as its home slot does, and needs no mechanism of its own.
 * A data node still stores each key in the table of the key's own slot, so a change of mode moves nothing in memory.
 */
import { refuse } from './groups';
import { SLOT_COUNT, type SlotId } from './slot-of';

export const DATABASE_MODES = ['spread', 'split', 'whole'] as const;
export type DatabaseMode = (typeof DATABASE_MODES)[number];

/**
 * The ways to use several slots together that stop working when a database is divided among groups.
 * `transaction`: a MULTI that a split database would accept. `command`: any other use of declared keys.
 * `script`: a key of another slot that a script has not declared.
 */
export const CROSS_SLOT_USES = ['transaction', 'command', 'script'] as const;
export type CrossSlotUse = (typeof CROSS_SLOT_USES)[number];

/** Stands for the home of a database that is not whole. */
export const NO_HOME = -1;
/** The databases from this number on are always spread. */
export const DATABASES_WITH_MODE_MAX = 1024;

/** What a view says about a database. One without an entry is spread. */
export interface DatabaseEntry {
  readonly database: number;
  readonly mode: DatabaseMode;
  /** The slot of all its keys. Only a whole database has it. */
  readonly home?: number;
  /** The version of the view in which it last got or lost a home. */
  readonly since?: number;
  /** It is about to get or lose a home. Its commands wait from the view `version` on, so that its keys can be counted. */
  readonly change?: {
    readonly mode: DatabaseMode;
    readonly version: number;
    /** The group that an operator has named for the home. */
    readonly group?: number;
  };
  /** An example of each kind of use that was seen. */
  readonly uses?: Readonly<Partial<Record<CrossSlotUse, string>>>;
  /** An operator allows plans to divide it in spite of its uses. */
  readonly mayDivide?: true;
}

export class DatabaseModes {
  /** The entries in ascending order. */
  readonly entries: readonly DatabaseEntry[];
  /** Two views with the same signature, and the same slot rules, put each key into the same slot. It is '' without homes. */
  readonly signature: string;
  private readonly byNumber = new Map<number, DatabaseEntry>();
  private readonly homes: Int16Array;

  /** @throws CacheError BAD_VIEW */
  constructor(entries: readonly DatabaseEntry[] = []) {
    this.entries = [...entries].sort((a, b) => a.database - b.database);
    for (const entry of entries) {
      check(entry);
      if (this.byNumber.has(entry.database)) refuse(`database ${entry.database} is named twice`);
      this.byNumber.set(entry.database, entry);
    }
    const whole = this.entries.filter(({ mode }) => mode === 'whole');
    this.homes = new Int16Array((whole.at(-1)?.database ?? -1) + 1).fill(NO_HOME);
    for (const { database, home } of whole) this.homes[database] = home!;
    this.signature = whole.map(({ database, home }) => `${database}:${home}`).join();
  }

  entryOf(database: number): DatabaseEntry | null {
    return this.byNumber.get(database) ?? null;
  }

  modeOf(database: number): DatabaseMode {
    return this.byNumber.get(database)?.mode ?? 'spread';
  }

  /** The slot of a whole database; else {@link NO_HOME}. */
  homeOf(database: number): number {
    return database >= 0 && database < this.homes.length ? this.homes[database] : NO_HOME;
  }

  /** The whole databases whose home is one of these slots. */
  at(...slots: readonly number[]): number[] {
    return this.entries.filter(({ home }) => slots.includes(home ?? NO_HOME)).map(({ database }) => database);
  }

  /** The slot that decides where a key is stored. @param keySlot the slot of the key by the slot rules */
  slotOf(database: number, keySlot: number): SlotId {
    const home = this.homeOf(database);
    return (home === NO_HOME ? keySlot : home) as SlotId;
  }

  /** The entries with this one in place of that of the same database. */
  with(entry: DatabaseEntry): DatabaseEntry[] {
    return [...this.entries.filter(({ database }) => database !== entry.database), entry];
  }
}

function check({ database, home, mode }: DatabaseEntry): void {
  if (!isBelow(database, mode === 'spread' ? Infinity : DATABASES_WITH_MODE_MAX))
    refuse(`the databases 0 to ${DATABASES_WITH_MODE_MAX - 1} can have a mode, not ${database}`);
  if (!DATABASE_MODES.includes(mode)) refuse(`the mode of a database is one of ${DATABASE_MODES.join(', ')}`);
  if (mode === 'whole' ? !isBelow(home, SLOT_COUNT) : home !== undefined)
    refuse(`database ${database} needs a home slot if it is whole, and none otherwise`);
}

function isBelow(value: number | undefined, limit: number): boolean {
  return value !== undefined && Number.isInteger(value) && value >= 0 && value < limit;
}
