/**
 * Clients of Sentinel that skip the proxy: what the direct name says, and what the data nodes do with those clients.
 * absences.test.ts has the cases that need a long time to pass.
 */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { Redis, type RedisOptions } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import type { ProxyNode } from '../../../../src/nodes/proxy';
import type { DataNode } from '../../../../src/nodes/server';
import { startCluster, type ClusterOptions, type NodeName, type TestCluster } from '../../../../src/public/testing';
import { parseSlots } from '../../../../src/slots';
import { freePort } from '../../../harness/ports';
import { sleep, until } from '../../../harness/until';
import { addressOf, startControl, startMirror } from '../../mirror/stage';
import { startPeers } from '../../proxy/over-tcp';

const NAME = 'mymaster-direct';

/** The second group has no slots. */
async function start(options: ClusterOptions = {}) {
  const cluster = await startCluster({ directClients: true, configs: 1, groups: 1, ...options });
  if (options.groups !== 2) return cluster;
  await move(cluster, '512-1023', 1);
  return cluster;
}

async function move(cluster: TestCluster, slots: string, group: number): Promise<void> {
  await cluster.control('SLOTS', 'MOVE', slots, group);
  const { plane } = cluster.node('config leader').node as any;
  await expect.poll(() => parseSlots(slots).every((slot) => plane.state.view.ownerOf(slot).id === group)).toBe(true);
  await cluster.settled();
}

function open(options: RedisOptions): Redis {
  const client = new Redis(options as {}).on('error', () => undefined);
  onTestFinished(() => client.disconnect());
  return client;
}

const directPortOf = (cluster: TestCluster, name: NodeName): number =>
  (cluster.node(name).node.settings.values as any)['direct-port'];
const proxyOf = (cluster: TestCluster) => cluster.node('proxy').node as ProxyNode;
const once = (port: number, options: RedisOptions = {}): Redis => open({ port, retryStrategy: null, ...options });
const reach = (client: Redis): Promise<number> => client.ping().then(() => client.stream.remotePort!);

test('the direct name leads to the master and its replicas, which serve like one Redis', async () => {
  await using cluster = await start({ replicas: 2 });
  const options = cluster.sentinelOptions();
  expect(options.name).toBe(NAME);
  const [master, replica] = [open(options), open({ ...options, role: 'slave' })];
  expect(await reach(master)).toBe(directPortOf(cluster, '1 master'));
  expect(await reach(open({ ...options, name: 'mymaster' }))).toBe(cluster.port);
  await master.multi().set('a', '1').rename('a', 'b').exec();
  await expect.poll(() => replica.get('b')).toBe('1');
  await expect(replica.set('b', '2')).rejects.toThrow('READONLY');
  const proxy = once(cluster.port);
  const fieldOf = (rows: unknown, name: string) => (rows as string[][]).map((row) => row[row.indexOf(name) + 1]);
  const names = ['', '-zone-a', '-zone-b', '-zone-c'].flatMap((zone) => [`mymaster${zone}`, NAME + zone]);
  expect(fieldOf(await proxy.call('SENTINEL', 'MASTERS'), 'name')).toEqual(names);
  expect(fieldOf(await proxy.call('SENTINEL', 'REPLICAS', NAME), 'port')).toEqual(
    (['server 1.2', 'server 1.3'] as const).map((name) => String(directPortOf(cluster, name))),
  );
  await cluster.kill('server 1.2');
  await expect.poll(async () => fieldOf(await proxy.call('SENTINEL', 'REPLICAS', NAME), 'port')).toHaveLength(1);
});

