import { cpSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { startRaft } from 'slotcache';
import { OnceMachine } from '../../../src/nodes/raft-service/once-machine';
import { build, Daemon, endAll } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';

afterEach(endAll);

class List {
  items: unknown[] = [];
  snapshot = () => this.items;
  restore = (items: unknown[]) => void (this.items = items);
  apply(item: unknown): number {
    if (item === 'bad') throw new Error('refused');
    return this.items.push(item);
  }
}

function group() {
  const folder = makeFolder();
  const peers = Object.fromEntries([1, 2, 3].map((id) => [id, `127.0.0.1:${freePort()}`]));
  return async (id: number, options: object = {}, version = startRaft) => {
    const machine = new List();
    const dir = join(folder, 'new', String(id));
    const raft = await version({
      id,
      peers,
      dir,
      machine,
      secret: 's',
      snapshotEvery: 300,
      timeoutMs: 60_000,
      ...options,
    });
    onTestFinished(() => raft.stop());
    return { id, dir, machine, raft, items: () => raft.read(() => machine.items) };
  };
}

test('the commands of a follower apply once and in order while the leader stops, and outlast all members', async () => {
  const start = group();
  const members = await Promise.all([1, 2, 3].map((id) => start(id)));
  await expect(members[0].raft.propose('bad')).rejects.toThrow('refused');
  await until(() => members[0].raft.leader !== null);
  const leader = members[(members[0].raft.leader ?? 1) - 1];
  const { raft } = members[leader.id % 3];
  const numbers = Array.from({ length: 2000 }, (_, i) => i + 1);
  const results = numbers.map((number) => raft.propose(number));
  await results[200].then(() => leader.raft.stop());
  expect(await Promise.all(results)).toEqual(numbers);
  await expect(leader.raft.propose(0)).rejects.toMatchObject({ code: 'CLOSED' });
  const returned = await start(leader.id);
  expect(await returned.items()).toEqual(numbers);
  for (const each of [...members, returned]) await each.raft.stop();
  const again = await Promise.all([start(1), start(2)]);
  expect(await again[0].items()).toEqual(numbers);
  for (const each of again) expect(await each.raft.propose('"'.repeat(500_000))).toBe(2000 + each.id);
});

test('repeated, early and abandoned entries are skipped, also after a snapshot', () => {
  const list = new List();
  let machine = new OnceMachine(list);
  for (const [number, oldest] of [
    [0, 0],
    [0, 0],
    [2, 0],
    [1, 0],
    [2, 1],
    [5, 5],
    [3, 3],
    [5, 5],
  ]) {
    machine.apply({ data: Buffer.from(JSON.stringify([1, 'run', number, oldest, number])) } as never);
    const saved = machine.snapshot();
    machine = new OnceMachine(list);
    machine.restore(saved);
  }
  expect(list.items).toEqual([0, 1, 2, 5]);
});

test('a member without its disk waits for the one that has the commands, and then votes again', async () => {
  const start = group();
  const [first, second, third] = await Promise.all([1, 2, 3].map((id) => start(id)));
  await third.raft.propose(1);
  await third.raft.stop();
  await first.raft.propose(10);
  for (const { raft } of [first, second]) await raft.stop();
  rmSync(second.dir, { recursive: true });
  const [empty, stale] = await Promise.all([start(2), start(3, { timeoutMs: 1500 })]);
  await expect(stale.items()).rejects.toMatchObject({ code: 'TIMEOUT' });
  const whole = await start(1);
  expect(await empty.items()).toEqual([1, 10]);
  await until(() => [empty, stale].every(({ raft }) => raft.members.every(({ votes }) => votes)));
  await whole.raft.stop();
  expect(await empty.raft.propose(100)).toBe(3);
});

test('a member whose disk returns to an earlier state joins again, and applies each command once', async () => {
  const start = group();
  const members = await Promise.all([1, 2, 3].map((id) => start(id)));
  await members[0].raft.propose(1);
  await until(() => members[0].raft.leader !== null);
  const leader = members[members[0].raft.leader! - 1];
  const [reset, other] = members.filter((each) => each !== leader);
  await reset.items();
  await reset.raft.stop();
  cpSync(reset.dir, `${reset.dir}.old`, { recursive: true });
  const later = await start(reset.id);
  await later.raft.propose(2);
  await later.raft.stop();
  rmSync(reset.dir, { recursive: true });
  cpSync(`${reset.dir}.old`, reset.dir, { recursive: true });
  const returned = await start(reset.id);
  expect(await returned.items()).toEqual([1, 2]);
  await until(() => returned.raft.members.length === 3 && returned.raft.members.every(({ votes }) => votes));
  await other.raft.stop();
  expect(await returned.raft.propose(3)).toBe(3);
});

test('a member is replaced, the program follows the leader, and a command with an id applies once', async () => {
  const start = group();
  const leaders: unknown[] = [];
  const [first, second] = await Promise.all([start(1, { onLeader: (id: unknown) => leaders.push(id) }), start(2)]);
  expect(await first.raft.propose('a', { id: 'order 1' })).toBe(1);
  await expect(first.raft.removeMember(2)).rejects.toThrow('no majority');
  const address = `127.0.0.1:${freePort()}`;
  const added = await start(4, { join: address });
  await first.raft.removeMember(3);
  await second.raft.addMember(4, address);
  expect(await added.raft.propose('a', { id: 'order 1' })).toBe(1);
  await expect.poll(() => second.raft.members.map(({ id, votes }) => votes && id)).toEqual([1, 2, 4]);
  await first.raft.removeMember(2);
  await expect.poll(() => second.items().catch(String)).toContain('was removed');
  expect(await added.items()).toEqual(['a']);
  await until(() => first.raft.leader !== null && leaders.at(-1) === first.raft.leader);
});

test('a member whose apply() alone throws answers nothing, until it restarts with other code', async () => {
  const start = group();
  const errors: string[] = [];
  const onError = ({ message }: Error) => errors.push(message);
  const machine = Object.assign(new List(), { apply: () => expect.unreachable('old code') });
  const members = await Promise.all([start(1, { onError }), start(2, { onError }), start(3, { machine, onError })]);
  const old = members[2];
  await Promise.all(members.map(({ items }) => items()));
  for (const call of [() => old.raft.propose('new'), old.items])
    await expect(call()).rejects.toMatchObject({ code: 'DIVERGED' });
  await expect.poll(() => errors.sort().join()).toMatch(/at member 3.*at member 3.*thrown here/);
  await Promise.all(Array.from({ length: 400 }, () => members[0].raft.propose(1)));
  await old.raft.stop();
  expect(await (await start(3)).items()).toHaveLength(401);
});

test('a snapshot that fails is reported, and the members go on', async () => {
  const errors: Error[] = [];
  const { machine, raft } = await group()(1, {
    peers: { 1: `127.0.0.1:${freePort()}` },
    snapshotEvery: 3,
    onError: (error: Error) => errors.push(error),
  });
  machine.items.push(new Date());
  for (let i = 2; i < 10; i++) expect(await raft.propose(i)).toBe(i);
  expect(String(errors[0])).toMatch(/a snapshot has failed.*no Date/);
});

test('a member with another secret makes no majority', async () => {
  const start = group();
  const [{ items, raft }] = await Promise.all([start(1, { timeoutMs: 700 }), start(2, { secret: 'other' })]);
  expect(await Promise.allSettled([raft.propose(1), items()])).toMatchObject([
    { reason: { code: 'UNKNOWN_OUTCOME' } },
    { reason: { code: 'TIMEOUT' } },
  ]);
});

test('mistakes are named', async () => {
  const start = group();
  const { raft } = await start(1);
  for (const command of [new Map(), { at: new Date() }, [NaN], undefined, Buffer.alloc(1)])
    await expect(raft.propose(command)).rejects.toThrow('must be JSON');
  await expect(start(1)).rejects.toMatchObject({ code: 'FILE_FAILED' });
  await expect(start(1, { peers: { 1: `127.0.0.1:${freePort()}` } })).rejects.toThrow('cannot change');
  await expect(start(2, { listen: `0.0.0.0:${freePort()}`, secret: '' })).rejects.toThrow('need a `secret`');
  await expect(start(2, { machine: Object.assign(new List(), { items: new Set() }) })).rejects.toThrow('no Set');
  await expect(start(2, { secrets: 's' })).rejects.toThrow("mean 'secret'");
  await expect(start(4)).rejects.toThrow('one of the ids');
});

test('the counter of the guide survives kill -9 of each process, and of all', async () => {
  build();
  const [folder, port] = [makeFolder(), freePort(4)];
  const all: Daemon[] = [];
  const start = (id: number) =>
    all[all.push(new Daemon('examples/programs/counter.mjs', [`${id}`, `${port}`], folder)) - 1];
  const members = [1, 2, 3].map(start);
  for (const ids of [[1], [2], [3], [1, 2, 3], []]) {
    await Promise.all(members.map((member) => member.says(/count \d+\n/)));
    await Promise.all(ids.map((id) => members[id - 1].kill()));
    for (const id of ids) members[id - 1] = start(id);
  }
  const counts = all.flatMap(({ stdout }) => stdout.match(/\d+(?=\n)/g)!);
  expect(new Set(counts).size).toBe(counts.length);
});

const RELEASE = process.env['SLOTCACHE_LAST_RELEASE'];

test.skipIf(RELEASE === undefined)('a group of the last release is upgraded member by member', async () => {
  const released = createRequire(import.meta.url)(join(RELEASE!, 'dist/raft/index.js')).startRaft;
  const start = group();
  const members = await Promise.all([1, 2, 3].map((id) => start(id, {}, released)));
  const items: number[] = [];
  const propose = async (at: typeof members) => {
    for (const { raft } of at) {
      await expect(raft.propose('bad')).rejects.toThrow('refused');
      await Promise.all(Array.from({ length: 400 }, () => raft.propose(items[items.push(items.length) - 1])));
    }
  };
  // A member that is away misses so much that it needs a snapshot, also one of the other version.
  for (const [id, version] of [[1], [2], [3, released], [3]]) {
    await propose(members);
    await members[id - 1].raft.stop();
    await propose(members.filter((each) => each.id !== id));
    members[id - 1] = await start(id, {}, version);
  }
  await propose(members);
  await members[0].raft.stop();
  rmSync(members[0].dir, { recursive: true });
  members[0] = await start(1);
  for (const each of members) expect(await each.items()).toEqual(items);
});

test('a member that has differed long ago answers no reads, and a repetition tells a success from a refusal', async () => {
  const start = group();
  const optionsOf = (...refused: string[]) => ({
    snapshotEvery: 10_000,
    onError() {},
    machine: Object.assign(new List(), {
      apply(item: string) {
        if (refused.includes(item)) throw Object.assign(new RangeError(item), { code: 'HELD' });
        return 1n;
      },
    }),
  });
  const [{ raft }, , third] = await Promise.all([1, 2, 3].map((id) => start(id, optionsOf('bad'))));
  await third.raft.propose('good', { id: 'a' });
  await expect(raft.propose('good', { id: 'a' })).rejects.toMatchObject({ code: 'APPLIED_BEFORE' });
  for (let i = 0; i < 2; i++)
    await expect(raft.propose('bad', { id: 'b' })).rejects.toMatchObject({
      code: 'HELD',
      message: 'bad',
      name: 'RangeError',
    });
  await third.raft.stop();
  await raft.propose('new');
  await Promise.allSettled(Array.from({ length: 1100 }, () => raft.propose('bad')));
  await expect((await start(3, optionsOf('bad', 'new'))).items()).rejects.toMatchObject({ code: 'DIVERGED' });
  expect(await raft.read(() => 'current')).toBe('current');
});
