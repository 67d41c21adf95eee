/**
 * How a master finds what a replica can read, and what it does if the replica cannot have the data. Fake replicas play
 * the old versions here; test/peers has the real ones.
 */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { infoOf, OwnPeer, stopAll, stopLater, until } from './replicas';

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
    await until(() => pattern.test(this.received), String(pattern));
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

test('a replica of an unknown version gets the oldest form after it has left two snapshots, and then waits', async () => {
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
