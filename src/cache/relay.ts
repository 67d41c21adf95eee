/**
 * Relay: a socket of this process that leads to the present master behind some Sentinels.
 *
 * `createClient` of node-redis takes one fixed address. Its `createSentinel` is another kind of client, which an application could not
 * use with its local server. So node-redis connects here, and reconnects as usual when the relay closes its connection.
 * The bytes pass unchanged, with the client's own login and TLS, so the socket grants nobody any right.
 */
import { randomUUID } from 'node:crypto';
import { connect, createServer, type Socket } from 'node:net';
import { ignore, pause, realTimers } from '../base';
import { isOutage, type Remote } from './remote';

/** On these systems, a socket with such a name needs no file. */
const PREFIXES: Partial<Record<string, string>> = { linux: '\0', win32: '\\\\.\\pipe\\' };
const CHECK_MS = 1500;
/** One check can fail because this process was busy. */
const FAILED_CHECKS_MAX = 2;

/** The relay does not keep the process alive. */
export function startRelay(remote: Remote, report: (error: Error) => void) {
  const path = `${PREFIXES[process.platform] ?? '/tmp/'}slotcache-${randomUUID()}`;
  const listener = createServer((client) => {
    lead(client.on('error', ignore), remote)
      .catch(report)
      .finally(() => client.destroy());
  });
  // Without `exclusive`, the primary of node:cluster would listen in place of this worker.
  listener.listen({ path, exclusive: true }).on('error', report).unref();
  return { path, close: () => void listener.close() };
}

/** Ends with the connection, or when the master is silent. A client that waits in BLPOP is not disturbed while the master answers others. */
async function lead(client: Socket, remote: Remote): Promise<void> {
  const server = await remote.reach(() => remote.ping(remote.server));
  if (client.destroyed) return;
  const master = connect({ ...server.address, noDelay: true }).on('error', ignore);
  master.on('close', () => client.destroySoon()).pipe(client);
  client.on('close', () => master.destroy()).pipe(master);
  for (let failures = 0; failures < FAILED_CHECKS_MAX && !client.destroyed;) {
    const { bytesRead } = master;
    await pause(realTimers, CHECK_MS);
    const isSilent = !client.destroyed && master.bytesRead === bytesRead;
    const isLost = isSilent && (await remote.ping(server).then(() => false, isOutage));
    failures = isLost ? failures + 1 : 0;
  }
}
