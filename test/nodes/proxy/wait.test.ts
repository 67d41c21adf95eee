/**
 * Tests that WAIT through the proxy covers the client's writes, and leaves no trace at the server.
 */
import { expect, onTestFinished, test } from 'vitest';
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
