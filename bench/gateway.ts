/**
 * cache-proxy in front of two redis-servers: divided commands, latency, a frozen server, many clients, and a hot key.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { compareMeasurements } from './cost-comparison';
import { expectReply, infoField } from './gauge';
import { run, ServerProcess } from './processes';
import { cacheProxy, REDIS_SERVER, twemproxy } from './programs';
import { allocations, hotKeyCounting } from './proxy-internals';
import { RANDOM, redisBenchmark } from './redis-benchmark';
import { pacedLoad, slicedRounds } from './rounds';
import { circumstances, figure, median, row, type Options, type Report } from './table';

/** A key of each group. */
const [FIRST, SECOND] = ['0key', '1key'];
const GET_FIRST = `*2\r\n$3\r\nGET\r\n$4\r\n${FIRST}\r\n`;
const IDLE_CLIENTS = 10_000;
const HOT_READS_PER_SECOND = 50_000;
const ROUNDS = 5;

export async function benchGateway(options: Options): Promise<Report> {
  const started: ServerProcess[] = [];
  const start = async (program = REDIS_SERVER) => started[started.push(await ServerProcess.start(program)) - 1];
  try {
    const servers = [await start(), await start()];
    const programs = [cacheProxy, twemproxy].map((make) => make(servers[0].port, servers[1].port));
    const [ours, peer, fresh] = [await start(programs[0]), await start(programs[1]), await start(programs[0])];
    return {
      name: 'gateway',
      title: 'cache-proxy in front of two redis-servers',
      method: [
        `p99: redis-benchmark with 2 clients and no pipeline, median of ${ROUNDS} interleaved rounds. The frozen server is paused while 100 clients pipeline to it.`,
        ...(await circumstances([...programs, REDIS_SERVER], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows: [
        ...(await divided(ours, peer, options)),
        ...(await latencies(ours, servers)),
        await halfLoad(ours, servers[0]),
        ...(await crowd(fresh, servers[0])),
        ...(await allocations(programs[0])),
        ...(await hotKeyCounting(programs[0])),
        ...(await hotKey([ours, fresh], servers[0])),
      ],
    };
  } finally {
    await Promise.all(started.map((each) => each.stop()));
  }
}

function open({ port }: ServerProcess): Socket {
  return connect({ host: '127.0.0.1', port, noDelay: true }).resume();
}

async function divided(ours: ServerProcess, peer: ServerProcess, options: Options): Promise<string[][]> {
  const words = ['MGET', ...Array<string>(10).fill(`${RANDOM}:key`)];
  const loads = [1, 16].map((pipeline) => ({ words, pipeline, range: 1000 }));
  for (const { port } of [ours, peer]) {
    await redisBenchmark(port, { ...loads[1], requests: 40_000, words: ['SET', words[1], 'v'.repeat(32)] });
  }
  const outcomes = await compareMeasurements(
    { ours, peer },
    loads.map((each) => pacedLoad(each)),
    slicedRounds(options),
  );
  return outcomes.map((each, i) =>
    row(`MGET of 10 keys, P=${loads[i].pipeline}: CPU ÷ that of twemproxy`, each.ratio!, { must: 1, aim: 0.5 }),
  );
}

async function p99Ms({ port }: ServerProcess): Promise<number> {
  const csv = await run(
    'redis-benchmark',
    `-p ${port} -c 2 -n 8000 --csv GET ${FIRST}`.split(' '),
    'install redis-tools',
  );
  return Number(JSON.parse(csv.split(',').at(-2)!));
}

async function latencies(proxy: ServerProcess, [healthy, frozen]: readonly ServerProcess[]): Promise<string[][]> {
  const rounds = [];
  await p99Ms(proxy);
  while (rounds.length < ROUNDS) {
    const [direct, calm] = [await p99Ms(healthy), await p99Ms(proxy)];
    await expectReply(frozen, 'CLIENT PAUSE 4000 WRITE', '+OK');
    const pumps = Array.from({ length: 100 }, () => open(proxy));
    for (const pump of pumps) pump.write(`*2\r\n$4\r\nINCR\r\n$4\r\n${SECOND}\r\n`.repeat(3000) + 'QUIT\r\n');
    const ended = Promise.all(pumps.map((pump) => once(pump, 'close')));
    await sleep(100);
    rounds.push({ added: calm - direct, ratio: (await p99Ms(proxy)) / calm });
    await expectReply(frozen, 'CLIENT UNPAUSE', '+OK');
    await ended;
  }
  return [
    row('p99 added by the proxy without other load, ms', median(rounds.map(({ added }) => added)), {
      must: 0.4,
      aim: 0.2,
    }),
    row('p99 while the other server is frozen ÷ p99 before', median(rounds.map(({ ratio }) => ratio)), {
      must: 1.2,
      aim: 1,
    }),
  ];
}

/** The server alone gets the same load as the proxy. */
async function halfLoad(proxy: ServerProcess, server: ServerProcess): Promise<string[]> {
  const perSecond =
    (await redisBenchmark(proxy.port, { words: ['GET', FIRST], pipeline: 1, requests: 100_000, range: 1 })) / 2;
  const loadedP99Ms = async (target: ServerProcess): Promise<number> => {
    const sockets = Array.from({ length: 50 }, () => open(target));
    const startMs = performance.now();
    let sent = 0;
    const sending = setInterval(() => {
      for (const due = ((performance.now() - startMs) * perSecond) / 1000; sent < due; sent++)
        sockets[sent % sockets.length].write(GET_FIRST);
    }, 1);
    const result = await p99Ms(target).finally(() => clearInterval(sending));
    for (const socket of sockets) socket.destroy();
    return result;
  };
  const added = [];
  while (added.length < ROUNDS) added.push((await loadedP99Ms(proxy)) - (await loadedP99Ms(server)));
  return row(`p99 added at half load (${figure(perSecond)} GET/s), ms`, median(added), { must: 0.4, aim: 0.2 });
}

async function crowd(proxy: ServerProcess, server: ServerProcess): Promise<string[][]> {
  await expectReply(proxy, `CONFIG SET maxclients ${IDLE_CLIENTS + 100}`, '+OK');
  const connections = async () => (await infoField(server, 'connected_clients', 'clients'))!;
  const [connectionsBefore, before, startMs] = [await connections(), proxy.cpuMicros(), performance.now()];
  const sockets = Array.from({ length: IDLE_CLIENTS }, () => open(proxy));
  for (const socket of sockets) socket.write(GET_FIRST);
  await Promise.all(sockets.map((socket) => once(socket, 'data')));
  const rows = [
    row(
      `${figure(IDLE_CLIENTS)} clients connect at once: until each has a reply, s`,
      (performance.now() - startMs) / 1000,
      null,
    ),
    row('… connections to their server', (await connections()) - connectionsBefore, { must: 1, aim: 1 }),
    row('CPU for a new client with one GET, µs', (proxy.cpuMicros() - before) / IDLE_CLIENTS, null),
    row(`memory with ${figure(IDLE_CLIENTS)} idle clients, MB`, proxy.residentBytes() / 1e6, { must: 250, aim: 120 }),
  ];
  for (const socket of sockets) socket.destroy();
  return rows;
}

async function hotKey(proxies: readonly ServerProcess[], server: ServerProcess): Promise<string[][]> {
  await expectReply(server, `SET ${FIRST} value`, '+OK');
  const sockets = proxies.map(open);
  const count = async (field: string) => (await infoField(server, field, 'stats'))!;
  const rows = [];
  let sentMs = performance.now();
  const sending = setInterval(() => {
    const batch = GET_FIRST.repeat(HOT_READS_PER_SECOND / 1000 / sockets.length);
    for (; sentMs < performance.now(); sentMs++) for (const socket of sockets) socket.write(batch);
  }, 1).unref();
  for (const mode of ['bounded', 'strict']) {
    for (const proxy of proxies) await expectReply(proxy, `CONFIG SET local-cache ${mode}`, '+OK');
    await sleep(1500);
    await expectReply(server, 'CONFIG RESETSTAT', '+OK');
    await sleep(2000);
    const title = `${figure(HOT_READS_PER_SECOND)} GET/s of one key, two proxies, ${mode}`;
    rows.push(row(`${title}: reads/s at the server`, (await count('keyspace_hits')) / 2, { must: 100, aim: 100 }));
    rows.push(row('… all commands/s at the server, mostly PING', (await count('total_commands_processed')) / 2, null));
  }
  clearInterval(sending);
  for (const socket of sockets) socket.destroy();
  return rows;
}
