/** What a member keeps through a crash, and what happens if a master returns without its data, on virtual time. */
import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import type { StatusReply } from '../../../src/nodes/config';
import type { Reply } from '../../../src/resp';
import { send } from '../../sim/real-nodes/script';
import { STANDING_NOTE, type GroupLayout, type Server } from '../../sim/real-nodes/process';
import { VirtualStage } from '../moves/virtual-stage';

async function play(group: Partial<GroupLayout>, scenario: (stage: VirtualStage) => Promise<void>): Promise<void> {
  const groups = [{ priorities: [100, 100], files: 'everysec', hasQuorum: false, ...group }] as const;
  const layout = { latencyMs: 0.2, clockSpread: 0, groups, owners: [1], settings: {}, hasMirror: false };
  const stage = new VirtualStage(new Random(1), layout, null);
  stage.groups = [1];
  let played: Promise<void> | undefined;
  const prepare = async (): Promise<void> => {
    await stage.runFor(2000);
    await stage.viaProxy('SET k 1');
  };
  const { fault } = await stage.simulate(1, () => (played = prepare().then(() => scenario(stage))));
  await played;
  expect(fault).toBeNull();
}

const statusOf = async (stage: VirtualStage) => (await stage.ask('STATUS')) as StatusReply;
const stateOf = (stage: VirtualStage) => stage.view.group(1)!.state;

/** Loses the master, and restarts its only replica. */
async function restartReplica(stage: VirtualStage, meanwhile: (replica: Server) => void): Promise<void> {
  const [replica] = stage.membersOf(1, 'replica');
  stage.masterOf(1).kill('power');
  meanwhile(replica);
  replica.start();
  await stage.runFor(5000);
}

test('a confirmer that has crashed takes over', () =>
  play({}, async (stage) => {
    await restartReplica(stage, (replica) => replica.kill());
    expect(await stage.viaProxy('INCR k')).toEqual([2]);
  }));

test('with a number, a replica that has crashed still counts', () =>
  play({ hasQuorum: true, priorities: [100, 100, 100] }, async (stage) => {
    await restartReplica(stage, (replica) => replica.kill());
    expect(await stage.viaProxy('INCR k')).toEqual([2]);
  }));

test.each<[string, (replica: Server) => void]>([
  ['a loss of power', (replica) => replica.kill('power')],
  [
    'a file with a torn end',
    (replica) => {
      const { path } = replica.node.persistence.appendOnly.directory.parts.at(-1)!;
      replica.kill();
      const file = replica.disk.append(path);
      file.truncate(replica.disk.size(path)! - 1);
      file.close();
    },
  ],
])('after %s, the group waits for its master', (_, end) =>
  play({}, async (stage) => {
    await restartReplica(stage, end);
    expect(stateOf(stage)).toBe('failing-over');
  }),
);

test('a member whose log is turned off has no standing until it has a new one', () =>
  play({}, async (stage) => {
    const [replica] = stage.membersOf(1, 'replica');
    const isNoted = () => replica.disk.size(STANDING_NOTE) !== null;
    expect(isNoted()).toBe(true);
    replica.machine.run(() => replica.node.settings.set('appendonly', ['no'], 'client'));
    await stage.runFor(1);
    expect(isNoted()).toBe(false);
    replica.machine.run(() => replica.node.settings.set('appendonly', ['yes'], 'client'));
    await stage.runFor(1000);
    expect(isNoted()).toBe(true);
  }));

/** The master writes alone, and returns with an empty disk. Returns its former disk, and the time of that write. */
async function loseLoneMaster(stage: VirtualStage) {
  const [master, replicas] = [stage.masterOf(1), stage.membersOf(1, 'replica')];
  await stage.runFor(20_000);
  for (const replica of replicas) replica.kill();
  await stage.viaProxy('SET k 2');
  const writtenMs = master.wallClock.nowMs;
  await stage.runFor(5000);
  master.kill();
  const { disk } = master;
  master.loseDisk();
  for (const each of [master, ...replicas]) each.start();
  await stage.runFor(10_000);
  expect(stateOf(stage)).toBe('failing-over');
  return { disk, master, writtenMs };
}

