import { expect, test } from 'vitest';
import { ReadPacer } from '../../../src/parts/replication';

const restsAt = (pacer: ReadPacer, times: number[], bytes = 300) =>
  times.map((nowMs) => pacer.restMsAfter(bytes, nowMs));

test('a replica rests only while its stream is dense, and longer while that is thin', () => {
  expect(restsAt(new ReadPacer(), [0, 5, 5.2, 7.5, 18, 40])).toEqual([0, 0, 2, 10, 10, 0]);
  expect(restsAt(new ReadPacer(), [0, 5, 5.2, 7.5, 18], 20_000)).toEqual([0, 0, 2, 2, 0]);
});

test('a heavy stream is read at once', () => {
  const pacer = new ReadPacer();
  expect(restsAt(pacer, [0, 0.1], 64 * 1024)).toEqual([0, 0]);
  expect(restsAt(pacer, [0.2, 5, 5.5])).toEqual([0, 0, 2]);
});

test('a stream is read at once for a second after somebody has waited for it', () => {
  const pacer = new ReadPacer();
  pacer.noteAwaited(0);
  expect(restsAt(pacer, [1, 1.1, 999.8, 1000.1])).toEqual([0, 0, 0, 2]);
});
