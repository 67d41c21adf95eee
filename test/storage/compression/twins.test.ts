/** Nobody can tell: a node that compresses everything replies, propagates, reports and saves like one that compresses nothing. */
import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { commands } from '../../../src/commands';
import { SnapshotWalk, TransferFormat } from '../../../src/storage';
import { DATABASE_COMMANDS } from '../../fuzz/keyspace-stress';
import { randomSentence, type Sentence } from '../../fuzz/sentences';
import { KEYS_OF, one } from '../../fuzz/words';
import { JournaledNode } from '../../nodes/server/journaled';
import { rounds, seedsUpTo } from '../../rounds';
import { compressEverything } from './everything';
import { checkCounts, documentOf } from './values';

const SPECS = commands.all.filter(
  ({ family, keyLayout, name }) =>
    /^(string|bitmap|hyperloglog|hash|generic|expire|list|set|sorted-set|stream)$/.test(family) &&
    !/^B[LRZ]/.test(name) &&
    keyLayout.specs.length > 0 &&
    name !== 'MIGRATE',
);
const OTHERS: readonly Sentence[] = [
  ...DATABASE_COMMANDS,
  ...['WATCH {t}s1 {t}h1', 'MULTI', 'EXEC', 'EXEC', 'EXEC', 'DEBUG DIGEST', 'RPUSH {t}l1 1 2 3'].map((line) =>
    line.split(' '),
  ),
  'SORT {t}l1 ALPHA BY {t}s* GET {t}s* GET {t}h*->a'.split(' '),
  'BITOP XOR {t}s1 {t}s1 {t}s2 {t}s3 {t}b1'.split(' '),
  ['EVAL', "redis.call('SET', '{t}s1', ARGV[1]) return redis.call('MGET', '{t}s1', '{t}s2')", '0', documentOf(1)],
];

const JSON_LINES = [
  'JSON.SET {t}j $ {} NX',
  'JSON.GET {t}j',
  'JSON.GET {t}j $.#',
  'JSON.DEL {t}j $.#',
  'JSON.OBJKEYS {t}j',
  'COPY {t}j {t}j2 REPLACE',
  'JSON.NUMINCRBY {t}j $.#.* 1',
  'JSON.ARRINSERT {t}j $.# 1 7',
  'JSON.ARRPOP {t}j $.# 0',
  'JSON.STRAPPEND {t}j $.#[*] "more"',
];

function sentenceOf(random: Random): Sentence {
  const chance = random.fraction();
  if (chance < 0.05) return one(random, OTHERS);
  if (chance > 0.4) return randomSentence(random, one(random, SPECS));
  const text = documentOf(random.below(300), 1 + random.below(3));
  const end = text.slice(random.below(550));
  const name = `m${random.below(40)}`;
  return one(random, [
    ['SET', one(random, KEYS_OF.string), end],
    ['HSET', one(random, KEYS_OF.hash), name, end],
    [one(random, ['LPUSH', 'RPUSH']), one(random, KEYS_OF.list), end, name],
    ['SADD', one(random, KEYS_OF.set), text],
    ['ZADD', one(random, KEYS_OF['sorted-set']), String(random.below(3)), text],
    ['XADD', one(random, KEYS_OF.stream), '*', name, end],
    [
      'JSON.SET',
      '{t}j',
      random.below(20) === 0 ? '$' : `$.${name}`,
      one(random, [text, `[${text},"${'long '.repeat(300)}"]`]),
    ],
    one(random, JSON_LINES).replace('#', name).split(' '),
  ]);
}

test.each(seedsUpTo(rounds(1, 24)))('random commands, seed %i', (seed) => {
  const random = new Random(seed);
  const twins = [0, 1].map(() => {
    const server = new JournaledNode(seed, {
      'notify-keyspace-events': 'KEA',
      'proto-max-bulk-len': '4mb',
      'list-max-listpack-size': seed % 2 === 0 ? '-2' : '4',
      'stream-node-max-entries': '4',
    });
    const { keyspace } = server.node;
    return { server, keyspace, client: server.client(), listener: server.client() };
  });
  const same = (what: string, work: (twin: (typeof twins)[0], i: number) => string): void =>
    expect(work(twins[0], 0), what).toBe(work(twins[1], 1));
  compressEverything(twins[0].keyspace);
  for (const line of ['HELLO 3', 'PSUBSCRIBE *', 'CLIENT TRACKING ON BCAST'])
    same(line, ({ listener }) => listener.say(...line.split(' ')));
  for (let round = 0; round < rounds(30, 100); round++) {
    const walks = twins.map(({ keyspace }) => new SnapshotWalk(keyspace, new TransferFormat(keyspace)));
    for (let i = 0; i < 100; i++) {
      const words = sentenceOf(random);
      same(words.join(' '), ({ client }) => client.say(...words));
      if (i === 50)
        same('the snapshot', (_, k) => `${walks[k].run(() => false)}${walks[k].out.take().toString('latin1')}`);
    }
    for (const { keyspace, server } of twins) {
      server.nowMs += round % 10 === 0 ? 13 * 3_600_000 : 1000;
      keyspace.compression.tick();
      keyspace.compression.run(() => false);
      checkCounts(keyspace);
    }
    same('the events', ({ listener }) => listener.say('PING'));
  }
  same('the journal', ({ server }) => server.taken().toString('latin1'));
  expect(twins[0].keyspace.records.compressed.partCount).toBeGreaterThan(0);
  expect(twins[0].keyspace.records.compressed.decompressions).toBeGreaterThan(100);
});
