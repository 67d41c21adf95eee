/**
 * What every value type must pass. A new type needs one line in ADD_ELEMENT.
 *
 * The toy type in ledger/ is added to the three lists here, and src/ knows nothing else of it. So it fails if any other
 * file would need an edit for a new type.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { snapshotOf, loadRdb } from '../../src/operations';
import { Analyzer } from '../../src/platform/analysis';
import { Bytes, CacheError, Random, replaceFileLater } from '../../src/base';
import { Payloads } from '../../src/nodes/mirror/payloads';
import { kindOf } from '../../src/nodes/mirror/pieces/kinds';
import { startCluster, startServer, type TestCluster } from '../../src/public/testing';
import { slotOf } from '../../src/slots';
import { Digests, SnapshotWalk, TransferFormat, type Keyspace } from '../../src/storage';
import { crc64 } from '../../src/storage/rdb/crc64';
import { VALUE_TYPES, type TypeName } from '../../src/values';
import { connectTo } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { startBareMirror } from '../nodes/mirror/bare-mirror';
import { startPeers } from '../nodes/proxy/over-tcp';
import { replayed } from '../nodes/server/journaled';
import { endAll, StoredNode } from '../nodes/server/persistence/stored-node';
import { emptyKeyspace, loadFed } from '../storage/rdb/rdb-files';
import { load, Walked } from '../storage/snapshot/walked';
import { rounds } from '../rounds';

vi.mock('../../src/values/types', async (original) => {
  const { VALUE_TYPES } = await original<typeof import('../../src/values/types')>();
  const { ledgerType, registration } = await import('./ledger');
  registration.tag = VALUE_TYPES.length;
  return { VALUE_TYPES: [...VALUE_TYPES, ledgerType] };
});
vi.mock('../../src/values/commands', async (original) => {
  const { VALUE_FAMILIES } = await original<typeof import('../../src/values/commands')>();
  return { VALUE_FAMILIES: [...VALUE_FAMILIES, (await import('./ledger/commands')).ledger] };
});
vi.mock('../../src/values/handlers', async (original) => {
  const { VALUE_HANDLERS } = await original<typeof import('../../src/values/handlers')>();
  return { VALUE_HANDLERS: { ...VALUE_HANDLERS, toyledger: (await import('./ledger/handlers')).ledgerHandlers } };
});

/** The command that adds element number i to a key. */
const ADD_ELEMENT: Record<TypeName | 'toyledger', (key: string, i: number) => string> = {
  string: (key, i) => `APPEND ${key} text${i}`,
  list: (key, i) => `RPUSH ${key} element-of-a-list-${i}`,
  set: (key, i) => `SADD ${key} member${i}`,
  zset: (key, i) => `ZADD ${key} ${i / 4} member${i}`,
  hash: (key, i) => `HSET ${key} field${i} value${i}`,
  stream: (key, i) => `XADD ${key} ${i + 1}-1 field value${i}`,
  'MBbloom--': (key, i) => `BF.INSERT ${key} CAPACITY 100 EXPANSION 200 ERROR 0.001 ITEMS item${i}`,
  'ReJSON-RL': (key, i) => `JSON.MERGE ${key} $ {"member${i}":[${i}.5,"text-in-a-document"]}`,
  toyledger: (key, i) => `LEDGER.ADD ${key} ${i}`,
};

/** The ACL category of a type, where that is not its name. */
const CATEGORIES: Record<string, string> = {
  zset: 'sortedset',
  'MBbloom--': 'bloom',
  'ReJSON-RL': 'json',
  toyledger: 'write',
};

/** A large value has a root and is written in parts. */
const SIZES = { small: 3, large: 600 };
const KEYS = ['small', 'large'] as const;
const EXPIRY_MS = 4_000_000_000_000;

const digestOf = (keyspace: Keyspace): string => new Digests(keyspace).ofAll();
const numberOf = (reply: string): number => Number(reply.slice(1));
const withEmptyCrc = (rdb: Buffer): Buffer => Buffer.concat([rdb, Buffer.alloc(8)]);

/** Gives the changed body of a payload a valid footer again. */
function resealed(body: Buffer, payload: Buffer): string {
  const bytes = Buffer.concat([body, payload.subarray(-10, -8)]);
  const crc = new Uint32Array(2);
  crc64(bytes, 0, bytes.length, crc);
  return Buffer.concat([bytes, Buffer.from(crc.buffer)]).toString('latin1');
}

function linesOf(name: keyof typeof ADD_ELEMENT, prefix = ''): string[] {
  return KEYS.flatMap((key) => [
    ...Array.from({ length: SIZES[key] }, (_, i) => ADD_ELEMENT[name](prefix + key, i)),
    `PEXPIREAT ${prefix}${key} ${EXPIRY_MS}`,
  ]);
}

