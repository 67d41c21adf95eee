/**
 * What does a node gain and lose by the default, `value-compression auto`, if it is given only a limit on memory?
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { Random, realTimers } from '../src/base';
import { Client } from '../src/net';
import { encodeCommand } from '../src/resp';
import { readValues } from './compression';
import { infoField, MIB } from './gauge';
import { newestPeers } from './peers';
import { BenchError, type Program, type ServerProcess } from './processes';
import { CACHE_SERVER, withAll, withSettings } from './programs';
import { circumstances, figure, judge, median, type Options, type Report, type Target } from './table';

type Row = readonly [name: string, result: number, target: Target];

const LIMIT_BYTES = 32 * MIB;
const DATABASES = 64;
const BATCH = 100;
const ROUND_WRITES = 100_000;
const random = new Random(1);

export async function benchAutoCompression(options: Options): Promise<Report> {
  const values = readValues()
    .map((line) => ({ value: Buffer.from(line), rank: random.fraction() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ value }) => value)
    .filter(({ length }) => length >= 100 && length <= 4096);
  const anyDocument = (): Buffer => values[random.below(values.length)];
  const anyNoise = (): Buffer => randomBytes(anyDocument().length);
  const valkey = newestPeers()[1];
  const rounds = options.quick ? 12 : 60;
  const ours = await bytesAtRefusal(CACHE_SERVER, values);
  const rows: Row[] = [
    [
      'memory for a JSON value at the first OOM ÷ Valkey',
      ours / (await bytesAtRefusal(valkey, values)),
      { must: 0.45, aim: 0.33 },
    ],
    ['CPU ÷ no: half empty', await cpuRatio(anyDocument, 0.5, rounds), { must: 1.01, aim: 1.01 }],
    ['CPU ÷ no: full of random bytes', await cpuRatio(anyNoise, 0.97, rounds), { must: 1.03, aim: 1.03 }],
    ['CPU ÷ no: evicting at full speed', await cpuRatio(anyDocument, 5, rounds), { must: 1.1, aim: 1.1 }],
  ];
  return {
    name: 'auto',
    title: 'cache-server with value-compression auto',
    method: [
      `The documents of the bench compression, and a maxmemory of ${LIMIT_BYTES / MIB} MiB. Until the first OOM, each document is stored once in a database, so that no dictionary meets a value twice.`,
      'CPU is that of all threads for pipelined SETs under allkeys-lru: the median of rounds in which both servers get the same writes.',
      ...(await circumstances([CACHE_SERVER, valkey], options)),
    ],
    columns: ['', 'result', 'must', 'aim', ''],
    rows: rows.map(([name, result, target]) => [name, figure(result, 2), ...judge(result, target)]),
  };
}

function withLimited<T>(programs: readonly Program[], work: (servers: ServerProcess[]) => Promise<T>): Promise<T> {
  const flags = ['--maxmemory', String(LIMIT_BYTES), '--databases', String(DATABASES)];
  return withAll(
    programs.map((program) => withSettings(program, ...flags)),
    work,
  );
}

/** Returns the limit for each value that was stored. */
function bytesAtRefusal(program: Program, values: readonly Buffer[]): Promise<number> {
  return withLimited([program], async ([{ port }]) => {
    const client = await Client.connect({ host: '127.0.0.1', port }, realTimers);
    let stored = 0;
    for (let database = 0; database < DATABASES; database++) {
      await client.command('SELECT', database);
      for (let at = 0; at < values.length; at += BATCH) {
        const replies = await client.pipeline(values.slice(at, at + BATCH).map((value, i) => ['SET', at + i, value]));
        const refused = replies.findIndex((reply) => reply instanceof Error);
        if (refused >= 0) return client.close().then(() => LIMIT_BYTES / (stored + refused));
        stored += replies.length;
      }
    }
    throw new BenchError('the server has refused no write');
  });
}

/** @param fill the plain size of all keys, as a share of the limit */
function cpuRatio(nextValue: () => Buffer, fill: number, rounds: number): Promise<number> {
  const writes: Uint8Array[] = [];
  for (let bytes = 0; bytes < fill * LIMIT_BYTES; bytes += writes.at(-1)!.length)
    writes.push(encodeCommand(['SET', `k${writes.length}`, nextValue()]));
  const passes = Math.ceil(ROUND_WRITES / writes.length);
  const message = Buffer.concat(Array.from({ length: passes }, () => Buffer.concat(writes)));
  const auto = withSettings(CACHE_SERVER, '--maxmemory-policy', 'allkeys-lru');
  return withLimited([auto, withSettings(auto, '--value-compression', 'no')], async (servers) => {
    const ratios: number[] = [];
    // Both work at once, because a node that waits for the other would have spare time.
    for (let round = 0; round < rounds + 3; round++) {
      const before = servers.map((server) => server.cpuMicros());
      await Promise.all(servers.map((server) => flood(server, message, passes * writes.length)));
      const [ours, theirs] = servers.map((server, i) => server.cpuMicros() - before[i]);
      if (round >= 3) ratios.push(ours / theirs);
    }
    if (fill > 1 && !(await infoField(servers[0], 'evicted_keys', 'stats')))
      throw new BenchError('nothing was evicted');
    return median(ratios);
  });
}

async function flood({ port }: ServerProcess, message: Buffer, count: number): Promise<void> {
  const socket = createConnection(port, '127.0.0.1');
  let missingBytes = count * '+OK\r\n'.length;
  socket.write(message);
  socket.on('data', ({ length }) => {
    missingBytes -= length;
    if (missingBytes <= 0) socket.destroy();
  });
  await once(socket, 'close');
}
