/**
 * `cachectl shape` with real nodes on virtual time.
 */
import { expect, test } from 'vitest';
import { MIB } from '../../../src/base';
import type { ControlAnswer } from '../../../src/nodes/config';
import { ConfigClient, Refusal, type Plain } from '../../../src/operations';
import { failureOf } from '../../../src/programs/ctl/failure';
import { nextRemoval } from '../../../src/programs/ctl/shape/members';
import { Reshaping, type Goal } from '../../../src/programs/ctl/shape/reshaping';
import { rounds } from '../../rounds';
import { idOf, KEYS, play, type Pods } from './pods';

const GOAL: Goal = {
  groups: 1,
  replicas: null,
  onlyPrepares: false,
  usesOrdinals: false,
  maxBytes: 0,
  limitMs: 60_000,
};
const UNREACHABLE = new Refusal('no leader', 'unreachable');

/** Resolves with 'done', or with exit code and message. `changed` runs after each change, before the verb learns of it. */
async function shape(pods: Pods, goal: Partial<Goal>, changed?: (line: string) => unknown): Promise<string> {
  const send = async (words: readonly string[], isChange: boolean): Promise<Plain> => {
    let answer = null as ControlAnswer | null;
    const endMs = pods.time.nowMs + 5000;
    if (pods.leader === undefined) throw UNREACHABLE;
    pods.request([...words], (each) => (answer = each));
    await pods.runUntil(() => answer !== null || pods.time.nowMs > endMs, 6000);
    if (answer === null) throw UNREACHABLE;
    if (answer.kind === 'error')
      throw /^(NOQUORUM|UNKNOWNOUTCOME)/.test(answer.text) ? UNREACHABLE : new Refusal(answer.text);
    if (isChange) await changed?.(words.join(' '));
    return answer.value;
  };
  const reshaping = new Reshaping(
    {
      control: new ConfigClient((words, retry) => send(words, retry === 'with-id')),
      say: () => undefined,
      nowMs: () => pods.time.nowMs,
      sleep: (ms) => pods.runFor(ms),
    },
    { ...GOAL, ...goal },
  );
  return reshaping.run().then(
    () => 'done',
    (error: Error) => `${error.message === 'killed' ? undefined : failureOf(error).exitCode} ${error.message}`,
  );
}

function killAfter(command: string): (line: string) => void {
  return (line) => {
    if (line.startsWith(command)) throw new Error('killed');
  };
}

/** Slots and members of each group. */
function layoutOf({ view }: Pods): string {
  return view.groups.map(({ id, members }) => `${view.slotsOf(id).length}/${members.length}`).join(' ');
}

/** Large batches keep the tests short. */
async function install(pods: Pods): ReturnType<Pods['install']> {
  const servers = await pods.install();
  await pods.ask('SET', 'move-batch-slots', 256);
  await pods.runFor(500);
  return servers;
}

const STEPS_IN = ['REBALANCE START', 'GROUP SWITCH'];

test.each(STEPS_IN.slice(0, rounds(1, 2)))('a scale-in that is killed after %s can be taken back or repeated', (step) =>
  play({ groups: 2, replicas: 1 }, async (pods) => {
    await install(pods);
    for (const [goal, layout] of [
      [{ groups: 2, replicas: 1 }, '512/2 512/2'],
      [{ replicas: 0 }, '1024/1'],
    ] as const) {
      if (pods.view.group(1)!.master!.host === 'g1-0') await pods.ask('GROUP', 'SWITCH', 1);
      expect(await shape(pods, { replicas: 0, onlyPrepares: true }, killAfter(step))).toContain('killed');
      if (step === 'REBALANCE START') await pods.runUntil(() => pods.view.slotsOf(2).length < 512, 20_000);
      expect(await shape(pods, goal)).toBe('done');
      expect([layoutOf(pods), await pods.values()]).toEqual([layout, ['first']]);
    }
    expect(pods.view.group(1)!.master!.host).toBe('g1-0');
  }),
);

