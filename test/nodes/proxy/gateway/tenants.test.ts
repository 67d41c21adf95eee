/**
 * A transparent tenant cannot tell that it is one, and tenants never mix.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { Queue, QueueEvents, Worker } from 'bullmq';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { connect, keyPrefix, readThrough, startGateway, type Middleware } from 'slotcache';
import { commands, FLAG_BLOCKING } from 'slotcache/commands';
import type { GatewayOptions } from 'slotcache/proxy';
import { startCluster, startServer } from 'slotcache/testing';
import { Random } from '../../../../src/base';
import { randomSentence } from '../../../fuzz/sentences';
import { untilListening } from '../../../harness/bullmq';
import { RedisProcess } from '../../../harness/redis';
import { TextClient } from '../../../net/text-client';
import { rounds } from '../../../rounds';
import { gatewayWith } from './setup';

const byUser = (form = '$:') => keyPrefix(({ user }) => form.replace('$', user), { transparent: true });

/** Any name may log in. */
async function open(options: GatewayOptions = {}) {
  const server = await startServer();
  const destination = options.configServers ? {} : { servers: [server.url] };
  const gateway = await startGateway({ ...destination, use: [byUser()], login: ({ user }) => ({ user }), ...options });
  onTestFinished(() => gateway.stop().then(() => server.stop()));
  const as = (user: string) => connect(`redis://${encodeURIComponent(user)}:x@127.0.0.1:${gateway.port}`);
  const textAs = async (user: string) => {
    const client = new TextClient(gateway.port);
    await client.ask(`AUTH ${user} x`, 'OK');
    return client;
  };
  return { as, gateway, server, textAs };
}

/** These depend on time, chance, the order in a hash table or the length of a key, or concern the whole server. */
const UNEQUAL =
  /RAND|TTL|TIME|EXPIRE|EX$|SCAN|DUMP|DEBUG|TEST|CLAIM|^(?:SPOP|MIGRATE|MEMORY|OBJECT|XINFO|XPENDING|SWAPDB|FLUSHALL|LOLWUT|FUNCTION|SORT|RESTORE)/;
const DATA_COMMANDS = commands.all.filter(
  ({ declaration, name, subcommands }) =>
    /\b(?:write|readonly)\b/.test(declaration.flags) && subcommands === null && !UNEQUAL.test(name),
);
const CALL = 'return {KEYS, redis.pcall(unpack(ARGV))}';

/** Sets and keys have no order, so the letters are sorted. */
function lettersOf(reply: unknown): string {
  const plain = (_: string, value: unknown) =>
    value instanceof Map || value instanceof Set
      ? [...value]
      : value instanceof Error || typeof value === 'bigint'
        ? String(value)
        : value;
  return JSON.stringify(reply, plain).split('').sort().join('');
}

test.each([
  [2, '$ [é]:'],
  [3, '{$}:'],
])('two tenants get the replies of two servers, in RESP%d with the prefix %s', async (protocol, form) => {
  const { as } = await open({ use: [byUser(form)] });
  const pairs = await Promise.all(['ada', 'bob'].map(async (user) => [await as(user), (await gatewayWith([])).client]));
  for (const client of pairs.flat()) await client.command('HELLO', protocol);
  const property = fc.property(fc.nat(), async (seed) => {
    const random = new Random(seed);
    for (const client of pairs.flat()) await client.command('FLUSHALL');
    for (let step = 0; step < 1000; step++) {
      const spec = DATA_COMMANDS[random.below(DATA_COMMANDS.length)];
      const words =
        random.below(20) === 0 ? [['DBSIZE'], ['KEYS', '*']][random.below(2)] : randomSentence(random, spec);
      if (words.some((word) => /^[EP]X(AT)?$/i.test(word) || (spec.name === 'XADD' && word.includes('*')))) continue;
      const forms = [
        [['MULTI'], words, ['EXEC']],
        [['EVAL', CALL, 0, ...words]],
        [['EVAL', CALL, 1, 'key', ...words]],
        [words],
      ];
      const lines = forms[random.below((spec.flags & FLAG_BLOCKING) === 0 ? 4 : 3)];
      const [got, expected] = await Promise.all(pairs[random.below(2)].map((client) => client.pipeline(lines)));
      // A command whose keys cannot be found is refused before a server can name the mistake.
      if (/NOPERM/.test(String(got))) expect(String(expected), lines.join(' ')).toMatch(/ERR|WRONGTYPE/);
      else if (lettersOf(got) !== lettersOf(expected)) expect(got, lines.join(' ')).toEqual(expected);
    }
  });
  await fc.assert(property, { numRuns: rounds(1, 25), endOnFailure: true });
});

