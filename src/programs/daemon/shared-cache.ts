/**
 * The cache-server behind a local `openCache` or `openRedis`. It ends when nobody has used it for a while.
 *
 * The first process only starts the second, and ends when that listens. The server is then no descendant of the application, whose
 * supervisor may kill a whole tree of processes, as pm2 does.
 */
import { fork } from 'node:child_process';
import { openSync, rmSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import type { TestClock, World } from '../../base';
import type { DataNode } from '../../nodes/server';
import { useCompileCache } from './compile-cache';
import { nodeFlags } from './node-flags';

const FLAGS = ['--port', '0', '--save', '', '--maxmemory-policy', 'allkeys-s3fifo', '--loglevel', 'warning'];
/** Every client of a cache is a subscriber, which would be closed for a large reply. */
const NO_OUTPUT_LIMIT = ['--client-output-buffer-limit', 'pubsub', '0', '0', '0'];
const folder = process.cwd();
const CHECK_MS = 500;
/** The process that has started the server needs a moment to connect. */
const FIRST_LINGER_MS_MIN = 5000;
const TOUCH_EVERY_MS = 3_600_000;
/** Only a private server has it. */
const testPid = Number(process.env['SLOTCACHE_TEST_PID'] ?? 0);

function detach(): void {
  const log = openSync('log', 'a');
  fork(process.argv[1], [...FLAGS, ...NO_OUTPUT_LIMIT, ...process.argv.slice(2)], {
    execArgv: nodeFlags(),
    detached: true,
    stdio: ['ignore', log, log, 'ipc'],
  })
    .on('message', () => process.exit(0))
    .on('exit', (code) => process.exit(code ?? 0));
}

async function serve(): Promise<void> {
  useCompileCache();
  const { realFiles, TestClock } = await import('../../base');
  const { LOCKED_EXIT_CODE } = await import('../../cache/local-server');
  const { toldTimeIn } = await import('../../cache/test-time');
  try {
    realFiles.lock('.');
  } catch (error) {
    // Another server has the folder, or has just removed it. A disk that cannot lock must not look like that.
    const { code } = (error as Error).cause as NodeJS.ErrnoException;
    if (code === undefined || code === 'ENOENT') process.exit(code === undefined ? LOCKED_EXIT_CODE : 0);
    throw error;
  }
  const { makeNode, serverDaemon } = await import('./cache-server');
  const { runDaemon } = await import('./daemon');
  await runDaemon({
    ...serverDaemon,
    // An application waits for this start, so there is no warm-up.
    make(world) {
      const node = makeNode(testPid === 0 ? world : following(new TestClock(toldTimeIn(folder)), world), null);
      node.hitEstimator.postpone(Infinity);
      return node.once('ready', () => watch(node));
    },
  });
}

function following(clock: TestClock, world: World): World {
  const timers = { ...world.timers, commandTimeout: clock.after.bind(clock) };
  return { ...world, clock: { ...world.clock, wallMs: clock.wallMs }, timers, trustsClock: true };
}

function hasTestEnded(): boolean {
  try {
    return testPid !== 0 && !process.kill(testPid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
}

function watch(node: DataNode): void {
  const { unixsocket } = node.settings.values;
  const lingerMs = Number(process.env['SLOTCACHE_LINGER_MS']);
  const keepsData = 'SLOTCACHE_KEEPS_DATA' in process.env;
  const end = () => (keepsData ? node.prepareToStop('SIGTERM') : process.exit(0));
  const identityOf = () => statSync(unixsocket, { throwIfNoEntry: false })?.ino;
  const identity = identityOf();
  let endMs = performance.now() + Math.max(lingerMs, FIRST_LINGER_MS_MIN);
  let connections = 0;
  setInterval(() => {
    // Without the socket, new processes would start a second server beside this one.
    if (identityOf() !== identity) return end();
    if (node.sessions.size > 0 || node.statistics.connectionsReceived !== connections)
      endMs = performance.now() + lingerMs;
    connections = node.statistics.connectionsReceived;
    if (node.sessions.size > 0 || (performance.now() < endMs && !hasTestEnded())) return;
    if (!keepsData) rmSync(folder, { recursive: true, force: true });
    end();
  }, CHECK_MS);
  // Programs that clean /tmp go by the age of a file.
  setInterval(() => utimesSync(unixsocket, new Date(), new Date()), TOUCH_EVERY_MS);
  rmSync(join(folder, 'starting'), { force: true });
  // Deno drops a message that is still on its way at a disconnection.
  process.send!('ready', () => process.connected && process.disconnect!());
}

if (process.send === undefined) detach();
else await serve();
