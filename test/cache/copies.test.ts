/** When a write has resolved, no process returns the former value. */
import { closeSync, openSync, writeSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { openCache, type SharedCacheOptions } from 'slotcache/cache';
import { startCluster, startServer } from 'slotcache/testing';
import { realTimers } from '../../src/base';
import { LEASE_MS } from '../../src/cache/registry';
import { Child } from '../harness/child';
import { build, hasProgram } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { RedisProcess } from '../harness/redis';
import { until } from '../harness/until';
import { rounds } from '../rounds';

const OPTIONS = { project: 'shop', name: 'copies', private: false, lingerMs: 1, timeoutMs: 60_000 };

beforeAll(build);

async function open(options: Partial<SharedCacheOptions>) {
  const cache = await openCache<number>({ ...OPTIONS, ...options });
  onTestFinished(() => cache.close());
  return cache;
}

async function urlOf(starting: Promise<{ port: number; stop(): Promise<unknown> }>) {
  const server = await starting;
  onTestFinished(async () => void (await server.stop()));
  return { url: `redis://127.0.0.1:${server.port}` };
}

const PLACES = {
  async 'a local server'() {
    vi.stubEnv('SLOTCACHE_DIR', makeFolder());
    onTestFinished(() => void vi.unstubAllEnvs());
    return {};
  },
  'a cluster': () => urlOf(startCluster({ groups: 3 })),
  ...(hasProgram('redis-server') && { Redis: () => urlOf(RedisProcess.start()) }),
};

test.each(Object.entries(PLACES))('at %s, busy, frozen and killed readers get no old value', async (_, start) => {
  const place = await start();
  const cache = await open(place);
  const file = join(makeFolder(), 'resolved');
  const descriptor = openSync(file, 'w');
  onTestFinished(() => closeSync(descriptor));
  const words = [
    process.execPath,
    join(import.meta.dirname, 'reader.mjs'),
    JSON.stringify({ ...OPTIONS, ...place }),
    file,
  ];
  const [reader, victim] = [new Child(words), new Child(words)];
  onTestFinished(() => Promise.all([reader.end(), victim.end()]).then(() => undefined));
  await Promise.all([reader.says(/ready/), victim.says(/ready/)]);
  const ends = [() => cache.delete('k'), () => cache.invalidate('t'), () => cache.clear('k'), () => null];
  for (let i = 1; i <= rounds(12, 60); i++) {
    const [former, next] = [2 * i, 2 * i + 1];
    await cache.set('k', former, { tags: ['t'] });
    await reader.says(new RegExp(`has a copy of ${former}\n`));
    if (i === 5) await victim.end();
    if (i % 3 === 0) reader.child.kill('SIGSTOP');
    await (ends[i % ends.length]() ?? cache.set('k', next, { tags: ['t'] }));
    writeSync(descriptor, Buffer.of(next), 0, 1, 0);
    reader.child.kill('SIGCONT');
    await reader.says(new RegExp(`has read after ${next}\n`));
  }
  writeSync(descriptor, Buffer.of(255), 0, 1, 0);
  await reader.ended;
  expect(reader.log.trim().split('\n').at(-1)).toBe('{"old":0,"isNear":true}');
});

/** A server whose clock stands still, so that leases last. */
async function stillCaches() {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const server = await startServer({ followFakeTimers: true });
  onTestFinished(() => server.stop());
  const [writer, reader] = [await open({ url: server.url }), await open({ url: server.url })];
  await writer.setMany([
    ['k', 1],
    ['cold', 1],
  ]);
  const warmUp = async () => {
    for (let i = 0; i < 5; i++) await reader.get('k');
  };
  await warmUp();
  return { server, writer, reader, warmUp };
}

test('a write waits only for keys that have copies, and only until their readers have answered', async () => {
  const { reader, server, warmUp, writer } = await stillCaches();
  const after = realTimers.after.bind(realTimers);
  // No write may need the end of a lease here.
  const spy = vi
    .spyOn(realTimers, 'after')
    .mockImplementation((ms, ...rest) => after(ms >= LEASE_MS ? 60_000 : ms, ...rest));
  onTestFinished(() => spy.mockRestore());
  server.command('CONFIG', 'RESETSTAT');
  await writer.set('cold', 2);
  await warmUp();
  expect(String(server.command('INFO', 'commandstats'))).toContain('cmdstat_eval:calls=1,');
  await writer.set('k', 2);
  expect(await reader.get('k')).toBe(2);
});

test('a registry or a log that is lost ends no guarantee, and a full server takes deletions', async () => {
  const { reader, server, warmUp, writer } = await stillCaches();
  server.command('DEL', '{shop/copies:}:slotcache-log');
  await writer.set('k', 2);
  expect(await reader.get('k')).toBe(2);
  await warmUp();
  server.command('DEL', '{shop/copies:}:slotcache-registry');
  await writer.set('k', 3);
  expect(await reader.get('k')).toBe(3);
  await warmUp();
  server.command('CONFIG', 'SET', 'maxmemory', 1, 'maxmemory-policy', 'noeviction');
  await writer.delete('k');
  expect([await reader.get('k'), (await reader.stats()).errors]).toEqual([undefined, 0]);
});

test('a reader follows writes whose invalidations never arrive, with the rights of the manual', async () => {
  await using server = await startServer();
  const rights = '~{shop/copies:* +@string +@keyspace +eval +info +ping +hello +client|tracking';
  server.command('ACL', 'SETUSER', 'app', 'on', '>pw', ...rights.split(' '));
  const lost = />2\r\n\$10\r\ninvalidate\r\n\*1\r\n\$\d+\r\n[^\r]*\}\r\n/g;
  const relay = createServer((near) => {
    const far = near.on('error', () => undefined).pipe(connect(server.port, '127.0.0.1').on('error', () => undefined));
    far.on('data', (bytes) => near.write(bytes.toString('latin1').replaceAll(lost, ''), 'latin1'));
    // Otherwise the reader would wait for its timeout when it closes after the server.
    far.on('close', () => near.destroy());
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void relay.close());
  await until(() => relay.listening);
  const ports = [server.port, (relay.address() as AddressInfo).port];
  const [writer, reader] = await Promise.all(ports.map((port) => open({ url: `redis://app:pw@127.0.0.1:${port}` })));
  const others = Array.from({ length: 800 }, (_, i) => `${i}`.padStart(10, 'é'));
  for (let i = 0; i < 10; i++) {
    await writer.set('k', i);
    if (i > 5) for (let batch = 0; batch < 3 * i - 17; batch++) await writer.deleteMany(others.slice(200));
    for (let read = 0; read < 5; read++) expect(await reader.get('k')).toBe(i);
  }
  expect(await reader.stats()).toMatchObject({ errors: 0, nearHits: expect.toSatisfy((count: number) => count > 0) });
  expect(server.command('STRLEN', '{shop/copies:}:slotcache-log')).toBeLessThanOrEqual(128 * 1024);
});
