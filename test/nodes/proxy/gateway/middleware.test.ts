/**
 * What middleware sees and may do, and what its clients notice.
 */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, expect, test } from 'vitest';
import { connect, rateLimit, realWorld, ReplyError, startGateway, type Command, type Middleware } from 'slotcache';
import { startCluster, startServer } from 'slotcache/testing';
import { MIB } from '../../../../src/base';
import { build, Daemon, endAll, ROOT } from '../../../harness/daemon';
import { makeFolder } from '../../../harness/folder';
import { freePort } from '../../../harness/ports';
import { sleep, until } from '../../../harness/until';
import { SteppedTime } from '../../../sim/stepped-time';
import { gatewayWith, latch } from './setup';
import { ctlOf } from '../../mirror/stage';

afterEach(endAll);

const pass: Middleware = (command, next) => next(command);
const late: Middleware = (command, next) => sleep(1).then(() => next(command));
const never = new Promise<never>(() => undefined);

test.each([
  'SET a 1; GET a; GET none; MGET a none; INCR a; LPUSH a x; TYPE a; BLPOP none 0.01; GET; NOSUCH 1; CLIENT NOSUCH',
  'HELLO 3; ZADD z 1 a 2.5 b inf c; ZRANGE z 0 -1 WITHSCORES; HSET h a 1; HGETALL h; SADD s 1; SMEMBERS s; GET none',
  'MULTI; SET a 1; LPUSH a x; PING; SELECT 1; GET a; BLPOP l 0; EXEC; GET a; MULTI; GET; SET b 1; EXEC; EXEC',
  'WATCH a; SET a 1; MULTI; WATCH b; GET a; EXEC; MULTI; SET a 2; DISCARD; MULTI; SET a 3; RESET; MULTI; EXEC; GET a',
  'SUBSCRIBE a b; PING; GET a; PSUBSCRIBE c*; UNSUBSCRIBE; PUNSUBSCRIBE; GET a; HELLO 3; SUBSCRIBE a; GET a',
  'CLIENT REPLY SKIP; INCR a; INCR a; CLIENT REPLY OFF; INCR a; CLIENT REPLY SKIP; CLIENT REPLY ON; CLIENT REPLY NO; GET a',
  'SET a 1; GET a; GET "a; GET a',
])('middleware that passes all on changes no reply: %s', async (commands) => {
  const texts = [];
  for (const use of [[], [pass], [late, pass]]) {
    const client = (await gatewayWith(use)).text();
    client.send(`${commands}; QUIT`);
    await client.closed;
    texts.push(client.text);
  }
  expect(texts.slice(1)).toEqual([texts[0], texts[0]]);
});

test('it runs once for a command, and knows its client and its bytes', async () => {
  const seen: Command[] = [];
  const { client, gateway } = await gatewayWith([(command, next) => next(seen[seen.push(command) - 1])]);
  const key = Buffer.from([255, 0, 13, 10]);
  await client.command('ACL', 'SETUSER', 'zoë', 'on', '>secret', '~*', '+@all');
  gateway.node.pause('writes', 50);
  await client.pipeline([
    ['AUTH', 'zoë', 'secret'],
    ['SELECT', 2],
    ['xgroup', 'create', key, 'g', '$', 'MKSTREAM'],
    ['MGET', 1, 2],
  ]);
  expect(seen.map(({ name }) => name)).toEqual(['ACL SETUSER', 'AUTH', 'SELECT', 'XGROUP CREATE', 'MGET']);
  expect(seen[3]).toMatchObject({ user: 'zoë', database: 2, keys: [key], isWrite: true, client: seen[0].client });
  expect(seen[3].args.slice(1).join()).toBe('g,$,MKSTREAM');
});

