/**
 * What a mirror tells the leader of the config servers with each renewal of its lease, as JSON.
 */

/** The result of a verification, or its progress. */
export interface Verification {
  /** `DualWrite.verification` of its request; 0 if there was none. */
  readonly number: number;
  readonly isComplete: boolean;
  readonly checked: number;
  /** Keys that were unequal because a change was on its way. */
  readonly changing: number;
  readonly differing: number;
  /** The first of them, quoted, each with its database and the kind of difference. */
  readonly keys: readonly string[];
}

export interface MirrorReport {
  /** `DualWrite.version` as the mirror knows it. */
  readonly version: number;
  /** `copying`: it compares all keys. `following`: the sides differ only in the keys that are queued. */
  readonly state: (typeof MIRROR_STATES)[number];
  /** The current error; '' for none. */
  readonly problem: string;
  /** How it learns of changes at the primary. */
  readonly feed: string;
  /** The version of the view in which both sides are equal and the mirror does not write; else -1. */
  readonly drained: number;
  readonly lagMs: number;
  readonly queued: number;
  readonly spooledBytes: number;
  /** Keys that the running full copy has seen. */
  readonly scanned: number;
  readonly copied: number;
  readonly failed: number;
  readonly dropped: number;
  readonly verification: Verification;
}

export const MIRROR_STATES = ['checking', 'checked', 'refused', 'connecting', 'copying', 'following'] as const;

/** The report of a proxy whose connection to the external server works. Any other text is the reason why not. */
export const EXTERNAL_REACHABLE = 'reachable';
