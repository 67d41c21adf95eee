/**
 * The built-in load balancer: passes each TCP connection to the proxy that has the fewest. cache-agent starts it with the
 * path of its configuration. Its checks and metrics are those that HAProxy has with the agent's configuration.
 */
import { once } from 'node:events';
import { chmodSync, readFileSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';
import type { Backend } from '../../../platform/agent';
import { ignore, objectOf, readJson, realWorld, type Log, type Parsed } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import { serveMetrics } from '../metrics-server';
import { CheckedBackend } from './checked-backend';

const CONNECT_MS_MAX = 1000;
/** How long a client may take to read its last replies and close, after its backend has gone. */
const LINGER_MS = 10_000;
const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: 300_000 };

type Configuration = Parsed<typeof CONFIGURATION>;
const CONFIGURATION = v.object({
  address: v.string(),
  port: v.number(),
  metricsPort: v.number(),
  /** The path of the unix socket that asks for a reload. */
  socket: v.string(),
  backends: v.array(objectOf<Backend>({ name: v.string(), host: v.string(), port: v.number(), checkPort: v.number() })),
});

const log: Log = (_, message) => console.log(`${new Date().toISOString()} ${message}`);
const read = (): Configuration => readJson(CONFIGURATION, readFileSync(process.argv[2], 'utf8'), process.argv[2]);

/** The one that was chosen last is last, so that equally busy backends take turns. */
const backends = new Set<CheckedBackend>();
const usable = (): CheckedBackend[] => [...backends].filter(({ state }) => state === 'UP');
let bytesIn = 0;

/** Takes the backends from the configuration file, and returns what has changed. */
function reload(): string[] {
  const wanted = read().backends;
  const removed = [...backends].filter(({ spec }) => !wanted.some((each) => isDeepStrictEqual(each, spec)));
  const added = wanted.filter((each) => ![...backends].some(({ spec }) => isDeepStrictEqual(each, spec)));
  for (const spec of added) backends.add(new CheckedBackend(spec, log));
  for (const backend of removed) {
    backends.delete(backend);
    backend.close();
  }
  const changes = [...removed.map(({ spec }) => `remove ${spec.name}`), ...added.map(({ name }) => `add ${name}`)];
  if (changes.length > 0) log('notice', `Backends: ${changes.join(', ')}`);
  return changes;
}

function answerReload(socket: Socket): void {
  socket.on('error', ignore).once('data', () => {
    try {
      socket.end(['ok', ...reload()].join('\n'));
    } catch (error) {
      socket.end((error as Error).message);
    }
  });
}

/** Tries each backend once. Nothing is read from the client before one has accepted. */
function forward(client: Socket, tried: readonly CheckedBackend[] = []): void {
  const [backend] = usable()
    .filter((each) => !tried.includes(each))
    .sort((a, b) => a.sessions.size - b.sessions.size);
  if (backend === undefined || client.destroyed) return void client.destroy();
  backends.delete(backend);
  backends.add(backend);

  const server = connect({ host: backend.spec.host, port: backend.spec.port, ...SOCKET_OPTIONS });
  const retry = (): void => forward(client, [...tried, backend]);
  backend.sessions.add(server);
  server.on('error', ignore).once('close', () => backend.sessions.delete(server));
  server.setTimeout(CONNECT_MS_MAX, () => server.destroy()).once('close', retry);
  server.once('connect', () => splice(client, server.setTimeout(0).off('close', retry)));
}

/** `pipe` passes on back-pressure, and the end of each direction by itself. */
function splice(client: Socket, server: Socket): void {
  if (client.destroyed) return void server.destroy();
  client.pipe(server).pipe(client);
  client.on('data', (bytes: Buffer) => (bytesIn += bytes.length));
  // After a clean end, the server may still have to take the last bytes.
  client.once('close', () => (client.readableEnded ? server.destroySoon() : server.destroy()));
  server.once('close', () => {
    if (client.destroyed) return;
    // Closing with unread input would reset the connection, and the client could lose replies.
    client.unpipe(server).end().resume();
    const timer = setTimeout(() => client.destroy(), LINGER_MS);
    client.once('close', () => clearTimeout(timer));
  });
}

function* samples(): Iterable<Sample> {
  const proxy = 'proxies';
  yield ['haproxy_backend_active_servers', usable().length, { proxy }];
  yield ['haproxy_backend_bytes_in_total', bytesIn, { proxy }];
  for (const backend of backends) {
    const labels = { proxy, server: backend.spec.name };
    yield ['haproxy_server_current_sessions', backend.sessions.size, labels];
    for (const state of ['DOWN', 'UP', 'MAINT', 'DRAIN', 'NOLB']) {
      yield ['haproxy_server_status', backend.state === state, { ...labels, state }];
    }
  }
}

async function start(): Promise<void> {
  const { address, port, metricsPort, socket } = read();
  // This port comes first: a second process fails here, before it takes the socket of the first.
  await serveMetrics(address, metricsPort, { isReady: () => usable().length > 0, samples }, realWorld({ log }));
  rmSync(socket, { force: true });
  await once(createServer(answerReload).listen(socket), 'listening');
  chmodSync(socket, 0o600);
  reload();
  const front = createServer({ pauseOnConnect: true, ...SOCKET_OPTIONS }, (client) =>
    forward(client.on('error', ignore)),
  );
  await once(front.listen({ host: address, port, backlog: 4096 }), 'listening');
  front.on('error', (error) => log('warning', `A client cannot be accepted: ${error.message}`));
  log('notice', `Ready to accept connections at ${address}:${port}`);
}

process.on('SIGTERM', () => process.exit(0));
await start().catch((error: Error) => {
  log('warning', `The load balancer cannot start: ${error.message}`);
  process.exit(1);
});
