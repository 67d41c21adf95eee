/**
 * The undo of the console is the continuation of the preview that was confirmed.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { realTimers } from '../../src/base';
import { Changes } from '../../src/programs/ctl/console/changes';
import { PREVIEW_MS_MAX, UndoRun } from '../../src/programs/ctl/console/undo-run';
import { progressOf, type VerbContext } from '../../src/programs/ctl/verb';

/** What has become of each run of the verb. */
let runs: string[];
let work: () => Promise<void>;
let changes: Changes;

vi.mock('../../src/programs/ctl/dump/steps', () => ({
  async restoreFiles(context: VerbContext): Promise<void> {
    const number = runs.push('waiting') - 1;
    let nowMs = 0;
    progressOf(context, () => (nowMs += 5000))('50 %');
    context.say(`plan ${number}`);
    await context.confirm({}, { question: '', yesDoes: '', declined: '' }).catch((error: Error) => {
      runs[number] = 'declined';
      throw error;
    });
    runs[number] = 'applied';
    context.say('to undo this restore: slotcache');
    await work();
    context.show({}, 'restored');
  },
}));

beforeEach(() => {
  runs = [];
  work = () => Promise.resolve();
  changes = new Changes(() => ({}) as VerbContext, {});
});
afterEach(() => void vi.restoreAllMocks());

const send = (dryRun: boolean, preview: string, at = '10m') =>
  changes.make({ verb: 'backups restore', args: [], options: { at }, dryRun, preview });

test('the confirmation continues its preview, once', async () => {
  await expect(send(false, 'a')).rejects.toThrow('show the plan again');
  expect(await send(true, 'a')).toEqual(['plan 0']);
  await expect(send(false, 'a', '20m')).rejects.toThrow('show the plan again');
  await send(false, 'a');
  await expect(send(false, 'a')).rejects.toThrow('show the plan again');
  expect(runs).toEqual(['applied']);
  expect(changes.last).toMatchObject([{ state: 'done', text: 'restored; to undo this restore: slotcache' }]);
});

test('a preview of another page replaces it, even with the same options', async () => {
  await send(true, 'a');
  await send(true, 'b');
  await expect(send(false, 'a')).rejects.toThrow('was replaced');
  expect(runs).toEqual(['declined', 'waiting']);
  await send(false, 'b');
  expect(runs).toEqual(['declined', 'applied']);
});

test('a preview that is replaced before its question is refused', async () => {
  const plan = Promise.withResolvers<void>();
  const run = new UndoRun(realTimers, async (voice) => {
    await plan.promise;
    await voice.confirm({}, { question: '', yesDoes: '', declined: '' });
    runs.push('applied');
  });
  run.decline();
  plan.resolve();
  await expect(run.preview).rejects.toThrow('has replaced');
  expect([run.isWaiting, runs]).toEqual([false, []]);
});

test('a preview that nobody confirms is declined', async () => {
  const after = vi.spyOn(realTimers, 'after');
  await send(true, 'a');
  const [, expire] = after.mock.calls.find(([ms]) => ms === PREVIEW_MS_MAX)!;
  expire();
  await expect.poll(() => runs).toEqual(['declined']);
  await expect(send(false, 'a')).rejects.toThrow('15 minutes');
});

test('an undo runs until its verb ends, and a failure keeps the way back', async () => {
  const end = Promise.withResolvers<void>();
  work = () => end.promise;
  await send(true, 'a');
  await send(false, 'a');
  expect(changes.last[0].state).toBe('running');
  await expect(send(true, 'b')).rejects.toThrow('another undo has not ended');
  end.reject(new Error('no room'));
  await expect
    .poll(() => changes.last)
    .toMatchObject([{ state: 'failed', text: 'no room; to undo this restore: slotcache' }]);
});
