/**
 * Writes whose clients may have given up, and proxies that were away, on virtual time. Some tests have real nodes, and some fake ones.
 */
import { expect, onTestFinished, test } from 'vitest';
import { setFailpoint } from '../../../src/base/failpoints';
import type { Connection } from '../../../src/net';
import { play, type VirtualStage } from '../../cluster/moves/virtual-stage';
import { rounds } from '../../rounds';
import { HOST } from '../../sim/real-nodes/process';
import { FakeCluster, LOWER, UPPER } from './fake-cluster';

const slowTest = test.runIf(rounds(false, true));
/** More than the proxy reads of a client that waits, so the end of the input lies behind unread bytes. */
const LONG_PIPELINE = `SET pad ${'x'.repeat(1000)}\r\n`.repeat(200);

const END = '';

function scene(scenario: (stage: VirtualStage) => Promise<void>) {
  return play({ priorities: [100, 100] }, async (stage) => {
    await stage.viaProxy('SET k first');
    await scenario(stage);
  });
}

/** Connects to the first proxy. Each text is sent as a packet of its own. */
async function open(stage: VirtualStage, ...texts: string[]) {
  const client = {
    text: '',
    isClosed: false,
    connection: null as Connection | null,
    send: (text: string) => client.connection!.write(Buffer.from(text)),
    giveUp: () => client.connection!.finish(),
  };
  const handler = {
    received: (bytes: Uint8Array, start: number, end: number) =>
      void (client.text += Buffer.from(bytes.subarray(start, end)).toString()),
    closed: () => void (client.isClosed = true),
  };
  stage.outside.connect({ host: HOST, port: stage.proxies[0].port }, handler, (each) => (client.connection = each));
  await stage.runUntil(() => client.connection !== null, 1000, 'no connection');
  for (const text of texts)
    if (text === END) client.giveUp();
    else client.send(text);
  await stage.runFor(20);
  return client;
}

async function valuesAfterFailover(stage: VirtualStage): Promise<unknown[]> {
  stage.masterOf(1).pause(20_000);
  const early = [
    await open(stage, 'SET sent old\r\n'),
    await open(stage, 'MULTI\r\nSET queued old\r\nEXEC\r\n'),
    await open(stage, `${'GET k\r\n'.repeat(100)}SET deferred old\r\n`),
    await open(stage, 'SET hidden old\r\n', LONG_PIPELINE, LONG_PIPELINE),
  ];
  await stage.runFor(600);
  const parked = [
    await open(stage, 'SET parked old\r\n'),
    await open(stage, 'SET far old\r\n', LONG_PIPELINE, 'PING\r\n'),
  ];
  const patient = await open(stage, LONG_PIPELINE, LONG_PIPELINE, 'SET patient new\r\n');
  for (const client of [...early, ...parked]) client.giveUp();
  await stage.runFor(4000);
  expect(patient.text).toBe('+OK\r\n'.repeat(401));
  expect([...early, ...parked].map(({ isClosed, text }) => isClosed && !text.includes('-'))).toEqual(
    Array(6).fill(true),
  );
  return stage.viaProxy(...['sent', 'queued', 'deferred', 'hidden', 'parked', 'far'].map((key) => `GET ${key}`));
}

test('a failover neither resends nor releases the writes of clients that have given up', () =>
  scene(async (stage) => expect(await valuesAfterFailover(stage)).toEqual(Array(6).fill(null))));

slowTest('without that rule, each of those writes comes back', () =>
  scene(async (stage) => {
    onTestFinished(() => setFailpoint(null));
    setFailpoint('abandoned-write-resent');
    expect(await valuesAfterFailover(stage)).toEqual(Array(6).fill('old'));
  }),
);

test('a master that wakes does not run the write of a client that has given up', () =>
  scene(async (stage) => {
    await stage.ask('FAILOVER', 'PAUSE');
    stage.masterOf(1).pause(1500);
    const [left, stayed] = [await open(stage, 'SET k old\r\n'), await open(stage, 'INCR n\r\n')];
    await stage.runFor(1000);
    left.giveUp();
    await stage.runFor(2000);
    expect([left.text, stayed.text, await stage.viaProxy('GET k', 'GET n')]).toEqual(['', ':1\r\n', ['first', '1']]);
  }));

test('a pause drops the write of a client that has left, and a short stall closes no client that has stayed', () =>
  scene(async (stage) => {
    const [proxy] = stage.proxies;
    proxy.node.pause('writes', 100);
    (await open(stage, 'SET k paused\r\n')).giveUp();
    await stage.runFor(200);
    const [left, stayed] = [await open(stage), await open(stage)];
    proxy.pause(1100);
    left.send('SET k stalled\r\n');
    stayed.send('INCR n\r\n');
    left.giveUp();
    await stage.runFor(1100);
    // The simulated network has no backlog, so this client comes when the proxy would accept one from there.
    await open(stage, 'SET k backlog\r\n', END);
    await stage.runFor(500);
    expect([stayed.text, stayed.isClosed, await stage.viaProxy('GET k')]).toEqual([':1\r\n', false, ['first']]);

    proxy.pause(4000);
    stayed.send('INCR n\r\n');
    await stage.runFor(4500);
    expect([stayed.isClosed, await stage.viaProxy('GET n')]).toEqual([true, ['1']]);
  }));

