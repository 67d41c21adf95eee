/**
 * Clients of a proxy whose primary side is a real Redis Cluster, or a Redis behind Sentinel. The tests give the proxy its
 * views themselves, so there is no mirror. Those of the cluster share it, and the last ones kill its nodes.
 */
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { clusterSlotOf, NO_ACCESS, sealAccess } from '../../../../src/parts/external';
import type { DualWrite } from '../../../../src/slots';
import { reachableReport } from '../../../../src/parts/views';
import { connectTo } from '../../../harness/daemon';
import { until } from '../../../harness/until';
import { RedisCluster, startRedis, startSentinels } from '../../../parts/external/servers';
import { oracleVersion } from '../../../compatibility/oracle/oracle-stage';
import { infoOf, stopAll, type Peer } from '../../server/replicas';
import { startPeers, startProxy, viewOver } from '../over-tcp';

const password = 'a-long-secret';
const PUSH = "return redis.call('RPUSH', KEYS[1], ARGV[1])";
const slotOf = (key: string) => clusterSlotOf(Buffer.from(key));
const names = (prefix: string, length: number) => Array.from({ length }, (_, i) => `${prefix}${i}`);
const poll = <Value>(read: () => Value) => expect.poll(read);
const hasBlocked = async (peer: Peer) => String(await peer.say('INFO')).includes('blocked_clients:1');

afterAll(stopAll);

async function proxyFor(target: Partial<DualWrite> & { port: number }) {
  const [own] = await startPeers(1);
  const view = viewOver([[own]]);
  const proxy = await startProxy(view, { 'hold-timeout': '30000' });
  // Only a follower of config servers repeats refused commands, and only such a proxy takes part in a dual write.
  vi.spyOn(proxy.node, 'isFollower', 'get').mockReturnValue(true);
  let dualWrite: DualWrite = {
    id: 'a'.repeat(40),
    host: '127.0.0.1',
    external: 'source',
    isForced: false,
    mode: 'source-first',
    phase: 'running',
    mirror: '',
    epoch: 0,
    verification: 0,
    version: view.version,
    access: sealAccess({ ...NO_ACCESS, password }, ''),
    ...target,
  };
  function change(fields: Partial<DualWrite>): void {
    dualWrite = { ...dualWrite, ...fields, version: dualWrite.version + 1 };
    proxy.node.acceptView(view.with({ version: dualWrite.version, dualWrite }));
  }
  function connect(retryMs: number | null = null): Redis {
    const client = new Redis({ port: proxy.port, host: '127.0.0.1', protocol: 2, retryStrategy: () => retryMs });
    onTestFinished(() => client.disconnect());
    return client;
  }
  change({});
  const isReachable = () => poll(() => proxy.node.external.report).toBe(reachableReport(dualWrite));
  return { ...proxy, change, client: connect(), connect, isReachable, own };
}

/** Sends pipelines in which each reply shows whether all earlier commands of the slot have run once and in order. */
function startPipelines(connect: () => Redis, tags: readonly string[]) {
  let isOver = false;
  let rounds = 0;
  const writers = tags.map(async (tag, writer) => {
    const client = connect();
    const [list, a, b] = ['list', 'a', 'b'].map((name) => `{${tag}}${name}${writer}`);
    const digest = String(await client.script('LOAD', PUSH));
    for (let n = 0; !isOver; n += 3, rounds++) {
      const replies = await Promise.all([
        client.rpush(list, n),
        client.mset(a, 'old', b, n, `far${writer}`, n),
        client.set(a, n),
        client.evalsha(digest, 1, list, n),
        client
          .multi()
          .rpush(list, n)
          .get(b)
          .exec()
          .then((results) => results!.map(([, value]) => value)),
        client.mget(a, `far${writer}`, b),
      ]);
      expect(replies).toEqual([n + 1, 'OK', 'OK', n + 2, [n + 3, `${n}`], [`${n}`, `${n}`, `${n}`]]);
    }
  });
  const all = Promise.all(writers);
  all.catch(() => undefined);
  return {
    advance(wanted = rounds + 10 * tags.length) {
      return Promise.race([all, until('more writes', () => rounds > wanted)]);
    },
    stop() {
      isOver = true;
      return all;
    },
  };
}

/** @param between runs once, after that many keys have come */
async function scanAll(client: Redis, after = Infinity, between = async () => {}): Promise<string[]> {
  const found: string[] = [];
  let cursor = '0';
  do {
    const page = await client.scan(cursor, 'COUNT', 10);
    cursor = String(Number(page[0]));
    if (found.length < after && found.length + page[1].length >= after) await between();
    found.push(...page[1]);
  } while (cursor !== '0');
  return found.sort();
}

