/**
 * What happens around replies that wait for a stalled replica, by each way in, on virtual time.
 */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Random } from '../../../src/base';
import { setFailpoint, type Failpoint } from '../../../src/base/failpoints';
import type { Connection } from '../../../src/net';
import { ScriptRunner as Runner } from '../../../src/nodes/server/scripts/runner';
import { SLOT, VirtualStage } from '../../cluster/moves/virtual-stage';
import { HOST } from '../../sim/real-nodes/process';

const DIRECT_PORT_OFFSET = 50;
const WAYS = {
  'direct port': (stage: VirtualStage) => stage.masterOf(1).port + DIRECT_PORT_OFFSET,
  proxy: (stage: VirtualStage) => stage.proxies[0].port,
};

async function play(
  scenario: (stage: VirtualStage) => Promise<void>,
  bug: Failpoint | null = null,
  priorities: readonly number[][] = [[100, 100]],
): Promise<void> {
  const groups = priorities.map((each) => ({ priorities: each, files: 'everysec', hasQuorum: false }) as const);
  const layout = { latencyMs: 0.2, clockSpread: 0, groups, owners: [1], settings: {}, hasMirror: false };
  const stage = new VirtualStage(new Random(1), layout, null);
  stage.groups = groups.map((_, i) => i + 1);
  for (const { port, settings } of stage.servers) Object.assign(settings, { 'direct-port': port + DIRECT_PORT_OFFSET });
  let played: Promise<void> | undefined;
  setFailpoint(bug);
  const { fault } = await stage.simulate(1, () => (played = stage.runFor(2000).then(() => scenario(stage))));
  setFailpoint(null);
  await played;
  expect(fault).toBeNull();
}

async function open(stage: VirtualStage, port: number, ...lines: string[]) {
  const client = { text: '', isClosed: false, connection: null as Connection | null };
  const handler = {
    received: (bytes: Uint8Array, start: number, end: number) =>
      void (client.text += Buffer.from(bytes.subarray(start, end)).toString()),
    closed: () => void (client.isClosed = true),
  };
  stage.outside.connect({ host: HOST, port }, handler, (each) => (client.connection = each));
  await stage.runUntil(() => client.connection !== null, 1000, 'no connection');
  for (const line of lines) {
    client.connection!.write(Buffer.from(`${line}\r\n`));
    await stage.runFor(5);
  }
  return client;
}

const stallReplica = (stage: VirtualStage, forMs: number) => stage.membersOf(1, 'replica')[0].pause(forMs);

const FILL = ['RPUSH {t}list a b c d', 'ZADD {t}zset 1 a 2.5 b inf c', 'SADD {t}set a b c'];
const READ = ['LRANGE {t}list 0 -1', 'ZRANGE {t}zset 0 -1 WITHSCORES', 'SORT {t}set ALPHA'];
const POPS = [
  'LPOP {t}list',
  'RPOP {t}list 2',
  'LPOP {t}list 9',
  'BLPOP {t}none {t}list 0',
  'BRPOP {t}list 1',
  'LMPOP 2 {t}none {t}list LEFT COUNT 3',
  'LMPOP 1 {t}list RIGHT',
  'BLMPOP 0 1 {t}list left COUNT 2',
  'ZPOPMIN {t}zset',
  'ZPOPMAX {t}zset 3',
  'BZPOPMAX {t}zset 0',
  'ZMPOP 1 {t}zset MIN COUNT 2',
  'BZMPOP 0 1 {t}zset MAX',
  'SPOP {t}set',
  'SPOP {t}set 5',
];

