/**
 * Whole databases at the data nodes: the gate, moves, leftovers and strays, on virtual time.
 */
import { expect, test } from 'vitest';
import { ReplyError, type Reply } from '../../../src/resp';
import { ClusterView, slotOf } from '../../../src/slots';
import { rounds } from '../../rounds';
import { runScript, send, type Script } from '../../sim/real-nodes/script';
import { play, SLOT, type VirtualStage } from './virtual-stage';

const slowTest = test.runIf(rounds(false, true));
const sizeAt = (stage: VirtualStage, group: number): number => stage.masterOf(group).node.keyspace.database(1).size;

/** Returns the home of database 1. */
async function makeWhole(stage: VirtualStage): Promise<number> {
  await stage.ask('DATABASES', 'SET', 1, 'whole');
  await stage.runFor(50);
  return stage.view.databases.homeOf(1);
}

function keyIn(slot: number): string {
  for (let i = 0; ; i++) if (slotOf(`k${i}`) === slot) return `k${i}`;
}

/** Begins a move of the home to group 2, and lets it copy without ever sealing. Returns a function that ends it. */
async function copyWithoutSeal(stage: VirtualStage, home: number): Promise<() => Promise<void>> {
  const moves = stage.masterOf(1).node.moves!;
  await stage.ask('SLOTS', 'MOVE', home, 2);
  await stage.runUntil(() => moves.exporter !== null, 5000, 'the move does not begin');
  const exporter = moves.exporter!;
  const report = exporter.report.bind(exporter);
  exporter.report = (hold) => ({ ...report(hold), lagMs: -1 });
  await stage.runUntil(() => report().lagMs >= 0, 5000, 'the copy does not end');
  return () => {
    exporter.report = report;
    return stage.awaitMoves();
  };
}

test('a whole database counts and moves with its home only, and its former group refuses each use of it', () =>
  play({}, async (stage) => {
    const source = stage.masterOf(1);
    const home = await makeWhole(stage);
    const gone = `CLUSTERDOWN Slot ${home} belongs to another group`;
    const routed = `SLOTCACHE ROUTED ${stage.view.version}`;
    await stage.tell(source, 'SET a 0', 'SELECT 1', 'MSET a 1 b 2 {t}c 3');
    const measures = await stage.tell(
      source,
      'SLOTCACHE KEYCOUNTS',
      `SLOTCACHE SLOTS ${home}`,
      `SLOTCACHE SLOTS ${SLOT}`,
    );
    const [counts, ofHome, ofOther] = measures as number[][];
    expect([counts[home], Math.min(...ofHome) > 0, ofOther]).toEqual([3, true, [0, 0]]);
    await stage.move(SLOT, 3);
    expect(await stage.tell(source, routed, 'SELECT 1', 'GET {t}c', 'DBSIZE')).toEqual(['OK', 'OK', '3', 3]);
    await stage.move(home, 2);
    expect([1, 2, 3].map((group) => sizeAt(stage, group))).toEqual([0, 3, 0]);
    for (const line of ['GET a', 'DBSIZE', 'KEYS *', 'SCAN 0', 'FLUSHDB', 'EVAL return 0'])
      expect(await stage.tell(source, routed, 'SELECT 1', line), line).toEqual(['OK', 'OK', gone]);
    expect(await stage.tell(source, 'MOVE a 1', 'COPY a b DB 1', 'SWAPDB 1 0', 'GET a')).toEqual([
      gone,
      gone,
      gone,
      '0',
    ]);
    expect(await stage.tell(source, routed, 'SORT a BY w*')).toEqual(['OK', gone]);
    expect((await stage.tell(source, 'MULTI', 'SELECT 1', 'SET a 2', 'EXEC'))[3]).toContain(gone);
    expect((await stage.tell(stage.masterOf(2), 'MULTI', 'SELECT 1', 'GET a', 'DBSIZE', 'EXEC'))[4]).toEqual([
      'OK',
      '1',
      3,
    ]);
  }));

slowTest('a database that changes its mode is closed, and the others are not', () =>
  play({}, async (stage) => {
    const master = stage.masterOf(1);
    const { version } = stage.view;
    const databases = [{ database: 1, mode: 'spread', change: { mode: 'whole', version: version + 1 } }] as const;
    const changing = new ClusterView({ ...stage.view.toJSON(), version: version + 1, databases });
    master.machine.run(() => master.node.controlPlane!.view(changing));
    const moving = expect.stringMatching(/^CLUSTERDOWN Slot \d+ is moving to another group$/);
    const lines = [
      `SLOTCACHE ROUTED ${version}`,
      'SET a 1',
      'MOVE a 1',
      'SELECT 1',
      'SET a 1',
      'EVAL return 0',
      'PUBLISH c m',
      'PING',
    ];
    expect(await stage.tell(master, ...lines)).toEqual(['OK', 'OK', moving, 'OK', moving, moving, moving, 'PONG']);
  }),
);

