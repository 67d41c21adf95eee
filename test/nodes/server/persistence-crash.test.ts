/**
 * Durability: random sequences on a simulated disk that crashes and fails, and a crash at every disk operation of the
 * shortest workloads. `npm run fuzz -- disk` and `-- crash-points` run more of both. Seeds that once found a bug are
 * kept here.
 */
import { describe, expect, test } from 'vitest';
import { Random, type WritableFile } from '../../../src/base';
import { SimulatedDisk } from '../../../src/testing/disk';
import { DiskTrial } from '../../fuzz/disk';
import { crashAtEveryOperation, workloads } from '../../fuzz/disk-crash-points';
import type { DiskLife } from '../../fuzz/disk-life';
import type { Kill, Source } from '../../fuzz/durability-model';
import { RestartSequence } from '../../fuzz/restart-sequence';
import { rounds, seedsUpTo } from '../../rounds';

const ROUNDS = rounds(10, 250);
const ROUNDS_OF_LIES = 100;

test('random sequences: every start succeeds and finds all durable writes', async () => {
  const trial = new DiskTrial();
  for (const seed of seedsUpTo(ROUNDS)) {
    const { fault } = await trial.round(seed);
    expect(fault, `seed ${seed}`).toBeNull();
  }
});

test('a disk that wrongly reports a sync is detected', async () => {
  const trial = new DiskTrial((random, options) => new LyingDisk(random, options));
  let found = 0;
  for (let seed = 1; seed <= ROUNDS_OF_LIES && found === 0; seed++) {
    if ((await trial.round(seed)).fault !== null) found = seed;
  }
  expect(found).toBeGreaterThan(0);
});

test('the shortest workloads: a crash at every disk operation', async () => {
  for (const workload of rounds([['write']], [...workloads(0), ...workloads(1)])) {
    const { fault } = await crashAtEveryOperation(workload, 1);
    expect(fault).toBeNull();
  }
});

describe('the start that makes dump.rdb the first append-only file', () => {
  const values = { appendfsync: 'always', save: '' };

  /** A node without an append-only file has saved one key. The next one has `appendonly yes`. */
  async function savedSequence(seed: number): Promise<RestartSequence> {
    const random = new Random(seed);
    const lives = new RestartSequence(random, new SimulatedDisk(random, { directories: ['/data'] }), 'rdb');
    const life = await lives.begin({ values });
    life.ask(0, ['SET', 'k', 'v']);
    life.ask(0, ['SAVE']);
    lives.end(life, 'power');
    lives.context.source = 'aof';
    return lives;
  }

  async function expectKey(lives: RestartSequence, crash: string): Promise<void> {
    const life = await lives.begin({ values });
    expect(life.fault, crash).toBeNull();
    expect(life.ask(0, ['GET', 'k']), crash).toBe('$1\r\nv\r\n');
    expect(life.source).toBe('aof');
  }

  test.each(rounds<Kill[]>(['power'], ['process', 'power']))(
    'loses nothing if it crashes at any disk operation (%s)',
    async (kill) => {
      let hasStarted = false;
      let count = 0;
      while (!hasStarted) {
        const lives = await savedSequence(++count);
        const life = await lives.begin({ values, dieIn: count });
        hasStarted = !life.isDead;
        lives.end(life, kill);
        await expectKey(lives, `crash at operation ${count}`);
      }
      expect(count).toBeGreaterThan(10);
    },
  );

  test('fails if the disk is full, and succeeds later', async () => {
    const lives = await savedSequence(1);
    lives.failNext('create', 'ENOSPC');
    const life = await lives.begin({ values, mayFail: true });
    expect([life.isUp, life.fault]).toEqual([false, null]);
    expect(life.log.join('\n')).toContain('Background AOF rewrite terminated with error: No space left on device');
    lives.end(life, 'process');
    await expectKey(lives, 'a full disk');
  });
});

