/**
 * Ports for servers that must know theirs before they listen.
 */
import { existsSync, readFileSync } from 'node:fs';

/** Below the range of ports that the system uses for outgoing connections. */
const PORT_MIN = 17_000;
const PORT_MAX = 32_000;
/** The servers of the last ports may not listen yet, or may be about to start again. */
const REMEMBERED_MAX = 1000;
const SOCKET_TABLES = ['/proc/net/tcp', '/proc/net/tcp6'].filter((path) => existsSync(path));

const recent: number[] = [];

/** A port that this process has not chosen recently and, on Linux, that no socket uses. */
export function randomPort(): number {
  const sockets = SOCKET_TABLES.map((path) => readFileSync(path, 'latin1')).join('');
  for (;;) {
    const port = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN));
    if (recent.includes(port) || sockets.includes(`:${port.toString(16).toUpperCase()} `)) continue;
    if (recent.push(port) > REMEMBERED_MAX) recent.shift();
    return port;
  }
}
