/**
 * A data node starts with the values that the cluster's settings had when it ended. On virtual time.
 */
import { expect, test } from 'vitest';
import { readWhole, replaceFile } from '../../../src/base';
import { VIEW_FILE } from '../../../src/nodes/server/control/identity';
import { ClusterView } from '../../../src/slots';
import { rounds } from '../../rounds';
import { valueAt, type Server } from '../../sim/real-nodes/process';
import { play, type VirtualStage } from '../moves/virtual-stage';

const slowTest = test.runIf(rounds(false, true));
const FILE = 'slotcache-settings.json';
const NO_FILES = { save: [], appendonly: false };

const textsAt = ({ node }: Server, ...names: string[]) => names.map((name) => node.settings.getText(name));
const ownersOf = ({ servers }: VirtualStage): Server[] => servers.filter(({ group }) => group === 1);

async function keep(stage: VirtualStage, settings: Record<string, string>): Promise<void> {
  for (const [name, value] of Object.entries(settings)) await stage.ask('COMMON', 'SET', 'setting', name, value);
  await stage.ask('COMMON', 'AWAIT');
}

/** Stops the config servers, and then restarts the members of group 1 in order. */
async function restartAlone(stage: VirtualStage, between: (server: Server) => void = () => undefined): Promise<void> {
  const servers = ownersOf(stage);
  await stage.runFor(1000);
  for (const config of stage.configs) config.kill();
  for (const server of servers) server.terminate();
  await stage.runUntil(() => servers.every(({ machine }) => !machine.isUp), 60_000, 'they do not stop');
  for (const server of servers) {
    between(server);
    server.start();
  }
  await stage.runUntil(() => servers.every(({ isReady }) => isReady), 10_000, 'they do not start');
}

const MISHAPS: Record<string, (server: Server) => void> = {
  'with its file': () => undefined,
  'after 0.4.0, which wrote no file': ({ disk }) => disk.remove(FILE),
  'with a damaged file': ({ disk }) => replaceFile(disk, FILE, '{"v":1,"ver'),
  'with a file that 0.4.0 has left behind': ({ disk }) => replaceFile(disk, FILE, '{"v":1,"version":1,"settings":[]}'),
};

test.each(Object.keys(MISHAPS).slice(0, rounds(1, 9)))('appendonly holds before the load, %s', (mishap) =>
  play({ priorities: [100, 100] }, async (stage) => {
    await keep(stage, { appendonly: 'yes', save: '' });
    await stage.viaProxy('SET a 1');
    await restartAlone(stage, (server) => {
      Object.assign(server.settings, NO_FILES);
      MISHAPS[mishap](server);
    });
    expect(ownersOf(stage).map(({ node }) => valueAt(node, 0, 'a'))).toEqual(['1', '1']);
    await stage.recover();
    expect(await stage.viaProxy('GET a')).toEqual(['1']);
  }),
);

test('a period is kept in days, and a 6M that version 0.6.0 has stored stays six minutes', () =>
  play({ files: 'everysec', priorities: [100, 100] }, async (stage) => {
    await keep(stage, { 'history-keep': '4w' });
    expect(ownersOf(stage)[0].node.controlPlane!.newestView!.common).toMatchObject([{ value: '28d' }]);
    await restartAlone(stage, ({ disk }) =>
      replaceFile(disk, FILE, readWhole(disk, FILE).toString().replace('28d', '6M')),
    );
    expect(textsAt(ownersOf(stage)[0], 'history-keep')).toEqual(['6m']);
    await stage.recover();
  }));

slowTest('an append-only file that the cluster has switched off is not loaded in place of a newer save', () =>
  play({ files: 'everysec', priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy('SET a old');
    await keep(stage, { save: '3600 1', appendonly: 'no' });
    await stage.viaProxy('SET a new');
    await restartAlone(stage);
    expect(textsAt(ownersOf(stage)[0], 'appendonly', 'save')).toEqual(['no', '3600 1']);
    await stage.recover();
    expect(await stage.viaProxy('GET a')).toEqual(['new']);
  }),
);

