/** Nodes that join with data, volumes that are lost, and pods that are replaced. */
import { describe, expect, it } from 'vitest';
import { readWhole } from '../../../src/base';
import { serverMetrics } from '../../../src/nodes/server/metrics';
import { valueAt } from '../../sim/real-nodes/process';
import { send } from '../../sim/real-nodes/script';
import { idOf, KEYS, play, type Pods } from './pods';

const PAIR = { groups: 1, replicas: 1 };
const TWO_PAIRS = { groups: 2, replicas: 1 };
const LIBRARY = "#!lua name=numbers\nredis.register_function('one', function() return 1 end)";

function loseConfigServers({ configs }: Pods): void {
  for (const each of configs) each.kill('disk');
  for (const each of configs) each.start();
}

describe('a node with data', () => {
  it.each(['rdb', 'always'] as const)('brings no stale key back after a scale-in (%s)', (files) =>
    play({ ...TWO_PAIRS, 'cluster-settings': ['move-batch-slots=512'] }, async (pods) => {
      pods.files = files;
      const gone = (await pods.install()).slice(2);
      for (const each of gone) await pods.tell(each, 'SAVE');
      const staleKey = KEYS.find((key) => pods.ownerOf(key) === 2)!;
      const staleDisks = gone.map(({ disk }) => disk.crash(pods.random, 'process'));
      const { node } = pods.view.group(2)!.master!;
      await pods.ask('SHAPE', 'SET', 1);
      await pods.move('512-1023', 1);
      await pods.ask('GROUP', 'DELETE', 2);
      await pods.viaProxy(...KEYS.map((key) => `DEL ${key}`));
      for (const [i, each] of gone.entries()) {
        each.kill();
        each.disk = staleDisks[i];
      }
      await pods.run(...gone);
      expect(await pods.reasonOf(gone[0])).toContain('ends with group 1');
      expect(valueAt(gone[0].node, 0, staleKey)).toBe('first');
      await pods.ask('SHAPE', 'SET', 2);
      await pods.runUntil(() => pods.view.group(2) !== null, 5000);
      for (const each of gone) each.kill('power');
      await pods.run(...gone);
      await pods.awaitMembers(...gone);
      await pods.runUntil(() => gone.every((each) => serverMetrics(each.node).isReady()), 5000, 'they are not ready');
      await pods.move('512-1023', 2);
      expect(await pods.values()).toEqual([null]);
      expect(readWhole(gone[0].disk, `former-${node}.rdb`).includes(staleKey)).toBe(true);
    }),
  );

  it('joins again without a restart when the shape grows', () =>
    play({ ...TWO_PAIRS, 'cluster-settings': ['move-batch-slots=512'] }, async (pods) => {
      pods.files = 'none';
      const all = await pods.install();
      await pods.ask('SHAPE', 'SET', 1, 'REPLICAS', 0);
      await pods.move('512-1023', 1);
      await pods.ask('GROUP', 'DELETE', 2);
      await pods.ask('GROUP', 'REMOVE', 1, idOf(all[1]));
      expect(await pods.reasonOf(all[1])).toContain('group 1 is complete');
      await pods.ask('SHAPE', 'SET', 2, 'REPLICAS', 1);
      await pods.awaitMembers(...all);
      await pods.move('512-1023', 2);
      await pods.runFor(1000);
      for (const group of [1, 2]) await pods.ask('GROUP', 'SWITCH', group);
      expect(await pods.values()).toEqual(['first']);
    }));

  it('keeps the last copy of its group, although it is removed by mistake', () =>
    play(PAIR, async (pods) => {
      pods.files = 'always';
      const [master, replica] = await pods.install();
      const { node } = pods.view.group(1)!.members.find(({ id }) => id === idOf(replica))!;
      await pods.ask('FAILOVER', 'PAUSE');
      master.kill('disk');
      await pods.runFor(5000);
      await expect(pods.ask('GROUP', 'REMOVE', 1, idOf(replica))).rejects.toThrow('may have the newest data');
      await pods.ask('GROUP', 'REMOVE', 1, idOf(replica), 'FORCE');
      await pods.ask('NODE', 'ADMIT', idOf(replica));
      await pods.runFor(5000);
      expect(readWhole(replica.disk, `former-${node}.rdb`).includes(KEYS[0])).toBe(true);
    }));

  it('is not promoted if its master dies before it has synchronized again', () =>
    play(PAIR, async (pods) => {
      pods.files = 'always';
      const [master, replica] = await pods.install();
      await pods.ask('GROUP', 'REMOVE', 1, idOf(replica));
      replica.kill();
      await pods.write('second');
      await pods.ask('NODE', 'ADMIT', idOf(replica));
      replica.cutFrom([master]);
      await pods.run(replica);
      await pods.runFor(2000);
      expect(pods.state.members.size).toBe(2);
      master.kill();
      await pods.runFor(4000);
      pods.network.healAll();
      await pods.run(master);
      await pods.awaitMembers(master, replica);
      expect(await pods.values()).toEqual(['second']);
    }));

  it.each([0, 2, 5, 300])('stays the master of a new cluster if it restarts %i ms after the formation', (delayMs) =>
    play(PAIR, async (pods) => {
      const [empty, full] = [0, 1].map((ordinal) => pods.pod(1, ordinal, { 'repl-diskless-sync-delay': 1 }));
      await pods.fill(full);
      await pods.run(empty, full);
      await pods.runUntil(() => pods.view.groups.length > 0, 5000);
      await pods.runFor(delayMs);
      full.kill();
      await pods.runFor(2000);
      await pods.run(full);
      await pods.awaitMembers(empty, full);
      expect(await pods.values()).toEqual(['alone']);
    }),
  );

  it('takes a new zone at once, and a new group when it was removed from its own', () =>
    play(PAIR, async (pods) => {
      const [, replica] = await pods.install();
      await pods.ask('SHAPE', 'SET', 2);
      await pods.tell(replica, 'SAVE');
      replica.kill();
      Object.assign(replica.settings, { group: 2, zone: 'c' });
      await pods.run(replica);
      expect(await pods.reasonOf(replica)).toContain('it stays a member of group 1');
      expect(pods.view.group(1)!.members[1].zone).toBe('c');
      await pods.ask('GROUP', 'REMOVE', 1, idOf(replica));
      await pods.runUntil(() => replica.node.controlPlane!.group === 2, 5000);
      expect(replica.node.moves!.hasKeys).toBe(false);
    }));

  it('stays out with the files of a single server, of a member, or of another cluster', () =>
    play({ groups: 1 }, async (pods) => {
      const [master] = await pods.install();
      const [single, twin, foreign] = [1, 2, 3].map((ordinal) => pods.pod(1, ordinal));
      await pods.fill(single);
      await pods.tell(master, 'SAVE');
      twin.disk = master.disk.crash(pods.random, 'process');
      await play(
        { groups: 1 },
        async (other) => {
          const [server] = await other.install();
          await other.tell(server, 'SAVE');
          foreign.disk = server.disk.crash(other.random, 'process');
        },
        0,
      );
      await pods.run(single, twin, foreign);
      expect(await pods.reasonOf(single)).toContain('slotcache import');
      expect(await pods.reasonOf(twin)).toContain('the directory of the member g1-0');
      expect(await pods.reasonOf(foreign)).toContain('belongs to the cluster');
      expect([single, twin, foreign].map(({ node }) => valueAt(node, 0, KEYS[0]))).toEqual(['alone', 'first', 'first']);
    }));
});

