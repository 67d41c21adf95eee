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
  /** The prefixes that end at the next `:`, each with the sum of MEMORY USAGE of its keys. */
  readonly prefixes: readonly { readonly prefix: string; readonly count: number; readonly bytes: number }[];
  /** The keys that have no further `:`, and the memory of each. */
  readonly keys: readonly string[];
  readonly keyBytes: readonly number[];
  /** The number of keys in this part. */
  readonly found: number;
  readonly databaseKeys: number;
  /** A request with this cursor continues the scan. It is null at the end. */
  readonly cursor: string | null;
}

/** A page of a value as a table. A string, a JSON document and an opened cell have one cell. */
export interface ValueView {
  /** The bytes of a text, or the elements of a collection. The start of a large JSON document has null. */
  readonly length: number | null;
  readonly columns: readonly string[];
  /** A cell that was cut ends with `…`. */
  readonly rows: readonly (readonly string[])[];
  /** The cells of a collection that were cut. A request with the cursor of one opens it. */
  readonly cuts: readonly Readonly<{ row: number; column: number; bytes: number; cursor: string }>[];
  /** Whether a cell was cut, or more follows. */
  readonly isCut: boolean;
  /** A request with this cursor gets the next page; with a problem, it reads the value anyway. It is null at the end. */
  readonly cursor: string | null;
  /** Why the value could not be read, or null. */
  readonly problem: string | null;
}

export interface KeyDescription extends KeyFacts {
  /** Both are null while no config server answers. */
  readonly slot: number | null;
  readonly group: number | null;
  readonly value: ValueView;
}
