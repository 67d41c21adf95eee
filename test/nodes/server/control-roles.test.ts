/**
 * A managed node changes its role: what a demotion saves, how writes are frozen, and that a restart harms no other
 * node.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { CacheError, realTimers, realWorld, type Files } from '../../../src/base';
import { commands } from '../../../src/commands';
import { Client } from '../../../src/net';
import { encodeCommand } from '../../../src/resp';
import * as metrics from '../../../src/parts/metrics';
import { readInfo } from '../../../src/nodes/config/failover/info-reader';
import { DataNode } from '../../../src/nodes/server/data-node';
import { serverSettings } from '../../../src/nodes/server/settings';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { fakeConfigServers } from '../../parts/views/virtual';
import { LEASE_MS, MANAGED, ManagedNode, FakeControlPlane, textOf } from './managed';
import { OwnPeer, RedisPeer, untilLinked } from './replicas';

const nodes: { stop(): Promise<void> }[] = [];
afterEach(() => Promise.all(nodes.splice(0).map((node) => node.stop())));

/** A master with its own directory and a replication backlog, as if it had a replica. */
async function beginMaster(settings: Readonly<Record<string, string>> = {}): Promise<[ManagedNode, string]> {
  const dir = makeFolder();
  const node = await ManagedNode.master({ dir, ...settings });
  nodes.push(node);
  node.node.replication.feeds.startReading();
  return [node, dir];
}

/** The end of its stream. */
function positionOf({ node }: ManagedNode): { stream: string; offset: number } {
  return { stream: node.replication.history.id, offset: node.replication.offset };
}

async function demote(node: ManagedNode, stream: string, offset: number): Promise<void> {
  node.config.follow(7000, 5, 2, stream, offset);
  await node.pass(200);
}

const sent = (...commands: string[]): string =>
  commands.map((line) => Buffer.from(encodeCommand(line.split(' '))).toString()).join('');

test('INFO MEMBER has every field of INFO that a config server reads', async () => {
  const [node] = await beginMaster({ maxmemory: '9mb', 'maxmemory-policy': 'volatile-lru' });
  await node.ask('SET k v EX 100');
  const compare = async (): Promise<void> => {
    const [short, whole] = (await Promise.all([node.ask('INFO member'), node.ask('INFO')])).map(String);
    const varying = { renewedMsAgo: expect.any(Number), clock: { wallMs: expect.any(Number), correctionMs: 0 } };
    expect(readInfo(short)).toEqual({ ...readInfo(whole), ...varying, release: '' });
    const lookups = vi.spyOn(Map.prototype, 'get');
    readInfo(whole);
    const [found] = lookups.mock.contexts as Map<string, string>[];
    // The short INFO counts the keys of a snapshot only while it makes one. The version is in the first, whole one.
    const spared = ['current_save_keys_total', 'slotcache_version'];
    const names = lookups.mock.calls.map(([name]) => String(name)).filter((name) => !spared.includes(name));
    lookups.mockRestore();
    const namesIn = (text: string): string[] => names.filter((name) => metrics.infoField(text, name) !== null);
    expect(namesIn(short)).toEqual(namesIn(whole));
    expect(names.filter((name) => found.has(name))).toEqual(namesIn(whole));
    expect(namesIn(short)).toContain('aof_last_write_status');
    expect(short.length).toBeLessThan(whole.length / 3);
  };
  await compare();
  await demote(node, '', -1);
  await compare();
});