describe('lost volumes', () => {
  it.each(['run', 'restart'])('of all config servers are recovered from data nodes that %s', (what) =>
    play(TWO_PAIRS, async (pods) => {
      pods.files = 'always';
      const [late, emptied, ...others] = await pods.install();
      await pods.ask('SET', 'moves-at-once', 3);
      await pods.ask('USER', 'SET', 'app', 'on', '>secret', '+@all', '~*');
      send(pods.outside, pods.proxies[0].port, [['FUNCTION', 'LOAD', LIBRARY]]);
      await pods.move('0-60', 2);
      await pods.runFor(1000);
      const { clusterId, view } = pods.state;
      loseConfigServers(pods);
      if (what === 'restart') {
        emptied.kill('disk');
        for (const each of pods.servers) each.kill();
        await pods.run(emptied, ...others);
        await pods.runFor(2000);
        expect(await pods.reasonOf(emptied)).toContain('g1-0:6379 has not asked');
        await pods.run(late);
      }
      await pods.runUntil(() => pods.view.version > view.version && pods.state.shape !== undefined, 15_000);
      await pods.awaitMembers(...pods.servers);
      expect([pods.state.clusterId, pods.view.ranges()]).toEqual([clusterId, view.ranges()]);
      expect(pods.state.settings['moves-at-once']).toBe(3);
      expect(await pods.viaProxy('FCALL one 1 key', 'AUTH app secret')).toEqual([1, 'OK']);
      expect(await pods.values()).toEqual(['first']);
    }),
  );

  it('of all data nodes leave an empty cluster that takes writes, also after a move', () =>
    play(TWO_PAIRS, async (pods) => {
      const all = await pods.install();
      await pods.move('0-60', 2);
      for (const each of all) each.kill('power');
      const fresh = [1, 2].flatMap((group) => [pods.pod(group, 0), pods.pod(group, 1)]);
      await pods.run(...fresh);
      await pods.awaitMembers(...fresh);
      expect(await pods.values()).toEqual([null]);
      await pods.write('second');
    }));
});

