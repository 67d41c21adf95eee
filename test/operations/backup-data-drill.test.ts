/**
 * The data path of backups: from one server into a file, and from there through a proxy into three groups.
 */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CacheError, realTimers, realWorld, replaceFileLater, type World } from '../../src/base';
import { logIn, snapshotOf, type NodeLogin, loadRdb } from '../../src/operations';
import { connectTo } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { until } from '../harness/until';
import { startPeers, startProxy, type Settings } from '../nodes/proxy/over-tcp';
import { follow, type OwnPeer } from '../nodes/server/replicas';

const world = realWorld();
const never = new AbortController().signal;
const LIBRARY = "#!lua name=greetings\nredis.register_function('hello', function() return 'hello' end)";
const sha256Of = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');
const at = (port: number, password = '') => ({ host: '127.0.0.1', port, password });

function fetchRdb(from: World, source: NodeLogin, path: string, signal: AbortSignal) {
  return replaceFileLater(from.files, path, snapshotOf(from, source, signal), signal);
}

function newPath(): string {
  const folder = makeFolder();
  return join(folder, 'group-1.rdb');
}

async function say(peer: OwnPeer, ...lines: string[]): Promise<void> {
  await Promise.all(lines.map((line) => peer.say(...line.split(' '))));
}

async function backUp(peer: OwnPeer): Promise<{ path: string; sha256: string }> {
  const path = newPath();
  return { path, ...(await fetchRdb(world, at(peer.port), path, new AbortController().signal)) };
}

async function backupOf(...lines: string[]): Promise<{ path: string; sha256: string }> {
  const [source] = await startPeers(1);
  await say(source, ...lines);
  return backUp(source);
}

const binaryClient = (port: number) => logIn(realTimers, at(port), { protocol: 2, binary: true, limitMs: 10_000 });

async function newCluster(ofProxy: Settings = {}, ofServers: Settings = {}) {
  const groups = await startPeers(3, ofServers);
  const target = await binaryClient((await startProxy(groups, ofProxy)).port);
  onTestFinished(() => target.close());
  return { groups, target };
}

/** For each key of the databases 0 and 5: the digest of its value, and its expiry. */
async function contentsOf(peers: readonly OwnPeer[]): Promise<Record<string, unknown>> {
  const contents: Record<string, unknown> = {};
  for (const { port } of peers) {
    const client = await connectTo(port);
    for (const database of [0, 5]) {
      await client.command('SELECT', database);
      const describe = async (key: Buffer): Promise<void> => {
        const replies = await client.pipeline([
          ['DEBUG', 'DIGEST-VALUE', key],
          ['PEXPIRETIME', key],
        ]);
        contents[`${database} ${key.toString('latin1')}`] = JSON.stringify(replies);
        expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
      };
      await Promise.all(((await client.command('KEYS', '*')) as Buffer[]).map(describe));
    }
    await client.close();
  }
  return contents;
}