test('the types under test are those of the list, and the toy', () => {
  expect(VALUE_TYPES.map(({ name }) => name)).toEqual(Object.keys(ADD_ELEMENT));
});

describe.each(VALUE_TYPES)('$name', ({ name, events, parts, tag }) => {
  // The quick run has the most expensive cases only for the newest type and for the toy.
  const isInDepth = rounds(tag >= VALUE_TYPES.length - 2, true);
  const add = ADD_ELEMENT[name];
  let node: Walked;
  let digest: string;
  const say = (line: string): string => node.speak(line.split(' '));
  const valueDigest = (key: string): string => say(`DEBUG DIGEST-VALUE ${key}`);
  const dump = (key: string): Buffer =>
    Buffer.from(
      say(`DUMP ${key}`)
        .replace(/^.*\r\n/, '')
        .slice(0, -2),
      'latin1',
    );

  beforeEach(() => {
    node = new Walked();
    node.say(...linesOf(name));
    digest = digestOf(node.keyspace);
  });

  afterEach(async () => {
    await endAll();
    node.expectNothingLeft();
  });

  test('has its name in TYPE and SCAN, and refuses the commands of other types', () => {
    for (const key of KEYS) {
      expect(say(`TYPE ${key}`)).toBe(`+${name}\r\n`);
      expect(say(`OBJECT ENCODING ${key}`)).toMatch(/^\$\d+\r\n[a-z]+\r\n$/);
      for (const other of VALUE_TYPES) {
        expect(
          say(`SCAN 0 COUNT 10000 TYPE ${key === 'small' ? other.name : other.name.toUpperCase()}`).includes(key),
        ).toBe(other.name === name);
        const refusal = other.name === 'ReJSON-RL' ? /^-Existing key has wrong/ : /^-WRONGTYPE/;
        if (other.name !== name) expect(say(ADD_ELEMENT[other.name](key, 0))).toMatch(refusal);
      }
    }
  });

  test('survives DUMP and RESTORE, and a payload that is cut short changes nothing', () => {
    for (const key of KEYS) {
      const payload = dump(key);
      const restore = (bytes: string): string => node.speak(['RESTORE', 'copy', '1000', bytes, 'REPLACE']);
      expect(restore(resealed(payload.subarray(0, -10), payload))).toBe('+OK\r\n');
      for (let end = payload.length - 11; end > 0; end = Math.floor(end * 0.7)) {
        expect(restore(resealed(payload.subarray(0, end), payload))).toMatch(/^-ERR Bad data/);
      }
      expect(valueDigest('copy')).toBe(valueDigest(key));
    }
  });

  test('has copies that are equal until they change, for the digest and for the mirror', () => {
    const payloads = new Payloads(new Random(1));
    for (const key of KEYS) {
      node.say(`COPY ${key} draft`, 'RENAME draft copy', 'CONFIG SET rdb-version 9');
      const olderPayload = dump('copy');
      node.say('CONFIG SET rdb-version 10');
      expect(valueDigest('copy')).toBe(valueDigest(key));
      expect(payloads.areEqual(olderPayload, dump(key))).toBe(true);
      node.say(add('copy', SIZES.large));
      expect(valueDigest('copy')).not.toBe(valueDigest(key));
      expect(payloads.areEqual(dump('copy'), dump(key))).toBe(false);
    }
    node.say('DEL copy');
    expect(digestOf(node.keyspace)).toBe(digest);
  });

  test('is read from an RDB that arrives byte by byte', () => {
    node.beginRdb();
    const file = withEmptyCrc(node.finish());
    const keyspace = emptyKeyspace();
    loadFed(keyspace, file, Array(file.length).fill(1));
    expect(digestOf(keyspace)).toBe(digest);
  });

  test.each(['an RDB', 'commands', 'a transfer'])('is written to %s as it was, while it changes', (kind) => {
    if (kind === 'an RDB') node.beginRdb();
    else if (kind === 'commands') node.beginCommands();
    else node.walk = new SnapshotWalk(node.keyspace, new TransferFormat(node.keyspace));
    node.say(add('large', SIZES.large), add('small', SIZES.large));
    const root = node.keyspace.records.root(node.keyspace.database(0).peek(Bytes.of('large')));
    expect(node.walk!.frozenOf(root) !== undefined).toBe(parts !== null && root !== 0);
    for (let i = 1; !node.slice(1); i++) {
      node.say(i === 5 ? 'DEL large' : add('large', SIZES.large + i));
      node.keyspace.reclaim(() => false);
    }
    expect(digestOf(kind === 'an RDB' ? load(node.finish()) : replayed(node.finish(), 0).node.keyspace)).toBe(digest);
  });

  const restarts = [
    ['SAVE', { 'rdb-version': '9' }],
    ['SAVE', { 'rdb-version': '11' }],
    ['PING', { appendonly: 'yes' }],
    ['BGREWRITEAOF', { appendonly: 'yes', 'aof-use-rdb-preamble': 'yes' }],
    ['BGREWRITEAOF', { appendonly: 'yes', 'aof-use-rdb-preamble': 'no' }],
  ] as const;

  test.each(isInDepth ? restarts : [restarts[tag % restarts.length]])(
    'is there after %s and a restart, with %j',
    async (command, more) => {
      const settings = { dir: makeFolder(), ...more };
      const first = await StoredNode.start(settings);
      await Promise.all(linesOf(name).map((line) => first.say(line)));
      await first.say(command);
      await first.reaches('aof_rewrite_in_progress', '0');
      await first.stop();
      expect(await (await StoredNode.start(settings)).say('DEBUG DIGEST')).toBe(digest);
    },
  );

  test.each(isInDepth ? [300] : [])('is moved by compaction, in %i copies', (length) => {
    const { arena, compactor } = node.keyspace;
    const copies = Array.from({ length }, (_, i) => i);
    for (const i of copies) node.say(`SETRANGE filler${i} 100000 x`, `COPY ${i % 10 ? 'small' : 'large'} copy${i}`);
    for (const i of copies) node.say(`DEL filler${i}`);
    const before = digestOf(node.keyspace);
    const { wastedBytes } = arena;
    for (let second = 0; second < 10; second++) {
      compactor.check();
      compactor.run(() => false);
    }
    expect(arena.wastedBytes).toBeLessThan(wastedBytes / 2);
    expect(digestOf(node.keyspace)).toBe(before);
  });

  test('has about the same size in the arena, in MEMORY USAGE and in an analysis', () => {
    const usage = numberOf(say('MEMORY USAGE small')) + numberOf(say('MEMORY USAGE large SAMPLES 0'));
    node.beginRdb();
    const analyzer = new Analyzer({ nowMs: 0, model: 'slotcache' });
    for (const byte of withEmptyCrc(node.finish())) analyzer.feed(Uint8Array.of(byte));
    const { prefixes, totals } = analyzer.finish();
    expect(prefixes.types).toEqual({ [name]: 2 });
    expect(Math.abs(totals.bytes / usage - 1)).toBeLessThan(0.2);
    expect(Math.abs(usage / node.keyspace.arena.usedBytes - 1)).toBeLessThan(0.4);
  });

  test('is changed by a script, and the journal repeats that', () => {
    node.speak(['EVAL', 'return redis.call(unpack(ARGV))', '1', 'small', ...add('small', SIZES.small).split(' ')]);
    expect(digestOf(node.keyspace)).not.toBe(digest);
    expect(digestOf(replayed(node.subject.taken(), 0).node.keyspace)).toBe(digestOf(node.keyspace));
  });

  test('needs its ACL category, and the right to the key', () => {
    const client = node.subject.client();
    const adds = (key: string): string => client.say(...add(key, SIZES.large).split(' '));
    node.say(`ACL SETUSER clerk on nopass ~small +@${CATEGORIES[name] ?? name}`);
    client.say('AUTH', 'clerk', 'any');
    expect(adds('small')).not.toMatch(/^-/);
    expect(adds('large')).toMatch(/^-NOPERM/);
    node.say(`ACL SETUSER clerk +@all -@${CATEGORIES[name] ?? name}`);
    expect(adds('small')).toMatch(/^-NOPERM/);
  });

  test('tells its changes to clients that track or watch it', () => {
    for (const key of KEYS) {
      const client = node.subject.client();
      for (const line of ['HELLO 3', 'CLIENT TRACKING ON', `TYPE ${key}`, `WATCH ${key}`])
        client.say(...line.split(' '));
      node.say(add(key, SIZES.large));
      expect(client.say('MULTI')).toContain(`invalidate\r\n*1\r\n$5\r\n${key}`);
      expect(client.say('EXEC')).toBe('_\r\n');
    }
  });

  test.each(['COPY large small REPLACE', `SET large ${'x'.repeat(99)}`])(
    'stays whole if there is no memory for %s',
    (line) => {
      const allocate = vi.spyOn(node.keyspace.arena, 'allocate').mockImplementation(() => {
        throw new CacheError('OUT_OF_MEMORY', 'none is left');
      });
      expect(say(line)).toMatch(/^-OOM/);
      allocate.mockRestore();
      expect(digestOf(node.keyspace)).toBe(digest);
    },
  );

  test('does not grow in a full cache, and is evicted', () => {
    node.say('CONFIG SET maxmemory-policy noeviction maxmemory 1');
    expect(say(add('large', SIZES.large))).toMatch(/^-OOM/);
    node.say('CONFIG SET maxmemory-policy allkeys-lru', add('other', 0));
    expect(say('EXISTS small large')).toBe(':0\r\n');
  });

  test('publishes its events under its letter', () => {
    const subscriber = node.subject.client();
    subscriber.say('SUBSCRIBE', '__keyspace@0__:small');
    node.say(`CONFIG SET notify-keyspace-events K${events.letter}`, add('small', SIZES.small));
    expect(events.names).toContain(/:small\r\n.*\r\n(.*)/.exec(subscriber.say('PING'))?.[1]);
  });
});

