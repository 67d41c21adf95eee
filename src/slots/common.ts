/**
 * Common entries: the settings and function libraries that all servers of a cluster must have.
 *
 * A view has only the digest of a library, and the config servers have its code. The entry of a deleted library stays, so
 * that an old file cannot bring it back. A name without an entry is left alone. All texts have one character per byte.
 */
export const COMMON_KINDS = ['setting', 'library'] as const;
export type CommonKind = (typeof COMMON_KINDS)[number];

export const COMMON_ENTRIES_MAX = 1000;

export type KeptSetting = Omit<CommonEntry, 'kind'>;

export interface CommonEntry {
  readonly kind: CommonKind;
  readonly name: string;
  /** The value of a setting, or the SHA-1 digest of a library. It is '' for a deleted library. */
  readonly value: string;
  /** The version of the view in which the entry last changed. */
  readonly version: number;
}
