/**
 * What do commands on bitmaps, payloads, streams, places and pairs of sets cost, compared with redis-server?
 *
 * All values are small and stay in the processor's caches, so the figures show the work of the handlers. No
 * command changes the size of a value. The random numbers of redis-benchmark have leading zeros and are therefore
 * not valid as bit offsets: the offsets are fixed, and the bitmap is chosen at random. A payload of RESTORE has
 * zero bytes, which a command line cannot contain: the loader sends it, with the same clients and pipeline.
 */
import { compareMeasurements, comparisonColumns, costMethod, rowOf } from './cost-comparison';
import { expectReply } from './gauge';
import { ask, load, Template } from './loader';
import { BenchError, type ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startContenders, stopContenders } from './programs';
import { CLIENTS, RANDOM } from './redis-benchmark';
import { type Measurement, paced, pacedLoad, slicedRounds } from './rounds';
import { exclusively } from './slices';
import { circumstances, figure, type Options, type Report, type Target } from './table';

const PIPELINE = 16;
const ROUNDS = 7;
const ROUND_MS = 300;

/** Number of bitmaps, strings and hashes. */
const KEYS = 100;
const BITMAP_BYTES = 128 * 1024;
const HASH_FIELDS = 20;
const ENTRIES = 1000;
const PLACES = 1000;
/** Members of each of two sets, of which they share half. */
const INTEGER_MEMBERS = 300;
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
  readonly measure: Measurement;
}

const TRIALS: readonly Trial[] = [
  command('BITFIELD INCRBY GET, 128 KB', `BITFIELD bitmap:${RANDOM} INCRBY u16 #4000 1 GET u8 80000`),
  command(`DUMP, string of ${TEXT.length} bytes`, `DUMP string:${RANDOM}`),
  command(`DUMP, hash of ${HASH_FIELDS}`, `DUMP hash:${RANDOM}`),
  restoring(`RESTORE REPLACE, string of ${TEXT.length} bytes`, 'string'),
  restoring(`RESTORE REPLACE, hash of ${HASH_FIELDS}`, 'hash'),
  command('XREAD COUNT 10', `XREAD COUNT 10 STREAMS stream ${MIDDLE_ID}`),
  command(`GEODIST, ${figure(PLACES)}`, `GEODIST places place:${RANDOM} place:${RANDOM} km`, PLACES),
  command(`SINTER, 2 × ${PACKED_MEMBERS} strings`, 'SINTER packed:a packed:b'),
  command(`SINTER, 2 × ${INTEGER_MEMBERS} integers`, 'SINTER integers:a integers:b'),
];

export async function benchCommands(options: Options): Promise<Report> {
  const ours = options.calibrate ? again(REDIS_SERVER) : CACHE_SERVER;
  const contenders = await startContenders(ours, REDIS_SERVER);
  try {
    for (const server of [contenders.ours, contenders.peer]) {
      if (server === null) continue;
      console.error(`${server.name}: loading`);
      await fill(server);
    }
    const schedule = slicedRounds(options, ROUNDS, ROUND_MS);
    const outcomes = await compareMeasurements(
      contenders,
      TRIALS.map((trial) => trial.measure),
      schedule,
    );
    return {
      name: 'commands',
      title: `${ours.name} and ${REDIS_SERVER.name}: CPU per operation on bitmaps, payloads, streams, places and sets`,
      method: [
        `redis-benchmark (RESTORE: the bench's own loader, without slices): ${CLIENTS} clients, pipeline ${PIPELINE}. The stream has ${figure(ENTRIES)} entries of three fields. Two sets share half of their members.`,
        `A set of ${PACKED_MEMBERS} strings is a listpack for cache-server, as for Redis 7.2, and a table for Redis 7.0. cache-server checks every element of a payload; Redis by default does not.`,
        costMethod(schedule),
        ...(await circumstances([ours, REDIS_SERVER], options)),
      ],
      columns: comparisonColumns(ours.name, REDIS_SERVER.name),
      rows: outcomes.map((outcome, i) => rowOf(TRIALS[i].name, outcome, options.calibrate ? null : TARGET)),
    };
  } finally {
    await stopContenders(contenders);
  }
}

/** A trial of one command line. Its random numbers are below `range`. */
function command(name: string, line: string, range = KEYS): Trial {
  return { name, measure: pacedLoad({ words: line.split(' '), pipeline: PIPELINE, range }) };
}

/** A trial that replaces the keys with this prefix by the server's own payload of the first one. */
function restoring(name: string, prefix: string): Trial {
  const measure = paced(PIPELINE, async (server, requests) => {
    const payload = await payloadOf(server, `${prefix}:${padded(0)}`);
    const template = new Template('RESTORE', `${prefix}:00000#######`, '0', payload, 'REPLACE');
    return (await exclusively(() => load(server.port, template, 0, requests, KEYS))).commandsPerSecond;
  });
  return { name, measure };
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
    ...pairOfSets('packed', PACKED_MEMBERS, (i) => `member:${padded(i)}`),
    ...pairOfSets('integers', INTEGER_MEMBERS, (i) => String(i * 1009)),
  ];
  await ask(server.port, lines.join('\r\n'));
  await expectReply(server, 'XLEN stream', `:${ENTRIES}`);
  await expectReply(server, 'ZCARD places', `:${PLACES}`);
  await expectReply(server, 'SINTER packed:a packed:b', `*${PACKED_MEMBERS / 2}`);
  await expectReply(server, 'SINTER integers:a integers:b', `*${INTEGER_MEMBERS / 2}`);
  await expectReply(server, 'DBSIZE', `:${3 * KEYS + 6}`);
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
