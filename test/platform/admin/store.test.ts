import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RecordLog } from '../../../src/platform/admin/record-log';
import { Store, Table } from '../../../src/platform/admin/store';
import { Random } from '../../../src/base';
import { DiskCrash, SimulatedDisk } from '../../../src/testing/disk';
import { rounds } from '../../rounds';

const NUMBERS = new Table<{ n: number; filler: string }>('numbers');
const open = (disk: SimulatedDisk, failures: Error[] = []): Store =>
  new Store(disk, '.', (error) => failures.push(error));

/** Each commit sets both keys, so that half of one would show. */
function commit(store: Store, n: number, filler = ''): void {
  store.commit(NUMBERS.put('a', { n, filler }), NUMBERS.put('b', { n, filler: '' }));
}

test.each([
  ['small commits', 'x\n'.repeat(400), rounds(20, 100)],
  ['commits that make it rewrite the file', 'x'.repeat(1_100_000), rounds(4, 20)],
])('after a power loss during %s, the last one is there whole or not at all', async (_, filler, numRuns) => {
  const property = fc.property(fc.integer({ min: 1, max: 20 }), fc.integer(), (operations, seed) => {
    const random = new Random(seed);
    const disk = new SimulatedDisk(random, { isHarsh: true });
    disk.crashAfter(operations);
    let acknowledged = 0;
    expect(() => {
      for (const store = open(disk); ; acknowledged++) commit(store, acknowledged + 1, filler);
    }).toThrow(DiskCrash);
    const after = disk.crash(random, 'power');
    const store = open(after);
    const [a, b] = ['a', 'b'].map((key) => store.get(NUMBERS, key)?.n ?? 0);
    expect(a).toBe(b);
    expect([acknowledged, acknowledged + 1]).toContain(a);
    commit(store, 1000);
    expect(open(after.crash(random, 'power')).get(NUMBERS, 'a')?.n).toBe(1000);
  });
  await fc.assert(property, { numRuns });
});

test('damage before the last line is refused, with its place', () => {
  const disk = new SimulatedDisk(new Random(1));
  const store = open(disk);
  for (const n of [1, 2]) commit(store, n);
  disk.flip('state.log', 8 * 40);
  expect(() => open(disk)).toThrow("'state.log' is damaged in line 2, at offset 22");
});

test('after a failed sync nothing more is accepted', () => {
  const disk = new SimulatedDisk(new Random(1));
  const failures: Error[] = [];
  const store = open(disk, failures);
  disk.failNext('sync', 'EIO');
  for (const n of [1, 2]) expect(() => commit(store, n)).toThrow('cannot sync');
  expect([failures.length, store.all(NUMBERS)]).toEqual([1, []]);
});

test('a newer format is refused', () => {
  const disk = new SimulatedDisk(new Random(1));
  new RecordLog(
    disk,
    'state.log',
    () => {},
    () => {},
  ).append({ format: 3 });
  expect(() => open(disk)).toThrow('has format 3');
});
