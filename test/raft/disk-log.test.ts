/** The disk log: everything acknowledged is there after any kind of stop, and no damage goes unnoticed. */
import { isDeepStrictEqual } from 'node:util';
import { afterEach, describe, expect, test } from 'vitest';
import { CacheError, Random } from '../../src/base';
import { setFailpoint } from '../../src/base/failpoints';
import type { SavedLog } from '../../src/raft/ports';
import { DiskCrash, SimulatedDisk } from '../../src/testing/disk';
import { rounds } from '../rounds';
import { DIRECTORY, loadFrom, openLog, perform, play, workloadOf, type Workload } from './disk-log-workload';

afterEach(() => setFailpoint(null));

const OPERATIONS = 14;

function newDisk(seed: number): SimulatedDisk {
  return new SimulatedDisk(new Random(seed), { isHarsh: true });
}

/**
 * The disk after the machine has stopped in its `count`-th disk operation, and the number of log
 * operations acknowledged by then.
 */
function stoppedAt(count: number, workload: Workload): { disk: SimulatedDisk; acknowledged: number } {
  const disk = newDisk(count);
  disk.crashAfter(count);
  return { disk, acknowledged: play(disk, workload) };
}

/** The number of disk operations of a complete run. */
function diskOperationsOf(workload: Workload): number {
  const disk = newDisk(1);
  play(disk, workload);
  return disk.operationCount;
}

/** @throws if `found` is neither the acknowledged state nor the one after the next operation */
function check(found: SavedLog, { states }: Workload, acknowledged: number): void {
  const allowed = states.slice(acknowledged, acknowledged + 2);
  if (!allowed.some((state) => isDeepStrictEqual(state, found))) {
    throw new Error(
      `after ${acknowledged} operations: ${JSON.stringify(found.hardState)}, ${found.entries.length} entries`,
    );
  }
}

/** Stops the machine at every disk operation of some workloads, and checks what is left after each kind of stop. */
function crashEverywhere(seeds: number, ends: readonly ('process' | 'power')[]): void {
  for (let seed = 1; seed <= seeds; seed++) {
    const workload = workloadOf(new Random(seed), OPERATIONS);
    const total = diskOperationsOf(workload);
    for (let count = 1; count <= total; count++) {
      const { disk, acknowledged } = stoppedAt(count, workload);
      for (const [i, end] of ends.entries()) {
        check(loadFrom(disk.crash(new Random(count * 8 + i), end)), workload, acknowledged);
      }
    }
  }
}

describe('a machine that stops', () => {
  test('at any operation leaves what was acknowledged, or that and the whole next operation', () => {
    crashEverywhere(rounds(1, 3), ['process', 'power', 'power', 'power']);
  });

  test('again during a start leaves the same, and later starts find what an earlier one has loaded', () => {
    const random = new Random(5);
    const workload = workloadOf(random, OPERATIONS);
    const total = diskOperationsOf(workload);
    for (let i = 0; i < rounds(50, 250); i++) {
      // Every second time during the first start.
      const { disk, acknowledged } = stoppedAt(1 + random.below(i % 2 === 0 ? total : 12), workload);
      let left = disk.crash(random, random.below(2) === 0 ? 'process' : 'power');
      for (let starts = random.below(3); starts > 0; starts--) {
        left.crashAfter(1 + random.below(9));
        expect(() => {
          loadFrom(left);
          throw new DiskCrash('it had no more to do');
        }).toThrow(DiskCrash);
        left = left.crash(random, random.below(2) === 0 ? 'process' : 'power');
      }
      const found = loadFrom(left);
      check(found, workload, acknowledged);
      expect(loadFrom(left.crash(random, 'power'))).toEqual(found);
    }
  });

  test.each(['ack-before-fsync', 'snapshot-before-fsync', 'hard-state-after-entries', 'torn-tail-kept'] as const)(
    'with the failpoint %s, leaves something else',
    (bug) => {
      setFailpoint(bug);
      expect(() => crashEverywhere(6, ['power', 'power', 'power'])).toThrow();
    },
  );
});

describe('a disk that fails', () => {
  const operations = ['write', 'sync', 'create', 'rename', 'syncDirectory'] as const;

  test.each(operations)('at a %s ends the log: that operation and all later ones fail', (operation) => {
    const disk = newDisk(1);
    const log = openLog(disk);
    log.load();
    const [append] = workloadOf(new Random(1), 1).operations;
    const snapshot = { index: 9, term: 1, membership: MEMBERSHIP, data: new Uint8Array(9) };
    disk.failNext(operation, 'EIO');
    const outcomes: (Error | null)[] = [];
    log.saveSnapshot(snapshot, null, (error) => outcomes.push(error));
    disk.runPending();
    perform(log, append, (error) => outcomes.push(error));
    disk.runPending();
    expect(outcomes).toEqual([outcomes[0], outcomes[0]]);
    expect(outcomes[0]).toHaveProperty('code', 'FILE_FAILED');
  });

  test('at a sync: the next start makes durable what it has read', () => {
    for (let seed = 0; seed < 40; seed++) {
      const { found, later } = afterFailedSync(seed);
      expect(later).toEqual(found);
    }
  });

  test('with the failpoint fsync-error-swallowed, acknowledges entries that may be lost', () => {
    setFailpoint('fsync-error-swallowed');
    expect(afterFailedSync(1).wasAcknowledged).toBe(true);
  });

  /** A sync fails, the process restarts, then the power fails. */
  function afterFailedSync(seed: number): { found: SavedLog; later: SavedLog; wasAcknowledged: boolean } {
    const disk = newDisk(seed);
    const log = openLog(disk);
    log.load();
    let wasAcknowledged = false;
    disk.failNext('sync', 'EIO');
    const entries = [{ index: 1, term: 1, kind: 'command' as const, data: new Uint8Array(700) }];
    log.append({ term: 1, vote: 1, commit: 0 }, entries, (error) => (wasAcknowledged = error === null));
    disk.runPending();
    const restarted = disk.crash(new Random(seed), 'process');
    const found = loadFrom(restarted);
    return { found, later: loadFrom(restarted.crash(new Random(seed), 'power')), wasAcknowledged };
  }
});