describe('writes that a demotion discards', () => {
  test('are saved in a file, and counted', async () => {
    const [node, dir] = await beginMaster();
    await node.ask('SET kept 1');
    const { stream, offset } = positionOf(node);
    const writer = node.client();
    for (const line of ['SET lost 2', 'SELECT 3', 'SET lost 3', 'MULTI', 'INCR a', 'INCR b', 'EXEC']) writer(line);
    await node.pass(5);
    await demote(node, stream, offset);
    expect(readFileSync(join(dir, 'lost-2.aof'), 'utf8')).toBe(
      sent('SELECT 0', 'SET lost 2', 'SELECT 3', 'SET lost 3', 'MULTI', 'INCR a', 'INCR b', 'EXEC'),
    );
    expect(readdirSync(dir)).toEqual(['lost-2.aof']);
    const changes = sent('SET lost 2', 'SET lost 3', 'MULTI', 'INCR a', 'INCR b', 'EXEC').length;
    expect(await node.field('last_demotion_discarded_bytes')).toBe(String(changes));
    expect(await node.field('last_demotion_file')).toBe('lost-2.aof');
    expect(await node.field('role')).toBe('slave');
  });

  test('are marked if no client was told of them', async () => {
    const [node, dir] = await beginMaster();
    await node.ask('SET kept 1');
    const { stream, offset } = positionOf(node);
    await node.ask('INCR lost');
    vi.spyOn(node.node.replication, 'acknowledgedOffset', 'get').mockReturnValue(offset);
    await demote(node, stream, offset);
    expect(readFileSync(join(dir, 'lost-2.aof'), 'utf8')).toBe(sent('PING unacknowledged', 'SELECT 0', 'INCR lost'));
  });

  test('do not replace the file of an earlier demotion', async () => {
    const [node, dir] = await beginMaster();
    const { stream, offset } = positionOf(node);
    await node.ask('SET lost 1');
    await demote(node, stream, offset);
    node.config.serve(6, 2);
    await node.pass(200);
    const again = positionOf(node);
    await node.ask('SET lost 2');
    node.config.follow(7000, 7, 2, again.stream, again.offset);
    await node.pass(200);
    expect(readdirSync(dir).sort()).toEqual(['lost-2-2.aof', 'lost-2.aof']);
  });

  test('are none if only pings were sent: a partial sync follows', async () => {
    const [node, dir] = await beginMaster();
    await node.ask('SET kept 1');
    const { stream, offset } = positionOf(node);
    const { feeds, replicaRole: following } = node.node.replication;
    feeds.write(Buffer.from(sent('PING')), 0, sent('PING').length);
    node.node.journal.moveTo(offset + sent('PING').length);
    await demote(node, stream, offset);
    expect(readdirSync(dir)).toEqual([]);
    expect(following.streamPosition).toEqual({ id: stream, offset, database: 0 });
    expect(await node.field('last_demotion_discarded_bytes')).toBe('0');
  });

  test('are none if the new master has everything', async () => {
    const [node, dir] = await beginMaster();
    await node.ask('SET kept 1');
    const { stream, offset } = positionOf(node);
    await demote(node, stream, offset);
    expect(readdirSync(dir)).toEqual([]);
    expect(node.node.replication.replicaRole.streamPosition?.offset).toBe(offset);
  });

  test('are saved as far as possible if the backlog is too short', async () => {
    const [node, dir] = await beginMaster({ 'repl-backlog-size': '16384' });
    const { stream, offset } = positionOf(node);
    const writer = node.client();
    for (let i = 0; i < 100; i++) writer(`SET lost:${i} ${'v'.repeat(1000)}`);
    await node.pass(5);
    const written = positionOf(node).offset - offset;
    await demote(node, stream, offset);
    const file = readFileSync(join(dir, 'lost-2.aof'), 'utf8');
    expect(file.startsWith(`${sent('SELECT 0')}*3\r\n$3\r\nSET\r\n`)).toBe(true);
    expect(file.endsWith(sent(`SET lost:99 ${'v'.repeat(1000)}`))).toBe(true);
    expect(file.length).toBeGreaterThan(16_000);
    expect(await node.field('last_demotion_discarded_bytes')).toBe(String(written));
    expect(
      node.time.log.some(([, line]) =>
        line.includes(`only the last ${file.length - sent('SELECT 0').length} are saved`),
      ),
    ).toBe(true);
  });

  test('are not known if the new master has another stream', async () => {
    const [node] = await beginMaster();
    await demote(node, 'f'.repeat(40), 7);
    expect(await node.field('last_demotion_discarded_bytes')).toBe('-1');
    expect(await node.field('role')).toBe('slave');
  });

  test('are only counted if the disk is full, and the node rejoins', async () => {
    const [node, dir] = await beginMaster();
    const { stream, offset } = positionOf(node);
    await node.ask('SET lost 1');
    const { files } = node.world;
    const create: Files['create'] = () => {
      throw new CacheError('FILE_FAILED', 'no space left');
    };
    Object.assign(node.world, { files: Object.assign(Object.create(files) as Files, { create }) });
    await demote(node, stream, offset);
    expect(await node.field('role')).toBe('slave');
    expect(Number(await node.field('last_demotion_discarded_bytes'))).toBeGreaterThan(0);
    expect(node.time.log.filter(([, line]) => line.includes('cannot be saved'))).toHaveLength(1);
    expect(readdirSync(dir)).toEqual([]);
  });
});

