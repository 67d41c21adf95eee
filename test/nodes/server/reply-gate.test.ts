/**
 * The append-only file and the quorum hold replies independently: a reply leaves when both permit it, in either order.
 */
import { afterEach, expect, test } from 'vitest';
import { ANY_FEED, Reply, settle, valuesOf } from './fake-replicas';
import { endAll, simulatedDisk, StoredNode } from './persistence/stored-node';

afterEach(endAll);

const NONE = 'none yet';

/** A node with one replica during a rewrite, when writes wait for the sync of the former file. */
async function holdingBoth(): Promise<{
  passFile: () => Promise<void>;
  passReplica: () => Promise<void>;
  replies: Reply[];
}> {
  const disk = simulatedDisk();
  const node = await StoredNode.start({ dir: '/data', appendonly: 'yes' }, { files: disk });
  const { appendOnly } = node.node.persistence;
  const { feeds } = node.node.replication;
  let acknowledged = 0;
  feeds.countGood = () => 1;
  feeds.offsetAcknowledgedBy = () => acknowledged;
  await node.say('SET before 1');
  await node.say('BGREWRITEAOF');
  while (!appendOnly.isSwitching) {
    disk.runPending(1);
    await settle();
    if (!appendOnly.isSwitching) await node.say('SET before 1');
  }
  await node.say('CONFIG SET write-quorum 1');
  const client = node.client();
  const replies = [['PING'], ['SET', 'a', '1'], ['GET', 'a']].map((words) => new Reply(client.command(...words)));
  await settle();
  return {
    replies,
    async passFile() {
      while (appendOnly.isSwitching) {
        disk.runPending();
        await settle();
      }
    },
    async passReplica() {
      acknowledged = node.node.journal.offset;
      feeds.onAcknowledged(ANY_FEED);
      await settle();
    },
  };
}

test('the file is synced first, then the replica acknowledges', async () => {
  const { replies, passFile, passReplica } = await holdingBoth();
  // DiskHold holds all replies of a session, so the reply before the write in the same turn waits too.
  expect(valuesOf(replies)).toEqual([NONE, NONE, NONE]);
  await passFile();
  expect(valuesOf(replies)).toEqual(['PONG', NONE, NONE]);
  await passReplica();
  expect(valuesOf(replies)).toEqual(['PONG', 'OK', '1']);
});

test('the replica acknowledges first, then the file is synced', async () => {
  const { replies, passFile, passReplica } = await holdingBoth();
  await passReplica();
  expect(valuesOf(replies)).toEqual([NONE, NONE, NONE]);
  await passFile();
  expect(valuesOf(replies)).toEqual(['PONG', 'OK', '1']);
});
