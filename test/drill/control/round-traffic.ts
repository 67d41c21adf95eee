/**
 * The traffic of a round: probers that write through some proxies, and their results. It starts a second before
 * the fault and ends a second after the repair. A round without traffic proves nothing, so each prober must get
 * replies before and after the fault.
 */
import type { Random } from '../../../src/base';
import type { Node } from '../../harness/node';
import { sleep } from '../../harness/until';
import type { Zone } from '../../harness/zones';
import { Prober, type ProbeResult } from './prober';

/** The time of traffic before the fault and after the repair. */
const BEFORE_MS = 1000;
const AFTER_MS = 1000;
/** The minimum number of acknowledged writes before and after, of about a thousand. */
export const ACKNOWLEDGED_MIN = 200;
/** A random delay, so that faults happen at different phases of the cluster's timers. */
const JITTER_MS = 100;

/** The probers of a round. */
export class Traffic {
  private constructor(private readonly probers: ReadonlyMap<Node<Zone>, Prober>) {}

  /**
   * Starts a prober through each proxy. Resolves when they have been writing for a second.
   * @param perMs number of writes per millisecond
   */
  static async begin(proxies: readonly Node<Zone>[], name: string, random: Random, perMs = 1): Promise<Traffic> {
    const probers = proxies.map((proxy): [Node<Zone>, Prober] => [
      proxy,
      new Prober({ host: proxy.zone.host, port: proxy.port }, `${name}:${proxy.zone.number}`, perMs),
    ]);
    await sleep(BEFORE_MS + random.below(JITTER_MS));
    for (const [, prober] of probers) await prober.untilAcknowledged(ACKNOWLEDGED_MIN, 0);
    return new Traffic(new Map(probers));
  }

  /**
   * Returns the time of the first acknowledgement through this proxy at or after `ms`, or null if there is none
   * yet.
   */
  firstAckAfter(proxy: Node<Zone>, ms: number): number | null {
    return this.probers.get(proxy)!.firstAckAfter(ms);
  }

  /** Continues for a second, then ends the traffic. @param struckMs time of the fault */
  async end(struckMs: number): Promise<Written> {
    const repairedMs = performance.now();
    await sleep(AFTER_MS);
    for (const prober of this.probers.values()) await prober.untilAcknowledged(ACKNOWLEDGED_MIN, repairedMs);
    const results = new Map<Node<Zone>, ProbeResult>();
    await Promise.all([...this.probers].map(async ([proxy, prober]) => results.set(proxy, await prober.end())));
    return new Written(results, struckMs, repairedMs);
  }
}

/** The results of a round's probers. */
export class Written {
  constructor(
    private readonly results: ReadonlyMap<Node<Zone>, ProbeResult>,
    private readonly struckMs: number,
    private readonly repairedMs: number,
  ) {}

  /** Returns the results of one proxy. */
  through(proxy: Node<Zone>): ProbeResult {
    return this.results.get(proxy)!;
  }

  /** Returns the combined results of some proxies. */
  throughAll(proxies: readonly Node<Zone>[]): ProbeResult {
    return combined(proxies.map((proxy) => this.through(proxy)));
  }

  /** The combined results of all proxies. */
  get all(): ProbeResult {
    return combined([...this.results.values()]);
  }

  /** Reports proxies with hardly any writes before the fault or after the repair. */
  get problems(): string[] {
    return [...this.results].flatMap(([{ name }, { acknowledged }]) => {
      const before = acknowledged.filter(({ ackedMs }) => ackedMs < this.struckMs).length;
      const after = acknowledged.filter(({ ackedMs }) => ackedMs >= this.repairedMs).length;
      return Math.min(before, after) >= ACKNOWLEDGED_MIN
        ? []
        : [`hardly any traffic through ${name}: ${before} writes before, ${after} after`];
    });
  }
}

/** Combines several results. */
export function combined(results: readonly ProbeResult[]): ProbeResult {
  const errors = new Map<string, number>();
  for (const result of results) addTo(errors, result.errors);
  return {
    acknowledged: results.flatMap(({ acknowledged }) => acknowledged),
    errors,
    unknown: results.reduce((sum, { unknown }) => sum + unknown, 0),
  };
}

/** Adds the counts to the sums. */
export function addTo(sums: Map<string, number>, counts: ReadonlyMap<string, number>): void {
  for (const [name, count] of counts) sums.set(name, (sums.get(name) ?? 0) + count);
}