test('users of the cluster log in only at the direct port, and nobody administers there', async () => {
  const internal = { requirepass: 'internal', masterauth: 'internal' };
  await using cluster = await start({ replicas: 0, proxySettings: { requirepass: 'app' } });
  await cluster.control('USER', 'SET', 'reader', 'on', '>r', '~*', '+@read', '+@connection');
  const node = cluster.node('1 master');
  const port = directPortOf(cluster, '1 master');
  const reader = once(port, { username: 'reader', password: 'r', enableReadyCheck: false });
  expect(await reader.get('k')).toBeNull();
  await expect(reader.set('k', '1')).rejects.toThrow('NOPERM');
  await expect(once(node.port).auth('reader', 'r')).rejects.toThrow('WRONGPASS');
  await cluster.control('USER', 'DELETE', 'reader');
  await expect.poll(() => reader.status).toBe('end');
  (node.node.settings as any).assign(internal);
  for (const password of ['app', 'internal']) {
    const client = once(port, { password });
    expect(await client.set('k', '1')).toBe('OK');
    for (const line of [
      'SHUTDOWN',
      'REPLICAOF NO ONE',
      'CONFIG SET maxmemory 1',
      'CONFIG SET notify-keyspace-events K maxmemory 1',
      'CONFIG GET requirepass',
      'ACL SETUSER x',
      'SLOTCACHE EPOCH 1 1',
      'PSYNC ? -1',
      "EVAL return(redis.call('MIGRATE','127.0.0.1',1,'k',0,1)) 0",
    ])
      await expect(client.call(...(line.split(' ') as [string])), line).rejects.toThrow('NOPERM');
  }
});

test('CLIENT KILL at the direct port closes other direct clients, and no connection between the daemons', async () => {
  await using cluster = await start();
  const port = directPortOf(cluster, '1 master');
  const [operator, job] = [once(port), once(port, { connectionName: 'job' })];
  await Promise.all([job.ping(), once(cluster.port).set('k', '1')]);
  expect(await operator.call('CLIENT', 'KILL', 'TYPE', 'replica')).toBe(0);
  expect(await operator.call('CLIENT', 'KILL', 'TYPE', 'normal')).toBe(1);
  await expect.poll(() => job.status).toBe('end');
});

test('keyspace events that a direct client turns on reach all data nodes', async () => {
  await using cluster = await start();
  expect(await open(cluster.sentinelOptions()).config('SET', 'notify-keyspace-events', 'Ex')).toBe('OK');
  const replica = once(cluster.node('1 replica').port);
  await expect.poll(() => replica.config('GET', 'notify-keyspace-events')).toContain('xE');
});

test.each([false, true])(
  'no write is lost or runs twice in a switch, a growth and its reverse (failoverDetector %s)',
  async (failoverDetector) => {
    await using cluster = await start({ groups: 2, serverSettings: { 'write-quorum': Number(failoverDetector) } });
    const options = { ...cluster.sentinelOptions(), failoverDetector };
    const [writer, worker, reader] = [open(options), open(options), open({ ...options, role: 'slave' })];
    const keys = Array.from({ length: 20 }, (_, i) => `n${i}`);
    await writer.mset(keys.flatMap((key) => [`seen-${key}`, 'yes']));
    await cluster.settled();
    const job = worker.blpop('jobs', 0);
    let isOver = false;
    const work = keys.map(async (key) => {
      for (let count = 1; !isOver; count++) {
        expect(await writer.incr(key)).toBe(count);
        expect(await reader.get(`seen-${key}`)).toBe('yes');
      }
    });
    const events = async (): Promise<void> => {
      await cluster.control('GROUP', 'SWITCH', 1);
      await cluster.settled();
      expect(await reach(writer)).toBe(directPortOf(cluster, '1 master'));
      await move(cluster, '0-511', 2);
      expect(await reach(writer)).toBe(cluster.port);
      await move(cluster, '512-1023', 2);
      expect(await reach(open(options))).toBe(directPortOf(cluster, '2 master'));
    };
    await Promise.all([...work, events().finally(() => (isOver = true))]);
    await writer.rpush('jobs', 'one');
    expect(await job).toEqual(['jobs', 'one']);
  },
);

