/**
 * A test server with wrong input, and together with the features of Redis.
 */
import { once } from 'node:events';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { expect, test } from 'vitest';
import { expiring, startCluster, startGateway, startServer } from '../../src/public/testing';
import { connectTo } from '../harness/daemon';
import { write } from '../compatibility/peers/workload';
import { TextClient } from '../net/text-client';

test('mistakes are named', async () => {
  await expect(startServer({ data: { user: { address: {} } } as never })).rejects.toThrow("data of 'user'");
  await expect(startServer({ dat: {} } as never)).rejects.toThrow("no setting 'dat'");
  await expect(startCluster({ group: 1 } as never)).rejects.toThrow("no option 'group'");
  await expect(startCluster({ groups: 0 })).rejects.toThrow('groups is 1 to');
  await expect(startCluster({ serverSettings: { maxmemory: 'much' } })).rejects.toThrow('maxmemory');
  await using server = await startServer({ appendonly: true });
  await expect(startServer({ port: server.port })).rejects.toThrow('EADDRINUSE');
  await expect(startGateway({ servers: ['http://cache'] })).rejects.toThrow('host:port');
  await expect(startGateway({ servers: [server], deny: ['KEY'] })).rejects.toThrow("no command 'KEY'");
  await expect(server.advance(-1)).rejects.toThrow('whole milliseconds');
  expect(() => server.fail({ command: 'GETT' })).toThrow("no command 'GETT'");
  expect(() => server.fail({ reply: 'ERR a\r\n+OK' })).toThrow('one line');
  expect(() => server.command('SUBSCRIBE', 'a')).toThrow('needs a client');
  expect(() => server.command('GET')).toThrow('wrong number');
  expect(() => server.restore(server.snapshot())).toThrow('appendonly');
});

test('a snapshot has all types, databases and functions, also in another server', async () => {
  await using server = await startServer();
  await using other = await startServer({ data: { surplus: 1 } });
  const client = await connectTo(server.port);
  await write({ port: server.port, say: (...words) => client.command(...words), stop: () => server.stop() }, 1, 7.4);
  server.command('FUNCTION', 'LOAD', "#!lua name=l\nredis.register_function('f', function() return 42 end)");
  await server.advance(10 ** 9);
  other.restore(server.snapshot());
  expect(other.command('DEBUG', 'DIGEST')).toBe(server.command('DEBUG', 'DIGEST'));
  expect(await (await connectTo(other.port)).command('FCALL', 'f', 0)).toBe(42);
});

test('clients notice seed, restore and advance', async () => {
  await using server = await startServer({
    'notify-keyspace-events': 'Ex',
    data: { jobs: ['restored'], code: expiring(1, 60_000) },
  });
  const [saved, client, subscriber] = [server.snapshot(), new TextClient(server.port), new TextClient(server.port)];
  await server.flush();
  await subscriber.ask('SUBSCRIBE __keyevent@0__:expired', ':1');
  await client.ask('WATCH code; BLPOP jobs 0; BLPOP jobs 0; MULTI; EXEC', 'OK');
  server.seed({ jobs: ['seeded'] });
  await client.until('seeded');
  server.restore(saved);
  expect(await client.until('*-1')).toBe('*2 jobs restored +OK *-1');
  await server.advance(60_001);
  await subscriber.until('expired code');
});

test('a fault aborts a transaction, can close the connection, and ends with flush', async () => {
  await using server = await startServer();
  const client = new TextClient(server.port);
  const end = server.fail({ reply: 'OOM full' });
  expect(await client.ask('PING; MULTI; SET a 1; EXEC', 'EXECABORT')).toMatch(/^\+PONG \+OK -OOM full -EXECABORT/);
  end();
  server.fail({ command: 'incr', disconnect: true });
  client.send('SET a 1; INCR a; SET a 3');
  await client.closed;
  expect(server.command('GET', 'a')).toBe('1');
  server.delay(Infinity);
  await server.flush();
  expect(await (await connectTo(server.port)).command('INCR', 'a')).toBe(1);
});

test.each([Redis, Redis5 as unknown as typeof Redis])(
  'a client in memory duplicates, reconnects, and ends with the server (%#)',
  async (Client) => {
    const server = await startServer({ port: 0, requirepass: 'pw' });
    const redis = new Client({ Connector: server.connector(), password: 'pw' }).on('error', (error) =>
      expect.unreachable(error.message),
    );
    const subscriber = redis.duplicate();
    await subscriber.subscribe('news');
    server.fail({ command: 'PUBLISH', disconnect: true, times: 1 });
    expect(await Promise.all([once(subscriber, 'message'), redis.publish('news', 'hi')])).toEqual([['news', 'hi'], 1]);
    subscriber.disconnect();
    await server.stop();
    await expect.poll(() => [redis.status, subscriber.status]).toEqual(['end', 'end']);
  },
);

test.each([2, 3])('a gateway keeps the order of replies in RESP%i, and times each command once', async (protocol) => {
  await using slow = await startServer({ data: { 'slow:a': 1 } });
  await using fast = await startServer({ data: { b: 2 } });
  const seen: [string, number][] = [];
  await using gateway = await startGateway({
    servers: [slow, fast],
    deny: ['config'],
    onReply: ({ name }, ms) => seen.push([name, ms]),
    route({ key }) {
      if (key === 'secret') throw new Error('no\r\n+way');
      return key.startsWith('slow') ? slow : fast;
    },
  });
  const client = new TextClient(gateway.port);
  await client.ask(`HELLO ${protocol}; PING`, 'PONG');
  slow.delay(30);
  const line = 'GET slow:a; GET b; MGET b slow:a; GET secret; MULTI; INCR b; INCR c; EXEC; CONFIG GET port';
  expect(await client.ask(line, 'gateway')).toBe(
    '1 2 *2 2 1 -ERR no  +way +OK +QUEUED +QUEUED *2 :3 :1 -ERR CONFIG GET is not allowed by this gateway',
  );
  client.send('BLPOP l 0.05');
  await expect
    .poll(() => seen.map(([name]) => name).join())
    .toBe('HELLO,PING,GET,GET,MGET,GET,MULTI,INCR,INCR,EXEC,CONFIG GET,BLPOP');
  expect(seen.slice(2).filter(([, ms]) => ms < 25)).toEqual([]);
});
