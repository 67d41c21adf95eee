/**
 * Moves together with old views, restarts, failovers and slow machines, on virtual time.
 */
import { expect, test } from 'vitest';
import { floorOf } from '../../../src/nodes/config/moves/records';
import { rounds } from '../../rounds';
import { send } from '../../sim/real-nodes/script';
import { play, SLOT, type VirtualStage } from './virtual-stage';

const FOREIGN = `CLUSTERDOWN Slot ${SLOT} belongs to another group`;
const slowTest = test.runIf(rounds(false, true));

const keysAt = (stage: VirtualStage, group: number): number => stage.masterOf(group).node.moves!.countKeys([SLOT]);

test('a node that restarts from a file from before a move refuses the slot, and removes its leftovers', () =>
  play({}, async (stage) => {
    const source = stage.masterOf(1);
    const routed = `SLOTCACHE ROUTED ${stage.view.version}`;
    await stage.viaProxy('SET {t}a 1', 'SET own 1');
    const restore = await stage.backUp(source);
    await stage.move(SLOT, 2);
    await restore();
    expect(await stage.tell(source, routed, 'GET {t}a', 'FLUSHALL', 'GET own')).toEqual(['OK', FOREIGN, FOREIGN, '1']);
    expect(await stage.tell(source, 'SET {t}a 2', 'MGET own {t}a', 'DBSIZE')).toEqual([FOREIGN, FOREIGN, 1]);
    expect(await stage.tell(source, `SLOTCACHE ROUTED ${stage.view.version + 1}`, 'GET {t}a')).toEqual(['OK', null]);
    expect(keysAt(stage, 1)).toBe(0);
  }));

test('the new owner of a slot does not count its keys for a proxy that the former owner may have answered', () =>
  play({}, async (stage) => {
    const target = stage.masterOf(2);
    const routed = (): string => `SLOTCACHE ROUTED ${stage.view.version}`;
    await stage.move(0, 2);
    const before = routed();
    await stage.viaProxy('SET {t}a 1');
    await stage.move(SLOT, 2);
    expect(await stage.tell(target, before, 'DBSIZE', 'KEYS *', 'PING')).toEqual(['OK', FOREIGN, FOREIGN, 'PONG']);
    expect(await stage.tell(target, routed(), 'DBSIZE')).toEqual(['OK', 1]);
  }));

slowTest('a node that has skipped the view in which a slot left counts its keys for a proxy with that view', () =>
  play({}, async (stage) => {
    const source = stage.masterOf(1);
    const controlPlane = source.node.controlPlane!;
    const follow = controlPlane.view.bind(controlPlane);
    let routed = '';
    controlPlane.view = (view) => {
      if (view.departures.at(0)?.version !== view.version) return follow(view);
      routed = `SLOTCACHE ROUTED ${view.version}`;
      stage.request(['MOVE', 'RESUME']);
    };
    await stage.viaProxy('SET {t}a 1', 'SET own 1');
    await stage.move(SLOT, 2);
    expect(await stage.tell(source, routed, 'DBSIZE')).toEqual(['OK', 1]);
  }),
);

slowTest('a proxy does not unblock the client that has the id of its connection after a restart', () =>
  play({}, async (stage) => {
    const master = stage.masterOf(1);
    const replies: string[] = [];
    const note = (reply: unknown): number => replies.push(String(reply));
    send(stage.outside, stage.proxies[0].port, [['BLPOP', 'own', 0]], note);
    await stage.runFor(100);
    const { id } = [...master.node.sessions.values()].find(({ parked }) => parked !== null)!;
    master.kill('power');
    master.start();
    master.node.nextSessionId = 1000;
    await stage.recover();
    master.node.nextSessionId = id;
    send(stage.outside, master.port, [['BLPOP', 'own', 0]], note);
    await stage.runFor(2000);
    expect(replies).toEqual([expect.stringContaining('UNKNOWNOUTCOME')]);
  }),
);