test.each([false, true])(
  'no WATCH is cut off by a switch or a growth (failoverDetector %s)',
  async (failoverDetector) => {
    await using cluster = await start({ groups: 2 });
    const clients = Array.from({ length: 6 }, () => open({ ...cluster.sentinelOptions(), failoverDetector }));
    let committed = 0;
    let isOver = false;
    const attempts = clients.map(() => 0);
    const work = clients.map(async (client, i) => {
      for (; !isOver; attempts[i]++) {
        await client.watch('n');
        const value = Number(await client.get('n'));
        // The pause makes it likely that a change meets an open WATCH.
        await sleep(2);
        if (
          (await client
            .multi()
            .set('n', value + 1)
            .exec()) !== null
        )
          committed++;
      }
    });
    // The proxy publishes a change with a delay, and some clients reconnect at that message.
    const clientsFollow = async (): Promise<void> => {
      await until('the change is published', () => proxyOf(cluster).sentinel.direct.isSettled);
      await Promise.all(attempts.map((before, i) => until('the clients go on', () => attempts[i] >= before + 5)));
    };
    const events = async (): Promise<void> => {
      for (let i = 0; i < 3; i++) await cluster.control('GROUP', 'SWITCH', 1).then(() => cluster.settled());
      await clientsFollow();
      await move(cluster, '0-511', 2);
      await clientsFollow();
    };
    await Promise.all([...work, events().finally(() => (isOver = true))]);
    expect(await clients[0].get('n')).toBe(String(committed));
  },
);

test('the change to a proxy is published, and a client that does not follow is closed without another reply', async () => {
  await using cluster = await start({ groups: 2 });
  const port = directPortOf(cluster, '1 master');
  const listener = once(cluster.port);
  const messages: string[] = [];
  await listener.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME);
  await listener.on('pmessage', (_, channel, line) => messages.push(`${channel} ${line}`)).psubscribe('+*', '-*');
  const stayers = [once(port), once(directPortOf(cluster, '1 replica'))];
  await Promise.all(stayers.map(reach));
  await move(cluster, '0-511', 2);
  for (const client of stayers) await expect(client.dbsize()).rejects.toThrow('closed');
  await expect.poll(() => once(port).ping().catch(String)).toContain('closed');
  await expect.poll(() => messages[0]).toBe(`+switch-master ${NAME} 127.0.0.1 ${port} 127.0.0.1 ${cluster.port}`);
});

test('a replica that is promoted closes its clients, so that they learn its new role', async () => {
  await using cluster = await start();
  const reader = once(directPortOf(cluster, '1 replica'));
  await reach(reader);
  await cluster.control('GROUP', 'SWITCH', 1);
  await expect.poll(() => reader.status).toBe('end');
});

test('a former master serves no reader that may have asked for the master, and later serves as a replica', async () => {
  await using cluster = await start({ data: { k: 'v' } });
  const port = directPortOf(cluster, '1 master');
  const earlier = once(port);
  await earlier.ping();
  await cluster.control('GROUP', 'SWITCH', 1);
  await expect.poll(() => earlier.status).toBe('end');
  const errors: string[] = [];
  const newReader = () => once(port).on('error', ({ code }: any) => errors.push(code));
  await expect.poll(() => newReader().get('k').catch(String)).toBe('v');
  expect(errors).toContain('ECONNREFUSED');
});

test('a client that takes a replica for the master is closed, but not a reader, and not within MULTI', async () => {
  await using cluster = await start();
  const port = directPortOf(cluster, '1 replica');
  const [reader, queuer] = [once(port), once(port)];
  await Promise.all([reader.get('k'), reader.eval("return redis.call('GET', 'k')", 0), reader.pfcount('k')]);
  await queuer.multi({ pipeline: false });
  await expect(queuer.set('k', '1')).rejects.toThrow('READONLY');
  for (const [reply, ...words] of [
    ['READONLY', 'SET', 'k', '1'],
    ['READONLY', 'EVAL', "return redis.call('SET', 'k', '1')", '0'],
    ['READONLY', 'EVAL', '#!lua\nreturn 1', '0'],
    ['0', 'PUBLISH', 'news', 'x'],
  ]) {
    const misled = once(port);
    expect(await misled.call(...(words as [string])).then(String, String)).toContain(reply);
    await expect.poll(() => misled.status, { message: words.join(' ') }).toBe('end');
  }
  await expect(queuer.exec()).rejects.toThrow('EXECABORT');
  await expect.poll(() => queuer.status).toBe('end');
  expect(await reader.get('k')).toBeNull();
});