describe('sequences that once failed', () => {
  test('BGREWRITEAOF without an append-only file leaves it off', async () => {
    await runAndRestart('rdb', 'everysec', 'process', (life) => {
      for (let i = 0; i < 2; i++) {
        expect(life.ask(0, ['BGREWRITEAOF'])).toContain('started');
        life.settle(500);
      }
      expect(life.source).toBe('rdb');
      life.ask(0, ['SAVE']);
    });
  });

  test('a write under everysec is durable two seconds later, even after a change to always', async () => {
    await runAndRestart('aof', 'everysec', 'power', (life) => {
      life.ask(0, ['SET', 'k', 'v']);
      life.ask(0, ['CONFIG', 'SET', 'appendfsync', 'always']);
      life.settle(3000);
    });
  });

  test.each(['append', 'syncDirectory'] as const)(
    'a rewrite whose first disk operations fail (%s) leaves files that load',
    async (operation) => {
      await runAndRestart('aof', 'everysec', 'power', (life) => {
        for (let i = 0; i < 20; i++) {
          life.disk.failNext(operation, 'EMFILE');
          life.ask(0, ['BGREWRITEAOF']);
          life.settle(300);
          life.ask(0, ['SET', 'k', String(i)]);
        }
      });
    },
  );

  test('a command that could not be written does not run twice if a rewrite contains it', async () => {
    await runAndRestart('aof', 'everysec', 'process', (life) => {
      life.ask(0, ['INCR', 'n']);
      life.disk.failAtRate(1);
      expect(life.ask(1, ['INCR', 'n'])).toBe('');
      life.settle(1500);
      life.disk.failAtRate(0);
      life.ask(0, ['BGREWRITEAOF']);
      life.settle(1000);
      expect(life.ask(0, ['SET', 'k', 'v'])).toBe('+OK\r\n');
    });
  });

  test('a shutdown after a failed sync does not report success', async () => {
    await runAndRestart('aof', 'everysec', 'power', (life) => {
      life.ask(0, ['SET', 'k', 'v']);
      life.disk.failNext('sync', 'EIO');
      life.pass(1000);
      life.runDisk();
      // The shutdown abandons this rewrite, which would have repaired the file.
      life.ask(0, ['BGREWRITEAOF']);
      for (let left = 50; left > 0 && life.node.persistence.rewrites.running === null; left--) {
        life.runDisk(1);
        life.turn();
      }
      expect(life.node.persistence.rewrites.running).not.toBeNull();
      life.shutDown();
    });
  });

  test.each(['always', 'everysec'])(
    'a start after a crash during a failed sync does not trust the file (%s)',
    async (appendfsync) => {
      for (const seed of seedsUpTo(rounds(2, 20))) {
        const random = new Random(seed);
        const lives = new RestartSequence(random, new SimulatedDisk(random, { directories: ['/data'] }), 'aof');
        const values = { appendfsync, save: '' };
        const first = await lives.begin({ values });
        for (let i = 0; i < 3; i++) first.ask(0, ['RPUSH', 'list', 'x'.repeat(500)]);
        // A write, a failed sync, and a crash at the next disk operation, whatever it is.
        first.disk.failNext('sync', 'EIO');
        first.dieIn(3);
        first.ask(0, ['INCR', 'n']);
        first.settle(1500);
        lives.end(first, 'process');
        const second = await lives.begin({ values });
        for (let i = 0; i < 3; i++) second.ask(0, ['RPUSH', 'list', 'y']);
        second.settle(3000);
        expect(second.fault).toBeNull();
        lives.end(second, 'power');
        const { fault } = await lives.begin({ values });
        expect(fault, `seed ${seed}`).toBeNull();
      }
    },
  );

  test('BITFIELD that creates a value and sets nothing', async () => {
    await runAndRestart('aof', 'always', 'power', (life) => {
      expect(life.ask(0, ['BITFIELD', 'b', 'OVERFLOW', 'FAIL', 'SET', 'u16', '33', '-100'])).toBe('*1\r\n$-1\r\n');
    });
  });
});

/** Runs a node until it is killed, and checks what the next one finds. */
async function runAndRestart(
  source: Source,
  policy: string,
  kill: Kill,
  live: (life: DiskLife) => void,
): Promise<void> {
  for (const seed of seedsUpTo(rounds(2, 20))) {
    const random = new Random(seed);
    const lives = new RestartSequence(random, new SimulatedDisk(random, { directories: ['/data'] }), source);
    const values = { appendfsync: policy, save: '' };
    const life = await lives.begin({ values });
    live(life);
    expect(life.fault).toBeNull();
    lives.end(life, kill);
    const { fault } = await lives.begin({ values });
    expect(fault, `seed ${seed}`).toBeNull();
  }
}

class LyingDisk extends SimulatedDisk {
  override create(path: string): WritableFile {
    return withoutSync(super.create(path));
  }

  override append(path: string): WritableFile {
    return withoutSync(super.append(path));
  }
}

function withoutSync(file: WritableFile): WritableFile {
  return Object.assign(file, { sync: () => undefined, syncLater: (done: (error: null) => void) => done(null) });
}
