/** What operators and clients see of a group that waits or goes back to older data, with real nodes on virtual time. */
import { expect, test } from 'vitest';
import type { StatusReply } from '../../src/nodes/config';
import { play, type VirtualStage } from '../cluster/moves/virtual-stage';
import { rounds } from '../rounds';
import type { Server } from '../sim/real-nodes/process';

const PAIR = { priorities: [100, 100] };
const slowTest = test.runIf(rounds(false, true));

async function stop(stage: VirtualStage, server: Server): Promise<void> {
  server.terminate();
  await stage.runUntil(() => !server.machine.isUp, 20_000, `${server.name} does not stop`);
}

/** Leaves a stopped master with the key `new`, and a running replica without it. */
async function strand(stage: VirtualStage): Promise<Server[]> {
  const [master, replica] = [stage.masterOf(1), ...stage.membersOf(1, 'replica')];
  await stage.viaProxy('SET old 1', 'WAIT 1 1000');
  await stop(stage, replica);
  expect(
    await stage.viaProxy(`SET new ${Array.from({ length: 300 }, () => stage.random.identifier()).join('')}`),
  ).toEqual(['OK']);
  await stop(stage, master);
  replica.start();
  await stage.runFor(2000);
  return [master, replica];
}

async function goBack(stage: VirtualStage, prepare: (master: Server) => void = () => undefined): Promise<Server> {
  const [master, replica] = await strand(stage);
  await stage.ask('GROUP', 'FAILOVER', 1, 'TO', replica.address, 'FORCE');
  // With its backlog, it would save only the writes that the new master lacks, and need no snapshot.
  master.disk.remove(`${master.node.settings.values['dir']}/slotcache-backlog`);
  prepare(master);
  await stage.recover();
  return master;
}

function snapshotsOf({ disk, node }: Server): string[] {
  return disk.list(node.settings.values['dir']).filter((name) => /^(lost|temp)-.*rdb$/.test(name));
}

test('status explains the wait, nothing without force ends it, and a clean restart loses 0 bytes', () =>
  play(PAIR, async (stage) => {
    const [master, replica] = await strand(stage);
    const command = `slotcache groups failover 1 --to ${replica.address} --force`;
    const problem = expect.stringMatching(/would lose at least 12\d{3} bytes of writes, among them all since 20/);
    const { problems } = (await stage.ask('STATUS')) as StatusReply;
    expect(problems).toMatchObject([
      { group: 1, health: 'no-master', 'waits-for': [master.address], command, problem },
      { group: 1, health: 'down', id: master.address },
    ]);
    await expect(stage.ask('GROUP', 'FAILOVER', 1, 'TO', replica.address)).rejects.toThrow(/UNSAFE .* --force/);
    await stage.recover();
    expect(await stage.viaProxy('EXISTS old new')).toEqual([2]);
    expect(stage.state.reports).toMatchObject([{ bytesLostAtLeast: 0, bytesLostAtMost: 0 }]);
    expect((await stage.tell(replica, 'INFO replication'))[0]).toContain('last_demotion_discarded_bytes:0');
    expect(snapshotsOf(replica)).toEqual([]);
  }));

slowTest('failover-wait-ms ends the wait, and the report has the loss', () =>
  play({ ...PAIR, settings: { 'failover-wait-ms': 4000 } }, async (stage) => {
    await strand(stage);
    expect(stage.view.group(1)!.state).toBe('failing-over');
    expect(await stage.viaProxy('EXISTS old', 'EXISTS new')).toEqual([1, 0]);
    expect(stage.state.reports[0].bytesLostAtLeast).toBeGreaterThan(12_000);
  }),
);

slowTest('the report on a silent master claims no upper limit of the loss', () =>
  play(PAIR, async (stage) => {
    const [master] = stage.servers;
    // By default, a master that is cut off acknowledges no write that could be lost.
    await stage.tell(master, 'CONFIG SET write-quorum 0');
    await stage.runFor(1000);
    master.cutFrom(stage.all);
    expect(await stage.tell(master, 'SET lost 1')).toEqual(['OK']);
    await stage.runUntil(() => stage.state.reports.length > 0, 10_000);
    expect(stage.state.reports).toMatchObject([{ outcome: 'promoted', bytesLostAtMost: -1 }]);
  }),
);

slowTest.each([true, false])(
  'a deposed master that is promoted again has a replica in sync (demoted: %s)',
  (isDemoted) =>
    play({ ...PAIR, files: 'none' }, async (stage) => {
      const [first, second] = stage.servers;
      await stage.viaProxy('SET old 1', 'WAIT 1 1000');
      await stage.tell(first, 'CONFIG SET repl-ping-replica-period 1');
      first.cutFrom(stage.all);
      await stage.runUntil(() => stage.masterOf(1) === second, 10_000);
      if (!isDemoted) second.kill();
      await stage.runFor(1000);
      stage.network.healAll();
      first.cutFrom([second]);
      if (isDemoted) await stage.runUntil(() => first.node.isReplica, 10_000);
      second.kill();
      await stage.runUntil(() => stage.masterOf(1) === first, 20_000, 'the first master does not return');
      await stage.recover();
      expect(await stage.viaProxy('SET new 1', 'WAIT 1 1000')).toEqual(['OK', 1]);
      await stage.runFor(1000);
      expect((await stage.tell(first, 'INFO stats'))[0]).toContain('sync_full:2\r');
      expect(stage.state.lineages.get(1)!.at(-1)).not.toHaveProperty('keptUntil');
    }),
);

