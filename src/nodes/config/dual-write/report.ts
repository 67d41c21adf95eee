/**
 * Shows the report of a mirror with the state of the dual write.
 */
import { addressText } from '../../../net';
import type { DualWrite } from '../../../slots';
import type { MirrorReport } from '../../../parts/views';
import type { DualWriteReply } from '../api/reply-types';

export const NO_MIRROR = 'no cache-mirror is running';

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
