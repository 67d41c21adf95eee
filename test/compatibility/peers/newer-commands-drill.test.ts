/**
 * Random commands of Redis 8.8 and Valkey 9.1, beside the installed servers (installed.ts). Replies and events are the
 * same, our replica follows their masters, and Redis 6.2 follows ours. Each expiry is long past or far away.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { Random, realTimers } from '../../../src/base';
import { commands } from '../../../src/commands';
import { Client } from '../../../src/public';
import { isSpoken } from '../../fuzz/comparison';
import { randomSentence, type Sentence } from '../../fuzz/sentences';
import { one } from '../../fuzz/words';
import { until } from '../../harness/until';
import { SEED } from '../oracle/oracle-stage';
import { follow, infoOf, OwnPeer, stopAll, stopLater, type Peer } from '../../nodes/server/replicas';
import { installedPeers } from './installed';

const NUMBER = '0|1|-1|5|-7|20|0.1|2.5|-1e30|inf|-inf|x|9007199254740991|9223372036854775807|-9223372036854775808';
const TIME = '4000000000000|4100000000000|4200000000000|1|-1|x|80000000000000';
const FIELDS = 'FIELDS 2 a|b|c a|b|d';
const CORNER = '1.1|4.3|9.7|13.2|17.9 41.3|44.1|47.7|52.9';
const POLYGON = `BYPOLYGON 5|5|5|5|2|6|x ${Array(5).fill(CORNER).join(' ')}`;

/** A form is a beginning and options, some of which follow it in any order. `a|b` is one of these words. */
type Form = readonly string[];

const OF_REDIS: readonly Form[] = [
  ['INCREX n|n|m|z', `BYINT|BYFLOAT ${NUMBER}`, `LBOUND ${NUMBER}`, `UBOUND ${NUMBER}`, 'SATURATE'],
  ['INCREX n|m', `PXAT|EXAT ${TIME}`, 'ENX', 'PERSIST|SATURATE|EX', 'UBOUND 5'],
  [`SET|GETSET|SETNX|MSET n|m|d ${NUMBER}`],
  ['DEL n|m|d|h|z'],
  ['RENAME n|z|s d'],
  ['COPY n|z|s d', 'REPLACE'],
  ['BITOP NOT d n'],
  ['BITCOUNT|BITPOS n|d', '1', '0|-1|x', '-2', 'BIT'],
  ['SUNIONSTORE d s'],
  ['SORT s ALPHA STORE d'],
  ['SADD s a|b|e'],
  ['ZADD z 1|2.5|inf a|b|c'],
  ['ZUNION|ZINTER 2 z|d s|z WITHSCORES', 'AGGREGATE COUNT', 'AGGREGATE COUNT|MAX', 'WEIGHTS 2|0.5|inf 3|-inf'],
  ['ZUNIONSTORE|ZINTERSTORE d 2 z|d s|z', 'AGGREGATE COUNT', 'AGGREGATE COUNT|MIN', 'WEIGHTS 2|0.1|inf 3|-inf'],
];
const OF_FIELDS: readonly Form[] = [
  ['HSET|HMSET h a|b 1 b|c|d 2'],
  ['HSETNX|HINCRBY|HINCRBYFLOAT h a|b|d 1'],
  ['HDEL h a|b a|c|d'],
  [`HGETDEL|HPERSIST h ${FIELDS}`],
  [`HPEXPIREAT h|h|h|n ${TIME}`, FIELDS, FIELDS, 'NX|XX|GT|LT', 'XX|GT|FIELDS|0'],
  ['HGETEX h|h|h|n', FIELDS, FIELDS, `PXAT ${TIME}`, 'PERSIST|PERSIST|FIELDS|KEEPTTL'],
  ['HSETEX h|h|h|n', 'FIELDS 2 a|b 1 c|d 2', 'FIELDS 1|1|3 a 3', `PXAT ${TIME}`, 'FNX|FXX|KEEPTTL'],
];
const OF_VALKEY: readonly Form[] = [
  ['GEOADD g 2|5|8|11|14|17 42|45|48|51 a|b|c|d|e|f|g|h|i|j|k|l'],
  [`GEOSEARCH g ${POLYGON}`, 'WITHDIST', 'WITHHASH', 'COUNT 2 ANY'],
  [`GEOSEARCHSTORE d g ${POLYGON}`],
  ['ZSCAN d 0 NOSCORES', 'MATCH [a-e]'],
  ['HSETEX h NX|XX FNX|FXX|KEEPTTL|XX FIELDS 1 a|b 1|2'],
  ['DEL d|h'],
];
/** Valkey accepts and propagates these, but we refuse them from a client. */
const LENIENT: readonly Form[] = [
  ['HPERSIST|HGETDEL h FIELD 1 a|b'],
  ['HPEXPIREAT h 4000000000000 FIELD 1 a|b'],
  ['LSET {t}l1|{t}l2 4294967296|-4294967297 a|b'],
  [`HPEXPIREAT h ${TIME} XX GT|LT ${FIELDS}`],
  ['HSETEX h KEEPTTL KEEPTTL FIELDS 1 a|b 4'],
  ['HSETEX h FXX FXX PXAT x PXAT 4100000000000 FIELDS 1 a|b 5'],
];
const OF_LISTS: readonly Form[] = [
  ['RPUSH k|l a|b|c 1|2|3'],
  ['LMOVEM k|l k|l LEFT|RIGHT LEFT|RIGHT COUNT|EXACTLY 1|3|70|999 OBO|BULK'],
  ['PEXPIREAT k|l 4000000000000'],
];

