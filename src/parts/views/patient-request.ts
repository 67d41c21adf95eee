/**
 * Requests to config servers from a program that starts a cluster. On a slow machine, leaders change and nodes answer
 * late although nothing is broken, so the request is repeated. Its request id lets it take effect only once.
 */
import { CacheError } from '../../base';

const TRANSIENT = /^(NOQUORUM|UNKNOWNOUTCOME|REFUSED .* does not answer within )/;

/** @param pause waits before the next attempt, or rejects to give up */
export async function requestPatiently<Answer>(
  send: () => Promise<Answer>,
  pause: (reason: string) => Promise<void>,
): Promise<Answer> {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (!(error instanceof CacheError && TRANSIENT.test(error.message))) throw error;
      await pause(error.message);
    }
  }
}
