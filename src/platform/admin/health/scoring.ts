/**
 * The arithmetic of scores. The functions are pure.
 *
 * Every point below 100 belongs to one loss, so the list of losses explains the score completely. If several caps apply,
 * the lowest one takes the points, and the others are listed with 0.
 */
import { groupBy, sum } from '../../../base';
import type { Measured } from '../history/arithmetic';
import type { Cap, Part } from './parts';
import type { Band, Loss, Score } from './records';

export type Values<Name extends string> = Readonly<Partial<Record<Name, Measured>>>;

export interface Redundancy {
  readonly groupCount: number;
  /** The groups without a replica that is in sync and in another zone than the master. */
  readonly exposedGroups: readonly number[];
  /** The hosts on which a proxy answers. */
  readonly proxyHostCount: number;
}

export const UNKNOWN: Score = { score: null, band: 'unknown', coverage: 0, lost: [] };

const COVERAGE_MIN = 0.6;
/** The shares of a cluster's score; the points of its redundancy are 20 % of 70 and of 30. */
const [WORST_SHARE, MEAN_SHARE] = [0.5, 0.3];
const [REPLICA_POINTS, PROXY_POINTS] = [14, 6];
const RISKY_BELOW = 75;
const RISKY_EVALUATIONS = 2;
const SAFE_ABOVE = 80;
const SAFE_FOR_MS = 300_000;

export function bandOf(score: number): Band {
  return score >= 90 ? 'healthy' : score >= 75 ? 'watch' : score >= 60 ? 'risk' : 'critical';
}

/** Scores a node or host. Parts without a value are left out, and the others weigh more. */
export function scoreOf<Name extends string>(
  subject: string,
  parts: Readonly<Record<Name, Part>>,
  values: Values<NoInfer<Name>>,
  caps: readonly Cap[] = [],
): Score {
  const names = (Object.keys(parts) as Name[]).filter((name) => values[name] !== undefined);
  const weights = sum(names, (name) => parts[name].weight);
  const lost: Loss[] = [];
  for (const name of names) {
    const { advice, bad, good, says, text, title, weight } = parts[name];
    const share = Math.min(1, (values[name]! - good) / (bad - good));
    if (share <= 0) continue;
    const detail = `${subject} ${says.replace('{}', text(values[name]!))}; good is ${text(good)}`;
    lost.push({ title, points: (100 * share * weight) / weights, detail, advice });
  }
  return concluded(weights / 100, lost, caps);
}

/** @param nodes its data nodes and proxies; those without a score are left out */
export function clusterScoreOf(nodes: readonly Score[], redundancy: Redundancy, caps: readonly Cap[]): Score {
  const known = nodes.filter(({ score }) => score !== null).sort((a, b) => pointsOf(b.lost) - pointsOf(a.lost));
  const ofNodes = known.flatMap(({ lost }, i) => {
    const share = MEAN_SHARE / known.length + (i === 0 ? WORST_SHARE : 0);
    return lost.map((loss) => ({ ...loss, points: share * loss.points }));
  });
  // Of a node that is down, all that matters is known.
  const covered = sum(known, ({ coverage }) => (coverage < COVERAGE_MIN ? 1 : coverage));
  const isKnown = known.length > 0 && known.length >= nodes.length / 2;
  return concluded(isKnown ? covered / known.length : 0, [...ofNodes, ...lossesOf(redundancy)], caps);
}

/** Rounds the points as the API shows them. Losses that round to nothing are left out, but not caps. */
export function shown({ lost, ...rest }: Score): Score {
  const rounded = lost.map((loss) => ({ ...loss, points: Math.round(10 * loss.points) / 10 }));
  const kept = rounded.filter(({ points }, i) => points > 0 || lost[i].points === 0);
  return { ...rest, coverage: Math.round(100 * rest.coverage) / 100, lost: kept };
}

/** Whether a cluster is on the list of risky ones. It enters and leaves at different scores, so that the list is calm. */
export class RiskTracker {
  /** The wall time at which the cluster entered the list, or 0 if it is not on it. */
  sinceMs = 0;
  private lowCount = 0;
  private safeSinceMs = Infinity;

  /** `nowMs` is on the monotonic clock. */
  step(score: number | null, nowMs: number, wallMs: number): void {
    this.lowCount = score !== null && score < RISKY_BELOW ? this.lowCount + 1 : 0;
    this.safeSinceMs = score !== null && score > SAFE_ABOVE ? Math.min(this.safeSinceMs, nowMs) : Infinity;
    if (this.lowCount >= RISKY_EVALUATIONS) this.sinceMs ||= wallMs;
    if (nowMs - this.safeSinceMs >= SAFE_FOR_MS) this.sinceMs = 0;
  }
}

export function groupsText(ids: readonly number[]): string {
  const more = ids.length > 5 ? ` and ${ids.length - 5} more` : '';
  return ids.length === 1 ? `group ${ids[0]} has` : `groups ${ids.slice(0, 5).join(', ')}${more} have`;
}

function* lossesOf({ exposedGroups, groupCount, proxyHostCount }: Redundancy): Iterable<Loss> {
  if (exposedGroups.length > 0) {
    yield {
      title: 'Redundancy of the data',
      points: (REPLICA_POINTS * exposedGroups.length) / groupCount,
      detail: `${groupsText(exposedGroups)} no replica in sync in another zone`,
      advice: 'Give each group a running replica in another zone, with `clusters set --replicas` or `clusters move`.',
    };
  }
  if (proxyHostCount < 2) {
    yield {
      title: 'Redundancy of the proxies',
      points: PROXY_POINTS,
      detail: proxyHostCount === 0 ? 'no proxy answers' : 'proxies answer on only one host',
      advice: 'Run proxies on two hosts or more, with `clusters set --proxies` or `clusters move`.',
    };
  }
}

/** With too little coverage there is a score only if a cap applies, and then it is the cap. */
function concluded(coverage: number, losses: readonly Loss[], caps: readonly Cap[]): Score {
  if (coverage < COVERAGE_MIN && caps.length === 0) return { ...UNKNOWN, coverage };
  const lost = coverage < COVERAGE_MIN ? [] : [...losses];
  for (const { scoreMax, ...cap } of [...caps].sort((a, b) => a.scoreMax - b.scoreMax)) {
    const points = 100 - scoreMax - pointsOf(lost);
    // Less is an error of floating point.
    lost.push({ ...cap, points: points < 1e-9 ? 0 : points });
  }
  const score = Math.max(0, Math.round(100 - pointsOf(lost)));
  return { score, band: bandOf(score), coverage, lost: merged(lost) };
}

/** One loss for each title, with the detail of the largest; largest first. */
function merged(losses: readonly Loss[]): Loss[] {
  const largestFirst = (a: Loss, b: Loss): number => b.points - a.points;
  const byTitle = groupBy([...losses].sort(largestFirst), ({ title }) => title);
  return Array.from(byTitle.values(), (same) => {
    const more = same.length > 1 ? ` (and ${same.length - 1} more)` : '';
    return { ...same[0], points: pointsOf(same), detail: same[0].detail + more };
  }).sort(largestFirst);
}

function pointsOf(losses: readonly Loss[]): number {
  return sum(losses, ({ points }) => points);
}
