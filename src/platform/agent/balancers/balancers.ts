/**
 * Keeps the file and the process of a load balancer equal to its spec, with either engine.
 *
 * This file checks the spec, writes the configuration and retries. An `Engine` gives the text of the configuration and the
 * command line, and changes the backends of the running process through its unix socket.
 *
 * The file is written first. So a balancer that ends at any moment starts again with the right backends.
 */
import { isIP, SocketAddress } from 'node:net';
import { join } from 'node:path';
import { CacheError, replaceFile, sleep } from '../../../base';
import { NAME_PATTERN, type Backend } from '../protocol';
import { readEnd } from '../state-files';
import { Queues } from '../queues';
import { ask, SOCKET_NAME, type BalancerNode, type Engine } from './engine';
import { haproxy } from './haproxy';

/** The program src/programs/daemon/balancer/balancer.ts, which reads its file again whenever a line arrives on its socket. */
const builtin: Engine = {
  fileName: 'balancer.json',

  configuration: ({ address, spec: { port, metricsPort } }, backends) =>
    `${JSON.stringify({ address, port, metricsPort, socket: SOCKET_NAME, backends }, null, 2)}\n`,

  command: ({ nodePath, programs }, file) => [nodePath, join(programs, 'agent', 'balancer.js'), file],

  async apply(node) {
    const [status, ...changes] = (await ask(node, 'reload')).split('\n');
    if (status !== 'ok') throw new CacheError('REPLY', `the load balancer did not reload its file: ${status}`);
    return changes;
  },
};

const ENGINES = { builtin, haproxy };
const RETRY_MS = 50;
const RETRIES_FOR_MS = 2000;

/** Each node has a queue, under the name of its directory. */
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
      const repairs = changes.join('; ');
      return log('warning', `The load balancer ${node.spec.id} differed from its spec. Repaired: ${repairs}`);
    } catch (error) {
      // The process may be starting, and HAProxy deletes a server only after its last connection has closed.
      if (clock.monotonicMs() >= endMs) throw error;
      await sleep(timers, RETRY_MS);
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
  const text = engine.configuration(node, backends);
  const isChanged = readEnd(node.world.files, file).toString() !== text;
  // The file needs no sync, because each start writes it again.
  if (isChanged) replaceFile(node.world.files, file, text, { syncs: false });
  return { engine, file, backends, isChanged };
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
