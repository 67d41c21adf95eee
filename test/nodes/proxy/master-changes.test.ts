/**
 * What clients keep when their master changes or is slow, and reads from replicas.
 */
import { expect, test } from 'vitest';
import { follow, infoOf, untilEqual } from '../server/replicas';
import { FakeCluster, LOWER, UPPER } from './fake-cluster';
import { startPeers, startProxy, viewOver } from './over-tcp';

function fake(settings = {}) {
  const cluster = new FakeCluster(settings);
  cluster.push({ epoch: 1, master: 'a' });
  return { cluster, client: cluster.client() };
}

test('reads are sent to the next master, unless they would see a later write', () => {
  const { client, cluster } = fake();
  cluster.a.isHeld = true;
  cluster.ask(
    client,
    ['GET #', 'GET {#}other', 'INCR #', 'GET #', 'HSCAN # 7', ''].join('\r\n').replaceAll('#', LOWER),
  );
  cluster.push({ epoch: 2, master: 'b' });
  cluster.pass(50);
  expect(client.text.match(/^../gm)).toEqual(['-U', '+b', '-U', '+b', '-U']);
});

test('a later message does not keep a read from the next master', () => {
  const { client, cluster } = fake();
  cluster.a.isHeld = true;
  cluster.ask(client, `GET ${LOWER}\r\nPUBLISH ${LOWER} hello\r\n`);
  cluster.push({ epoch: 2, master: 'b' });
  cluster.pass(50);
  expect(client.text.match(/^../gm)).toEqual(['+b', '-U']);
});

test('a write that the server has not run is sent again', () => {
  const { client, cluster } = fake();
  cluster.a.answer = ([name]) => (name === 'INCR' ? '-READONLY replica\r\n' : '+OK\r\n');
  expect(cluster.ask(client, `INCR ${LOWER}\r\n`)).toBe('');
  cluster.push({ epoch: 2, master: 'a', state: 'switching' });
  cluster.push({ epoch: 2, master: 'b' });
  cluster.pass(100);
  expect(client.text).toBe('+b\r\n');
});

test('a silent server gets no more writes, so their outcome is known', () => {
  const { client, cluster } = fake();
  cluster.a.isHeld = true;
  cluster.ask(cluster.client(), `INCR ${LOWER}\r\n`, 600);
  cluster.ask(client, `INCR ${LOWER}\r\n`);
  expect(cluster.ask(cluster.client(), `INCR ${UPPER}\r\n`)).toBe('+c\r\n');
  cluster.push({ epoch: 2, master: 'b' });
  cluster.pass(50);
  expect(client.text).toBe('+b\r\n');
});

test('new clients beyond accept-rate-max wait', () => {
  const { cluster } = fake({ 'accept-rate-max': 10 });
  const clients = Array.from({ length: 10 }, () => cluster.client());
  for (const client of clients) client.send('PING\r\n');
  cluster.pass(450);
  expect(clients.filter(({ text }) => text !== '')).toHaveLength(5);
});

test.each(['switching', 'failing-over'] as const)(
  'blocked clients, a watch and a scan survive %s, and subscribers that may have missed a message are closed',
  async (state) => {
    const [former, next] = await startPeers(2);
    await follow(next, former);
    const { node, say, text } = await startProxy([former]);
    const [popper, reader, subscriber, watcher] = [text(), text(), text(), text()];
    await Promise.all(Array.from({ length: 300 }, (_, i) => say(`SET {k}${i} v`)));
    const [cursor, first] = (await say('SCAN 0 COUNT 150')) as [string, string[]];
    popper.send('BLPOP list 30');
    reader.send('XREAD BLOCK 0 STREAMS stream $');
    await subscriber.ask('PSUBSCRIBE n*', ':1');
    await watcher.ask('WATCH w', 'OK');
    await expect.poll(() => infoOf(former, 'blocked_clients')).toBe('2');
    expect(await say('WAIT 1 0')).toBe(1);
    node.acceptView(viewOver([[former]], 2, state));
    await expect.poll(() => node.pinned.all.length).toBe(0);
    await next.say('REPLICAOF', 'NO', 'ONE');
    await next.say('XADD', 'stream', '1-1', 'in', 'between');
    await follow(former, next);
    node.acceptView(viewOver([[next]], 2));
    expect(await say('RPUSH list x')).toBe(1);
    await Promise.all([
      popper.until(state === 'switching' ? 'list x' : '-UNKNOWNOUTCOME'),
      reader.until('between'),
      expect.poll(() => say('PUBSUB NUMPAT')).toBe(0),
      watcher.ask('MULTI; SET w 1; EXEC', '*-1'),
    ]);
    const [, rest] = (await say(`SCAN ${cursor} MATCH {k}* COUNT 1000`)) as [string, string[]];
    expect(new Set([...first, ...rest]).size).toBe(300);
    expect(String(await say('WAIT 1 0').catch(String))).toMatch(state === 'switching' ? /^1$/ : /UNKNOWNOUTCOME/);
  },
);

