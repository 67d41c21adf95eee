/**
 * What do commands on bitmaps, payloads, streams, places and pairs of sets cost, compared with redis-server?
 *
 * All values are small and stay in the processor's caches, so the figures show the work of the handlers. No
 * command changes the size of a value. The random numbers of redis-benchmark have leading zeros and are therefore
 * not valid as bit offsets: the offsets are fixed, and the bitmap is chosen at random. A payload of RESTORE has
 * zero bytes, which a command line cannot contain: the loader sends it, with the same clients and pipeline.
 */
import { compareMeasurements, COST_METHOD, comparisonColumns, costOf, rowOf } from './cost-comparison';
import type { Cost } from './cost-comparison';
import { expectReply } from './gauge';
import { ask, load, Template } from './loader';
import { BenchError, type ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startContenders, stopContenders } from './programs';
import { CLIENTS, RANDOM, redisBenchmark } from './redis-benchmark';
import { circumstances, figure, type Options, type Report, type Target } from './table';

const PIPELINE = 16;
/** For a simple command. The cheaper side then uses about half a second of CPU, which /proc counts in steps of 10 ms. */
const REQUESTS = 400_000;
const QUICK_DIVISOR = 4;
/** For a simple command, so that V8 compiles the code before the measurement. */
const WARM_UP_REQUESTS = 160_000;

/** Number of bitmaps, strings and hashes. */
const KEYS = 100;
const BITMAP_BYTES = 128 * 1024;
const HASH_FIELDS = 20;
const ENTRIES = 1000;
const PLACES = 1000;
/** Members of each of two sets, of which they share half. */
const TABLE_MEMBERS = 300;
const PACKED_MEMBERS = 100;

const TEXT = '{"id":48213,"name":"Ada Lovelace","email":"ada@example.org","plan":"team","seen":"2024-05-17T09:41"}';
/** The time of the first entry of the stream; the others follow every 7 ms. */
const FIRST_ENTRY_MS = 1_700_000_000_000;
const ENTRY_STEP_MS = 7;
/** An ID in the middle of the stream and of a node. */
const MIDDLE_ID = `${FIRST_ENTRY_MS + 540 * ENTRY_STEP_MS}-0`;

const TARGET: Target = { must: 1, aim: 0.8 };

/** A row of the table. */
interface Trial {
  readonly name: string;
  /** The approximate cost relative to a simple command. The number of requests is divided by it. */
  readonly weight: number;
  readonly send: (server: ServerProcess, requests: number) => Promise<unknown>;
}

const TRIALS: readonly Trial[] = [
  command('SETBIT, 128 KB', 1, `SETBIT bitmap:${RANDOM} 777777 1`),
  command('BITFIELD INCRBY GET, 128 KB', 2, `BITFIELD bitmap:${RANDOM} INCRBY u16 #4000 1 GET u8 80000`),
  command(`DUMP, string of ${TEXT.length} bytes`, 2, `DUMP string:${RANDOM}`),
  command(`DUMP, hash of ${HASH_FIELDS}`, 3, `DUMP hash:${RANDOM}`),
  restoring(`RESTORE REPLACE, string of ${TEXT.length} bytes`, 2, 'string'),
  restoring(`RESTORE REPLACE, hash of ${HASH_FIELDS}`, 3, 'hash'),
  command('XRANGE COUNT 10', 12, `XRANGE stream ${MIDDLE_ID} + COUNT 10`),
  command('XREAD COUNT 10', 12, `XREAD COUNT 10 STREAMS stream ${MIDDLE_ID}`),
  command(`GEODIST, ${figure(PLACES)}`, 2, `GEODIST places place:${RANDOM} place:${RANDOM} km`, PLACES),
  command(`SINTER, 2 × ${TABLE_MEMBERS} strings`, 50, 'SINTER table:a table:b'),
  command(`SINTER, 2 × ${PACKED_MEMBERS} strings`, 20, 'SINTER packed:a packed:b'),
  command(`SINTER, 2 × ${TABLE_MEMBERS} integers`, 50, 'SINTER integers:a integers:b'),
];

export async function benchCommands(options: Options): Promise<Report> {
  const ours = options.calibrate ? again(REDIS_SERVER) : CACHE_SERVER;
  const contenders = await startContenders(ours, REDIS_SERVER);
  try {
    for (const server of [contenders.ours, contenders.peer]) {
      if (server === null) continue;
      console.error(`${server.name}: loading`);
      await fill(server);
      for (const trial of TRIALS) await measure(server, trial, WARM_UP_REQUESTS);
    }
    const requests = REQUESTS / (options.quick ? QUICK_DIVISOR : 1);
    const outcomes = await compareMeasurements(
      contenders,
      TRIALS.map((trial) => (server) => measure(server, trial, requests)),
    );
    return {
      name: 'commands',
      title: `${ours.name} and ${REDIS_SERVER.name}: CPU per operation on bitmaps, payloads, streams, places and sets`,
      method: [
        `redis-benchmark (RESTORE: the bench's own loader): ${CLIENTS} clients, pipeline ${PIPELINE}. The stream has ${figure(ENTRIES)} entries of three fields. Two sets share half of their members.`,
        `A set of ${PACKED_MEMBERS} strings is a listpack for cache-server, as for Redis 7.2, and a table for Redis 7.0. cache-server checks every element of a payload; Redis by default does not.`,
        COST_METHOD,
        ...(await circumstances([ours, REDIS_SERVER], options)),
      ],
      columns: comparisonColumns(ours.name, REDIS_SERVER.name),
      rows: outcomes.map((outcome, i) => rowOf(TRIALS[i].name, outcome, options.calibrate ? null : TARGET)),
    };
  } finally {
    await stopContenders(contenders);
  }
}