describe('in a cluster', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    const serverSettings = { 'enable-debug-command': 'yes' };
    cluster = await startCluster({ configs: 1, serverSettings, settings: { 'down-after-ms': 30_000 } });
  });
  afterAll(() => cluster.stop());

  test('all types pass the proxy, move with their slots, and reach the replica', async () => {
    const lines = VALUE_TYPES.flatMap(({ name }) => linesOf(name, `{tag}${name}:`));
    const alone = new Walked();
    alone.say(...lines);
    const client = await connectTo(cluster.port);
    onTestFinished(() => client.close());
    await Promise.all(lines.map((line) => client.command(...line.split(' '))));
    const target = 3 - cluster.groupOf('tag');
    await cluster.control('SLOTS', 'MOVE', slotOf('tag'), target);
    for (const server of [cluster.node(target), cluster.node(`${target} replica`)]) {
      const direct = await connectTo(server.port);
      onTestFinished(() => direct.close());
      await expect.poll(() => direct.command('DEBUG', 'DIGEST'), { timeout: 30_000 }).toBe(digestOf(alone.keyspace));
    }
  });
});

test('all types are imported, and restored from a backup', async () => {
  const [source, restored] = await startPeers(2);
  const lines = VALUE_TYPES.flatMap(({ name }) => (kindOf(name) === null ? [] : linesOf(name, `${name}:`)));
  await Promise.all(lines.map((line) => source.say(...line.split(' '))));
  const { follows, own } = await startBareMirror({ port: source.port });
  const { world } = source.node;
  const { signal } = new AbortController();
  const path = join(source.directory, 'backup.rdb');
  const snapshot = snapshotOf(world, { host: '127.0.0.1', port: source.port, password: '' }, signal);
  const { sha256 } = await replaceFileLater(world.files, path, snapshot);
  const client = await connectTo(restored.port);
  onTestFinished(() => client.close());
  await loadRdb(world, { path, sha256 }, client, signal, () => {});
  await follows();
  for (const { node } of [own, restored]) expect(digestOf(node.keyspace)).toBe(digestOf(source.node.keyspace));
});

