/**
 * Packages that use Pub/Sub, client-side caching or plain keys, unchanged, on a data node and through a proxy.
 */
import { createServer } from 'node:http';
import KeyvRedis from '@keyv/redis';
import { createAdapter } from '@socket.io/redis-adapter';
import { RedisStore } from 'connect-redis';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import Keyv from 'keyv';
import { createClient } from 'redis';
import { createClient as createClient5 } from 'redis5';
import { Server } from 'socket.io';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { targets, type RunningTarget } from './targets';

describe.each(targets)('$name', (target) => {
  let server: RunningTarget;
  let url: string;

  beforeAll(async () => {
    server = await target.start();
    url = `redis://${server.host}:${server.port}`;
  });
  afterAll(() => server.stop());

  function connect(Client = Redis): Redis {
    const client = new Client(url);
    onTestFinished(() => client.disconnect());
    return client;
  }

  test.each([
    [5, createClient5 as unknown as typeof createClient],
    [6, createClient],
  ])('node-redis %i caches a value until it changes', async (_, create) => {
    const writer = connect();
    const reader = await create({ url, RESP: 3, clientSideCache: {} }).connect();
    onTestFinished(() => reader.destroy());
    await writer.set('cached', 'old');
    await writer.config('RESETSTAT');
    expect([await reader.get('cached'), await reader.get('cached')]).toEqual(['old', 'old']);
    expect(await writer.info('commandstats')).toMatch(/cmdstat_get:calls=1\b/);
    await writer.set('cached', 'new');
    await expect.poll(() => reader.get('cached')).toBe('new');
  });

  test.each([
    [5, Redis5 as unknown as typeof Redis],
    [6, Redis],
  ])('two socket.io servers talk through ioredis %i', async (version, Client) => {
    const subscribers = [connect(Client), connect(Client)];
    const [first, second] = subscribers.map(
      (subscriber) =>
        new Server(createServer(), { adapter: createAdapter(connect(Client), subscriber, { key: `v${version}` }) }),
    );
    await Promise.all(subscribers.map((subscriber) => subscriber.ping()));
    second.on('double', (value, reply) => reply(2 * value));
    expect(await first.serverSideEmitWithAck('double', 21)).toEqual([42]);
  });

  test('connect-redis keeps sessions', async () => {
    const client = await createClient5({ url }).connect();
    onTestFinished(() => client.destroy());
    const store = new RedisStore({ client });
    await store.set('id', { cookie: { originalMaxAge: null } });
    expect(await store.ids()).toEqual(['id']);
    await store.destroy('id');
    expect(await store.length()).toBe(0);
  });

  test('keyv keeps values', async () => {
    const keyv = new Keyv(new KeyvRedis(url));
    onTestFinished(() => keyv.disconnect());
    await keyv.set('a', { b: 1 }, 60_000);
    expect(await keyv.get('a')).toEqual({ b: 1 });
    await keyv.clear();
    expect(await keyv.get('a')).toBeUndefined();
  });
});
