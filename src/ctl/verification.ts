/**
 * Verifies a dual write, and shows the progress and the result.
 */
import { pause } from './caller';
import { progressOf, type VerbContext } from './dialogue';
import { EXIT, Failure } from './failure';

const POLL_MS = 250;

/** The fields of DUALWRITE SHOW. */
type Result = Readonly<{
  state: string;
  checked: number;
  changing: number;
  differing: number;
  keys: readonly string[];
}>;
type Shown = Readonly<{ mode: string; state: string; problem: string; verification?: Result }>;

export async function verify(context: VerbContext, words: readonly string[]): Promise<void> {
  await context.ask(words, 'with-id');
  const result = await awaitVerification(context);
  context.show(result, verificationText(result));
  if (result.differing > 0) throw new Failure(EXIT.refused, 'the differing keys are copied again; verify once more');
}

/** Gives up if the mirror has a problem and makes no progress. */
async function awaitVerification(context: VerbContext): Promise<Result> {
  const sayProgress = progressOf(context);
  let [advancedMs, before] = [performance.now(), ''];
  for (; ; await pause(POLL_MS)) {
    const { mode, problem, state, verification } = (await context.ask(['DUALWRITE', 'SHOW'], 'always')) as Shown;
    if (verification?.state === 'complete') return verification;
    if (mode === 'off') throw new Failure(EXIT.refused, 'the dual write was stopped');
    const nowMs = performance.now();
    const line =
      verification?.state === 'running' ? `${verification.checked} keys checked` : `waiting: the mirror is ${state}`;
    if (problem === '' || line !== before) [advancedMs, before] = [nowMs, line];
    if (nowMs - advancedMs > context.timeoutMs) throw new Failure(EXIT.refused, problem);
    sayProgress(line);
  }
}

function verificationText({ changing, checked, differing, keys }: Result): string {
  const more =
    differing > keys.length ? [`and ${differing - keys.length} more, which are in the log of the mirror`] : [];
  const note = changing > 0 ? ` (${changing} were being written, and were copied instead)` : '';
  return [...keys, ...more, `${differing} differing keys of ${checked}${note}`].join('\n');
}
