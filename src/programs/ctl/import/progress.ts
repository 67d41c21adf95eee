/**
 * Waits for the copy and the verification of a dual write, and shows how far they are.
 */
import { ImportSteps, NO_MIRROR, remedyOf, type ImportContext, type Running, type Verified } from '../../../operations';
import { EXIT, Failure } from '../failure';
import { operationOf, type VerbContext } from '../verb';

const MIRROR_REMEDY = "Start one; 'slotcache import' and 'slotcache dualwrite start' do that when they are repeated.";

type Observer = ImportContext['observe'];

export function stepsOf(context: VerbContext, observe?: Observer): ImportSteps {
  return new ImportSteps({ ...operationOf(context), observe, stuck: (shown) => stuck(context, shown) });
}

export function awaitCopy(context: VerbContext, observe?: Observer): Promise<Running> {
  return stepsOf(context, observe).watch(({ state }) => state === 'following');
}

/** Verifies a dual write, and shows the progress and the result. `more` is added to the result in JSON. */
export async function verify(context: VerbContext, observe?: Observer, more: object = {}): Promise<void> {
  const shown = await stepsOf(context, observe).verify();
  const { feed, problem, skipped, verification: result } = shown;
  const omitted = Object.entries(skipped ?? {}).map(([type, count]) => `skipped: ${count} keys of the type ${type}`);
  context.show({ ...result, ...(skipped && { skipped }), ...more }, [...omitted, verificationText(result)].join('\n'));
  if (result.differing === 0) return;
  if (problem !== '') throw stuck(context, shown);
  const first = feed === 'none' ? 'without a feed, stop all writes and ' : '';
  throw new Failure(EXIT.refused, `the differing keys are copied again; ${first}verify once more`);
}

/** The error for a problem that does not pass by itself. */
function stuck({ managed }: VerbContext, { mode, problem, source }: Running): Failure {
  if (managed !== undefined)
    return new Failure(EXIT.refused, `${problem}\n'slotcache imports show ${managed.name}' says what to do.`);
  const remedy = problem.includes(NO_MIRROR) ? MIRROR_REMEDY : remedyOf(problem);
  const isInside = (source === 'this cluster') === (mode === 'source-first');
  const end = isInside
    ? "'slotcache dualwrite stop'"
    : "take the clients off the proxies, and run 'slotcache dualwrite stop --force'";
  return new Failure(EXIT.refused, `${problem}\n${remedy} To give up instead: ${end}`);
}

function verificationText({ changing, checked, differing, keys }: Verified['verification']): string {
  const more =
    differing > keys.length ? [`and ${differing - keys.length} more, which are in the log of the mirror`] : [];
  const note = changing > 0 ? ` (${changing} were being written, and were copied instead)` : '';
  return [...keys, ...more, `${differing} differing keys of ${checked}${note}`].join('\n');
}