describe.each(Object.entries(WAYS))('%s', (_, portOf) => {
  test.each([
    [2, 'finish'],
    [3, 'destroy'],
  ] as const)('each kind of pop is undone if its client leaves first (RESP%i, %s)', (protocol, leave) =>
    play(async (stage) => {
      await stage.viaProxy(...FILL);
      const before = await stage.viaProxy(...READ);
      for (const pop of POPS) {
        stallReplica(stage, 200);
        const client = await open(stage, portOf(stage), `HELLO ${protocol}`, pop);
        await stage.runFor(100);
        const { length } = client.text;
        client.connection![leave]();
        await stage.runFor(300);
        expect(client.text.slice(length), pop).toMatch(/^(-ERR .* put back\r\n)?$/);
        expect(await stage.viaProxy(...READ), pop).toEqual(before);
      }
    }),
  );

  test('a client that stays, or that ends its input with its pop, gets the element', () =>
    play(async (stage) => {
      await stage.viaProxy(FILL[0]);
      stallReplica(stage, 400);
      const clients = [
        await open(stage, portOf(stage), 'LPOP {t}list'),
        await open(stage, portOf(stage), 'LPOP {t}list'),
      ];
      clients[1].connection!.finish();
      await stage.runFor(600);
      clients[0].connection!.destroy();
      await stage.runFor(100);
      expect(clients.map(({ text }) => text)).toEqual(['$1\r\na\r\n', '$1\r\nb\r\n']);
      expect(await stage.viaProxy(READ[0])).toEqual([['c', 'd']]);
    }));

  /** The client gives up while the replica stalls. Others may send commands before that. */
  async function giveUp(stage: VirtualStage, line: string, ...meanwhile: string[]): Promise<void> {
    stallReplica(stage, 200);
    const client = await open(stage, portOf(stage), line);
    for (const each of meanwhile) await open(stage, portOf(stage), each);
    await stage.runFor(100);
    client.connection!.destroy();
    await stage.runFor(300);
  }

  test('all that was taken returns with its expiry, also from pipelines, transactions and scripts', () =>
    play(async (stage) => {
      const expiry = stage.masterOf(1).wallClock.nowMs + 3_600_000;
      const keys = ['list', 'zset', 'set', 'token', 'hash'].map((key) => `{t}${key}`);
      const fill = [
        ...FILL,
        'SET {t}token secret',
        'HSET {t}hash a 1 b 2',
        'JSON.SET {t}json $ {"a":[1,{"b":2},3],"q:1":[4]}',
      ];
      await stage.viaProxy(
        ...fill,
        ...keys.map((key) => `PEXPIREAT ${key} ${expiry}`),
        `HPEXPIREAT {t}hash ${expiry - 1} FIELDS 1 b`,
      );
      const values = ['GET {t}token', 'HMGET {t}hash a b', 'HPEXPIRETIME {t}hash FIELDS 2 a b', 'JSON.GET {t}json'];
      const read = () => stage.viaProxy(...READ, ...values, ...keys.map((key) => `PEXPIRETIME ${key}`));
      const before = await read();
      for (const line of [
        'LPOP {t}list 9',
        'BZMPOP 0 2 {t}none {t}zset MIN COUNT 9',
        'GETDEL {t}token',
        'HGETDEL {t}hash FIELDS 3 b none a',
        'JSON.ARRPOP {t}json $.a',
        'JSON.ARRPOP {t}json .a 0',
        ...[1, -2, 9, -9].map((index) => `JSON.ARRPOP {t}json $.a ${index}`),
        `JSON.ARRPOP {t}json '$["q:1"]'`,
        'LPOP {t}list\r\nPING',
        'WATCH {t}list\r\nMULTI\r\nLPOP {t}list\r\nEXEC',
        'RPOP {t}list\r\nRPOP {t}list\r\nGET {t}token\r\nSPOP {t}set 3',
        'MULTI\r\nLPOP {t}list\r\nLLEN {t}list\r\nLPOP {t}list 5\r\nGETDEL {t}token\r\nEXEC',
        `EVAL "return {redis.call('RPOP', KEYS[1]), redis.call('ZPOPMIN', KEYS[2])}" 2 {t}list {t}zset`,
      ]) {
        await giveUp(stage, line);
        expect(await read(), line).toEqual(before);
      }
    }));

  test('a transaction or script that has also written something else stands as a whole', () =>
    play(async (stage) => {
      await stage.viaProxy(FILL[0]);
      await giveUp(stage, 'MULTI\r\nLPOP {t}list\r\nINCR {t}n\r\nEXEC');
      await giveUp(stage, `EVAL "redis.call('SET', KEYS[2], redis.call('LPOP', KEYS[1]))" 2 {t}list {t}job`);
      expect(await stage.viaProxy(READ[0], 'GET {t}n', 'GET {t}job')).toEqual([['c', 'd'], '1', 'b']);
    }));

  test.each([
    ['GETDEL {t}token', 'DEL {t}token', 'GET {t}token', null],
    ['GETDEL {t}token', 'SET {t}token new', 'GET {t}token', 'new'],
    ['HGETDEL {t}hash FIELDS 2 a b', 'HDEL {t}hash a', 'HKEYS {t}hash', ['b']],
    ['GETDEL {t}token', 'SET {t}token new\r\nGETDEL {t}token', 'GET {t}token', null],
    ['GETDEL {t}token', 'SET {t}token new PX 10', 'GET {t}token', null],
    ['HGETDEL {t}hash FIELDS 1 a', 'HSET {t}hash a new\r\nHGETDEL {t}hash FIELDS 1 a', 'HKEYS {t}hash', ['b']],
    ['JSON.ARRPOP {t}json', 'JSON.SET {t}json $ [7]', 'JSON.GET {t}json', '[7]'],
    ['ZPOPMIN {t}zset 2', 'ZREM {t}zset a', 'ZRANGE {t}zset 0 -1', ['b', 'c']],
    ['LPOP {t}list', 'EXPIRE {t}list 0', READ[0], []],
    ['LPOP {t}list', 'LTRIM {t}list 0 99', READ[0], ['a', 'b', 'c', 'd']],
    ['LPOP {t}list', 'FLUSHALL', READ[0], []],
    ['LPOP {t}list', 'DEL {t}other', READ[0], ['a', 'b', 'c', 'd']],
  ])('%s does not undo a later %s', (take, later, read, expected) =>
    play(async (stage) => {
      await stage.viaProxy(...FILL, 'SET {t}token old', 'HSET {t}hash a 1 b 2', 'JSON.SET {t}json $ [0,1]');
      await giveUp(stage, take, later);
      expect(await stage.viaProxy(read)).toEqual([expected]);
    }),
  );

  test('a pop returns to a full memory', () =>
    play(async (stage) => {
      await stage.viaProxy(FILL[0]);
      const { machine, node } = stage.masterOf(1);
      machine.run(() => node.settings.set('maxmemory', ['1'], 'client'));
      expect((await stage.viaProxy('SET k v'))[0]).toMatch(/^OOM/);
      for (const pop of ['LPOP {t}list', 'BLPOP {t}list 0']) await giveUp(stage, pop);
      expect(await stage.viaProxy(READ[0])).toEqual([['a', 'b', 'c', 'd']]);
    }));

  test.each(['LPOP {t}list', 'BLPOP {t}list 0'])(
    '%s is undone if its reply becomes the error of `write-quorum 1`',
    (pop) =>
      play(async (stage) => {
        await stage.viaProxy(FILL[0]);
        expect(await stage.tell(stage.masterOf(1), 'CONFIG SET write-quorum 1')).toEqual(['OK']);
        await stage.runFor(1000);
        stallReplica(stage, 4000);
        const client = await open(stage, portOf(stage), pop);
        await stage.runFor(5000);
        expect([client.text[0], await stage.viaProxy(READ[0])]).toEqual(['-', [['a', 'b', 'c', 'd']]]);
      }),
  );

  test.each(['GROUP SWITCH 1', `SLOTS MOVE ${SLOT} 2`, 'reset'])(
    'a pop that is given up returns once, despite a %s',
    (what) =>
      play(
        async (stage) => {
          await stage.viaProxy(FILL[0]);
          stallReplica(stage, 400);
          const client = await open(stage, portOf(stage), 'LPOP {t}list');
          if (what !== 'reset') stage.request(what.split(' '));
          await stage.runFor(150);
          client.connection!.destroy();
          await stage.runFor(50);
          const { host, machine } = stage.proxies[0];
          const links = host.connections.filter(({ peer }) => peer.host === stage.masterOf(1).host);
          if (what === 'reset') machine.run(() => links.forEach((link) => link.reset()));
          await stage.runFor(6000);
          expect([client.text, await stage.viaProxy(READ[0])]).toEqual(['', [['a', 'b', 'c', 'd']]]);
          if (what.includes('MOVE')) expect(stage.ownerOf('{t}')).toBe(2);
        },
        null,
        [[100, 100], [100]],
      ),
  );

  test('workers that give up during a stall of five seconds lose no job', () =>
    play(async (stage) => expect(await jobsAfterStall(stage, portOf(stage))).toBe(20)));

  test('a message of a transaction or script, and a keyspace event, leave with the reply and in their order', () =>
    play(async (stage) => {
      await stage.viaProxy('CONFIG SET notify-keyspace-events K$');
      await stage.runFor(1000);
      const subscriber = await open(stage, portOf(stage), 'SUBSCRIBE {t}news __keyspace@0__:{t}order');
      await stage.runFor(100);
      stallReplica(stage, 500);
      const script = `"redis.call('PUBLISH', KEYS[1], 'word-2') return redis.call('INCR', KEYS[1])"`;
      const writer = await open(
        stage,
        portOf(stage),
        'MULTI\r\nPUBLISH {t}news word-1\r\nSET {t}order paid\r\nEXEC',
        `EVAL ${script} 1 {t}news`,
        'PUBLISH {t}news word-3',
      );
      await stage.runFor(400);
      expect(subscriber.text).not.toContain('message');
      await stage.runFor(300);
      expect(subscriber.text.match(/word-\d|\bset\b/g)).toEqual(['word-1', 'set', 'word-2', 'word-3']);
      expect(writer.text).toMatch(/\*2\r\n:1\r\n\+OK\r\n:1\r\n:1\r\n$/);
    }));

  test('nobody hears of an order that a failover loses, and its subscribers are closed', () =>
    play(async (stage) => {
      const [master, port] = [stage.masterOf(1), portOf(stage)];
      const subscriber = await open(stage, port, 'SUBSCRIBE {t}news');
      await stage.runFor(100);
      master.cutFrom([...stage.configs, ...stage.membersOf(1, 'replica')]);
      const writer = await open(stage, port, 'MULTI\r\nSET {t}order paid\r\nPUBLISH {t}news word\r\nEXEC');
      await stage.runFor(50);
      writer.connection!.destroy();
      await stage.runUntil(() => stage.masterOf(1) !== master, 10_000, 'no failover');
      stage.network.healAll();
      await stage.recover();
      expect([subscriber.text.includes('word'), subscriber.isClosed]).toEqual([false, true]);
      expect(await stage.viaProxy('GET {t}order')).toEqual([null]);
    }));
});

