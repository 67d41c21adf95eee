/**
 * rateLimit: a token bucket for each user.
 *
 * A bucket is stored as the time at which it will be full again. A full one need not be stored at all.
 */
import { CacheError, realClock } from '../../../../base';
import { commands, type CommandSpec } from '../../../../commands';
import { ReplyError } from '../../../../resp';
import type { Command, Middleware } from '../middleware';

export interface RateLimitOptions {
  readonly perSecond: number;
  /** So many commands may come at once. The default is those of one second. */
  readonly burst?: number;
  /** Commands with the same result share a limit, and null stands for no limit. The default is the user. */
  readonly by?: (command: Command) => string | number | null;
}

/** A client could not connect if these were refused, or would go on as the wrong user or in the wrong database. */
const FREE = /^(?:AUTH|HELLO|SELECT|INFO|WATCH|UNWATCH|[PS]?UNSUBSCRIBE|CLIENT (?:SETINFO|SETNAME|TRACKING|CACHING))$/;
const IS_FREE = commands.all.map(({ name }) => FREE.test(name));
const SWEEP_SIZE_MIN = 1000;

/**
 * Middleware that refuses the commands beyond a rate. Each gateway and each worker counts by itself.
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
  return (command, next) => {
    const bucket = FREE.test(command.name) ? null : by(command);
    if (bucket === null) return next(command);
    const nowMs = realClock.monotonicMs();
    const owedMs = Math.max(0, (fullAtMs.get(bucket) ?? 0) - nowMs);
    if (owedMs > (burst - 1) * intervalMs) return refusal;
    fullAtMs.set(bucket, nowMs + owedMs + intervalMs);
    if (fullAtMs.size > sweepSize) {
      for (const [each, atMs] of fullAtMs) if (atMs < nowMs) fullAtMs.delete(each);
      sweepSize = Math.max(SWEEP_SIZE_MIN, 2 * fullAtMs.size);
    }
    return next(command);
  };
}

export function isFreeOfRate({ id }: CommandSpec): boolean {
  return IS_FREE[id];
}

function userOf({ user }: Command): string {
  return user;
}
