/** The widest calls of every command neither end nor stall a cache-server with a small heap. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { commands } from '../../../src/commands';
import { build, endAll, startServer } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { widestCalls, type WidestCall } from './calls';
import { exchange, SIZE, Trial } from './trial';

/** What these commands are given stays on the heap, or is handed to Lua. They refuse what has no room there. */
const USES_HEAP = /^([PS]?SUBSCRIBE|CLIENT TRACKING|CONFIG SET|ACL SETUSER|EVAL.*|FCALL.*|(SCRIPT|FUNCTION) LOAD)$/;
/** These do the same with a single argument, which they need as a text. */
const TAKES_TEXT = /^(AUTH|HELLO|CLIENT (SET.*|KILL|LIST)|CONFIG [GS]ET|DEBUG (ERROR|LOG)|FUNCTION .*)$/;

function mayUseHeap({ spec, shape }: WidestCall): boolean {
  return USES_HEAP.test(spec.name) || (shape === 'long' && TAKES_TEXT.test(spec.name));
}

function allows(call: WidestCall, error: string): boolean {
  // Only a proxy has the commands of this family.
  return call.spec.family === 'cluster' || (mayUseHeap(call) && /JavaScript heap|not enough memory/.test(error));
}

/** Each server has a temporary folder of its own, for the commands that write files. */
async function start(nodeOptions = '', ...flags: string[]): Promise<number> {
  const port = freePort();
  vi.stubEnv('NODE_OPTIONS', nodeOptions);
  await startServer(port, '--save', '', '--enable-debug-command', 'yes', ...flags).finally(() => vi.unstubAllEnvs());
  return port;
}

const trial = new Trial({ start, allows, mayUseHeap });
let peerPort: number;

beforeAll(async () => {
  build();
  peerPort = await start();
});
afterAll(endAll);

test.each([...new Set(commands.all.map(({ family }) => family))])('the family %s', async (family) => {
  const specs = commands.all.filter((spec) => spec.family === family);
  expect(await trial.faultsOf(specs.flatMap((spec) => widestCalls(spec, { peerPort, keyPrefix: 'k' })))).toEqual([]);
});

/** Sends commands, waits for the first reply, and then drops all that arrives until the server ends. */
async function attach(port: number, lines: string): Promise<void> {
  const socket = connect(port, '127.0.0.1').on('error', () => socket.destroy());
  for (const line of lines.split(';')) {
    socket.write(`${line}\r\n`);
    await once(socket, 'data');
  }
  socket.resume();
}

async function startObserved(nodeOptions: string): Promise<number> {
  const flags =
    '--appendonly yes --slowlog-log-slower-than 0 --notify-keyspace-events KEA --repl-diskless-sync-delay 0';
  const port = await start(nodeOptions, ...flags.split(' '), '--repl-timeout', '3600');
  // A replica that knows none of the commands for which its master asks is served as Redis 5.
  const replica = createServer((socket) =>
    socket
      .on('error', () => {})
      .resume()
      .end('-ERR unknown command\r\n'.repeat(4)),
  );
  await once(replica.listen(0, '127.0.0.1'), 'listening');
  await attach(port, `REPLCONF listening-port ${(replica.address() as AddressInfo).port};PSYNC ? -1`);
  replica.close();
  for (const lines of [
    'MONITOR',
    'PSUBSCRIBE *',
    'HELLO 3;CLIENT TRACKING ON BCAST',
    'WATCH other',
    'ACL SETUSER default -lolwut',
  ])
    await attach(port, lines);
  return port;
}

test('writes that a file, an old replica, a monitor, the slow log and subscribers see', async () => {
  const specs = ['MSETEX', 'HSETEX', 'ZADD', 'XREADGROUP'].map((name) => commands.byName(name)!);
  const calls = specs
    .flatMap((spec) => widestCalls(spec, { peerPort, keyPrefix: 'k' }))
    .filter(({ title }) => /^[^X].*wide, existing|COUNT .* > \(large|^MSETEX.*long,/.test(title))
    // Redis 5 lacks this option, so the command is written again for it.
    .map((call) =>
      call.spec.name === 'ZADD'
        ? withWords(call, (size) => ['ZADD', 'k0', 'GT', ...call.words(size - 1).slice(2)])
        : call,
    );
  // The invalidations of many keys pass through the heap, a limited number at a time.
  const observed = new Trial({ start: startObserved, allows, mayUseHeap: ({ spec }) => spec.name === 'MSETEX' });
  expect(await observed.faultsOf(calls)).toEqual([]);
});

function withWords(call: WidestCall, words: WidestCall['words']): WidestCall {
  return Object.assign(Object.create(call) as WidestCall, { words });
}

test('a transaction of many commands', async () => {
  const port = await start('--max-old-space-size=32');
  await exchange(port, `MULTI\r\n${'INCR k\r\n'.repeat(500_000)}EXEC\r\n`);
  expect(await exchange(port, 'GET k\r\n')).toContain('500000');
});

test.each([
  ['the work grows', `local n = 0 for i = 1, 4e7 * (ARGV[1] / ${SIZE}) ^ 2 do n = (n + i) % 7 end`],
  ['bytes of heap', `local t = {} for i = 1, 5e4 * ARGV[1] / ${SIZE} do t[i] = {} end`],
  ['syntax error', "return redis.call('SET', 'k', 'v', 'wrong')"],
])('the trial reports: %s', async (fault, script) => {
  const [ping] = widestCalls(commands.byName('PING')!, { peerPort, keyPrefix: 'k' });
  const call = withWords(ping, (size) => ['EVAL', script, '0', String(size)]);
  expect(await trial.faultsOf([call])).toEqual([expect.stringContaining(fault)]);
});
