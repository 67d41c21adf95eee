/** A node with an earlier life is added by hand, and its master dies soon afterwards. */
import { describe, expect, it } from 'vitest';
import type { Server } from '../../sim/real-nodes/process';
import { idOf, play, type Pods } from './pods';

const PAIR = { groups: 1, replicas: 1 };
const TWO_PAIRS = { groups: 2, replicas: 1, 'cluster-settings': ['move-batch-slots=512'] };

/** Leaves the first node as the only member of the cluster, with all keys. */
async function shrink(pods: Pods): Promise<Server[]> {
  pods.files = 'always';
  const all = await pods.install();
  await pods.ask('SHAPE', 'SET', 1, 'REPLICAS', 0);
  if (pods.view.group(2) !== null) {
    await pods.move('512-1023', 1);
    await pods.ask('GROUP', 'DELETE', 2);
  }
  await pods.ask('GROUP', 'REMOVE', 1, idOf(all[1]));
  await pods.write('second');
  return all;
}

/** Runs a node as a single server for some commands, and then as one that waits to be added. */
async function runAlone(pods: Pods, server: Server, ...commands: string[]): Promise<Server> {
  const settings = { ...server.settings, group: 0 };
  if (server.isReady) server.kill();
  Object.assign(server.settings, { group: 0, 'config-servers': [] });
  await pods.run(server);
  await pods.tell(server, ...commands);
  server.kill();
  Object.assign(server.settings, settings);
  await pods.run(server);
  return server;
}

function add(pods: Pods, { settings }: Server): Promise<unknown> {
  return pods.ask('GROUP', 'ADD', 1, String(settings['announce-host']), 6379, 'FORCE');
}

const NEWCOMERS: Record<string, (pods: Pods, all: Server[]) => Server | Promise<Server>> = {
  'an emptied former member': (pods, all) => runAlone(pods, all[1], 'FLUSHALL'),
  'the master of a drained group': (_, all) => all[2],
  'the replica of a drained group': (_, all) => all[3],
  'a flushed single server': (pods) => runAlone(pods, pods.pod(1, 2), 'SET own 1', 'FLUSHALL'),
  'a single server with keys': (pods) => runAlone(pods, pods.pod(1, 2), 'SET own 1'),
};

describe.each(Object.entries(NEWCOMERS))('%s', (name, prepare) => {
  const shape = name.includes('drained') ? TWO_PAIRS : PAIR;

  it.each(['dies', 'restarts', 'restarts with it'])('is not promoted before its first sync if the master %s', (what) =>
    play(shape, async (pods) => {
      const all = await shrink(pods);
      const [master] = all;
      const newcomer = await prepare(pods, all);
      newcomer.cutFrom([master]);
      await add(pods, newcomer);
      await pods.runFor(500);
      master.kill();
      if (what === 'dies') await pods.runFor(4000);
      if (what === 'restarts with it') newcomer.kill();
      await pods.run(newcomer, master);
      pods.network.healAll();
      await pods.awaitMembers(master, newcomer);
      expect(await pods.values()).toEqual(['second']);
    }),
  );

  it('is promoted if the master dies right after its first sync', () =>
    play(shape, async (pods) => {
      const all = await shrink(pods);
      const newcomer = await prepare(pods, all);
      await add(pods, newcomer);
      const { history, replicaRole } = newcomer.node.replication;
      await pods.runUntil(() => replicaRole.isConnected && history.id === all[0].node.replication.history.id, 5000);
      all[0].kill('disk');
      await pods.run(all[0]);
      await pods.awaitMembers(all[0], newcomer);
      expect(await pods.values()).toEqual(['second']);
    }));
});

it('an operator can promote a replica that has never synchronized', () =>
  play(TWO_PAIRS, async (pods) => {
    const [master, , newcomer] = await shrink(pods);
    newcomer.cutFrom([master]);
    await add(pods, newcomer);
    await pods.runFor(500);
    master.kill();
    await pods.ask('GROUP', 'FAILOVER', 1, 'TO', idOf(newcomer), 'FORCE');
    await pods.write('third');
  }));
