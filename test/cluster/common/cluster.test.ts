/**
 * Settings and libraries that are given to all servers, with restarts, failovers and outages, on virtual time.
 */
import { expect, test } from 'vitest';
import { ConfigState, type StatusReply } from '../../../src/nodes/config';
import { play, SLOT, type VirtualStage } from '../moves/virtual-stage';
import { rounds } from '../../rounds';
import { send } from '../../sim/real-nodes/script';

const slowTest = test.runIf(rounds(false, true));
const EVENTS = 'notify-keyspace-events';
const CALL = 'FCALL f 1 {t}a';
const NOT_FOUND = 'ERR Function not found';

/** The code has tabs, because a line is split at its spaces. */
const load = (result: number, library = 'l', name = 'f'): string =>
  `FUNCTION LOAD REPLACE #!lua\tname=${library}\nredis.register_function('${name}',function()return(${result})end)`;
const eventsAt = ({ servers }: VirtualStage) => [...new Set(servers.map(({ node }) => node.settings.getText(EVENTS)))];

async function callMasters(stage: VirtualStage): Promise<unknown[]> {
  const results = new Set();
  for (const group of [1, 2, 3]) results.add((await stage.tell(stage.masterOf(group), 'FCALL f 0'))[0]);
  return [...results];
}

test('the first command for a master that restarts empty finds settings and libraries', () =>
  play({ files: 'none' }, async (stage) => {
    const start = [`CONFIG SET ${EVENTS} Ex`, load(1), CALL];
    expect(await stage.viaProxy(...start)).toEqual(['OK', 'l', 1]);
    const { version } = stage.view;
    expect(await stage.viaProxy(...start, `CONFIG SET ${EVENTS} ?`, `${load(2)}(`)).toEqual([
      'OK',
      'l',
      1,
      expect.stringMatching(/^ERR CONFIG SET failed/),
      expect.stringMatching(/^ERR Error compiling/),
    ]);
    expect(stage.view.version).toBe(version);
    expect(ConfigState.parse(JSON.stringify(stage.state)).libraries).toEqual(stage.state.libraries);
    stage.masterOf(1).kill();
    await stage.runFor(10);
    stage.masterOf(1).start();
    expect(await stage.tell(stage.proxies[1], CALL, 'CONFIG GET notify-*')).toEqual([1, [EVENTS, 'xE']]);
    expect(await stage.viaProxy('FUNCTION FLUSH', CALL, load(3), CALL)).toEqual(['OK', NOT_FOUND, 'l', 3]);
  }));

slowTest('neither an old file nor a move brings a deleted library back', () =>
  play({}, async (stage) => {
    await stage.viaProxy(load(1));
    const restore = await stage.backUp(stage.masterOf(1));
    await stage.viaProxy('FUNCTION DELETE l');
    await restore();
    expect(await stage.viaProxy(CALL)).toEqual([NOT_FOUND]);
    await stage.tell(stage.masterOf(2), load(1, 'older'));
    await stage.move(SLOT, 2);
    await stage.runFor(11_000);
    expect(await callMasters(stage)).toEqual([NOT_FOUND]);
  }),
);

slowTest('an old file is repaired although two libraries have exchanged their functions', () =>
  play({}, async (stage) => {
    await stage.viaProxy(load(1, 'a', 'f'), load(2, 'b', 'g'));
    const restore = await stage.backUp(stage.masterOf(1));
    await stage.viaProxy('FUNCTION FLUSH', load(3, 'a', 'g'), load(4, 'b', 'f'));
    await restore();
    expect(await stage.viaProxy(CALL)).toEqual([4]);
  }),
);