test('a replica that hears no config server stops serving before its master removes keys', async () => {
  const data = Object.fromEntries(Array.from({ length: 50 }, (_, i) => [`k${i}`, 'v']));
  await using cluster = await start({ groups: 2, data });
  const replica = cluster.node('1 replica');
  const client = once(directPortOf(cluster, replica));
  await cluster.partition([replica], ['configs']);
  const sizes = new Set([await client.dbsize()]);
  const reading = (async () => {
    for (;;) sizes.add(await client.dbsize());
  })().catch(String);
  await move(cluster, '0-511', 2);
  expect(await reading).toContain('closed');
  expect(sizes).toEqual(new Set([50]));
  expect(await once(replica.port).dbsize()).toBeLessThan(50);
});

test('a master that is cut off acknowledges nothing, and its clients find the next one', async () => {
  await using cluster = await start({ replicas: 2 });
  const [writer, reader] = [open(cluster.sentinelOptions()), open(cluster.sentinelOptions())];
  const listener = once(cluster.port);
  const losses: string[] = [];
  await listener.on('message', (_, line) => losses.push(line)).subscribe('+sdown');
  const [former] = await Promise.all([reach(writer), reach(reader)]);
  const master = cluster.node('1 master');
  await cluster.partition([master]);
  await expect.poll(() => cluster.node('1 master')).not.toBe(master);
  expect(await Promise.all([writer.incr('n'), reader.get('other')])).toEqual([1, null]);
  expect([await reach(writer), await reach(reader)]).toEqual(Array(2).fill(directPortOf(cluster, '1 master')));
  expect(losses).toContain(`master ${NAME} 127.0.0.1 ${former}`);
});

test('direct clients go on without config servers, and after a restart of everything', async () => {
  await using cluster = await start();
  const options = cluster.sentinelOptions();
  const client = open(options);
  await client.incr('n');
  const { stream } = client;
  await cluster.kill('configs');
  await until('the lease of the proxy ends', () => !proxyOf(cluster).mayServe);
  expect(await client.incr('n')).toBe(2);
  expect(client.stream).toBe(stream);
  expect(await reach(open(options))).toBe(directPortOf(cluster, '1 master'));
  expect(await open({ ...options, role: 'slave' }).get('n')).toBe('2');
  for (const name of ['server 1.1', 'server 1.2', 'proxy'] as const) await cluster.kill(name);
  await cluster.restart();
  await cluster.settled();
  expect(await reach(open(options))).toBe(directPortOf(cluster, '1 master'));
  expect(await client.incr('n')).toBe(3);
});

test('a proxy with users of its own, or a cluster whose default user needs no password, keeps its clients', async () => {
  await using cluster = await start({ replicas: 0, proxySettings: { user: [['own', 'on', '>pw', '+@all', '~*']] } });
  expect(await reach(open(cluster.sentinelOptions()))).toBe(cluster.port);
  await cluster.control('USER', 'SET', 'default', 'on', 'nopass', '~*', '+@all');
  const { directPort, settings } = cluster.node('1 master').node as any;
  expect(directPort.ports.isOpen).toBe(true);
  settings.assign({ requirepass: 'internal' });
  await expect.poll(() => directPort.ports.isOpen).toBe(false);
});