test('it changes, answers and refuses, within a transaction too', async () => {
  const { server, text } = await gatewayWith([
    async (command, next, send) => {
      await send('INCR', 'count');
      if (command.name === 'ANSWER') return 42;
      if (command.name === 'KEYS') throw new ReplyError('NOPE not here');
      if (command.name === 'DEL') return next({ ...command, name: 'EXISTS' });
      if (command.name === 'ECHO') return next(['STRLEN', 'a']);
      const reply = await next(command);
      return Array.isArray(reply) ? reply.reverse() : (reply ?? 'missing');
    },
  ]);
  const commands = 'SET a 12; ANSWER; DEL a; ECHO x; MGET a b; GET b';
  const replies = '+OK :42 :1 :2 *2 $-1 12 missing';
  expect(await text().ask(`${commands}; KEYS *`, 'NOPE')).toBe(`${replies} -NOPE not here`);
  expect(await text().ask(`MULTI; ${commands}; EXEC`, 'missing')).toBe(`+OK ${'+QUEUED '.repeat(6)}*6 ${replies}`);
  expect(await text().ask('MULTI; SET a 3; KEYS *; EXEC; GET a', '12')).toContain('-NOPE not here -EXECABORT');
  expect(server.command('GET', 'count')).toBe('16');
});

test('commands and what is sent for them keep their order, whatever the delays', async () => {
  const { client, server } = await gatewayWith([
    async ({ args: [key, delays] }, next, send) => {
      if (delays[0] > 0) await sleep(delays[0]);
      const length = await next(['RPUSH', 'all', delays[2]]);
      if (delays[1] > 0) await sleep(delays[1]);
      await send('RPUSH', key, delays[2]);
      return length;
    },
  ]);
  const step = fc.tuple(fc.constantFrom('a', 'b', 'c', 'd'), fc.nat(1), fc.nat(3));
  const property = fc.property(fc.array(step, { maxLength: 50, size: 'max' }), async (steps) => {
    server.command('FLUSHALL');
    const replies = await client.pipeline(
      steps.map(([key, ...delays], i) => ['SET', key, Buffer.from([...delays, i])]),
    );
    expect(replies).toEqual(steps.map((_, i) => i + 1));
    expect(server.command('LRANGE', 'a', 0, -1)).toEqual(steps.flatMap(([key], i) => (key === 'a' ? String(i) : [])));
  });
  await fc.assert(property, { numRuns: 10 });
});

test('a long pipeline overlaps, and runs to its end after the client has left', async () => {
  let [running, most] = [0, 0];
  const { gateway, server, text } = await gatewayWith([
    (command, next) => {
      most = Math.max(most, ++running);
      return next(command).finally(() => running--);
    },
  ]);
  text().socket.end(Array.from({ length: 3000 }, (_, i) => `SET k${i} v\r\n`).join(''));
  await until(() => server.command('DBSIZE') === 3000 && gateway.node.sessions.size === 1);
  expect(most).toBeGreaterThan(10);
});

test.each<[string, Middleware]>([
  ['-ERR no  +way', () => Promise.reject(new Error('no\r\n+way'))],
  ['-ERR undefined', () => Promise.reject(undefined)],
  ['has not run', () => never],
  ['was passed on', (command, next) => next(command).then(() => never)],
  ['has not run', (_, __, send) => send('BLPOP', 'none', 0)],
  ['neither called', () => undefined],
  ['is no reply', () => ({}) as never],
  ['twice', (command, next) => next(command).then(() => next(command))],
  ['cannot turn GET into MULTI', (_, next) => next(['MULTI'])],
  ['cannot run SELECT', (_, __, send) => send('SELECT', 1)],
  ['not undefined', (_, next) => next(['GET', undefined as never])],
  ['unawaited', (_, next, send) => [void next(['NOSUCH']), void send('NOSUCH'), 'unawaited'][2]],
])('a faulty middleware costs one command: %s', async (expected, faulty) => {
  const use: Middleware = (command, ...rest) => (command.name === 'GET' ? faulty : pass)(command, ...rest);
  const { client, text } = await gatewayWith([use], {
    'middleware-timeout': /has not|was passed/.test(expected) ? 50 : 60_000,
  });
  const replies = text().ask('GET a; ECHO after', 'after');
  expect(await client.command('PING')).toBe('PONG');
  expect(await replies).toContain(expected);
});

