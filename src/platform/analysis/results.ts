/**
 * What an analysis finds, as plain JSON.
 *
 * `bytes` is always the estimated memory, as MEMORY USAGE counts it. Keys and prefixes are text for people: bytes that
 * are not printable UTF-8 appear as `\xNN`, a backslash is doubled, and a long one is cut and ends with `…`.
 */
import type { TypeName } from '../../values';

/** The server whose memory is estimated. */
export type MemoryModelName = 'slotcache' | 'redis';

export interface AnalysisOptions {
  /** Levels of the prefix tree. */
  readonly depth: number;
  /** Each of these ASCII characters ends a segment of a key. */
  readonly delimiters: string;
  /** The length of the lists of largest keys. */
  readonly top: number;
  /** Only keys that begin so are counted; '' for all. */
  readonly prefix: string;
}

export interface Amount {
  readonly keys: number;
  readonly bytes: number;
}

export interface Totals extends Amount {
  readonly fileBytes: number;
  /** `used_memory` of the servers when they saved; null if a file does not say it. */
  readonly usedMemoryBytes: number | null;
  readonly keysWithoutTtl: number;
  /** Keys that had expired when the file was saved. They are part of all other figures. */
  readonly expiredKeys: number;
  readonly expiredBytes: number;
}

export interface PrefixNode extends Amount {
  /** With the segments of its parents, such as `user:*:`; '' for the root. */
  readonly prefix: string;
  /** It stands for all children of its parent that are not listed. Its prefix ends with `(other)`. */
  readonly isOther: boolean;
  readonly keysWithoutTtl: number;
  /** Keys of each type that occurs. */
  readonly types: Readonly<Partial<Record<TypeName, number>>>;
  /** The largest first, and `(other)` last. */
  readonly children: readonly PrefixNode[];
}

export interface TypeAmount extends Amount {
  readonly type: TypeName;
  readonly encoding: string;
  /** A string counts as one. */
  readonly elements: number;
}

/** A bar of a histogram. Empty ones are listed too. */
export interface Bucket extends Amount {
  readonly label: string;
}

export interface LargeKey {
  readonly key: string;
  readonly database: number;
  readonly slot: number;
  readonly type: TypeName;
  readonly encoding: string;
  readonly bytes: number;
  readonly elements: number;
  /** What was left when the file was saved; null without an expiry. */
  readonly ttlMs: number | null;
}

export interface Analysis {
  readonly options: AnalysisOptions;
  /** More than one if files of different servers were merged. */
  readonly models: readonly MemoryModelName[];
  readonly files: number;
  /** When the newest file was saved. */
  readonly savedAtMs: number;
  readonly totals: Totals;
  readonly prefixes: PrefixNode;
  /** The largest first. */
  readonly types: readonly TypeAmount[];
  /** The number of arrays and of keys of unknown modules in the whole file, by type. No other figure includes them. */
  readonly skippedKeys?: Readonly<Record<string, number>>;
  readonly ttls: readonly Bucket[];
  readonly sizes: readonly Bucket[];
  /** Null unless the server had an LRU policy. */
  readonly idleTimes: readonly Bucket[] | null;
  /** The counters of LFU; null unless the server had such a policy. */
  readonly frequencies: readonly Bucket[] | null;
  readonly topByBytes: readonly LargeKey[];
  /** Without strings. */
  readonly topByElements: readonly LargeKey[];
  /** Both have 1,024 numbers. */
  readonly slots: { readonly keys: readonly number[]; readonly bytes: readonly number[] };
}

export interface PrefixChange {
  readonly prefix: string;
  /** 1 for the children of the root. */
  readonly depth: number;
  /** `unlisted`: one analysis may have it under `(other)`. That side is null, and the growth is the least possible. */
  readonly change: 'changed' | 'new' | 'gone' | 'unlisted';
  readonly older: Amount | null;
  readonly newer: Amount | null;
  /** Negative if it has shrunk. */
  readonly growth: Amount;
}

export interface Comparison {
  readonly older: Pick<Analysis, 'savedAtMs' | 'totals'>;
  readonly newer: Pick<Analysis, 'savedAtMs' | 'totals'>;
  readonly growth: Amount;
  /** The largest change of bytes first, in either direction. Equal prefixes are left out. */
  readonly prefixes: readonly PrefixChange[];
}
