/**
 * Ports for servers that must know theirs before they listen.
 *
 * Each process takes its ports in turn from a block of its own. So a port stays free while its server starts or is down,
 * whatever runs beside it. On Linux, a block is claimed by an abstract socket, which ends with its process.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';

/** These ports, and the ports for peers that are 10,000 higher, lie below those of outgoing connections. */
const PORT_MIN = 12_000;
const BLOCKS = 10;
const BLOCK_PORTS = 1000;
const SOCKET_TABLES = ['/proc/net/tcp', '/proc/net/tcp6'].filter((path) => existsSync(path));

let block: number | null = null;
let next = Math.floor(Math.random() * BLOCK_PORTS);

/** Returns the first of `count` ports in a row. */
export function freePort(count = 1): number {
  block ??= claimBlock();
  const sockets = SOCKET_TABLES.map((path) => readFileSync(path, 'latin1')).join('');
  for (let tries = 0; tries < BLOCK_PORTS; tries++) {
    if (next + count > BLOCK_PORTS) next = 0;
    const port = PORT_MIN + block * BLOCK_PORTS + next;
    const hasListener = sockets.includes(`:${port.toString(16).toUpperCase()} 00000000`);
    next += hasListener ? 1 : count;
    if (!hasListener) return port;
  }
  throw new Error('no port is free');
}

function claimBlock(): number {
  for (let i = 0; i < BLOCKS && process.platform === 'linux'; i++) {
    const claim = createServer((socket) => socket.destroy()).on('error', () => undefined);
    if (claim.listen(`\0slotcache-ports-${i}`).unref().listening) return i;
  }
  return process.pid % BLOCKS;
}