test('a direct client notes the same uses of several slots as one of the proxy', async () => {
  const cases = [
    'GET a; MGET a b; MSET a 1 b 2; DEL a b; KEYS *; FLUSHDB; RENAME {x}a {x}b; EVAL return 0; SORT {x}l BY {x}*',
    'MULTI; SET {x}a 1; INCR {x}b; PING; PUBLISH c m; EVAL return 0; EXEC; MULTI; GET other; EXEC',
    'WATCH a; MULTI; GET a; EXEC; WATCH b; UNWATCH; WATCH c; UNWATCH',
    'RENAME a b',
    'EVAL return 2 a b',
    'BLPOP a b 0.01',
    'XREAD STREAMS a b 0 0',
    'SORT l BY w*',
    'WATCH a b',
    'WATCH a; WATCH b',
    'WATCH a; MULTI; GET b; EXEC',
    `MULTI; GET ${'a'.repeat(60)}; GET b; EXEC`,
    'MULTI; MGET a b; EXEC',
    'MULTI; RENAME a b; EXEC',
    'MULTI; DBSIZE; EXEC',
    'MULTI; INFO cpu; EXEC',
    'MULTI; GET a; SELECT $; GET b; EXEC',
    'COPY a b DB $',
    'MOVE a $',
  ];
  const usesBy = async (portOf: (cluster: TestCluster) => number): Promise<unknown> => {
    const databases = 2 * cases.length;
    await using cluster = await start({ replicas: 0, serverSettings: { databases }, proxySettings: { databases } });
    for (const [i, lines] of cases.entries()) {
      const client = once(portOf(cluster), { db: i });
      for (const line of lines.replace('$', String(i + cases.length)).split('; '))
        await client.call(...(line.split(' ') as [string])).catch(String);
    }
    const { moves } = cluster.node('1 master').node as DataNode;
    const reporters = [proxyOf(cluster).controlPlane!.uses, moves!.scriptKeys.uses];
    await until('the view has all uses', () => reporters.every((uses) => uses['unconfirmed'].size === 0));
    return (cluster.node('config leader').node as any).plane.state.view.databases.entries;
  };
  const throughProxy = await usesBy(({ port }) => port);
  expect(throughProxy).toHaveLength(17);
  expect(await usesBy((cluster) => directPortOf(cluster, '1 master'))).toEqual(throughProxy);
});

test('a client that half-closes gets the replies that wait for a replica', async () => {
  await using cluster = await start({ serverSettings: { 'write-quorum': 1 } });
  const socket = connect(directPortOf(cluster, '1 master'), '127.0.0.1');
  const replies = await text(socket.end('INCR n\r\nINCR n\r\nBLPOP list 0\r\nINCR n\r\n'));
  expect(replies).toBe(':1\r\n:2\r\n');
  expect(await once(cluster.port).get('n')).toBe('2');
});

test('during a dual write the name leads to a proxy, and no write stays on the wrong side', async () => {
  const { ctl, follows, must, startProxy } = await startControl();
  const port = freePort();
  const [server] = await startPeers(1, { ...follows, 'direct-port': String(port) });
  const [external] = await startPeers(1);
  for (const line of ['groups create 1', `groups add 1 ${addressOf(server)}`, 'slots spread 1']) await must(line);
  await startMirror(follows);
  const proxy = await startProxy();
  const isDirect = () => expect.poll(() => proxy.say('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME)).toContain(`${port}`);
  await isDirect();
  const writer = open({ sentinels: [{ host: '127.0.0.1', port: proxy.port }], name: NAME });
  expect(await reach(writer)).toBe(port);
  let count = 0;
  let isOver = false;
  const writing = async (): Promise<void> => {
    while (!isOver) expect(await writer.incr('n')).toBe(++count);
  };
  const events = async (): Promise<void> => {
    await must(`dualwrite start --to ${addressOf(external)}`);
    await expect.poll(() => ctl('dualwrite set-mode target-first')).toMatch(/^0 /);
    expect(await reach(writer)).toBe(proxy.port);
  };
  await Promise.all([writing(), events().finally(() => (isOver = true))]);
  expect(await external.say('GET', 'n')).toBe(String(count));
  await expect.poll(() => ctl('dualwrite set-mode source-first')).toMatch(/^0 /);
  await must('dualwrite stop');
  await isDirect();
});
