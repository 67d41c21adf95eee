/**
 * A tenant sees what it would see in a server of its own, or is refused.
 */
import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { connect, keyPrefix, type Client, type Reply } from 'slotcache';
import { commands, FLAG_BLOCKING } from 'slotcache/commands';
import { Random } from '../../../../src/base';
import { randomSentence } from '../../../fuzz/sentences';
import { KEYS } from '../../../fuzz/words';
import { rounds } from '../../../rounds';
import { gatewayWith } from './setup';

/** As a pattern, the prefix would match that of the other tenant. */
const PREFIX = 'ten[a]?é:';
const FOREIGN = ['', 'tenaxé:'].flatMap((prefix) => [...KEYS, 'SECRET'].map((key) => prefix + key));
const SEED = 'SET {t}s1 1; RPUSH {t}l1 1 2; ZADD {t}z1 1 a 2 b; HSET {t}h1 a 1; XADD {t}x1 1-1 a 1'.split('; ');
/** These change the connection, or wait. Other tests have them. */
const STATEFUL = /SUBSCRIBE$|^(?:MULTI|QUIT|HELLO|RESET|WATCH|WAIT.*|CLIENT (?:REPLY|TRACKING))$/;
/** The replies of these depend on time, chance, the port or the length of the key. */
const UNEQUAL = /RAND|TTL|TIME|SCAN$|^(?:SPOP|LASTSAVE|INFO|MEMORY|CLIENT|CLUSTER|SENTINEL|OBJECT|XINFO|BF.SCANDUMP)/;

const shown = (reply: unknown): string =>
  JSON.stringify(reply, (_, value: unknown) => {
    if (value instanceof Error) return 'error';
    return value instanceof Map || value instanceof Set
      ? [...value]
      : typeof value === 'bigint'
        ? String(value)
        : value;
  });

