/**
 * The tests that every LogStorage must pass. Ours do; authors of other implementations can run them too.
 *
 * They need no particular test framework, only a function that declares a test and an `assert`. node:test with
 * node:assert/strict, vitest and tape have both.
 *
 *     logStorageConformance({ test, assert }, () => ({ storage: new MyLog(dir), reopen: () => new MyLog(dir) }));
 *
 * Crashes in the middle of an operation are not tested here, because only the author of a storage can cause them.
 * The rule for them is: everything acknowledged must be there, and of the interrupted operation all, nothing, or
 * the first of its entries.
 */
import { Random } from '../../src/base';
import type { LogStorage, SavedLog } from '../../src/raft/ports';
import { NOBODY, type Entry, type HardState, type Membership, type Snapshot } from '../../src/raft/types';

/** The parts of a test framework that a conformance suite needs. */
export interface ConformanceTools {
  /** Declares one test. */
  readonly test: (name: string, run: () => Promise<void>) => unknown;
  readonly assert: {
    ok(value: unknown, message?: string): void;
    /** Same structure; values are compared by `===`, byte arrays by their bytes. */
    deepEqual(actual: unknown, expected: unknown, message?: string): void;
  };
}

/** A new storage that has not been loaded. */
export interface LogStorageUnderTest {
  readonly storage: LogStorage;
  /** Opens another storage on the same data. The former one has been closed, or its process has died. */
  readonly reopen: () => LogStorage;
  /** Finishes waiting operations, if the storage does not do that by itself (a simulated disk). */
  readonly settle?: () => void;
}

/** Declares the tests that a `LogStorage` must pass. `make` creates a new storage for each of them. */
export function logStorageConformance(tools: ConformanceTools, make: () => LogStorageUnderTest): void {
  testEntries(tools, make);
  testSnapshotsAndSequences(tools, make);
}

function testEntries({ test, assert }: ConformanceTools, make: () => LogStorageUnderTest): void {
  test('a new log is empty', async () => {
    assert.deepEqual(make().storage.load(), savedLog());
  });

  test('the hard state is kept, also after an append without one', async () => {
    const log = new Driver(make());
    await log.append({ term: 3, vote: 7, commit: 0 }, []);
    await log.append(null, entriesOf(3, 1, 2));
    assert.deepEqual(
      log.reopened(),
      savedLog({ hardState: { term: 3, vote: 7, commit: 0 }, entries: entriesOf(3, 1, 2) }),
    );
  });

  test('entries of all kinds and lengths are kept, byte by byte', async () => {
    const log = new Driver(make());
    const kinds = ['empty', 'command', 'membership'] as const;
    const entries = [0, 1, 255, 4096, 70_000, 3].map((bytes, i): Entry => {
      const data = new Uint8Array(bytes).map((_, at) => (at * 31 + i) & 0xff);
      return { index: i + 1, term: 2 ** 40 + i, kind: kinds[i % 3], data };
    });
    await log.append(null, entries.slice(0, 2));
    await log.append(null, entries.slice(2));
    assert.deepEqual(log.reopened().entries, entries);
  });

  test('new entries replace everything from the first of them on', async () => {
    const log = new Driver(make());
    await log.append(null, entriesOf(1, 1, 6));
    await log.append(null, entriesOf(2, 4, 5));
    assert.deepEqual(log.reopened().entries, [...entriesOf(1, 1, 3), ...entriesOf(2, 4, 5)]);
    await log.append(null, entriesOf(3, 1, 1));
    assert.deepEqual(log.reopened().entries, entriesOf(3, 1, 1));
  });
}

function testSnapshotsAndSequences({ test, assert }: ConformanceTools, make: () => LogStorageUnderTest): void {
  test('a snapshot replaces the entries that it covers, and later ones stay', async () => {
    const log = new Driver(make());
    await log.append({ term: 1, vote: 1, commit: 4 }, entriesOf(1, 1, 6));
    const snapshot = snapshotOf(4, 1, 'four');
    await log.saveSnapshot(snapshot, null);
    const expected = savedLog({ hardState: { term: 1, vote: 1, commit: 4 }, snapshot, entries: entriesOf(1, 5, 6) });
    assert.deepEqual(log.reopened(), expected);
    await log.append(null, entriesOf(2, 6, 8));
    assert.deepEqual(log.reopened().entries, [...entriesOf(1, 5, 5), ...entriesOf(2, 6, 8)]);
  });

  test('entries that conflict with a snapshot are removed', async () => {
    const log = new Driver(make());
    await log.append(null, entriesOf(1, 1, 6));
    await log.saveSnapshot(snapshotOf(4, 2, 'another four'), { term: 2, vote: NOBODY, commit: 4 });
    const { hardState, entries } = log.reopened();
    assert.deepEqual(hardState, { term: 2, vote: NOBODY, commit: 4 });
    assert.deepEqual(entries, []);
    await log.append(null, entriesOf(2, 5, 5));
    assert.deepEqual(log.reopened().entries, entriesOf(2, 5, 5));
  });

  test('a snapshot may be past the end of the log, and newer ones replace it', async () => {
    const log = new Driver(make());
    await log.append(null, entriesOf(1, 1, 3));
    await log.saveSnapshot(snapshotOf(10, 4, 'ten'), { term: 4, vote: 2, commit: 10 });
    await log.append(null, entriesOf(4, 11, 13));
    const newer = snapshotOf(12, 4, 'x'.repeat(100_000));
    await log.saveSnapshot(newer, null);
    const hardState = { term: 4, vote: 2, commit: 10 };
    assert.deepEqual(log.reopened(), savedLog({ hardState, snapshot: newer, entries: entriesOf(4, 13, 13) }));
  });

  test('done is called once for each operation', async () => {
    const log = new Driver(make());
    for (let i = 1; i <= 20; i++) await log.append({ term: i, vote: NOBODY, commit: 0 }, entriesOf(i, i, i));
    log.reopened();
    assert.deepEqual(log.answers, 20);
  });

  for (let seed = 1; seed <= 5; seed++) {
    test(`random operations leave the same log as in a model, seed ${seed}`, async () => {
      const random = new Random(seed);
      const log = new Driver(make());
      const model = new Model();
      for (let i = 0; i < 60; i++) {
        await step(random, log, model);
        if (random.below(6) === 0) assert.deepEqual(log.reopened(), model.saved());
      }
      assert.deepEqual(log.reopened(), model.saved());
    });
  }
}