test('a scale-out waits for its nodes, goes on after cancelled moves, and then leaves the slots alone', () =>
  play({ groups: 1, replicas: 0 }, async (pods) => {
    await install(pods);
    expect(await shape(pods, { groups: 2, onlyPrepares: true, limitMs: 0 })).toBe('done');
    expect(await shape(pods, { groups: 2, limitMs: 0 })).toMatch(/^4 .*group 2 has 0 of 1 members/);
    await pods.run(pods.pod(2, 0));
    const cancel = async (): Promise<void> => {
      await pods.runUntil(() => pods.view.slotsOf(2).length > 0);
      await pods.ask('MOVE', 'CANCEL', 'ALL');
    };
    expect(await shape(pods, { groups: 2 }, cancel)).toMatch(/^1 not all slots were moved: cancelled/);
    expect(await shape(pods, { groups: 2 })).toBe('done');
    await pods.move('0-11', 2);
    expect(await shape(pods, { groups: 2 })).toBe('done');
    expect([layoutOf(pods), await pods.values()]).toEqual(['500/1 524/1', ['first']]);
  }));

test.each([1, 0].slice(0, rounds(1, 2)))(
  'a scale-out whose nodes have died is taken back, with %i replicas',
  (replicas) =>
    play({ groups: 1, replicas }, async (pods) => {
      await install(pods);
      const added = Array.from({ length: replicas + 1 }, (_, i) => pods.pod(2, i));
      await pods.run(...added);
      await shape(pods, { groups: 2 }, killAfter('REBALANCE START'));
      await pods.runUntil(() => pods.view.moves.some(({ mayCopy }) => mayCopy));
      for (const each of added) each.kill();
      await pods.runFor(3000);
      const { version } = pods.view;
      expect(await shape(pods, { groups: 2, onlyPrepares: true, limitMs: 0 })).toBe('done');
      expect(pods.view.version).toBe(version);
      expect(await shape(pods, {})).toBe('done');
      expect([layoutOf(pods), await pods.values()]).toEqual([`1024/${replicas + 1}`, ['first']]);
    }),
);

test('a scale-in outlasts lost replies, leaders and masters', () =>
  play({ groups: rounds(2, 3), replicas: 1 }, async (pods) => {
    const servers = await install(pods);
    const disturb = async (line: string): Promise<void> => {
      const victims = line.startsWith('REBALANCE') ? [servers[0], servers[2]] : [];
      const leader = pods.leader!;
      for (const each of [leader, ...victims]) each.kill();
      leader.start();
      await pods.run(...victims);
      throw new Refusal('the outcome is unknown', 'unknown-outcome');
    };
    expect(await shape(pods, {}, disturb)).toBe('done');
    expect([layoutOf(pods), await pods.values()]).toEqual(['1024/2', ['first']]);
  }));

test('a scale-in that does not fit changes nothing, unless evictions are accepted', () =>
  play({ groups: 2, replicas: 0 }, async (pods) => {
    const [first] = await pods.install();
    await pods.viaProxy(...KEYS.map((key) => `SETRANGE ${key} 50000 x`));
    const refusal = async (setting: string, goal: Partial<Goal> = {}): Promise<string> => {
      expect(await pods.tell(first, `CONFIG SET ${setting}`)).toEqual(['OK']);
      await pods.runFor(500);
      const { version } = pods.view;
      const result = await shape(pods, goal);
      expect(pods.view.version).toBe(version);
      return result;
    };
    expect(await refusal('maxmemory 0', { maxBytes: 2 * MIB })).toMatch(/^1 the data do not fit.*keep maxmemory at/);
    expect(await refusal('maxmemory 2mb', { maxBytes: 99 * MIB })).toMatch(/raise maxmemory to \dmb first/);
    expect(await refusal('maxmemory-policy allkeys-lru')).toContain('move-may-evict 1');
    await pods.ask('SET', 'move-may-evict', 1);
    expect(await refusal('maxmemory-policy volatile-lru')).toContain('do not fit');
    await pods.ask('DATABASES', 'SET', 1, 'whole', 'GROUP', 2);
    await pods.viaProxy('SELECT 1', ...KEYS.map((key) => `SETRANGE ${key} 50000 x`));
    expect(await refusal('maxmemory-policy allkeys-lru')).toContain('with all of database 1');
    await pods.viaProxy('SELECT 1', 'FLUSHDB');
    await pods.runFor(500);
    expect(await shape(pods, {})).toBe('done');
  }));

