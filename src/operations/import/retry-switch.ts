/**
 * A switch between the sides of a dual write holds commands back, so the config servers give an attempt up after a
 * moment. A burst of writes, a failover or a process that gets no CPU can therefore prevent one. Such an attempt changes
 * nothing, and the next one usually succeeds.
 */
import { rest, type OperationContext } from '../context';
import { isRefusal, type Refusal } from '../control/refusal';

const ATTEMPTS_MAX = 3;
const PAUSE_MS = 2000;

/** Rejects with the refusal of the last attempt if none succeeds. */
export async function retrySwitch<Answer>(
  context: Pick<OperationContext, 'signal' | 'world'>,
  attempt: () => Promise<Answer>,
): Promise<Answer> {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!isPreventedSwitch(error) || count === ATTEMPTS_MAX) throw error;
      context.world.log('warning', `not switched yet: ${error.obstacle}`);
      await rest(context, PAUSE_MS);
    }
  }
}

export function isPreventedSwitch(error: unknown): error is Refusal {
  return isRefusal(error, 'abandoned', 'unsafe', 'proxy-not-ready');
}