slowTest('no deleted key returns from an old file after its slot has come back', () =>
  play({}, async (stage) => {
    await stage.viaProxy('SET {t}a 1', 'SET own 1');
    const restoreOld = await stage.backUp(stage.masterOf(1));
    await stage.move(SLOT, 2);
    await stage.viaProxy('DEL {t}a', 'SET {t}b 1');
    await stage.move(SLOT, 1);
    stage.masterOf(1).kill('power');
    await stage.recover();
    expect(await stage.viaProxy('MGET {t}a {t}b')).toEqual([[null, '1']]);
    await restoreOld();
    expect(await stage.viaProxy('MGET {t}a own')).toEqual([[null, '1']]);
  }),
);

slowTest('a replica that was away during a move removes the leftovers when it is promoted', () =>
  play({ files: 'everysec', priorities: [100, 100] }, async (stage) => {
    const [replica] = stage.membersOf(1, 'replica');
    await stage.viaProxy('SET {t}a 1', 'SET own 1');
    await stage.runFor(500);
    replica.kill();
    await stage.move(SLOT, 2);
    stage.masterOf(1).kill();
    replica.start();
    await stage.runFor(1000);
    await stage.ask('GROUP', 'FAILOVER', 1, 'TO', replica.address, 'FORCE');
    await stage.runFor(500);
    expect([await stage.viaProxy('DBSIZE'), keysAt(stage, 1)]).toEqual([[2], 0]);
  }),
);

slowTest.each(['rdb', 'everysec'] as const)('a loss of power right after the hand-over loses no key (%s)', (files) =>
  play({ files, priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy(...Array.from({ length: 200 }, (_, i) => `SET k${i} 1`));
    await stage.runFor(2000);
    for (const server of stage.servers) await stage.tell(server, 'SAVE');
    const { saves } = stage.masterOf(2).node.persistence;
    const savesBefore = saves.count;
    await stage.ask('SLOTS', 'MOVE', '0-255', 2);
    await stage.runUntil(() => stage.view.slotsOf(2).length === 256, 20_000, 'the moves do not end');
    expect(saves.count - savesBefore).toBeLessThanOrEqual(1);
    for (const each of stage.all) each.kill('power');
    await stage.recover();
    const keys = Array.from({ length: 200 }, (_, i) => `k${i}`).join(' ');
    expect(await stage.viaProxy(`EXISTS ${keys}`, 'DBSIZE')).toEqual([200, 200]);
    // The view on the disk may still have had the move, and a tail goes on for 30 s after a move.
    await stage.runFor(31_000);
    await stage.tell(stage.masterOf(2), 'SAVE');
    await stage.runFor(50);
    const { disk, node } = stage.masterOf(2);
    expect(disk.list(node.settings.values['dir']).join()).not.toContain('.tail');
  }),
);

slowTest('a preferred replica that lacks the moved keys is not promoted', () =>
  play({ priorities: [100, 10, 100] }, async (stage) => {
    const master = stage.masterOf(2);
    await stage.viaProxy('SET {t}a 1');
    // A replica with an empty stream would not be chosen anyway.
    await stage.move(0, 2);
    await stage.runFor(1000);
    master.cutFrom(stage.membersOf(2, 'replica').filter(({ priority }) => priority === 10));
    await stage.move(SLOT, 2);
    expect(floorOf(stage.state, 2)?.stream).toBe(master.node.replication.history.id);
    master.kill();
    await stage.runUntil(() => stage.masterOf(2) !== master, 20_000, 'no failover');
    expect(await stage.viaProxy('GET {t}a')).toEqual(['1']);
  }),
);

test('strays outlive a move to their group, and go to their owner without replacing its keys', () =>
  play({}, async (stage) => {
    const moveStrays = async (keep: string): Promise<unknown> => {
      await stage.ask('STRAYS', 'MOVE', 'KEEP', keep);
      await stage.runFor(400);
      return ((await stage.ask('STRAYS', 'LIST')) as unknown[])[1];
    };
    await stage.ask('SLOTS', 'ASSIGN', '0-0', 2, 'FORCE');
    await stage.viaProxy('SET {t}a owner');
    await stage.plantStrays(stage.masterOf(2), 'SET {t}a stray', 'SET {t}b stray EX 99');
    await stage.ask('DATABASES', 'DIVIDE', 0);
    await stage.move(SLOT, 2);
    expect(stage.state.moves!.reports[0].reason).toContain('2 stray keys');
    expect(await stage.viaProxy('DBSIZE')).toEqual([1]);
    expect(await moveStrays('both')).toMatchObject({ keys: 1, moved: 1, conflicts: 1, problem: '' });
    expect(await stage.viaProxy('MGET {t}a {t}b', 'PERSIST {t}b')).toEqual([['owner', 'stray'], 1]);
    expect(await moveStrays('stray')).toMatchObject({ keys: 0, moved: 1 });
    expect(await stage.viaProxy('GET {t}a')).toEqual(['stray']);
  }));

