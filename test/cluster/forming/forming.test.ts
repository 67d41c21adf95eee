import { describe, expect, it } from 'vitest';
import { ConfigState, configSettings } from '../../../src/nodes/config';
import { initialCluster } from '../../../src/nodes/config/forming/settings';
import { Readiness } from '../../../src/nodes/proxy/reports/readiness';
import { serverSettings } from '../../../src/nodes/server';
import { serverMetrics } from '../../../src/nodes/server/metrics';
import { idOf, play } from './pods';

describe('a new cluster', () => {
  it('gets members, slots, modes and settings in one step, when its last node can be reached', () =>
    play(
      {
        groups: 2,
        replicas: 1,
        'database-modes': ['1=whole', '2=whole', '3=split'],
        'cluster-settings': ['moves-at-once=2'],
      },
      async (pods) => {
        const all = [1, 2].flatMap((group) => ['a', 'b'].map((zone, i) => pods.pod(group, i, { zone })));
        const [late, ...early] = all;
        const readiness = (): boolean[] => [
          new Readiness(pods.proxies[0].node).check(),
          ...all.map(({ node }) => serverMetrics(node).isReady()),
        ];
        await pods.run(...early);
        expect(await pods.reasonOf(early[0])).toContain('group 1 has 1 of 2 nodes');
        late.start();
        expect(await pods.reasonOf(late)).toContain('cannot be reached');
        expect(readiness()).not.toContain(true);
        pods.leader!.kill();
        await pods.run(late);
        await pods.runUntil(() => pods.view.groups.length > 0, 10_000);
        const { databases, groups, settings, version } = pods.view;
        expect(pods.view.ranges()).toEqual([
          [0, 511, 1],
          [512, 1023, 2],
        ]);
        expect(groups.map(({ master }) => master!.zone)).toEqual(['a', 'b']);
        expect(databases.entries).toMatchObject([{ home: 0, since: version }, { home: 512 }, { mode: 'split' }]);
        expect(settings).toMatchObject({ 'moves-at-once': 2, 'down-after-ms': 3000 });
        await pods.awaitMembers(...all);
        await pods.runUntil(() => readiness().every(Boolean), 5000, 'a node is not ready');
        expect(await pods.viaProxy('SELECT 2', 'SET a 1', 'RENAME a b')).toEqual(['OK', 'OK', 'OK']);
      },
    ));

  it('keeps the keys of a single server, which becomes a master although it comes last', () =>
    play({ groups: 2, replicas: 1, 'database-modes': ['0=whole'] }, async (pods) => {
      const full = pods.pod(2, 1);
      await pods.run(pods.pod(1, 0), pods.pod(1, 1), pods.pod(2, 0));
      await pods.fill(full);
      await pods.runFor(1500);
      await pods.run(full);
      await pods.awaitMembers(...pods.servers);
      expect(pods.view.soleOwner?.id).toBe(2);
      expect(await pods.values()).toEqual(['alone']);
    }));

  it.each([
    [1, 'keys that the cluster would not keep'],
    [2, 'groups 1, 2 have keys of unknown slots'],
  ])('does not form if a node of group %i has keys too', (group, reason) =>
    play({ groups: group }, async (pods) => {
      const both = [pods.pod(1, 0), pods.pod(group, 1)];
      for (const each of both) await pods.fill(each);
      await pods.run(...both);
      expect(await pods.reasonOf(both[0])).toContain(reason);
      expect(pods.view.groups).toEqual([]);
    }),
  );

  it('leaves the slots to an operator without `groups`, whose commands can be repeated', () =>
    play({}, async (pods) => {
      await pods.run(pods.pod(1, 0, { zone: 'a' }), pods.pod(2, 0));
      await pods.awaitMembers(...pods.servers);
      expect(new Readiness(pods.proxies[0].node).check()).toBe(false);
      const ask = (line: string): Promise<unknown> => pods.ask(...line.split(' '));
      await ask('SLOTS SPREAD 1 2');
      await ask('SHAPE SET 2 REPLICAS 1');
      await pods.runFor(600);
      const { version } = pods.view;
      const { address, peerAddress } = pods.state.configs[0];
      for (const line of [
        'GROUP CREATE 1',
        'GROUP ADD 1 g1-0 6379 ZONE a',
        'SLOTS SPREAD 1 2',
        'SLOTS ASSIGN 0-9 1',
        'SHAPE SET 2',
        `CONFIG ADD 1 ${peerAddress} ${address}`,
      ])
        expect(await ask(line), line).toBe(version);
      for (const line of [
        'GROUP ADD 2 g1-0 6379',
        'GROUP ADD 1 g1-0 6379 ZONE b',
        'GROUP ADD 1 g1-0 6379 ROLE replica',
        'SLOTS SPREAD 2 1',
        'SHAPE SET 5000',
        'SHAPE SET 0',
        'GROUP JOIN 1 a/b 1 run',
        'NODE ADMIT g1-9:6379',
      ])
        await expect(ask(line), line).rejects.toThrow(/: (REFUSED|UNSAFE|ERR) /);
    }));

  it('refuses invalid settings at the start', () => {
    expect(() => configSettings().assign({ 'database-modes': ['0=hole'] })).toThrow('database=spread|split|whole');
    expect(() => configSettings().assign({ 'cluster-settings': ['down-after-ms=1'] })).toThrow('300 to 600000');
    expect(() => initialCluster({ ...configSettings().values, replicas: 1 })).toThrow("need the setting 'groups'");
    expect(() => serverSettings().assign({ 'announce-host': 'cache:6379' })).toThrow('without a port');
  });
});

it('keeps a removed member out, also after a restart, until it is admitted', () =>
  play({ groups: 1, replicas: 1 }, async (pods) => {
    const [, replica] = await pods.install();
    await pods.ask('GROUP', 'REMOVE', 1, idOf(replica));
    await pods.runFor(500);
    expect(serverMetrics(replica.node).isReady()).toBe(false);
    replica.kill('disk');
    await pods.run(replica);
    await pods.ask('SHAPE', 'SET', 2);
    expect(await pods.reasonOf(replica)).toContain('it was removed');
    const { formerMembers, shape } = pods.state;
    expect(ConfigState.parse(JSON.stringify(pods.state))).toMatchObject({ formerMembers, shape });
    await pods.ask('NODE', 'ADMIT', idOf(replica));
    await pods.awaitMembers(replica);
  }));