/** Describes all keys. Scores are rounded, because the last bit of a distance may differ. */
const CONTENTS = `
  local lines = {}
  for _, key in ipairs(redis.call('KEYS', '*')) do
    local kind, parts = redis.call('TYPE', key).ok, {}
    if kind == 'string' then parts = {redis.sha1hex(redis.call('GET', key))} end
    if kind == 'list' then parts = redis.call('LRANGE', key, 0, -1) end
    if kind == 'set' then parts = redis.call('SMEMBERS', key) end
    for i, member in ipairs(kind == 'zset' and redis.call('ZRANGE', key, 0, -1) or {}) do
      parts[i] = member .. string.format(' %.9g', math.abs(redis.call('ZSCORE', key, member)))
    end
    for i, field in ipairs(kind == 'hash' and redis.call('HKEYS', key) or {}) do
      local expiry = redis.pcall('HPEXPIRETIME', key, 'FIELDS', 1, field)[1] or -1
      parts[i] = field .. ' ' .. redis.call('HGET', key, field) .. ' ' .. math.min(expiry, 2^46 - 1)
    end
    lines[#lines + 1] = key .. ' ' .. kind .. (redis.call('TTL', key) > 0 and ' expires' or '')
    for i, part in ipairs(parts) do lines[#lines + 1] = key .. ' ' .. (kind == 'list' and i or '') .. ' ' .. part end
  end
  return lines`;

const WRITES = commands.all.filter(
  (spec) => isSpoken(spec, 'ours') && spec.isWrite && !/stream|module/.test(spec.family),
);

function sentencesOf(random: Random, forms: readonly Form[], count: number): Sentence[] {
  return Array.from({ length: count }, () => {
    const [beginning, ...options] = one(random, forms);
    const chosen = Array.from({ length: options.length === 0 ? 0 : random.below(4) }, () => one(random, options));
    return [beginning, ...chosen]
      .join(' ')
      .split(' ')
      .map((word) => one(random, word.split('|')));
  });
}

function run(peer: Peer, sentences: readonly Sentence[]): Promise<unknown[]> {
  return Promise.all(
    sentences.map((words) => peer.say(...words.map((word) => Buffer.from(word, 'latin1'))).catch(String)),
  );
}

async function contentsOf(peer: Peer): Promise<string[]> {
  return ((await peer.say('EVAL', CONTENTS, '0')) as string[]).sort();
}

