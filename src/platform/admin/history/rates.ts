/**
 * Rates: how fast the counters of one process have grown since its previous scrape.
 *
 * Each process is compared only with itself, and sums are made of rates, never of counters. So a restart, a reset or a
 * failover leaves a rate out for one round, but cannot cause a spike.
 */
import type { Measured } from './arithmetic';
import type { SampleName, Scraped } from './scraped';

export class Rates {
  private before = new Map<string, number>();
  private now = new Map<string, number>();
  private scrapedAtMs = -Infinity;
  private uptimeSeconds: Measured;
  /** The time since the previous scrape; undefined if there was none of this process. */
  seconds: Measured;

  /** Begins a round, in which each counter must be asked for. `startMs` is on the monotonic clock. */
  advance(scraped: Scraped, startMs: number): this {
    const betweenRounds = (startMs - this.scrapedAtMs) / 1000;
    const uptime = scraped.sum('slotcache_uptime_seconds');
    // Agents and HAProxy report no uptime.
    const seconds = uptime === undefined ? betweenRounds : uptime - (this.uptimeSeconds ?? Infinity);
    const isSameProcess = Number.isFinite(seconds) && seconds > 0 && (uptime ?? Infinity) >= betweenRounds;
    this.seconds = isSameProcess ? seconds : undefined;
    [this.before, this.now] = [this.now, new Map<string, number>()];
    this.scrapedAtMs = startMs;
    this.uptimeSeconds = uptime;
    return this;
  }

  /** Returns the growth per second, or undefined if the counter has fallen. A counter that is new has grown from 0. */
  of(key: string, count: Measured): Measured {
    if (count === undefined) return undefined;
    this.now.set(key, count);
    const growth = count - (this.before.get(key) ?? 0);
    return this.seconds === undefined || growth < 0 ? undefined : growth / this.seconds;
  }

  /** The rates of a family by the value of one label. Empty if any counter of it has fallen. */
  by(scraped: Scraped, name: SampleName, label: string): Map<number, number> {
    const rates = scraped.all(name).map(({ labels, value }) => {
      const key = Number(labels[label]);
      return [key, this.of(`${name} ${key}`, value)] as const;
    });
    const isValid = (entry: (typeof rates)[number]): entry is [number, number] =>
      entry[0] >= 0 && entry[1] !== undefined;
    return new Map(rates.every(isValid) ? rates : []);
  }

  /** The count of the previous round. */
  previous(key: string): Measured {
    return this.before.get(key);
  }
}
