/** Events: counts what one open cache does, and publishes it on the channels of `node:diagnostics_channel`. */
import { channel, tracingChannel } from 'node:diagnostics_channel';
import { realClock } from '../base';

const HIT = channel('slotcache:hit');
const MISS = channel('slotcache:miss');
const STALE = channel('slotcache:stale');
const ERROR = channel('slotcache:error');
const LOAD = tracingChannel('slotcache:load');

export class Events {
  readonly counts = { hits: 0, nearHits: 0, staleHits: 0, misses: 0, loads: 0, loadErrors: 0, loadMs: 0, errors: 0 };

  constructor(private readonly name: string) {}

  hit(key: string, isNear: boolean): void {
    this.counts.hits++;
    if (isNear) this.counts.nearHits++;
    if (HIT.hasSubscribers) HIT.publish({ name: this.name, key, isNear });
  }

  miss(key: string): void {
    this.counts.misses++;
    if (MISS.hasSubscribers) MISS.publish({ name: this.name, key });
  }

  /** @param error that of the loader, for which the value stands in */
  stale(key: string, error?: unknown): void {
    this.counts.staleHits++;
    if (STALE.hasSubscribers) STALE.publish({ name: this.name, key, error });
  }

  error(error: Error): void {
    this.counts.errors++;
    if (ERROR.hasSubscribers) ERROR.publish({ name: this.name, error });
  }

  async load(key: string, load: () => Promise<unknown>): Promise<unknown> {
    const { counts, name } = this;
    const beganMs = realClock.monotonicMs();
    counts.loads++;
    try {
      return await LOAD.tracePromise(load, { name, key });
    } catch (error) {
      counts.loadErrors++;
      throw error;
    } finally {
      counts.loadMs += realClock.monotonicMs() - beganMs;
    }
  }
}
