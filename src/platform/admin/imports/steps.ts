/**
 * The steps of a task that begin, verify, switch and stop a dual write. Each reads its state from the config servers first.
 */
import { CacheError, MINUTE_MS } from '../../../base';
import type { DualWriteReply } from '../../../nodes/config';
import { openAccess } from '../../../parts/external';
import { isInSync, NO_MIRROR, Progress, whyNotSwitched, wordsOfAdditions, type Running } from '../../../operations';
import type { ClusterRecord } from '../clusters/records';
import type { StepFields } from '../plans/plan';
import { Problem } from '../problem';
import type { StepContext, StepHandlers } from '../tasks/steps/context';

const PATIENCE_MS = MINUTE_MS;

export const IMPORT_STEPS: StepHandlers<`${'begin' | 'update' | 'verify' | 'switch' | 'stop'}-import`> = {
  'begin-import': {
    run: (step, context) =>
      context.until(async () => {
        if ((await settled(context)).mode !== 'off') return null;
        const direction = step.external === 'source' ? 'FROM' : 'TO';
        await context.change('DUALWRITE', 'START', direction, ...serverWords(step, context.cluster)).catch(failIfFinal);
        return null;
      }, PATIENCE_MS),
    undo: (_, context) => stop(context, true),
  },
  'update-import': {
    async run(step, context) {
      await settled(context);
      await context.change('DUALWRITE', 'UPDATE', ...serverWords(step, context.cluster)).catch(failIfFinal);
    },
  },
  'verify-import': {
    async run(_, context) {
      await watch(context, isInSync);
      await context.change('DUALWRITE', 'VERIFY');
      const { verification } = await watch(context, (shown) => shown.verification?.state === 'complete');
      // The mirror copies those keys again, so the next try of this step can succeed.
      if (verification?.state === 'complete' && verification.differing > 0)
        throw new Error(`${verification.differing} keys differ; does a client write to the side that does not answer?`);
    },
  },
  'switch-import': {
    async run({ mode }, context) {
      await watch(context, (shown) => shown.mode === mode || isInSync(shown));
      await context.change('DUALWRITE', 'SET-MODE', mode).catch((error: Error) => {
        throw new Error(whyNotSwitched(error) ?? error.message, { cause: error });
      });
    },
  },
  'stop-import': { reversibility: 'final', run: ({ isForced }, context) => stop(context, isForced) },
};

/** The URL and the options of START and UPDATE. */
export function serverWords(
  { addresses, options }: StepFields['update-import'],
  { importAccess = '', secret }: Pick<ClusterRecord, 'importAccess' | 'secret'>,
): string[] {
  const access = openAccess(importAccess, secret);
  if (access === null) return [addresses.join(), ...options];
  const url = `${access.usesTls ? 'rediss' : 'redis'}://${encodeURIComponent(access.user)}:@${addresses.join()}`;
  return [url, ...options, ...wordsOfAdditions(access)];
}

async function stop(context: StepContext, isForced: boolean): Promise<void> {
  if ((await settled(context)).mode !== 'off')
    await context.change('DUALWRITE', 'STOP', ...(isForced ? ['FORCE'] : []));
}

/** Waits for the end of a start, switch or stop, which an interrupted try may have begun. */
async function settled(context: StepContext): Promise<DualWriteReply> {
  let shown!: DualWriteReply;
  await context.until(async () => {
    shown = await context.control.read('DUALWRITE', 'SHOW');
    return shown.mode === 'off' || shown.phase === 'running' ? null : `the dual write is ${shown.phase}`;
  }, PATIENCE_MS);
  return shown;
}

/** Waits as long as the mirror advances. If it does not, the task is rolled back, which frees the cluster for a repair. */
async function watch(context: StepContext, isOver: (shown: Running) => boolean): Promise<Running> {
  const progress = new Progress();
  let last!: Running;
  await context.until(async () => {
    const shown = await settled(context);
    if (shown.mode === 'off') throw new Problem('conflict', 'the dual write was stopped');
    last = shown;
    if (isOver(shown)) return null;
    const { stalledMs, text } = progress.read(shown, context.platform.world.clock.monotonicMs());
    if (stalledMs > PATIENCE_MS) throw new Problem('unavailable', `${shown.problem}; see \`imports show\``);
    return text;
  }, Infinity);
  return last;
}

/** A refusal is final, unless the leader has not heard of the new mirror yet. */
function failIfFinal(error: Error): never {
  const isFinal = error instanceof CacheError && error.code === 'REPLY' && !error.message.endsWith(NO_MIRROR);
  throw isFinal ? new Problem('refused', error.message.replace(/^[A-Z]+ /, '')) : error;
}
