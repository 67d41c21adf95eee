/**
 * Waits for the copy and the verification of a dual write, and shows how far they are.
 */
import { realTimers, sleep } from '../../../base';
import type { DualWriteReply } from '../../../nodes/config';
import { NO_MIRROR, Progress, remedyOf, type Running } from '../../../operations';
import type { Verification } from '../../../parts/views';
import { EXIT, Failure } from '../failure';
import { progressOf, type VerbContext } from '../verb';

const POLL_MS = 100;
const MIRROR_REMEDY = "Start one; 'cachectl import' and 'cachectl dualwrite start' do that when they are repeated.";

/** It is called with each state that is read. */
type Observer = (shown: Running) => Promise<void>;

export async function showDualWrite(context: VerbContext): Promise<DualWriteReply> {
  return (await context.ask(['DUALWRITE', 'SHOW'], 'always')) as DualWriteReply;
}

export function awaitCopy(context: VerbContext, observe?: Observer): Promise<Running> {
  return watch(context, ({ phase, state }) => phase === 'running' && state === 'following', observe);
}

/** Verifies a dual write, and shows the progress and the result. `more` is added to the result in JSON. */
export async function verify(context: VerbContext, observe?: Observer, more: object = {}): Promise<void> {
  await context.ask(['DUALWRITE', 'VERIFY'], 'with-id');
  const shown = await watch(context, ({ verification }) => verification?.state === 'complete', observe);
  const { feed, problem, skipped } = shown;
  const result = shown.verification as Omit<Verification, 'number' | 'isComplete'>;
  const omitted = Object.entries(skipped ?? {}).map(([type, count]) => `skipped: ${count} keys of the type ${type}`);
  context.show({ ...result, ...(skipped && { skipped }), ...more }, [...omitted, verificationText(result)].join('\n'));
  if (result.differing === 0) return;
  if (problem !== '') throw stuck(context, shown);
  const first = feed === 'none' ? 'without a feed, stop all writes and ' : '';
  throw new Failure(EXIT.refused, `the differing keys are copied again; ${first}verify once more`);
}

/** Gives up if the mirror has a problem and gets no further than it has been. */
export async function watch(
  context: VerbContext,
  isOver: (shown: Running) => boolean,
  observe?: Observer,
): Promise<Running> {
  const sayProgress = progressOf(context);
  const progress = new Progress();
  for (; ; await sleep(realTimers, POLL_MS)) {
    const shown = await showDualWrite(context);
    if (shown.mode === 'off') throw new Failure(EXIT.refused, "the dual write was stopped; 'cachectl events' says why");
    if (isOver(shown)) return shown;
    await observe?.(shown);
    const { stalledMs, text } = progress.read(shown, performance.now());
    if (stalledMs > context.timeoutMs) throw stuck(context, shown);
    sayProgress(text);
  }
}

/** The error for a problem that does not pass by itself. */
function stuck({ managed }: VerbContext, { mode, problem, source }: Running): Failure {
  if (managed !== undefined)
    return new Failure(EXIT.refused, `${problem}\n'cachectl imports show ${managed.name}' says what to do.`);
  const remedy = problem.includes(NO_MIRROR) ? MIRROR_REMEDY : remedyOf(problem);
  const isInside = (source === 'this cluster') === (mode === 'source-first');
  const end = isInside
    ? "'cachectl dualwrite stop'"
    : "take the clients off the proxies, and run 'cachectl dualwrite stop --force'";
  return new Failure(EXIT.refused, `${problem}\n${remedy} To give up instead: ${end}`);
}

function verificationText({ changing, checked, differing, keys }: Omit<Verification, 'number' | 'isComplete'>): string {
  const more =
    differing > keys.length ? [`and ${differing - keys.length} more, which are in the log of the mirror`] : [];
  const note = changing > 0 ? ` (${changing} were being written, and were copied instead)` : '';
  return [...keys, ...more, `${differing} differing keys of ${checked}${note}`].join('\n');
}