slowTest('replicas that are down or cut off get a setting later, until an operator unsets it', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    const [replica] = stage.membersOf(1, 'replica');
    replica.kill();
    stage.membersOf(2, 'replica')[0].cutFrom([...stage.proxies, ...stage.configs]);
    expect(await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`)).toEqual(['OK']);
    await stage.recover();
    await stage.runFor(5000);
    expect(eventsAt(stage)).toEqual(['xE']);
    await stage.ask('COMMON', 'UNSET', 'setting', EVENTS);
    // A node starts with its stored view, and a change reaches that a moment after the reply.
    await stage.runFor(1000);
    replica.kill();
    await stage.recover();
    expect(replica.node.settings.getText(EVENTS)).toBe('');
  }),
);

slowTest('two proxies that change the same things at once converge', () =>
  play({ latencyMs: 2 }, async (stage) => {
    await stage.move(SLOT, 2);
    for (let round = 0; round < 10; round++) {
      for (const [i, { port }] of stage.proxies.entries())
        for (const line of [load(i), `CONFIG SET ${EVENTS} E${'xg'[i]}`]) send(stage.outside, port, [line.split(' ')]);
      await stage.runFor(600);
      expect([await callMasters(stage), eventsAt(stage)]).toEqual([[expect.any(Number)], [expect.any(String)]]);
    }
  }),
);

slowTest('a direct change at all owners is adopted, and one at a single master is undone', () =>
  play({}, async (stage) => {
    await stage.move(SLOT, 2);
    await stage.tell(stage.masterOf(1), load(7, 'private', 'p'));
    for (const result of [1, 2]) {
      for (const group of [1, 2]) await stage.tell(stage.masterOf(group), load(result));
      await stage.runFor(6000);
      expect(await callMasters(stage)).toEqual([result]);
    }
    await stage.tell(stage.masterOf(2), 'FUNCTION FLUSH');
    await stage.runFor(11_000);
    expect(await callMasters(stage)).toEqual([2]);
    expect(await stage.tell(stage.masterOf(1), 'FCALL p 0')).toEqual([7]);
  }),
);

slowTest.each(['a switch', 'a dead master', 'a dead leader'])('%s takes no direct change back', (event) =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.move(SLOT, 2);
    await stage.viaProxy(load(1), load(1, 'gone', 'g'), `CONFIG SET ${EVENTS} Ex`);
    await stage.runFor(6000);
    for (const group of [1, 2])
      await stage.tell(stage.masterOf(group), load(2), 'FUNCTION DELETE gone', `CONFIG SET ${EVENTS} Eg`, 'WAIT 1 0');
    if (event === 'a switch') await stage.ask('GROUP', 'SWITCH', 1);
    else (event === 'a dead master' ? stage.masterOf(1) : stage.leader!).kill();
    await stage.runFor(16_000);
    await stage.recover();
    expect([await callMasters(stage), eventsAt(stage)]).toEqual([[2], ['gE']]);
    expect(await stage.viaProxy('FCALL g 1 {t}a')).toEqual([NOT_FOUND]);
  }),
);

slowTest.each([
  { owners: [1, 2], hasReplicas: true },
  { owners: [1], hasReplicas: true },
  { owners: [1], hasReplicas: false },
])('a direct setting outlasts a master that dies with the leader: %j', ({ hasReplicas, owners }) =>
  play(hasReplicas ? { priorities: [100, 100] } : { files: 'always' }, async (stage) => {
    if (owners.length > 1) await stage.move(SLOT, 2);
    await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`);
    await stage.runFor(6000);
    for (const group of owners) await stage.tell(stage.masterOf(group), `CONFIG SET ${EVENTS} Eg`);
    await stage.runFor(5);
    for (const each of [stage.masterOf(1), stage.leader!]) each.kill();
    await stage.runFor(20_000);
    await stage.recover();
    await stage.runFor(11_000);
    expect(eventsAt(stage)).toEqual(['gE']);
  }),
);

test.each(['master', 'replica'] as const)('a setting that a client changes at one %s holds for all', (role) =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`);
    const member = role === 'master' ? stage.masterOf(1) : stage.membersOf(1, 'replica')[0];
    expect(await stage.tell(member, `CONFIG SET ${EVENTS} Eg hz 7`)).toEqual(['OK']);
    expect(stage.view.common).toMatchObject([{ name: EVENTS, value: 'gE' }]);
    await stage.ask('COMMON', 'AWAIT');
    expect(eventsAt(stage)).toEqual(['gE']);
    expect(stage.servers.filter(({ node }) => node.settings.values['hz'] === 7)).toEqual([member]);
    // The leader has sent nothing, so this is the command of the proxy.
    const [info] = await stage.tell(stage.masterOf(2), 'INFO commandstats');
    expect(info).toContain('cmdstat_config|set:calls=1,');
  }),
);

slowTest('a setting in a transaction holds for all, also after a switch', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.move(SLOT, 2);
    await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`);
    await stage.tell(stage.masterOf(2), 'MULTI', `CONFIG SET ${EVENTS} Eg`, 'SET {t}a 1', 'EXEC');
    await stage.ask('GROUP', 'SWITCH', 2);
    await stage.runFor(1000);
    expect([eventsAt(stage), await stage.viaProxy('GET {t}a')]).toEqual([['gE'], ['1']]);
  }),
);

