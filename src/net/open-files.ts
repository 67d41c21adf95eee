/**
 * Keeps enough open files for everything that is not a client: saves, rewrites, replication, the log, the connections
 * to other servers, and the error reply to clients that are refused.
 *
 * If the system permits too few files, `maxclients` is lowered, as in Redis. Otherwise the last files would go to
 * clients, the next save would fail, and a failed save stops all writes.
 */
import { openFilesMax, type Log } from '../base';
import type { ListenerSettings } from './listener-settings';

/**
 * Files that are not for clients. A data node without clients has 23 open; a save, a rewrite and the synchronisation of
 * replicas need some 15 more at the same time (measured, Node 20).
 */
export const RESERVED_FILES = 64;

/** Largest number of files that a proxy or a config server keeps for its connections to data nodes. */
const SERVER_FILES_MAX = 1024;

/**
 * Lowers `maxclients` if necessary, and refuses later values that are too high. Returns the reason why the server
 * cannot start; null if it can.
 * @param hasServers whether this node connects to any number of data nodes. A quarter of the files is kept for them.
 */
export function fitClientsToOpenFiles(
  settings: ListenerSettings,
  log: Log,
  hasServers: boolean,
  filesMax = openFilesMax(),
): string | null {
  const { maxclients } = settings.values;
  const serverFiles = hasServers ? Math.min(SERVER_FILES_MAX, Math.floor(filesMax / 4)) : 0;
  const reservedFiles = Math.max(RESERVED_FILES, serverFiles);
  const clientsMax = filesMax - reservedFiles;
  const filesNeeded = maxclients + reservedFiles;
  if (clientsMax < 1) {
    return (
      `Your current 'ulimit -n' of ${filesMax} is not enough for the server to start. ` +
      `Please increase your open file limit to at least ${filesNeeded}. Exiting.`
    );
  }
  if (maxclients > clientsMax) {
    log('warning', `You requested maxclients of ${maxclients} requiring at least ${filesNeeded} max file descriptors.`);
    log(
      'warning',
      `Current maximum open files is ${filesMax}. maxclients has been reduced to ${clientsMax} to compensate for low ` +
        "ulimit. If you need higher maxclients increase 'ulimit -n'.",
    );
    settings.set('maxclients', [String(clientsMax)], settings.sourceOf('maxclients'));
  }
  settings.guard('maxclients', (wanted) =>
    wanted <= clientsMax
      ? null
      : `The operating system is not able to handle the specified number of clients, try with ${clientsMax}`,
  );
  return null;
}

/**
 * How many sockets one TLS port may have open, `wanted` at most. Half of the reserved files stay free, because clients
 * in their handshake and refused clients are not counted by `maxclients`.
 */
export function socketsWithinOpenFiles(wanted: number, filesMax = openFilesMax()): number {
  return Math.min(wanted, Math.max(1, filesMax - RESERVED_FILES / 2));
}
