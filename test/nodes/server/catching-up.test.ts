/**
 * A replica says that it is synchronised only when it has caught up, and a group restarts without a full synchronisation.
 */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { play, type VirtualStage } from '../../cluster/moves/virtual-stage';
import { until } from '../../harness/until';
import { digestOf, infoOf, OwnPeer, stopAll, stopLater, untilLinked } from './replicas';

afterEach(stopAll);

/** Passes on only the first bytes that a master sends, until it is opened. */
async function narrowLink(masterPort: number, bytesMax: number): Promise<{ port: number; open: () => void }> {
  let open = (): void => undefined;
  const server = createServer((replica) => {
    const master = connect(masterPort, '127.0.0.1');
    for (const socket of [master, replica]) socket.on('error', () => undefined);
    replica.pipe(master);
    master.on('data', (bytes) => {
      replica.write(bytes);
      if (master.bytesRead > bytesMax) master.pause();
    });
    open = () => {
      bytesMax = Infinity;
      master.resume();
    };
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, open: () => open() };
}

test('a replica that catches up says so in INFO, ROLE and MASTERDOWN', async () => {
  const master = stopLater(await OwnPeer.start({ appendonly: 'yes' }));
  const replica = stopLater(await OwnPeer.start({ 'replica-serve-stale-data': 'no' }));
  await replica.say('REPLICAOF', '127.0.0.1', String(master.port));
  await untilLinked(replica);
  await replica.say('REPLICAOF', '127.0.0.1', String((await narrowLink(master.port, -1)).port));
  await until(() => master.node.replication.feeds.all.length === 0);
  for (let i = 0; i < 50; i++) await master.say('SET', 'k', String(i).padEnd(100_000));
  const link = await narrowLink(master.port, 500_000);
  await replica.say('REPLICAOF', '127.0.0.1', String(link.port));
  await until(async () => Number(await infoOf(replica, 'slave_repl_offset')) > 300_000);
  expect([await infoOf(replica, 'master_link_status'), await infoOf(replica, 'master_sync_in_progress')]).toEqual([
    'down',
    '1',
  ]);
  expect(((await replica.say('ROLE')) as unknown[]).slice(3).map(String)).toEqual(['sync', '-1']);
  await expect(replica.say('GET', 'k')).rejects.toThrow('MASTERDOWN');
  link.open();
  await untilLinked(replica);
  expect(await digestOf(replica)).toBe(await digestOf(master));
  // A PING of the master may be on its way.
  await until(
    async () => (await infoOf(replica, 'slave_repl_offset')) === (await infoOf(master, 'master_repl_offset')),
  );
  expect(await infoOf(master, 'sync_full')).toBe('1');
});

async function write(stage: VirtualStage, bytes: number): Promise<void> {
  for (let i = 0; i < 10; i++) await stage.viaProxy(`APPEND k ${'v'.repeat(bytes / 10)}`);
}

const ORDERS = ['012', '021', '102', '120', '201', '210'];

test.each(ORDERS.flatMap((order) => (['everysec', 'rdb'] as const).map((files) => [order, files] as const)))(
  'a group whose members stop in the order %s under writes starts without a full synchronisation, with the files %s',
  (order, files) =>
    play({ files, priorities: [100, 100, 100] }, async (stage) => {
      const members = order.split('').map((index) => stage.servers[Number(index)]);
      for (const member of members) await stage.tell(member, 'CONFIG SET repl-backlog-size 16kb');
      for (const member of members) {
        await write(stage, 100_000);
        member.terminate();
        await stage.runUntil(() => !member.machine.isUp, 20_000);
        await stage.runFor(500);
      }
      await stage.recover();
      expect(await stage.viaProxy('APPEND k v', 'WAIT 2 5000')).toEqual([300_001, 2]);
      for (const member of members) expect(await stage.tell(member, 'STRLEN k')).toEqual([300_001]);
      expect(members.map(({ node }) => node.statistics.fullSyncs)).toEqual([0, 0, 0]);
    }),
);

test('members that need a copy at about the same time share one', () =>
  play({ priorities: [100, 100, 100] }, async (stage) => {
    const master = stage.masterOf(1);
    const replicas = stage.servers.filter((each) => each.group === 1 && each !== master);
    for (const replica of replicas) replica.kill('disk');
    await stage.tell(master, 'CONFIG SET repl-diskless-sync-delay 0', 'SETRANGE k 60000000 v');
    const before = master.node.persistence.snapshots;
    for (const replica of replicas) {
      replica.start();
      await stage.runFor(400);
    }
    await stage.recover();
    for (const replica of replicas) expect(await stage.tell(replica, 'STRLEN k')).toEqual([60_000_001]);
    expect(master.node.persistence.snapshots - before).toBe(1);
  }));