test.each([
  ['BRPOP k 0', 'RPUSH k a b c'],
  ['BLMPOP 0 1 k LEFT COUNT 2', 'RPUSH k a b c'],
  ['BZMPOP 0 1 k MAX COUNT 2', 'ZADD k 1 a 2 b 3 c'],
])('what %s pops for a client that has left is put back', async (pop, add) => {
  const [server] = await startPeers(1);
  const { node, say, text } = await startProxy([server]);
  text().send(pop);
  await expect.poll(() => infoOf(server, 'blocked_clients')).toBe('1');
  [...node.sessions.values()].at(-1)!.phase = 'killed';
  await say(add);
  await expect.poll(() => say('SORT k BY nosort')).toEqual(['a', 'b', 'c']);
});

test('a new group gets the functions', async () => {
  const [first, second] = await startPeers(2);
  const { node, say } = await startProxy([first]);
  await first.say('FUNCTION', 'LOAD', "#!lua name=l\nredis.register_function('f', function() return 7 end)");
  node.acceptView(viewOver([[first], [second]], 2));
  await expect.poll(() => say(`FCALL f 1 ${UPPER}`)).toBe(7);
});

test('reads go to a current replica nearby, else to the master, else to a remote replica', async () => {
  const [master, near, far] = await startPeers(3, { 'replica-read-only': 'no' });
  for (const replica of [near, far]) await follow(replica, master);
  const { say } = await startProxy(viewOver([[master, near, { port: far.port, zone: 'far' }]]), {
    'read-nearest-keys': 'who n',
  });
  await say('MSET who master other master');
  for (const [name, replica] of Object.entries({ near, far })) {
    await untilEqual(master, replica);
    await replica.say('MSET', 'who', name, 'other', name);
  }
  await expect.poll(() => say('GET who')).toBe('near');
  expect(await say('GET other')).toBe('master');
  await say('READONLY');
  expect(await say('GET other')).toBe('near');
  await near.say('CLIENT', 'PAUSE', '60000', 'WRITE');
  expect(await Promise.all([say('GET n'), say('INCR n'), say('GET n')])).toEqual([null, 1, '1']);
  await say('PROXY READ-YOUR-WRITES ON');
  expect([await say('INCR n'), await say('GET n')]).toEqual([2, '2']);
  await near.say('REPLICAOF', 'NO', 'ONE');
  await expect.poll(() => say('GET who')).toBe('master');
  await master.stop();
  await expect.poll(() => say('GET who')).toBe('far');
});

test.each(['lease', 'view'])('no reply passes a pinned connection after the %s has fenced its server', (fence) => {
  const { client, cluster } = fake();
  cluster.ask(client, `WATCH ${LOWER}\r\nMULTI\r\nINCR ${LOWER}\r\n`, 50);
  const pinned = cluster.proxy.pinned.all[0];
  cluster.a.isHeld = true;
  cluster.ask(client, 'EXEC\r\n');
  if (fence === 'lease') cluster.config.state = 'silent';
  else expect(cluster.push({ epoch: 2, master: 'a', state: 'switching' })).toBeGreaterThan(cluster.inForce);
  cluster.pass(1100);
  if (fence === 'lease') {
    cluster.a.release();
    cluster.pass(20);
    cluster.proxy.acceptView(cluster.viewOf({ epoch: 2, master: 'b' }));
    cluster.pass(20);
  }
  expect([pinned.isClosed, client.text]).toEqual([true, expect.stringMatching(/QUEUED\r\n-UNKNOWNOUTCOME/)]);
});