test('all types go from a replica into three groups, also a second time', async () => {
  const [master, replica] = await startPeers(2);
  const many = (count: number, word: (i: number) => string) =>
    Array.from({ length: count }, (_, i) => word(i)).join(' ');
  for (const size of [3, 600]) {
    await say(
      master,
      `RPUSH list${size} ${many(size, (i) => `element${i}`)}`,
      `SADD set${size} ${many(size, (i) => `member${i}`)}`,
      `SADD numbers${size} ${many(size, String)}`,
      `ZADD sorted${size} ${many(size, (i) => `${i / 3} member${i}`)}`,
      `HSET hash${size} ${many(size, (i) => `field${i} ${i}`)}`,
      `HPEXPIREAT hash${size} 9000000000000 FIELDS 1 field1`,
    );
  }
  await say(
    master,
    'XADD stream 1-1 a b',
    'XGROUP CREATE stream readers 0',
    'XREADGROUP GROUP readers one STREAMS stream >',
  );
  await say(master, 'PFADD sketch a b c', 'SET number 12', 'EXPIRE list3 1000', 'SET lasting x PXAT 9000000000001');
  await say(master, `MSET ${many(1000, (i) => `key:${i} ${'v'.repeat(i % 9)}${randomBytes(50).toString('hex')}`)}`);
  await master.say(
    'MSET',
    Buffer.from([0, 255, 13, 10, 128]),
    Buffer.from([254, 0]),
    '',
    '',
    'large',
    randomBytes(3e6),
  );
  await master.say('FUNCTION', 'LOAD', LIBRARY);
  await say(master, 'SELECT 5', 'SET number 5', 'SELECT 0');
  await follow(replica, master);

  const file = await backUp(replica);
  expect(file).toMatchObject({ bytes: readFileSync(file.path).length, sha256: sha256Of(readFileSync(file.path)) });
  const expected = await contentsOf([master]);
  const { groups, target } = await newCluster();
  for (let round = 0; round < 2; round++) {
    const shares: number[] = [];
    expect(await loadRdb(world, file, target, never, (share) => shares.push(share))).toEqual({
      keys: 1018,
      kept: 0,
      failure: '',
    });
    expect(shares).toEqual([...shares].sort((a, b) => a - b));
    expect(shares.at(-1)).toBe(1);
  }
  expect(await contentsOf(groups)).toEqual(expected);
  expect(await target.command('HPEXPIRETIME', 'hash600', 'FIELDS', 2, 'field1', 'field2')).toEqual([9e12, -1]);
  const pending = ['XPENDING', 'stream', 'readers'];
  expect(String(await target.command(...pending))).toBe(String(await master.say(...pending)));
  for (const group of groups) expect(String(await group.say('FCALL', 'hello', '0'))).toBe('hello');
});

test('large values go in parts, and a load that was interrupted within one can be repeated', async () => {
  const [source] = await startPeers(1, { 'stream-node-max-entries': '2' });
  const words = (length: number, width = 1) => Array.from({ length }, (_, i) => String(i).padEnd(width, '.'));
  await source.say('RPUSH', 'list', ...words(3000, 1000));
  await source.say('SADD', 'set', ...words(9000));
  await source.say('HSET', 'hash', ...words(18_000));
  await source.say('ZADD', 'sorted', ...words(18_000));
  await say(source, ...words(600).map((i) => `XADD stream 1-${i} a ${'b'.repeat(2000)}`), 'EXPIRE list 1000');
  await say(source, 'XGROUP CREATE stream readers 0', 'XREADGROUP GROUP readers one COUNT 3 STREAMS stream >');
  // Only a RESTORE keeps an entry pending that was deleted.
  await say(source, 'XDEL stream 1-0');
  const file = await backUp(source);
  const { groups, target } = await newCluster();
  const control = new AbortController();
  const send = target.pipeline.bind(target);
  const { calls } = vi.spyOn(target, 'pipeline').mockImplementation((commands) => {
    if (sent().includes('RPUSH')) control.abort(new Error('cancelled'));
    return send(commands);
  }).mock;
  const sent = (): string[] => calls.flatMap(([commands]) => commands.map(([name]) => String(name)));

  await expect(loadRdb(world, file, target, control.signal, () => {})).rejects.toThrow('cancelled');
  expect(await target.command('EXISTS', 'list')).toBe(0);
  const [hidden] = (await target.command('KEYS', 'slotcache:restoring:*')) as Buffer[];
  expect(await target.command('TTL', hidden)).toBeGreaterThan(0);
  await target.command('DEL', hidden);

  expect(await loadRdb(world, file, target, never, () => {})).toEqual({ keys: 5, kept: 0, failure: '' });
  expect(sent()).toEqual(expect.arrayContaining(['SADD', 'HMSET', 'ZADD', 'XADD']));
  expect(await contentsOf(groups)).toEqual(await contentsOf([source]));
  const pending = ['XPENDING', 'stream', 'readers'];
  expect(String(await target.command(...pending))).toBe(String(await source.say(...pending)));
});