slowTest.each([
  { meanwhile: null, outcome: 'gE' },
  { meanwhile: 'Kl', outcome: 'lK' },
])('a member that is cut off says so, and later undoes nothing newer: %j', ({ meanwhile, outcome }) =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`);
    const [replica] = stage.membersOf(1, 'replica');
    replica.cutFrom([...stage.proxies, ...stage.configs]);
    expect(await stage.tell(replica, `CONFIG SET ${EVENTS} Ex`, `CONFIG SET ${EVENTS} Eg`)).toEqual([
      'OK',
      expect.stringMatching(/^UNKNOWNOUTCOME/),
    ]);
    await stage.runFor(10_000);
    expect(replica.node.settings.getText(EVENTS)).toBe('gE');
    if (meanwhile !== null) await stage.ask('COMMON', 'SET', 'setting', EVENTS, meanwhile);
    await stage.recover();
    await stage.runFor(10_000);
    expect(eventsAt(stage)).toEqual([outcome]);
  }),
);

slowTest('a value that a proxy has set and not kept is undone', () =>
  play({}, async (stage) => {
    await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`);
    stage.masterOf(1).node.settings.change([EVENTS, 'Eg'], false);
    await stage.runFor(10_000);
    expect(eventsAt(stage)).toEqual(['xE']);
  }),
);

