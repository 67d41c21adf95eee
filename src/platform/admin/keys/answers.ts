/**
 * The answers about single keys. Names and values are text with the escapes of names.ts.
 */

export interface KeyFacts {
  /** Other requests accept this text. Only a name that is too long for them is cut, and ends with `…`. */
  readonly key: string;
  readonly database: number;
  /** The type as TYPE names it. */
  readonly type: string;
  /** Null if the key does not expire. */
  readonly ttlMs: number | null;
  /** The estimate of MEMORY USAGE; null if the server refuses that command. */
  readonly bytes: number | null;
}

export interface FoundKeys {
  readonly keys: readonly KeyFacts[];
  /** A request with this cursor continues the search. It is null when all keys were searched. */
  readonly cursor: string | null;
}

/** What one part of a scan has found under a prefix. */
export interface KeyLevel {
  /** The prefixes that end at the next `:`, with the most keys first. */
  readonly prefixes: readonly { readonly prefix: string; readonly count: number }[];
  /** Some of the keys that have no further `:`. */
  readonly keys: readonly string[];
  /** The number of keys in this part, with those that neither list has. */
  readonly found: number;
  readonly databaseKeys: number;
  /** Whether the smallest prefixes were left out. A sum over several parts may then be too low. */
  readonly lacksPrefixes: boolean;
  /** A request with this cursor continues the scan. It is null at the end. */
  readonly cursor: string | null;
}

/** The start of a value as a table. A string and a JSON document have one cell. */
export interface ValueView {
  /** The bytes of a string, or the elements of another type. A JSON document has null. */
  readonly length: number | null;
  readonly columns: readonly string[];
  /** A cell that was cut ends with `…`. */
  readonly rows: readonly (readonly string[])[];
  /** Whether the rows lack any part of the value. */
  readonly isCut: boolean;
  /** Why the value could not be read, or null. */
  readonly problem: string | null;
}

export interface KeyDescription extends KeyFacts {
  /** Both are null while no config server answers. */
  readonly slot: number | null;
  readonly group: number | null;
  readonly value: ValueView;
}
