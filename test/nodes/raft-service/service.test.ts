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
  return async (id: number, options: object = {}) => {
    const machine = new List();
    const dir = join(folder, 'new', String(id));
    const raft = await startRaft({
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
    return { id, machine, raft, items: () => raft.read(() => machine.items) };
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