test('after a long stall, a job is delivered or put back, and no later command of its client runs', () =>
  scene(async (stage) => {
    await stage.viaProxy('XGROUP CREATE {t}stream g 0 MKSTREAM');
    const takes = [
      'BLMOVE {t}moved {t}taken LEFT LEFT 0',
      'XREADGROUP GROUP g c NOACK BLOCK 0 STREAMS {t}stream >',
      'BLPOP {t}popped 0',
      'BLMOVE {t}empty {t}taken LEFT LEFT 0',
    ];
    const clients = [];
    for (const take of takes) clients.push(await open(stage, `${take}\r\nSET k early\r\n`));
    stage.proxies[0].pause(4000);
    await stage.tell(stage.proxies[1], 'RPUSH {t}moved job', 'XADD {t}stream * f job', 'RPUSH {t}popped job');
    for (const client of clients) client.send('SET k late\r\n');
    await stage.runFor(4500);
    expect(clients.map(({ text, isClosed }) => [text.endsWith('job\r\n') || text, isClosed])).toEqual([
      [true, true],
      [true, true],
      ['', true],
      ['', true],
    ]);
    expect(await stage.viaProxy('LRANGE {t}popped 0 -1', 'GET k')).toEqual([['job'], 'first']);
  }));

test('an isolated proxy closes its clients and names no master, but not if only the config servers are down', () =>
  scene(async (stage) => {
    const [proxy] = stage.proxies;
    const question = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';
    const client = await open(stage, `${question}\r\n`);
    await stage.runFor(2000);
    for (const config of stage.configs) config.pause(6000);
    await stage.runFor(6000);
    await stage.recover();
    expect(client.isClosed).toBe(false);

    proxy.cutFrom(stage.all.filter((each) => each !== proxy));
    await stage.runFor(4500);
    const answers = await stage.tell(proxy, question, 'SENTINEL MASTERS', 'SENTINEL MASTER mymaster');
    expect([client.isClosed, ...answers]).toEqual([true, null, [], expect.stringContaining('No such master')]);
    stage.network.healAll();
    await stage.runUntil(() => proxy.node.mayServe, 60_000, 'no lease');
    expect(await stage.tell(proxy, question)).toEqual([[HOST, expect.any(String)]]);
  }));

function startFake() {
  const cluster = new FakeCluster();
  cluster.push({ epoch: 1, master: 'a', hasIds: true });
  const client = cluster.client();
  cluster.ask(client, `GET ${LOWER}\r\n`);
  // A connection in memory cannot close one direction.
  const [session] = cluster.proxy.sessions.values();
  const writes = (): string[] =>
    [cluster.a, cluster.b, cluster.c].flatMap((each) => each.commands.filter((line) => line.includes('old')));
  return { client, cluster, session, writes };
}

test.each([
  `SET ${LOWER} old`,
  `MSET ${UPPER} old ${LOWER} old`,
  `EVAL old 1 ${LOWER}`,
  `MULTI\r\nSET ${LOWER} old\r\nEXEC`,
])('even a quick switch does not release %j after the end of the input', (text) => {
  const { client, cluster, session, writes } = startFake();
  cluster.push({ epoch: 2, master: 'a', state: 'switching', hasIds: true });
  cluster.ask(client, `${text}\r\n`);
  session.inputEnded();
  cluster.push({ epoch: 2, master: 'b', hasIds: true });
  cluster.pass(100);
  expect([writes(), client.isClosed]).toEqual([[], true]);
});

test('a refused write is not repeated after the end of the input', () => {
  const { client, cluster, session, writes } = startFake();
  cluster.a.replies['SET'] = "-READONLY You can't write against a read only replica.";
  cluster.ask(client, `SET ${LOWER} old\r\n`, 10);
  session.inputEnded();
  cluster.pass(200);
  expect([writes().length, client.text, client.isClosed]).toEqual([1, '+a\r\n', true]);
});

test.each([true, false])(
  'a stall between the reading of a write and its sending (the client has left: %s)',
  (hasLeft) => {
    const { cluster, session, writes } = startFake();
    const bytes = Buffer.from(`SET ${LOWER} old\r\n`);
    session.received(bytes, 0, bytes.length);
    cluster.time.freeze(1200);
    cluster.pass(1);
    if (hasLeft) session.inputEnded();
    cluster.pass(300);
    expect(writes().length).toBe(hasLeft ? 0 : 1);
  },
);

test('a read that is repeated after the wait for another client is not overtaken by the next write of its own', () => {
  const cluster = new FakeCluster();
  cluster.push({ epoch: 1, master: 'a' });
  const [writer, reader] = [cluster.client(), cluster.client()];
  cluster.ask(reader, `GET ${LOWER}\r\n`);
  cluster.a.isHeld = true;
  cluster.ask(writer, `SET ${LOWER} other\r\n`);
  cluster.ask(reader, `GET ${LOWER}\r\n`);
  cluster.a.isHeld = false;
  [...cluster.proxy.sessions.values()][0].presence.doubt(Infinity);
  cluster.a.sessions.at(-1)!.close();
  cluster.pass(1);
  cluster.ask(reader, `SET ${LOWER} own\r\n`, 500);
  expect(cluster.a.commands.slice(3)).toEqual([`GET ${LOWER}`, `SET ${LOWER} own`]);
});
