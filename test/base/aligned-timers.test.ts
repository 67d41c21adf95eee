import { expect, onTestFinished, test, vi } from 'vitest';
import { alignedTimers, everyUnlessCalm, realClock, realTimers } from '../../src/base';
import { atEndOfTurn, currentTransport, nativeNetwork, useTransport } from '../../src/net/transport-choice';
import { HAS_ADDON } from '../net/transports';
import { VirtualTime } from '../sim/virtual-time';

function setUp(wallAheadMs = 0) {
  const time = new VirtualTime();
  const timers = alignedTimers(time.timers, { ...time.clock, wallMs: () => time.nowMs + wallAheadMs });
  const record = (intervalMs: number): number[] => {
    const times: number[] = [];
    timers.every(intervalMs, () => times.push(time.nowMs));
    return times;
  };
  return { time, timers, record };
}

test('tasks that begin at different times keep their intervals, and run together', () => {
  const { record, time } = setUp();
  const runs = [100, 100, 250, 130].map((intervalMs) => {
    time.run(17);
    return record(intervalMs);
  });
  time.run(500);
  expect(runs).toEqual([
    [100, 200, 300, 400, 500],
    [100, 200, 300, 400, 500],
    [300, 550],
    [198, 328, 458],
  ]);
});

test('a calm task runs half as often, and is told so', () => {
  const { time, timers } = setUp();
  const ticks: string[] = [];
  const tick = (elapsedMs: number) => ticks.push(`${time.nowMs} ${elapsedMs}`);
  const cancel = everyUnlessCalm(timers, 50, tick, () => time.nowMs < 400);
  time.run(520);
  cancel();
  time.run(500);
  expect(ticks).toEqual(['50 50', '100 50', '200 100', '300 100', '400 100', '450 50', '500 50']);
});

test('the grid is that of the wall clock', () => {
  const { record, time } = setUp(1_700_000_000_030);
  const times = record(100);
  time.run(200);
  expect(times).toEqual([70, 170]);
});

test('after a pause a task runs once, and not again at once', () => {
  const { record, time } = setUp();
  const times = record(100);
  time.freeze(1090);
  time.run(220);
  expect(times).toEqual([1090, 1200, 1300]);
});

test('a task may cancel others, add others and throw', () => {
  const { record, time, timers } = setUp();
  let added: number[] = [];
  const cancels = [
    timers.every(50, () => {
      for (const cancel of cancels) cancel();
      added = record(50);
      throw new Error('planned');
    }),
    timers.every(50, () => expect.unreachable()),
  ];
  const last = record(50);
  expect(() => time.run(60)).toThrow('planned');
  time.run(110);
  expect([added, last]).toEqual([
    [100, 150],
    [50, 100, 150],
  ]);
});

test.runIf(HAS_ADDON)('the native transport ends a turn by itself with these timers too', () => {
  const before = currentTransport();
  useTransport('native');
  const deferToEnd = vi.spyOn(nativeNetwork()!.poller, 'deferToEnd');
  onTestFinished(() => {
    deferToEnd.mockRestore();
    useTransport(before);
  });
  atEndOfTurn(alignedTimers(realTimers, realClock), () => undefined);
  expect(deferToEnd).toHaveBeenCalledOnce();
});