describe('WriteFreeze', () => {
  test('pauses writes, and the offset in the reply stays the end of the stream', async () => {
    const [node] = await beginMaster();
    const writer = node.client();
    writer('SET key value');
    const held = node.client()('SLOTCACHE HOLD 1 1000');
    await node.pass(2);
    const { stream, offset } = positionOf(node);
    expect(textOf(held)).toBe(`${stream},${offset}`);
    const write = writer('SET key again');
    await node.pass(900);
    expect(textOf(write)).toBe('nothing');
    expect(positionOf(node).offset).toBe(offset);
    expect(await node.ask('SLOTCACHE RELEASE')).toBe('OK');
    await node.pass(200);
    expect(textOf(write)).toBe('OK');
  });

  test('ends by its timeout, but nothing is written without a new lease', async () => {
    const [node] = await beginMaster();
    node.config.say({ duty: 'wait', leaseMs: 0, view: 2, epoch: 2 });
    const held = node.client()('SLOTCACHE HOLD 2 100');
    const write = node.client()('SET key value');
    await node.pass(LEASE_MS - 200);
    expect(textOf(held)).toMatch(/^[0-9a-f]{40},\d+$/);
    expect(textOf(write)).toBe('nothing');
    node.config.serve(3, 2);
    await node.pass(200);
    expect(textOf(write)).toBe('OK');
  });

  test('ends when the node becomes a replica, which refuses the paused writes', async () => {
    const [node] = await beginMaster();
    node.client()('SLOTCACHE HOLD 1 60000');
    const write = node.client()('SET key value');
    await node.pass(2);
    const { stream, offset } = positionOf(node);
    await demote(node, stream, offset);
    expect(textOf(write)).toMatch(/^READONLY/);
    expect(await node.ask('SLOTCACHE HOLD 2 1000')).toBe('ERR This server is not a master.');
  });

  test.each([
    [0, ['OK', expect.stringMatching(/^UNBLOCKED/)]],
    [1, [expect.stringMatching(/closed/), expect.stringMatching(/closed/)]],
  ])('decides about the replies that a proxy awaits: the successor lacks %i bytes', async (lacking, outcomes) => {
    const [node] = await beginMaster();
    const [writer, consumer, config] = [node.client(), node.client(), node.client()];
    for (const proxy of [writer, consumer]) proxy('SLOTCACHE EPOCH 1 1');
    node.config.say({ duty: 'wait', leaseMs: 0, view: 2, epoch: 2 });
    await node.pass(200);
    const sent = [writer('SET key value'), consumer('BLPOP queue 0')];
    config('SLOTCACHE HOLD 2 5000');
    await node.pass(10);
    expect(sent.map(textOf)).toEqual(['nothing', 'nothing']);
    const { stream, offset } = positionOf(node);
    await demote(node, stream, offset - lacking);
    expect(sent.map(textOf)).toEqual(outcomes);
  });

  test('the duty wait does not end a lease, so commands under way are finished', async () => {
    const [node] = await beginMaster();
    node.config.say({ duty: 'wait', leaseMs: 0, view: 2, epoch: 2 });
    await node.pass(300);
    expect(await node.field('slotcache_duty')).toBe('wait');
    expect(await node.ask('SET key value')).toBe('OK');
  });

  test.each(['SLOTCACHE HOLD 1 0', 'SLOTCACHE HOLD x 1', 'SLOTCACHE EPOCH 1 x', 'SLOTCACHE HOLD 1 600001'])(
    '%s is refused',
    async (line) => {
      const [node] = await beginMaster();
      expect(await node.ask(line)).toMatch(/^ERR/);
    },
  );

  test('a node without config servers accepts every epoch', async () => {
    const peer = await OwnPeer.start();
    nodes.push(peer);
    expect(await peer.say('SLOTCACHE', 'EPOCH', '1', '7')).toBe('OK');
    await expect(peer.say('SLOTCACHE', 'HOLD', '1', '7')).rejects.toThrow('not managed by config servers');
    await expect(peer.say('SLOTCACHE', 'RELEASE')).rejects.toThrow('not managed by config servers');
  });
});

/** A managed node with a real clock and a port. */
class RealManaged {
  readonly log: string[] = [];

  private constructor(
    readonly node: DataNode,
    readonly port: number,
    readonly config: FakeControlPlane,
  ) {}

  static async start(settings: Readonly<Record<string, string>>): Promise<RealManaged> {
    const table = serverSettings();
    const port = freePort();
    table.assign({ ...MANAGED, port: String(port), bind: '127.0.0.1', 'repl-diskless-sync-delay': '0', ...settings });
    const log: string[] = [];
    const node = new DataNode(realWorld({ log: (_, line) => void log.push(line) }), table);
    const { connect, servers } = fakeConfigServers({ timers: realTimers });
    const managed = new RealManaged(node, port, new FakeControlPlane(servers));
    node.controlPlane!.connect = connect;
    await node.start();
    nodes.push(managed);
    return managed;
  }

  stop(): Promise<void> {
    return this.node.stop();
  }
}

