/**
 * What do new connections and TLS cost, compared with redis-server?
 *
 * There are three cases: a connection for each command, a burst of connections as after a restart, and GET over TLS
 * without pipelining. The kernel and the transport do most of the work in all of them, so both transports run.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../test/harness/ports';
import { describeRounds, middleOf, ratioOf } from './cost-comparison';
import { expectReply, infoField } from './gauge';
import { BenchError, type Program, type ServerProcess } from './processes';
import { bothTransports, CACHE_SERVER, newCertificate, REDIS_SERVER, withServers, withSettings } from './programs';
import { CLIENTS, type Load, redisBenchmarkInSlices } from './redis-benchmark';
import { type Cost, costOf, inRounds, longRounds, pacedLoad, type Schedule, type Series, slicedRounds } from './rounds';
import { circumstances, figure, judge, type Options, type Report, type Target } from './table';

const BURST = 5_000;
const QUICK_BURST = 500;
const BURST_ROUNDS = 3;
const BURST_MS_MAX = 60_000;
const TLS_REQUESTS = 24_000;
const QUICK_TLS_REQUESTS = 4_000;
/** After so many replies, all clients have finished their handshakes. */
const TLS_SKIPPED_REQUESTS = 1_000;
const POLL_MS = 20;
const VALUE = 'v'.repeat(32);

const ACCEPT: Target = { must: 1.3, aim: 1 };
const TLS: Target = { must: 1, aim: 0.8 };

export async function benchConnections(options: Options): Promise<Report> {
  const [native, node] = bothTransports(CACHE_SERVER, REDIS_SERVER, options);
  const programs = [native, REDIS_SERVER, node];
  const count = options.quick ? QUICK_BURST : BURST;
  const short = slicedRounds(options);
  const burstRounds = { ...longRounds(options), rounds: options.quick ? 1 : BURST_ROUNDS };
  const tlsRounds = { ...short, roundMs: 0 };

  const reconnect = pacedLoad({ words: ['-k', '0', 'PING'], pipeline: 1, range: 1 });
  const [accepts, bursts] = await withServers(programs, async (servers) => [
    ...(await inRounds(servers, [reconnect], short)),
    ...(await inRounds(servers, [(server) => burst(server, count)], burstRounds)),
  ]);
  const tls = await getOverTls(programs, tlsRounds, options.quick ? QUICK_TLS_REQUESTS : TLS_REQUESTS);

  const judged = (target: Target): Target | null => (options.calibrate ? null : target);
  const burstMs = (cost: Cost): number => (1000 * count) / cost.operationsPerSecond;
  return {
    name: 'connections',
    title: `${CACHE_SERVER.name} and ${REDIS_SERVER.name}: new connections and TLS`,
    method: [
      `Accept: \`redis-benchmark -k 0\`, ${CLIENTS} clients; ${describeRounds(short)}.`,
      `Burst: one Node process opens all connections at once and sends PING on each; its own work is part of the time. ${describeRounds(burstRounds)}.`,
      `TLS: redis-benchmark, ${CLIENTS} clients, one key of ${VALUE.length} bytes, a P-256 certificate; ${describeRounds(tlsRounds)}. The handshakes are not counted.`,
      ...(await circumstances([CACHE_SERVER, REDIS_SERVER], options)),
    ],
    columns: ['case', 'native', 'node', REDIS_SERVER.name, 'ratio, native', 'must', 'aim', '', 'ratio, node'],
    rows: [
      rowOf('accept, PING, close: CPU, µs', accepts, judged(ACCEPT)),
      rowOf(`${figure(count)} connections at once: until each has a reply, ms`, bursts, null, burstMs),
      rowOf('… CPU per connection, µs', bursts, null),
      rowOf('GET over TLS, P=1: CPU, µs', tls, judged(TLS)),
    ],
  };
}

function rowOf(
  name: string,
  [native, peer, node]: readonly Series[],
  target: Target | null,
  of = (cost: Cost) => cost.cpuMicros,
): string[] {
  const cells = [native, node, peer].map(middleOf).map((cost) => figure(cost === null ? null : of(cost), 1));
  const ratio = ratioOf(native, peer, of);
  return [name, ...cells, figure(ratio, 2), ...judge(ratio, target), figure(ratioOf(node, peer, of), 2)];
}

/** Opens `count` connections at once and waits for a reply on each. @throws BenchError */
async function burst(server: ServerProcess, count: number): Promise<Cost> {
  const sockets: Socket[] = [];
  const ping = async (): Promise<void> => {
    const socket = connect(server.port, '127.0.0.1');
    sockets.push(socket);
    socket.write('*1\r\n$4\r\nPING\r\n');
    const reply = String((await once(socket, 'data'))[0]).trim();
    if (reply !== '+PONG') throw new Error(reply);
  };
  const timer = setTimeout(() => sockets.forEach((socket) => socket.destroy(new Error('no reply'))), BURST_MS_MAX);
  const cost = await costOf(server, count, async () => void (await Promise.all(Array.from({ length: count }, ping))))
    .catch((error: Error) => {
      throw new BenchError(`${server.name}: one of ${figure(count)} connections failed: ${error.message}`);
    })
    .finally(() => {
      clearTimeout(timer);
      for (const socket of sockets) socket.destroy();
    });
  // Otherwise this server would close its connections while the next one is measured.
  while (((await infoField(server, 'connected_clients', 'clients')) ?? 0) > 1) await sleep(POLL_MS);
  return cost;
}

async function getOverTls(programs: readonly Program[], schedule: Schedule, requests: number): Promise<Series[]> {
  const { cert, settings } = await newCertificate();
  const ports = programs.map(() => freePort());
  const secured = programs.map((program, i) => withSettings(program, ...settings, '--tls-port', String(ports[i])));
  const load = { words: ['--tls', '--cacert', cert, 'GET', 'key'], pipeline: 1, range: 1, requests };
  return withServers(secured, async (servers) => {
    for (const server of servers) if (server !== null) await expectReply(server, `SET key ${VALUE}`, '+OK');
    const get = (server: ServerProcess): Promise<Cost> => afterHandshakes(server, ports[servers.indexOf(server)], load);
    const [costs] = await inRounds(servers, [get], schedule);
    return costs;
  });
}

/** The cost of a GET once all clients are connected. A handshake costs as much as many of them. */
async function afterHandshakes(server: ServerProcess, port: number, load: Load): Promise<Cost> {
  const hits = async (): Promise<number> => (await infoField(server, 'keyspace_hits', 'stats')) ?? 0;
  let [hitsBefore, cpuBefore] = [await hits(), server.cpuMicros()];
  const skipped = hitsBefore + TLS_SKIPPED_REQUESTS;
  const operationsPerSecond = await redisBenchmarkInSlices(port, load, async () => {
    if (hitsBefore < skipped) [hitsBefore, cpuBefore] = [await hits(), server.cpuMicros()];
  });
  const micros = server.cpuMicros() - cpuBefore;
  const count = (await hits()) - hitsBefore;
  if (hitsBefore < skipped || count === 0)
    throw new BenchError(`${server.name}: the load over TLS ended before it could be measured`);
  return { cpuMicros: micros / count, operationsPerSecond };
}