/** Does one random operation on both. */
async function step(random: Random, log: Driver, model: Model): Promise<void> {
  const term = model.hardState.term + (random.below(4) === 0 ? 1 : 0);
  const isChanged = random.below(2) === 0;
  const hardState = isChanged ? { term, vote: random.below(3), commit: model.base } : null;
  if (random.below(8) === 0) {
    const index = model.base + 1 + random.below(model.entries.length + 3);
    const known = model.entries.find((entry) => entry.index === index);
    const snapshot = snapshotOf(
      index,
      known !== undefined && random.below(3) > 0 ? known.term : term,
      `state ${index}`,
    );
    model.saveSnapshot(snapshot, hardState);
    await log.saveSnapshot(snapshot, hardState);
  } else {
    const first = model.base + 1 + random.below(model.entries.length + 1);
    const entries = entriesOf(term, first, first + random.below(5) - 1);
    model.append(hardState, entries);
    await log.append(hardState, entries);
  }
}

/** The simplest implementation of the contract. */
class Model {
  hardState: HardState = savedLog().hardState;
  snapshot: Snapshot | null = null;
  entries: Entry[] = [];

  get base(): number {
    return this.snapshot?.index ?? 0;
  }

  append(hardState: HardState | null, entries: readonly Entry[]): void {
    this.hardState = hardState ?? this.hardState;
    if (entries.length > 0)
      this.entries = [...this.entries.filter(({ index }) => index < entries[0].index), ...entries];
  }

  saveSnapshot(snapshot: Snapshot, hardState: HardState | null): void {
    this.hardState = hardState ?? this.hardState;
    const follows = this.entries.some(({ index, term }) => index === snapshot.index && term === snapshot.term);
    this.entries = follows ? this.entries.filter(({ index }) => index > snapshot.index) : [];
    this.snapshot = snapshot;
  }

  saved(): SavedLog {
    return savedLog(this);
  }
}

/** A storage with promises instead of callbacks. */
class Driver {
  answers = 0;
  private storage: LogStorage;

  constructor(private readonly made: LogStorageUnderTest) {
    this.storage = made.storage;
    this.storage.load();
  }

  append(hardState: HardState | null, entries: readonly Entry[]): Promise<void> {
    return this.perform((done) => this.storage.append(hardState, entries, done));
  }

  saveSnapshot(snapshot: Snapshot, hardState: HardState | null): Promise<void> {
    return this.perform((done) => this.storage.saveSnapshot(snapshot, hardState, done));
  }

  /** Restarts the storage, and returns what it has loaded. */
  reopened(): SavedLog {
    this.storage.close();
    this.storage = this.made.reopen();
    return this.storage.load();
  }

  private async perform(begin: (done: (error: Error | null) => void) => void): Promise<void> {
    const answered = new Promise<void>((resolve, reject) => {
      begin((error) => {
        this.answers++;
        if (error === null) resolve();
        else reject(error);
      });
    });
    this.made.settle?.();
    await answered;
  }
}

function savedLog(parts: Partial<SavedLog> = {}): SavedLog {
  const { hardState = { term: 0, vote: NOBODY, commit: 0 }, snapshot = null, entries = [] } = parts;
  return { hardState, snapshot, entries };
}

/** Commands of one term, with the indexes `from` to `to`. */
function entriesOf(term: number, from: number, to: number): Entry[] {
  const entries: Entry[] = [];
  for (let index = from; index <= to; index++) {
    entries.push({ index, term, kind: 'command', data: new TextEncoder().encode(`entry ${index} of term ${term}`) });
  }
  return entries;
}

function snapshotOf(index: number, term: number, text: string): Snapshot {
  return { index, term, membership: MEMBERSHIP, data: new TextEncoder().encode(text) };
}

const MEMBERSHIP: Membership = {
  voters: [1, 2, 3],
  votersOutgoing: [2, 3, 4_000_000_000],
  learners: [5],
  learnersNext: [4_000_000_000],
  autoLeave: true,
};
