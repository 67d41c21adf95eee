/**
 * The clients of a proxy are as independent of each other as those of one server. `npm run drill -- limits` has the times.
 */
import { expect, test, vi } from 'vitest';
import { MIB } from '../../../src/base';
import { slotOf } from '../../../src/public/slots';
import { startCluster } from '../../../src/public/testing';
import { connectTo } from '../../harness/daemon';
import { until } from '../../harness/until';
import { TextClient } from '../../net/text-client';
import { follow, infoOf } from '../server/replicas';
import { startPeers, startProxy, viewOver, type Settings } from './over-tcp';

async function start(ofServer: Settings = {}, ofProxy: Settings = {}) {
  const [master] = await startPeers(1, ofServer);
  return { master, proxy: await startProxy([master], ofProxy) };
}

const repeated = (line: string, count: number) => Array<string>(count).fill(line).join('; ');

test.each(['master', 'proxy'] as const)('a client of the %s that does not read stops only itself', async (name) => {
  const nodes = await start();
  const { master, proxy } = nodes;
  await proxy.say('SETRANGE page 99999 x');
  const late = new TextClient(nodes[name].port);
  let bytes = 0;
  late.socket.removeAllListeners('data').pause();
  late.send(`${repeated('GET page', 1500)}; SET done 1`);
  const sessions = () => [...master.node.sessions.values(), ...proxy.node.sessions.values()];
  await until(() => sessions().some(({ connection }) => connection.unsentBytes > 0));
  for (let i = 0; i < 200; i++) expect(await proxy.say('GET done')).toBeNull();
  expect(Math.max(...sessions().map(({ unsentBytes }) => unsentBytes))).toBeLessThan(8 * MIB);
  late.socket.on('data', (text) => (bytes += text.length)).resume();
  await expect.poll(() => bytes).toBe(1500 * 100_011 + 5);
});

test.each(['master', 'proxy'] as const)('the %s runs all that a client has sent before it left', async (name) => {
  const nodes = await start();
  const { socket } = new TextClient(nodes[name].port);
  socket.end('INCR count\r\n'.repeat(3000));
  await expect.poll(async () => String(await nodes.proxy.say('GET count'))).toBe('3000');
});

test.each(['master', 'proxy'] as const)('at the %s, replies that are turned off are not waited for', async (name) => {
  const nodes = await start();
  await nodes.proxy.say('SETRANGE page 99999 x');
  const silent = ['GET page', `ECHO ${'x'.repeat(2000)}`, 'INCR count'].map((line) => repeated(line, 300)).join('; ');
  const client = new TextClient(nodes[name].port);
  expect(await client.ask(`CLIENT REPLY OFF; ${silent}; CLIENT REPLY ON; GET count`, '300')).toBe('+OK 300');
});

test("a server's limits for one client spare the link", async () => {
  const { master, proxy } = await start({ 'client-output-buffer-limit': 'normal 1mb 0 0 pubsub 1mb 0 0' });
  const subscriber = proxy.text();
  await subscriber.ask('SUBSCRIBE news', ':1');
  await proxy.say(`SETRANGE long ${8 * MIB - 1} x`);
  expect(await proxy.say('GET long')).toHaveLength(8 * MIB);
  await master.say('PUBLISH', 'news', `${'x'.repeat(8 * MIB)}end`);
  await subscriber.until('xend');
});

test('a subscriber is closed if a healthy master has dropped the link', async () => {
  const { master, proxy } = await start();
  const subscriber = proxy.text();
  await subscriber.ask('SUBSCRIBE news', ':1');
  expect(await master.say('CLIENT', 'KILL', 'TYPE', 'pubsub')).toBe(1);
  await subscriber.closed;
});

test('a long pipeline gets a lane of its own, and keeps its order through a switch and a move', async () => {
  await using cluster = await startCluster({ configs: 1, groups: 2, settings: { 'down-after-ms': 30_000 } });
  const client = await connectTo(Number(new URL(cluster.url).port));
  const group = cluster.groupOf('count');
  let count = 0;
  const round = async () => {
    const replies = await client.pipeline(Array.from({ length: 2000 }, () => ['INCR', 'count']));
    expect(replies).toEqual(replies.map(() => ++count));
  };
  await round();
  expect(String(await client.command('INFO'))).toContain('slotcache_isolated_clients:1');
  let isOver = false;
  const changes = cluster
    .control('SLOTS', 'MOVE', slotOf('count'), 3 - group)
    .then(() => until(() => cluster.groupOf('count') !== group))
    .then(() => cluster.control('GROUP', 'SWITCH', 3 - group))
    .then(() => cluster.settled())
    .finally(() => (isOver = true));
  await until(() => round().then(() => isOver));
  await changes;
  await round();
  await client.close();
});