slowTest('a new master takes a setting from the mark of version 0.5.0', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`);
    await stage.runFor(6000);
    const [{ node }] = stage.membersOf(1, 'replica');
    node.persistence.changesMark = `${stage.view.common[0].version}=${Buffer.from('Eg').toString('hex')}`;
    await stage.ask('GROUP', 'SWITCH', 1);
    await stage.runFor(2000);
    expect(eventsAt(stage)).toEqual(['gE']);
  }),
);

slowTest('a proxy gets the settings of the cluster after a restart too, and status names what is not met', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.ask('COMMON', 'SET', 'proxy-setting', 'drain-timeout', 2000);
    stage.proxies[0].kill();
    await stage.recover();
    expect(stage.proxies.map(({ node }) => node.settings.values['drain-timeout'])).toEqual([2000, 2000]);
    await stage.ask('COMMON', 'SET', 'proxy-setting', 'workers', 2);
    await stage.ask('COMMON', 'SET', 'setting', 'hz', 'many');
    await stage.tell(stage.membersOf(1, 'replica')[0], 'CONFIG SET maxmemory-policy allkeys-lru');
    await stage.runFor(4000);
    const { notes, problems } = (await stage.ask('STATUS')) as StatusReply;
    expect(new Set(problems!.map(({ health }) => health))).toEqual(
      new Set(['restart-pending', 'setting-refused', 'settings-differ']),
    );
    expect(notes).toEqual([expect.stringContaining("drain-timeout is '2000' for the cluster")]);
  }),
);

slowTest('a switch evicts nothing: a small replica is refused, and one without the setting compresses', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    const [master, [replica]] = [stage.masterOf(1), stage.membersOf(1, 'replica')];
    await stage.tell(master, 'CONFIG SET maxmemory 3mb maxmemory-policy allkeys-lru value-compression yes');
    await stage.tell(replica, 'CONFIG SET maxmemory 100kb maxmemory-policy allkeys-lru');
    const write = (from: number) =>
      stage.viaProxy(
        ...Array.from({ length: 4000 }, (_, i) => `SET {t}${from + i} ${`name:${i},`.padEnd(1000, 'some-text')}`),
      );
    await write(0);
    await stage.runFor(1000);
    await expect(stage.ask('GROUP', 'SWITCH', 1)).rejects.toThrow('could keep only 100 KiB');
    await stage.tell(replica, 'CONFIG SET maxmemory 3mb');
    await stage.runFor(1000);
    await stage.ask('GROUP', 'SWITCH', 1);
    await stage.runFor(2000);
    await write(4000);
    expect(await stage.tell(replica, 'DBSIZE')).toEqual([8000]);
  }),
);

slowTest('an application starts while the config servers are down', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy(load(1), `CONFIG SET ${EVENTS} xE`);
    for (const config of stage.configs) config.kill();
    await stage.runFor(4000);
    expect(await stage.viaProxy('CONFIG SET list-compress-depth 2')).toEqual(['OK']);
    expect(await stage.viaProxy(load(1), `CONFIG SET ${EVENTS} Ex`, load(2), CALL)).toEqual([
      'l',
      'OK',
      expect.stringMatching(/^CLUSTERDOWN the config servers/),
      1,
    ]);
    await stage.recover();
    await stage.runFor(1000);
    expect(await stage.ask('COMMON', 'LIST')).toMatchObject([{ name: 'l' }, { name: EVENTS }, { value: '2' }]);
  }),
);

slowTest('a new setting outlasts a restart of all masters while the config servers are down', () =>
  play({}, async (stage) => {
    await stage.move(SLOT, 2);
    for (const config of stage.configs) config.kill();
    await stage.runFor(4000);
    expect(await stage.viaProxy(`CONFIG SET ${EVENTS} Ex`)).toEqual(['OK']);
    for (const server of stage.servers) server.kill();
    await stage.recover();
    await stage.runFor(2000);
    expect(eventsAt(stage)).toEqual(['xE']);
  }),
);

slowTest('a recovery finds the code of the libraries at the masters', () =>
  play({}, async (stage) => {
    await stage.viaProxy(load(1), `CONFIG SET ${EVENTS} Ex`);
    for (const config of stage.configs) config.kill('disk');
    for (const config of stage.configs) config.start();
    await stage.runFor(4000);
    await stage.ask('CLUSTER', 'RECOVER', stage.masterOf(1).address);
    await stage.runFor(6000);
    stage.masterOf(1).kill();
    await stage.recover();
    expect([await stage.viaProxy(CALL), eventsAt(stage)]).toEqual([[1], ['xE']]);
  }),
);

test('the config servers keep only what belongs to the cluster, and nothing else enters their log', () =>
  play({}, async (stage) => {
    const { version } = stage.view;
    for (const [kind, name, reason] of [
      ['setting', 'primaryauth', 'is a secret'],
      ['setting', 'dbfilename', 'concerns the files'],
      ['setting', 'memory-limit', 'depends on the machine'],
      ['setting', 'rename-command', 'is not a setting that'],
      ['proxy-setting', 'server-password', 'is a secret'],
      ['proxy-setting', 'middleware', 'concerns the files'],
    ])
      await expect(stage.ask('COMMON', 'SET', kind, name, 'x')).rejects.toThrow(`REFUSED ${name} ${reason}`);
    expect(stage.view.version).toBe(version);
    await stage.ask('COMMON', 'SET', 'setting', 'hide-user-data-from-log', 'yes');
    await stage.ask('COMMON', 'AWAIT');
    expect(stage.servers.filter(({ node }) => !node.settings.values['hide-user-data-from-log'])).toEqual([]);
  }));

test('below level 5, a log is applied by the rule of its time', () =>
  play({}, async (stage) => {
    const command = { does: 'set-proxy-setting', name: 'hide-user-data-from-log', content: 'yes' } as const;
    const isAcceptedAt = (level: number): boolean =>
      ConfigState.parse(JSON.stringify({ ...stage.state.toJSON(), level })).apply(command, { atMs: 0, by: '' })
        .accepted;
    expect([4, 5].map(isAcceptedAt)).toEqual([false, true]);
  }));

slowTest('secrets are not kept, and libraries have limits', () =>
  play({}, async (stage) => {
    stage.proxies[0].node.settings.assign({ 'server-settings': '*' });
    expect(await stage.viaProxy('CONFIG SET masterauth secret')).toEqual(['OK']);
    expect(stage.view.common).toEqual([]);
    const large = (name: string, bytes = 500_000): string => `${load(1, name, name)}--${'x'.repeat(bytes)}`;
    expect(await stage.viaProxy(large('a', 600_000), ...['a', 'b', 'c', 'd', 'e'].map((name) => large(name)))).toEqual([
      expect.stringMatching(/at most 524288 bytes/),
      'a',
      'b',
      'c',
      'd',
      expect.stringMatching(/all libraries together/),
    ]);
  }),
);