test('two tenants run BullMQ with the same names in a cluster of two groups', async () => {
  await using cluster = await startCluster({ configs: 1, replicas: 0 });
  const { as, gateway } = await open({ configServers: [cluster.node('config leader')], use: [byUser('{$}:')] });
  const run = async (username: string) => {
    const options = { connection: { host: gateway.host, port: gateway.port, username, password: 'x' } };
    const queue = new Queue('mail', options);
    const events = new QueueEvents('mail', options);
    const worker = new Worker('mail', async ({ data, id }) => `${username} ${String(data)} ${id}`, options);
    await untilListening(queue, events);
    const result: unknown = await (await queue.add('job', username, { delay: 10 })).waitUntilFinished(events);
    await Promise.all([worker, queue, events].map((each) => each.close()));
    return result;
  };
  expect(await Promise.all(['ada', 'bob'].map(run))).toEqual(['ada ada 1', 'bob bob 1']);
  const [ada, bob] = [await as('ada'), await as('bob')];
  const size = await bob.command('DBSIZE');
  for (const client of [ada, bob]) expect(await client.command('EVAL', "return redis.call('DBSIZE')", 0)).toBe(size);
  expect(await ada.pipeline([['FLUSHDB'], ['RANDOMKEY']])).toEqual(['OK', null]);
  expect(await bob.pipeline([['DBSIZE'], ['RANDOMKEY']])).toEqual([size, expect.stringMatching(/^bull:mail:/)]);
});