test('a blocked command has no time limit, and ends with its client', async () => {
  const time = new SteppedTime();
  const { client, server, text } = await gatewayWith([pass], { 'middleware-timeout': 100 }, undefined, time);
  const [leaving, staying] = [text(), text()];
  leaving.send(`BLPOP jobs 0${'; PING'.repeat(50)}`);
  staying.send('BLPOP jobs 0');
  await until(() => server.node.blocking.count === 2);
  leaving.socket.destroy();
  await time.passUntil('the command of the client that left ends', () => server.node.blocking.count === 1);
  await time.pass(1000);
  await client.command('RPUSH', 'jobs', 'first');
  expect(await staying.until('first')).toBe('*2 jobs first');
});

test('an invalidation waits for the reply that middleware holds', async () => {
  const [read, invalidated] = [latch(), latch()];
  const { server, text } = await gatewayWith([
    async (command, next) => {
      await next(command);
      if (command.name !== 'GET') return;
      command.client.onPush((values) => (invalidated.open(), values));
      read.open();
      await invalidated;
    },
  ]);
  const replies = text().ask('HELLO 3; SET a old; CLIENT TRACKING ON; GET a', 'invalidate');
  await read;
  server.command('SET', 'a', 'new');
  expect(await replies).toMatch(/ old >2 invalidate \*1 a$/);
});

test('nothing reaches middleware before the login', async () => {
  const { client } = await gatewayWith([() => 'answered'], { requirepass: 'secret' });
  const replies = await client.pipeline([
    ['GET', 'a'],
    ['AUTH', 'secret'],
    ['SET', 'a', Buffer.alloc(MIB)],
  ]);
  expect(replies.map(String)).toEqual([expect.stringContaining('NOAUTH'), 'OK', 'answered']);
});

test('commands that wait in middleware count towards the memory limit', async () => {
  await using server = await startServer();
  let residentBytes = 100 * MIB;
  const world = realWorld({ memory: { limitBytes: 200 * MIB, residentBytes: () => residentBytes } });
  const hang: Middleware = ({ name }, next) => (name === 'SET' ? ((residentBytes = 195 * MIB), never) : next());
  await using gateway = await startGateway({ servers: [server], use: [hang] }, world);
  const [heavy, other] = [await connect(gateway.url), await connect(gateway.url)];
  await expect(heavy.command('SET', 'a', Buffer.alloc(20 * MIB))).rejects.toMatchObject({ code: 'CLOSED' });
  expect(await other.command('PING')).toBe('PONG');
});

test('rateLimit counts for each bucket, and lets clients connect', async () => {
  const { client } = await gatewayWith([rateLimit({ perSecond: 0.001, burst: 2, by: ({ database }) => database })]);
  const replies = await client.pipeline([
    ['INCR', 1],
    ['INCR', 1],
    ['INCR', 1],
    ['SELECT', 1],
    ['INCR', 1],
  ]);
  expect(replies.map(String)).toEqual(['1', '2', expect.stringContaining('ERR rate limit'), 'OK', '1']);
  const slow = await gatewayWith([rateLimit({ perSecond: 200, burst: 1 })]);
  expect(await slow.client.pipeline(Array.from({ length: 4 }, () => ['INCR', 1]))).toEqual([1, 2, 3, 4]);
  expect(() => rateLimit({ perMinute: 1 } as never)).toThrow("'perMinute'");
});

test.each<[object, string]>([
  [{ denied: ['GET'] }, "no option 'denied'"],
  [{ use: pass }, 'array of functions'],
  [{ configServers: [] }, 'either'],
  [{ settings: { middleware: 'file.mjs' } }, 'only cache-proxy'],
])('a wrong option is refused: %j', async (options, text) => {
  await using server = await startServer();
  await expect(startGateway({ servers: [server], ...options })).rejects.toThrow(text);
});

