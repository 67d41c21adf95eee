/**
 * rateLimit: a token bucket for each user, as in parts/acl/rate.ts, but with a burst of any size. A full one is not stored at all.
 */
import { CacheError, realClock, realTimers } from '../../../../base';
import { DELAY_MS_MAX, DELAY_MS_MIN, isNameFreeOfRate } from '../../../../parts/acl';
import { ReplyError } from '../../../../resp';
import type { Command, Middleware } from '../middleware';

export interface RateLimitOptions {
  readonly perSecond: number;
  /** So many commands may come at once. The default is those of one second. */
  readonly burst?: number;
  /** Commands with the same result share a limit, and null stands for no limit. The default is the user. */
  readonly by?: (command: Command) => string | number | null;
}

const SWEEP_SIZE_MIN = 1000;

/**
 * Middleware that delays the commands beyond a rate, and refuses those that would wait for over 10 s. Each gateway and each worker counts by itself.
 * @example
 * rateLimit({ perSecond: 1000 });
 */
export function rateLimit(options: RateLimitOptions): Middleware {
  const { perSecond, burst = Math.max(1, perSecond), by = userOf, ...others } = { ...options };
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new CacheError('BAD_SETTING', `rateLimit() has no option '${unknown}', only: perSecond, burst, by`);
  if (!(perSecond > 0 && burst >= 1) || typeof by !== 'function')
    throw new CacheError(
      'BAD_SETTING',
      'rateLimit() takes { perSecond } above 0, a burst from 1 on, and a function as by',
    );
  const refusal = new ReplyError(`ERR rate limit of ${perSecond} commands per second exceeded`);
  const intervalMs = 1000 / perSecond;
  const fullAtMs = new Map<string | number, number>();
  let sweepSize = SWEEP_SIZE_MIN;
  return (command, next, send) => {
    const bucket = isNameFreeOfRate(command.name) ? null : by(command);
    if (bucket === null) return next(command);
    const nowMs = realClock.monotonicMs();
    const owedMs = Math.max(0, (fullAtMs.get(bucket) ?? 0) - nowMs);
    const waitMs = owedMs - (burst - 1) * intervalMs;
    if (waitMs > DELAY_MS_MAX) return refusal;
    fullAtMs.set(bucket, nowMs + owedMs + intervalMs);
    if (fullAtMs.size > sweepSize) {
      for (const [each, atMs] of fullAtMs) if (atMs < nowMs) fullAtMs.delete(each);
      sweepSize = Math.max(SWEEP_SIZE_MIN, 2 * fullAtMs.size);
    }
    if (waitMs < DELAY_MS_MIN) return next(command);
    return (send?.exchange?.delay?.(waitMs) ?? delayWithoutGateway(waitMs)).then(() => next(command));
  };
}

function delayWithoutGateway(waitMs: number): Promise<void> {
  return new Promise((resolve) => realTimers.after(waitMs, resolve, true));
}

function userOf({ user }: Command): string {
  return user;
}
