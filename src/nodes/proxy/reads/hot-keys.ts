/**
 * HotKeys: the keys with the most requests, bytes and writes, estimated from a random sample.
 *
 * A request that is not sampled costs one decrement. The sample has about SAMPLES_PER_WINDOW requests whatever the load
 * is, so it is counted exactly and needs no sketch. Rates cover the last two windows. A key with 2 % of the requests of
 * a busy proxy is sampled about 10 times in them.
 */
import { stringOfBytes } from '../../../base';
import { findKeys, FLAG_READONLY, KeyPositions, type CommandSpec } from '../../../commands';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import type { Pipeline } from '../servers/pipeline';

export const HOT_WINDOW_MS = 200;
const SAMPLES_PER_WINDOW = 250;
/** At most one of so many requests is sampled. */
const PERIOD_MIN = 32;
/** With fewer samples, a high rate may be chance. */
export const HOT_SAMPLES_MIN = 4;
/** Longer names are cut, and never cached. */
export const HOT_KEY_BYTES_MAX = 512;

export const HOT_MEASURES = ['requests', 'bytes', 'writes'] as const;
export type HotMeasure = (typeof HOT_MEASURES)[number];

export interface HotKey extends Record<HotMeasure, number> {
  /** The text has one character per byte. */
  readonly key: string;
  readonly database: number;
  samples: number;
}

/** One sampled request, which stands for `weight` requests. */
export interface KeySample {
  readonly counts: HotKey;
  readonly weight: number;
}

export class HotKeys {
  /** Callers decrement it for each request, and call `sample` at 0. */
  countdown = PERIOD_MIN;
  private period = PERIOD_MIN;
  private sampled = 0;
  private requests = 0;
  /** The first window is the newest, and is still open. */
  private readonly windows: { readonly startMs: number; readonly keys: Map<string, HotKey> }[] = [];
  private readonly positions = new KeyPositions();

  constructor(private readonly node: ProxyNode) {
    this.rotate();
  }

  /** @param server the one that has just got the command, or the size of the reply */
  sample(session: Session, spec: CommandSpec, server: Pipeline | number, command = session.command): void {
    const { random } = this.node.world;
    const { period, positions } = this;
    // The load has risen within the window.
    if (++this.sampled % (2 * SAMPLES_PER_WINDOW) === 0) this.period *= 4;
    this.requests += period;
    this.countdown = 1 + random.below(2 * this.period - 1);
    const count = findKeys(spec, command, positions);
    if (count <= 0) return;
    const at = positions.positions[random.below(count)];
    const key = stringOfBytes(
      command.buffer,
      command.starts[at],
      Math.min(command.ends[at], command.starts[at] + HOT_KEY_BYTES_MAX),
    );
    const counts = countsIn(this.windows[0].keys, key, session.database);
    counts.samples++;
    counts.requests += period * count;
    if ((spec.flags & FLAG_READONLY) === 0) counts.writes += period * count;
    counts.bytes += period * (command.commandEnd - command.commandStart + (typeof server === 'number' ? server : 0));
    if (typeof server !== 'number') server.measureReply({ counts, weight: period });
  }

  addBytes({ counts, weight }: KeySample, bytes: number): void {
    counts.bytes += weight * bytes;
  }

  /** Must be called every HOT_WINDOW_MS. */
  rotate(): void {
    this.windows.unshift({ startMs: this.node.world.clock.monotonicMs(), keys: new Map() });
    this.windows.splice(3);
    this.period = Math.max(PERIOD_MIN, Math.round(this.requests / SAMPLES_PER_WINDOW));
    this.countdown = Math.min(this.countdown, 2 * this.period);
    this.sampled = this.requests = 0;
  }

  /** The figures are per second. */
  top(measure: HotMeasure, count: number): HotKey[] {
    return topOf(this.allCounts(), measure, count, 1000 / this.spanMs);
  }

  /** Returns the requests per second for all keys together. */
  totalRequests(): number {
    return Math.round((this.allCounts().reduce((sum, { requests }) => sum + requests, 0) * 1000) / this.spanMs);
  }

  private get spanMs(): number {
    return Math.max(HOT_WINDOW_MS, this.node.world.clock.monotonicMs() - this.windows.at(-1)!.startMs);
  }

  private allCounts(): HotKey[] {
    return this.windows.flatMap(({ keys }) => [...keys.values()]);
  }
}

/** Adds up the figures of equal keys, and returns the keys with the largest. */
export function topOf(all: readonly HotKey[], measure: HotMeasure, count: number, factor = 1): HotKey[] {
  const sums = new Map<string, HotKey>();
  for (const each of all) {
    const sum = countsIn(sums, each.key, each.database);
    sum.samples += each.samples;
    for (const name of HOT_MEASURES) sum[name] += Math.round(each[name] * factor);
  }
  return [...sums.values()]
    .filter((sum) => sum[measure] > 0)
    .sort((a, b) => b[measure] - a[measure])
    .slice(0, count);
}

function countsIn(keys: Map<string, HotKey>, key: string, database: number): HotKey {
  const name = `${database} ${key}`;
  let counts = keys.get(name);
  if (counts === undefined) keys.set(name, (counts = { key, database, samples: 0, requests: 0, bytes: 0, writes: 0 }));
  return counts;
}
