/**
 * The reservation of a stop (`cachectl machines ok-to-stop`), so that only one machine at a time is told that it may stop.
 *
 * It is in the state, because the leader may be on the machine that stops. It ends when the daemons of that machine have started
 * again, since the usual checks then know whether they are back. If they never stop, it lapses.
 */
import * as v from 'valibot';
import { MINUTE_MS, type Clock, type Parsed } from '../../../base';
import { refuse, type StateParts } from '../state/state-parts';
import { hostOf } from './records';

export const RESERVED_MINUTES = 3;

export type ReservedStop = Parsed<typeof RESERVED_STOP>;
export const RESERVED_STOP = v.object({
  host: v.string(),
  /** The version of the view that has brought it. */
  version: v.number(),
  /** The data nodes and proxies that ran there at that time. */
  runIds: v.array(v.string()),
});

export interface ReserveStop {
  readonly does: 'reserve-stop';
  readonly host: string;
  /** The version of the reservation that the leader has found ended; 0 for none. So of two requests at once, the first wins. */
  readonly after: number;
}

/** @throws CacheError BAD_VIEW */
export function reserveStop(state: StateParts, { after, host }: ReserveStop): Partial<StateParts> {
  const { stop, view } = state;
  if (stop !== undefined && stop.version !== after && stop.host !== host) refuse(whyWait(stop));
  return { stop: { host, version: view.version + 1, runIds: runIdsOn(state, host) } };
}

export function whyWait({ host }: ReservedStop): string {
  return `${host} has reserved a stop, which lasts until it has restarted, or for ${RESERVED_MINUTES} minutes`;
}

/** Measures the age of a reservation from the moment at which this config server has learnt of it. */
export class StopWatch {
  private seen = { version: 0, atMs: 0 };

  constructor(private readonly clock: Clock) {}

  /** Returns the reservation that holds now. It must be called regularly. */
  holding(state: StateParts): ReservedStop | null {
    const { stop } = state;
    if (stop === undefined) return null;
    const nowMs = this.clock.monotonicMs();
    if (stop.version !== this.seen.version) this.seen = { version: stop.version, atMs: nowMs };
    if (nowMs - this.seen.atMs > RESERVED_MINUTES * MINUTE_MS) return null;
    const present = runIdsOn(state, stop.host);
    return present.length === 0 || present.some((runId) => stop.runIds.includes(runId)) ? stop : null;
  }
}

function runIdsOn({ members, proxies }: StateParts, host: string): string[] {
  return [...members, ...proxies].flatMap(([address, { runId }]) => (hostOf(address) === host ? runId : []));
}
