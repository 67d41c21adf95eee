/**
 * Crashes a data node at every disk operation of every short workload. The workloads are all sequences of up to three
 * operations. Each crash is tried as a crash of the process and as a power loss.
 *
 * After the crash, a second node loads the remaining data, accepts one more write, and loses its power at once. This
 * finds data that were only in the page cache at the first crash, and work that the second start did not complete.
 *
 * (Idea: Mohan et al., "Finding Crash-Consistency Bugs with Bounded Black-Box Crash Testing", OSDI 2018.)
 */
import { Random } from '../../src/base';
import { SimulatedDisk } from '../../src/testing/disk';
import type { DiskLife } from './disk-life';
import type { Kill, Source } from './durability-model';
import { RestartSequence } from './restart-sequence';

type Operation = (life: DiskLife) => void | Promise<void>;

const say =
  (...words: string[]): Operation =>
  (life) =>
    void life.ask(0, words);

/** The operations of workloads. Reports of failing workloads use these names. */
const OPERATIONS: Readonly<Record<string, Operation>> = {
  write: say('RPUSH', 'list', 'x'),
  transaction(life) {
    for (const words of [['MULTI'], ['INCR', 'a'], ['APPEND', 'b', 'x'], ['EXEC']]) life.say(1, words);
    life.turn();
  },
  rewrite: say('BGREWRITEAOF'),
  bgsave: say('BGSAVE'),
  save: say('SAVE'),
  on: say('CONFIG', 'SET', 'appendonly', 'yes'),
  off: say('CONFIG', 'SET', 'appendonly', 'no'),
  flush: say('FLUSHALL'),
  settle: (life) => life.settle(1200),
  stop: (life) => life.stop(),
};

export interface Setup {
  readonly source: Source;
  readonly policy: 'always' | 'everysec' | 'no';
  readonly saves: boolean;
}

const SETUPS: readonly Setup[] = [
  { source: 'aof', policy: 'always', saves: false },
  { source: 'aof', policy: 'everysec', saves: true },
  { source: 'aof', policy: 'no', saves: false },
  { source: 'rdb', policy: 'always', saves: true },
];
const KILLS: readonly Kill[] = ['process', 'power'];

/** All workloads of exactly this many operations. A stop is always the last operation. */
export function workloads(length: number): string[][] {
  if (length === 0) return [[]];
  const shorter = workloads(length - 1).filter((words) => words.at(-1) !== 'stop');
  return shorter.flatMap((words) => Object.keys(OPERATIONS).map((word) => [...words, word]));
}

/**
 * Runs a workload once completely, and then once for each disk operation and kind of crash. Returns the number of
 * crashes, and the first fault or null.
 */
export async function crashAtEveryOperation(
  workload: readonly string[],
  seed: number,
): Promise<{ runs: number; fault: string | null }> {
  let runs = 0;
  for (const setup of SETUPS) {
    const whole = await play(workload, setup, seed, null);
    if (whole.fault !== null) return { runs, fault: whole.fault };
    // The disk operations of the start are the same for all workloads, so only the empty workload tests them.
    const first = workload.length === 0 ? 1 : whole.startOperations + 1;
    for (let operation = first; operation <= whole.operationCount; operation++) {
      for (const kill of KILLS) {
        runs++;
        const { fault } = await play(workload, setup, seed + operation, { operation, kill });
        if (fault === null) continue;
        const where = `${setup.source} ${setup.policy}${setup.saves ? ' with save points' : ''}`;
        return {
          runs,
          fault: `${workload.join(', ')} (${where}), ${kill} at operation ${operation}, seed ${seed + operation}: ${fault}`,
        };
      }
    }
  }
  return { runs, fault: null };
}

interface Played {
  readonly fault: string | null;
  readonly startOperations: number;
  readonly operationCount: number;
}

async function play(
  workload: readonly string[],
  { source, policy, saves }: Setup,
  seed: number,
  death: { operation: number; kill: Kill } | null,
): Promise<Played> {
  const random = new Random(seed);
  const disk = new SimulatedDisk(new Random(seed), { directories: ['/data'], isHarsh: random.below(2) === 0 });
  const lives = new RestartSequence(random, disk, source);
  const values = { appendfsync: policy, save: saves ? '3600 1' : '' };
  const life = await lives.begin({ values, ...(death === null ? {} : { dieIn: death.operation }) });
  const startOperations = disk.operationCount;
  await OPERATIONS['write'](life);
  for (const word of workload) await OPERATIONS[word](life);
  const { operationCount } = disk;
  if (life.fault !== null) return { fault: life.fault, startOperations, operationCount };
  lives.end(life, death?.kill ?? 'process');
  for (const next of [1, 2]) {
    const nextLife = await lives.begin({ values });
    if (nextLife.isUp && nextLife.ask(0, ['RPUSH', 'list', 'next']).startsWith('-'))
      nextLife.fault ??= 'writes are refused';
    if (nextLife.fault !== null)
      return { fault: `life ${next + 1}: ${nextLife.fault}`, startOperations, operationCount };
    lives.end(nextLife, 'power');
  }
  return { fault: null, startOperations, operationCount };
}
