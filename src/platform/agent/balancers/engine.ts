/**
 * What the two kinds of load balancer have in common: a configuration file, and a unix socket for commands. Both are in
 * the directory of the node, which is the working directory of its process.
 */
import { closeSync, openSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { CacheError, type World } from '../../../base';
import type { Backend, NodeSpec } from '../protocol';

export const SOCKET_NAME = 'balancer.sock';
/** The limit of macOS; that of Linux is 107. */
const SOCKET_PATH_BYTES_MAX = 103;
const ANSWER_MS_MAX = 2000;

export interface BalancerNode {
  readonly world: World;
  readonly spec: NodeSpec;
  /** The IP address of the host. */
  readonly address: string;
  readonly directory: string;
  /** The program `node`. */
  readonly nodePath: string;
  /** The folder dist/bin of the release. */
  readonly programs: string;
  /** The program `haproxy`; null if the host has none. */
  readonly haproxy: string | null;
}

export interface Engine {
  readonly fileName: string;
  configuration(node: BalancerNode, backends: readonly Backend[]): string;
  command(node: BalancerNode, file: string): string[];
  /** Gives the running process these backends, which are in the file already. Returns what it had to change. */
  apply(node: BalancerNode, backends: readonly Backend[]): Promise<string[]>;
}

/** Sends one line to the running balancer, and returns all that it writes before it closes the connection. */
export async function ask({ world, directory }: BalancerNode, line: string): Promise<string> {
  // Linux reaches a socket with a long path through a descriptor of its directory.
  const isLong = Buffer.byteLength(join(directory, SOCKET_NAME)) > SOCKET_PATH_BYTES_MAX;
  const descriptor = isLong ? openSync(directory, 'r') : null;
  const socket = connect(join(descriptor === null ? directory : `/proc/self/fd/${descriptor}`, SOCKET_NAME));
  const cancel = world.timers.after(ANSWER_MS_MAX, () =>
    socket.destroy(new CacheError('TIMEOUT', 'the load balancer did not answer in time')),
  );
  try {
    socket.write(`${line}\n`);
    return (await text(socket)).trim();
  } finally {
    cancel();
    if (descriptor !== null) closeSync(descriptor);
  }
}
