/**
 * Tests that WAIT through the proxy covers the client's writes, and leaves no trace at the server.
 */
import { expect, onTestFinished, test } from 'vitest';
import { ClusterView, slotOf, spread } from '../../../src/public/slots';
import { TextClient } from '../../net/text-client';
import { hasProgram } from '../../harness/daemon';
import { follow, infoOf, OwnPeer, RedisPeer, type Peer } from '../server/replicas';
import { startPeers, startProxy } from './over-tcp';

async function checkWait(master: Peer): Promise<void> {
  onTestFinished(() => master.stop());
  const { say } = await startProxy([master]);
  const [replica] = await startPeers(1);
  await follow(replica, master);
  await say('MSET {a}1 x {a}2 x');
  await master.say(
    'CONFIG',
    'SET',
    'maxmemory-policy',
    'noeviction',
    'maxmemory',
    '1',
    'notify-keyspace-events',
    'KEA',
  );
  const subscriber = new TextClient(master.port);
  await subscriber.ask('PSUBSCRIBE *', ':1');
  expect([await say('DEL {a}1'), await say('WAIT 1 0'), await replica.say('GET', '{a}1')]).toEqual([1, 1, null]);
  expect(await subscriber.ask('PING', 'pong')).not.toContain('slotcache');

  // This replica acknowledges all that is written so far, and nothing later.
  await replica.say('REPLICAOF', 'NO', 'ONE');
  const stuck = new TextClient(master.port);
  const [id, offset] = [await infoOf(master, 'master_replid'), Number(await infoOf(master, 'master_repl_offset'))];
  await stuck.ask(`PSYNC ${id} ${offset + 1}`, 'CONTINUE');
  stuck.send(`REPLCONF ACK ${offset}`);
  expect([await say('DEL {a}2'), await say('WAIT 1 30')]).toEqual([1, 0]);
  stuck.socket.destroy();
}

test('at a full cache-server', async () => checkWait(await OwnPeer.start()));

test.skipIf(!hasProgram('redis-server'))('at a full Redis', async () => checkWait(await RedisPeer.start()));

test.each([
  [1, 31],
  [31, 1],
  [32, 9992],
])('a write to group %i does not wait for group %i', async (written, other) => {
  const [master, replica, alone] = await startPeers(3);
  await follow(replica, master);
  const groupOf = (id: number, { port }: Peer) => ({
    id,
    epoch: 1,
    members: [{ host: '127.0.0.1', port, zone: '', role: 'master' as const }],
  });
  const groups = [groupOf(written, master), groupOf(other, alone)];
  const view = new ClusterView({ version: 1, slots: spread([written, other]), groups });
  const keyIn = (id: number) => 'a b c d e f'.split(' ').find((key) => view.ownerOf(slotOf(key))!.id === id);
  const { say } = await startProxy(view);
  expect([await say(`SET ${keyIn(written)} 1`), await say('WAIT 1 20000')]).toEqual(['OK', 1]);
  expect([await say(`SET ${keyIn(other)} 1`), await say('WAIT 1 30')]).toEqual(['OK', 0]);
});
