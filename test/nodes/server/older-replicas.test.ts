/**
 * How a master finds what a replica can read, and what it does if the replica cannot have the data. Fake replicas play
 * the old versions here; test/compatibility/peers has the real ones.
 */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { commandFrom } from '../../../src/nodes/proxy/external/cluster/jobs';
import { REDIS_7_4 } from '../../../src/parts/replication';
import { encodeCommand } from '../../../src/resp';
import { isKnownTo } from '../../../src/nodes/server/replication/known-commands';
import { until } from '../../harness/until';
import { infoOf, OwnPeer, stopAll, stopLater } from './replicas';

let master: OwnPeer;

beforeEach(async () => {
  master = stopLater(await OwnPeer.start());
});
afterEach(stopAll);

/** Opens the client port of a replica that knows these commands; with null, of one that refuses clients. */
async function portKnowing(commands: readonly string[] | null): Promise<number> {
  const answer = (name: string): string =>
    commands === null ? '-DENIED' : commands.includes(name) ? '-ERR wrong number of arguments' : '-ERR unknown command';
  const server = createServer((socket) => {
    socket.on('error', () => undefined).on('data', (data) => socket.write(data.toString().replace(/\S+/g, answer)));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

class FakeReplica {
  received = '';
  readonly socket: Socket = connect(master.port, '127.0.0.1');

  static async begin(port: number, psync = 'PSYNC ? -1', options = ''): Promise<FakeReplica> {
    const replica = new FakeReplica();
    replica.socket.on('error', () => undefined).on('data', (data) => (replica.received += data.toString('latin1')));
    replica.socket.write(`REPLCONF listening-port ${port} capa eof capa psync2 ${options}\r\n`);
    await replica.gets(/\+OK/);
    replica.socket.write(`${psync}\r\n`);
    return replica;
  }

  async gets(pattern: RegExp): Promise<RegExpExecArray> {
    await until(String(pattern), () => pattern.test(this.received));
    return pattern.exec(this.received)!;
  }

  /** Resolves with the header of the snapshot when all of it has come. */
  async snapshot(): Promise<string> {
    return (await this.gets(/\$EOF:(\w{40})\r\n(.{9}).*\1/s))[2];
  }

  async goOnline(): Promise<void> {
    await this.snapshot();
    this.socket.write('REPLCONF ACK 0\r\n');
  }

  async leave(): Promise<void> {
    this.socket.destroy();
    await until(async () => (await infoOf(master, 'connected_slaves')) === '0');
  }
}

test.each([
  [[], 'REDIS0009', /PEXPIREAT/],
  [['LMOVE'], 'REDIS0009', /PXAT/],
  [['LMOVE', 'LMPOP'], 'REDIS0010', /PXAT/],
])('a replica that knows %j gets %s and %s', async (commands, header, expiry) => {
  const replica = await FakeReplica.begin(await portKnowing(commands));
  expect(await replica.snapshot()).toBe(header);
  await replica.goOnline();
  await master.say('SET', 'k', 'v', 'EX', '100');
  await replica.gets(expiry);
});

test('the master asks the host that has connected, not the announced one, and accepts one PSYNC', async () => {
  const replica = await FakeReplica.begin(await portKnowing([]), 'PSYNC ? -1\r\nPSYNC ? -1', 'ip-address 127.0.0.2');
  expect(await replica.snapshot()).toBe('REDIS0009');
  expect(await infoOf(master, 'connected_slaves')).toBe('1');
});

test.each([true, false])('a replica that cannot be asked counts as the oldest (it has a port: %s)', async (hasPort) => {
  const replica = await FakeReplica.begin(hasPort ? await portKnowing(null) : 0);
  expect(await replica.snapshot()).toBe('REDIS0009');
  await replica.goOnline();
  await master.say('HSET', 'h', 'f', 'v');
  await replica.gets(/HSET/);
  await master.say('HPEXPIRE', 'h', '100000', 'FIELDS', '1', 'f');
  await until(() => replica.socket.closed);
  expect(replica.received).not.toContain('EXPIRE');
});

test('a replica of an unknown version gets no functions after it has left two snapshots, and then waits', async () => {
  await master.say('FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('f', function() end)");
  const port = await portKnowing(null);
  for (const header of ['REDIS0010', 'REDIS0010', 'REDIS0009']) {
    const replica = await FakeReplica.begin(port);
    expect(await replica.snapshot()).toBe(header);
    await replica.leave();
  }
  await FakeReplica.begin(port);
  await until(() => master.log.some((line) => line.includes('has failed 3 times')));
});

test('a replica gets no partial sync with commands that it does not know', async () => {
  const newer = await FakeReplica.begin(await portKnowing(['HPEXPIREAT']));
  const [, id, offset] = await newer.gets(/FULLRESYNC (\w+) (\d+)/);
  await master.say('SET', 'k', 'v', 'EX', '100');
  const psync = `PSYNC ${id} ${Number(offset) + 1}`;
  await (await FakeReplica.begin(await portKnowing(['LMOVE']), psync)).gets(/CONTINUE/);
  expect(await (await FakeReplica.begin(await portKnowing([]), psync)).snapshot()).toBe('REDIS0009');
});

test('a replica without expiries of fields is disconnected before the first one, and waits until they are gone', async () => {
  const port = await portKnowing(['WAITAOF']);
  const first = await FakeReplica.begin(port);
  await first.goOnline();
  await master.say('HSET', 'h', 'f', 'v');
  await first.gets(/HSET/);
  await master.say('HEXPIRE', 'h', '100', 'FIELDS', '1', 'f');
  await until(() => first.socket.closed);
  expect(first.received).not.toContain('EXPIRE');
  const second = await FakeReplica.begin(port);
  await until(() => master.log.some((line) => line.includes('must wait: fields of hashes have expiries')));
  await master.say('HPERSIST', 'h', 'FIELDS', '1', 'f');
  expect(await second.snapshot()).toBe('REDIS0010');
});

test('options of Redis 8 are not relayed to an older replica', () => {
  const lines = ['XADD s MAXLEN = 5 IDMP p i 1-1 f v', 'ZUNIONSTORE d 1 z AGGREGATE COUNT', 'XADD s 1-1 IDMP v'];
  const known = lines.map((line) => isKnownTo(REDIS_7_4, commandFrom(encodeCommand(line.split(' '))).args));
  expect(known).toEqual([false, false, true]);
});

const REDIS_8_8 = ['LMOVE', 'XNACK'];

test.each([
  [[...REDIS_8_8, 'JSON.SET', 'JSON.NUMPOWBY'], '', 'JSON.MERGE k $ 1', 'JSON.MERGE'],
  [['HGETDEL', 'JSON.SET', 'JSON.NUMPOWBY'], '', 'JSON.MERGE k $ 1', 'RESTORE'],
  [['HGETDEL', 'JSON.SET'], 'version 9.1.0', 'JSON.MERGE k $ 1', 'RESTORE'],
  [['WAITAOF', 'BF.LOADCHUNK'], '', 'BF.MADD k a', 'BF.MADD'],
])('a replica that knows %j %s gets %s as %s', async (commands, options, line, name) => {
  const replica = await FakeReplica.begin(await portKnowing(commands), undefined, options);
  await replica.goOnline();
  await master.say(...line.split(' '));
  await replica.gets(new RegExp(name));
});

test.each(['DEL k', 'SET k v', 'FLUSHALL'])('a replica without a module gets no snapshot before %s', async (line) => {
  await master.say('BF.ADD', 'first', 'item');
  await master.say('RENAME', 'first', 'k');
  await master.say('EXPIRE', 'k', '1000');
  const replica = await FakeReplica.begin(await portKnowing([...REDIS_8_8, 'JSON.SET', 'BF.ADD']));
  await until(() => master.log.some((each) => each.includes('must wait: there are keys of the type MBbloom--')));
  expect(replica.received).not.toContain('FULLRESYNC');
  await master.say(...line.split(' '));
  await replica.snapshot();
});

test('a replica that gives no answer is sent only the modules that were in its snapshot', async () => {
  await master.say('BF.ADD', 'k', 'first');
  const replica = await FakeReplica.begin(await portKnowing(null));
  await replica.goOnline();
  await master.say('BF.ADD', 'k', 'second');
  await replica.gets(/second/);
  await master.say('JSON.SET', 'document', '$', '1');
  await until(() => replica.socket.closed);
  expect(replica.received).not.toContain('document');
});