describe.skipIf(oracleVersion === null)('a Redis Cluster', () => {
  let cluster: RedisCluster;
  beforeAll(async () => {
    cluster = await RedisCluster.start({
      password,
      replicas: 3,
      settings: ['--cluster-allow-replica-migration', 'no'],
    });
  });

  async function start() {
    const proxy = await proxyFor({ kind: 'cluster', port: cluster.port });
    await proxy.client.flushall();
    return proxy;
  }
  /** Returns a tag of that master whose slot no other test has moved. */
  const tagAt = (master: number, prefix: string) =>
    names(prefix, 100).find((tag) => Math.floor(slotOf(tag) / 5462) === master)!;

  test('looks like one server', async () => {
    const { client, isReachable, say } = await start();
    const keys = names('key', 5000);
    await isReachable();
    const replies = await Promise.all([
      client.mset(keys.flatMap((key) => [key, key])),
      client.dbsize(),
      client.mget(keys),
    ]);
    expect(replies).toEqual(['OK', 5000, keys]);
    expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys);
    expect(await client.del(keys.splice(100))).toBe(4900);
    expect((await client.keys('*')).sort()).toEqual(keys.sort());
    expect(await scanAll(client)).toEqual(keys);
    expect(keys).toContain(await client.randomkey());
    expect(await client.info()).toContain('db0:keys=100,');
    await client.function('LOAD', "#!lua name=l\nredis.register_function('f', function(keys) return keys[1] end)");
    expect(await Promise.all(keys.map((key) => client.fcall('f', 1, key)))).toEqual(keys);
    const digest = String(await client.script('LOAD', PUSH));
    expect(await say(`EVALSHA ${digest} 1 list a`)).toBe(1);
    for (const master of cluster.masters) await master.say('SCRIPT', 'FLUSH');
    expect(await say(`EVALSHA ${digest} 1 list a`)).toBe(2);
    expect(await client.script('EXISTS', digest, '0'.repeat(40))).toEqual([1, 0]);
    const flushed = await Promise.all([client.set('a', 1), client.flushdb(), client.set('b', 1), client.keys('*')]);
    expect(flushed[3]).toEqual(['b']);
  });

  test('refuses what it cannot do, and writes none of it', async () => {
    const { client, say } = await start();
    await expect(say('MSETNX a 1 b 2')).rejects.toThrow(/^CROSSSLOT .*Redis Cluster/);
    await expect(client.multi().set('a', 1).set('b', 1).exec()).rejects.toThrow(/CROSSSLOT .*Redis Cluster/);
    await expect(client.multi().set('a', 1).flushall().exec()).rejects.toThrow('FLUSHALL within MULTI');
    await expect(client.multi().select(1).set('a', 1).select(0).exec()).rejects.toThrow('only database 0');
    await client.set('kept', 1);
    await say('SELECT 1');
    for (const line of ['SET a 1', 'GET kept', 'FLUSHDB', 'BLPOP a 0', 'EVAL return 0', 'WATCH a', 'SCAN 0'])
      await expect(say(line), line).rejects.toThrow('only database 0');
    expect(await say('PUBLISH a b')).toBe(0);
    expect(await client.keys('*')).toEqual(['kept']);
  });

  test('does not take the error of a script for a redirection', async () => {
    const { client } = await start();
    const other = await startRedis();
    const before = await infoOf(other, 'total_connections_received');
    const error = `MOVED ${slotOf('a')} 127.0.0.1:${other.port}`;
    await expect(client.eval(`return redis.error_reply('${error}')`, 1, 'a')).rejects.toThrow(error);
    expect(await infoOf(other, 'total_connections_received')).toBe(before);
  });

  test('judges each command of a pipeline by itself when memory is full or MULTI is forbidden', async () => {
    const { port, say } = await start();
    const client = await connectTo(port);
    const key = tagAt(0, 'full');
    const run = async () =>
      (
        await client.pipeline([
          ['INCR', key],
          ['GET', key],
        ])
      ).map(String);
    await say(`SET ${key} 1`);
    await cluster.masters[0].say('CONFIG', 'SET', 'maxmemory', '1');
    const full = await run();
    await cluster.masters[0].say('CONFIG', 'SET', 'maxmemory', '0');
    await cluster.masters[0].say('ACL', 'SETUSER', 'default', '-multi');
    const loose = [...(await run()), ...(await run())];
    await cluster.masters[0].say('ACL', 'SETUSER', 'default', '+multi');
    expect([...full, ...loose]).toEqual([expect.stringContaining('OOM'), '1', '2', '2', '3', '3']);
  });

  test('WAIT covers the writes at each master', async () => {
    const { client } = await start();
    await client.set(tagAt(2, 'wait'), 1);
    expect(await client.wait(1, 0)).toBe(1);
    const pid = Number(await infoOf(cluster.replicas[2]!, 'process_id'));
    process.kill(pid, 'SIGSTOP');
    onTestFinished(() => void process.kill(pid, 'SIGCONT'));
    await client.set(tagAt(2, 'wait'), 2);
    expect(await client.wait(1, 200)).toBe(0);
    expect(await client.dbsize()).toBe(1);
  });

  test('passes each message once, with the keyspace events of all masters, and follows a shard channel', async () => {
    const { client, connect } = await start();
    const [subscriber, shard, keys] = [connect(), tagAt(0, 'shard'), names('k', 12)];
    const got: string[] = [];
    for (const event of ['message', 'pmessage', 'smessage']) subscriber.on(event, (...words) => got.push(words.at(-1)));
    await client.config('SET', 'notify-keyspace-events', 'E$');
    await subscriber.subscribe('news', '__keyevent@0__:set');
    await subscriber.psubscribe('p*');
    await subscriber.ssubscribe(shard);
    await connect().ssubscribe(shard);
    expect(await client.pubsub('SHARDNUMSUB', shard)).toEqual([shard, 2]);
    for (const key of keys) await client.set(key, 1);
    await client.wait(1, 0);
    expect(
      await Promise.all([client.publish('news', 'a'), client.publish('p1', 'b'), client.spublish(shard, 'c')]),
    ).toEqual([1, 1, 2]);
    await cluster.masters[2].say('PUBLISH', 'news', 'd');
    await cluster.moveSlot(slotOf(shard), cluster.masters[1]);
    await poll(() => cluster.masters[1].say('PUBSUB', 'SHARDNUMSUB', shard)).toEqual([shard, 1]);
    await client.spublish(shard, 'e');
    await poll(() => got.sort()).toEqual(['a', 'b', 'c', 'd', 'e', ...keys.sort()]);
    await subscriber.sunsubscribe(shard);
    await subscriber.unsubscribe('news');
    expect(await client.pubsub('SHARDNUMSUB', shard)).toEqual([shard, 1]);
    expect(await client.publish('news', 'f')).toBe(0);
  });

  test('serves a slot that is half migrated: several keys, WATCH, tracking and a blocked client', async () => {
    const { client, connect, port, say } = await start();
    const caching = await createClient({ socket: { port, host: '127.0.0.1' }, RESP: 3, clientSideCache: {} }).connect();
    onTestFinished(() => caching.destroy());
    const keys = names(`{${tagAt(0, 'half')}}`, 2);
    const popped = connect().blpop(`${keys[0]}list`, 0);
    async function use(): Promise<void> {
      await client.mset(keys[0], 0, keys[1], 0);
      for (const key of keys) {
        await poll(() => caching.get(key)).toBe('0');
        await client.watch(key);
        expect(await client.multi().incr(key).exec()).toEqual([[null, 1]]);
        await client.watch(key);
        await say(`INCR ${key}`);
        expect(await client.multi().incr(key).exec()).toBeNull();
        await poll(() => caching.get(key)).toBe('2');
      }
      expect(await client.mget(...keys, `${keys[0]}none`)).toEqual(['2', '2', null]);
    }
    await use();
    await cluster.moveSlot(slotOf(keys[0]), cluster.masters[2], { batch: 1, between: use });
    await use();
    await client.rpush(`${keys[0]}list`, 'a');
    expect(await popped).toEqual([`${keys[0]}list`, 'a']);
  });

  test('SCAN finds keys that move to a master which it has left', async () => {
    const { client } = await start();
    const order = [0, 1, 2].sort((a, b) => `${cluster.masters[a].port}`.localeCompare(`${cluster.masters[b].port}`));
    const keys = order.flatMap((master) => names(`{${tagAt(master, 'scan')}}`, 50));
    await client.mset(keys.flatMap((key) => [key, 1]));
    const found = await scanAll(client, 60, () => cluster.moveSlot(slotOf(keys.at(-1)!), cluster.masters[order[0]]));
    expect(new Set(found)).toEqual(new Set(keys));
  });

  test('lets a switch hold all commands, also blocked ones and one that waits for a migration', async () => {
    const { change, client, connect, node, own } = await start();
    const keys = names(`{${tagAt(0, 'hold')}}`, 2);
    await client.mset(keys[0], 1, keys[1], 1);
    const results: Promise<unknown>[] = [connect().blpop(tagAt(1, 'hold'), 0)];
    await until('BLPOP', () => hasBlocked(cluster.masters[1]));
    results.push(connect().wait(5, 0));
    await until('WAIT', () => hasBlocked(cluster.masters[2]));
    async function between(): Promise<void> {
      if (results.length > 2) return;
      results.push(client.eval(PUSH, 2, ...keys, 'a'));
      await until('the script', () => node.external.backends.some(({ owed }) => owed > 0));
      change({ phase: 'switching' });
      await until('the hold', () => node.backends.isSettled && node.pinned.isSettled);
      change({ phase: 'running', mode: 'target-first' });
    }
    await cluster.moveSlot(slotOf(keys[0]), cluster.masters[1], { batch: 1, between });
    await own.say('RPUSH', tagAt(1, 'hold'), 'a');
    expect(await Promise.all(results)).toEqual([[tagAt(1, 'hold'), 'a'], 0, 1]);
  });

  test('keeps pipelines in order while it reshards, gains and loses a master, and fails over', async () => {
    const { connect, isReachable } = await start();
    const tags = [0, 1, 2].map((master) => tagAt(master, 'order'));
    const writers = startPipelines(connect, [...tags, ...tags]);
    const added = await cluster.addMaster();
    for (const to of [added, cluster.masters[0], cluster.masters[2], cluster.masters[1]]) {
      for (const tag of tags) await cluster.moveSlot(slotOf(tag), to, { batch: 1 });
      await writers.advance();
    }
    await cluster.failOver(1, 'planned');
    await writers.advance();
    await writers.stop();
    await isReachable();
  });

  test('repeats a read at the successor of a frozen master', async () => {
    const { client } = await start();
    await client.set(tagAt(2, 'frozen'), 1);
    await client.wait(1, 0);
    const pid = Number(await infoOf(cluster.masters[2], 'process_id'));
    process.kill(pid, 'SIGSTOP');
    onTestFinished(() => void process.kill(pid, 'SIGCONT'));
    expect(await client.get(tagAt(2, 'frozen'))).toBe('1');
  });

  test('serves the other slots while the seed is dead, and then all', async () => {
    const { client, connect, isReachable, node, say } = await start();
    const [dead, alive] = [tagAt(0, 'dead'), tagAt(1, 'dead')];
    const got: string[] = [];
    // Subscribers that may have missed messages are closed, and these subscribe again.
    let closed = 0;
    const subscriber = () => connect(10).on('close', () => closed++);
    await subscriber()
      .on('message', (_, message) => got.push(message))
      .subscribe('news');
    await client.set(dead, 1);
    await cluster.masters[0].say('SET', dead, '1');
    await cluster.masters[0].say('WAIT', '1', '0');
    await subscriber().ssubscribe(dead);
    await cluster.masters[0].stop();
    await poll(() => node.external.report).toContain(`:${cluster.port}`);
    const waiting = Promise.all([client.incr(dead), client.incr(dead), client.del(dead, alive)]);
    expect(await say(`INCR {${alive}}other`)).toBe(1);
    await cluster.failOver(0, 'kill');
    expect(await waiting).toEqual([2, 3, 1]);
    await isReachable();
    await poll(() => say(`SPUBLISH ${dead} a`)).toBe(1);
    expect([node.broker.gaps, closed]).toEqual([1, 2]);
    await poll(() => say('PUBSUB NUMSUB news')).toEqual(['news', 1]);
    await say('PUBLISH news a');
    await poll(() => got).toEqual(['a']);
    await expect(client.wait(0, 1)).rejects.toThrow('cannot be confirmed');
  });
});

describe.skipIf(oracleVersion === null)('behind Sentinel', () => {
  test('the proxy leaves a replaced master that still takes writes, and a scan begins again', async () => {
    const { failOver, master, port, replica } = await startSentinels({ password });
    const { change, client, isReachable, node, say } = await proxyFor({ kind: 'sentinel', masterName: 'shop', port });
    const keys = names('key', 200);
    await client.mset(keys.flatMap((key) => [key, 1]));
    await client.wait(1, 0);
    await isReachable();
    const found = await scanAll(client, 100, async () => {
      await failOver('alive');
      await until('the end of the connection', () => node.external.backends.some(({ losses }) => losses > 0));
    });
    expect(new Set(found)).toEqual(new Set(keys));
    await say('SET after 1');
    expect([await master.say('GET', 'after'), await replica.say('GET', 'after')]).toEqual([null, '1']);
    change({ access: sealAccess({ ...NO_ACCESS, password: 'another' }, '') });
    await poll(() => node.external.report).toContain('WRONGPASS');
  });
});
