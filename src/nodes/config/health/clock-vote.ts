/**
 * Decides by a vote which time of day is that of the cluster. The functions are pure.
 *
 * The processes of a machine usually show the same time, so they share one vote. One that shows another time has a vote of its
 * own. A time has a majority only if most votes and most config servers agree with it, so no single wrong clock becomes the time
 * of the others. A machine whose clock is unknown counts against each majority.
 */
import { groupBy } from '../../../base';
import { hostOf } from '../machines/records';
import type { ConfigState } from '../state/state';

/** Two clocks agree if they differ by no more. Together with the error of two readings, this stays below a second. */
export const APART_MS_MAX = 750;

/** The time of day in one process. */
export interface ProcessClock {
  /** The id of a member, the address of a config server, or the name of a machine. */
  readonly id: string;
  readonly host: string;
  readonly isConfig: boolean;
  /** Its time of day, less the monotonic time of this process. That stays the same until somebody sets the clock. */
  readonly offsetMs: number;
}

export interface Vote {
  /** The offset of the time with the most votes. */
  readonly offsetMs: number;
  readonly hasMajority: boolean;
  /** The clocks that do not agree with that time. */
  readonly wrong: readonly ProcessClock[];
}

export function voteOn(clocks: readonly ProcessClock[], { configs, members }: ConfigState): Vote {
  const byHost = groupBy(clocks, ({ host }) => host);
  const voters = [...byHost.values()].flatMap(votersAmong);
  const votesFor = (offsetMs: number): number => agreeingWith(offsetMs, voters).length;

  // The candidates are the median, which wins a tie, and each voter that does not agree with it.
  const medianMs = medianOf(clocks);
  const dissenters = voters.filter((voter) => !agrees(voter, medianMs));
  let winnerMs = medianMs;
  for (const { offsetMs } of dissenters) if (votesFor(offsetMs) > votesFor(winnerMs)) winnerMs = offsetMs;
  const supporters = agreeingWith(winnerMs, clocks);

  const addresses = [...members.keys(), ...configs.map(({ address, peerAddress }) => address || peerAddress)];
  const silentHosts = new Set(addresses.map(hostOf).filter((host) => !byHost.has(host)));
  const hasMostVotes = 2 * votesFor(winnerMs) > voters.length + silentHosts.size;
  const hasMostConfigs = 2 * supporters.filter(({ isConfig }) => isConfig).length > configs.length;
  const offsetMs = medianOf(supporters);
  const wrong = clocks.filter((clock) => !agrees(clock, offsetMs));
  return { offsetMs, hasMajority: hasMostVotes && hasMostConfigs, wrong };
}

/** Of the clocks of one machine, each votes that agrees with none before it. */
function votersAmong(clocks: readonly ProcessClock[]): ProcessClock[] {
  return clocks.filter((clock) => agreeingWith(clock.offsetMs, clocks)[0] === clock);
}

function agrees(clock: ProcessClock, offsetMs: number): boolean {
  return Math.abs(clock.offsetMs - offsetMs) <= APART_MS_MAX;
}

function agreeingWith(offsetMs: number, clocks: readonly ProcessClock[]): ProcessClock[] {
  return clocks.filter((clock) => agrees(clock, offsetMs));
}

/** Of two middle offsets, the earlier is taken. */
function medianOf(clocks: readonly ProcessClock[]): number {
  const offsets = clocks.map(({ offsetMs }) => offsetMs).sort((a, b) => a - b);
  return offsets[Math.floor((offsets.length - 1) / 2)] ?? 0;
}