async function expectToFollow(master: Peer, replica: Peer, round: number): Promise<void> {
  await master.say('SET', 'round', String(round));
  await until(async () => (await replica.say('GET', 'round')) === String(round));
  expect(await contentsOf(replica)).toEqual(await contentsOf(master));
}

/** Returns each sentence with its reply and its events. */
async function observe(peer: Peer, letters: string, sentences: readonly Sentence[]): Promise<string[]> {
  let events = '';
  const subscriber = await Client.connect({ host: '127.0.0.1', port: peer.port }, realTimers, {
    push: ({ values }) => void (events += ` ${values.slice(2).join(' ')}`),
  });
  await peer.say('CONFIG', 'SET', 'notify-keyspace-events', letters);
  await subscriber.command('HELLO', 3);
  subscriber.tell('PSUBSCRIBE', '*');
  await subscriber.command('PING');
  const replies = await run(
    peer,
    sentences.flatMap((words) => [words, ['PUBLISH', 'END', '']]),
  );
  await subscriber.command('PING');
  const ofEach = events.split('END');
  return sentences.map((words, i) => `${words.join(' ')} => ${String(replies[2 * i])};${ofEach[i]}`);
}

afterEach(stopAll);

describe.each(installedPeers())('$name', (installed) => {
  const isRedis = installed.name.startsWith('redis-8.8');
  const isNew = isRedis || installed.name.startsWith('valkey-9.1');

  test.runIf(isNew)('replies and events are the same', async () => {
    const peers = [stopLater(await OwnPeer.start()), await installed.start()];
    const sentences = sentencesOf(new Random(SEED), isRedis ? [...OF_REDIS, ...OF_FIELDS] : OF_VALKEY, 5000);
    const [ours, theirs] = await Promise.all(
      peers.map((peer) => observe(peer, isRedis ? 'AEocSTIV' : 'AE', sentences)),
    );
    expect(ours.flatMap((line, i) => (line === theirs[i] ? [] : [line, theirs[i]])).slice(0, 10)).toEqual([]);
    expect(await contentsOf(peers[0])).toEqual(await contentsOf(peers[1]));
  });

  test.runIf(isNew)('our replica applies all writes', async () => {
    const master = await installed.start(['--repl-diskless-sync-delay', '0']);
    const replica = stopLater(await OwnPeer.start());
    await follow(replica, master);
    const random = new Random(SEED);
    for (let round = 0; round < 20; round++) {
      const writes = WRITES.map((spec) => randomSentence(random, spec)).filter((words) => isComparable(words));
      // Within a transaction, no command blocks.
      await run(
        master,
        writes.flatMap((words) => [['MULTI'], words, ['EXEC']]),
      );
      await run(
        master,
        sentencesOf(random, [...OF_REDIS, ...OF_FIELDS, ...OF_VALKEY, ...LENIENT, ['SPOP s', '1|9']], 150),
      );
      await expectToFollow(master, replica, round);
    }
    expect(await infoOf(replica, 'unexpected_error_replies'), replica.log.join('\n')).toBe('0');
  });

  test.runIf(installed.level === 6.2)('it applies what the new writes propagate', async () => {
    const master = stopLater(await OwnPeer.start({ 'repl-diskless-sync-delay': '0' }));
    const replica = await installed.start();
    await follow(replica, master);
    const random = new Random(SEED);
    for (let round = 0; round < 20; round++) {
      await run(master, sentencesOf(random, [...OF_REDIS, ...OF_VALKEY, ...OF_LISTS], 150));
      await expectToFollow(master, replica, round);
    }
    expect(await infoOf(replica, 'unexpected_error_replies')).toBe('0');
  });
});

function isComparable(words: Sentence): boolean {
  // If all writes of a BITFIELD fail, Redis enlarges the string and does not propagate that.
  if (words.some((word) => /^FAIL$/i.test(word))) return false;
  // A random time to live may be one of the small numbers at the edges of ranges.
  return !words.some((word) => /[EP]X/i.test(word)) || !words.some((word) => /^[1-9]\d{1,4}$/.test(word));
}
