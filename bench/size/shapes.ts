/** The shapes of data in which the bench `cliffs` searches. */
import type { Client } from '../../src/net';
import { fill, noise, type Command } from './writer';

export interface Shape {
  /** Creates `n` elements. */
  make(client: Client, n: number): Promise<unknown>;
  /** Changes the element `i` without making the data grow. */
  write(i: number): Command;
}

const VALUE = JSON.stringify({ state: 'waiting', attempts: 0, queue: 'mail', options: { attempts: 3, state: 'new' } });
/** So many elements are added by one command. */
const WIDTH = 100;
/** A collection of this size is just too large to be saved in one piece. */
const MID_SIZE = 600;

/** A shape whose command takes any number of elements after its head. */
function wide(head: (i: number) => Command, element: (i: number) => Command): Shape {
  const elementsFrom = (first: number) => Array.from({ length: WIDTH }, (_, i) => element(first + i)).flat();
  return {
    make: (client, n) => fill(client, n / WIDTH, (i) => [[...head(i * WIDTH), ...elementsFrom(i * WIDTH)]]),
    write: (i) => [...head(i), ...element(i)],
  };
}

function single(write: Shape['write']): Shape {
  return { make: (client, n) => fill(client, n, (i) => [write(i)]), write };
}

function after(first: (n: number) => Command, shape: Shape): Shape {
  return { ...shape, make: (client, n) => client.command(...first(n)).then(() => shape.make(client, n)) };
}

const always =
  (...words: Command) =>
  (): Command =>
    words;
const member = (i: number): Command => [`member:${i}`];
const field = (i: number): Command => [`field:${i}`, i];
const set = wide(always('SADD', 'huge'), member);
const stream = single((i) => ['XADD', 'huge', `${i + 1}-0`, 'job', i]);
const text = noise(64);

export const SHAPES: Readonly<Record<string, Shape>> = {
  'spread keys': single((i) => ['SET', `job:${i}`, VALUE]),
  'one slot': wide(always('MSET'), (i) => [`{queue}:${i}`, VALUE]),
  'expiring keys': single((i) => ['SET', `job:${i}`, VALUE, 'EX', 10_000 + (i % 1000)]),
  'mid-sized hashes': wide((i) => ['HSET', `hash:${Math.floor(i / MID_SIZE)}`], field),
  'one hash': wide(always('HSET', 'huge'), field),
  'one set': { ...set, write: (i) => [i % 2 === 0 ? 'SREM' : 'SADD', 'huge', ...member(i >> 1)] },
  'one sorted set': wide(always('ZADD', 'huge'), (i) => [Math.random(), ...member(i)]),
  'one list': { ...wide(always('RPUSH', 'huge'), member), write: always('LMOVE', 'huge', 'huge', 'LEFT', 'RIGHT') },
  'one stream': { ...stream, write: (i) => ['XDEL', 'huge', `${i}-0`] },
  'one string': {
    make: (client, n) => client.command('SET', 'huge', noise(n * text.length)),
    write: (i) => ['SETRANGE', 'huge', i * text.length, text],
  },
  'one JSON document': after(always('JSON.SET', 'huge', '$', '[]'), {
    ...wide(always('JSON.ARRAPPEND', 'huge', '$'), (i) => [`{"id":${i}}`]),
    write: (i) => ['JSON.SET', 'huge', `$[${i}].id`, i],
  }),
  'one Bloom filter': after((n) => ['BF.RESERVE', 'huge', 0.001, 20 * n], {
    ...wide(always('BF.MADD', 'huge'), member),
    write: (i) => ['BF.ADD', 'huge', i],
  }),
  'pending entries': after(always('XGROUP', 'CREATE', 'huge', 'g', 0, 'MKSTREAM'), {
    async make(client, n) {
      await stream.make(client, n);
      await fill(client, n / WIDTH, (i) => [
        ['XREADGROUP', 'GROUP', 'g', i % 10, 'COUNT', WIDTH, 'STREAMS', 'huge', '>'],
      ]);
    },
    write: (i) => ['XCLAIM', 'huge', 'g', i % 10, 0, `${i}-0`, 'JUSTID'],
  }),
  'a shrunk set': {
    async make(client, n) {
      await set.make(client, n);
      for (let cursor = '0', left = n; left > 10 * WIDTH;) {
        const [next, members] = (await client.command('SSCAN', 'huge', cursor, 'COUNT', 5 * WIDTH)) as [
          string,
          string[],
        ];
        left -= Number(await client.command('SREM', 'huge', '', ...members));
        cursor = next;
      }
    },
    write: always('SRANDMEMBER', 'huge'),
  },
};
