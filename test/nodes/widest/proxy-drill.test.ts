/** The widest calls of every command neither end nor stall a cache-proxy with a small heap, before two groups. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { commands, type CommandSpec } from '../../../src/commands';
import { HANDLING_BY_NAME } from '../../../src/nodes/proxy/commands/handlers';
import { build, Daemon, endAll, startServer } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { widestCalls, type WidestCall } from './calls';
import type { Words } from './fixtures';
import { encodeAll, exchange, SIZE, Trial } from './trial';

/** What these commands are given stays on the heap. They refuse what has no room there. */
const USES_HEAP = /^([PS]?SUBSCRIBE|CLIENT TRACKING|CONFIG [GS]ET|ACL SETUSER)$/;
/** These do the same with a single argument, which they need as a text. */
const TAKES_TEXT = /^(AUTH|HELLO|CLIENT (SET.*|KILL|LIST)|DEBUG ERROR|SENTINEL .*|PROXY CARD)$/;
const REFUSED_BY_PROXY =
  /not supported|CROSSSLOT|too many channels|longer than 1 MiB|get the card|arguments of this command are too long/;
/** They take no arguments. One would end the proxy, and the other has no file. */
const LEFT_OUT = /^(PROXY DRAIN|CONFIG REWRITE)$/;
const ports: number[] = [];

async function start(nodeOptions: string): Promise<number> {
  const port = freePort();
  const groups = ports.flatMap((each, i) => ['--group', `${i + 1} 127.0.0.1:${each}`]);
  const modes = ['--database-mode', '1 split', '--database-mode', '2 whole 1'];
  const settings = ['--enable-debug-command', 'yes', '--cluster-protocol', 'yes', '--server-timeout', '600000'];
  vi.stubEnv('NODE_OPTIONS', nodeOptions);
  const proxy = new Daemon('dist/bin/cache-proxy.js', [
    '--port',
    String(port),
    '--bind',
    '127.0.0.1',
    ...groups,
    ...modes,
    ...settings,
  ]);
  vi.unstubAllEnvs();
  await proxy.says(/Ready to accept connections/);
  return port;
}

function mayUseHeap({ spec, shape }: WidestCall): boolean {
  return USES_HEAP.test(spec.name) || (shape === 'long' && TAKES_TEXT.test(spec.name));
}

function allows(call: WidestCall, error: string): boolean {
  // Its usage does not say that the count needs a measure.
  if (call.spec.name === 'PROXY HOTKEYS') return true;
  return REFUSED_BY_PROXY.test(error) || (mayUseHeap(call) && error.includes('JavaScript heap'));
}

const trial = new Trial({ start, allows, mayUseHeap });

beforeAll(async () => {
  build();
  while (ports.length < 2) {
    ports.push(freePort());
    await startServer(ports.at(-1)!, '--save', '', '--enable-debug-command', 'yes');
  }
});
afterAll(endAll);

/** The proxy passes most commands on unread. For those, one wide call and one long call stand for all their options. */
function callsOf(spec: CommandSpec, keyPrefix: string): WidestCall[] {
  const calls = widestCalls(spec, { peerPort: ports[0], keyPrefix });
  // Whether many keys exist matters only to a reply that the proxy merges.
  if (spec.fanout !== null) return calls;
  if (HANDLING_BY_NAME.has(spec.name))
    return calls.filter((call) => call.shape !== 'wide' || call.fixture(SIZE).keys <= 2);
  const needsNoData = (call: WidestCall): boolean => call.shape === 'long' || call.fixture(SIZE).keys === 0;
  return ['wide', 'long'].flatMap((shape) => calls.find((call) => call.shape === shape && needsNoData(call)) ?? []);
}

test.each([...new Set(commands.all.map(({ family }) => family))])('the family %s', async (family) => {
  const specs = commands.all.filter((spec) => spec.family === family && !LEFT_OUT.test(spec.name));
  const together = specs.filter((spec) => spec.fanout === null && (spec.movableKeys || spec.firstKey !== spec.lastKey));
  const calls = [
    ...specs.flatMap((spec) => callsOf(spec, together.includes(spec) ? '{t}k' : 'k')),
    ...together.flatMap(
      (spec) => callsOf(spec, 'k').find((call) => call.shape === 'wide' && call.fixture(SIZE).keys === 0) ?? [],
    ),
  ];
  expect(await trial.faultsOf(calls)).toEqual([]);
});

test('wide commands in transactions, in a whole database and with tracking fit into a heap of 32 MiB', async () => {
  const port = await start('--max-old-space-size=32');
  const count = Math.max(SIZE - 8, 300_000);
  const keys = Array.from({ length: count }, (_, i) => `k${i}`);
  const half = keys.slice(0, count / 2);
  const say = async (...lines: (Words | string)[]): Promise<string> => {
    const request = encodeAll(lines.map((line) => (typeof line === 'string' ? line.split(' ') : line)));
    return (await exchange(port, request)).replaceAll('\r\n', ' ');
  };
  expect(await say('SELECT 1', 'MULTI', ['MSET', ...keys], ['DEL', ...keys], 'EXEC')).toContain(
    `*2 +OK :${half.length} `,
  );
  expect(await say('SELECT 2', ['WATCH', ...half], 'MULTI', ['EXISTS', ...keys], 'EXEC')).toContain('*1 :0 ');
  expect(await say('SELECT 2', 'RPUSH k9 a', ['BLPOP', ...keys, '0'])).toContain('k9 $1 a ');
  expect(await say('SELECT 2', ['XREAD', 'BLOCK', '1', 'STREAMS', ...half, ...half.map(() => '$')])).toBe(
    '+OK *-1 +OK ',
  );
  expect(await say('SELECT 1', 'HELLO 3', 'CLIENT TRACKING ON', ['EXISTS', ...keys])).toContain(
    ':0 >2 $10 invalidate _ ',
  );

  const binary = Array<string>(1000).fill('\xff'.repeat(16_000));
  expect(await say('MONITOR', ['EXISTS', ...binary])).toContain('"EXISTS"');
  expect(await say(['CONFIG', 'SET', ...keys])).toContain('no room for these arguments');
  expect(await say(['SUBSCRIBE', ...keys])).toContain('-OOM the JavaScript heap has no room for these channels');
  expect(await say(['ACL', 'SETUSER', 'u', ...keys.map((key) => `(~${key})`)])).toContain('no room for more rules');

  const long = [
    ['CLIENT', 'REPLY', 'OFF'],
    ['MULTI'],
    ...half.map(() => ['INCR', 'n']),
    ['EXEC'],
    ['CLIENT', 'REPLY', 'ON'],
  ];
  expect(await exchange(port, encodeAll([...long, ['GET', 'n']]))).toBe('+OK\r\n$-1\r\n+OK\r\n');
});
