/**
 * Rate: a token bucket that holds the commands of one second.
 *
 * It is stored as the time at which it will be full again. A command that finds it empty takes a token of the future, and waits
 * for that. So the commands of all connections pass in the order of their arrival.
 *
 * Libraries do not repeat a refused command: BullMQ then takes a finished job for stalled, and runs it again. So commands wait.
 * No node reads on from a client whose command waits, so the wait grows with the number of connections and not with their pipelines.
 */
import { SECOND_MS, storeAsDoubles } from '../../base';
import { commands, type CommandSpec } from '../../commands';

/** A command that would wait longer is refused. The locks of job queues last about 30 s, and are renewed after half of that. */
export const DELAY_MS_MAX = 10_000;
/** No timer is shorter, so a shorter wait is left to the next commands. */
export const DELAY_MS_MIN = 1;

/** A client could not connect if these were refused, or would go on as the wrong user or in the wrong database. */
const FREE = /^(?:AUTH|HELLO|SELECT|INFO|WATCH|UNWATCH|[PS]?UNSUBSCRIBE|CLIENT (?:SETINFO|SETNAME|TRACKING|CACHING))$/;
const IS_FREE = commands.all.map(({ name }) => FREE.test(name));

export class Rate {
  private fullAtMs = 0;

  constructor() {
    storeAsDoubles(this, 'fullAtMs');
  }

  /** How long the next command must wait. It is 0 or at least DELAY_MS_MIN. */
  waitMs(perSecond: number, nowMs: number): number {
    const waitMs = this.fullAtMs - nowMs + SECOND_MS / perSecond - SECOND_MS;
    return waitMs < DELAY_MS_MIN || perSecond === Infinity ? 0 : waitMs;
  }

  take(perSecond: number, nowMs: number): void {
    this.fullAtMs = Math.max(this.fullAtMs, nowMs) + SECOND_MS / perSecond;
  }
}

export function isFreeOfRate({ id }: CommandSpec): boolean {
  return IS_FREE[id];
}

export function isNameFreeOfRate(name: string): boolean {
  return FREE.test(name);
}
