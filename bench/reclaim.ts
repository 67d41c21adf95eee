/**
 * Does memory that is no longer used go back to the operating system?
 *
 * Each case uses much memory in a new server and then frees it. The limit is 1.3 × the data that remain + 50 MiB, above
 * the empty process.
 */
import { connect } from 'node:net';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { expectReply, Gauge, MIB, SETTLE_MS } from './gauge';
import type { Program, ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startIfPossible } from './programs';
import { circumstances, figure, judge, type Options, type Report } from './table';

const KEYS = Array.from({ length: 200_000 }, (_, i) => i);
const VALUE_BYTES = 1000;

interface Case {
  readonly name: string;
  readonly keysLeft: number;
  readonly run: (server: ServerProcess) => Promise<void>;
}

const CASES: readonly Case[] = [
  afterFilling('FLUSHALL', 0, () => ['FLUSHALL']),
  afterFilling('DEL of the older 90 %', 0.1, () => KEYS.slice(0, KEYS.length * 0.9).map((key) => `DEL ${key}`)),
  afterFilling('DEL of 9 in each 10', 0.1, () => KEYS.filter((key) => key % 10 > 0).map((key) => `DEL ${key}`)),
  {
    name: '600 MB of replies that one client reads late',
    keysLeft: 1,
    run: (server) => send(server, ['SETRANGE key 99999 x', ...Array<string>(6000).fill('GET key')], 3000),
  },
];

export async function benchReclaim(options: Options): Promise<Report> {
  const ours = options.calibrate ? again(REDIS_SERVER) : CACHE_SERVER;
  const rows: string[][] = [];
  for (const each of CASES) {
    const growths = await Promise.all([ours, REDIS_SERVER].map((program) => growthMiB(program, each)));
    const limit = Math.round((1.3 * each.keysLeft * VALUE_BYTES) / MIB + 50);
    rows.push([
      each.name,
      ...growths.map((growth) => figure(growth, 0, ' MiB')),
      ...judge(growths[0], { must: limit, aim: limit }, ' MiB'),
    ]);
  }
  return {
    name: 'reclaim',
    title: `${ours.name} and ${REDIS_SERVER.name}: memory that stays after it was freed`,
    method: [
      `Resident memory above that of the empty process, ${SETTLE_MS / 1000} s after the last command. Values have ${figure(VALUE_BYTES)} bytes.`,
      ...(await circumstances([ours, REDIS_SERVER], options)),
    ],
    columns: ['', ours.name, REDIS_SERVER.name, 'must', 'aim', ''],
    rows,
  };
}

function afterFilling(name: string, shareLeft: number, lines: () => string[]): Case {
  return {
    name: `200 MB of strings, then ${name}`,
    keysLeft: KEYS.length * shareLeft,
    async run(server) {
      await send(
        server,
        KEYS.map((key) => `SET ${key} ${'x'.repeat(VALUE_BYTES)}`),
      );
      await send(server, lines());
    },
  };
}

async function growthMiB(program: Program, { keysLeft, run }: Case): Promise<number | null> {
  const server = await startIfPossible(program);
  if (server === null) return null;
  try {
    const gauge = await Gauge.forMemory(server);
    await run(server);
    await expectReply(server, 'DBSIZE', `:${keysLeft}`);
    return (await gauge.growth()).residentBytes / MIB;
  } finally {
    await server.stop();
  }
}

/** Sends commands as one pipeline, and discards the replies. */
async function send({ port }: ServerProcess, lines: readonly string[], readAfterMs = 0): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  socket.write(`${lines.join('\r\n')}\r\nQUIT\r\n`);
  await sleep(readAfterMs);
  await finished(socket.resume());
}
