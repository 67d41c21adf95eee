/**
 * Finds out whether a port is free, and which program has it if not. Linux tells that in /proc, without any tool. Other
 * systems have lsof.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';

const LISTENS = '0A';
const ANY_ADDRESS = '0.0.0.0';

/** Returns the port, or one that the system chooses for 0; null if it cannot be listened on. */
export async function freePort(host: string, port: number): Promise<number | null> {
  const probe = createServer().listen(port, host);
  try {
    await once(probe, 'listening');
    return (probe.address() as AddressInfo).port;
  } catch {
    return null;
  } finally {
    await new Promise((resolve) => probe.close(resolve));
  }
}

/** Returns `command line (process 123)`, or 'another program' if this user may not know it. */
export function portOwner(port: number, host = ANY_ADDRESS): string {
  const pid =
    process.platform === 'linux' ? ownerInProc(port, host) : output('lsof', '-nPt', `-iTCP:${port}`, '-sTCP:LISTEN');
  if (pid === '') return 'another program';
  const command =
    process.platform === 'linux'
      ? readOr('', () => readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim())
      : output('ps', '-o', 'args=', '-p', pid);
  return `${command} (process ${pid})`;
}

/** Returns the first line that a tool prints; '' if the tool is missing. */
function output(tool: string, ...args: string[]): string {
  return (spawnSync(tool, args, { encoding: 'utf8' }).stdout ?? '').split('\n')[0];
}

function ownerInProc(port: number, host: string): string {
  // The tables have an IPv4 address in hexadecimal, with its last byte first.
  const hex = Buffer.from(host.split('.').reverse().map(Number)).toString('hex').toUpperCase();
  const isAtHost = (local: string): boolean => host === ANY_ADDRESS || new RegExp(`^(0+|${hex}):`).test(local);
  const lines = ['tcp', 'tcp6'].flatMap((table) =>
    readOr([], () => readFileSync(`/proc/net/${table}`, 'utf8').trim().split('\n')),
  );
  const sockets = lines
    .map((line) => line.trim().split(/\s+/))
    .filter(([, local, , state]) => state === LISTENS && parseInt(local.split(':')[1], 16) === port && isAtHost(local))
    .map((columns) => `socket:[${columns[9]}]`);
  const isOwner = (pid: string): boolean =>
    readOr([], () => readdirSync(`/proc/${pid}/fd`)).some((file) =>
      sockets.includes(readOr('', () => readlinkSync(`/proc/${pid}/fd/${file}`))),
    );
  return readdirSync('/proc').find((name) => /^\d+$/.test(name) && isOwner(name)) ?? '';
}

/** Processes may end, and those of other users refuse to be read. */
function readOr<Value>(otherwise: Value, read: () => Value): Value {
  try {
    return read();
  } catch {
    return otherwise;
  }
}