test.each([2, 3])('no command of the catalogue reaches beyond the tenant, in RESP%d', async (protocol) => {
  const shared = await gatewayWith([keyPrefix(() => PREFIX)]);
  const alone = await gatewayWith([]);
  for (const key of FOREIGN) shared.server.command('SET', key, 'SECRET');
  for (const { client } of [shared, alone]) await client.command('HELLO', protocol);
  const keysOf = ({ server }: typeof alone) => (server.command('KEYS', '*') as string[]).sort();
  const property = fc.property(fc.nat(), async (seed) => {
    const random = new Random(seed);
    for (const spec of commands.all.filter(({ name, subcommands }) => !STATEFUL.test(name) && subcommands === null)) {
      // Should MIGRATE ever pass, it must not dial a random host.
      const words =
        spec.name === 'MIGRATE'
          ? ['MIGRATE', '127.0.0.1', alone.server.port, KEYS[0], 0, 10]
          : randomSentence(random, spec);
      const lines = (spec.flags & FLAG_BLOCKING) === 0 ? [words] : [['MULTI'], words, ['EXEC']];
      const run = async (client: Client) => {
        await client.pipeline([['SELECT', 0], ['DEL', ...KEYS], ...SEED.map((line) => line.split(' '))]);
        return (await client.pipeline(lines)).at(-1);
      };
      const reply = await run(shared.client);
      expect(`${words.join()} ${shown(reply)} ${String(reply)}`).not.toMatch(/SECRET|ten\[a/);
      expect(
        keysOf(shared).filter((key) => !key.startsWith(PREFIX)),
        words.join(),
      ).toEqual([...FOREIGN].sort());
      expect(new Set(shared.server.command('MGET', ...FOREIGN) as Reply[])).toEqual(new Set(['SECRET']));
      if (String(reply).includes('NOPERM')) continue;
      // Sets and keys have no order.
      const letters = (each: unknown) => shown(each).split('').sort().join('');
      const expected = await run(alone.client);
      if (!UNEQUAL.test(spec.name) && !words.includes('*'))
        expect(letters(reply), words.join()).toBe(letters(expected));
      for (const each of [shared, alone])
        for (const key of keysOf(each)) if (each === alone || key.startsWith(PREFIX)) each.server.command('DEL', key);
    }
  });
  await fc.assert(property, { numRuns: rounds(1, 8), endOnFailure: true });
});

test.each([
  ['SET a 1; KEYS *; SCAN 0 COUNT 10000; SCAN 0 MATCH b MATCH * COUNT 10000', '*1 a *2 0 *1 a *2 0 *1 a'],
  ['RPUSH l 1; BLPOP l 0; ZADD z 1 m; HELLO 3; BZPOPMIN z 0', /\*2 l 1 .* \*3 z m ,1/],
  ['XADD s 1-1 a b; XREAD STREAMS s 0; HELLO 3; XREAD STREAMS s 0', /\*1 \*2 s \*1 .* %1 s \*1/],
  ['XREADGROUP GROUP STREAMS STREAMS STREAMS s >', "No such key 's'"],
  ['RPUSH {t}l s1; SET {t}s1 own; SORT {t}l BY nosort GET {t}* GET #', '*2 own s1'],
  [`EVAL "return redis.call('INCR', KEYS[1])" 1 a; GET a`, ':1 1'],
  [`EVAL "return redis.call('GET', 'SECRET')" 0`, 'ACL failure'],
  [`MULTI; EVAL "return redis.call('GET', 'SECRET')" 0; EXEC`, 'ACL failure'],
  [`WATCH a; MULTI; EVAL "return redis.call('GET', 'SECRET')" 1 a; EXEC`, 'ACL failure'],
  [`EVAL "return redis.call('SORT', KEYS[1], 'GET', '*')" 1 l`, 'denied'],
  [`EVAL "return redis.call('PUBLISH', 'news', 1)" 0`, 'ACL failure'],
  [
    'SUBSCRIBE __keyevent@0__:expired; CLIENT TRACKING ON BCAST; "XGROUP CREATE" s g $ MKSTREAM',
    /NOPERM.*NOPERM.*unknown/,
  ],
])('%s', async (lines, expected) => {
  const { server, text } = await gatewayWith([keyPrefix(() => PREFIX)]);
  for (const key of FOREIGN) server.command('SET', key, 'SECRET');
  expect(await text().ask(`${lines}; ECHO end`, 'end')).toMatch(expected);
});

test('a script may call no command without keys that shows or changes data', async () => {
  const { client } = await gatewayWith([keyPrefix(() => PREFIX)]);
  const keyless = commands.all.filter((spec) => spec.firstKey === 0 && !spec.movableKeys && spec.subcommands === null);
  const script = 'return redis.acl_check_cmd(unpack(ARGV))';
  const replies = await client.pipeline(keyless.map(({ name }) => ['EVAL', script, 0, ...name.split(' '), 1, 2, 3, 4]));
  const allowed = keyless.filter((spec, i) => replies[i] === 1 && !spec.declaration.flags.includes('noscript'));
  expect(allowed.map(({ name }) => name).sort()).toEqual(['ECHO', 'PING', 'SELECT', 'TIME']);
});

test('a script keeps the limits of its user, and leaves none to the next client', async () => {
  const { client, gateway } = await gatewayWith([keyPrefix(({ user }) => (user === 'default' ? null : `${user}:`))]);
  await client.command('ACL', 'SETUSER', 'ada', 'on', '>secret', '~*', '+@all', '-incr');
  const ada = await connect(`redis://ada:secret@127.0.0.1:${gateway.port}`);
  const words = ['EVAL', "return redis.call('INCR', KEYS[1])", 1, 'a'];
  await expect(ada.command(...words)).rejects.toThrow('User ada has no permissions');
  expect(await client.command(...words)).toBe(1);
});

test('channels, patterns and invalidations have the names of the tenant', async () => {
  const { client, server, text } = await gatewayWith([keyPrefix(() => PREFIX)]);
  const [subscriber, tracker] = [text(), text()];
  expect(await subscriber.ask('SUBSCRIBE news; PSUBSCRIBE *', ':2')).toBe('*3 subscribe news :1 *3 psubscribe * :2');
  for (const channel of ['news', 'tenaxé:news']) server.command('PUBLISH', channel, 'SECRET');
  await client.command('PUBLISH', 'news', 'own');
  expect(await subscriber.until('* news own')).toBe('*3 message news own *4 pmessage * news own');
  expect(
    await client.pipeline([
      ['PUBSUB', 'CHANNELS'],
      ['PUBSUB', 'NUMSUB', 'news'],
    ]),
  ).toEqual([['news'], ['news', 1]]);
  await tracker.ask('HELLO 3; CLIENT TRACKING ON; GET a', '+OK _');
  await client.command('SET', 'a', 1);
  expect(await tracker.until('invalidate')).toBe('>2 invalidate *1 a');
});

test('rateLimit and readThrough import only public names', () => {
  const folder = 'src/nodes/proxy/gateway/included';
  const lines = readFileSync('test/package/reference/public-names.txt', 'utf8').split('\n');
  // These three only spell the names of its own keys, which data nodes must know too.
  const known = new Set([...lines.map((line) => line.split(' ')[1]), 'isLease', 'leaseOf', 'withoutLeases']);
  // Its misses are shared with openCache, and follow the same rule.
  for (const name of ['Miss', 'Loader']) known.add(name);
  // The rate of a user has the same bounds, and leaves out the same commands.
  for (const name of ['DELAY_MS_MAX', 'DELAY_MS_MIN', 'isNameFreeOfRate']) known.add(name);
  const code = ['rate-limit.ts', 'read-through.ts', '../../../../parts/loading/miss.ts'].map((file) =>
    readFileSync(`${folder}/${file}`, 'utf8'),
  );
  const names = [...code.join('').matchAll(/^import \{([^}]*)\} from '\./gm)].flatMap(([, list]) => list.split(','));
  expect(names).not.toEqual([]);
  expect(names.filter((name) => !known.has(name.replace('type ', '').trim()))).toEqual([]);
});

test.each([70, 2047, 2048])('a command with %i keys gets the prefix for each', async (count) => {
  const { client, server } = await gatewayWith([keyPrefix(() => 'ada:')]);
  const keys = Array.from({ length: count }, (_, i) => `{t}${i}`);
  const values = keys.map((_, i) => (i === 0 ? 'long'.repeat(20_000) : String(i)));
  await client.command('GET', keys[0]);
  await client.command('MSET', ...keys.flatMap((key, i) => [key, values[i]]));
  expect(await client.command('MGET', ...keys)).toEqual(values);
  expect(server.command('MGET', ...keys.map((key) => `ada:${key}`))).toEqual(values);
});

test('long replies, errors that quote a key and PUBLISH keep their order in a pipeline', async () => {
  const { client, server } = await gatewayWith([keyPrefix(() => 'ada:')]);
  const long = 'long'.repeat(12_000);
  await client.command('SET', 'long', long);
  const [get, publish] = [
    ['GET', 'long'],
    ['PUBLISH', 'room', 'hello'],
  ];
  const readMissing = ['XPENDING', 'missing', 'group'];
  for (let round = 0; round < 3; round++) {
    expect(await client.pipeline([get, get, publish, get])).toEqual([long, long, 0, long]);
    const replies = await client.pipeline([publish, readMissing, get, ['DBSIZE'], get]);
    const error = expect.objectContaining({ message: expect.stringContaining("key 'missing'") as unknown }) as unknown;
    expect(replies).toEqual([0, error, long, expect.any(Error), long]);
  }
  expect(server.command('KEYS', '*')).toEqual(['ada:long']);
});
