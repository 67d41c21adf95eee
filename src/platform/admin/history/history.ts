/**
 * History: the figures of all subjects over time, in memory and in a file.
 *
 * It has its own clock, which follows the monotonic one, and the wall clock only over a restart. Times are converted when
 * they are read. So if the wall clock is set, all of the past moves with it, and no step is lost or overwritten.
 *
 * In each round, the meters of hosts, nodes and clusters turn samples (scraped.ts) into the figures of metrics.ts, with
 * rates.ts for counters. Health adds them here. Each subject has a Track, whose rings of cells (cells.ts) have a fixed
 * size, so memory does not grow with time. history-file.ts saves the tracks.
 */
import { join } from 'node:path';
import { MINUTE_MS } from '../../../base';
import { CLUSTERS, type ClusterOutline } from '../clusters/records';
import type { ClusterHealthDetail } from '../health/records';
import type { Platform } from '../platform';
import { rounded } from './arithmetic';
import { loadHistory, saveHistory, type Saved } from './history-file';
import {
  isPeakMetric,
  type Figures,
  type HistoryReader,
  type Lines,
  type Metric,
  type Period,
  type Subject,
} from './metrics';
import { tiersOf, Track, type Merge } from './track';

const SAVE_EVERY_MS = 10 * MINUTE_MS;
/** Smaller differences between the clocks are ignored, so that the times of steps stay the same. */
const CLOCK_JUMP_MS_MIN = 2000;
/** A round may be late by the time for which a scrape waits. The steps in between then get its figures. */
const LATE_MS_MAX = 10_000;
/** With fewer points, steps are counted back from the end of the period, so that they cover all of it. */
const ALIGNED_POINTS_MIN = 10;

/** Without a directory and a store, the history is of one cluster, and is not started. */
interface Owner extends Pick<Platform, 'world'>, Partial<Pick<Platform, 'store'>> {
  readonly settings: { readonly dir?: string; readonly 'scrape-interval-ms': number };
}

export class History implements HistoryReader {
  private readonly tracks = new Map<string, Track>();
  private readonly intervalMs: number;
  /** Add these to the monotonic clock for the own clock, and to the own clock for the wall clock. */
  private readonly originMs: number;
  private shiftMs = 0;
  /** The time of the last complete round, on the clock of the history. */
  private newestMs = -Infinity;
  private saving = Promise.resolve();

  constructor(private readonly platform: Owner) {
    const { settings, world } = platform;
    this.intervalMs = settings['scrape-interval-ms'];
    const wallMs = world.clock.wallMs();
    const monotonicMs = world.clock.monotonicMs();
    const saved = (settings.dir === undefined ? null : this.load()) ?? { atMs: wallMs, wallMs, tracks: [] };
    for (const track of saved.tracks) {
      this.tracks.set(keyOf(track.head), track.withInterval(this.intervalMs));
      this.newestMs = Math.max(this.newestMs, track.head.lastMs);
    }
    this.originMs = Math.max(saved.atMs + Math.max(0, wallMs - saved.wallMs), this.newestMs) - monotonicMs;
  }

  /** Saves regularly, until the returned function is called, which saves a last time. */
  start(): () => Promise<void> {
    const cancel = this.platform.world.timers.every(SAVE_EVERY_MS, () => void this.save());
    return () => {
      cancel();
      return this.save();
    };
  }

  /** Never rejects. */
  save(): Promise<void> {
    const { clock, files, log } = this.platform.world;
    const write = (): Promise<void> => {
      const times = { atMs: this.originMs + clock.monotonicMs(), wallMs: clock.wallMs() };
      return saveHistory(files, this.path, { ...times, tracks: [...this.tracks.values()] });
    };
    const report = (error: Error): void => log('warning', `The history cannot be saved: ${error.message}`);
    return (this.saving = this.saving.then(write).catch(report));
  }

  /** `cluster` is null for a host. `startMs` is the start of the round, on the monotonic clock. */
  add(subject: Subject, cluster: ClusterOutline | null, figures: Figures, startMs: number): void {
    const atMs = this.originMs + startMs;
    const owner = { cluster: cluster?.spec.name ?? '', createdAtMs: cluster?.createdAtMs ?? 0 };
    let track = this.tracks.get(keyOf(subject));
    if (track?.head.createdAtMs !== owner.createdAtMs) {
      const tiers = tiersOf(subject.kind, this.intervalMs);
      track = new Track({ ...subject, ...owner, tiers, firstMs: atMs, lastMs: atMs });
      this.tracks.set(keyOf(subject), track);
    }
    track.add(figures, atMs, this.intervalMs + LATE_MS_MAX);
  }