slowTest.each([20, 300])('a stream of %i nodes keeps its state in a move, and in a file of commands', (length) =>
  play({ files: 'everysec' }, async (stage) => {
    const adds = Array.from({ length }, (_, i) => `XADD t ${i + 1}-0 f v`);
    await stage.viaProxy(...adds, 'XGROUP CREATE t g 0', 'XREADGROUP GROUP g c COUNT 9 STREAMS t >');
    await stage.runFor(50);
    await stage.viaProxy('XGROUP CREATECONSUMER t g idle', 'XCLAIM t g d 0 8-0', 'XTRIM t MINID 4', 'XDEL t 6-0');
    await stage.viaProxy('XNACK t g FAIL IDS 2 7 6', 'XCFGSET t IDMP-DURATION 9999', 'XADD t IDMP p i * f v');
    const before = await stage.viaProxy('XINFO STREAM t FULL');
    await stage.move(SLOT, 2);
    expect(await stage.viaProxy('XINFO STREAM t FULL')).toEqual(before);
    await stage.tell(stage.masterOf(2), 'CONFIG SET aof-use-rdb-preamble no', 'BGREWRITEAOF');
    await stage.runFor(500);
    stage.masterOf(2).kill();
    await stage.recover();
    expect(await stage.viaProxy('XINFO STREAM t FULL')).toEqual(before);
  }),
);

slowTest('a move ends although no hand-over fits into move-hold-ms, and a proxy is dead', () =>
  play({ latencyMs: 8, priorities: [100, 100], settings: { 'move-hold-ms': 10 } }, async (stage) => {
    stage.proxies[1].kill();
    await stage.move(SLOT, 2);
    expect(stage.ownerOf('t')).toBe(2);
  }),
);

slowTest('a move to a full cache waits until it may evict', () =>
  play({}, async (stage) => {
    const target = stage.masterOf(2);
    await stage.viaProxy('SETRANGE t 1000000 x');
    const limit = target.node.memory.usedBytes() + 500_000;
    await stage.tell(target, `CONFIG SET maxmemory-policy allkeys-lru maxmemory ${limit}`);
    await stage.runFor(2000);
    await stage.ask('SLOTS', 'MOVE', SLOT, 2);
    await stage.runFor(200);
    expect(JSON.stringify(await stage.ask('MOVE', 'LIST'))).toContain('move-may-evict');
    await stage.ask('SET', 'move-may-evict', 1);
    await stage.awaitMoves();
  }),
);

slowTest('the source sends nothing to a node that is not the one of its view', () =>
  play({}, async (stage) => {
    await stage.viaProxy('SET {t}a 1');
    await stage.ask('SLOTS', 'MOVE', SLOT, 2);
    stage.masterOf(2).node.controlPlane!.identity.node = 'f'.repeat(40);
    const problem = (): string => stage.masterOf(1).node.moves!.exporter?.report().problem ?? '';
    await stage.runUntil(() => problem().includes('WRONGNODE'), 1000, 'the node is not refused');
    expect(keysAt(stage, 2)).toBe(0);
  }),
);

test('a move holds no writes back while a proxy that has died may still have an older view', () =>
  play({}, async (stage) => {
    await stage.viaProxy('SET {t}a 1');
    stage.proxies[1].kill();
    await stage.ask('SLOTS', 'MOVE', SLOT, 2);
    for (let ms = 0; ms < 300; ms += 5) {
      await stage.runFor(5);
      expect(stage.view.heldMove).toBeNull();
    }
    expect(JSON.stringify(await stage.ask('MOVE', 'LIST'))).toContain('has not taken the view');
    await stage.awaitMoves();
    expect(keysAt(stage, 2)).toBe(1);
  }));
