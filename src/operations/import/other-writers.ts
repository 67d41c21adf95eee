/** The guard before a switch: nobody may write to the old server except through the proxies. */
import { poll, rest, type OperationContext } from '../context';
import type { ConfigClient } from '../control/client';
import { Problem } from '../problem';

/** The mirror knows the time of a write only so well. */
const MARGIN_MS = 2000;
const FIRST_LOOK_MS_MAX = 10_000;

/**
 * Waits until those who have written lately have stayed quiet, which can take two minutes.
 * @throws Problem conflict, if one writes again or is still listed after `waitMsMax`, or if there is no list (rejects)
 */
export async function refuseOtherWriters(
  context: OperationContext & { control: ConfigClient },
  waitMsMax = Infinity,
): Promise<void> {
  const { clock } = context.world;
  for (const startMs = clock.monotonicMs(); ; await rest(context)) {
    const shown = await poll(context, () => context.control.read('DUALWRITE SHOW'));
    const waitedMs = clock.monotonicMs() - startMs;
    if (shown.mode === 'off') return;
    const { 'other-writers': writers = [], 'other-writers-quiet-ms': quietMs = 0, source } = shown;
    if (writers === 'unknown') {
      if (waitedMs <= FIRST_LOOK_MS_MAX) continue;
      throw new Problem(
        'conflict',
        `the mirror has not seen yet who writes to ${source}. 'slotcache dualwrite show' says what it is doing; --force goes on anyway`,
      );
    }
    if (writers.length === 0) return;
    const names = writers.join(', ');
    if (waitedMs - quietMs > MARGIN_MS || waitedMs > waitMsMax)
      throw new Problem(
        'conflict',
        `${source} still gets writes without the proxies, which this cluster would miss: from ${names}. Stop those clients or give them the address of the proxies; --force goes on anyway`,
      );
    context.report(`waiting whether ${names} writes again`);
  }
}
