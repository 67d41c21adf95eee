/**
 * What a data node reports about itself: MONITOR, SLOWLOG, LATENCY, MEMORY and counters of INFO; and its listeners.
 */
import { afterEach, expect, test } from 'vitest';
import { connectTo } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { TextClient } from '../../net/text-client';
import { follow, infoOf, OwnPeer, stopAll, stopLater } from './replicas';

afterEach(stopAll);

async function start(settings: Record<string, string> = {}) {
  const peer = stopLater(await OwnPeer.start(settings));
  const say = (line: string) => peer.say(...line.split(' '));
  return { peer, say, count: async (field: string) => Number(await infoOf(peer, field)) };
}

test('MONITOR shows commands, also of scripts, and no password', async () => {
  const { peer, say } = await start();
  const monitor = new TextClient(peer.port);
  await monitor.ask('MONITOR', '+OK');
  await say('AUTH default secret');
  await say("EVAL redis.call('get','a\\n') 0");
  const lines = await monitor.until('[0 lua] "get" "a\\n"');
  expect(lines).toContain('"AUTH" "(redacted)" "(redacted)"');
});

test('SLOWLOG and LATENCY record a slow command', async () => {
  const { say } = await start({ 'latency-monitor-threshold': '40', 'slowlog-log-slower-than': '40000' });
  await say('DEBUG SLEEP 0.05');
  const [[, , microseconds, words]] = (await say('SLOWLOG GET')) as unknown[][];
  expect(words).toEqual(['DEBUG', 'SLEEP', '0.05']);
  expect(microseconds).toBeGreaterThan(40_000);
  expect(await say('LATENCY HISTORY command')).toHaveLength(1);
  expect(await say('LATENCY GRAPH command')).toContain('command - high');
  expect([await say('LATENCY RESET command'), await say('SLOWLOG RESET'), await say('SLOWLOG LEN')]).toEqual([
    1,
    'OK',
    0,
  ]);
});

test('MEMORY STATS names the databases with keys', async () => {
  const { say } = await start();
  await say('SELECT 3');
  await say('SET a b');
  expect(String(await say('MEMORY STATS'))).toMatch(/startup.allocated,[1-9].*keys.count,1,.*db.3,overhead/);
});

test('only large values count as freed lazily', async () => {
  const { say, count } = await start();
  await say(`SADD large ${Array.from({ length: 5000 }, (_, i) => i).join(' ')}`);
  await say('XADD small * a b');
  await say('UNLINK large small');
  await expect.poll(() => count('lazyfree_pending_objects')).toBe(0);
  expect(await count('lazyfreed_objects')).toBe(1);
});

test('INFO has the time above maxmemory', async () => {
  const { say, count } = await start();
  await say('SET a b');
  await say('CONFIG SET maxmemory 1');
  await expect.poll(() => count('current_eviction_exceeded_time')).toBeGreaterThan(0);
  await say('CONFIG SET maxmemory 0');
  await expect.poll(() => count('current_eviction_exceeded_time')).toBe(0);
  expect(await count('total_eviction_exceeded_time')).toBeGreaterThan(0);
});

test('maxmemory-clients closes the largest client', async () => {
  const { peer, count } = await start({ 'maxmemory-clients': '1mb' });
  const large = new TextClient(peer.port);
  large.socket.write(`*2\r\n$3\r\nGET\r\n$9000000\r\n${'x'.repeat(3_000_000)}`);
  await large.closed;
  expect(await count('evicted_clients')).toBe(1);
});

test('a replica lists its master as a client, and can close the link', async () => {
  const [master, replica] = [await start(), await start()];
  await follow(replica.peer, master.peer);
  expect(await replica.say('CLIENT LIST TYPE master')).toContain('flags=M');
  expect(await replica.say('CLIENT KILL TYPE master')).toBe(1);
  await expect.poll(() => master.count('sync_partial_ok')).toBe(1);
});

test('CONFIG SET moves the node to another port, or changes nothing', async () => {
  const [{ peer, say }, other, port] = [await start(), await start(), freePort()];
  expect(await say(`CONFIG SET port ${port}`)).toBe('OK');
  await expect(connectTo(peer.port)).rejects.toThrow('ECONNREFUSED');
  await expect(say(`CONFIG SET timeout 7 port ${other.peer.port}`)).rejects.toThrow('Unable to listen on this port');
  expect(await (await connectTo(port)).command('CONFIG', 'GET', 'timeout', 'port')).toEqual([
    'timeout',
    '0',
    'port',
    `${port}`,
  ]);
});
