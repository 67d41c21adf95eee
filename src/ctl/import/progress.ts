/**
 * Waits for the copy and the verification of a dual write, and shows how far they are.
 */
import { realTimers, sleep } from '../../base';
import type { DualWriteReply } from '../../config';
import { durationText } from '../../documents';
import type { Verification } from '../../views';
import { EXIT, Failure } from '../failure';
import { countText } from '../move-texts';
import { progressOf, type VerbContext } from '../verb';

const POLL_MS = 100;

export type Running = Exclude<DualWriteReply, { mode: 'off' }>;
/** It is called with each state that is read. */
type Observer = (shown: Running) => Promise<void>;

export async function showDualWrite(context: VerbContext): Promise<DualWriteReply> {
  return (await context.ask(['DUALWRITE', 'SHOW'], 'always')) as DualWriteReply;
}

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

export function awaitCopy(context: VerbContext, observe: Observer): Promise<Running> {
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
  if (problem !== '') throw stuck(shown);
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
  const estimate = new Estimate();
  let advanced = { done: 0, atMs: performance.now() };
  for (; ; await sleep(realTimers, POLL_MS)) {
    const shown = await showDualWrite(context);
    if (shown.mode === 'off') throw new Failure(EXIT.refused, "the dual write was stopped; 'cachectl events' says why");
    if (isOver(shown)) return shown;
    await observe?.(shown);
    const { problem, queued = 0, scanned = 0, state, total, verification } = shown;
    const isVerifying = state === 'following' && verification?.state === 'running';
    const done = isVerifying ? verification.checked : scanned;
    const nowMs = performance.now();
    if (problem === '' || done > advanced.done) advanced = { done, atMs: nowMs };
    if (nowMs - advanced.atMs > context.timeoutMs) throw stuck(shown);
    const count = estimate.text(done, total, nowMs);
    const step = isVerifying
      ? `verifying: ${count}`
      : state === 'copying'
        ? `copying: ${count}`
        : `waiting: the mirror is ${state}`;
    sayProgress([step, queued > 0 && `changed keys waiting: ${countText(queued)}`, problem].filter(Boolean).join('; '));
  }
}

/** The error for a problem that does not pass by itself. */
export function stuck({ mode, problem, source }: Running): Failure {
  const remedies: [RegExp, string][] = [
    [/no cache-mirror/, "Start one; 'cachectl import' and 'cachectl dualwrite start' do that when they are repeated."],
    [/\bOOM\b|evict/, 'Raise maxmemory of that server.'],
    [/WRONGPASS|NOAUTH/, 'Repeat the import or the start with the present password.'],
    [/NOPERM/, 'Give that user all keys, channels and commands.'],
    [/--skip-unknown-keys/, 'That needs no stop: repeat the import or the start with the option.'],
  ];
  const remedy = remedies.find(([pattern]) => pattern.test(problem))?.[1] ?? 'The mirror goes on trying.';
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
