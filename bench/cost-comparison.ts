/**
 * Compares the CPU per operation of two servers that ran in the same rounds.
 *
 * A server's figure is its median over the rounds. Targets apply to the median of the ratios within a round,
 * because both sides of such a ratio ran at nearly the same speed of the machine. So a ratio can differ a little
 * from the quotient of the two figures beside it.
 *
 * CPU time is that of all threads of the server process, so it includes garbage collection and compilation.
 */
import type { Contenders } from './programs';
import { type Cost, inRounds, type Measurement, type Schedule, type Series } from './rounds';
import { SLICE_MS } from './slices';
import { figure, judge, median, NONE, type Target } from './table';

/** The costs of both sides, and our CPU divided by the peer's; null if a side is missing. */
export interface Outcome {
  readonly ours: Cost | null;
  readonly peer: Cost | null;
  readonly ratio: number | null;
}

/** Describes rounds in a report. */
export function describeRounds({ rounds, roundMs, isSliced }: Schedule): string {
  const length = roundMs === 0 ? '' : ` of ${roundMs / 1000} s`;
  return `${rounds} interleaved round${rounds === 1 ? '' : 's'}${length}${isSliced ? `, in slices of ${SLICE_MS} ms` : ''}`;
}

/** Describes the measurement in a report. */
export function costMethod(schedule: Schedule): string {
  return `CPU of all threads per operation. Medians of ${describeRounds(schedule)}; a ratio is the median of the ratios within a round.`;
}

/** Runs all cases on both sides in turns. */
export async function compareMeasurements(
  { ours, peer }: Contenders,
  cases: readonly Measurement[],
  schedule: Schedule,
): Promise<Outcome[]> {
  const costs = await inRounds([ours, peer], cases, schedule);
  return costs.map((sides) => outcomeOf(sides[0], sides[1]));
}

export function outcomeOf(ours: Series, peer: Series): Outcome {
  return { ours: middleOf(ours), peer: middleOf(peer), ratio: ratioOf(ours, peer) };
}

/** The median of the ratios within a round, by default those of CPU. */
export function ratioOf(ours: Series, peer: Series, of?: (cost: Cost) => number): number | null {
  const ratios = ratiosOf(ours, peer, of);
  return ratios.length === 0 ? null : median(ratios);
}

/** The least and the greatest ratio of CPU in a round, as text. */
export function rangeOf(ours: Series, peer: Series): string {
  const ratios = ratiosOf(ours, peer);
  return ratios.length === 0 ? NONE : `${figure(Math.min(...ratios), 2)}–${figure(Math.max(...ratios), 2)}`;
}

/** By round; empty if a side is missing. */
function ratiosOf(ours: Series, peer: Series, of = (cost: Cost) => cost.cpuMicros): number[] {
  return peer.length === 0 ? [] : ours.map((cost, round) => of(cost) / of(peer[round]));
}

export function middleOf(costs: Series): Cost | null {
  if (costs.length === 0) return null;
  return {
    cpuMicros: median(costs.map((cost) => cost.cpuMicros)),
    operationsPerSecond: median(costs.map((cost) => cost.operationsPerSecond)),
  };
}

/** Headings of the rows of {@link rowOf}. */
export function comparisonColumns(ours: string, peer: string): string[] {
  const cpu = [`${ours} µs/op`, `${peer} µs/op`, 'ratio'];
  return ['case', ...cpu, 'must', 'aim', '', `${ours} op/s`, `${peer} op/s`];
}

/** A row under the headings of {@link comparisonColumns}. */
export function rowOf(name: string, { ours, peer, ratio }: Outcome, target: Target | null): string[] {
  return [
    name,
    figure(ours?.cpuMicros ?? null, 2),
    figure(peer?.cpuMicros ?? null, 2),
    figure(ratio, 2),
    ...judge(ratio, target),
    figure(ours?.operationsPerSecond ?? null),
    figure(peer?.operationsPerSecond ?? null),
  ];
}