test('on machines, a scale-in records the shape first, and waits a while for the memory that this frees', () =>
  play({ groups: 2, replicas: 0 }, async (pods) => {
    const [first] = await pods.install();
    await pods.viaProxy(...KEYS.map((key) => `SETRANGE ${key} 50000 x`));
    await pods.tell(first, 'CONFIG SET maxmemory 2mb');
    await pods.runFor(500);
    expect(await shape(pods, { sharesMemory: true })).toMatch(
      /^1 the data do not fit.*with the former one to go back/s,
    );
    expect(await shape(pods, { groups: 2 })).toBe('done');
    const raise = (line: string) => line.startsWith('SHAPE SET') && pods.tell(first, 'CONFIG SET maxmemory 0');
    expect(await shape(pods, { sharesMemory: true }, raise)).toBe('done');
  }));

test('a run stops for strays, paused moves, a database that must stay together, and another shape', () =>
  play({ groups: 2, replicas: 0 }, async (pods) => {
    await install(pods);
    await pods.ask('MOVE', 'PAUSE');
    expect(await shape(pods, {})).toMatch(/^1 moves are paused/);
    await pods.ask('MOVE', 'RESUME');
    expect(await shape(pods, { groups: 3 }, () => pods.ask('SHAPE', 'SET', 2))).toMatch(/^1 somebody else/);
    await pods.ask('SLOTS', 'ASSIGN', '512-900', 1, 'FORCE');
    await pods.runFor(500);
    expect(await shape(pods, {})).toMatch(/^1 group 2 has \d+ keys in slots of other groups/);
    await pods.ask('DATABASES', 'NOTE', 0, 'script', 'EVAL');
    expect(await shape(pods, { groups: 3 })).toMatch(/^1 this would divide database 0/);
    expect(pods.state.shape?.groups).toBe(2);
  }));

test('a replica stays while writes need it, and a master until it has a successor', () =>
  play({ groups: 1, replicas: 1 }, async (pods) => {
    const [first] = await install(pods);
    await pods.tell(first, 'CONFIG SET write-quorum 1');
    await pods.runFor(500);
    expect(await shape(pods, { replicas: 0 })).toMatch(/^1 .*would take no writes/);
    await pods.tell(first, 'CONFIG SET write-quorum 0');
    await pods.runFor(500);
    first.kill();
    await pods.runUntil(() => pods.view.group(1)!.master!.id !== idOf(first));
    expect(await shape(pods, { replicas: 0, limitMs: 0, usesOrdinals: true })).toMatch(/^4 .*has no successor/);
    await pods.run(first);
    expect(await shape(pods, { replicas: 0, usesOrdinals: true })).toBe('done');
    expect([layoutOf(pods), await pods.values()]).toEqual(['1024/1', ['first']]);
  }));

test('the members with the highest numbers go, unless others are unfit', () => {
  const members = [0, 10, 2].map((n) => ({
    id: `a-1-${n}.b-7:6379`,
    group: 1,
    role: n ? 'replica' : 'master',
    health: 'up',
    link: 'up',
  }));
  const removal = { words: ['GROUP REMOVE', 1, 'a-1-10.b-7:6379'] };
  expect(nextRemoval(members, 1, false)).toMatchObject(removal);
  expect(nextRemoval(members, 2, false)).toBeNull();
  expect(nextRemoval(members, 2, true)).toMatchObject(removal);
  members[2].health = 'down';
  expect(nextRemoval(members, 1, false)).toMatchObject({ words: ['GROUP REMOVE', 1, 'a-1-2.b-7:6379'] });
  expect(nextRemoval(members, 2, true)).toMatchObject(removal);
});
