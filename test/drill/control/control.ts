/**
 * Drills of the control plane: real processes in three zones are killed, frozen and cut off, again and again.
 *
 * All rounds of a variant use the same cluster, so each round starts with what the previous one left. The
 * promises (reliability F1–F4, C1–C4) are checked over all rounds. A failure is a quantile above its bound, a
 * second promotion, or a write that was acknowledged where it must not be. A line on standard error reports
 * each round.
 */
import { Random } from '../../../src/base';
import type { EngineName } from '../../harness/cluster';
import { Folder } from '../../harness/folder';
import type { RoundOptions } from '../kill';
import { skipped, type Report } from '../../harness/report';
import { configFlapping, configOneWay, configRing } from './config-link-rounds';
import { allConfigs, leader, leaders } from './config-rounds';
import { badDisk, slowDisk } from './disk-rounds';
import { figuresOf, judge, measurementsOf, type Bounds } from './figures';
import { DOWN_AFTER_MS, Formation, type Layout } from './formation';
import { cutGroup, flapping, oneWay } from './link-rounds';
import { both, cut, freeze, kill, planned } from './master-rounds';
import type { Round, RoundResult } from './round';
import { Zones } from '../../harness/zones';

interface Kind {
  readonly round: Round;
  readonly bounds: Bounds;
  /** `apart`: runs only with our data nodes. */
  readonly layout?: Layout;
}

/** Bounds for faults that data traffic must not notice. */
const UNHARMED = { 'longest silence': { most: 2000 } } as const;
const NOTHING = ['errors', 'lost'] as const;
/** Broken links between config servers: D4 of the reliability study. */
const AMONG_CONFIGS: Bounds = {
  none: NOTHING,
  measured: { ...UNHARMED, 'changes of leader': { most: 1 }, 'longest time without a change': { most: 2000 } },
};

const KINDS: Readonly<Record<string, Kind>> = {
  kill: { round: kill, bounds: { measured: { 'time until writes succeed': { p99: 2500 } } } },
  freeze: { round: freeze, bounds: { measured: { 'time until writes succeed': { p99: DOWN_AFTER_MS + 1000 } } } },
  cut: { round: cut, bounds: { measured: { 'last acknowledgement in the isolated zone': { most: 1000 } } } },
  leader: {
    round: leader,
    bounds: { none: NOTHING, measured: { ...UNHARMED, 'time until the next change': { p99: 1500 } } },
  },
  leaders: {
    round: leaders,
    bounds: { none: NOTHING, measured: { ...UNHARMED, 'longest time without a change': { p99: 1000 } } },
  },
  'all-configs': { round: allConfigs, bounds: { none: NOTHING } },
  both: { round: both, bounds: { measured: { 'time until writes succeed': { p99: 5000 } } } },
  switch: { round: planned, bounds: { none: NOTHING, measured: { 'longest stall': { p99: 200 } } } },
  'one-way': { round: oneWay, bounds: { none: NOTHING, measured: UNHARMED } },
  flapping: { round: flapping, bounds: { none: NOTHING, measured: UNHARMED } },
  'slow-disk': { round: slowDisk, bounds: { none: NOTHING, measured: UNHARMED } },
  'bad-disk': { round: badDisk, bounds: { none: NOTHING, measured: UNHARMED } },
  'cut-group': { round: cutGroup, bounds: { none: NOTHING, measured: UNHARMED }, layout: 'apart' },
  'config-one-way': { round: configOneWay, bounds: AMONG_CONFIGS, layout: 'apart' },
  'config-ring': { round: configRing, bounds: AMONG_CONFIGS, layout: 'apart' },
  'config-flapping': { round: configFlapping, bounds: AMONG_CONFIGS, layout: 'apart' },
};

/** The names of all variants: with our data nodes, and with stock Redis servers (`-redis`). */
export const CONTROL_VARIANTS: readonly string[] = Object.entries(KINDS).flatMap(([kind, { layout }]) =>
  layout === 'apart' ? [kind] : [kind, `${kind}-redis`],
);

/** A variant ends after this many failures. */
const FAILURES_MAX = 5;

export async function drillControl(
  dist: string,
  variant: string,
  { rounds: count, seed, checksTimes }: RoundOptions & { readonly checksTimes: boolean },
): Promise<Report> {
  const reason = Zones.reasonAgainst();
  if (reason !== null) return skipped(reason);
  const engine: EngineName = variant.endsWith('-redis') ? 'redis' : 'slotcache';
  const { round, bounds, layout = 'together' } = KINDS[variant.replace(/-redis$/, '')];
  const folder = new Folder();
  const results: RoundResult[] = [];
  const failures: string[] = [];
  const random = new Random(seed);
  const formation = new Formation(dist, folder.path, engine, layout);
  let isPassed = false;
  try {
    await formation.start();
    // Rounds follow each other faster than the default interval between automatic failovers allows.
    await formation.ask('SET', 'failover-interval-ms', 0);
    for (let number = 1; number <= count && failures.length < FAILURES_MAX; number++) {
      const beganMs = performance.now();
      const result = await round(formation, random, number);
      results.push(result);
      for (const problem of result.problems) failures.push(`round ${number} (seed ${seed}): ${problem}`);
      const tookMs = performance.now() - beganMs;
      const figures = Object.entries(result.measured).map(([name, value]) => `${name} ${value.toFixed(0)}`);
      console.error(`control ${variant}: round ${number} of ${count}, ${tookMs.toFixed(0)} ms: ${figures.join(', ')}`);
    }
    failures.push(...judge(results, checksTimes ? bounds : { ...bounds, measured: {} }));
    isPassed = failures.length === 0;
  } finally {
    await formation.stop();
    if (!isPassed) {
      folder.keep();
      console.error(`control ${variant}: data and logs are kept in ${folder.path}`);
    }
    formation.zones.dispose();
    folder.dispose();
  }
  return { figures: figuresOf(results), values: measurementsOf(results), failures };
}
