/**
 * A master that was down for a while. Keys that expired meanwhile must disappear on replicas too, and the
 * replicas must continue with a partial sync.
 */
import { afterEach, expect, test } from 'vitest';
import { realClock } from '../../../src/base';
import { until } from '../../harness/until';
import { endAll, simulatedDisk, StoredNode } from '../../nodes/server/persistence/stored-node';

afterEach(endAll);

test.each([
  ['a save', { appendonly: 'no' }],
  ['an append-only file', { appendonly: 'yes' }],
])('keys that expire while the master is down are deleted on replicas: restart from %s', async (_name, persistence) => {
  let laterMs = 0;
  const clock = { wallMs: () => realClock.wallMs() + laterMs, monotonicMs: realClock.monotonicMs };
  const disk = simulatedDisk();
  // A PING between the save and the stop would put the replica ahead of the file.
  const settings = {
    dir: '/data',
    'repl-diskless-sync-delay': '0',
    'repl-ping-replica-period': '3600',
    ...persistence,
  };
  let master = await StoredNode.start(settings, { clock, files: disk });
  const replica = new StoredNode({ 'repl-diskless-load': 'swapdb' }, { clock });
  replica.node.replication.replicaRole.connect = (_address, handler, opened) => {
    const end = master.node.connectInMemory();
    end.attach(handler);
    opened(end.connection);
  };
  await replica.say('REPLICAOF master 1');
  await master.say('SET brief v PX 10000');
  await master.say('SET lasting v');
  await replica.reaches('master_link_status', 'up');
  await reachesSize(replica, 2);
  await master.say('SAVE');
  await master.stop();
  laterMs = 20_000;
  master = await StoredNode.start(settings, { clock, files: disk });
  await reachesSize(master, 1);
  await replica.reaches('master_link_status', 'up');
  await reachesSize(replica, 1);
  expect([await master.info('sync_full'), await master.info('sync_partial_ok')]).toEqual(['0', '1']);
});

/** Waits for a number of keys. Expired keys count until they are deleted. */
function reachesSize(stored: StoredNode, keys: number): Promise<unknown> {
  return until(async () => (await stored.say('DBSIZE')) === keys);
}
