/**
 * What data nodes, proxies and mirrors tell the config servers besides the renewal of a lease. Reports are JSON.
 */
import * as v from 'valibot';
import { FLAG, isPlainObject, type Parsed } from '../../base';
import { EXTERNAL_KINDS, parseSlots, type DualWrite, type ExternalTarget } from '../../slots';
import { isAddress } from './settings';

const ERROR_CHARS_MAX = 256;

/** Some of these numbers go into the log, where JSON would turn an infinite one into null. */
const COUNT = v.pipe(
  v.number(),
  v.transform((count) => Math.max(-1, Math.min(Number.MAX_SAFE_INTEGER, Math.round(count)))),
);
const INTEGER = v.pipe(v.number(), v.safeInteger());
const SHOWN = v.pipe(v.string(), v.transform(printable));

/**
 * A proxy or mirror tells its version in each renewal, as in `CAPA version=0.7.0`. It has no option of its own, because a
 * config server of 0.6.0 refuses unknown options, and demands CAPA with any names.
 */
export const VERSION_PREFIX = 'version=';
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
export type ExportReport = Parsed<typeof EXPORT_REPORT>;
export const EXPORT_REPORT = v.object({
  phase: v.picklist(EXPORT_PHASES),
  keys: COUNT,
  keysTotal: COUNT,
  bytes: COUNT,
  /** The bytes that are not sent yet, or not acknowledged. */
  lagBytes: COUNT,
  /** How long the target and its replicas took to confirm the last changes; -1 before the first time. */
  lagMs: COUNT,
  /** Why it waits or has failed; else ''. */
  problem: SHOWN,
});

/** The reply to SLOTCACHE LEFTOVERS. */
export type LeftoversReport = Parsed<typeof LEFTOVERS_REPORT>;
export const LEFTOVERS_REPORT = v.object({
  // `parseSlots` throws the reason itself.
  /** The slots that have no keys any more; '' for none. */
  cleared: v.pipe(
    v.string(),
    v.check((slots) => slots === '' || parseSlots(slots).length > 0),
  ),
  /** Keys that are still to be removed; -1 if unknown. */
  keys: COUNT,
  problem: SHOWN,
});

/** The stray keys of a group, and what the last request to move them has done. */
export type StraysReport = Parsed<typeof STRAYS_REPORT>;
export const STRAYS_REPORT = v.object({
  keys: COUNT,
  slots: SHOWN,
  state: v.picklist<string[]>(['idle', 'moving']),
  moved: COUNT,
  conflicts: COUNT,
  problem: SHOWN,
});

/** The clients that have lately written to the source of an import without the proxies. */
export type WritersReport = Parsed<typeof WRITERS_REPORT>;
const WRITERS_REPORT = v.object({
  /** False until the mirror has looked once. */
  isKnown: FLAG,
  clients: v.array(SHOWN),
  /** The time since the last of their writes. */
  quietMs: INTEGER,
});

const MIRROR_STATES = ['checking', 'checked', 'refused', 'connecting', 'copying', 'following'] as const;

/** A problem comes with its remedy. */
const PROBLEM_CHARS_MAX = 1000;
const SEEDS_MAX = 32;
const SKIPPED_TYPES_MAX = 32;

const PROBLEM = v.pipe(
  v.string(),
  v.transform((text) => printableUpTo(text, PROBLEM_CHARS_MAX)),
);

/** The external server names these types, and `v.record` would drop some names. */
const SKIPPED = v.pipe(
  v.custom<object>(isPlainObject),
  v.transform((counts) => Object.entries(counts).slice(0, SKIPPED_TYPES_MAX)),
  v.array(v.tuple([SHOWN, INTEGER])),
  v.transform((counts) => Object.fromEntries(counts)),
);

/** The external server has supplied these texts. The seeds are sorted, so that another order is no change. */
const SEEDS = v.pipe(
  v.exactOptional(v.array(v.string()), []),
  v.transform((seeds) =>
    seeds
      .filter((seed) => isAddress(seed) && printable(seed) === seed)
      .sort()
      .slice(0, SEEDS_MAX),
  ),
);
const TOPOLOGY = v.union([
  v.object({ kind: v.literal('sentinel'), masterName: SHOWN, seeds: SEEDS }),
  v.object({ kind: v.picklist(EXTERNAL_KINDS.filter((kind) => kind !== 'sentinel')), seeds: SEEDS }),
  // A single server has no kind, and that of a newer mirror is ignored.
  v.pipe(
    v.looseObject({}),
    v.check(({ kind }) => !EXTERNAL_KINDS.some((each) => each === kind)),
    v.object({}),
  ),
]);

/** The result of a verification, or its progress. */
export type Verification = Parsed<typeof VERIFICATION>;
const VERIFICATION = v.object({
  /** `DualWrite.verification` of its request; 0 if there was none. */
  number: INTEGER,
  isComplete: FLAG,
  checked: INTEGER,
  /** Keys that were unequal because a change was on its way. */
  changing: INTEGER,
  differing: INTEGER,
  /** The first of them, quoted, each with its database and the kind of difference. */
  keys: v.array(SHOWN),
});

/** What a mirror tells the leader of the config servers with each renewal of its lease, as JSON. */
export type MirrorReport = Parsed<typeof MIRROR_REPORT>;
export const MIRROR_REPORT = v.object({
  /** `DualWrite.version` as the mirror knows it. */
  version: INTEGER,
  /** `copying`: it compares all keys. `following`: the sides differ only in the keys that are queued. */
  state: v.picklist(MIRROR_STATES),
  /** The current error; '' for none. */
  problem: PROBLEM,
  /** How it learns of changes at the primary. */
  feed: SHOWN,
  /** The version of the view in which both sides are equal and the mirror does not write; else -1. */
  drained: INTEGER,
  lagMs: INTEGER,
  queued: INTEGER,
  spooledBytes: INTEGER,
  /** Keys that the running full copy has seen. */
  scanned: INTEGER,
  copied: INTEGER,
  failed: INTEGER,
  dropped: INTEGER,
  verification: VERIFICATION,
  /** The number of keys at the primary. Older mirrors report neither this nor the fields after it. */
  total: v.exactOptional(INTEGER),
  /** Which large key keeps the mirror behind, and the remedy; else ''. */
  delay: v.exactOptional(PROBLEM),
  /** The keys that are left out because the secondary lacks their type, counted by that type. */
  skipped: v.exactOptional(SKIPPED),
  writers: v.exactOptional(WRITERS_REPORT),
  /** What the external server has turned out to be. */
  topology: v.exactOptional<v.GenericSchema<unknown, Omit<ExternalTarget, 'host' | 'port'>>>(TOPOLOGY),
});

/** The report of a proxy whose connection to the external server works. Any other text is the reason why not. */
const EXTERNAL_REACHABLE = 'reachable';

/** The same for this dual write. A leader of 0.6.0 expects exactly this text. */
export function reachableReport({ access, kind }: DualWrite): string {
  return access === undefined && kind === undefined ? EXTERNAL_REACHABLE : `${EXTERNAL_REACHABLE} ${kind ?? 'single'}`;
}

/** Makes text from a client safe for an error line: printable ASCII of bounded length. */
export function printable(text: string): string {
  return printableUpTo(text, ERROR_CHARS_MAX);
}

export function printableUpTo(text: string, charsMax: number): string {
  return text.slice(0, charsMax).replaceAll(/[^ -~]/g, '.');
}
