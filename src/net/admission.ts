/**
 * Admission: decides whether a new connection is accepted, and rejects it with an error reply if not.
 *
 * Data nodes, proxies and config servers follow the same two rules, which are Redis' own: at most
 * `maxclients` clients, and in protected mode no client from another machine as long as no password is set.
 */
import type { Connection, ConnectionHandler } from './connection';

export const TOO_MANY_CLIENTS = 'ERR max number of clients reached';

export interface AdmissionSettings {
  readonly maxclients: number;
  readonly 'protected-mode': boolean;
  readonly requirepass: string;
}

/**
 * The text of the error reply for a connection that must be rejected; null if it is accepted.
 * @param program name of this node in the text: "cache-server"
 * @param clientCount number of clients already connected
 */
export function refusalOf(
  connection: Connection,
  settings: AdmissionSettings,
  program: string,
  clientCount: number,
  hasPassword = settings.requirepass !== '',
): string | null {
  if (clientCount >= settings.maxclients) return TOO_MANY_CLIENTS;
  if (connection.isLocal || !settings['protected-mode'] || hasPassword) return null;
  return (
    `DENIED ${program} is running in protected mode because protected mode is enabled and no password is set for ` +
    'its clients. In this mode connections are only accepted from the loopback interface. To connect from other ' +
    "machines, set a password (setting 'requirepass') or turn protected mode off (setting 'protected-mode'). Do the " +
    'latter only if the port cannot be reached from untrusted networks.'
  );
}

/**
 * Sends one error reply and closes the connection, at once if possible. If many clients are refused in the same turn,
 * each of them would otherwise need an open file until the next turn. `error` has no leading "-".
 */
export function rejectConnection(connection: Connection, error: string): ConnectionHandler {
  connection.write(Buffer.from(`-${error}\r\n`));
  if (connection.unsentBytes === 0) connection.destroy();
  else connection.end();
  return { received: () => undefined, closed: () => undefined };
}
