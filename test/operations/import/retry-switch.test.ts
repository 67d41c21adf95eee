/**
 * The admin repeats a switch for the console and for `cachectl --cluster`. The simulation of the mirror has real refusals.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { Caller, Refusal } from '../../../src/operations';
import { clusterHandlers } from '../../../src/platform/admin/clusters/handlers';

afterEach(() => vi.restoreAllMocks());

/** Passes a request through an admin whose config servers refuse it so often. Returns the outcome and the attempts. */
async function passOn(line: string, refusal: string, refusals: number): Promise<[unknown, number]> {
  const send = vi.spyOn(Caller, 'send').mockImplementation(async () => {
    if (send.mock.calls.length <= refusals) throw new Refusal(refusal);
    return 7;
  });
  const timers = { after: (_delayMs: number, task: () => void) => (queueMicrotask(task), () => undefined) };
  const platform = {
    world: { timers, log: () => undefined },
    store: { commit: () => undefined },
    stopping: new AbortController().signal,
  };
  const nothing = () => null;
  const handler = clusterHandlers(platform as never, nothing, nothing)['POST /clusters/{cluster}/control'];
  const call = { input: { words: line.split(' ') }, params: { cluster: 'shop' }, cluster: () => ({ nodes: [] }) };
  return [await handler.run(call as never).catch(({ message }: Error) => message), send.mock.calls.length];
}

test.each([
  'ABANDONED the mirror did not finish in time',
  'UNSAFE the sides may differ, and only FORCE switches anyway: the mirror has no lease',
  'REFUSED proxy 127.0.0.1:6380 cannot use 127.0.0.1:6379: no answer within 1000 ms',
])('a switch has three attempts if it gets %s', async (refusal) => {
  expect(await passOn('dualwrite set-mode source-first', refusal, 2)).toEqual([{ reply: 7 }, 3]);
  vi.restoreAllMocks();
  expect(await passOn('dualwrite set-mode source-first', refusal, 3)).toEqual([refusal, 3]);
});

test.each([
  ['DUALWRITE SET-MODE source-first', 'REFUSED there is no dual write'],
  ['DUALWRITE SET-MODE source-first', 'UNKNOWNOUTCOME the leader was lost'],
  ['GROUP SWITCH 1', 'ABANDONED the replica did not catch up'],
])('%s is not repeated after %s', async (line, refusal) => {
  expect(await passOn(line, refusal, 1)).toEqual([refusal, 1]);
});
