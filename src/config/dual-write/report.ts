/**
 * Reads the report of a mirror, and shows it with the state of the dual write.
 */
import { CacheError } from '../../base';
import { addressText } from '../../net';
import type { DualWrite } from '../../slots';
import { MIRROR_STATES, type MirrorReport } from '../../views';
import { printable } from '../api/config-reply';
import { JsonFields } from '../state/json-fields';
import type { DualWriteReply } from '../api/reply-types';

export const NO_MIRROR = 'no cache-mirror is running';

/** Returns null if the text is not a report. */
export function readMirrorReport(text: string): MirrorReport | null {
  try {
    const report = JsonFields.parse(text, 'the report');
    const verification = report.fields('verification');
    return {
      ...integersOf(report, [
        'version',
        'drained',
        'lagMs',
        'queued',
        'spooledBytes',
        'scanned',
        'copied',
        'failed',
        'dropped',
      ]),
      state: report.word('state', MIRROR_STATES) as MirrorReport['state'],
      problem: printable(report.text('problem')),
      feed: printable(report.text('feed')),
      verification: {
        ...integersOf(verification, ['number', 'checked', 'changing', 'differing']),
        isComplete: verification.any('isComplete') === true,
        keys: verification.texts('keys').map(printable),
      },
    };
  } catch (error) {
    if (error instanceof CacheError) return null;
    throw error;
  }
}

function integersOf<Name extends string>(fields: JsonFields, names: readonly Name[]): Record<Name, number> {
  if (!names.every((name) => Number.isSafeInteger(fields.any(name))))
    throw new CacheError('BAD_MESSAGE', 'not an integer');
  return Object.fromEntries(names.map((name) => [name, fields.number(name)])) as Record<Name, number>;
}

export function describeDualWrite(dualWrite: DualWrite | null, report: MirrorReport | null): DualWriteReply {
  if (dualWrite === null) return { mode: 'off' };
  const { external, mode, phase } = dualWrite;
  const decided = { mode, source: 'this cluster', target: 'this cluster', [external]: addressText(dualWrite), phase };
  if (report === null) return { ...decided, state: 'unknown', problem: NO_MIRROR };
  const { state, problem, feed, lagMs, queued, spooledBytes, scanned, copied, failed, dropped } = report;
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
    ...(dualWrite.verification > 0 && {
      verification:
        number < dualWrite.verification
          ? { state: 'waiting' }
          : { state: isComplete ? 'complete' : 'running', ...result },
    }),
  };
}
