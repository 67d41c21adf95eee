/** The widest calls of every command neither end nor stall a cache-server with a small heap. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { commands } from '../../src/commands';
import { build, endAll, freePort, startServer } from '../bin/daemon';
import { widestCalls } from './calls';
import { Trial } from './trial';

/** What these commands are given stays on the heap, or is handed to Lua. They refuse what has no room there. */
const USES_HEAP = /^([PS]?SUBSCRIBE|CLIENT TRACKING|ACL SETUSER|EVAL.*|FCALL.*|(SCRIPT|FUNCTION) LOAD)$/;

/** Each server has a temporary folder of its own, for the commands that write files. */
async function start(nodeOptions = ''): Promise<number> {
  const port = await freePort();
  vi.stubEnv('NODE_OPTIONS', nodeOptions);
  await startServer(port, '--save', '', '--enable-debug-command', 'yes').finally(() => vi.unstubAllEnvs());
  return port;
}

const trial = new Trial({
  start,
  allows: ({ spec }, error) =>
    spec.family === 'cluster' || (USES_HEAP.test(spec.name) && /JavaScript heap|not enough memory/.test(error)),
  mayUseHeap: ({ spec }) => USES_HEAP.test(spec.name),
});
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
