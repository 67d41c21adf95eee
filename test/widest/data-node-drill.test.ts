/** The widest calls of every command neither end nor stall a cache-server with a small heap. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { commands } from '../../src/commands';
import { build, endAll, freePort, startServer } from '../bin/daemon';
import { widestCalls, type WidestCall } from './calls';
import { Trial } from './trial';

/** What these commands are given stays on the heap, or is handed to Lua. They refuse what has no room there. */
const USES_HEAP = /^([PS]?SUBSCRIBE|CLIENT TRACKING|CONFIG SET|ACL SETUSER|EVAL.*|FCALL.*|(SCRIPT|FUNCTION) LOAD)$/;
/** These do the same with a single argument, which they need as a text. */
const TAKES_TEXT = /^(AUTH|HELLO|CLIENT SET.*|CONFIG [GS]ET|DEBUG (ERROR|LOG)|ACL .*|FUNCTION .*)$/;

function mayUseHeap({ spec, shape }: WidestCall): boolean {
  return USES_HEAP.test(spec.name) || (shape === 'long' && TAKES_TEXT.test(spec.name));
}

function allows(call: WidestCall, error: string): boolean {
  // Only a proxy has the commands of this family.
  return call.spec.family === 'cluster' || (mayUseHeap(call) && /JavaScript heap|not enough memory/.test(error));
}

/** Each server has a temporary folder of its own, for the commands that write files. */
async function start(nodeOptions = ''): Promise<number> {
  const port = await freePort();
  vi.stubEnv('NODE_OPTIONS', nodeOptions);
  await startServer(port, '--save', '', '--enable-debug-command', 'yes').finally(() => vi.unstubAllEnvs());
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
