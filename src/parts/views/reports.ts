/**
 * What data nodes, proxies and mirrors tell the config servers besides the renewal of a lease. Reports are JSON.
 */
import type { DualWrite, ExternalTarget } from '../../slots';

/** While its view has a move, a proxy says in each renewal that it can hold slots back. Older proxies do not. */
export const HOLDS_SLOTS = 'holds-slots';
/**
 * The client name of the connection on which a config server watches a data node. A node that runs a long script
 * answers this client early, because the config server would take silence for a failure.
 */
export const MONITOR_CLIENT_NAME = 'slotcache-monitor';

/** For WAIT, a proxy sets and deletes this key in any group. So a data node takes it even if its slot has moved. */
export const WAIT_KEY = '__slotcache:wait';

/**
 * `waiting`: for the view or the target. `prepared`: for `mayCopy`. `sealed`: the target has everything up to the hold.
 * The last three end the attempt: `broken` may succeed the next time, `overrun` with fewer slots, `refused` never.
 */
export const EXPORT_PHASES = [
  'waiting',
  'prepared',
  'copying',
  'following',
  'sealed',
  'broken',
  'overrun',
  'refused',
] as const;

/** The reply to SLOTCACHE EXPORT and SLOTCACHE SEAL. */
export interface ExportReport {
  readonly phase: (typeof EXPORT_PHASES)[number];
  readonly keys: number;
  readonly keysTotal: number;
  readonly bytes: number;
  /** The bytes that are not sent yet, or not acknowledged. */
  readonly lagBytes: number;
  /** How long the target and its replicas took to confirm the last changes; -1 before the first time. */
  readonly lagMs: number;
  /** Why it waits or has failed; else ''. */
  readonly problem: string;
}

/** The reply to SLOTCACHE LEFTOVERS. */
export interface LeftoversReport {
  /** The slots that have no keys any more; '' for none. */
  readonly cleared: string;
  /** Keys that are still to be removed; -1 if unknown. */
  readonly keys: number;
  readonly problem: string;
}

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

/** What a mirror tells the leader of the config servers with each renewal of its lease, as JSON. */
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
  /** The number of keys at the primary. Older mirrors report neither this nor the fields after it. */
  readonly total?: number;
  /** Which large key keeps the mirror behind, and the remedy; else ''. */
  readonly delay?: string;
  /** The keys that are left out because the secondary lacks their type, counted by that type. */
  readonly skipped?: Readonly<Record<string, number>>;
  readonly writers?: WritersReport;
  /** What the external server has turned out to be. */
  readonly topology?: Omit<ExternalTarget, 'host' | 'port'>;
}

/** The clients that have lately written to the source of an import without the proxies. */
export interface WritersReport {
  /** False until the mirror has looked once. */
  readonly isKnown: boolean;
  readonly clients: readonly string[];
  /** The time since the last of their writes. */
  readonly quietMs: number;
}

export const MIRROR_STATES = ['checking', 'checked', 'refused', 'connecting', 'copying', 'following'] as const;

/** The report of a proxy whose connection to the external server works. Any other text is the reason why not. */
const EXTERNAL_REACHABLE = 'reachable';

/** The same for this dual write. An older proxy ignores some of its fields, so its report must not count then. */
export function reachableReport({ access, kind }: DualWrite): string {
  return access === undefined && kind === undefined ? EXTERNAL_REACHABLE : `${EXTERNAL_REACHABLE} ${kind ?? 'single'}`;
}