/** Rounds the requests to whole pipelines of all clients, because redis-benchmark sends no less. */
function measure(server: ServerProcess, { weight, send }: Trial, simpleRequests: number): Promise<Cost> {
  const batch = CLIENTS * PIPELINE;
  const requests = Math.ceil(simpleRequests / weight / batch) * batch;
  return costOf(server, requests, async () => void (await send(server, requests)));
}

/** A trial of one command line. Its random numbers are below `range`. */
function command(name: string, weight: number, line: string, range = KEYS): Trial {
  const words = line.split(' ');
  return {
    name,
    weight,
    send: ({ port }, requests) => redisBenchmark(port, { words, requests, pipeline: PIPELINE, range }),
  };
}

/** A trial that replaces the keys with this prefix by the server's own payload of the first one. */
function restoring(name: string, weight: number, prefix: string): Trial {
  const send = async (server: ServerProcess, requests: number): Promise<unknown> => {
    const payload = await payloadOf(server, `${prefix}:${padded(0)}`);
    return load(
      server.port,
      new Template('RESTORE', `${prefix}:00000#######`, '0', payload, 'REPLACE'),
      0,
      requests,
      KEYS,
    );
  };
  return { name, weight, send };
}

/** The reply to DUMP, with one character per byte. @throws BenchError */
async function payloadOf(server: ServerProcess, key: string): Promise<string> {
  const reply = await ask(server.port, `DUMP ${key}`);
  const head = /^\$([0-9]+)\r\n/.exec(reply);
  if (head === null) throw new BenchError(`${server.name} has no payload for ${key}`);
  return reply.slice(head[0].length, head[0].length + Number(head[1]));
}

async function fill(server: ServerProcess): Promise<void> {
  const put = (...words: string[]): Promise<unknown> => load(server.port, new Template(...words), 0, KEYS, KEYS);
  await put('SETBIT', 'bitmap:00000#######', String(BITMAP_BYTES * 8 - 1), '1');
  await put('SET', 'string:00000#######', TEXT);
  await put('HSET', 'hash:00000#######', ...times(HASH_FIELDS, (i) => [`field:${i}`, `value:${i * 7919}`]).flat());
  const lines = [
    ...times(
      ENTRIES,
      (i) => `XADD stream ${FIRST_ENTRY_MS + i * ENTRY_STEP_MS}-0 sensor s-${i % 50} level ${i * 3} state running`,
    ),
    ...times(
      PLACES,
      (i) => `GEOADD places ${((i * 37) % 400) / 10 - 10} ${35 + ((i * 53) % 250) / 10} place:${padded(i)}`,
    ),
    ...pairOfSets('table', TABLE_MEMBERS, (i) => `member:${padded(i)}`),
    ...pairOfSets('packed', PACKED_MEMBERS, (i) => `member:${padded(i)}`),
    ...pairOfSets('integers', TABLE_MEMBERS, (i) => String(i * 1009)),
  ];
  await ask(server.port, lines.join('\r\n'));
  await expectReply(server, 'XLEN stream', `:${ENTRIES}`);
  await expectReply(server, 'ZCARD places', `:${PLACES}`);
  await expectReply(server, 'SINTER table:a table:b', `*${TABLE_MEMBERS / 2}`);
  await expectReply(server, 'SINTER packed:a packed:b', `*${PACKED_MEMBERS / 2}`);
  await expectReply(server, 'SINTER integers:a integers:b', `*${TABLE_MEMBERS / 2}`);
  await expectReply(server, 'DBSIZE', `:${3 * KEYS + 8}`);
}

/** Commands that make two sets, which share every second member. */
function pairOfSets(prefix: string, size: number, memberOf: (i: number) => string): string[] {
  return [
    `SADD ${prefix}:a ${times(size, memberOf).join(' ')}`,
    `SADD ${prefix}:b ${times(size, (i) => memberOf(2 * i)).join(' ')}`,
  ];
}

function times<T>(count: number, make: (i: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i));
}

/** A number as redis-benchmark writes its random ones. */
function padded(number: number): string {
  return String(number).padStart(12, '0');
}
