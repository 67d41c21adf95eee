/**
 * How far the copy and the verification of a dual write are, and what helps if they get no further.
 */
import type { DualWriteReply } from '../../nodes/config';
import { durationText } from '../../parts/documents';

export type Running = Exclude<DualWriteReply, { mode: 'off' }>;

export const NO_MIRROR = 'no cache-mirror is running';

const countText = (count: number): string => count.toLocaleString('en-US');

/** Estimates the time left from the mean rate since the count has last begun anew. */
export class Estimate {
  private first = { done: 0, atMs: 0 };
  private last = Infinity;

  text(done: number, total: number | undefined, nowMs: number): string {
    if (done < this.last || done === 0) this.first = { done, atMs: nowMs };
    this.last = done;
    const perMs = (done - this.first.done) / (nowMs - this.first.atMs);
    const rate = perMs > 0 ? `, ${countText(Math.round(1000 * perMs))} keys/s` : '';
    if (!total || done > total) return `${countText(done)} keys${rate}`;
    const left =
      perMs > 0 ? `, ${durationText(1000 * Math.max(1, Math.ceil((total - done) / perMs / 1000)))} left` : '';
    return `${countText(done)} of ${countText(total)} keys (${Math.floor((100 * done) / total)} %)${rate}${left}`;
  }
}

export class Progress {
  private readonly estimate = new Estimate();
  private advanced = { done: -1, atMs: 0 };

  /** `stalledMs` is the time for which the mirror has had a problem, and has got no further than it had been. */
  read(shown: Running, nowMs: number): { text: string; stalledMs: number } {
    const { problem, queued = 0, scanned = 0, state, total, verification } = shown;
    const isVerifying = state === 'following' && verification?.state === 'running';
    const done = isVerifying ? verification.checked : scanned;
    if (problem === '' || done > this.advanced.done) this.advanced = { done, atMs: nowMs };
    const count = this.estimate.text(done, total, nowMs);
    const step = isVerifying
      ? `verifying: ${count}`
      : state === 'copying'
        ? `copying: ${count}`
        : `waiting: the mirror is ${state}`;
    const parts = [step, queued > 0 && `changed keys waiting: ${countText(queued)}`, problem];
    return { text: parts.filter(Boolean).join('; '), stalledMs: nowMs - this.advanced.atMs };
  }
}

/** Equal keys are not enough if a function, for example, cannot be copied. */
export function isInSync({ problem, state }: Running): boolean {
  return problem === '' && state === 'following';
}

/** A sentence for a problem that a mirror reports. */
export function remedyOf(problem: string): string {
  const remedies: [RegExp, string][] = [
    [/\bOOM\b|evict/, 'Raise maxmemory of that server.'],
    [/WRONGPASS|NOAUTH/, 'Repeat the import or the start with the present password.'],
    [/IDMP ids/, 'Trim that stream, or let its producers pause until their ids have expired.'],
    [/NOPERM/, 'Give that user all keys, channels and commands.'],
    [/--skip-unknown-keys/, 'That needs no stop: repeat the import or the start with the option.'],
  ];
  return remedies.find(([pattern]) => pattern.test(problem))?.[1] ?? 'The mirror goes on trying.';
}