describe('damage', () => {
  const workload = workloadOf(new Random(3), 8);
  const last = workload.states[workload.states.length - 1];

  function outcomeOf(disk: SimulatedDisk): SavedLog | 'refused' {
    try {
      return loadFrom(disk);
    } catch (error) {
      expect(error).toBeInstanceOf(CacheError);
      expect(error).toHaveProperty('code', 'BAD_LOG');
      expect(String(error)).toMatch(/^CacheError: '\/raft\/[-a-z0-9]+' is damaged at byte \d+: /);
      return 'refused';
    }
  }

  test('of any bit is refused, or changes nothing', () => {
    const disk = newDisk(1);
    play(disk, workload);
    let harmless = 0;
    let total = 0;
    for (const name of disk.list(DIRECTORY)) {
      const path = `${DIRECTORY}/${name}`;
      for (let bit = 0; bit < 8 * disk.size(path)!; bit += 11) {
        const copy = disk.crash(new Random(1), 'process');
        copy.flip(path, bit);
        const outcome = outcomeOf(copy);
        total++;
        if (outcome === 'refused') continue;
        harmless++;
        expect(outcome).toEqual(last);
      }
    }
    expect(total).toBeGreaterThan(500);
    expect(harmless / total).toBeLessThan(0.1);
  });

  test('of the last batch is cut off as a torn tail if its seal was lost with the power', () => {
    const disk = newDisk(1);
    const log = openLog(disk);
    log.load();
    const entry = (index: number) => ({ index, term: 1, kind: 'command' as const, data: new Uint8Array(20) });
    log.append(null, [entry(1)], () => {});
    disk.runPending();
    const before = disk.size(SEGMENT)!;
    log.append(null, [entry(2)], () => {});
    disk.runPending(0);
    const torn = disk.crash(new Random(1), 'process');
    torn.flip(SEGMENT, 8 * before + 400);
    expect(loadFrom(torn).entries).toEqual([entry(1)]);
    disk.runPending();
    disk.flip(SEGMENT, 8 * before + 400);
    log.close();
    expect(() => loadFrom(disk)).toThrow(
      `'${SEGMENT}' is damaged at byte ${before}: a record is invalid, although it had been synced`,
    );
  });

  test('by a missing file is refused', () => {
    const disk = newDisk(1);
    play(disk, workload);
    const names = disk.list(DIRECTORY);
    expect(names.length).toBeGreaterThan(3);
    // Without its last segment the log looks like an earlier state of itself, which cannot be detected.
    const [lastSegment] = names.filter((name) => name.startsWith('segment')).slice(-1);
    for (const name of names.filter((other) => other !== lastSegment)) {
      const copy = disk.crash(new Random(1), 'process');
      copy.remove(`${DIRECTORY}/${name}`);
      expect(outcomeOf(copy)).toBe('refused');
    }
  });
});

describe('a directory', () => {
  test('belongs to the node that created it', () => {
    const disk = newDisk(1);
    const log = openLog(disk, 1);
    log.load();
    log.close();
    expect(() => openLog(disk, 2).load()).toThrow('is the log of node 1, not of node 2');
  });

  test('keeps its incarnation', () => {
    const disk = newDisk(1);
    const names = [0, 1].map(() => {
      const log = openLog(disk);
      log.load();
      log.close();
      return log.incarnation;
    });
    expect(names[0]).toMatch(/^[0-9a-f]{40}$/);
    expect(names[1]).toBe(names[0]);
  });

  test('can be used by one log at a time', () => {
    const disk = newDisk(1);
    const log = openLog(disk);
    log.load();
    expect(() => openLog(disk).load()).toThrow('uses it');
    log.close();
    openLog(disk).load();
  });

  test('has no segments that a snapshot has made obsolete', () => {
    const disk = newDisk(1);
    const log = openLog(disk);
    log.load();
    for (let index = 1; index <= 30; index++) {
      log.append(null, [{ index, term: 1, kind: 'command', data: new Uint8Array(100) }], () => {});
      disk.runPending();
    }
    expect(disk.list(DIRECTORY).length).toBeGreaterThan(8);
    log.saveSnapshot({ index: 30, term: 1, membership: MEMBERSHIP, data: new Uint8Array(1) }, null, () => {});
    disk.runPending();
    expect(disk.list(DIRECTORY)).toHaveLength(3);
  });
});

const SEGMENT = `${DIRECTORY}/segment-0000000001`;
const MEMBERSHIP = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
