/**
 * Values that are too large for one RESTORE, and clients that change them in every way.
 */
import { createHash } from 'node:crypto';
import { expect, onTestFinished } from 'vitest';
import { Random } from '../../../src/base';
import { connectTo } from '../../harness/daemon';
import { SEED } from '../../compatibility/oracle/oracle-stage';
import type { Peer } from '../server/replicas';

const ELEMENTS = 12_000;
const PADDING = '.'.repeat(150);
const FAR_MS = 9e12;

type Pick = (below: number) => number;

interface LargeValue {
  /** The command that adds an element. `@` stands for the key, and `~` for padding. */
  add(i: number): string;
  readonly afterwards?: string[];
  /** Commands of which one is sent. */
  changes(i: number, pick: Pick, hasFieldExpiries: boolean): string[];
  readonly read: string;
}

const LIST = { add: (i: number) => `RPUSH @ ${i}~`, read: 'LRANGE @ 0 -1' };
const SORTED = { add: (i: number) => `ZADD @ ${i % 5000} ${i}~`, read: 'ZRANGE @ 0 -1 WITHSCORES' };

/** The names need drafts of each form: with a tag, under a slot rule, and with a stray brace. */
export const LARGE_VALUES: Record<string, LargeValue> = {
  'odd}string': {
    add: (i) => `SETRANGE @ ${i * 800} ${i}`,
    changes: (i) => [`SETBIT @ ${i * 6400 + 7} 1`, `APPEND @ ${i}`, `BITFIELD @ INCRBY u4 ${i * 6400 + 4} 1`],
    read: 'GET @',
  },
  'bull:mail:wait': {
    ...LIST,
    changes: (i, pick) => [
      ...['LPUSH', 'RPUSH', 'LPUSHX'].map((name) => `${name} @ a${pick(1e9)} b${pick(1e9)}`),
      'LPOP @',
      'RPOP @ 2',
      'LTRIM @ 1 -2',
      `LSET @ ${(i >> 1) - 3000} c${pick(1e9)}`,
    ],
  },
  '{q}ring': {
    ...LIST,
    changes: (i) => ['RPOPLPUSH @ @', 'LMOVE @ {q}out LEFT LEFT', 'LMOVE {q}out @ RIGHT RIGHT', `LPUSH @ ${i}`],
  },
  '{s}set': {
    add: (i) => `SADD @ ${i}~`,
    afterwards: ['EXPIRE @ 5000'],
    changes: (i) => [`SADD @ ${i} ${i}~`, `SREM @ ${i}~`, 'SPOP @', `SMOVE @ {s}out ${i}~`, 'EXPIRE @ 5000'],
    read: 'SMEMBERS @',
  },
  hash: {
    add: (i) => `HSET @ ${i}~ ${i}`,
    changes: (i, _, hasFieldExpiries) => [
      `HINCRBY @ ${i}~ 1`,
      `HDEL @ ${i}~`,
      `HSETNX @ ${i}~ 0`,
      `HINCRBYFLOAT @ ${i} 0.5`,
      ...(hasFieldExpiries ? [`HPEXPIREAT @ ${FAR_MS + i} FIELDS 1 ${i}~`] : []),
    ],
    read: 'HGETALL @',
  },
  scores: {
    ...SORTED,
    changes: (i) => [`ZINCRBY @ 0.5 ${i}~`, `ZADD @ GT 99 ${i}~`, `ZREM @ ${i}~`, `ZREMRANGEBYSCORE @ ${i} ${i}`],
  },
  ranks: {
    ...SORTED,
    changes: (i, pick) => [
      `ZINCRBY @ ${pick(9000) - 4500} ${i}~`,
      `ZADD @ ${i - 3000} ${i}a~ ${i} ${i}b~`,
      `ZADD @ NX 1 ${pick(50)}~`,
      'ZPOPMIN @',
      'ZPOPMAX @',
      'ZREMRANGEBYRANK @ 3 3',
      `ZREMRANGEBYRANK @ 0 -${ELEMENTS}`,
    ],
  },
  stream: {
    add: (i) => `XADD @ 1-${i} f ${i}~`,
    afterwards: [
      'XGROUP CREATE @ g 0',
      'XGROUP CREATE @ late $',
      'XGROUP CREATECONSUMER @ late idle',
      'XREADGROUP GROUP g a COUNT 5000 STREAMS @ >',
      'XDEL @ 1-3000',
      'XTRIM @ MINID 1-20',
    ],
    changes: (i, pick) => [
      `XADD @ MAXLEN ${ELEMENTS} * f ${i}~`,
      `XREADGROUP GROUP g c${pick(3)} COUNT 2 STREAMS @ >`,
      `XACK @ g 1-${i}`,
      `XCLAIM @ g b 0 1-${4000 + i}`,
    ],
    read: 'XRANGE @ - +',
  },
};

