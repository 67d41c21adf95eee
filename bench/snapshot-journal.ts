/**
 * What does an append-only file cost? Each server is compared with itself: one process writes the file and
 * syncs it every second, the other does not, and they take turns.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { compareMeasurements, type Outcome } from './cost-comparison';
import { type Program, scratchDirectory } from './processes';
import { inDirectory, startIfPossible, stopContenders } from './programs';
import { redisBenchmark, type Load } from './redis-benchmark';
import { fixedLoad, longRounds } from './rounds';

/** Settings of a server that writes an append-only file and rewrites it only on command. */
export const APPENDING = ['--appendonly', 'yes', '--appendfsync', 'everysec', '--auto-aof-rewrite-percentage', '0'];

/** A round must last longer than a second, so that it includes a sync. */
const REQUESTS = 1_200_000;
const QUICK_DIVISOR = 8;
const SETS: Omit<Load, 'requests'> = { words: ['-t', 'set'], pipeline: 16, range: 100_000 };

/**
 * In the result, `ours` is the server with the file and `peer` the one without. Null if the program cannot be
 * started.
 */
export async function compareWithItself(program: Program, quick: boolean): Promise<Outcome | null> {
  const load = { ...SETS, requests: REQUESTS / (quick ? QUICK_DIVISOR : 1) };
  const contenders = {
    ours: await startIfPossible(inDirectory(program, mkdtempSync(join(scratchDirectory(), 'aof-')), ...APPENDING)),
    peer: await startIfPossible(program),
  };
  try {
    if (contenders.ours === null || contenders.peer === null) return null;
    for (const { port } of [contenders.ours, contenders.peer]) await redisBenchmark(port, load);
    const [outcome] = await compareMeasurements(contenders, [fixedLoad(load)], longRounds({ quick }));
    return outcome;
  } finally {
    await stopContenders(contenders);
  }
}
