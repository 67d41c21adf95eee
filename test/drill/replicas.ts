/**
 * Runs the replication matrix (test/parts/replication/matrix.ts) for longer: each formation with all phases, and with
 * many writes in each phase. Formations of redis-servers only must pass too, because they verify the checks
 * themselves. `--rounds` is the number of repetitions, each with another seed.
 */
import { ALL_PHASES, FORMATIONS, JUDGES, playMatrix } from '../parts/replication/matrix';
import type { RoundOptions } from './kill';
import type { Report } from '../harness/report';
import type { Target } from './server-process';

const WRITE_MS = 3000;

const ALL = [...FORMATIONS, ...JUDGES];
export const FORMATION_NAMES = ALL.map(({ name }) => name);

export async function drillReplicas(target: Target, name: string, { rounds, seed }: RoundOptions): Promise<Report> {
  const formation = ALL.find((each) => each.name === name)!;
  const failures: string[] = [];
  const fromMs = performance.now();
  let done = 0;
  for (; done < rounds && failures.length === 0; done++) {
    failures.push(
      ...(await playMatrix(formation, target, { seed: seed + done, writeMs: WRITE_MS, phases: ALL_PHASES })),
    );
  }
  const seconds = (performance.now() - fromMs) / 1000;
  return {
    figures: `${done} rounds of ${ALL_PHASES.length} phases in ${seconds.toFixed(0)} s`,
    values: { rounds: done, seconds },
    failures,
  };
}
