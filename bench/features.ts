/**
 * The cost of Pub/Sub, client-side caching and key patterns of users, compared with redis-server.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { comparisonColumns, costMethod, outcomeOf, rowOf } from './cost-comparison';
import { expectReply } from './gauge';
import { BenchError, type ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startContenders, stopContenders } from './programs';
import { CLIENTS } from './redis-benchmark';
import { type Cost, costOf, inRounds, longRounds, type Measurement } from './rounds';
import { circumstances, figure, type Options, type Report } from './table';

const PIPELINE = 16;
const BATCHES = 625;
const KEYS = PIPELINE * BATCHES;
const SUBSCRIBERS = 100;
const VALUE = 'v'.repeat(32);

export async function benchFeatures(options: Options): Promise<Report> {
  const ours = options.calibrate ? again(REDIS_SERVER) : CACHE_SERVER;
  const contenders = await startContenders(ours, REDIS_SERVER);
  const measurements = [
    publish,
    getAfter('HELLO 3'),
    getAfter('HELLO 3', 'CLIENT TRACKING ON'),
    getAfter('HELLO 3 AUTH app any'),
  ];
  try {
    for (const server of [contenders.ours, contenders.peer]) {
      if (server === null) continue;
      await expectReply(server, 'ACL SETUSER app on nopass +@all ~cart:* ~user:* ~key:*', '+OK');
      await measure(
        server,
        await open(server, 1, []),
        batchesOf((i) => ['SET', `key:${i}`, VALUE]),
        '+OK\r\n',
      );
    }
    const schedule = { ...longRounds(options), warmUps: options.quick ? 0 : 1 };
    const [published, plain, tracked, restricted] = await inRounds(
      [contenders.ours, contenders.peer],
      measurements,
      schedule,
    );
    return {
      name: 'features',
      title: `${ours.name} and ${REDIS_SERVER.name}: CPU per command`,
      method: [
        `Pipeline ${PIPELINE}, ${VALUE.length}-byte values. PUBLISH: one sender. GET: ${CLIENTS} clients, each reads all ${figure(KEYS)} keys.`,
        'The last of the three key patterns matches. The peer in that row is the same server without patterns.',
        costMethod(schedule),
        ...(await circumstances([ours, REDIS_SERVER], options)),
      ],
      columns: comparisonColumns(ours.name, 'peer'),
      rows: [
        rowOf(`PUBLISH to ${SUBSCRIBERS} subscribers`, outcomeOf(published[0], published[1]), { must: 1.2, aim: 0.8 }),
        rowOf('GET', outcomeOf(plain[0], plain[1]), null),
        rowOf('GET with tracking', outcomeOf(tracked[0], tracked[1]), { must: 1.3, aim: 1 }),
        rowOf('GET with key patterns', outcomeOf(restricted[0], plain[0]), { must: 1.2, aim: 1 }),
      ],
    };
  } finally {
    await stopContenders(contenders);
  }
}

async function publish(server: ServerProcess): Promise<Cost> {
  const subscribers = await open(server, SUBSCRIBERS, ['SUBSCRIBE news']);
  const cost = await measure(
    server,
    await open(server, 1, []),
    batchesOf(() => ['PUBLISH', 'news', VALUE]),
    `:${SUBSCRIBERS}\r\n`,
  );
  await close(subscribers);
  return cost;
}

function getAfter(...greeting: string[]): Measurement {
  const batches = batchesOf((i) => ['GET', `key:${i}`]);
  return async (server) => measure(server, await open(server, CLIENTS, greeting), batches, bulk(VALUE));
}

function bulk(word: string): string {
  return `$${word.length}\r\n${word}\r\n`;
}

function batchesOf(commandOf: (i: number) => string[]): Buffer[] {
  const all = Array.from({ length: KEYS }, (_, i) => commandOf(i)).map(
    (words) => `*${words.length}\r\n${words.map(bulk).join('')}`,
  );
  return Array.from({ length: BATCHES }, (_, i) => Buffer.from(all.slice(i * PIPELINE, (i + 1) * PIPELINE).join('')));
}

/** The replies are short, so each batch of them arrives in one piece. */
async function ask(socket: Socket, request: string | Buffer): Promise<string> {
  socket.write(request);
  return String((await once(socket, 'data'))[0]);
}

async function open({ port }: ServerProcess, count: number, greeting: readonly string[]): Promise<Socket[]> {
  const sockets = Array.from({ length: count }, () => connect({ host: '127.0.0.1', port, noDelay: true }).resume());
  for (const line of greeting) {
    const replies = await Promise.all(sockets.map((socket) => ask(socket, `${line}\r\n`)));
    if (replies.some((reply) => reply.startsWith('-'))) throw new BenchError(`${line} was refused`);
  }
  return sockets;
}

function close(sockets: readonly Socket[]): Promise<unknown> {
  return Promise.all(sockets.map((socket) => once(socket.end(), 'close')));
}

/** Sends all batches over each socket, and closes it. */
function measure(
  server: ServerProcess,
  sockets: readonly Socket[],
  batches: readonly Buffer[],
  reply: string,
): Promise<Cost> {
  const expected = reply.repeat(PIPELINE);
  async function send(socket: Socket): Promise<void> {
    for (const batch of batches) {
      const replies = await ask(socket, batch);
      if (replies !== expected) throw new BenchError(`unexpected replies: ${replies}`);
    }
  }
  return costOf(server, sockets.length * KEYS, async () => {
    await Promise.all(sockets.map(send));
    await close(sockets);
  });
}