/** Ten workers wait for a job each, and give up after 2 s. Returns the number of jobs that they have got or that are left. */
async function jobsAfterStall(stage: VirtualStage, port: number): Promise<number> {
  const workers = [];
  for (let i = 0; i < 10; i++) workers.push(await open(stage, port, 'BRPOP {t}queue 0'));
  stallReplica(stage, 5000);
  for (let i = 0; i < 20; i++) {
    await open(stage, port, `LPUSH {t}queue job-${i}`);
    await stage.runFor(95);
  }
  const delivered = workers.filter(({ text }) => text.includes('job')).length;
  for (const { connection } of workers) connection!.finish();
  await stage.runFor(5000);
  const [left] = (await stage.viaProxy('LRANGE {t}queue 0 -1')) as string[][];
  expect(new Set(left).size).toBe(left.length);
  return delivered + left.length;
}

test('without the rule, those workers lose their jobs at the direct port', () =>
  play(async (stage) => expect(await jobsAfterStall(stage, WAYS['direct port'](stage))).toBe(10), 'held-pop-dropped'));

test('the other replies of a pipeline stay, and its pops return in their order and to their database', () =>
  play(async (stage) => {
    await stage.viaProxy('SELECT 1', FILL[0]);
    stallReplica(stage, 300);
    const lines = 'SELECT 1\r\nLPOP {t}list\r\nINCR {t}n\r\nLPOP {t}list 2\r\nSELECT 0\r\nINCR {t}n';
    const client = await open(stage, WAYS['direct port'](stage), lines);
    await stage.runFor(100);
    client.connection!.finish();
    await stage.runFor(150);
    expect(client.text).toBe('+OK\r\n');
    await stage.runFor(300);
    expect(client.text.replace(/-ERR.*back/g, '-')).toBe('+OK\r\n-\r\n:1\r\n-\r\n+OK\r\n:1\r\n');
    expect(await stage.viaProxy('SELECT 1', READ[0])).toEqual(['OK', ['a', 'b', 'c', 'd']]);
  }));