test.each(['an unknown outcome', 'a lost connection', 'a part that runs twice', 'an eviction'])(
  'after %s, a large list is sent again',
  async (fault) => {
    const [source] = await startPeers(1);
    await say(source, 'SET a 0', 'SELECT 5', 'SET a 5');
    await source.say('RPUSH', 'list', ...Array.from({ length: 3000 }, (_, i) => String(i).padEnd(1000, '.')));
    const file = await backUp(source);
    const groups = await startPeers(2);
    const { port } = await startProxy(groups);
    let batches = 0;
    const connect = async () => {
      const client = await binaryClient(port);
      const send = client.pipeline.bind(client);
      client.pipeline = async (commands) => {
        const replies = await send(commands);
        if (String(commands[0]?.[0]) !== 'RPUSH' || ++batches !== 3) return replies;
        if (fault === 'an unknown outcome') replies[0] = new CacheError('REPLY', 'UNKNOWNOUTCOME the server was lost');
        else if (fault === 'a lost connection') await client.close();
        else await send(fault === 'an eviction' ? [['DEL', commands[0][1]]] : commands);
        return replies;
      };
      return client;
    };
    expect(await loadRdb(world, file, connect, never, () => {})).toEqual({ keys: 3, kept: 0, failure: '' });
    expect(batches).toBeGreaterThan(3);
    expect(await contentsOf(groups)).toEqual(await contentsOf([source]));
  },
);

test('a cache that is smaller than a list does not keep a part of it', async () => {
  const [source] = await startPeers(1);
  await source.say('RPUSH', 'list', ...Array.from({ length: 5000 }, (_, i) => String(i).padEnd(1000, '.')));
  const { target } = await newCluster({}, { maxmemory: '2mb', 'maxmemory-policy': 'allkeys-lru' });
  const { failure } = await loadRdb(world, await backUp(source), target, never, () => {});
  expect(await target.command('DBSIZE')).toBe(0);
  expect(failure).toContain('refused the key "list"');
});

test('a value of few but long elements goes in parts too, as do its neighbours', async () => {
  const [source] = await startPeers(1);
  const long = 'x'.repeat(100);
  await say(
    source,
    `ZADD sorted -0 ${long} 1 b`,
    'SADD numbers 1 2 3',
    'JSON.SET json $ {"a":[1,2]}',
    'BF.ADD filter a',
  );
  await say(source, `HSET fields a ${long} b 2`, 'HPEXPIREAT fields 9000000000000 FIELDS 1 a', 'SELECT 5');
  for (let i = 0; i < 20; i++) await source.say('HSET', 'hash', String(i), randomBytes(500_000));
  const { groups, target } = await newCluster({}, { 'proto-max-bulk-len': '1mb' });
  await loadRdb(world, await backUp(source), target, never, () => {});
  expect(await contentsOf(groups)).toEqual(await contentsOf([source]));
});

test('keys and fields that have expired since the backup stay away', async () => {
  const endMs = Date.now() + 400;
  const file = await backupOf(
    `SET gone x PXAT ${endMs}`,
    'HSET half a 1 b 2',
    'HSET whole a 1',
    ...['half', 'whole'].map((key) => `HPEXPIREAT ${key} ${endMs} FIELDS 1 a`),
  );
  const { target } = await newCluster();
  await target.command('HSET', 'whole', 'new', 1);
  await until(() => Date.now() > endMs);
  await loadRdb(world, file, target, never, () => {});
  expect(
    String(
      await target.pipeline([
        ['EXISTS', 'gone'],
        ['HKEYS', 'whole'],
        ['HKEYS', 'half'],
      ]),
    ),
  ).toBe('0,new,b');
});

