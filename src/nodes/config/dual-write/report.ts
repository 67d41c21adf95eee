/**
 * Reads the report of a mirror, and shows it with the state of the dual write.
 */
import * as v from 'valibot';
import { FLAG, isPlainObject, jsonOrNull, objectOf } from '../../../base';
import { addressText } from '../../../net';
import { EXTERNAL_KINDS, type DualWrite } from '../../../slots';
import {
  isAddress,
  MIRROR_STATES,
  type MirrorReport,
  type Verification,
  type WritersReport,
} from '../../../parts/views';
import { printable, printableUpTo } from '../api/config-reply';
import type { DualWriteReply } from '../api/reply-types';

export const NO_MIRROR = 'no cache-mirror is running';
/** A problem comes with its remedy. */
const PROBLEM_CHARS_MAX = 1000;
const SEEDS_MAX = 32;
const SKIPPED_TYPES_MAX = 32;

const INTEGER = v.pipe(v.number(), v.safeInteger());
const SHOWN = v.pipe(v.string(), v.transform(printable));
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

const REPORT = objectOf<MirrorReport>({
  ...v.entriesFromList(
    ['version', 'drained', 'lagMs', 'queued', 'spooledBytes', 'scanned', 'copied', 'failed', 'dropped'],
    INTEGER,
  ),
  state: v.picklist(MIRROR_STATES),
  problem: PROBLEM,
  feed: SHOWN,
  delay: v.exactOptional(PROBLEM),
  total: v.exactOptional(INTEGER),
  skipped: v.exactOptional(SKIPPED),
  writers: v.exactOptional(objectOf<WritersReport>({ isKnown: FLAG, clients: v.array(SHOWN), quietMs: INTEGER })),
  topology: v.exactOptional(TOPOLOGY),
  verification: objectOf<Verification>({
    ...v.entriesFromList(['number', 'checked', 'changing', 'differing'], INTEGER),
    isComplete: FLAG,
    keys: v.array(SHOWN),
  }),
});

/** Returns null if the text is not a report. */
export function readMirrorReport(text: string): MirrorReport | null {
  return jsonOrNull(REPORT, text);
}

export function describeDualWrite(dualWrite: DualWrite | null, report: MirrorReport | null): DualWriteReply {
  if (dualWrite === null) return { mode: 'off' };
  const { access, external, kind, masterName, mode, phase, seeds, skipsUnknownKeys } = dualWrite;
  const decided = {
    mode,
    source: 'this cluster',
    target: 'this cluster',
    [external]: addressText(dualWrite),
    phase,
    ...(kind && { kind }),
    ...(masterName && { 'master-name': masterName }),
    ...(seeds && { seeds }),
    ...(access && { access: 'stored' as const }),
  };
  if (report === null) return { ...decided, state: 'unknown', problem: NO_MIRROR };
  const { state, problem, feed, lagMs, queued, spooledBytes, scanned, copied, failed, dropped, writers } = report;
  const { number, isComplete, ...result } = report.verification;
  return {
    ...decided,
    state,
    problem,
    feed,
    'lag-ms': lagMs,
    queued,
    'spooled-bytes': spooledBytes,
    scanned,
    copied,
    failed,
    dropped,
    ...(report.total !== undefined && { total: report.total }),
    ...(writers?.isKnown === false && { 'other-writers': 'unknown' as const }),
    ...(writers !== undefined &&
      writers.clients.length > 0 && { 'other-writers': writers.clients, 'other-writers-quiet-ms': writers.quietMs }),
    ...(skipsUnknownKeys && { skipped: report.skipped ?? {} }),
    ...(dualWrite.verification > 0 && {
      verification:
        number < dualWrite.verification
          ? { state: 'waiting' }
          : { state: isComplete ? 'complete' : 'running', ...result },
    }),
  };
}