test('a heavy client stays on the shared link if the server takes no further one', async () => {
  const { master, proxy } = await start();
  await proxy.say('SET count 0');
  await master.say('CONFIG', 'SET', 'maxclients', '1');
  const replies = await proxy.text().ask(`${repeated('INCR count', 3000)}; PING`, 'PONG');
  expect(replies).toBe(`${Array.from({ length: 3000 }, (_, i) => `:${i + 1}`).join(' ')} +PONG`);
});

test('a further lane does not wait until its master has been given the common settings again', async () => {
  const { proxy } = await start();
  await proxy.say('SET key value');
  vi.spyOn(proxy.node.common, 'supply').mockReturnValue(new Promise(() => undefined));
  proxy.node.lanes.separateReaders();
  expect(String(await proxy.say('GET key'))).toBe('value');
  expect([...proxy.node.backends.all].filter(({ isReady }) => isReady)).toHaveLength(2);
});

test('reads pass a write that the server holds back', async () => {
  const { master, proxy } = await start({}, { 'server-timeout': '600000' });
  await proxy.say('SET key old');
  await master.say('CLIENT', 'PAUSE', '600000', 'WRITE');
  const writer = proxy.text();
  writer.send('SET key new; GET key');
  await until(() => master.node.paused.size > 0);
  expect(String(await proxy.say('GET key'))).toBe('old');
  await master.say('CLIENT', 'UNPAUSE');
  await writer.until('+OK new');
});

test('a long script gives the other clients BUSY', async () => {
  const { master, proxy } = await start({ 'busy-reply-threshold': '50' });
  const runner = proxy.text();
  runner.send('EVAL "while true do end" 0');
  await until(() => [...master.node.sessions.values()].some(({ isSuspended }) => isSuspended));
  for (const line of ['GET key', 'SET key 1', 'PING']) await expect(proxy.say(line)).rejects.toThrow('BUSY');
  await proxy.say('SCRIPT KILL');
  await runner.until('killed');
  expect(await proxy.say('GET key')).toBeNull();
});

test.each(['SCRIPT LOAD return', 'PUBSUB CHANNELS', 'FUNCTION LIST'])(
  'a silent group does not delay %s',
  async (line) => {
    const masters = await startPeers(2);
    const proxy = await startProxy(masters, { 'server-timeout': '600000' });
    const expected = await proxy.say(line);
    await masters[0].say('CLIENT', 'PAUSE', '600000', 'ALL');
    expect(await proxy.say(line)).toEqual(expected);
    masters[0].node.unpause();
  },
);

test('waiting workers leave room for WATCH and WAIT', async () => {
  const { master, proxy } = await start({}, { 'pinned-max': '10' });
  const workers = Array.from({ length: 10 }, () => proxy.text());
  for (const worker of workers) worker.send('BLPOP jobs 0');
  await until(() => workers.some(({ text }) => text.includes('pinned-max')));
  await expect.poll(() => infoOf(master, 'blocked_clients')).toBe('9');
  await proxy.text().ask('WATCH a; MULTI; INCR a; EXEC; WAIT 0 1', '*1 :1 :0');
});

test('the server checks each call of a script by the rules of its caller', async () => {
  const { proxy } = await start();
  await proxy.say('ACL SETUSER app on nopass ~app:* &app +@all -del');
  const [app, admin] = [proxy.text(), proxy.text()];
  const script = (line: string) => `EVAL "return redis.call(unpack(ARGV))" 0 ${line}`;
  await app.ask(`AUTH app x; ${script('INCR app:a')}`, ':1');
  for (const line of ['INCR other', 'DEL app:a', 'PUBLISH other x', 'SORT app:list GET other*']) {
    for (const form of ['%', 'MULTI; %; EXEC', 'WATCH app:a; MULTI; %; EXEC']) {
      expect(await app.ask(`${form.replace('%', script(line))}; PING`, 'PONG')).toContain('ACL');
      await admin.ask(script('EXISTS other app:a'), ':1');
    }
  }
  await proxy.say('ACL SETUSER app +del');
  await app.ask(script('DEL app:a'), ':1');
});

test('a waiting client that loses its right gets no element', async () => {
  const { master, proxy } = await start();
  await proxy.say('ACL SETUSER app on nopass ~jobs +@all');
  const worker = proxy.text();
  worker.send('AUTH app x; BLPOP jobs 0');
  await expect.poll(() => infoOf(master, 'blocked_clients')).toBe('1');
  await proxy.say('ACL SETUSER app resetkeys');
  await worker.until('-NOPERM');
  await proxy.text().ask('LPUSH jobs a; LLEN jobs', ':1 :1');
});

test('INFO counts the replicas that every key has', async () => {
  const [first, replica, second] = await startPeers(3);
  await follow(replica, first);
  const infoWith = async (groups: (typeof first)[][]) => String(await (await startProxy(viewOver(groups))).say('INFO'));
  expect(await infoWith([[first, replica]])).toContain('connected_slaves:1');
  expect(await infoWith([[first, replica], [second]])).toContain('connected_slaves:0');
});