test("a replica's subscribers hear a message only when its write is safe", () =>
  play(
    async (stage) => {
      const [master, [near, far]] = [stage.masterOf(1), stage.membersOf(1, 'replica')];
      await stage.tell(near, 'CONFIG SET replica-priority 0');
      await stage.runFor(2000);
      const subscriber = await open(stage, near.port, 'SUBSCRIBE {t}news');
      far.pause(500);
      await open(stage, master.port, 'MULTI\r\nSET {t}order paid\r\nPUBLISH {t}news word\r\nEXEC');
      await stage.runFor(400);
      expect(subscriber.text).not.toContain('word');
      await stage.runFor(300);
      expect(subscriber.text).toContain('word');
    },
    null,
    [[100, 100, 100]],
  ));

test('a client that sends until it gives up has its writes called back, and a publisher beside it gets its reply', () =>
  play(async (stage) => {
    const [proxy] = stage.proxies;
    await stage.viaProxy('SET k first');
    const subscriber = await open(stage, stage.proxies[1].port, 'SUBSCRIBE news');
    const [publisher, client] = [await open(stage, proxy.port, 'PING'), await open(stage, proxy.port, 'PING')];
    proxy.cutFrom([stage.masterOf(1)]);
    publisher.connection!.write(Buffer.from('PUBLISH news word\r\n'));
    for (let i = 0; i < 25; i++) {
      await stage.runFor(10);
      client.connection!.write(Buffer.from('SET k old\r\n'));
    }
    client.connection!.finish();
    await stage.tell(stage.proxies[1], 'SET k new');
    await stage.runFor(100);
    stage.network.healAll();
    await stage.runFor(2000);
    expect([publisher.text, await stage.viaProxy('GET k')]).toEqual(['+PONG\r\n:1\r\n', ['new']]);
    expect(subscriber.text.match(/word/g)).toHaveLength(1);
  }));

