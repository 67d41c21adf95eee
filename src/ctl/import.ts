/**
 * `cachectl import`: moves a whole Redis into the cluster by the steps of a dual write: start, copy, verify, and on request
 * the switch. The old server keeps its data. Each step is read from the cluster, so the command can be repeated.
 */
import { realTimers, sleep } from '../base';
import { EXIT, Failure } from './failure';
import { countText } from './move-texts';
import { progressOf, type VerbContext, type Verb, type VerbOptions } from './verb';

const POLL_MS = 250;

/** The fields of DUALWRITE SHOW. */
type Shown = Readonly<{
  mode: string;
  source?: string;
  state: string;
  problem: string;
  scanned?: number;
  copied?: number;
  queued?: number;
  verification?: Verification;
}>;

export const IMPORT_VERB: Verb = {
  name: 'import',
  syntax: '<address>',
  description: 'copy a whole Redis into this cluster, keep the copy current, and verify it; needs a cache-mirror',
  options: [
    ['--switch', 'then let this cluster answer, and end the import; all clients must use the proxies by then'],
    ['--force', 'even if this cluster has keys, which will be replaced'],
  ],
  kind: 'long',
  steps: importAll,
};

async function importAll(context: VerbContext, start: readonly string[], options: VerbOptions): Promise<void> {
  const address = start[3];
  const show = async (): Promise<Shown> => (await context.ask(['DUALWRITE', 'SHOW'], 'always')) as Shown;
  if ((await show()).source !== address) await context.ask(start, 'with-id');
  await awaitCopy(context, show);
  await verify(context, ['DUALWRITE', 'VERIFY']);
  if (options.switch !== true)
    return context.say(
      `The proxies use ${address}, and its changes are copied. When all clients use the proxies: cachectl import ${address} --switch`,
    );
  await context.ask(['DUALWRITE', 'SET-MODE', 'target-first'], 'with-id');
  await context.ask(['DUALWRITE', 'STOP'], 'with-id');
  context.say(`This cluster answers now. ${address} keeps its data, and gets no more changes.`);
}

async function awaitCopy(context: VerbContext, show: () => Promise<Shown>): Promise<void> {
  const sayProgress = progressOf(context);
  let [advancedMs, before] = [performance.now(), 0];
  for (let shown = await show(); shown.state !== 'following'; shown = await show()) {
    const { copied = 0, mode, problem, queued = 0, scanned = 0, state } = shown;
    if (mode === 'off') throw new Failure(EXIT.refused, 'the import was stopped');
    if (problem === '' || copied !== before) [advancedMs, before] = [performance.now(), copied];
    if (performance.now() - advancedMs > context.timeoutMs) throw new Failure(EXIT.refused, problem);
    const counts = `${countText(scanned)} keys compared, ${countText(copied)} copied, ${countText(queued)} differ and wait`;
    sayProgress(`${state}: ${counts}${problem === '' ? '' : `; ${problem}`}`);
    await sleep(realTimers, POLL_MS);
  }
}

type Verification = Readonly<{
  state: string;
  checked: number;
  changing: number;
  differing: number;
  keys: readonly string[];
}>;

/** Verifies a dual write, and shows the progress and the result. */
export async function verify(context: VerbContext, words: readonly string[]): Promise<void> {
  await context.ask(words, 'with-id');
  const result = await awaitVerification(context);
  context.show(result, verificationText(result));
  if (result.differing > 0) throw new Failure(EXIT.refused, 'the differing keys are copied again; verify once more');
}

/** Gives up if the mirror has a problem and makes no progress. */
async function awaitVerification(context: VerbContext): Promise<Verification> {
  const sayProgress = progressOf(context);
  let [advancedMs, before] = [performance.now(), ''];
  for (; ; await sleep(realTimers, POLL_MS)) {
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

function verificationText({ changing, checked, differing, keys }: Verification): string {
  const more =
    differing > keys.length ? [`and ${differing - keys.length} more, which are in the log of the mirror`] : [];
  const note = changing > 0 ? ` (${changing} were being written, and were copied instead)` : '';
  return [...keys, ...more, `${differing} differing keys of ${checked}${note}`].join('\n');
}