const wordsOf = (line: string, key: string) => line.replaceAll('@', key).replaceAll('~', PADDING).split(' ');

export async function fill({ port }: { port: number }, keys: readonly string[]): Promise<void> {
  const client = await connectTo(port);
  for (const key of keys) {
    const value = LARGE_VALUES[key];
    const lines = [...Array.from({ length: ELEMENTS }, (_, i) => value.add(i)), ...(value.afterwards ?? [])];
    const replies = await client.pipeline(lines.map((line) => wordsOf(line, key)));
    expect(replies.find((reply) => reply instanceof Error)).toBeUndefined();
  }
}

/** Sends changes until the returned function is called. */
export async function keepChanging({ port }: { port: number }, keys: readonly string[], hasFieldExpiries = false) {
  const client = await connectTo(port);
  const random = new Random(SEED);
  const pick: Pick = (below) => random.uint32() % below;
  const changeOf = (key: string) => {
    const lines = LARGE_VALUES[key].changes(pick(ELEMENTS), pick, hasFieldExpiries);
    return wordsOf(lines[pick(lines.length)], key);
  };
  let isOver = false;
  const ended = (async () => {
    while (!isOver) {
      const replies = await client.pipeline([...keys, ...keys, ...keys].map(changeOf));
      expect(replies.find((reply) => reply instanceof Error)).toBeUndefined();
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  })();
  ended.catch(() => undefined);
  onTestFinished(() => void (isOver = true));
  return async () => {
    isOver = true;
    await ended;
  };
}

/** Describes the values without the help of the mirror. */
export async function digestsOf(peer: Peer, keys: readonly string[], hasFieldExpiries = false) {
  const digests: Record<string, unknown> = {};
  const digest = (value: unknown) => createHash('sha1').update(String(value)).digest('hex');
  for (const key of keys) {
    const reply = (await peer.say(...wordsOf(LARGE_VALUES[key].read, key))) as string[];
    const pairs = () => reply.flatMap((field, i) => (i % 2 === 0 ? [`${field} ${reply[i + 1]}`] : [])).sort();
    const content = key === 'hash' ? pairs() : key === '{s}set' ? reply.sort() : reply;
    digests[key] = [reply?.length, digest(content), Math.ceil(Number(await peer.say('TTL', key)) / 1000)];
    if (key === 'hash' && hasFieldExpiries) {
      const fields = content.map((pair) => pair.split(' ')[0]);
      digests['expiries'] = digest(await peer.say('HPEXPIRETIME', key, 'FIELDS', `${fields.length}`, ...fields));
    }
    if (key !== 'stream') continue;
    const pending = (await peer.say('XPENDING', key, 'g', '-', '+', '1000000')) as string[][];
    digests['pending'] = digest(pending.map(([id, consumer, , deliveries]) => [id, consumer, deliveries]));
    digests['groups'] = ((await peer.say('XINFO', 'GROUPS', key)) as string[][]).map((group) => group.slice(0, 8));
  }
  return digests;
}
