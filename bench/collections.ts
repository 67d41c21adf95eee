/**
 * What does an operation on a collection cost, compared with redis-server?
 *
 * There is one hash, set and sorted set with 100 elements, which both servers keep packed in Redis' formats,
 * and one of each with a million. There are as many counters. Elements are chosen at random. Additions use
 * existing elements, so the sizes stay the same (growth is measured by `large`). Only lists change their
 * length: pushes and pops alternate, and those on small lists are spread over many lists.
 */
import { compareMeasurements, comparisonColumns, costMethod, rowOf } from './cost-comparison';
import { expectReply } from './gauge';
import { load, Template } from './loader';
import { ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startContenders, stopContenders } from './programs';
import { CLIENTS, RANDOM } from './redis-benchmark';
import { fixedLoad, type Measurement, pacedLoad, slicedRounds } from './rounds';
import { circumstances, figure, type Options, type Report, type Target } from './table';

const SMALL = 100;
const LARGE = 1_000_000;
const QUICK_LARGE = 20_000;
const SMALL_LISTS = 10_000;
const PIPELINE = 16;
const ROUNDS = 7;
const ROUND_MS = 300;
/** Pushes and pops have the same number of requests, so that the lists keep their length. */
const LIST_REQUESTS = 128_000;
const QUICK_LIST_REQUESTS = 8_000;

const TIGHT: Target = { must: 1, aim: 0.8 };
const CHANGE: Target = { must: 1.2, aim: 0.8 };
const RANGE: Target = { must: 1.5, aim: 1 };
const WHOLE: Target = { must: 1.2, aim: 0.7 };

/** A row of the table. */
interface Trial {
  readonly words: readonly string[];
  /** How many elements the collection has. */
  readonly size: number;
  readonly target: Target;
  /** Random numbers are below this. By default it is the size. */
  readonly range?: number;
}

function trialsOf(large: number): Trial[] {
  return [
    ...[SMALL, large].flatMap(changesOf),
    { words: ['ZRANGE', `zset:${large}`, '0', '9'], size: large, target: RANGE },
    { words: ['ZRANK', `zset:${large}`, `member:${RANDOM}`], size: large, target: RANGE },
    { words: ['ZRANGEBYSCORE', `zset:${large}`, RANDOM, 'inf', 'LIMIT', '0', '10'], size: large, target: RANGE },
    { words: ['LRANGE', `list:${large}`, '0', '599'], size: large, target: WHOLE },
    { words: ['HGETALL', `hash:${SMALL}`], size: SMALL, target: WHOLE },
    { words: ['SMEMBERS', `set:${SMALL}`], size: SMALL, target: WHOLE },
  ];
}

export async function benchCollections(options: Options): Promise<Report> {
  const ours = options.calibrate ? again(REDIS_SERVER) : CACHE_SERVER;
  const large = options.quick ? QUICK_LARGE : LARGE;
  const trials = trialsOf(large);
  const schedule = slicedRounds(options, ROUNDS, ROUND_MS);
  const contenders = await startContenders(ours, REDIS_SERVER);
  try {
    for (const server of [contenders.ours, contenders.peer]) {
      if (server === null) continue;
      console.error(`${server.name}: loading`);
      await fill(server, large);
    }
    const cases = trials.map((trial) => measurementOf(trial, options));
    const outcomes = await compareMeasurements(contenders, cases, schedule);
    return {
      name: 'collections',
      title: `${ours.name} and ${REDIS_SERVER.name}: CPU per operation on collections`,
      method: [
        `redis-benchmark: ${CLIENTS} clients, pipeline ${PIPELINE}, random elements of 18 bytes that are there. LPUSH and RPOP of 100: over ${figure(SMALL_LISTS)} lists of that length. INCR: over so many counters.`,
        'A set of 100 is a listpack for cache-server, as for Redis 7.2, and a table for Redis 7.0.',
        costMethod(schedule),
        ...(await circumstances([ours, REDIS_SERVER], options)),
      ],
      columns: comparisonColumns(ours.name, REDIS_SERVER.name),
      rows: outcomes.map((outcome, i) =>
        rowOf(nameOf(trials[i]), outcome, options.calibrate ? null : trials[i].target),
      ),
    };
  } finally {
    await stopContenders(contenders);
  }
}

function changesOf(size: number): Trial[] {
  const [list, range] = size === SMALL ? [`list:${size}:${RANDOM}`, SMALL_LISTS] : [`list:${size}`, size];
  return [
    { words: ['HSET', `hash:${size}`, `field:${RANDOM}`, `value:${RANDOM}`], size, target: CHANGE },
    { words: ['HGET', `hash:${size}`, `field:${RANDOM}`], size, target: size === SMALL ? CHANGE : TIGHT },
    { words: ['LPUSH', list, `element:${RANDOM}`], size, target: TIGHT, range },
    { words: ['RPOP', list], size, target: TIGHT, range },
    { words: ['SADD', `set:${size}`, `member:${RANDOM}`], size, target: TIGHT },
    { words: ['ZADD', `zset:${size}`, RANDOM, `member:${RANDOM}`], size, target: CHANGE },
    { words: ['INCR', `counter:${RANDOM}`], size, target: size === SMALL ? TIGHT : CHANGE },
  ];
}

function measurementOf({ words, size, range = size }: Trial, { quick }: Options): Measurement {
  const commands = { words, pipeline: PIPELINE, range };
  if (!['LPUSH', 'RPOP'].includes(words[0])) return pacedLoad(commands);
  return fixedLoad({ ...commands, requests: quick ? QUICK_LIST_REQUESTS : LIST_REQUESTS });
}

/** Names a trial by its command, options and bounds: "ZRANGE 0 9, 1,000,000". */
function nameOf({ words: [command, , ...rest], size }: Trial): string {
  const distinctive = rest.filter((word) => !word.includes(RANDOM));
  return `${[command, ...distinctive].join(' ')}, ${figure(size)}`;
}

async function fill(server: ServerProcess, large: number): Promise<void> {
  for (const size of [SMALL, large]) {
    const put = (template: Template): Promise<unknown> => load(server.port, template, 0, size, size);
    await put(new Template('HSET', `hash:${size}`, 'field:00000#######', 'value:00000#######'));
    await put(new Template('SADD', `set:${size}`, 'member:00000#######'));
    await put(new Template('ZADD', `zset:${size}`, '00000#######', 'member:00000#######'));
    await put(new Template('SET', 'counter:00000#######', '1'));
    await expectReply(server, `HLEN hash:${size}`, `:${size}`);
    await expectReply(server, `SCARD set:${size}`, `:${size}`);
    await expectReply(server, `ZCARD zset:${size}`, `:${size}`);
  }
  await load(server.port, new Template('RPUSH', `list:${large}`, 'element:00000#######'), 0, large, large);
  const elements = Array.from({ length: SMALL }, (_, i) => `element:${String(i).padStart(12, '0')}`);
  const lists = new Template('RPUSH', `list:${SMALL}:00000#######`, ...elements);
  await load(server.port, lists, 0, SMALL_LISTS, SMALL_LISTS);
  await expectReply(server, `LLEN list:${large}`, `:${large}`);
  await expectReply(server, 'DBSIZE', `:${large + SMALL_LISTS + 7}`);
}