test('events, tracking and the list of clients show only the tenant', async () => {
  const { as, textAs } = await open({
    login: ({ user }) => ({ user, rules: ['~*', '&*', '+@all'] }),
    use: [keyPrefix(({ user }) => (user === 'root' ? null : `${user}:`), { transparent: true })],
  });
  const [ada, bob, listener, tracker] = [await as('ada'), await as('bob'), await textAs('ada'), await textAs('ada')];
  await (await as('root')).command('CONFIG', 'SET', 'notify-keyspace-events', 'KEA');
  await listener.ask('SUBSCRIBE __keyspace@0__:a; PSUBSCRIBE __key*', ':2');
  await tracker.ask('HELLO 3; CLIENT TRACKING ON BCAST', '+OK');
  await bob.command('SET', 'SECRET', 1);
  await ada.command('SET', 'a', 1);
  expect(await listener.until(':set a')).toBe(
    '*3 message __keyspace@0__:a set *4 pmessage __key* __keyspace@0__:a set *4 pmessage __key* __keyevent@0__:set a',
  );
  expect(await tracker.until('invalidate')).toBe('>2 invalidate *1 a');
  expect(String(await ada.command('CLIENT', 'LIST')).match(/user=\w+/g)).toEqual(Array(3).fill('user=ada'));
  const id = Number(await bob.command('CLIENT', 'ID'));
  await expect(ada.command('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id)).rejects.toThrow('NOPERM');
  expect(await (await as('bob')).command('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id)).toBe('OK');
  await expect(ada.command('CONFIG', 'GET', '*')).rejects.toThrow('NOPERM');
});

test('a flush needs the right to it, and stays within the tenant also if later middleware sends it', async () => {
  const wipe: Middleware = (command, next, send) => (command.name === 'TOUCH' ? send('FLUSHDB') : next());
  const { as, server } = await open({
    use: [byUser(), readThrough({ load: () => null, missingTtlMs: 60_000 }), wipe],
    login: ({ user }) => ({ user, rules: [`~${user}:*`, '+@all', user === 'ada' ? '-flushdb' : '-scan'] }),
    deny: ['FLUSHALL'],
  });
  const [ada, bob] = [await as('ada'), await as('bob')];
  for (const client of [ada, bob]) await client.command('SET', 'a', 1);
  for (const words of [['FLUSHDB'], ['EVAL', "redis.call('FLUSHDB')", 0], ['FLUSHALL']])
    await expect(ada.command(...words)).rejects.toThrow(/NOPERM|not allowed/);
  await bob.command('GET', 'missing');
  expect(await bob.command('DBSIZE')).toBe(1);
  await bob.command('TOUCH', 'a');
  expect(server.command('KEYS', '*')).toEqual(['ada:a']);
});

test('before a stock server, scripts run only with trust-scripts', async () => {
  const redis = await RedisProcess.start();
  onTestFinished(() => redis.stop());
  const run = async (isTrusted: boolean) => {
    const { as } = await open({ servers: [`127.0.0.1:${redis.port}`], settings: { 'trust-scripts': isTrusted } });
    return (await as('ada')).pipeline([
      ['EVAL', "return redis.call('INCR', KEYS[1])", 1, 'a'],
      ['GET', 'a'],
      ['DBSIZE'],
    ]);
  };
  expect(String(await run(false))).toContain('trust-scripts');
  expect(await run(true)).toEqual([1, '1', 1]);
});

test.each([
  [false, 'acme', 'acme:eu'],
  [false, 'acme:eu', 'acme'],
  [true, 'other', 'acme:eu'],
])('overlapping prefixes are refused (transparent: %s): %s, then %s', async (transparent, first, second) => {
  const { as } = await open({ use: [keyPrefix(({ user }) => `${user}:`, { transparent })] });
  for (const user of ['a', first, 'z']) expect(await (await as(user)).command('SET', 'a', 1)).toBe('OK');
  await expect((await as(second)).command('GET', 'a')).rejects.toThrow(/^NOPERM .*overlap/);
});

test('each command begins in a clean async context, and next() refuses what it cannot change', async () => {
  const storage = new AsyncLocalStorage<string>();
  const inherited = new Set();
  const tracing: Middleware = (command, next) => {
    inherited.add(storage.getStore());
    storage.enterWith(command.name);
    const changed = { ...command, user: 'ada' };
    const marked = {
      ...command,
      ...(command.name === 'GET' && { database: 1 }),
      ...(command.name === 'TTL' && { isWrite: true }),
    };
    return storage.run(command.user, () => next(command.name === 'DEL' ? changed : marked));
  };
  const { client } = await gatewayWith([tracing, async (_, next) => Promise.resolve().then(() => next())]);
  await client.pipeline(Array.from({ length: 500 }, (_, i) => ['INCR', i % 7]));
  expect(inherited).toEqual(new Set([undefined]));
  await expect(client.command('DEL', 'a')).rejects.toThrow('next() cannot change `user`');
  await expect(client.command('GET', 'a')).rejects.toThrow('next() cannot change `database`');
  await expect(client.command('TTL', 'a')).rejects.toThrow('next() cannot change `isWrite`');
  expect(await client.command('INCR', 'a')).toBe(1);
});

test('the login hook decides who a client is, sees failures, and RESET ends its effect', async () => {
  const seen: string[] = [];
  const { gateway } = await open({
    use: [],
    settings: { user: ['root', 'on', '>secret', '+@all'] },
    async login({ isValid, password, user }) {
      seen.push(`${user} ${isValid}`);
      if (password === 'down') throw new Error('SECRET');
      return { token: { user: 'ada' }, sudo: 'root', banned: null }[password];
    },
  });
  const [client, stranger, root] = [1, 2, 3].map(() => new TextClient(gateway.port));
  expect(await stranger.ask('AUTH any; AUTH root banned; AUTH down; GET a', 'NOAUTH')).toMatch(
    /^-WRONGPASS.* -WRONGPASS.* -ERR the login could not be checked[^A-Z]* -NOAUTH/,
  );
  expect(await client.ask('HELLO 2 AUTH x token; ACL WHOAMI; ACL LIST', 'NOPERM')).toContain(' ada -NOPERM');
  // A change of the users must neither close the one client nor admit the other.
  expect(await root.ask('AUTH root secret; ACL SETUSER other; PING', 'PONG')).toBe('+OK +OK +PONG');
  expect(await stranger.ask('GET a; AUTH sudo; ACL WHOAMI', 'root')).toMatch(/^-NOAUTH/);
  expect(await client.ask('INCR a; RESET; INCR a', 'NOAUTH')).toMatch(/^:1 \+RESET -NOAUTH/);
  expect(seen).toEqual(['default false', 'root false', 'default false', 'x false', 'root true', 'default false']);
});

test('a tenant with a slot scans only that, and lists its keys in a transaction', async () => {
  await using cluster = await startCluster({ configs: 1, groups: 3, replicas: 0 });
  const { as } = await open({ configServers: [cluster.node('config leader')], use: [byUser('{$}:')] });
  const [ada, bob] = [await as('ada'), await as('bob')];
  await ada.command('SET', 'only', 1);
  await bob.pipeline(Array.from({ length: 5000 }, (_, i) => ['SET', i, 1]));
  expect([await ada.command('SCAN', 0), await bob.command('DBSIZE')]).toEqual([['0', ['only']], 5000]);
  const lines = ['MULTI', 'RANDOMKEY', 'SET second 1', 'KEYS s*', 'DBSIZE', 'FLUSHDB', 'DBSIZE', 'EXEC'];
  expect((await ada.pipeline(lines.map((line) => line.split(' ')))).at(-1)).toEqual([
    'only',
    'OK',
    ['second'],
    2,
    'OK',
    0,
  ]);
});

test('neither scripts nor events show the leases of readThrough', async () => {
  const { as, server, textAs } = await open({
    use: [byUser(), readThrough({ load: () => null, missingTtlMs: 60_000 })],
  });
  await (await connect(server.url)).command('CONFIG', 'SET', 'notify-keyspace-events', 'KEA');
  const [ada, listener] = [await as('ada'), await textAs('ada')];
  await listener.ask('PSUBSCRIBE __key*', ':1');
  await ada.command('GET', 'missing');
  await ada.command('SET', 'last', 1);
  expect(await listener.until('set last')).not.toContain('loading');
  const script = "return {redis.call('DBSIZE'), redis.call('KEYS', '*'), redis.call('SCAN', 0, 'COUNT', 9999)[2]}";
  expect(await ada.command('EVAL', script, 0)).toEqual([1, ['last'], ['last']]);
});

test.each<object>([{ rule: ['+get'] }, { rules: undefined }])('a login with %o gives no rights', async (rest) => {
  const { as } = await open({ login: ({ user }) => ({ user, ...rest }) });
  await expect(as('ada')).rejects.toThrow('could not be checked');
});