  addCluster(
    cluster: ClusterOutline,
    { groups, nodes, now }: Pick<ClusterHealthDetail, 'groups' | 'nodes' | 'now'>,
    startMs: number,
  ): void {
    const { name } = cluster.spec;
    this.add({ kind: 'cluster', name }, cluster, now, startMs);
    for (const group of groups) this.add({ kind: 'group', name: `${name}/${group.id}` }, cluster, group.now, startMs);
    for (const node of nodes) this.add({ kind: 'node', name: node.id }, cluster, node.now, startMs);
  }

  /** A round adds every subject that exists, if need be without figures. So this drops all others. */
  endRound(startMs: number): void {
    this.newestMs = this.originMs + startMs;
    for (const [key, { head }] of this.tracks) if (head.lastMs < this.newestMs) this.tracks.delete(key);
  }

  read(subjects: readonly Subject[], metrics: readonly Metric[], period: Period, merge?: Merge): Lines {
    const shiftMs = this.shiftToWallMs();
    const [fromMs, toMs] = [period.fromMs - shiftMs, period.toMs - shiftMs];
    const tracks = subjects.map((subject) => this.trackOf(subject));
    const pointMs = (period.toMs - period.fromMs) / period.pointsMax;
    const { stepMs, tier } = this.tierFor(tracks, fromMs, pointMs);

    // Each point merges `width` steps of the tier. The last one has the step `end`, and may not be full yet.
    const width = Math.max(1, Math.ceil(pointMs / stepMs));
    const end = Math.ceil((this.newestMs > fromMs ? Math.min(toMs, this.newestMs) : toMs) / stepMs);
    const last = period.pointsMax < ALIGNED_POINTS_MIN ? end : Math.ceil(end / width) * width;
    const length = Math.max(1, Math.min(period.pointsMax, Math.ceil((last - Math.floor(fromMs / stepMs)) / width)));
    const first = last - (length - 1) * width;

    const valuesOf = (track: Track | undefined, metric: Metric): (number | null)[] => {
      const how = merge ?? (isPeakMetric(metric) ? 'peak' : 'mean');
      const values: (number | null)[] = [];
      for (let step = first; step <= last; step += width) {
        const value = track?.merged(metric, tier, step - width + 1, Math.min(step, end), how) ?? null;
        values.push(value === null ? null : rounded(value));
      }
      return values;
    };
    const lines = subjects.flatMap(({ name }, i) =>
      metrics.map((metric) => ({ subject: name, metric, values: valuesOf(tracks[i], metric) })),
    );
    return { startMs: first * stepMs + shiftMs, stepMs: width * stepMs, lines };
  }

  /** Of the tiers that reach back far enough: the coarsest that has a step for each point, or else the finest. */
  private tierFor(
    tracks: readonly (Track | undefined)[],
    fromMs: number,
    pointMs: number,
  ): { tier: number; stepMs: number } {
    const all = tiersOf('cluster', this.intervalMs).map(({ stepMs }, tier) => ({ tier, stepMs }));
    const reaching = all.filter(({ tier }) => tracks.every((track) => track?.reaches(tier, fromMs) ?? true));
    return reaching.filter(({ stepMs }) => stepMs <= pointMs).at(-1) ?? reaching.at(0) ?? all.at(-1)!;
  }

  /** Ignores the track of a deleted cluster, which stays until the next round. */
  private trackOf(subject: Subject): Track | undefined {
    const track = this.tracks.get(keyOf(subject));
    if (track === undefined || subject.kind === 'host' || this.platform.store === undefined) return track;
    const { cluster, createdAtMs } = track.head;
    return this.platform.store.get(CLUSTERS, cluster)?.createdAtMs === createdAtMs ? track : undefined;
  }

  private shiftToWallMs(): number {
    const { clock } = this.platform.world;
    const shiftMs = clock.wallMs() - this.originMs - clock.monotonicMs();
    if (Math.abs(shiftMs - this.shiftMs) >= CLOCK_JUMP_MS_MIN) this.shiftMs = Math.round(shiftMs);
    return this.shiftMs;
  }

  private get path(): string {
    return join(this.platform.settings.dir!, 'history.bin');
  }

  private load(): Saved | null {
    const { files, log } = this.platform.world;
    try {
      return loadHistory(files, this.path);
    } catch (error) {
      log('warning', `The history starts empty, because '${this.path}' cannot be used: ${(error as Error).message}`);
      return null;
    }
  }
}

function keyOf({ kind, name }: Subject): string {
  return `${kind} ${name}`;
}
