/**
 * HitEstimator: the hit ratio that this node would have with a half, twice and four times its `maxmemory`.
 *
 * An estimate is the measured hit ratio, corrected by what a model does otherwise with the sampled keys. Very hot keys
 * and keys that never exist fare alike anywhere, so it does not matter whether they are in the sample. Older reads fade
 * out. A figure that is uncertain is left out.
 *
 * The simulation runs only on a node that evicts by itself, because a replica gets evictions as deletions. It begins
 * again when the limit or the policy changes. The sample shrinks on a busy node, which bounds the CPU time.
 */
import { MINUTE_MS } from '../../../base';
import type { Fields } from '../../../parts/metrics';
import type { DataNode } from '../data-node';
import { FACTORS, OWN, Simulation } from './simulation';

type Host = Pick<DataNode, 'isReplica' | 'keyspace' | 'settings' | 'statistics' | 'world'>;

export interface HitEstimate {
  /** The multiple of `maxmemory`. For 1, the ratio is the measured one of the same reads. */
  readonly factor: (typeof FACTORS)[number];
  readonly ratio: number;
}

const FIELDS = {
  0.5: 'slotcache_hit_ratio_at_half',
  1: 'slotcache_hit_ratio_at_1x',
  2: 'slotcache_hit_ratio_at_2x',
  4: 'slotcache_hit_ratio_at_4x',
} as const;

/** What a figure needs. The last two are shares of all reads. */
const SAMPLED_READS_MIN = 1000;
const MODEL_KEYS_MIN = 32;
const STANDARD_ERROR_MAX = 0.015;
const DOUBT_MAX = 0.03;

/** The counts are halved each minute while there are ample reads, and otherwise seldom. */
const AMPLE_READS = 4000;
const QUIET_HALF_LIFE_MS = 30 * MINUTE_MS;

/**
 * The sample is halved when its events exceed this pace by a burst. The burst is longer if few keys fill the model. An
 * event takes about 5 µs, because it finds the processor's caches cold (measured).
 */
const EVENTS_PER_MS = 0.5;
const BURST_EVENTS = { ample: 10_000, scarce: 400_000 };
const AMPLE_KEYS = 800;
/** If a smaller sample still has too many events, the node is so busy that its CPU matters more. */
const SCARCE_RATE_MIN = 1 / 128;
const FILLED_SHARE = 0.25;
/** A sample cannot grow. If it has become too small, the simulation begins again, at this age or without keys. */
const RENEWAL_MS = 15 * MINUTE_MS;

export class HitEstimator {
  private simulation: Simulation | null = null;
  private dataBytesMin = 0;
  private startedMs = 0;
  private fadedMs = 0;
  private tickedMs = 0;
  /** The parts of the node's counters that have faded out. */
  private pastHits = 0;
  private pastMisses = 0;

  constructor(private readonly node: Host) {
    node.settings.onChange('maxmemory', () => this.restart());
    node.settings.onChange('maxmemory-policy', () => this.restart());
    this.restart();
  }

  /** Must be called about ten times a second, between commands. */
  tick(): void {
    const { node, simulation } = this;
    if (simulation === null || node.isReplica) return this.restart();
    const nowMs = node.world.clock.monotonicMs();
    if (simulation.isSeeding) this.resetCounts();
    simulation.maintain();
    const { bytes, bytesMax, count } = simulation.models[OWN];
    const allowed = EVENTS_PER_MS * (nowMs - this.tickedMs);
    simulation.events = Math.max(0, simulation.events - allowed);
    this.tickedMs = nowMs;
    const isScarce = count < AMPLE_KEYS && bytes > bytesMax * FILLED_SHARE && simulation.rate >= SCARCE_RATE_MIN;
    const burst = isScarce ? BURST_EVENTS.scarce : BURST_EVENTS.ample;
    if (simulation.events > burst) simulation.halveRate();
    if (nowMs - this.fadedMs >= (simulation.sampledReads >= AMPLE_READS ? MINUTE_MS : QUIET_HALF_LIFE_MS))
      this.fade(0.5);
    const isStarved = simulation.rate < 1 && count < 2 * MODEL_KEYS_MIN;
    if (isStarved && (nowMs - this.startedMs >= RENEWAL_MS || node.keyspace.arena.usedBytes === 0)) this.restart();
  }

  /** Forgets the reads so far. The models keep their keys. */
  resetCounts(): void {
    this.fade(0);
  }

  estimates(): HitEstimate[] {
    const { simulation } = this;
    if (simulation === null || simulation.isSeeding || simulation.sampledReads < SAMPLED_READS_MIN) return [];
    const { models, rate, tallies } = simulation;
    const hits = this.node.statistics.keyspaceHits - this.pastHits;
    const misses = this.node.statistics.keyspaceMisses - this.pastMisses;
    const reads = hits + misses;
    const estimates: HitEstimate[] = [];
    for (const [i, factor] of FACTORS.entries()) {
      const isUncertain =
        models[i].isStuck ||
        (rate < 1 && Math.min(models[i].count, models[OWN].count) < MODEL_KEYS_MIN) ||
        tallies[i].standardError(rate) > STANDARD_ERROR_MAX * reads ||
        Math.min(misses, tallies[i].doubtfulReads) > DOUBT_MAX * reads;
      const ratio = Math.max(0, Math.min(1, (hits - tallies[i].extraMisses) / reads));
      if (reads > 0 && (i === OWN || !isUncertain)) estimates.push({ factor, ratio });
    }
    return estimates;
  }

  /** The fields of INFO. */
  fields(): Fields {
    const fields: Fields = {};
    for (const { factor, ratio } of this.estimates()) fields[FIELDS[factor]] = ratio.toFixed(4);
    return fields;
  }

  /** Saves the memory and the time of the simulation until the node has so much data. */
  postpone(dataBytesMin: number): void {
    this.dataBytesMin = dataBytesMin;
    this.restart();
  }

  /** Begins again with the keys that the node has. */
  restart(): void {
    const { isReplica, keyspace, settings, world } = this.node;
    const { maxmemory, 'maxmemory-policy': policy } = settings.values;
    keyspace.probe = this.simulation = null;
    keyspace.probedHashEnd = 0;
    if (maxmemory === 0 || policy === 'noeviction' || isReplica || keyspace.arena.usedBytes < this.dataBytesMin) return;
    this.simulation = new Simulation(keyspace, maxmemory, policy);
    this.startedMs = this.tickedMs = world.clock.monotonicMs();
    this.resetCounts();
  }

  /** Multiplies the weight of all reads so far. */
  private fade(factor: number): void {
    const { simulation } = this;
    if (simulation === null) return;
    const { keyspaceHits, keyspaceMisses } = this.node.statistics;
    this.pastHits = keyspaceHits - factor * (keyspaceHits - this.pastHits);
    this.pastMisses = keyspaceMisses - factor * (keyspaceMisses - this.pastMisses);
    simulation.sampledReads *= factor;
    for (const tally of simulation.tallies) tally.scale(factor);
    this.fadedMs = this.node.world.clock.monotonicMs();
  }
}