describe('a master that restarts', () => {
  test('continues from its data as a replica of its successor', async () => {
    const dir = makeFolder();
    const settings = { dir, appendonly: 'yes', appendfsync: 'always' };
    const first = await RealManaged.start(settings);
    first.config.serve();
    const successor = await OwnPeer.start();
    nodes.push(successor);
    await until(() => first.node.controlPlane!.duty === 'serve');
    await successor.say('REPLICAOF', '127.0.0.1', String(first.port));
    await untilLinked(successor);
    const writer = await Client.connect({ host: '127.0.0.1', port: first.port }, realTimers);
    await writer.command('SET', 'key', 'value');
    await until(async () => (await successor.say('GET', 'key')) === 'value');
    await writer.close();
    const stream = first.node.replication.history.id;
    const { offset } = first.node.replication;
    nodes.splice(nodes.indexOf(first), 1);
    await first.stop();
    await successor.say('REPLICAOF', 'NO', 'ONE');
    await successor.say('SET', 'key', 'newer');
    const second = await RealManaged.start(settings);
    expect(second.node.controlPlane!.isPending).toBe(true);
    expect(second.node.replication.offset).toBe(offset);
    second.config.follow(successor.port, 2, 2, stream, offset);
    await until(() => second.node.replication.replicaRole.isConnected);
    await until(() => second.node.replication.offset === successor.node.replication.offset);
    expect(second.node.keyspace.database(0).size).toBe(1);
    expect(successor.node.statistics.partialSyncs).toBe(1);
    expect(second.node.controlPlane!.lastDemotion?.discardedBytes).toBe(0);
  });

  test('finds the writes that its successor lacks in its files', async () => {
    const dir = makeFolder();
    const settings = { dir, appendonly: 'yes', 'write-quorum': '0' };
    const first = await RealManaged.start(settings);
    first.config.serve();
    await until(() => first.node.controlPlane!.duty === 'serve');
    first.node.replication.feeds.startReading();
    const writer = await Client.connect({ host: '127.0.0.1', port: first.port }, realTimers);
    await writer.command('SELECT', 2);
    await writer.command('SET', 'kept', '1');
    const { id: stream } = first.node.replication.history;
    const { offset } = first.node.replication;
    await writer.command('SET', 'lost', '2');
    await writer.command('SELECT', 0);
    await writer.command('SET', 'lost', '3');
    await writer.close();
    nodes.splice(nodes.indexOf(first), 1);
    await first.stop();
    const second = await RealManaged.start(settings);
    second.config.follow(freePort(), 4, 3, stream, offset);
    await until(() => second.node.replication.isReplica);
    expect(second.node.controlPlane!.lastDemotion).toMatchObject({
      discardedBytes: sent('SET lost 2', 'SET lost 3').length,
      file: 'lost-3.aof',
    });
    expect(readFileSync(join(dir, 'lost-3.aof'), 'utf8')).toBe(
      sent('SELECT 2', 'SET lost 2', 'SELECT 0', 'SET lost 3'),
    );
  });

  test.skipIf(oracleVersion === null)('does not wipe its redis-server replica if it starts empty', async () => {
    const redis = await RedisPeer.start();
    nodes.push(redis);
    await redis.say('SET', 'key', 'value');
    const empty = await RealManaged.start({ dir: makeFolder() });
    const attempts = (): number => empty.node.statistics.failedCalls[commands.byName('PSYNC')!.id];
    await redis.say('REPLICAOF', '127.0.0.1', String(empty.port));
    await until('a second attempt', () => attempts() >= 2);
    expect(await redis.say('GET', 'key')).toBe('value');
    expect(empty.node.statistics.fullSyncs).toBe(0);
    empty.config.serve();
    await untilLinked(redis);
    expect(await redis.say('DBSIZE')).toBe(0);
  });
});

test('a member that is told to stop finishes its first append-only file, however long that takes', async () => {
  const [managed] = await beginMaster({ 'shutdown-handover-timeout': '0', 'shutdown-timeout': '1' });
  const { node } = managed;
  const { files } = node.world;
  const ended = vi.fn();
  node.on('shutdown', ended);
  const renaming = vi.spyOn(files, 'renameLater').mockImplementation(() => undefined);
  await managed.ask('CONFIG SET appendonly yes');
  await until(() => managed.pass(100).then(() => renaming.mock.calls.length > 0));
  const held = [...renaming.mock.calls];
  renaming.mockRestore();
  expect(node.gracefulShutdown.begin({})).toBe('waiting');
  await managed.pass(3000);
  expect([node.gracefulShutdown.isWaiting, ended.mock.calls.length]).toEqual([true, 0]);
  for (const call of held) files.renameLater(...call);
  await until(() => managed.pass(100).then(() => ended.mock.calls.length > 0));
});
