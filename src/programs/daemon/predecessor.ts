/**
 * Keeps a container from using its volume while the container that it replaces still runs.
 *
 * Kubernetes starts the successor of a pod that was deleted by force at once, and on the same machine both have the volume.
 * The claim of the directory cannot see a process of another container, but a Unix socket in the directory can: it accepts
 * connections exactly as long as its process exists, however busy that is. As with claims, a process first makes its own
 * socket and then looks for others, so two never go on together.
 */
import { createHash } from 'node:crypto';
import { readdirSync, renameSync, rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { jitterMs, sleep, type World } from '../../base';

const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 150;
/** The path of a socket may have only about 100 bytes. */
const NAME_CHARS = 8;

/**
 * Resolves when no other process with this role uses the directory, or at once if that can have no sockets.
 * @param role the same text for a process and its successor, and another one for each daemon that may share the directory
 * @returns a function that gives the directory up
 */
export async function awaitPredecessor(
  { log, random, timers }: Pick<World, 'log' | 'random' | 'timers'>,
  directory: string,
  role: string,
): Promise<() => void> {
  const prefix = `slotcache.${createHash('sha256').update(role).digest('hex').slice(0, NAME_CHARS)}.`;
  for (let attempt = 0; ; attempt++) {
    const own = `${prefix}${random.identifier().slice(0, NAME_CHARS)}.sock`;
    const server = await listen(join(directory, own));
    if (server === null) return () => undefined;
    const release = (): void => {
      server.close();
      rmSync(join(directory, own), { force: true });
    };
    const others = readdirSync(directory).filter(
      (name) => name !== own && name.startsWith(prefix) && name.endsWith('.sock'),
    );
    const alive = await Promise.all(others.map((name) => isAlive(join(directory, name))));
    if (!alive.includes(true)) return release;
    release();
    if (attempt === 0) log('warning', 'Another container with this host name uses the directory. Waiting for its end');
    await sleep(timers, jitterMs(random, RETRY_MS_MIN, RETRY_MS_MAX));
  }
}

/** The socket gets its name when it listens, because until then it looks like that of a dead process. */
function listen(path: string): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.on('error', () => resolve(null));
    server.listen(`${path}~`, () => {
      renameSync(`${path}~`, path);
      resolve(server.unref());
    });
  });
}

/** Removes the socket of a dead process. */
function isAlive(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (code === 'ECONNREFUSED') rmSync(path, { force: true });
      // The queue of a process that is saving its data may be full.
      resolve(code === 'EAGAIN');
    });
  });
}