slowTest('force ends with its request, and an awaited replica is removed only by force', () =>
  play(PAIR, async (stage) => {
    const [master, replica] = stage.servers;
    for (const server of [master, replica]) server.kill();
    await expect(stage.ask('GROUP', 'FAILOVER', 1, 'FORCE')).rejects.toThrow('REFUSED The group waits for');
    master.start();
    await stage.runFor(3000);
    await expect(stage.ask('GROUP', 'REMOVE', 1, replica.address)).rejects.toThrow('UNSAFE');
    await stage.ask('GROUP', 'REMOVE', 1, replica.address, 'FORCE');
    await stage.recover();
    expect(await stage.viaProxy('SET key 1')).toEqual(['OK']);
  }),
);

slowTest('a dead group without slots can be deleted', () =>
  play(PAIR, async (stage) => {
    for (const server of stage.servers) if (server.group === 2) server.kill();
    await stage.runUntil(() => stage.state.failovers.has(2));
    await stage.ask('GROUP', 'DELETE', 2);
    await stage.runFor(100);
    const status = (await stage.ask('STATUS')) as StatusReply;
    expect(status).toMatchObject({ groups: 2, 'failing-over': 0 });
    expect(status.problems!.filter(({ group }) => group === 2)).toEqual([]);
  }),
);

slowTest('a member keeps its last two snapshots', () =>
  play(PAIR, async (stage) => {
    const master = await goBack(stage, ({ disk, node }) => {
      for (const name of ['lost-1.rdb', 'lost-1-2.rdb']) disk.create(`${node.settings.values['dir']}/${name}`).close();
    });
    const name = `lost-${stage.view.group(1)!.epoch}.rdb`;
    expect(snapshotsOf(master)).toEqual(['lost-1-2.rdb', name]);
    expect((await stage.tell(master, 'INFO replication'))[0]).toContain(`last_demotion_file:${name}`);
  }),
);

slowTest.each([6000, 20_000])('a member with %i free bytes returns without a snapshot, and can save', (freeBytes) =>
  play(PAIR, async (stage) => {
    const master = await goBack(stage, ({ disk }) => {
      disk.capacityBytes = 1e9;
      disk.capacityBytes += freeBytes - disk.freeBytes();
    });
    expect(await stage.tell(master, 'EXISTS old new', 'SAVE')).toEqual([1, 'OK']);
    expect(snapshotsOf(master)).toEqual([]);
  }),
);

test('while writes are not confirmed, no command shows them, not even by changing nothing', () =>
  play(PAIR, async (stage) => {
    const [master, replica] = stage.servers;
    const last = async (...lines: string[]) => String((await stage.tell(master, ...lines)).at(-1));
    expect(await last('CONFIG SET write-quorum 1 write-quorum-timeout 50', 'SET session 1', 'DEL other')).toBe('0');
    replica.cutFrom([master]);
    const script = "return(redis.call('exists','session')) 0";
    for (const lines of ['DEL session', 'DEL session', 'MULTI; DEL session; EXEC', `EVAL ${script}`])
      expect(await last(...lines.split('; ')), lines).toMatch(/^UNKNOWNOUTCOME Done here/);
    for (const lines of ['EXISTS session', 'MULTI; EXISTS session; EXEC', `EVAL_RO ${script}`])
      expect(await last(...lines.split('; ')), lines).toMatch(/^UNKNOWNOUTCOME Done here/);
    expect(await last('DEL other')).toBe('0');
    await stage.recover();
    expect(await last('CONFIG SET write-quorum-timeout 5000', 'DEL session')).toBe('0');
  }));

test('a write that one of two groups has run never says that it did not run', () =>
  play({}, async (stage) => {
    await stage.ask('SLOTS', 'SPREAD', 1, 2, 'FORCE');
    await stage.recover();
    const [one, two] = [1, 2].map((group) => 'abcdefgh'.split('').find((key) => stage.ownerOf(key) === group));
    await stage.tell(stage.masterOf(2), 'CONFIG SET write-quorum 1');
    for (const reply of await stage.viaProxy(`MSET ${one} 1 ${two} 1`, `DEL ${one} ${two}`, 'FLUSHALL'))
      expect(reply).toMatch(/^UNKNOWNOUTCOME only a part .* That part was not written/);
    await stage.tell(stage.masterOf(1), 'CONFIG SET write-quorum 1');
    expect((await stage.viaProxy(`MSET ${one} 1 ${two} 1`))[0]).toMatch(/^NOREPLICAS Nothing was written/);
  }));
