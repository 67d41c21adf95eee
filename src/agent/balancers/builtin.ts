/**
 * The engine `builtin`: the program src/daemon/balancer/balancer.ts. It reads its file again whenever a line arrives on its socket.
 */
import { join } from 'node:path';
import { CacheError } from '../../base';
import { ask, SOCKET_NAME, type Engine } from './engine';

export const builtin: Engine = {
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
