/**
 * Keeps the file and the process of a load balancer equal to its spec, with either engine.
 *
 * The file is written first. So a balancer that ends at any moment starts again with the right backends.
 */
import { isIP, SocketAddress } from 'node:net';
import { join } from 'node:path';
import { CacheError, type Files } from '../../base';
import { NAME_PATTERN, type Backend } from '../protocol';
import { readEnd } from '../state-files';
import { Queues } from '../queues';
import { builtin } from './builtin';
import type { BalancerNode, Engine } from './engine';
import { haproxy } from './haproxy';

const ENGINES = { builtin, haproxy };
const RETRY_MS = 50;
const RETRIES_FOR_MS = 2000;

/** By directory. */
const syncs = new Queues();

/** Writes the configuration, and returns the program with its arguments. It must run in the node's directory. */
export function balancerCommand(node: BalancerNode): string[] {
  const { engine, file } = configure(node);
  return engine.command(node, file);
}

/**
 * Resolves when the running balancer has exactly the backends of the spec. The connections of a removed backend are
 * closed, and no others. Calls for one node run one after the other. Rejects if the balancer does not run.
 */
export function syncBackends(node: BalancerNode): Promise<void> {
  return syncs.run(node.directory, () => sync(node));
}

async function sync(node: BalancerNode): Promise<void> {
  const { clock, timers, log } = node.world;
  const { engine, backends, isChanged } = configure(node);
  const endMs = clock.monotonicMs() + RETRIES_FOR_MS;
  for (;;) {
    try {
      const changes = await engine.apply(node, backends);
      if (changes.length === 0 || isChanged) return;
      return log(
        'warning',
        `The load balancer ${node.spec.id} differed from its spec. Repaired: ${changes.join('; ')}`,
      );
    } catch (error) {
      // The process may be starting, and HAProxy deletes a server only after its last connection has closed.
      if (clock.monotonicMs() >= endMs) throw error;
      await new Promise<void>((resolve) => timers.after(RETRY_MS, resolve, true));
    }
  }
}

function configure(node: BalancerNode): { engine: Engine; file: string; backends: Backend[]; isChanged: boolean } {
  const { id, balancer, port, metricsPort } = node.spec;
  if (balancer === undefined) throw new CacheError('BAD_SETTING', `${id} is not a load balancer`);
  checkEndpoint(node.address, port, metricsPort);
  const backends = balancer.backends.map(checked);
  if (new Set(backends.map(({ name }) => name)).size < backends.length) {
    throw new CacheError('BAD_SETTING', `two backends of ${id} have the same name`);
  }
  const engine = ENGINES[balancer.engine];
  const file = join(node.directory, engine.fileName);
  return { engine, file, backends, isChanged: replace(node.world.files, file, engine.configuration(node, backends)) };
}

/** Its fields become words of a configuration and of commands. An IPv6 address gets the form that HAProxy reports. */
function checked({ name, host, port, checkPort }: Backend): Backend {
  if (!NAME_PATTERN.test(name)) throw new CacheError('BAD_SETTING', `${JSON.stringify(name)} is no name for a backend`);
  checkEndpoint(host, port, checkPort);
  const { address } = new SocketAddress({ address: host, family: isIP(host) === 6 ? 'ipv6' : 'ipv4' });
  return { name, host: address, port, checkPort };
}

function checkEndpoint(host: string, ...ports: number[]): void {
  if (isIP(host) !== 0 && ports.every((port) => Number.isInteger(port) && port > 0 && port <= 65535)) return;
  const given = JSON.stringify([host, ...ports]);
  throw new CacheError('BAD_SETTING', `a load balancer needs IP addresses and ports from 1 to 65535, not ${given}`);
}

/** Returns false if the file has this text already. It is not synced, because each start writes it again. */
function replace(files: Files, path: string, text: string): boolean {
  const bytes = Buffer.from(text);
  if (files.size(path) === bytes.length && readEnd(files, path).equals(bytes)) return false;
  const file = files.create(`${path}.new`);
  try {
    file.write(bytes, 0, bytes.length);
  } finally {
    file.close();
  }
  files.rename(`${path}.new`, path);
  return true;
}
