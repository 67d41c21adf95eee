/**
 * The data on which the workloads of the basket run. A dataset is loaded once, if a chosen workload names it.
 *
 * `#` in a line stands for a number of twelve digits, as redis-benchmark writes its random ones.
 */
import { infoField } from '../gauge';
import { load, Template } from '../loader';
import { BenchError, type ServerProcess } from '../processes';
import { sendAll } from './clients';

export interface Dataset {
  /** The random numbers of a workload are below this. */
  readonly range: number;
  readonly fill: (server: ServerProcess) => Promise<unknown>;
}

export const FULL_MEMORY = '64mb';

export const value = (bytes: number): string => 'v'.repeat(bytes);
export const padded = (number: number): string => String(number).padStart(12, '0');
export const series = (count: number, wordsOf: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => wordsOf(i)).join(' ');

/** A JSON document of ten members, which has this length when its `#` is a number. */
export function profile(bytes: number): string {
  const head =
    '{"id":"#","name":"Ada","age":36,"score":7.5,"active":true,"plan":null,"tags":["a","b"],' +
    '"address":{"city":"Turin"},"visits":1,"note":"';
  return `${head}${value(bytes - head.replace('#', padded(0)).length - 2)}"}`;
}

/** One document of 100 KB. `part` is repeated between the two brackets, with each number of the range. */
function largeDocument(key: string, [open, close]: string, part: string): Dataset {
  const range = 500;
  const parts = Array.from({ length: range }, (_, i) => part.replaceAll('#', padded(i)));
  return { range, fill: (server) => sendAll(server, [['JSON.SET', key, '$', open + parts.join() + close]]) };
}

/** Each line is sent with each number below `range`, whose only prime factors must be 2 and 5. */
function numbered(range: number, ...lines: string[]): Dataset {
  const templates = lines.map((line) => new Template(...line.replaceAll('#', '00000#######').split(' ')));
  return {
    range,
    async fill({ port }) {
      for (const template of templates) await load(port, template, 0, range, range);
    },
  };
}

function computed(range: number, lineOf: (i: number) => string): Dataset {
  const commands = (): string[][] => Array.from({ length: range }, (_, i) => lineOf(i).split(' '));
  return { range, fill: (server) => sendAll(server, commands()) };
}

export const DATASETS = {
  none: numbered(100_000),
  tokens: numbered(100_000, `SET token:# ${value(30)}`),
  // Any number is a cursor of SCAN. These cover all keys in each server.
  cursors: { ...numbered(100_000, `SET token:# ${value(30)}`), range: 2 ** 42 },
  rows: numbered(100_000, `SET row:# ${value(100)}`),
  sessions: numbered(100_000, `SET session:# ${value(300)} EX 3600`),
  objects: numbered(1_000_000, `SET object:# ${value(500)}`),
  documents: numbered(100_000, `SET document:# ${value(1000)}`),
  fragments: numbered(2000, `SET fragment:# ${value(16_384)}`),
  pages: numbered(250, `SET page:# ${value(100_000)}`),
  profiles: numbered(100_000, `JSON.SET profile:# $ ${profile(200)}`),
  shortProfiles: numbered(1_000_000, `JSON.SET # $ ${profile(165)}`),
  directory: largeDocument('directory', '{}', `"user#":${profile(180)}`),
  roster: largeDocument('roster', '[]', profile(200)),
  filters: {
    range: 2_000_000,
    async fill(server) {
      await sendAll(
        server,
        ['growing', 'half'].map((key) => ['BF.RESERVE', key, '0.01', '2000000']),
      );
      await numbered(1_000_000, 'BF.ADD half item:#', 'BF.ADD layered item:#').fill(server);
    },
  },
  counters: numbered(100_000, 'SET counter:# 1 EX 3600', 'SET amount:# 1.5'),
  users: numbered(20_000, `HSET user:# visits 1 ${series(9, (i) => `field${i} ${value(30)}`)}`),
  index: numbered(100_000, `HSET index id:# ${value(30)}`),
  feeds: numbered(2000, `RPUSH feed:# ${series(100, (i) => `${value(30)}${i}`)}`),
  queue: numbered(10_000, `RPUSH queue ${value(200)}`),
  tags: numbered(10_000, `SADD tags:# ${series(20, (i) => `tag:${i}`)}`),
  online: numbered(100_000, 'SADD online user:#'),
  friends: computed(100, (i) => `SADD friends:${padded(i)} ${series(300, (j) => `user:${j * (1 + (i % 5))}`)}`),
  votes: numbered(10_000, 'ZADD votes 1 post:#'),
  board: numbered(100_000, 'ZADD board #.25 player:#'),
  ranks: computed(100, (i) => `ZADD ranks:${padded(i)} ${series(100, (j) => `${(j * 37 + i) % 101}.5 item:${i + j}`)}`),
  bitmaps: numbered(100, `SET bitmap:# ${value(100_000)}`),
  visitors: computed(10, (i) => `PFADD visitors:${padded(i)} ${series(20_000, (j) => `${i}:${j}`)}`),
  events: computed(10_000, (i) => `XADD events ${i + 1}-0 sensor s${i % 50} level ${i} state running`),
  places: computed(10_000, (i) => `GEOADD places ${13 + (i % 100) / 100} ${52 + i / 10_000} place:${padded(i)}`),
  windows: numbered(1000),
  full: {
    range: 1e9,
    async fill(server) {
      await numbered(640_000, `SET old:# ${value(100)}`).fill(server);
      if (!(await infoField(server, 'evicted_keys', 'stats'))) throw new BenchError(`${server.name} is not full`);
    },
  },
} satisfies Record<string, Dataset>;
