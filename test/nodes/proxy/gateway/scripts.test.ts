/**
 * Before fixed servers of either kind, a script reaches neither the wrong server nor a denied command.
 */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { connect, startGateway } from 'slotcache';
import type { GatewayOptions } from 'slotcache/proxy';
import { startServer } from 'slotcache/testing';
import { RedisProcess } from '../../../harness/redis';

const CALL = 'return redis.call(unpack(ARGV))';
const LIBRARY = `#!lua name=all\nredis.register_function('call', function(_, args) return redis.call(unpack(args)) end)`;
const NON_LOCAL = /non local key/;
const KINDS = {
  'cache-server': () => startServer(),
  'redis-server': async () => {
    const redis = await RedisProcess.start();
    return { url: `redis://127.0.0.1:${redis.port}`, stop: () => redis.stop() };
  },
};

describe.each(Object.entries(KINDS))('before %s', (kind, start) => {
  let servers: { url: string; stop(): Promise<void> }[];
  beforeAll(async () => void (servers = await Promise.all([start(), start()])));
  afterAll(() => Promise.all(servers.map((server) => server.stop())));

  async function open(options: GatewayOptions = {}) {
    const gateway = await startGateway({ servers: servers.map(({ url }) => url), ...options });
    onTestFinished(() => gateway.stop());
    const client = await connect(gateway.url);
    if (options.deny === undefined) await client.command('FLUSHALL');
    return client;
  }

  test('each write of a script is refused, or can be read', async () => {
    const client = await open({ settings: { 'slot-rules': ['bull:*:{}', 'bq:*:'] } });
    const script = "return redis.call('SET', KEYS[1] .. ARGV[1], 1)";
    const digest = String(await client.command('SCRIPT', 'LOAD', script));
    const isRun = async (key: string, suffix: string): Promise<boolean> => {
      const words = [1, key, suffix];
      const replies = [
        ...(await client.pipeline([
          ['EVAL', script, ...words],
          ['EVAL', `#!lua\n${script}`, ...words],
          ['EVALSHA', digest, ...words],
        ])),
        (await client.pipeline([['MULTI'], ['EVALSHA', digest, ...words], ['EXEC']])).at(-1),
      ].map(String);
      const isStored = (await client.command('GET', key + suffix)) === '1';
      for (const reply of replies) expect(reply).toMatch(isStored ? /^OK$/ : NON_LOCAL);
      return isStored;
    };
    const refused = new Set<string>();
    for (let i = 0; i < 6; i++)
      for (const form of ['$', '{}$', '{$}', 'bull:$:', 'bq:$:', 'bull:{$}:'])
        for (const suffix of ['count', '{job}'])
          if (!(await isRun(form.replace('$', `k${i}`), suffix))) refused.add(`${form} ${suffix}`);
    expect([...refused].filter((each) => /^(?:\{\$|bull)|^bq.*count/.test(each))).toEqual([]);
    expect(refused).toContain('$ count');
    expect(refused).toContain('bq:$: {job}');
    expect(await client.command('DBSIZE')).toBe(((await client.command('KEYS', '*')) as string[]).length);
  });

  test('a script lists keys only within its slot', async () => {
    const client = await open();
    const call = (...words: string[]) => client.command('EVAL', CALL, 1, '{a}', ...words);
    await client.command('RPUSH', '{a}:list', 'x');
    const wide = ['KEYS *', 'KEYS {a*', 'SCAN 0', 'SCAN 0 MATCH {a}* MATCH *', 'SORT {a}:list BY w*', 'DBSIZE'];
    for (const line of [...wide, 'RANDOMKEY', 'FLUSHDB', 'flushall', 'SWAPDB 0 1'])
      await expect(call(...line.split(' ')), line).rejects.toThrow(NON_LOCAL);
    expect(await call('KEYS', '{a}:*')).toEqual(['{a}:list']);
    expect(await call('SCAN', '0', 'MATCH', '{a}:*', 'COUNT', '10000')).toEqual(['0', ['{a}:list']]);
    expect(await call('SORT', '{a}:list', 'BY', '{a}:w*', 'GET', '#')).toEqual(['x']);
    expect(await call('PUBLISH', 'news', 'x')).toBe(0);
    expect(await call('ECHO', 'x')).toBe('x');
    await expect(call('NONSENSE', 'x')).rejects.toThrow(/unknown/i);
    expect(await client.command('EVAL', "return redis.pcall('DBSIZE').err", 0)).toMatch(NON_LOCAL);
  });

  test('with `route`, a script uses only declared keys', async () => {
    const client = await open({ route: ({ key }) => servers[Number(key.endsWith(':count'))].url });
    expect(await client.command('EVAL', CALL, 1, '{a}', 'INCR', '{a}')).toBe(1);
    await expect(client.command('EVAL', CALL, 1, '{a}', 'INCR', '{a}:count')).rejects.toThrow(NON_LOCAL);
  });

  test('a script that another gateway has loaded does not run unchecked', async () => {
    const digest = String(await (await open()).command('SCRIPT', 'LOAD', CALL));
    const client = await open();
    const isKnown = kind === 'cache-server';
    expect(await client.command('SCRIPT', 'EXISTS', digest)).toEqual([Number(isKnown)]);
    await expect(client.command('EVALSHA', digest, 0, 'DBSIZE')).rejects.toThrow(isKnown ? NON_LOCAL : /NOSCRIPT/);
  });

  test('neither a script nor a function calls a denied command', async () => {
    const client = await open({ servers: [servers[0].url], deny: ['FLUSHALL', 'OBJECT'] });
    await client.command('SET', 'kept', 1);
    await client.command('FUNCTION', 'LOAD', 'REPLACE', LIBRARY);
    const ways = ['redis', '_G.redis', 'server', 'getfenv(0).redis', "loadstring('return redis')()"];
    for (const words of [
      ...ways.map((way) => ['EVAL', `return ${way}.call('flushAll')`, 0]),
      ['EVAL', "return redis.pcall('FLUSHALL')", 0],
      ['EVAL', CALL, 0, 'OBJECT', 'encoding', 'kept'],
      ['FCALL', 'call', 0, 'FLUSHALL'],
    ]) {
      await expect(client.command(...words), String(words)).rejects.toThrow();
      await client.pipeline([['MULTI'], words, ['EXEC'], ['WATCH', 'kept'], ['MULTI'], words, ['EXEC']]);
    }
    expect(await client.command('EVAL', CALL, 0, 'GET', 'kept')).toBe('1');
  });

  test('a function runs only where it can be checked, or is trusted', async () => {
    const client = await open();
    await client.command('FUNCTION', 'LOAD', 'REPLACE', LIBRARY);
    await expect(client.command('FCALL', 'call', 0, 'DBSIZE')).rejects.toThrow(
      kind === 'cache-server' ? NON_LOCAL : /trust-scripts/,
    );
    const trusting = await open({ settings: { 'trust-scripts': true } });
    expect(await trusting.command('FCALL', 'call', 1, 'a', 'INCR', 'a')).toBe(1);
  });
});
