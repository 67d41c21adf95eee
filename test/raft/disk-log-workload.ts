/** Random operations on a log, the expected state after each of them, and a machine that stops in the middle. */
import { Random } from '../../src/base';
import { DiskLog } from '../../src/raft/disk-log';
import { MemoryLog } from './memory-log';
import type { SavedLog } from '../../src/raft/ports';
import type { Entry, HardState, Membership, Snapshot } from '../../src/raft/types';
import { DiskCrash, type SimulatedDisk } from '../../src/testing/disk';

export const DIRECTORY = '/raft';

type Operation =
  | { readonly kind: 'append'; readonly hardState: HardState | null; readonly entries: readonly Entry[] }
  | { readonly kind: 'snapshot'; readonly hardState: HardState | null; readonly snapshot: Snapshot };

export interface Workload {
  readonly operations: readonly Operation[];
  /** The saved log before the first operation, after the first, … */
  readonly states: readonly SavedLog[];
}

const MEMBERSHIP: Membership = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

export function workloadOf(random: Random, length: number): Workload {
  const operations: Operation[] = [];
  const memory = new MemoryLog();
  const states = [memory.load()];
  for (let i = 0; i < length; i++) {
    const operation = nextOperation(random, memory.load());
    operations.push(operation);
    perform(memory, operation, () => {});
    states.push(memory.load());
  }
  return { operations: operations, states };
}

/** A log with segments so small that a few operations need several. */
export function openLog(disk: SimulatedDisk, id = 1): DiskLog {
  return new DiskLog(disk, DIRECTORY, { id, random: new Random(7), segmentBytesMax: 500 });
}

/** Runs all operations, or those before the machine stops. Returns how many were acknowledged. */
export function play(disk: SimulatedDisk, { operations }: Workload): number {
  let acknowledged = 0;
  try {
    const log = openLog(disk);
    log.load();
    for (const operation of operations) {
      perform(log, operation, (error) => {
        if (error !== null) throw error;
        acknowledged++;
      });
      disk.runPending();
    }
    log.close();
  } catch (error) {
    if (!(error instanceof DiskCrash)) throw error;
  }
  return acknowledged;
}

/** What a start loads from the disk. */
export function loadFrom(disk: SimulatedDisk): SavedLog {
  const log = openLog(disk);
  const saved = log.load();
  log.close();
  return saved;
}

export function perform(log: MemoryLog | DiskLog, operation: Operation, done: (error: Error | null) => void): void {
  if (operation.kind === 'append') log.append(operation.hardState, operation.entries, done);
  else log.saveSnapshot(operation.snapshot, operation.hardState, done);
}

function nextOperation(random: Random, saved: SavedLog): Operation {
  const base = saved.snapshot?.index ?? 0;
  const term = Math.max(1, saved.hardState.term) + (random.below(4) === 0 ? 1 : 0);
  const hardState = random.below(3) === 0 ? null : { term, vote: random.below(4), commit: base };
  if (random.below(6) === 0) {
    const index = base + 1 + random.below(saved.entries.length + 2);
    const known = saved.entries.find((entry) => entry.index === index);
    const data = bytesOf(random, 900);
    return {
      kind: 'snapshot',
      hardState,
      snapshot: { index, term: known?.term ?? term, membership: MEMBERSHIP, data },
    };
  }
  const first = base + 1 + Math.max(0, saved.entries.length - random.below(3));
  const count = random.below(4);
  const entries = Array.from({ length: count }, (_, i): Entry => {
    return { index: first + i, term, kind: 'command', data: bytesOf(random, random.below(8) === 0 ? 1500 : 60) };
  });
  return { kind: 'append', hardState, entries };
}

function bytesOf(random: Random, lengthMax: number): Uint8Array {
  return new Uint8Array(random.below(lengthMax)).map(() => random.below(256));
}