test('a lone master that returns empty is awaited, and status names the period that is lost', () =>
  play({}, async (stage) => {
    const { master, writtenMs } = await loseLoneMaster(stage);
    master.kill();
    master.start();
    await stage.runFor(5000);
    const [{ command, problem }] = (await statusOf(stage)).problems;
    const [period, from, to] = /between (\S+) and (\S+Z)/.exec(problem)!;
    expect(problem).toContain('has returned without its data');
    expect([writtenMs - Date.parse(from), Date.parse(to) - writtenMs].every((ms) => ms > 0 && ms < 10_000)).toBe(true);
    await stage.ask('GROUP', 'FAILOVER', 1, 'TO', /--to (\S+)/.exec(command!)![1], 'FORCE');
    await stage.recover();
    expect(await stage.viaProxy('GET k')).toEqual(['1']);
    expect((await statusOf(stage)).notes).toContainEqual(expect.stringContaining(period));
  }));

test.each([[[100, 100]], [[100]]])('with its disk, that master goes on and nothing is lost (%j)', (priorities) =>
  play({ priorities }, async (stage) => {
    const { disk, master } = await loseLoneMaster(stage);
    master.kill();
    master.disk = disk;
    await stage.recover();
    expect(await stage.viaProxy('GET k')).toEqual(['2']);
    expect((await statusOf(stage)).notes ?? []).toEqual([]);
  }),
);

test('a group without replicas begins empty only by force', () =>
  play({ priorities: [100] }, async (stage) => {
    const { master } = await loseLoneMaster(stage);
    expect((await statusOf(stage)).problems[0].problem).toContain('would lose all keys of the group');
    await stage.ask('GROUP', 'FAILOVER', 1, 'TO', master.address, 'FORCE');
    await stage.recover();
    expect(await stage.viaProxy('INCR k')).toEqual([1]);
  }));

test('a group whose members all return empty waits too, but no longer than `failover-wait-ms`', () =>
  play({}, async (stage) => {
    await stage.ask('SET', 'failover-wait-ms', 20_000);
    for (const each of stage.servers) each.kill('disk');
    for (const each of stage.servers) each.start();
    await stage.runFor(15_000);
    expect(stateOf(stage)).toBe('failing-over');
    await stage.runFor(10_000);
    expect(await stage.viaProxy('INCR k')).toEqual([1]);
    expect((await statusOf(stage)).notes).toContainEqual(expect.stringMatching(/^lost-writes: group 1/));
  }));

test('a proxy that has its lease but reaches no master sends its clients away', () =>
  play({}, async (stage) => {
    const [proxy, other] = stage.proxies;
    const ask = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';
    await stage.tell(proxy, ask);
    await stage.runFor(3000);
    proxy.cutFrom([...stage.servers, other]);
    let replies: Reply[] = [];
    send(stage.outside, proxy.port, [['GET', 'k']], (all) => (replies = all));
    await stage.runUntil(() => proxy.node.absence.isIsolated, 5000, 'it keeps its clients');
    await stage.runFor(10);
    expect(String(replies)).toContain('CLOSED');
    stage.afterEvent = () => expect(proxy.node.absence.isIsolated).toBe(true);
    await stage.runFor(10_000);
    stage.afterEvent = () => undefined;
    expect([proxy.node.mayServe, await stage.tell(proxy, ask)]).toEqual([true, [null]]);
    expect(await stage.tell(other, ask)).toEqual([['127.0.0.1', expect.any(String)]]);
    await stage.recover();
    await stage.runFor(2000);
    expect(await stage.tell(proxy, 'INCR k')).toEqual([2]);
  }));