test.each([
  ['everysec', { appendonly: 'no', save: '' }],
  ['rdb', { save: '' }],
] as const)('orderly restarts keep all keys after the cluster has turned the files %s off', (files, settings) =>
  play({ files, priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy('SET a old');
    await keep(stage, settings);
    for (const value of ['new', 'newer']) {
      await stage.viaProxy(`SET a ${value}`);
      await restartAlone(stage);
      await stage.recover();
      expect(await stage.viaProxy('GET a')).toEqual([value]);
      expect(ownersOf(stage).map(({ node }) => node.statistics.fullSyncs)).toEqual([0, 0]);
    }
    await stage.viaProxy('DEL a');
    await stage.runFor(1000);
    for (const server of ownersOf(stage)) server.kill();
    await stage.recover();
    expect(await stage.viaProxy('GET a')).toEqual([null]);
  }),
);

slowTest('a confirmed value outlasts a loss of power at that moment, and no secret is stored', () =>
  play({}, async (stage) => {
    const master = stage.masterOf(1);
    stage.proxies[0].node.settings.assign({ 'server-settings': ['*'] });
    await stage.viaProxy('CONFIG SET masterauth secret', 'CONFIG SET hz 7', 'CONFIG SET rdb-version 11');
    for (const each of [master, ...stage.configs]) each.kill('power');
    expect(readWhole(master.disk, FILE).toString()).not.toContain('secret');
    master.start();
    await stage.runUntil(() => master.isReady);
    expect(textsAt(master, 'hz', 'rdb-version')).toEqual(['7', '11']);
  }),
);

test('a config server that starts with an older state takes no view and no setting back', () =>
  play({}, async (stage) => {
    await keep(stage, { hz: '7' });
    const olderDisk = stage.configs[0].disk.crash(stage.random, 'process');
    await keep(stage, { hz: '8' });
    await stage.runFor(1000);
    const master = stage.masterOf(1);
    const { version } = master.node.controlPlane!.lastView!;
    for (const each of [master, ...stage.configs]) each.kill('power');
    stage.configs[0].disk = olderDisk;
    for (const each of [master, stage.configs[0]]) each.start();
    await stage.runFor(2000);
    expect(stage.configs[0].node.plane.state.view.version).toBeLessThan(version);
    expect([master.node.controlPlane!.lastView!.version, ...textsAt(master, 'hz')]).toEqual([version, '8']);
    await stage.recover();
    expect(await stage.viaProxy('SET a 1')).toEqual(['OK']);
  }));

test('the view is stored at once when a database gets a home', () =>
  play({}, async (stage) => {
    const master = stage.masterOf(1);
    void stage.ask('DATABASES', 'SET', '2', 'whole');
    await stage.runUntil(() => master.node.controlPlane!.lastView!.databases.modeOf(2) === 'whole');
    await stage.runFor(20);
    expect(ClusterView.parse(readWhole(master.disk, VIEW_FILE).toString()).databases.modeOf(2)).toBe('whole');
  }));

slowTest('a forgotten setting loads the data once more, and a missed change comes after the load', () =>
  play({}, async (stage) => {
    await keep(stage, { appendonly: 'yes', save: '', hz: '7' });
    await stage.viaProxy('SET a 1');
    await stage.ask('COMMON', 'UNSET', 'setting', 'appendonly');
    await stage.runFor(2000);
    const master = stage.masterOf(1);
    master.kill();
    await keep(stage, { hz: '9' });
    master.start();
    expect(textsAt(master, 'appendonly', 'hz')).toEqual(['yes', '7']);
    await stage.recover();
    expect([...textsAt(master, 'appendonly', 'hz'), ...(await stage.viaProxy('GET a'))]).toEqual(['no', '9', '1']);
    expect(readWhole(master.disk, FILE).toString()).not.toContain('appendonly');
  }),
);

slowTest('a value that the node refuses does not keep it from starting, and one for the start is taken', () =>
  play({}, async (stage) => {
    await keep(stage, { maxmemory: 'auto', rdbchecksum: 'no', hz: '7' });
    await restartAlone(stage, (server) => Object.assign(server.settings, { 'memory-limit': '100mb' }));
    expect(textsAt(ownersOf(stage)[0], 'maxmemory', 'rdbchecksum', 'hz')).toEqual(['0', 'no', '7']);
  }),
);