test.each([30, 100, 300])(
  'a write is called back from a stuck connection if its client leaves after %i ms',
  (patienceMs) =>
    play(async (stage) => {
      await stage.viaProxy('SET k first');
      const patient = await open(stage, stage.proxies[0].port, 'PING');
      stage.proxies[0].cutFrom([stage.masterOf(1)]);
      patient.connection!.write(Buffer.from('INCR n\r\n'));
      const client = await open(stage, stage.proxies[0].port, 'SET k old');
      await stage.runFor(patienceMs);
      client.connection!.finish();
      await stage.tell(stage.proxies[1], 'SET k new');
      await stage.runFor(500 - patienceMs);
      stage.network.healAll();
      await stage.runFor(2000);
      expect([patient.text, await stage.viaProxy('GET k', 'GET n')]).toEqual(['+PONG\r\n:1\r\n', ['new', '1']]);
    }),
);

test('a write that waits for a new connection is dropped if its client leaves, unless it has never waited', () =>
  play(async (stage) => {
    const [proxy] = stage.proxies;
    await stage.viaProxy('SET k first');
    proxy.cutFrom([stage.masterOf(1)]);
    // The write of the first client is called back, so the others find no connection.
    for (const [line, waitMs] of [
      ['SET other old', 100],
      ['SET k old', 100],
      ['SET piped new', 0],
    ] as const) {
      const client = await open(stage, proxy.port, line);
      await stage.runFor(waitMs);
      client.connection!.finish();
      await stage.runFor(10);
    }
    stage.network.healAll();
    await stage.runFor(2000);
    expect(await stage.viaProxy('GET other', 'GET k', 'GET piped')).toEqual([null, 'first', 'new']);
  }));