test('the workers of cache-proxy load a file', async () => {
  build();
  await using server = await startServer();
  const [folder, port] = [makeFolder(), freePort()];
  const flags = `--port ${port} --bind 127.0.0.1 --group 1 127.0.0.1:${server.port} --dir ${makeFolder()} --workers 2`;
  const start = (file: string) =>
    new Daemon('dist/bin/cache-proxy.js', [...flags.split(' '), '--middleware', file], folder);
  writeFileSync(join(folder, 'my #1.mjs'), "\uFEFFexport default [async (_, next) =>\r\n(await next()) ?? 'missing'];");
  const missing = start('none.mjs');
  expect([(await missing.ended).code, missing.log]).toEqual([1, expect.stringContaining('none.mjs')]);
  await start('./my #1.mjs').says(/Ready to accept/);
  for (let i = 0; i < 4; i++) expect(await (await connect(`127.0.0.1:${port}`)).command('GET', 'a')).toBe('missing');
});

const TENANT = "keyPrefix(() => 't:', { transparent: true })";
const COMPILED = `Object.defineProperty(exports, '__esModule', { value: true }); exports.default = [require('slotcache').${TENANT}];`;

test.each([
  ['a.mjs', false, `import { keyPrefix } from 'slotcache/proxy'; export default [${TENANT}];`],
  ['a.js', false, COMPILED],
  ['a.js', true, COMPILED],
])('%s finds the package; in a project: %s', async (file, isProject, source) => {
  build();
  await using server = await startServer();
  const [folder, port] = [makeFolder(), freePort()];
  const flags = `--port ${port} --bind 127.0.0.1 --group 1 127.0.0.1:${server.port} --middleware ${file}`.split(' ');
  mkdirSync(join(folder, 'node_modules'));
  if (isProject) symlinkSync(ROOT, join(folder, 'node_modules/slotcache'));
  writeFileSync(join(folder, file), `${source}\n\nlet = = 1;`);
  const wrong = new Daemon('dist/bin/cache-proxy.js', flags, folder);
  expect([(await wrong.ended).code, wrong.log]).toEqual([1, expect.stringContaining(`${file}:3: Unexpected`)]);
  writeFileSync(join(folder, file), source);
  await new Daemon('dist/bin/cache-proxy.js', flags, folder).says(/Ready to accept/);
  const [tenant, direct] = await Promise.all([port, server.port].map((each) => connect(`127.0.0.1:${each}`)));
  await direct.command('SET', 'other', 1);
  await tenant.command('EVAL', "redis.call('SET', KEYS[1] .. 'b', 1)", 1, '{a}');
  expect(await direct.command('GET', 't:{a}b')).toBe('1');
  expect(await tenant.pipeline([['DBSIZE'], ['FLUSHDB']])).toEqual([1, 'OK']);
  expect(await direct.command('KEYS', '*')).toEqual(['other']);
});

test('once all proxies of a cluster have middleware, one without any serves nobody', async () => {
  build();
  await using cluster = await startCluster({ groups: 1, replicas: 0, configs: 1 });
  const [folder, port, config] = [makeFolder(), freePort(), `127.0.0.1:${cluster.node('config 1').port}`];
  const ctl = ctlOf(config);
  const get = (url: string) =>
    connect(url).then((client) => client.command('GET', 't:k').finally(() => client.close()));
  writeFileSync(join(folder, 'a.mjs'), `import { keyPrefix } from 'slotcache'; export default [${TENANT}];`);
  const flags = `--port ${port} --bind 127.0.0.1 --config-servers ${config} --middleware a.mjs`.split(' ');
  await new Daemon('dist/bin/cache-proxy.js', flags, folder).says(/Ready to accept/);
  await sleep(2500);
  expect(await get(cluster.url)).toBeNull();
  await cluster.kill('proxy 1');
  await expect.poll(() => ctl(`proxies remove 127.0.0.1:${cluster.port}`)).toMatch(/^0/);
  await expect.poll(() => ctl('--json raw COMMON LIST')).toContain('require-middleware');
  await cluster.restart();
  await expect.poll(() => get(cluster.url).catch(String)).toContain('lacks the middleware');
  expect(await (await connect(`127.0.0.1:${port}`)).command('SET', 'k', 'v')).toBe('OK');
  await expect.poll(() => ctl('status')).toContain('no-middleware');
  expect(await ctl('settings set require-middleware no')).toMatch(/^0/);
  await expect.poll(() => get(cluster.url).catch(String)).toBe('v');
});