test('keys of unknown types are skipped on request', async () => {
  const bytes = Buffer.from(`REDIS0014\x1c\x01a\x01\x00\x00\x03\x01x\x00\x01s\x01v\xff${'\0'.repeat(8)}`, 'latin1');
  const file = { path: newPath(), sha256: sha256Of(bytes) };
  writeFileSync(file.path, bytes);
  const { target } = await newCluster();
  await expect(loadRdb(world, file, target, never, () => {})).rejects.toThrow('skip-unknown-keys');
  expect(await loadRdb(world, { ...file, skipsUnknownKeys: true }, target, never, () => {})).toEqual({
    keys: 1,
    kept: 0,
    failure: '',
  });
});

test('a damaged file is refused before anything is sent', async () => {
  const { path, sha256 } = await backupOf('SET a 1');
  const { target } = await newCluster();
  const cut = readFileSync(path).subarray(0, -3);
  writeFileSync(path, cut);
  await expect(loadRdb(world, { path, sha256 }, target, never, () => {})).rejects.toThrow('SHA-256 differs');
  const withRightSum = loadRdb(world, { path, sha256: sha256Of(cut) }, target, never, () => {});
  await expect(withRightSum).rejects.toMatchObject({ code: 'BAD_RDB' });
  expect(await target.command('DBSIZE')).toBe(0);
});

test('what the cluster refuses is an error, and so is an abort', async () => {
  const file = await backupOf('SET a 0', 'SELECT 5', 'SET a 5');
  const narrow = await newCluster({ databases: '2' });
  await expect(loadRdb(world, file, narrow.target, never, () => {})).rejects.toThrow('refused database 5');
  expect(String(await narrow.target.command('GET', 'a'))).toBe('0');

  const full = await newCluster({}, { maxmemory: '1' });
  expect((await loadRdb(world, file, full.target, never, () => {})).failure).toMatch(/^2 keys .*the key "a": OOM/);

  const control = new AbortController();
  const loading = loadRdb(world, file, full.target, control.signal, () => control.abort(new Error('cancelled')));
  await expect(loading).rejects.toThrow('cancelled');
});

test('a snapshot also comes from a file of the server, with a password', async () => {
  const [source] = await startPeers(1, { 'repl-diskless-sync': 'no' });
  await say(source, 'SET a 1', 'CONFIG SET requirepass secret');
  const path = newPath();
  await expect(fetchRdb(world, at(source.port, 'wrong'), path, never)).rejects.toThrow('refused AUTH: WRONGPASS');
  const { sha256 } = await fetchRdb(world, at(source.port, 'secret'), path, never);
  expect(await loadRdb(world, { path, sha256 }, (await newCluster()).target, never, () => {})).toEqual({
    keys: 1,
    kept: 0,
    failure: '',
  });
});

test.each<[string, RegExp, (socket: Socket, control: AbortController) => void]>([
  ['is cut', /before the end/, (socket) => socket.end('\n\n$100\r\nREDIS')],
  ['lacks its end mark', /before the end/, (socket) => socket.end(`$EOF:${'m'.repeat(40)}\r\n${'x'.repeat(100)}`)],
  ['stalls', /did not answer in time/, (socket) => socket.write('$100\r\nREDIS')],
  ['is refused', /refused SYNC: NOMASTERLINK/, (socket) => socket.write('-NOMASTERLINK\r\n')],
  ['is no snapshot', /did not announce/, (socket) => socket.write('+OK\r\n')],
  ['is aborted', /cancelled/, (_, control) => control.abort(new Error('cancelled'))],
])('a transfer that %s leaves no file', async (name, message, answer) => {
  const control = new AbortController();
  const server = createServer((socket) => {
    socket.on('error', () => {});
    socket.on('data', (bytes) => (bytes.includes('SYNC') ? answer(socket, control) : socket.write('+OK\r\n')));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const hasty = realWorld({ timers: { ...realTimers, after: (_, task) => realTimers.after(100, task) } });
  const [source, path] = [at((server.address() as AddressInfo).port), newPath()];
  await expect(fetchRdb(name === 'stalls' ? hasty : world, source, path, control.signal)).rejects.toThrow(message);
  expect(readdirSync(dirname(path))).toEqual([]);
});
