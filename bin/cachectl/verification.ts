/**
 * Waits for the end of a verification of a dual write, and shows its progress.
 */
import { pause } from './caller';
import { EXIT, Failure } from './failure';
import type { Plain } from './present';

const POLL_MS = 250;
const PROGRESS_EVERY_MS = 2000;

/** The fields of DUALWRITE SHOW. */
type Result = Readonly<{
  state: string;
  checked: number;
  changing: number;
  differing: number;
  keys: readonly string[];
}>;
type Shown = Readonly<{ mode: string; state: string; problem: string; verification?: Result }>;

/** @param patienceMs for how long the mirror may have a problem and make no progress */
export async function awaitVerification(
  show: () => Promise<Plain>,
  progress: (line: string) => void,
  patienceMs: number,
): Promise<Result> {
  let [shownMs, advancedMs, before] = [performance.now(), performance.now(), ''];
  for (; ; await pause(POLL_MS)) {
    const { mode, problem, state, verification } = (await show()) as Shown;
    if (verification?.state === 'complete') return verification;
    if (mode === 'off') throw new Failure(EXIT.refused, 'the dual write was stopped');
    const nowMs = performance.now();
    const line =
      verification?.state === 'running' ? `${verification.checked} keys checked` : `waiting: the mirror is ${state}`;
    if (problem === '' || line !== before) [advancedMs, before] = [nowMs, line];
    if (nowMs - advancedMs > patienceMs) throw new Failure(EXIT.refused, problem);
    if (nowMs - shownMs < PROGRESS_EVERY_MS) continue;
    shownMs = nowMs;
    progress(line);
  }
}

export function verificationText({ changing, checked, differing, keys }: Result): string {
  const more =
    differing > keys.length ? [`and ${differing - keys.length} more, which are in the log of the mirror`] : [];
  const note = changing > 0 ? ` (${changing} were being written, and were copied instead)` : '';
  return [...keys, ...more, `${differing} differing keys of ${checked}${note}`].join('\n');
}