slowTest('the target hides a whole database and keeps its expired keys', () =>
  play({}, async (stage) => {
    const home = await makeWhole(stage);
    await stage.tell(stage.masterOf(1), 'SELECT 1', 'SET a 1 PX 2000', 'SET b 1');
    stage.masterOf(1).node.activeExpiry = false;
    await copyWithoutSeal(stage, home);
    await stage.runFor(2500);
    expect(await stage.tell(stage.masterOf(2), 'SELECT 1', 'DBSIZE', 'KEYS *', 'RANDOMKEY')).toEqual([
      'OK',
      0,
      [],
      null,
    ]);
    expect(sizeAt(stage, 2)).toBe(2);
  }),
);

slowTest('a flush of another database at either end does not restart the copy of a whole one', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    const [source, target] = [1, 2].map((group) => stage.masterOf(group));
    const home = await makeWhole(stage);
    const tag = `{${keyIn(home)}}`;
    await stage.tell(source, `SET ${tag}old 1`, 'SELECT 1', 'SET a 1');
    const finish = await copyWithoutSeal(stage, home);
    await stage.tell(source, 'FLUSHDB', `RPUSH ${tag}new x`);
    await stage.runFor(50);
    await stage.tell(target, 'FLUSHDB', 'FLUSHDB');
    await stage.tell(source, `RPUSH ${tag}new y`);
    await finish();
    const [keys, list, info] = await stage.tell(target, 'KEYS *', `LRANGE ${tag}new 0 -1`, 'INFO commandstats');
    expect([keys, list, sizeAt(stage, 2)]).toEqual([[`${tag}new`], ['x', 'y'], 1]);
    expect(info).toContain('slotcache|import:calls=1,');
  }),
);

slowTest('a departure from before a database became whole does not delete its keys from an old file', () =>
  play({}, async (stage) => {
    await stage.viaProxy('SELECT 1', 'MSET {t}a 1');
    const restore = await stage.backUp(stage.masterOf(1));
    await stage.move(SLOT, 2);
    await stage.move(SLOT, 1);
    await makeWhole(stage);
    await restore();
    await stage.runFor(1000);
    expect(sizeAt(stage, 1)).toBe(1);
  }),
);

slowTest('strays of a whole database go to the owner of its home', () =>
  play({}, async (stage) => {
    await stage.move(SLOT, 2);
    await makeWhole(stage);
    const owner = stage.view.ownerOf(stage.view.databases.slotOf(1, 0))!.id;
    await stage.plantStrays(stage.masterOf(3 - owner), 'SELECT 1', 'MSET a 1 {t}b 2');
    const [reply] = await stage.tell(stage.masterOf(3 - owner), 'SLOTCACHE STRAYS both');
    expect(reply).toContain('"keys":2');
    await stage.runFor(1000);
    expect([sizeAt(stage, owner), sizeAt(stage, 3 - owner)]).toEqual([2, 0]);
  }),
);

slowTest('a large whole database moves under the load of a queue, and each job is done once', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    await makeWhole(stage);
    const fill = "for i=1,30000 do redis.call('SET','k'..i,i) redis.call('RPUSH','log',i) end";
    send(stage.outside, stage.masterOf(1).port, [
      ['SELECT', 1],
      ['EVAL', fill, 0],
    ]);
    const done: number[] = [];
    const replies: Reply[] = [];
    let jobs = 0;
    let isOver = false;
    function* produce(): Script {
      yield [['SELECT', 1]];
      while (!isOver) {
        yield 1;
        const add = "redis.call('SET','draft',ARGV[1]) redis.call('LPUSH','new',ARGV[1]) redis.call('RPUSH','log',1)";
        replies.push(
          ...(yield [
            ['EVAL', add, 0, jobs],
            ['MULTI'],
            ['RENAME', 'draft', `job:${jobs++}`],
            ['RPOPLPUSH', 'new', 'ready'],
            ['EXEC'],
          ]),
        );
      }
    }
    function* work(): Script {
      yield [['SELECT', 1]];
      for (;;) {
        const [popped] = yield [['BRPOP', 'urgent', 'ready', 0]];
        done.push(Number(yield [['GETDEL', `job:${(popped as string[])[1]}`]]));
      }
    }
    for (const script of [produce(), work(), work()]) runScript(stage.outside, stage.proxies[0].port, script);
    for (const group of [2, 3, 1]) {
      await stage.ask('DATABASES', 'MOVE', 1, group);
      await stage.awaitMoves();
    }
    isOver = true;
    await stage.runFor(1000);
    expect(replies.flat().find((reply) => reply instanceof ReplyError)).toBeUndefined();
    expect(jobs).toBeGreaterThan(50);
    expect(done.sort((a, b) => a - b)).toEqual(Array.from({ length: jobs }, (_, i) => i));
    expect(await stage.viaProxy('SELECT 1', 'DBSIZE', 'LLEN log')).toEqual(['OK', 30_001, 30_000 + jobs]);
  }),
);
