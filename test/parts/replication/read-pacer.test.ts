import { expect, test } from 'vitest';
import { ReadPacer } from '../../../src/parts/replication';

const restsAt = (pacer: ReadPacer, times: number[]) => times.map((nowMs) => pacer.restsAfter(300, nowMs));

test('a replica rests only while its stream is dense', () => {
  expect(restsAt(new ReadPacer(), [0, 5, 5.2, 7.5, 20])).toEqual([false, false, true, true, false]);
});

test('a heavy stream is read at once', () => {
  const pacer = new ReadPacer();
  expect([0, 0.1].map((nowMs) => pacer.restsAfter(64 * 1024, nowMs))).toEqual([false, false]);
  expect(restsAt(pacer, [0.2, 5, 5.5])).toEqual([false, false, true]);
});

test('a stream is read at once for a second after somebody has waited for it', () => {
  const pacer = new ReadPacer();
  pacer.noteAwaited(0);
  expect(restsAt(pacer, [1, 1.1, 999.8, 1000.1])).toEqual([false, false, false, true]);
});
