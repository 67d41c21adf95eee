import { expect, test } from 'vitest';
import { ReadPacer } from '../../../src/parts/replication';

const restsAt = (pacer: ReadPacer, times: number[], bytes = 300) =>
  times.map((nowMs) => {
    pacer.noteCommands(10);
    return pacer.restMsAfter(bytes, nowMs);
  });

test('a replica rests only while its stream is dense', () => {
  expect(restsAt(new ReadPacer(), [0, 5, 5.2, 7.5, 20])).toEqual([0, 0, 2, 2, 0]);
});

test.each([
  [500, 300, 10],
  [800, 300, 8],
  [4000, 70, 2],
  [800, 10_000, 2],
])('at %i commands a second of %i bytes, it rests for %i ms', (perSecond, bytes, expectedMs) => {
  const pacer = new ReadPacer();
  let restMs = 0;
  for (let nowMs = 0; nowMs < 1000;) {
    const commands = Math.max(1, (restMs * perSecond) / 1000);
    nowMs += (1000 * commands) / perSecond;
    pacer.noteCommands(commands);
    restMs = pacer.restMsAfter(commands * bytes, nowMs);
  }
  expect(restMs).toBe(expectedMs);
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