describe('a master whose pod is replaced', () => {
  it.each([
    ['at once', 0],
    ['late', 6000],
  ])('fails over in time, twice, if its address vanishes and its name follows %s', (_, staleMs) =>
    play(PAIR, async (pods) => {
      for (const [ordinal, master] of (await pods.install()).entries()) {
        // A group rightly waits for a master that has acknowledged writes alone.
        await pods.runUntil(() => pods.state.members.get(idOf(master))!.confirmers?.runIds.length === 1);
        const successor = pods.pod(1, ordinal);
        const { nowMs } = pods.time;
        master.kill('power');
        if (staleMs === 0) await pods.run(successor);
        else successor.start();
        expect(await pods.viaProxy('INCR count')).toEqual([ordinal + 1]);
        expect(pods.time.nowMs - nowMs).toBeLessThan(pods.state.settings['down-after-ms'] + 1000);
        await pods.runFor(staleMs);
        await pods.run(successor);
        await pods.awaitMembers(successor);
      }
      expect(await pods.values()).toEqual(['first']);
    }),
  );

  it('is followed in time by its new process if it has no replica', () =>
    play({ groups: 1 }, async (pods) => {
      pods.files = 'always';
      const [master] = await pods.install();
      const successor = pods.pod(1, 0);
      const { nowMs } = pods.time;
      master.kill();
      // Its address vanishes, and its name still leads there for a moment.
      master.host.isPowered = false;
      successor.disk = master.disk;
      successor.start();
      await pods.runFor(500);
      await pods.run(successor);
      await pods.awaitMembers(successor);
      expect(await pods.values()).toEqual(['first']);
      expect(pods.time.nowMs - nowMs).toBeLessThan(pods.state.settings['down-after-ms'] + 1000);
    }));

  it.each([0, 1])('never serves beside another master while it lives on (%i replicas)', (replicas) =>
    play({ groups: 1, replicas }, async (pods) => {
      const [old] = await pods.install();
      const successor = pods.pod(1, 0);
      await pods.run(successor);
      let mostMasters = 0;
      pods.afterEvent = () => {
        const masters = pods.servers.filter(
          ({ isReady, node }) => isReady && node.controlPlane!.guard.isHeld(node.world.clock.monotonicMs()),
        );
        mostMasters = Math.max(mostMasters, masters.length);
      };
      // The config servers connect again, and find the new process.
      await pods.tell(old, 'CLIENT KILL TYPE normal');
      await pods.runFor(3000);
      expect(successor.node.controlPlane!.duty).not.toBe('serve');
      old.kill('power');
      await pods.awaitMembers(successor);
      expect(mostMasters).toBe(1);
      expect(await pods.values()).toEqual([replicas === 0 ? null : 'first']);
    }),
  );
});