describe('a type that is a module', () => {
  test.each(['LEDGER.ADD', 'RESTORE'])('disconnects a replica that lacks it before %s, and says why', async (name) => {
    const log: string[] = [];
    await using master = await startServer({ log: (_level, message) => void log.push(message) });
    master.command('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
    const source = new Walked();
    source.say('LEDGER.ADD key 1');
    const payload = Buffer.from(
      source
        .speak(['DUMP', 'key'])
        .replace(/^.*\r\n/, '')
        .slice(0, -2),
      'latin1',
    );
    let received = '';
    const replica = connect(master.port, '127.0.0.1').on('data', (data) => (received += data.toString('latin1')));
    const closed = once(replica, 'close');
    replica.write('REPLCONF capa eof capa psync2 version 9.0.0\r\n');
    await once(replica, 'data');
    replica.write('PSYNC ? -1\r\n');
    await expect.poll(() => received, { timeout: 30_000 }).toMatch(/\$EOF:(\w{40}).*\1/s);
    replica.write('REPLCONF ACK 0\r\n');
    master.command('SET', 'known', 1);
    await expect.poll(() => received, { timeout: 30_000 }).toContain('known');
    master.command(name, 'key', ...(name === 'RESTORE' ? [0, payload] : [1]));
    await closed;
    expect(received).not.toContain(name);
    expect(log.join()).toContain(`Valkey 9 cannot apply a command "${name}"`);
  });

  test.each([
    ['name', 2, /of a module's type, 'to\w+', which this server does not have/],
    ['version', 7, /the version of its module is too new/],
  ])('is refused with another %s in its id', (_what, at, reason) => {
    const node = new Walked();
    node.say('LEDGER.ADD key 1');
    node.beginRdb();
    const file = node.finish();
    file[file.indexOf('key') + 'key'.length + 1 + at]++;
    expect(() => load(file)).toThrow(reason);
  });
});