test.each(['freeze', 'pause', 'cut'])('a client that leaves during a short %s brings no error to the others', (how) =>
  play(async (stage) => {
    const [proxy] = stage.proxies;
    const lines = ['INCR n', 'PUBLISH news x', 'MULTI\r\nINCR {t}o\r\nPUBLISH {t}c x\r\nEXEC', 'GET k\r\nSET k 1'];
    for (const line of lines) {
      const other = await open(stage, proxy.port, 'PING');
      if (how === 'freeze') stage.masterOf(1).pause(200);
      else if (how === 'pause') await stage.tell(stage.masterOf(1), 'CLIENT PAUSE 200 WRITE');
      else proxy.cutFrom([stage.masterOf(1)]);
      const leaver = await open(stage, proxy.port, 'SET other old');
      other.connection!.write(Buffer.from(`${line}\r\n`));
      await stage.runFor(60);
      leaver.connection!.finish();
      await stage.runFor(130);
      stage.network.healAll();
      await stage.runFor(1500);
      expect(other.text, line).toMatch(/^\+PONG\r\n[^]*(:\d|OK)\r\n$/);
    }
  }),
);

test('a direct client that sends more commands while it waits gets its pop back too', () =>
  play(async (stage) => {
    await stage.viaProxy(FILL[0]);
    stallReplica(stage, 500);
    const client = await open(stage, WAYS['direct port'](stage), 'LPOP {t}list');
    await stage.runFor(300);
    client.connection!.write(Buffer.from('PING\r\n'));
    client.connection!.destroy();
    await stage.runFor(500);
    expect(await stage.viaProxy(READ[0])).toEqual([['a', 'b', 'c', 'd']]);
  }));

test('a write without a reply does not delay its keyspace event', () =>
  play(async (stage) => {
    const port = WAYS['direct port'](stage);
    await stage.viaProxy('CONFIG SET notify-keyspace-events K$');
    await stage.runFor(1000);
    const subscriber = await open(stage, port, 'SUBSCRIBE __keyspace@0__:k');
    await open(stage, port, 'CLIENT REPLY OFF', 'SET k 1', 'SET k 2', 'SET k 3');
    expect(subscriber.text.match(/message/g)).toHaveLength(3);
  }));

test('nothing is put back in the middle of a long script', () =>
  play(async (stage) => {
    const [{ node }, port] = [stage.masterOf(1), WAYS['direct port'](stage)];
    await stage.viaProxy(FILL[0]);
    await stage.tell(stage.masterOf(1), 'CONFIG SET busy-reply-threshold 100');
    // The virtual clock stands still in a script, so each slice ends at once, and the next begins after 10 ms.
    const spy = vi.spyOn(Runner.prototype, 'isSliceOver').mockReturnValue(true);
    onTestFinished(() => spy.mockRestore());
    const nextSlice = node.suspension['nextSlice'];
    Object.assign(node.suspension, { nextSlice: () => void node.world.timers.after(10, nextSlice) });
    stallReplica(stage, 600);
    const client = await open(stage, port, 'LPOP {t}list');
    const length = "redis.call('LLEN', KEYS[1])";
    const script = `local a = ${length} repeat until redis.call('INFO', 'clients'):find('maxclients:77') return {a, ${length}}`;
    const scripter = await open(stage, port, `EVAL "${script}" 1 {t}list`);
    await stage.runFor(200);
    client.connection!.destroy();
    await stage.runFor(50);
    node.settings.set('maxclients', ['77'], 'client');
    await stage.runFor(2000);
    expect([scripter.text, await stage.viaProxy(READ[0])]).toEqual(['*2\r\n:3\r\n:3\r\n', [['a', 'b', 'c', 'd']]]);
  }));
